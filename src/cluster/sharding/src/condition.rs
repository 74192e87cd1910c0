//! Which servers have the documents of a shard, and what the loss of some would mean.

use bytes::Bytes;
use photondb_base::{TableId, TreeId};
use photondb_storage::StorageError;
use photondb_storage::stub::is_shard_stub;

use crate::fetch::Silent;
use crate::key_set::KeySet;
use crate::mover::{Step, keys_on};
use crate::sharding::{Placed, Sharding};

/// The condition of a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardCondition {
    /// The reachable servers that lack some of its documents.
    pub incomplete: Vec<u128>,
    /// Whether all of them lack the same ones.
    pub is_unavailable: bool,
}

/// Whether servers can be removed from the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    /// The others have their documents.
    Safe,
    /// The others are still backfilling, or have not reported that they know the current shard maps.
    Waiting,
    /// None of the reachable servers has all documents of a shard of this table.
    Needed(TableId),
}

/// The keys that can have stubs on each of some servers.
type Stubs = Vec<(u128, KeySet)>;

/// The keys that can have stubs on all of these servers.
fn on_all<'a>(stubs: impl IntoIterator<Item = &'a (u128, KeySet)>) -> KeySet {
    stubs.into_iter().fold(KeySet::range(Bytes::new(), None), |common, (_, keys)| common.and(keys))
}

impl Sharding {
    /// The condition of each shard of a tree, given the servers that can be reached. Empty without a shard map.
    pub fn conditions(&self, tree: TreeId, reachable: &[u128]) -> Result<Vec<ShardCondition>, StorageError> {
        let Some(Placed { map, .. }) = self.placed(tree) else { return Ok(Vec::new()) };
        let stubs = self.stubs_on(tree, reachable)?;
        let lost = on_all(&stubs);
        let condition = |shard| {
            let keys = KeySet::of_shard(&map, shard);
            let incomplete =
                stubs.iter().filter(|(_, stubs)| stubs.overlaps(&keys)).map(|(server, _)| *server);
            ShardCondition { incomplete: incomplete.collect(), is_unavailable: lost.overlaps(&keys) }
        };
        Ok((0..map.shards.len()).map(condition).collect())
    }

    /// The number of shards of which a server has all documents, among those of tables with several. `None` if that is
    /// unknown.
    pub fn complete_shards(&self, server: u128) -> Result<Option<u64>, StorageError> {
        let is_own = self.network.members().is_some_and(|(own, _)| own == server);
        let (snapshot, report) = (self.engine.snapshot(), self.report_within(server, u64::MAX));
        let mut count = 0;
        for map in self.maps().into_iter().filter(|map| map.shards.len() > 1) {
            let stubs = match &report {
                _ if is_own => KeySet::stubs(snapshot.as_ref(), map.tree)?,
                Some(report) => report.stubs(map.tree),
                None => return Ok(None),
            };
            count += (0..map.shards.len())
                .filter(|shard| !stubs.overlaps(&KeySet::of_shard(&map, *shard)))
                .count() as u64;
        }
        Ok(Some(count))
    }

    /// The first keys from `start` whose documents none of the reachable servers has, and the key at which the search
    /// continues. It stops after finding `count` of them. Blocks.
    pub fn lost_keys(
        &self,
        tree: TreeId,
        reachable: &[u128],
        start: Bytes,
        count: usize,
    ) -> Result<(Vec<Bytes>, Option<Bytes>), StorageError> {
        let (mut keys, mut next) = (Vec::new(), Some(start));
        while let Some(start) = next.clone().filter(|_| keys.len() < count) {
            let lost = on_all(&self.stubs_on(tree, reachable)?).and(&KeySet::range(start, None));
            let Some(range) = lost.ranges().next() else { return Ok((keys, None)) };
            let step = Step::read(self.engine.snapshot().as_ref(), tree, range, is_shard_stub)?;
            // Servers keep the newest documents of other shards for a while.
            let documents = self.fetch(tree, &step.entries, Silent::Skipped)?;
            let missing = step.entries.iter().zip(documents).filter(|(_, document)| document.is_none());
            keys.extend(missing.map(|((key, _), _)| Bytes::copy_from_slice(key)));
            next = step.end;
        }
        Ok((keys, next))
    }

    /// Whether this server can delete its data, because each shard has another replica that is complete. Only replicas that
    /// are ahead of it count. Otherwise, two servers could each rely on the other.
    pub fn is_redundant(&self) -> bool {
        let own_index = (self.index_of)(self.engine.snapshot().as_ref()).unwrap_or(u64::MAX);
        self.maps().iter().all(|map| {
            let others = self.network.members().map(|(_, others)| others).unwrap_or_default();
            map.shards.iter().enumerate().all(|(number, shard)| {
                let replicas = others.iter().filter(|server| shard.is_on(**server));
                let mut reports = replicas.filter_map(|server| self.recent_report(*server));
                let keys = KeySet::of_shard(map, number);
                reports.any(|report| report.index > own_index && !report.stubs(map.tree).overlaps(&keys))
            })
        })
    }

    /// Whether some servers can be removed, once their replicas have been placed on the others.
    pub fn removal(&self, leaving: &[u128]) -> Result<Removal, StorageError> {
        let Some((own, others)) = self.network.members() else { return Ok(Removal::Waiting) };
        let reports: Vec<_> =
            others.iter().filter_map(|server| Some((*server, self.recent_report(*server)?))).collect();
        let mut removal = Removal::Safe;
        for Placed { map, since, .. } in self.all_placed() {
            let mut stubs = vec![(own, KeySet::stubs(self.engine.snapshot().as_ref(), map.tree)?)];
            stubs.extend(reports.iter().map(|(server, report)| (*server, report.stubs(map.tree))));
            // Even an incomplete server may have the last copies of some of these documents.
            if !on_all(&stubs).is_empty() {
                return Ok(Removal::Needed(map.table));
            }
            stubs.retain(|(server, _)| !leaving.contains(server));
            let is_backfilling = |(server, stubs): &(u128, KeySet)| stubs.overlaps(&keys_on(&map, *server));
            // Even for a lost server: the administrator must know when each shard has all its copies again.
            let is_moving = stubs.iter().any(is_backfilling);
            // With an earlier map, a server of the last release could still evict what only the leaving ones have.
            let is_behind =
                reports.iter().any(|(server, report)| !leaving.contains(server) && report.index < since);
            if !on_all(&stubs).is_empty() || is_moving || is_behind {
                removal = Removal::Waiting;
            }
        }
        Ok(removal)
    }

    /// The keys that can have stubs on this server and on the reachable ones. A server that has not sent a report counts as
    /// having no more than this one.
    fn stubs_on(&self, tree: TreeId, reachable: &[u128]) -> Result<Stubs, StorageError> {
        let own = KeySet::stubs(self.engine.snapshot().as_ref(), tree)?;
        let of = |server: &u128| {
            let reported = self.report_within(*server, u64::MAX).map(|report| report.stubs(tree));
            (*server, reported.unwrap_or_else(|| own.clone()))
        };
        let mut stubs: Stubs = reachable.iter().map(of).collect();
        let own_id = self.network.members().map(|(own, _)| own).filter(|own| !reachable.contains(own));
        stubs.extend(own_id.map(|id| (id, own)));
        Ok(stubs)
    }
}
