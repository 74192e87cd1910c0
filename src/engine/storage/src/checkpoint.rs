//! Checkpoints. Each writes the dirty nodes of all trees, switches the superblock to them, and
//! frees the older log and the replaced slots.

use std::collections::VecDeque;
use std::sync::Weak;

use photondb_base::{BrokenInvariant, LogPosition, invariant};

use crate::dropped;
use crate::error::StorageError;
use crate::node::Freed;
use crate::pacing::Pacer;
use crate::page_writer::PageWriter;
use crate::pointer::Pointer;
use crate::shared::Shared;
use crate::slab::{locate, slab_offset};
use crate::slab_map::{Planned, SlabMap};
use crate::space::Space;
use crate::state::Frozen;
use crate::store::Store;
use crate::superblock::Superblock;
use crate::view::EpochGuard;

/// State that only checkpoints use. One runs at a time.
pub(crate) struct Checkpointer {
    pub space: Space,
    pub map: SlabMap,
    pub superblock: Superblock,
    /// Things that the newest trees do not need. Which of them are on disk is only known after the
    /// checkpoint that was running when they were freed.
    freed: Vec<Freed>,
    /// Retired slots that the durable superblock still refers to.
    unsettled: Vec<(u64, Vec<Pointer>)>,
    /// Slots that are freed when the snapshots of their epoch and of older ones have ended.
    pending: VecDeque<(u64, Vec<Pointer>)>,
    guards: VecDeque<(u64, Weak<EpochGuard>)>,
}

impl Checkpointer {
    pub(crate) fn new(space: Space, map: SlabMap, superblock: Superblock) -> Self {
        Self {
            space,
            map,
            superblock,
            freed: Vec::new(),
            unsettled: Vec::new(),
            pending: VecDeque::new(),
            guards: VecDeque::new(),
        }
    }

    /// Number of snapshots of earlier epochs.
    pub(crate) fn old_snapshots(&self) -> u64 {
        self.guards.iter().map(|(_, guard)| guard.strong_count() as u64).sum()
    }

    /// Bytes of slots that are not needed by the newest trees but cannot be reused yet.
    pub(crate) fn pending_bytes(&self) -> u64 {
        self.space.busy_bytes() - self.space.live_bytes()
    }

    /// Runs checkpoints until all dropped trees are freed and the end of the file is returned to
    /// the file system.
    pub(crate) fn run(&mut self, shared: &Shared) -> Result<(), StorageError> {
        loop {
            let more = self.run_once(shared, false)?;
            if !more {
                break;
            }
        }
        // The map and the catalog were written while the old slots were still in use, perhaps at
        // the end of the file. Another checkpoint moves them to the front.
        if self.end_is_held_by_metadata() {
            self.run_once(shared, true)?;
        }
        Ok(())
    }

    fn end_is_held_by_metadata(&self) -> bool {
        let slabs = self.space.slab_count();
        let metadata_end = self
            .map
            .slots()
            .chain(self.superblock.catalog)
            .filter_map(|pointer| locate(pointer.offset))
            .map(|(slab, _)| slab + 1)
            .max();
        self.pending.is_empty() && self.space.is_roomy() && slabs > 1 && metadata_end == Some(slabs)
    }

    /// Runs one checkpoint. Returns whether dropped trees are left to free.
    fn run_once(&mut self, shared: &Shared, rewrite: bool) -> Result<bool, StorageError> {
        shared.poison.check()?;
        let more = dropped::dismantle(shared)?;
        let frozen = {
            let mut state = shared.state.lock();
            if let Some(error) = state.broken.clone() {
                return Err(error);
            }
            let is_clean = state.position == self.superblock.position
                && self.superblock.keeps_history == shared.keeps_history()
                && self.superblock.scrubbed_ms == shared.scrubbed_ms()
                && state.freed.is_empty()
                && self.freed.is_empty()
                && self.unsettled.is_empty();
            if is_clean && !rewrite {
                drop(state);
                self.reclaim(shared)?;
                self.give_back(&shared.store);
                return Ok(false);
            }
            if rewrite {
                state.touch_catalog()?;
            }
            let frozen = state.freeze();
            shared.note_frozen(frozen.dirty_bytes);
            frozen
        };
        let result = self.write(shared, frozen);
        shared.note_thawed(result.is_ok());
        result.map(|()| more)
    }

    fn write(&mut self, shared: &Shared, mut frozen: Frozen) -> Result<(), StorageError> {
        let store = &*shared.store;
        self.guards.push_back((frozen.epoch, frozen.guard.clone()));
        self.freed.append(&mut frozen.freed);
        self.reclaim(shared)?;

        let catalog = self.write_trees(shared, &frozen)?;
        self.retire_freed(frozen.epoch);
        let planned = self.map.plan(&mut self.space);
        if let Err(error) = self.write_map(store, &planned) {
            for pointer in &planned.taken {
                self.space.retire(pointer);
                self.space.release(pointer);
            }
            return Err(error);
        }
        let superblock = Superblock {
            sequence: self.superblock.sequence + 1,
            position: frozen.view.position,
            slabs: u64::from(self.space.slab_count()),
            catalog,
            catalog_count: frozen.view.catalog.count,
            directory: planned.map.directory,
            keeps_history: shared.keeps_history(),
            has_log: true,
            scrubbed_ms: shared.scrubbed_ms(),
            data_key: self.superblock.data_key.clone(),
        };
        self.flip(shared, &superblock)?;

        self.map = planned.map;
        self.superblock = superblock;
        self.unsettled.push((frozen.epoch, planned.retired));
        self.pending.extend(self.unsettled.drain(..));
        let position = frozen.view.position;
        let snapshots = shared.state.lock().sweep();
        let written_bytes = frozen.dirty_bytes;
        // Freeing the written nodes takes time, so it happens outside the lock. It also ends the
        // frozen view, which counts as a snapshot of its epoch.
        drop(frozen);
        shared.held.note_written(written_bytes, snapshots);
        self.reclaim(shared)?;
        self.give_back(store);
        shared.log.remove_before(position.0, shared.log_keep_bytes());
        Ok(())
    }

    fn write_trees(&mut self, shared: &Shared, frozen: &Frozen) -> Result<Option<Pointer>, StorageError> {
        let mut writer = PageWriter::new(&shared.store, &mut self.space);
        writer.pacer = shared.options.background.then(|| Pacer::new(shared, frozen.dirty_bytes));
        let result = match &frozen.view.catalog.node {
            Some(node) => writer.node(node).map(Some),
            None => Ok(None),
        };
        let result = result.and_then(|pointer| writer.flush().map(|()| pointer));
        if result.is_err() {
            writer.abandon();
        }
        result
    }

    /// Retires the freed things that are on disk, which is known by now.
    fn retire_freed(&mut self, epoch: u64) {
        let mut retired = Vec::with_capacity(self.freed.len());
        for freed in self.freed.drain(..) {
            let pointer = match freed {
                Freed::Pointer(pointer) => Some(pointer),
                Freed::Written(written) => written.get().copied(),
            };
            retired.extend(pointer);
        }
        for pointer in &retired {
            self.space.retire(pointer);
        }
        if !retired.is_empty() {
            self.unsettled.push((epoch, retired));
        }
    }

    fn write_map(&mut self, store: &Store, planned: &Planned) -> Result<(), StorageError> {
        let mut writer = PageWriter::new(store, &mut self.space);
        for (offset, bytes) in &planned.writes {
            writer.write_at(*offset, bytes)?;
        }
        writer.flush()
    }

    /// Makes all written pages durable, and then the superblock that refers to them.
    fn flip(&self, shared: &Shared, superblock: &Superblock) -> Result<(), StorageError> {
        let file = shared.store.file();
        shared.sync_data()?;
        // The log must reach at least as far as the superblock.
        shared.log.sync_to(superblock.position.0)?;
        shared.poison.enforce(self.check_position(superblock.position, shared.log.durable()))?;

        // Another thread may have stopped the engine since the trees were frozen.
        shared.poison.check()?;
        for copy in 0..2 {
            // After a failed write, either superblock may be the valid one, so both versions must
            // stay intact: stop the engine.
            superblock.write(file, copy).map_err(|error| shared.poison.set(error))?;
            shared.sync_data()?;
        }
        Ok(())
    }

    fn check_position(&self, next: LogPosition, durable: LogPosition) -> Result<(), BrokenInvariant> {
        let last = self.superblock.position;
        invariant!(next >= last, "the checkpoint at {next} follows that at {last}");
        invariant!(
            next <= durable,
            "the checkpoint at {next} is within the durable log, which ends at {durable}"
        );
        Ok(())
    }

    fn check_oldest_snapshot(&self, pinned: u64) -> Result<(), BrokenInvariant> {
        for (epoch, guard) in &self.guards {
            invariant!(
                *epoch >= pinned || guard.strong_count() == 0,
                "the snapshots of epoch {epoch} keep their space"
            );
        }
        Ok(())
    }

    /// Makes slots available to which neither the superblock nor a snapshot refers.
    fn reclaim(&mut self, shared: &Shared) -> Result<(), StorageError> {
        let store = &shared.store;
        while self.guards.front().is_some_and(|(_, guard)| guard.strong_count() == 0) {
            self.guards.pop_front();
        }
        let pinned = self.guards.front().map_or(u64::MAX, |(epoch, _)| *epoch);
        shared.poison.enforce(self.check_oldest_snapshot(pinned))?;

        while let Some((epoch, pointers)) = self.pending.pop_front() {
            if epoch >= pinned {
                self.pending.push_front((epoch, pointers));
                break;
            }
            store.leaf_lists.forget(&pointers);
            for pointer in &pointers {
                store.forget(pointer.offset);
                self.space.release(pointer);
            }
        }
        shared.poison.check()
    }

    /// Returns free slabs to the file system. This is optional, so failures are only logged.
    fn give_back(&mut self, store: &Store) {
        if self.space.truncate() {
            let bytes = self.space.file_bytes();
            let is_longer = store.file().length().is_ok_and(|length| length > bytes);
            if is_longer && let Err(error) = store.file().set_length(bytes) {
                tracing::warn!(%error, "could not truncate the data file");
            }
        }
        for run in self.space.take_emptied() {
            let (start, end) = (slab_offset(run.start), slab_offset(run.end));
            if let Err(error) = store.file().punch_hole(start, end - start) {
                tracing::debug!(%error, "could not release free space");
            }
        }
    }
}

#[cfg(test)]
mod tests;
