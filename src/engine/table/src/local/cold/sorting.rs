//! The compaction on request. It writes files with separate ranges of keys, so that a scan reads one after the other.

use std::ops::Bound;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_storage::cold::{ColdPlace, ColdSource};
use photondb_storage::stub::{is_value_of, value_bytes};
use photondb_storage::{Direction, KeyRange};
use rustc_hash::FxHashMap;

use super::{FILE_BYTES, FILE_ROWS, Moved, Mover, Target};
use crate::cold::Files;
use crate::cold::files::STEP_ROWS;
use crate::cold::ledger::Kind;
use crate::error::TableError;

/// A file is rewritten if the rows of other files divide its own into more runs than this.
const RUNS_MAX: u32 = 64;

/// The entry of a cold document in the tree.
struct ColdEntry {
    key: Bytes,
    stub: Bytes,
    place: ColdPlace,
}

/// The cold documents for one new file.
#[derive(Default)]
struct Group {
    user: Option<Text>,
    entries: Vec<ColdEntry>,
    bytes: u64,
}

impl Mover<'_> {
    /// Rewrites all files that have dead rows, are in another storage, are small, or are interleaved with others.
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
            if group.user != *user || group.bytes >= FILE_BYTES || group.entries.len() >= FILE_ROWS {
                self.write_group(target, std::mem::take(&mut group), &mut moved)?;
                group.user.clone_from(user);
            }
            group.bytes += value_bytes(&entry.stub) as u64;
            // Copies, because slices would keep whole pages in memory.
            let key = Bytes::copy_from_slice(&entry.key);
            group.entries.push(ColdEntry { key, stub: Bytes::copy_from_slice(&entry.stub), ..entry });
            Ok(())
        })?;
        self.write_group(target, group, &mut moved)?;
        Ok(moved)
    }

    /// The numbers of the files, each with its user.
    fn files_to_rewrite(&self, target: &Target<'_>) -> Result<FxHashMap<u32, Option<Text>>, TableError> {
        let runs = self.count_runs()?;
        let mut chosen = FxHashMap::default();
        let mut previous: Option<(u32, Option<Text>)> = None;
        self.files.for_each(Kind::Class, |record| {
            let is_outdated = record.live_rows < record.rows || record.storage != target.storage;
            let is_small = record.document_bytes < FILE_BYTES / 2 && (record.rows as usize) < FILE_ROWS / 2;
            let is_interleaved = runs.get(&record.number).is_some_and(|runs| *runs > RUNS_MAX);
            if is_outdated || is_small || is_interleaved {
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

    /// For each of several files, how often a scan would change to it.
    fn count_runs(&self) -> Result<FxHashMap<u32, u32>, TableError> {
        let mut runs = FxHashMap::default();
        let mut current = None;
        if self.files.count(Kind::Class)? > 1 {
            self.for_each_cold_entry(|ColdEntry { place, .. }| {
                if current.replace(place.file) != Some(place.file) {
                    *runs.entry(place.file).or_default() += 1;
                }
                Ok(())
            })?;
        }
        Ok(runs)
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

    fn write_group(
        &self,
        target: &Target<'_>,
        mut group: Group,
        moved: &mut Moved,
    ) -> Result<(), TableError> {
        let Files { engine, storages, ledger, .. } = self.files;
        let mut rows = Vec::with_capacity(group.entries.len());
        group.entries.sort_by_key(|entry| entry.place);
        for entries in group.entries.chunk_by(|left, right| left.place.file == right.place.file) {
            self.files.check_cancelled()?;
            let snapshot = engine.snapshot();
            let file = entries[0].place.file;
            let numbers: Vec<u32> = entries.iter().map(|entry| entry.place.row).collect();
            for (entry, document) in
                entries.iter().zip(storages.read(snapshot.as_ref(), ledger.0, file, &numbers)?)
            {
                if !is_value_of(&entry.stub, &document) {
                    return Err(ledger.file(snapshot.as_ref(), file)?.damage().into());
                }
                rows.push((entry.key.clone(), document));
            }
        }
        drop(group.entries);
        rows.sort_by(|left, right| left.0.cmp(&right.0));
        self.write_file(target, group.user, rows, moved)?;
        self.files.subtract_dead_rows()
    }
}
