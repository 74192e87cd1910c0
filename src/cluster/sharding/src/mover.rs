//! Backfilling the documents of shards that the shard maps give to this server.

use std::collections::BTreeMap;

use bytes::Bytes;
use photondb_base::{BrokenInvariant, TreeId, invariant};
use photondb_storage::stub::{FETCH_BYTES_MAX, Stubbed, is_shard_stub, is_value_of, value_bytes};
use photondb_storage::{Direction, Snapshot, StorageError};
use photondb_table::ShardMap;

use crate::fetch::Silent;
use crate::key_set::{KeySet, key_range};
use crate::sharding::Sharding;

/// Maximum number of keys that one step examines.
const STEP_KEYS_MAX: usize = 4096;
/// Pause after a pass over a table that has not found all documents.
const REST_US: u64 = 1_000_000;

/// The progress for each table.
#[derive(Default)]
pub(crate) struct Mover {
    tables: BTreeMap<TreeId, Progress>,
    /// Whether it has looked for tables that were dropped before this process started.
    has_begun: bool,
}

#[derive(Default)]
struct Progress {
    /// Identifies the shard map: see [`Placed::since`](crate::sharding::Placed::since).
    since: Option<u64>,
    /// The keys of this server's shards.
    own: KeySet,
    /// Whether it is known to have all their documents.
    is_complete: bool,
    backfill: Pass,
}

/// A pass over the keys of a table.
#[derive(Default)]
struct Pass {
    /// The key at which it continues. `None` between two passes.
    next: Option<Bytes>,
    rests_until_us: u64,
}

impl Pass {
    /// The rest of the first range of `wanted` that is left, within one shard. Ends the pass if there is none.
    fn next_range(&mut self, wanted: &KeySet, map: &ShardMap, now_us: u64) -> Option<(Bytes, Option<Bytes>)> {
        let left = wanted.and(&KeySet::range(self.next.clone()?, None));
        let Some((start, _)) = left.ranges().next() else {
            self.continue_at(None, now_us);
            return None;
        };
        left.and(&KeySet::of_shard(map, map.shard_of(&start))).ranges().next()
    }

    /// `None` ends the pass.
    fn continue_at(&mut self, next: Option<Bytes>, now_us: u64) {
        if next.is_none() {
            self.rests_until_us = now_us + REST_US;
        }
        self.next = next;
    }

    fn may_begin(&self, now_us: u64) -> bool {
        self.next.is_none() && now_us >= self.rests_until_us
    }
}

/// Consecutive entries of a tree.
pub(crate) struct Step {
    /// The entries that were selected.
    pub(crate) entries: Vec<(Bytes, Bytes)>,
    /// The key after the examined ones. `None` at the end of the tree.
    pub(crate) end: Option<Bytes>,
}

impl Step {
    /// Examines the first entries of a range, and selects some by their stored values.
    pub(crate) fn read(
        snapshot: &dyn Snapshot,
        tree: TreeId,
        (start, end): (Bytes, Option<Bytes>),
        is_selected: fn(&[u8]) -> bool,
    ) -> Result<Self, StorageError> {
        let mut cursor = snapshot.range(tree, key_range(start, end.clone()), Direction::Forward);
        let (mut entries, mut bytes, mut examined) = (Vec::new(), 0, 0);
        while let Some((key, stored)) = cursor.next()? {
            if examined >= STEP_KEYS_MAX || bytes >= FETCH_BYTES_MAX {
                // A copy, because a slice would keep the whole page in memory.
                return Ok(Self { entries, end: Some(Bytes::copy_from_slice(&key)) });
            }
            examined += 1;
            if is_selected(&stored) {
                bytes += value_bytes(&stored);
                entries.push((key, stored));
            }
        }
        Ok(Self { entries, end })
    }
}

/// The keys of the shards that a server should store.
pub(crate) fn keys_on(map: &ShardMap, server: u128) -> KeySet {
    let own = map.shards.iter().enumerate().filter(|(_, shard)| shard.is_on(server));
    own.fold(KeySet::default(), |keys, (number, _)| keys.or(&KeySet::of_shard(map, number)))
}

impl Sharding {
    /// Backfills a few megabytes of each table. Returns whether more is left to do at once. Blocks.
    pub fn move_documents(&self) -> Result<bool, StorageError> {
        let mut mover = self.mover.lock();
        let Some((own, others)) = self.is_used().then(|| self.network.members()).flatten() else {
            return Ok(false);
        };
        self.keep_reports_of(&others);
        let Mover { tables, has_begun } = &mut *mover;
        if !*has_begun || tables.keys().any(|tree| self.placed(*tree).is_none()) {
            self.forget_dropped()?;
            tables.retain(|tree, _| self.placed(*tree).is_some());
            *has_begun = true;
        }
        // The documents stay readable where they are.
        if self.engine.headroom().is_full {
            return Ok(false);
        }

        let mut is_busy = false;
        for placed in self.all_placed() {
            let tree = placed.map.tree;
            let progress = tables.entry(tree).or_default();
            if progress.since != Some(placed.since) {
                *progress = Progress {
                    since: Some(placed.since),
                    own: keys_on(&placed.map, own),
                    ..Progress::default()
                };
            }
            is_busy |= self.continue_backfill(&placed.map, progress)?;
        }
        Ok(is_busy)
    }

    /// Returns whether a pass is under way.
    fn continue_backfill(&self, map: &ShardMap, progress: &mut Progress) -> Result<bool, StorageError> {
        let Progress { own, is_complete, backfill, .. } = progress;
        if !*is_complete && backfill.may_begin(self.clock.monotonic_us()) {
            backfill.next = Some(Bytes::new());
        }
        if backfill.next.is_some() {
            let missing = KeySet::stubs(self.engine.snapshot().as_ref(), map.tree)?.and(own);
            *is_complete = missing.is_empty();
            self.backfill(map, &missing, backfill)?;
        }
        Ok(backfill.next.is_some())
    }

    /// Removes the ranges of tables that were dropped.
    fn forget_dropped(&self) -> Result<(), StorageError> {
        for (tree, _) in KeySet::all_stubs(self.engine.snapshot().as_ref())? {
            if self.placed(tree).is_none() {
                self.engine.append(KeySet::default().begin_exchange(tree))?;
            }
        }
        Ok(())
    }

    /// Replaces the next stubs among the `missing` keys by their documents.
    fn backfill(&self, map: &ShardMap, missing: &KeySet, pass: &mut Pass) -> Result<(), StorageError> {
        let Some((start, end)) = pass.next_range(missing, map, self.clock.monotonic_us()) else {
            return Ok(());
        };
        let step = Step::read(
            self.engine.snapshot().as_ref(),
            map.tree,
            (start.clone(), end.clone()),
            is_shard_stub,
        )?;
        let documents = self.fetch(map.tree, &step.entries, Silent::Skipped)?;
        let examined = KeySet::range(start, step.end.clone());
        let is_complete =
            self.store_documents(map.tree, &examined, step.entries.into_iter().zip(documents))?;
        // The rest of the shard is probably out of reach, too.
        pass.continue_at(if is_complete { step.end } else { end }, self.clock.monotonic_us());
        Ok(())
    }

    /// Stores what was fetched for the stubs among some keys. Returns whether no stub is left there.
    pub(crate) fn store_documents(
        &self,
        tree: TreeId,
        keys: &KeySet,
        fetched: impl Iterator<Item = (Stubbed, Option<Bytes>)>,
    ) -> Result<bool, StorageError> {
        let _alone = self.changing.lock();
        let snapshot = self.engine.snapshot();
        let (mut lookup, mut documents, mut is_complete) = (snapshot.lookup(tree), Vec::new(), true);
        for ((key, stub), document) in fetched {
            // Otherwise, it has been written meanwhile.
            if lookup.get(&key)?.as_ref() == Some(&stub) {
                if let Some(document) = &document {
                    self.engine.poison().enforce(check_exchange(tree, &stub, document))?;
                }
                is_complete &= document.is_some();
                documents.extend(document.map(|document| (key, document)));
            }
        }
        if !is_complete && documents.is_empty() {
            return Ok(false);
        }
        let stubs = KeySet::stubs(snapshot.as_ref(), tree)?;
        drop((lookup, snapshot));
        let mut batch = if is_complete { stubs.without(keys) } else { stubs }.begin_exchange(tree);
        documents.into_iter().for_each(|(key, document)| batch.put(tree, key, document));
        self.engine.append(batch).map(|_| is_complete)
    }
}

fn check_exchange(tree: TreeId, stub: &[u8], document: &[u8]) -> Result<(), BrokenInvariant> {
    invariant!(
        is_value_of(stub, document),
        "a document of tree {} is only exchanged with its own stub",
        tree.0
    );
    Ok(())
}

#[cfg(test)]
mod tests;
