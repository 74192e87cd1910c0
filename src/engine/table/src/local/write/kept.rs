//! Keeps deleted rows, in the transaction that deletes them: the last one of each key, unless that belongs to another
//! owner, and at most `rows_max` of each owner.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::Datum;

use super::{Refusal, Writer};
use crate::declarations::written_digits::with_written_digits;
use crate::declarations::{TableType, UPDATED_COLUMN, updated_seconds};
use crate::deleted_rows::{DeletedRows, Deleter, RowOwners};
use crate::local::declared::visit_all;
use crate::local::table::TableState;
use crate::local::transaction::Transaction;
use crate::{
    Budget, Conflict, Flow, ReadMode, ReadOp, ReturnChanges, RowError, Shards, Skip, TableError, Verb,
    WriteFunction, WriteKind, WriteOp,
};

const KEY_TAKEN: &str = "a row cannot be recovered, because a deleted row of another user has its key";
const TOO_MANY: &str = "the oldest deleted rows exceed rows_max, and are removed for good";

impl TableState {
    /// Whether a write may delete rows that the type of the table can keep.
    #[inline]
    pub(crate) fn may_keep_rows_of(&self, kind: &WriteKind) -> bool {
        if !self.table_type().is_some_and(TableType::keeps_deleted_rows) || self.layout.is_replica {
            return false;
        }
        match kind {
            WriteKind::Insert { conflict: Conflict::Function(function), .. } => function.may_delete(),
            WriteKind::Insert { .. } | WriteKind::Replace { verb: Verb::Update, .. } => false,
            WriteKind::Replace { function, .. } => !function.erases(),
        }
    }
}

impl Writer<'_> {
    /// Whether the write needs a transaction to keep the rows that it deletes. Expired rows are not kept.
    #[inline]
    pub(super) fn keeps_deleted_rows(&self, state: &TableState) -> bool {
        let shards = || self.shards.or(self.transaction.map(Transaction::shards));
        state.may_keep_rows_of(&self.op.kind)
            && !self.expires
            && shards().is_some_and(|shards| shards.deleted_rows(self.table.id).is_some())
    }

    /// Keeps the rows that a write outside of a statement has deleted, from batch number `first` on. Returns warnings.
    pub(super) fn keep_deleted(
        &self,
        transaction: &Transaction,
        first: usize,
    ) -> Result<Vec<String>, Refusal> {
        let WriteOp { table, kind, rules, now_seconds, .. } = self.op;
        // The rules of the tables that a cascade reaches are unknown here.
        let may_remove = |of: TableId, row: &Datum| {
            of == *table && rules.as_ref().is_some_and(|rules| rules.check(row, &Datum::Null).is_ok())
        };
        let deleter = match kind {
            WriteKind::Replace { function, .. } if function.erases() => Deleter::Erasure,
            _ if rules.as_ref().is_some_and(|rules| rules.is_restricted()) => {
                Deleter::Restricted(&may_remove)
            }
            _ => Deleter::Unrestricted,
        };
        Keeper { transaction, target: *table, deleter, now_seconds: *now_seconds }.keep(first)
    }
}

/// Keeps the rows that one write or statement has deleted.
pub(crate) struct Keeper<'a> {
    pub(crate) transaction: &'a Transaction,
    /// The table that the writer has named. Only it gets warnings, because a cascade may reach hidden rows.
    pub(crate) target: TableId,
    pub(crate) deleter: Deleter<'a>,
    pub(crate) now_seconds: f64,
}

impl Keeper<'_> {
    /// Keeps the rows that the batches from number `first` on have deleted, except those that have moved to another key.
    /// Returns warnings.
    pub(crate) fn keep(&self, first: usize) -> Result<Vec<String>, Refusal> {
        if matches!(self.deleter, Deleter::Erasure) {
            return Ok(Vec::new());
        }

        let mut warnings = BTreeSet::new();
        for (state, rows) in self.transaction.deletions(first) {
            let Some(kept) = self.transaction.shards().deleted_rows(state.layout.id) else { continue };
            let losses = self.keep_rows(&state, &kept, rows)?;
            if state.layout.id == self.target {
                warnings.extend(losses);
            }
        }
        Ok(warnings.into_iter().map(str::to_owned).collect())
    }

    /// Stores the deleted rows of one table. Their `_updated` becomes the time of the deletion.
    fn keep_rows(
        &self,
        origin: &TableState,
        kept: &DeletedRows,
        rows: Vec<Datum>,
    ) -> Result<Vec<&'static str>, Refusal> {
        let mut warnings = Vec::new();
        let mut documents = Vec::with_capacity(rows.len());
        for row in &rows {
            if self.is_key_taken(origin, kept, row)? {
                warnings.push(KEY_TAKEN);
            } else if let Some(fields) = row.as_object() {
                documents.push(Datum::Object(with_written_digits(fields).without(UPDATED_COLUMN)));
            }
        }

        let quota = match self.deleter {
            Deleter::Restricted(_) => kept.owners.as_deref().zip(kept.rows_max),
            _ => None,
        };
        let affected: BTreeSet<_> = match quota {
            Some((owners, _)) => documents.iter().flat_map(|row| owners.of(row)).collect(),
            None => BTreeSet::new(),
        };
        self.write(kept, WriteKind::Insert { documents, conflict: Conflict::Replace })?;

        let Some((owners, rows_max)) = quota else { return Ok(warnings) };
        for owner in &affected {
            let keys = self.oldest_beyond(origin, kept, (owners, owner), rows_max)?;
            if !keys.is_empty() {
                self.write(
                    kept,
                    WriteKind::Replace { keys, function: Arc::new(Removal), verb: Verb::Delete },
                )?;
                warnings.push(TOO_MANY);
            }
        }
        Ok(warnings)
    }

    /// Whether a row would replace a deleted row of another owner, or one that the writer may not remove.
    fn is_key_taken(&self, origin: &TableState, kept: &DeletedRows, row: &Datum) -> Result<bool, TableError> {
        let earlier = || {
            let key = row.get(&origin.layout.primary_key).unwrap_or(Datum::Null);
            self.transaction.get(kept.table, &key, ReadMode::Single, None)
        };
        Ok(match (&kept.owners, self.deleter) {
            (Some(owners), _) if owners.are_in_key() => false,
            (Some(owners), _) => earlier()?.is_some_and(|old| !owners.of(&old).is_subset(&owners.of(row))),
            (None, Deleter::Restricted(may_remove)) => {
                earlier()?.is_some_and(|old| !may_remove(origin.layout.id, &old))
            }
            (None, _) => false,
        })
    }

    /// The keys of an owner's deleted rows, without the newest `rows_max`.
    fn oldest_beyond(
        &self,
        origin: &TableState,
        kept: &DeletedRows,
        (owners, owner): (&dyn RowOwners, &Datum),
        rows_max: u64,
    ) -> Result<Vec<Datum>, TableError> {
        let op = ReadOp::new(kept.table, owners.keys_of(owner));
        if self.transaction.count(&op)? <= rows_max {
            return Ok(Vec::new());
        }

        let mut found = Vec::new();
        visit_all(self.transaction, op, Budget::default().rows_max, |row| {
            if owners.of(&row).contains(owner) {
                let seconds = updated_seconds(&row).unwrap_or_default();
                found.extend(row.get(&origin.layout.primary_key).map(|key| (seconds, key.detached())));
            }
            Ok(Flow::Continue)
        })?;
        found.sort_by(|left, right| right.0.total_cmp(&left.0));
        Ok(found.into_iter().skip(rows_max as usize).map(|(_, key)| key).collect())
    }

    fn write(&self, kept: &DeletedRows, kind: WriteKind) -> Result<(), Refusal> {
        let summary = self.transaction.write(WriteOp {
            table: kept.table,
            kind,
            durability: None,
            return_changes: ReturnChanges::No,
            skip: Skip::HookAndTriggers,
            now_seconds: self.now_seconds,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        })?;
        summary.refusal().map_or(Ok(()), |refusal| Err(refusal.into()))
    }
}

struct Removal;

impl WriteFunction for Removal {
    fn new_row(&self, _old: &Datum) -> Result<Datum, RowError> {
        Ok(Datum::Null)
    }
}
