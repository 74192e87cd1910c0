//! Documents that the cluster has given up, and that the directory of a removed server still has.
//!
//! A stub identifies its document, so the cluster takes exactly the versions that it lacks, however old the directory is.

use std::collections::HashMap;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_storage::stub::{Stubbed, is_shard_stub, is_stub, is_value_of};
use photondb_storage::{Snapshot, StorageError};
use photondb_table::Evaluator;
use photondb_table::byte_form::{decode, encode};

use crate::key_set::KeySet;
use crate::message::Message;
use crate::mover::Step;
use crate::sharding::{Placed, Sharding};

/// Consecutive keys of a tree, by their start and end, and the stubs among them.
type Wanted = (TreeId, (Bytes, Option<Bytes>), Vec<Stubbed>);

/// Sends a cluster the documents of `own` that it lacks. `call` sends a message to [`Sharding::answer`] of one of its servers.
/// Returns how many that has stored. `keep` receives those of which `own` has an earlier or later version.
pub fn hand_back(
    own: &dyn Snapshot,
    evaluator: &dyn Evaluator,
    call: &dyn Fn(Vec<u8>) -> Option<Bytes>,
    keep: &mut dyn FnMut(TreeId, Bytes),
) -> Result<u64, StorageError> {
    let call = |message: Message| call(encode(&message)?);
    let (mut tree, mut start, mut count) = (TreeId(0), Bytes::new(), 0);
    loop {
        let wanted = call(Message::Wanted { tree, start }).and_then(|answer| decode(answer, evaluator).ok());
        let wanted: Option<Wanted> = wanted.ok_or(StorageError::Unreachable)?;
        let Some((wanted_tree, keys, stubs)) = wanted else { return Ok(count) };
        (tree, start) = match &keys.1 {
            Some(end) => (wanted_tree, end.clone()),
            None => (TreeId(wanted_tree.0 + 1), Bytes::new()),
        };
        let (mut lookup, mut documents) = (own.lookup(wanted_tree), Vec::new());
        let has_stubs = !stubs.is_empty();
        for (key, stub) in stubs {
            match lookup.get(&key)?.filter(|stored| !is_stub(stored)) {
                Some(document) if is_value_of(&stub, &document) => documents.push((key, document)),
                Some(other) => keep(wanted_tree, other),
                None => {}
            }
        }
        if !has_stubs || !documents.is_empty() {
            let answer = call(Message::HandBack { tree: wanted_tree, keys, documents });
            let stored: Option<u64> = answer.and_then(|answer| decode(answer, evaluator).ok());
            count += stored.ok_or(StorageError::Unreachable)?;
        }
    }
}

impl Sharding {
    /// Whether neither this server nor one that reports to it has all documents of a tree. Blocks.
    pub fn lacks_documents(&self, tree: TreeId) -> Result<bool, StorageError> {
        let (lost, _) = self.lost_keys(tree, &self.reporting(), Bytes::new(), 1)?;
        Ok(!lost.is_empty())
    }

    fn reporting(&self) -> Vec<u128> {
        let mut others = self.network.members().map(|(_, others)| others).unwrap_or_default();
        others.retain(|server| self.recent_report(*server).is_some());
        others
    }

    /// The next keys of one shard whose documents no reporting server has, beginning at a key of a tree.
    pub(crate) fn wanted(&self, first: TreeId, start: &Bytes) -> Result<Option<Wanted>, StorageError> {
        let snapshot = self.engine.snapshot();
        let reports: Vec<_> =
            self.reporting().into_iter().filter_map(|other| self.recent_report(other)).collect();
        for Placed { map, .. } in self.all_placed().into_iter().filter(|placed| placed.map.tree >= first) {
            let rest = KeySet::range(if map.tree == first { start.clone() } else { Bytes::new() }, None);
            let own = KeySet::stubs(snapshot.as_ref(), map.tree)?.and(&rest);
            let lost = reports.iter().fold(own, |lost, report| lost.and(&report.stubs(map.tree)));
            let shard = lost.ranges().next().map(|(start, _)| KeySet::of_shard(&map, map.shard_of(&start)));
            if let Some((start, end)) = shard.and_then(|shard| lost.and(&shard).ranges().next()) {
                let step = Step::read(snapshot.as_ref(), map.tree, (start.clone(), end), is_shard_stub)?;
                return Ok(Some((map.tree, (start, step.end), step.entries)));
            }
        }
        Ok(None)
    }

    /// Stores the documents that belong to stubs among some keys, from where their replicas backfill them. Returns their
    /// number when they are durable.
    pub(crate) fn take_back(
        &self,
        tree: TreeId,
        keys: (Bytes, Option<Bytes>),
        documents: Vec<(Bytes, Bytes)>,
    ) -> Result<u64, StorageError> {
        let step = Step::read(self.engine.snapshot().as_ref(), tree, keys.clone(), is_shard_stub)?;
        let mut documents: HashMap<Bytes, Bytes> = documents.into_iter().collect();
        let with_document = |(key, stub): Stubbed| {
            let document = documents.remove(&key).filter(|document| is_value_of(&stub, document));
            ((key, stub), document)
        };
        let fetched: Vec<_> = step.entries.into_iter().map(with_document).collect();
        let count = fetched.iter().filter(|(_, document)| document.is_some()).count();
        self.store_documents(tree, &KeySet::range(keys.0, step.end), fetched.into_iter())?;
        self.engine.wait_durable(self.engine.applied())?;
        Ok(count as u64)
    }
}
