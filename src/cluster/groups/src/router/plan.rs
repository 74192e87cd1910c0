//! Which groups a read concerns.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use bytes::Bytes;
use photondb_base::GroupId;
use photondb_table::{DatumRange, DocumentSet, PartitionBy, PartitionLayout, ReadOp, Source, TableError};

use crate::Result;

use photondb_datum::key::encode_long_primary;

use crate::ranked::select;

/// The part of a read for one group.
pub(super) struct Part {
    pub(super) group: GroupId,
    /// Without a snapshot.
    pub(super) op: ReadOp,
    /// The positions of its keys in the list of the whole read.
    pub(super) positions: Vec<usize>,
}

pub(super) fn divide(layout: PartitionLayout, op: &ReadOp) -> Result<Vec<Part>> {
    let part = |group, source, positions| Part {
        group,
        op: ReadOp { source, snapshot: None, program: op.program.clone(), ..*op },
        positions,
    };
    let keys = match op.source.unrestricted() {
        Source::StoredKeys(keys) => keys.clone(),
        Source::PrimaryKeys(keys) => keys
            .iter()
            .map(encode_long_primary)
            .collect::<Result<_, _>>()
            .map_err(|error| TableError::Key(error.into()))?,
        _ => {
            let groups = groups_of(layout, &op.source).unwrap_or_else(|| layout.groups().collect());
            return Ok(groups.into_iter().map(|group| part(group, op.source.clone(), Vec::new())).collect());
        }
    };
    Ok(by_group(layout, keys.iter())
        .into_iter()
        .map(|(group, positions)| part(group, select(&op.source, &positions), positions))
        .collect())
}

/// The positions of the keys of each group.
pub(crate) fn by_group<'a>(
    layout: PartitionLayout,
    keys: impl Iterator<Item = &'a Bytes>,
) -> BTreeMap<GroupId, Vec<usize>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (position, key) in keys.enumerate() {
        groups.entry(layout.group_of(key)).or_default().push(position);
    }
    groups
}

/// The groups with the rows of a source. `None` for all.
fn groups_of(layout: PartitionLayout, source: &Source) -> Option<BTreeSet<GroupId>> {
    match source {
        Source::Primary(range) => Some([group_of_range(layout, range)?].into()),
        Source::Within(within) => groups_of(layout, &within.source).or_else(|| {
            within
                .sets
                .iter()
                .map(|set| match set {
                    DocumentSet::Keys(range) => group_of_range(layout, range),
                    DocumentSet::IndexValue { .. } => None,
                })
                .collect()
        }),
        _ => None,
    }
}

fn group_of_range(layout: PartitionLayout, range: &DatumRange) -> Option<GroupId> {
    let (Bound::Included(left) | Bound::Excluded(left), Bound::Included(right) | Bound::Excluded(right)) =
        (&range.left, &range.right)
    else {
        return None;
    };
    if left == right {
        return Some(layout.group_of(&encode_long_primary(left).ok()?));
    }
    let prefix = left.as_array()?.get(0)?;
    (layout.by == PartitionBy::Prefix && prefix == right.as_array()?.get(0)?)
        .then(|| layout.group_of_prefix(&prefix))
}
