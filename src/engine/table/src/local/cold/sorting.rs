//! Moving documents in the order of their stubs. The compaction on request does so to write files with separate ranges of
//! keys, so that a scan reads one after the other. A repair does so to avoid the damaged parts of files.

use std::ops::Bound;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_storage::cold::{ColdPlace, ColdSource, reshapings};
use photondb_storage::stub::{has_hash_of, value_bytes};
use photondb_storage::{Direction, KeyRange};
use rustc_hash::FxHashMap;

use super::{FILE_BYTES, FILE_ROWS, Moved, Mover, Row, Target};
use crate::cold::files::STEP_ROWS;
use crate::cold::ledger::Kind;
use crate::cold::{Files, Losses};
use crate::error::TableError;

/// A file is rewritten if the rows of other files divide its own into more runs than this.
const RUNS_MAX: u32 = 64;

/// The entry of a cold document in the tree.
struct ColdEntry {
    key: Bytes,
    stub: Bytes,
    place: ColdPlace,
}

#[derive(Clone, Copy, Default)]
struct FileLayout {
    /// How often a scan would change to the file.
    runs: u32,
    /// Whether its documents have had other fields since.
    is_reshaped: bool,
}

/// The cold documents for one new file.
#[derive(Default)]
struct Group {
    user: Option<Text>,
    entries: Vec<ColdEntry>,
    bytes: u64,
}

impl Group {
    fn is_full(&self) -> bool {
        self.bytes >= FILE_BYTES || self.entries.len() >= FILE_ROWS
    }

    fn push(&mut self, entry: &ColdEntry) {
        self.bytes += value_bytes(&entry.stub) as u64;
        // Copies, because slices would keep whole pages in memory.
        let key = Bytes::copy_from_slice(&entry.key);
        self.entries.push(ColdEntry { key, stub: Bytes::copy_from_slice(&entry.stub), place: entry.place });
    }
}

impl Mover<'_> {
    /// Rewrites all files that have dead rows or former fields, are in another storage, are not sealed like new ones, are
    /// small, or are interleaved with others.
    pub fn compact(&self, target: &Target<'_>) -> Result<Moved, TableError> {
        self.prepare()?;
        self.files.subtract_dead_rows()?;
        let users_by_file = self.files_to_rewrite(target)?;
        let mut moved = Moved::default();
        if users_by_file.is_empty() {
            return Ok(moved);
        }
        let mut group = Group::default();
        self.for_each_cold_entry(|entry| {
            let Some(user) = users_by_file.get(&entry.place.file) else { return Ok(()) };
            if group.user != *user || group.is_full() {
                self.write_group(target, std::mem::take(&mut group), &mut moved)?;
                group.user.clone_from(user);
            }
            group.push(&entry);
            Ok(())
        })?;
        self.write_group(target, group, &mut moved)?;
        Ok(moved)
    }

    /// Brings the readable documents of damaged files back into the tree.
    pub fn salvage(&self, losses: &Losses) -> Result<(), TableError> {
        if losses.values().all(|loss| loss.rows.is_none()) {
            return Ok(());
        }
        let mut group = Group::default();
        self.for_each_cold_entry(|entry| {
            if losses.get(&entry.place.file).is_some_and(|loss| !loss.includes(entry.place.row)) {
                group.push(&entry);
            }
            if group.is_full() {
                self.make_hot(&self.read_entries(std::mem::take(&mut group).entries)?)?;
            }
            Ok(())
        })?;
        self.make_hot(&self.read_entries(group.entries)?)
    }

    /// The numbers of the files, each with its user.
    fn files_to_rewrite(&self, target: &Target<'_>) -> Result<FxHashMap<u32, Option<Text>>, TableError> {
        let layouts = self.layouts()?;
        let mut chosen = FxHashMap::default();
        let mut previous: Option<(u32, Option<Text>)> = None;
        self.files.for_each(Kind::Class, |record| {
            let layout = layouts.get(&record.number).copied().unwrap_or_default();
            let is_outdated = record.live_rows < record.rows
                || record.storage != target.storage
                || layout.is_reshaped
                || record.file.key.is_some() != target.seals;
            let is_small = record.document_bytes < FILE_BYTES / 2 && (record.rows as usize) < FILE_ROWS / 2;
            if is_outdated || is_small || layout.runs > RUNS_MAX {
                // Merging needs another file of the same user, whose files are adjacent.
                let partner = previous
                    .replace((record.number, record.user.clone()))
                    .filter(|(_, user)| *user == record.user);
                if is_outdated || partner.is_some() {
                    chosen.extend(partner);
                    chosen.insert(record.number, record.user);
                }
            }
            Ok(())
        })?;
        Ok(chosen)
    }

    /// What the stubs say about each file. Empty if there is only one, without reshapings.
    fn layouts(&self) -> Result<FxHashMap<u32, FileLayout>, TableError> {
        let mut layouts = FxHashMap::<u32, FileLayout>::default();
        let mut current = None;
        if self.files.count(Kind::Class)? > 1 || self.files.count(Kind::Reshaping)? > 0 {
            self.for_each_cold_entry(|ColdEntry { place, stub, .. }| {
                let layout = layouts.entry(place.file).or_default();
                layout.runs += u32::from(current.replace(place.file) != Some(place.file));
                layout.is_reshaped |= reshapings(&stub).is_some();
                Ok(())
            })?;
        }
        Ok(layouts)
    }

    /// Visits them in the order of their keys, and holds no snapshot meanwhile.
    fn for_each_cold_entry(
        &self,
        mut visit: impl FnMut(ColdEntry) -> Result<(), TableError>,
    ) -> Result<(), TableError> {
        let mut rest = KeyRange::all();
        loop {
            self.files.check_cancelled()?;
            let mut cursor =
                self.files.engine.snapshot().range(self.files.ledger.0, rest.clone(), Direction::Forward);
            let mut entries = Vec::new();
            let mut passed = 0;
            while passed < STEP_ROWS
                && let Some((key, stub)) = cursor.next()?
            {
                passed += 1;
                rest.start = Bound::Excluded(key.clone());
                entries.extend(ColdPlace::of(&stub).map(|place| ColdEntry { key, stub, place }));
            }
            drop(cursor);
            entries.into_iter().try_for_each(&mut visit)?;
            if passed < STEP_ROWS {
                return Ok(());
            }
        }
    }

    fn write_group(&self, target: &Target<'_>, group: Group, moved: &mut Moved) -> Result<(), TableError> {
        self.write_file(target, group.user, self.read_entries(group.entries)?, moved)?;
        self.files.subtract_dead_rows()
    }

    /// Their rows, in the order of their keys.
    fn read_entries(&self, mut all: Vec<ColdEntry>) -> Result<Vec<Row>, TableError> {
        let Files { engine, storages, ledger, .. } = self.files;
        let mut rows = Vec::with_capacity(all.len());
        all.sort_by_key(|entry| entry.place);
        for entries in all.chunk_by(|left, right| left.place.file == right.place.file) {
            self.files.check_cancelled()?;
            let snapshot = engine.snapshot();
            let file = entries[0].place.file;
            let numbers: Vec<u32> = entries.iter().map(|entry| entry.place.row).collect();
            for (entry, document) in
                entries.iter().zip(storages.read(snapshot.as_ref(), ledger.0, file, &numbers)?)
            {
                if !has_hash_of(&entry.stub, &document) {
                    return Err(ledger.file(snapshot.as_ref(), file)?.damage().into());
                }
                rows.push(Row { key: entry.key.clone(), document, stub: Some(entry.stub.clone()) });
            }
        }
        drop(all);
        self.reshape(&mut rows)?;
        rows.sort_by(|left, right| left.key.cmp(&right.key));
        Ok(rows)
    }
}
