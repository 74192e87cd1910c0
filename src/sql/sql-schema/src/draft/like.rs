//! Copying the definition of a table, for `LIKE`.

use photondb_datum::Text;
use photondb_sql_plan::sequence_call;
use photondb_sql_value::{Error, Result};
use photondb_table::ColumnDefault;

use super::Draft;
use super::constraints::unique_constraint;
use crate::notes::IndexNote;

impl Draft<'_> {
    /// Gives a new table the columns of a model, and the parts that `includes` accepts by their names in SQL.
    pub fn imitate(&mut self, mut model: Draft<'_>, includes: impl Fn(&str) -> bool) -> Result<()> {
        if model.database != self.database && model.notes.view.is_none() {
            let home = crate::calls::Home::new(&self.state, &self.table.schema);
            model.notes.triggers.clear();
            home.adopt_all(&mut model.notes, &model.table, self.host.schema())?;
        }
        for column in &model.table.columns {
            let name = &column.name;
            self.add_field(name, column.ty)?;
            self.set_required(name, column.is_required)?;
            if let Some(original) = model.declarations.column(name).filter(|it| it.holds_files()) {
                let declared = self.declare(name)?;
                declared.column_type = original.column_type;
                declared.files = original.files.clone();
            }
            let note = model.notes.column(name).clone();
            self.notes.column(name).comment = note.comment.filter(|_| includes("comments"));
            let is_serial = column.identity.is_some() && note.identity.is_none();
            if is_serial && includes("defaults") && self.share_sequence(&model, name)? {
                continue;
            }
            if includes("generated") && note.generated.is_some() {
                let position = self.position(name)?;
                self.table.columns[position].generated.clone_from(&note.generated);
                self.notes.column(name).generated.clone_from(&note.generated);
            }
            if includes(if note.identity.is_some() { "identity" } else { "defaults" }) {
                self.declare(name)?.default = match column.identity {
                    Some(_) => Some(ColumnDefault::Identity {
                        start: note.identity.map_or(1, |identity| identity.start),
                    }),
                    None => model.declarations.column(name).and_then(|declared| declared.default.clone()),
                };
                if !note.used_sequences.is_empty() && model.database != self.database {
                    return Err(Error::unsupported("a default with a sequence of another schema"));
                }
                self.notes.column(name).used_sequences = note.used_sequences;
                self.notes.column(name).default = note.default;
                self.notes.column(name).identity = note.identity;
            }
        }
        if model.notes.view.is_some() {
            return Ok(());
        }
        if includes("constraints") {
            self.declarations.checks.clone_from(&model.declarations.checks);
            self.notes.checks.clone_from(&model.notes.checks);
        }
        if includes("indexes") { self.imitate_indexes(&model) } else { Ok(()) }
    }

    /// Lets a column draw from the sequence of the model's `serial` column. Returns whether that is possible.
    fn share_sequence(&mut self, model: &Draft<'_>, column: &str) -> Result<bool> {
        let sequence = model.sequence_name(column);
        if model.database != self.database {
            self.host.notice(format!(
                "column \"{column}\" gets a sequence of its own, because \"{sequence}\" is in another schema"
            ));
            return Ok(false);
        }
        self.set_session_default(column, sequence_call(None, &sequence), vec![sequence])?;
        Ok(true)
    }

    fn imitate_indexes(&mut self, model: &Draft<'_>) -> Result<()> {
        if !model.key_columns().is_empty() {
            self.add_primary_key(None, model.key_columns().to_vec())?;
        }
        for key in &model.declarations.unique_keys {
            let is_constraint = model.is_constraint_index(&key.name);
            let name = self.generated_name(&key.columns, if is_constraint { "key" } else { "idx" });
            self.add_index(&name, IndexNote { is_constraint, ..unique_constraint(&key.columns) })?;
        }
        for index in model.indexes.values() {
            let note = model
                .index_note(index)
                .ok_or_else(|| Error::unsupported("copying an index that was created in ReQL"))?;
            let columns: Vec<Text> = note.columns.iter().map(|(name, _)| name.as_str().into()).collect();
            self.add_index(&self.generated_name(&columns, "idx"), note)?;
        }
        Ok(())
    }
}
