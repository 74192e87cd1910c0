//! What a change of one table means for the views and foreign keys that depend on it.

use std::sync::Arc;

use photondb_catalog::{Permission, Table};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::ForeignKey;

use super::Change;
use crate::dependents::dependent_views;
use crate::draft::{Step, check_reference_types};
use crate::lookup::RelationKind;

pub(super) fn described(table: &Table) -> String {
    match RelationKind::from_table(table) {
        RelationKind::Function => format!("function {}", crate::routines::function_name(table)),
        kind => format!("{} {}", kind.name(), table.name),
    }
}

impl Change<'_> {
    /// Reports that a dependent object is dropped, or fails without `CASCADE`.
    pub fn cascade(&self, cascades: bool, object: &str, dependent: &str) -> Result<()> {
        if cascades {
            self.host.notice(format!("drop cascades to {dependent}"));
            return Ok(());
        }
        Err(Error::new(
            SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
            format!("cannot drop {object} because other objects depend on it"),
        )
        .with_detail(format!("{dependent} depends on it"))
        .with_hint("Add CASCADE to drop these, too."))
    }

    /// Drops tables and views together.
    pub fn drop_tables(&mut self, tables: Vec<Arc<Table>>, cascades: bool) -> Result<()> {
        let mut next = self.dropped.len();
        for table in tables {
            self.dropped.extend((!self.is_dropped(table.id)).then_some(table));
        }
        while let Some(table) = self.dropped.get(next).cloned() {
            next += 1;
            self.lookup().require_drop(&table)?;
            self.drafts.remove(&table.id);
            let live =
                table.dependents.iter().filter_map(|view| self.state.table_by_id(view.target).cloned());
            for view in dependent_views(self.state, &table).into_iter().map(|(view, _)| view).chain(live) {
                if !self.is_dropped(view.id) {
                    self.cascade(cascades, &described(&table), &described(&view))?;
                    self.dropped.push(view);
                }
            }
            self.drop_references(&table, &described(&table), cascades, |_| true)?;
            self.drop_sequences_of(&table, None, cascades)?;
            self.drop_uses_of_type(&table, cascades)?;
            self.drop_routine_dependents(&table, cascades)?;
        }
        Ok(())
    }

    fn drop_references(
        &mut self,
        table: &Table,
        object: &str,
        cascades: bool,
        is_lost: impl Fn(&ForeignKey) -> bool,
    ) -> Result<()> {
        for referrer in self.referrers(table) {
            let keys = &mut self.adapt(referrer).declarations.foreign_keys;
            for key in keys.extract_if(.., |key| key.table == table.id && is_lost(key)).collect::<Vec<_>>() {
                self.cascade(
                    cascades,
                    object,
                    &format!("constraint {} on table {}", key.name, referrer.name),
                )?;
                self.lookup().require(referrer, &[Permission::Config])?;
            }
        }
        Ok(())
    }

    /// Drops the foreign keys that refer to keys which a table has lost together with `object`.
    pub fn follow_keys(&mut self, table: &Arc<Table>, object: &str, cascades: bool) -> Result<()> {
        let draft = self.adapt(table);
        let declarations = draft.declarations.clone();
        let primary_key = draft.primary_key.clone();
        self.drop_references(table, object, cascades, |key| {
            !declarations.is_key(&primary_key, &key.references)
        })
    }

    /// Checks the foreign keys from and to a table whose columns have new types.
    pub fn follow_types(&mut self, table: &Arc<Table>) -> Result<()> {
        let own = self.adapt(table).declarations.clone();
        for key in &own.foreign_keys {
            let other = self.state.table_by_id(key.table).filter(|other| other.id != table.id);
            check_reference_types(key, &own, other.map_or(&own, |other| other.declarations()))?;
        }
        for referrer in self.referrers(table) {
            let other = &self.adapt(referrer).declarations;
            other
                .foreign_keys
                .iter()
                .filter(|key| key.table == table.id)
                .try_for_each(|key| check_reference_types(key, other, &own))?;
        }
        Ok(())
    }

    /// Makes views follow a table to its new schema and name.
    pub fn follow_name(&mut self, table: &Table, new: [&str; 2]) -> Result<()> {
        let schema = self.state.database_name(table);
        for (view, _) in dependent_views(self.state, table) {
            self.adapt(&view)
                .notes
                .view
                .iter_mut()
                .try_for_each(|note| note.rename_table([&schema, &table.name], new))?;
        }
        Ok(())
    }

    /// Keeps the meaning of the views that read a table whose columns have changed.
    pub fn follow_columns(&mut self, table: &Arc<Table>, cascades: bool) -> Result<()> {
        let schema = self.host.schema();
        let draft = self.adapt(table);
        let before = photondb_sql_plan::Table { columns: draft.old_columns.clone(), ..draft.table.clone() };
        let after = draft.described()?;
        let renamed = draft.steps().iter().find_map(|step| match step {
            Step::Rename(old, new) => Some((old.to_string(), new.to_string())),
            _ => None,
        });
        for (view, mut note) in dependent_views(self.state, table) {
            let home = self.state.database_name(&view);
            // A view that is broken already cannot get worse.
            let Ok(used) = note.used_columns(&home, schema, &before) else { continue };
            let mut kept = Vec::new();
            for old in before.columns.iter().filter(|column| used.contains(&column.name)) {
                let name =
                    renamed.as_ref().filter(|(from, _)| *from == old.name).map_or(&old.name, |(_, to)| to);
                match after.columns.iter().find(|column| column.name == *name) {
                    Some(new) if new.ty == old.ty && (*name == old.name || view.view.is_none()) => {
                        kept.push((name.as_str(), old.name.as_str()))
                    }
                    Some(_) => {
                        return Err(Error::unsupported(format!(
                            "changing column {} while {} uses it",
                            old.name,
                            described(&view)
                        )));
                    }
                    None => {
                        self.cascade(
                            cascades,
                            &format!("column {} of {}", old.name, described(table)),
                            &described(&view),
                        )?;
                        self.drop_tables(vec![Arc::clone(&view)], true)?;
                    }
                }
            }
            if !self.is_dropped(view.id) && note.used_columns(&home, schema, &after).ok() != Some(used) {
                note.pin_columns(&after, &kept)?;
                note.used_columns(&home, schema, &after).map_err(|error| {
                    Error::new(
                        SqlState::DEPENDENT_OBJECTS_STILL_EXIST,
                        format!("the change would break {}", described(&view)),
                    )
                    .with_detail(error.message())
                })?;
                self.adapt(&view).notes.view = Some(note);
            }
        }
        Ok(())
    }
}
