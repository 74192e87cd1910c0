//! Keeps a change from altering the meaning of row rules. They are ReQL text, which SQL cannot adapt.

use photondb_catalog::{Command, Index, State, Table};
use photondb_datum::Text;
use photondb_exec::{LookedUpTable, RuleInputs, UsedNames};
use photondb_sql_value::{Error, Result, SqlState};

use super::Change;
use crate::draft::{Content, Draft, Step, reql_mentions, reql_query_mentions};

/// How the rules of a table depend on the fields of some table.
#[derive(Clone, Copy)]
enum Dependency<'a> {
    /// They decide about its rows.
    Rows(&'a UsedNames),
    /// They read it in `with`.
    Lookup(&'a UsedNames),
    /// They depend on a live view of it, which has this query.
    View(&'a str),
}

impl Change<'_> {
    /// Fails if the change concerns something that the current rules of any table read.
    pub(super) fn check_rules(&mut self) -> Result<()> {
        let only_creates = self.dropped.is_empty()
            && self.commands.is_empty()
            && self.drafts.values().all(|draft| draft.old.is_none());
        if only_creates {
            return Ok(());
        }
        let state = self.host.catalog().state();
        for ruled in state.tables() {
            let Some(stored) = ruled.rules.as_ref().filter(|_| !self.is_dropped(ruled.id)) else { continue };
            // Rules that cannot be loaded close their table.
            let Ok(inputs) = RuleInputs::new(&stored.rules) else { continue };
            self.check_dependency(ruled, ruled, Dependency::Rows(&inputs.own))?;
            for (named, names) in &inputs.looked_up {
                let database = named.database.clone().unwrap_or_else(|| state.database_name(ruled));
                let Ok(table) = state.table(&database, &named.name) else { continue };
                if self.is_dropped(table.id) || !self.still_finds(&state, ruled, named, table) {
                    return Err(in_use(&format!("table \"{database}.{}\"", table.name), ruled));
                }
                self.check_dependency(ruled, table, Dependency::Lookup(names))?;
            }
        }
        Ok(())
    }

    fn check_dependency(&mut self, ruled: &Table, table: &Table, dependency: Dependency<'_>) -> Result<()> {
        for draft in self.drafts.values_mut().filter(|draft| !draft.holds_deleted_rows()) {
            let Some(old) = draft.old.clone() else { continue };
            let dependency = match old.dependents.iter().find(|view| view.target == table.id) {
                Some(view) => Dependency::View(&view.rule.query),
                None if old.id == table.id => dependency,
                None => continue,
            };
            if let Some(object) = draft.changed_input(&old, dependency)? {
                return Err(in_use(&object, ruled));
            }
            let columns = draft.declarations.columns.iter().map(|column| column.name.clone());
            draft.ruled_columns.extend(columns.filter(|name| dependency.uses_field(&old, name)));
        }
        Ok(())
    }

    /// Whether a name in the rules of `ruled` means the same table after the change.
    fn still_finds(&self, state: &State, ruled: &Table, named: &LookedUpTable, table: &Table) -> bool {
        let database = named.database.clone().unwrap_or_else(|| self.future_names(state, ruled).0);
        self.future_names(state, table) == (database, named.name.clone())
    }

    /// The names of a table's database and of itself after the change.
    fn future_names(&self, state: &State, table: &Table) -> (Text, Text) {
        let mut database = state.database_name(table);
        let mut own = table.name.clone();
        for command in &self.commands {
            match command {
                Command::RenameDatabase { id, name } if *id == table.database => database = name.clone(),
                Command::ConfigureTable { id, edit, .. } if *id == table.id => {
                    let target = edit.database.and_then(|id| state.database_by_id(id));
                    database = target.map_or(database, |target| target.name.clone());
                    own = edit.name.clone().unwrap_or(own);
                }
                _ => {}
            }
        }
        (database, own)
    }
}

impl Dependency<'_> {
    fn names(self, name: &str) -> bool {
        match self {
            Self::Rows(names) | Self::Lookup(names) => names.contains(name),
            Self::View(query) => reql_query_mentions(query, name),
        }
    }

    fn uses_primary_key(self, table: &Table) -> bool {
        match self {
            // Its key always begins with the owner.
            Self::Rows(_) if table.declarations().is_per_user() => false,
            Self::Lookup(names) if names.has_primary_key() => true,
            _ => self.names(&table.primary_key),
        }
    }

    fn uses_index(self, index: &Index) -> bool {
        matches!(self, Self::Lookup(names) if names.contains(&index.name))
    }

    fn uses_field(self, table: &Table, field: &Text) -> bool {
        let is_in_key = *field == table.primary_key || table.declarations().key_columns.contains(field);
        self.names(field)
            || is_in_key && self.uses_primary_key(table)
            || table
                .confirmed_indexes()
                .any(|index| self.uses_index(index) && reql_mentions(&index.query, field))
    }
}

impl Draft<'_> {
    /// Describes a column, key or index that rules use, and that this draft changes.
    fn changed_input(&mut self, old: &Table, dependency: Dependency<'_>) -> Result<Option<String>> {
        if let Some(field) =
            self.changed_fields(old).into_iter().find(|field| dependency.uses_field(old, field))
        {
            return Ok(Some(format!("column \"{field}\"")));
        }
        let definition = self.definition()?;
        let has_same_key = self.stored_primary_key() == old.primary_key
            && definition.declarations.key_columns == old.declarations().key_columns;
        if !has_same_key && dependency.uses_primary_key(old) {
            return Ok(Some(format!("the primary key of \"{}\"", old.name)));
        }
        let is_kept = |index: &Index| {
            definition.indexes.iter().any(|new| new.name == index.name && new.function == index.function)
        };
        let lost = old.confirmed_indexes().find(|index| dependency.uses_index(index) && !is_kept(index));
        Ok(lost.map(|index| format!("index \"{}\"", index.name)))
    }

    /// The fields that a copy removes, fills or converts in existing rows.
    fn changed_fields(&self, old: &Table) -> Vec<&Text> {
        let Content::Copy(steps) = &self.content else { return Vec::new() };
        let identities = self.declarations.columns.iter().filter(|column| column.is_identity());
        let mut fields: Vec<_> = identities
            .map(|column| &column.name)
            .filter(|name| old.declarations().column(name).is_none())
            .collect();
        for step in steps {
            match step {
                Step::Rename(from, to) => fields.extend([from, to]),
                Step::Verify(..) => {}
                Step::Remove(name)
                | Step::Number(name)
                | Step::Compute(name, ..)
                | Step::Convert(name, _)
                | Step::Complete(name, ..) => fields.push(name),
            }
        }
        fields
    }
}

fn in_use(object: &str, ruled: &Table) -> Error {
    let message = format!("{object} is used by the rules of table \"{}\"", ruled.name);
    Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
        .with_hint("Change or remove them in ReQL first.")
}
