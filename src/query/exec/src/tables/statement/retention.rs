//! Which deleted rows are kept: the last one of each key, unless that belongs to another owner, and at most `rows_max` of
//! each owner.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{FieldKind, RuleField, Table};
use photondb_datum::Datum;
use photondb_table::{
    Budget, Conflict, ReadMode, ReadOp, TableError, UPDATED_COLUMN, WriteKind, updated_seconds,
};

use super::truncation::deletion_of;
use super::{Result, StatementTable, StatementTables};
use crate::environment::Environment;
use crate::rules::WriteKind as RuleKind;
use crate::tables::write_rules::rows_of_owner;

impl StatementTable {
    /// Stores the rows that the statement has deleted from a table. Their `_updated` becomes the time of the deletion.
    pub(super) fn keep_deleted(&self, env: &Environment, table: TableId, mut rows: Vec<Datum>) -> Result<()> {
        let origin = self.statement.catalog.get().and_then(|state| state.table_by_id(table));
        let Some((origin, deleted)) = origin.zip(self.deleted_rows_of(table)) else { return Ok(()) };
        // Equal keys of a user table have the same owner.
        if owner_field(origin).is_none_or(|field| field.kind() == FieldKind::Ordinary) {
            rows = self.without_taken_keys(env, origin, &deleted, rows)?;
        }
        let objects = rows.iter().filter_map(Datum::as_object);
        let documents = objects.map(|row| Datum::Object(row.clone().without(UPDATED_COLUMN))).collect();
        self.write_deleted(env, &deleted, WriteKind::Insert { documents, conflict: Conflict::Replace })?;

        let rows_max = origin.rules.as_ref().and_then(|stored| stored.rules.rows_max);
        let Some((field, rows_max)) = owner_field(origin).zip(rows_max) else { return Ok(()) };
        if !env.query()?.is_restricted() {
            return Ok(());
        }
        for owner in rows.iter().flat_map(|row| owners(field, row)).collect::<BTreeSet<_>>() {
            let excess = oldest_beyond(env, &deleted, field, &owner, rows_max)?;
            if !excess.is_empty() {
                self.write_deleted(env, &deleted, deletion_of(excess))?;
                self.warn(origin, "the oldest deleted rows exceed rows_max, and are removed for good");
            }
        }
        Ok(())
    }

    /// Leaves out the rows that would replace a deleted row of another owner, or one that the caller may not remove.
    fn without_taken_keys(
        &self,
        env: &Environment,
        origin: &Table,
        deleted: &Table,
        rows: Vec<Datum>,
    ) -> Result<Vec<Datum>> {
        let query = env.query()?;
        if owner_field(origin).is_none() && !query.is_restricted() {
            return Ok(rows);
        }
        let may_replace = |old: &Datum, new: &Datum| match owner_field(origin) {
            Some(field) => owners(field, old).is_subset(&owners(field, new)),
            None => {
                let opened = StatementTables(Arc::clone(&self.statement)).open(origin.id);
                let view = opened.ok().and_then(|table| table.reference.view);
                view.is_some_and(|view| {
                    query
                        .services
                        .tables
                        .bind(&view, None)
                        .allows_write(RuleKind::Delete, old, &Datum::Null)
                        .is_ok()
                })
            }
        };
        let mut kept = Vec::new();
        for row in rows {
            let key = row.get(&deleted.primary_key).unwrap_or(Datum::Null);
            match query.services.tables.shards.get(deleted.id, &key, ReadMode::Single, None)? {
                Some(old) if !may_replace(&old, &row) => {
                    self.warn(
                        origin,
                        "a row cannot be recovered, because a deleted row of another user has its key",
                    );
                }
                _ => kept.push(row),
            }
        }
        Ok(kept)
    }

    /// Warns only about the statement's own table, because a cascade may reach hidden rows.
    fn warn(&self, table: &Table, message: &str) {
        let mut warnings = self.statement.warnings.lock();
        if table.id == self.config.id && warnings.iter().all(|known| known != message) {
            warnings.push(message.to_owned());
        }
    }
}

fn owner_field(table: &Table) -> Option<&RuleField> {
    table.rules.as_ref()?.rules.owner.as_ref()
}

fn owners(field: &RuleField, row: &Datum) -> BTreeSet<Datum> {
    field.values(row.view()).map(|value| value.to_datum()).filter(RuleField::is_comparable).collect()
}

/// The keys of an owner's deleted rows, without the newest `rows_max`.
fn oldest_beyond(
    env: &Environment,
    deleted: &Table,
    field: &RuleField,
    owner: &Datum,
    rows_max: u64,
) -> Result<Vec<Datum>> {
    let shards = &env.query()?.services.tables.shards;
    let op = ReadOp::new(deleted.id, rows_of_owner(Some(field.kind()), None, owner.clone()));
    if shards.count(&op)? <= rows_max {
        return Ok(Vec::new());
    }
    let mut stream = shards.read(op)?;
    let mut found = Vec::new();
    let mut has_more = true;
    while has_more {
        TableError::check_cancelled()?;
        let mut rows = Vec::new();
        has_more = stream.next_batch(Budget::default(), &mut rows)?;
        for row in rows.iter().filter(|row| field.values(row.view()).any(|value| value == owner.view())) {
            let seconds = updated_seconds(row).unwrap_or_default();
            found.extend(row.get(&deleted.primary_key).map(|key| (seconds, key.detached())));
        }
    }
    found.sort_by(|left, right| right.0.total_cmp(&left.0));
    Ok(found.into_iter().skip(rows_max as usize).map(|(_, key)| key).collect())
}
