//! The [files](crate::files) that the rows of a transaction name. Its commit claims them.

use std::collections::BTreeSet;

use photondb_datum::{Datum, Text};
use photondb_storage::Durability;

use super::{Progress, Transaction};
use crate::error::{RowError, TableError};
use crate::files::{self, EXPIRES_AT, UPLOADER};
use crate::local::effect::Effect;
use crate::local::table::TableState;
use crate::{Conflict, ReadMode, ReturnChanges, Shards, Skip, WriteKind, WriteOp};

impl TableState {
    /// Its columns of files. An application's replica has only their values, which its server checks.
    #[inline]
    pub(crate) fn file_columns(&self) -> &[Text] {
        match &self.declarations {
            Some(declared) if !self.layout.is_replica => &declared.file_columns,
            _ => &[],
        }
    }

    /// The files in a row that the same column of its earlier version lacks.
    pub(crate) fn added_files(&self, old: Option<&Datum>, new: Option<&Datum>) -> Vec<(&Text, Datum)> {
        let mut added = Vec::new();
        for column in self.file_columns() {
            let [old, new] =
                [old, new].map(|row| row.map_or_else(Vec::new, |row| files::named_in(row, column)));
            let known: BTreeSet<_> = old.into_iter().collect();
            added.extend(new.into_iter().filter(|file| !known.contains(file)).map(|file| (column, file)));
        }
        added
    }
}

impl Progress {
    pub(super) fn take_files_in_hand(&mut self, state: &TableState, effects: &[Effect]) {
        for column in state.file_columns() {
            let rows = effects.iter().flat_map(|effect| &effect.old);
            let files = rows.flat_map(|row| files::named_in(row, column));
            self.files_in_hand.extend(files.map(|file| files::id_of(&file)));
        }
    }
}

impl Transaction {
    /// The record of a complete file.
    pub(crate) fn file_record(&self, id: &Text) -> Result<Option<Datum>, TableError> {
        let key = Datum::String(id.clone());
        let Some(records) = self.shards.file_records() else { return Ok(None) };
        if self.table(records)?.key(&key).is_err() {
            return Ok(None);
        }
        let record = self.get(records, &key, ReadMode::Single, None)?;
        Ok(record.filter(|record| files::value_of(record).is_some()))
    }

    /// Whether it has changed or deleted a row with a file. Then it may move the file to another one.
    pub(crate) fn has_file_in_hand(&self, id: &Text) -> bool {
        self.progress.lock().files_in_hand.contains(id)
    }

    /// Keeps the files that its rows have begun to name. It reads each record, so a removal meanwhile causes a conflict.
    pub(super) fn claim_files(&self) -> Result<(), TableError> {
        let mut claimed = Vec::new();
        for id in self.added_files() {
            // The writes may have been rebased since they were checked.
            let Some(Datum::Object(record)) = self.file_record(&id)? else { return Err(self.conflict()) };
            if record.contains_key(EXPIRES_AT) {
                claimed.push(Datum::Object(record.without(EXPIRES_AT).without(UPLOADER)));
            }
        }
        if claimed.is_empty() {
            return Ok(());
        }

        let summary = self.write(WriteOp {
            table: self.shards.file_records().ok_or_else(|| self.conflict())?,
            kind: WriteKind::Insert { documents: claimed, conflict: Conflict::Replace },
            // The rows decide how durable the commit is.
            durability: Some(Durability::Soft),
            return_changes: ReturnChanges::No,
            skip: Skip::HookAndTriggers,
            now_seconds: self.shards.context.clock.now_seconds(),
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        })?;
        summary.first_error.map_or(Ok(()), |message| Err(TableError::IndexQuery(RowError::new(message))))
    }

    fn added_files(&self) -> BTreeSet<Text> {
        let progress = self.progress.lock();
        let mut ids = BTreeSet::new();
        for write in progress.writes.iter().filter(|it| !it.is_dropped && !it.state.file_columns().is_empty())
        {
            for effect in &write.effects {
                let added = write.state.added_files(effect.old.as_ref(), effect.new.as_ref());
                ids.extend(added.iter().map(|(_, file)| files::id_of(file)));
            }
        }
        ids
    }
}
