//! Keys that rows still refer to. Whoever inserted a row with such a key would see those rows, so the key counts as taken.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{ClauseTest, FieldKind, LookedUpTable, State, Table};
use photondb_datum::{Datum, Text};
use photondb_table::{Budget, DatumRange, ReadOp, Shards, Source, TableError};

use super::RowRules;
use super::compiled::Clause;
use crate::error::EvalError;

type Result<T> = std::result::Result<T, TableError>;

/// The clauses of all tables that make rows visible by the primary keys of one table.
pub(crate) struct Referrers {
    shards: Arc<dyn Shards>,
    primary_key: Text,
    clauses: Vec<Referrer>,
}

struct Referrer {
    table: TableId,
    /// The rules of a table also apply to the deleted rows that it keeps.
    deleted_rows: Option<TableId>,
    rules: Arc<RowRules>,
    clause: Arc<Clause>,
}

impl Referrers {
    /// Finds the clauses that refer to a table. `None` if there are none.
    pub(crate) fn of(
        state: &State,
        target: TableId,
        shards: &Arc<dyn Shards>,
    ) -> std::result::Result<Option<Self>, EvalError> {
        let Some(target) = state.table_by_id(target) else { return Ok(None) };
        let mut clauses = Vec::new();
        for table in state.tables_with_dependent_rules()? {
            // Rules that cannot be loaded close their table.
            let Some(Ok(rules)) = table.rules.as_ref().map(|stored| RowRules::of(table, stored)) else {
                continue;
            };
            for clause in rules.clauses.iter().filter(|clause| refers(state, table, &rules, clause, target)) {
                clauses.push(Referrer {
                    table: table.id,
                    deleted_rows: state.deleted_rows_of(table).map(|deleted| deleted.id),
                    rules: Arc::clone(&rules),
                    clause: Arc::clone(clause),
                });
            }
        }

        if clauses.is_empty() {
            return Ok(None);
        }
        Ok(Some(Self { shards: Arc::clone(shards), primary_key: target.primary_key.clone(), clauses }))
    }

    /// Whether rows that `uid` does not own refer to the key of a new row.
    pub(crate) fn reserve(&self, row: &Datum, uid: Option<&Datum>) -> Result<bool> {
        let Some(key) = row.get(&self.primary_key) else { return Ok(false) };
        for referrer in &self.clauses {
            for table in [referrer.table].into_iter().chain(referrer.deleted_rows) {
                if referrer.has_foreign_row(self.shards.as_ref(), table, &key, uid)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

/// Whether a clause in the rules of `table` compares its field with the primary keys of `target`.
fn refers(state: &State, table: &Table, rules: &RowRules, clause: &Clause, target: &Table) -> bool {
    let is_target = |named: &LookedUpTable| {
        named.name == target.name
            && match &named.database {
                Some(database) => *database == state.database_name(target),
                None => table.database == target.database,
            }
    };
    match &clause.stored.test {
        ClauseTest::Reference(_, named) => is_target(named),
        ClauseTest::FieldAndAuth(_, name) => {
            let lookups = rules.lookups.iter().filter(|lookup| lookup.name == *name);
            let mut listed = lookups.flat_map(|lookup| &lookup.listed);
            listed.any(|field| field.name == target.primary_key && is_target(&field.table))
        }
        ClauseTest::None | ClauseTest::FieldAndValue(..) | ClauseTest::AuthAndValue(..) => false,
    }
}

impl Referrer {
    fn has_foreign_row(
        &self,
        shards: &dyn Shards,
        table: TableId,
        key: &Datum,
        uid: Option<&Datum>,
    ) -> Result<bool> {
        let search = |source| find(shards, ReadOp::new(table, source), |row| self.is_foreign(row, key, uid));

        // Deleted rows have no hidden indexes.
        let needs_index = self.clause.stored.field().is_some_and(|field| field.kind() == FieldKind::Ordinary);
        if (table == self.table || !needs_index)
            && let Some(source) = self.clause.rows_with(key)
        {
            match search(source) {
                // Other rules may have replaced the hidden index since the write began.
                Err(
                    TableError::NoIndex(_) | TableError::IndexNotReady(_) | TableError::IndexBroken { .. },
                ) => {}
                done => return done,
            }
        }
        search(Source::Primary(DatumRange::all()))
    }

    /// Whether a row refers to a key, and does not belong to `uid`. Its `where` is ignored: it may hold for other users.
    fn is_foreign(&self, row: &Datum, key: &Datum, uid: Option<&Datum>) -> bool {
        let Some(field) = self.clause.stored.field() else { return false };
        let has_key = match self.clause.is_reference() {
            true => field.value(row.view()).is_some_and(|value| value == key.view()),
            false => field.values(row.view()).any(|value| value == key.view()),
        };
        if !has_key {
            return false;
        }

        let Some((owner, uid)) = self.rules.owner().zip(uid) else { return true };
        owner.values(row.view()).all(|value| value != uid.view())
    }
}

/// Whether any row of a read is wanted.
fn find(shards: &dyn Shards, op: ReadOp, is_wanted: impl Fn(&Datum) -> bool) -> Result<bool> {
    let mut stream = shards.read(op)?;
    loop {
        TableError::check_cancelled()?;
        let mut rows = Vec::new();
        let has_more = stream.next_batch(Budget::default(), &mut rows)?;

        if rows.iter().any(&is_wanted) {
            return Ok(true);
        }
        if !has_more {
            return Ok(false);
        }
    }
}
