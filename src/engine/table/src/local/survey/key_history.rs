//! Noticing that a table has lost a primary key. Until then, a reference that was valid once stays valid.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::inline_budget;
use photondb_storage::{LeafGroup, LeafGroups, LeafList, StorageError, TreeVersion};

use crate::error::TableError;

/// The keys of larger tables are not remembered. Each takes 8 bytes.
const KEYS_MAX: u64 = 2_000_000;

/// The hashes of the keys in the state that was seen last.
#[derive(Default)]
pub(super) struct KeyHistory {
    hasher: RandomState,
    version: Option<TreeVersion>,
    /// By their lower bounds.
    groups: BTreeMap<Bytes, Arc<GroupKeys>>,
    /// How often keys have disappeared.
    losses: u64,
}

struct GroupKeys {
    /// `None` in a tree that is too small to have groups.
    leaves: Option<Arc<LeafList>>,
    hashes: Vec<u64>,
}

impl KeyHistory {
    /// A number that stays the same for as long as each state has all keys of the one before. Counts the keys that it reads.
    pub(super) fn losses(
        &mut self,
        tree: &LeafGroups,
        rows_left: &mut i64,
    ) -> Result<Option<u64>, TableError> {
        if self.version.as_ref().is_some_and(|version| tree.has_version(version)) {
            return Ok(Some(self.losses));
        }
        if tree.count() > KEYS_MAX || *rows_left <= 0 {
            return Ok(None);
        }

        let mut groups = BTreeMap::new();
        let mut position = 0;
        while let Some(group) = tree.containing(position)? {
            TableError::check_cancelled()?;
            position = group.positions().end;
            groups.insert(Bytes::copy_from_slice(group.lower_bound()), self.group(tree, &group, rows_left)?);
        }
        if groups.is_empty() {
            let mut hashes = Vec::new();
            self.read(tree, 0..tree.count(), &mut hashes, rows_left)?;
            groups.insert(Bytes::new(), Arc::new(GroupKeys { leaves: None, hashes }));
        }

        // Keys move between groups, so all groups that differ are compared together.
        let mut lost: HashSet<u64> = differing(&self.groups, &groups).collect();
        if !lost.is_empty() {
            differing(&groups, &self.groups).for_each(|hash| _ = lost.remove(&hash));
        }
        self.losses += u64::from(!lost.is_empty());
        self.groups = groups;
        self.version = tree.version();
        Ok(Some(self.losses))
    }

    fn group(
        &self,
        tree: &LeafGroups,
        group: &LeafGroup,
        rows_left: &mut i64,
    ) -> Result<Arc<GroupKeys>, TableError> {
        let earlier =
            self.groups.get(group.lower_bound()).and_then(|keys| Some((keys, keys.leaves.as_ref()?)));
        if let Some((unchanged, _)) = earlier.filter(|(_, leaves)| group.has_leaves(leaves)) {
            return Ok(Arc::clone(unchanged));
        }

        let Range { start, end } = group.positions();
        let leaves = group.leaves();
        let mut hashes = Vec::with_capacity(group.count());
        if let Some((keys, earlier_leaves)) = earlier {
            for run in leaves.shared_with(earlier_leaves) {
                self.read(
                    tree,
                    start + hashes.len() as u64..start + run.entries.start as u64,
                    &mut hashes,
                    rows_left,
                )?;
                hashes.extend(&keys.hashes[run.other_start..][..run.entries.len()]);
            }
        }
        self.read(tree, start + hashes.len() as u64..end, &mut hashes, rows_left)?;
        Ok(Arc::new(GroupKeys { leaves: Some(leaves), hashes }))
    }

    fn read(
        &self,
        tree: &LeafGroups,
        positions: Range<u64>,
        hashes: &mut Vec<u64>,
        rows_left: &mut i64,
    ) -> Result<(), TableError> {
        for position in positions {
            inline_budget::before_row(0).map_err(StorageError::from)?;
            *rows_left -= 1;
            hashes.push(self.hasher.hash_one(tree.key(position)?));
        }
        Ok(())
    }
}

type Groups = BTreeMap<Bytes, Arc<GroupKeys>>;

/// The hashes in the groups of one state that are different in another.
fn differing(groups: &Groups, others: &Groups) -> impl Iterator<Item = u64> {
    let is_same = |bound, keys: &Arc<GroupKeys>| {
        others
            .get::<Bytes>(bound)
            .is_some_and(|other| Arc::ptr_eq(keys, other) || keys.hashes == other.hashes)
    };
    groups
        .iter()
        .filter(move |(bound, keys)| !is_same(bound, keys))
        .flat_map(|(_, keys)| keys.hashes.iter().copied())
}
