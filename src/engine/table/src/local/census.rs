//! The fields of all documents of a table, and the kinds of their values.
//!
//! For each group of leaves, a census keeps the position of one document for each field and kind. An update reads the leaves
//! that differ, and the rest of their group only if such a document is gone without a successor. Writers pay nothing.

use std::collections::{BTreeMap, HashMap};
use std::ops::{Bound, Range};
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{TreeId, inline_budget};
use photondb_datum::{Datum, Text, packed};
use photondb_storage::stub::Fetcher;
use photondb_storage::{Direction, KeyRange, LeafGroup, LeafGroups, LeafList, Snapshot, StorageError};

use super::snapshots::of_read_snapshot;
use crate::error::TableError;
use crate::read::ReadSnapshot;

/// Number of kinds of values that a census can distinguish.
pub const VALUE_KINDS: usize = 8;
/// Maximum number of different fields that are noted.
const FIELDS_MAX: usize = 2000;
/// Memory above which further groups are not kept, and so are read by each update, in bytes.
const KEPT_BYTES_MAX: usize = 16 << 20;

/// Returns the kind of a value, which is below [`VALUE_KINDS`].
pub type Classifier = fn(&Datum) -> usize;

/// For each field and kind, the position in a group of a document that has it.
type Examples = HashMap<Text, [Option<u32>; VALUE_KINDS]>;

/// Some fields, each with the kinds of its values.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct FieldKinds(BTreeMap<Text, [bool; VALUE_KINDS]>);

/// The fields of a table in some snapshot, which it does not hold.
#[derive(Default)]
pub struct FieldCensus {
    fields: Arc<FieldKinds>,
    /// By their lower bounds.
    groups: HashMap<Bytes, Arc<Group>>,
    memory_bytes: usize,
}

struct Group {
    leaves: Arc<LeafList>,
    examples: Examples,
}

struct Reader<'a> {
    snapshot: &'a dyn Snapshot,
    tree: TreeId,
    groups: LeafGroups,
    classify: Classifier,
}

impl FieldKinds {
    /// Notes that a field has a value of a kind, unless there are too many fields.
    pub fn add(&mut self, name: &Text, kind: usize) {
        if let Some(kinds) = self.0.get_mut(name) {
            kinds[kind] = true;
        } else if self.0.len() < FIELDS_MAX {
            // A copy, because a part of a document would keep its page in memory.
            self.0.entry(name.as_str().into()).or_default()[kind] = true;
        }
    }

    /// Each field with each of its kinds.
    pub fn iter(&self) -> impl Iterator<Item = (&Text, usize)> {
        self.0.iter().flat_map(|(name, kinds)| {
            (0..VALUE_KINDS).filter(|kind| kinds[*kind]).map(move |kind| (name, kind))
        })
    }
}

impl From<FieldKinds> for FieldCensus {
    fn from(fields: FieldKinds) -> Self {
        Self { fields: Arc::new(fields), ..Self::default() }
    }
}

impl FieldCensus {
    /// What it has found.
    pub fn fields(&self) -> &Arc<FieldKinds> {
        &self.fields
    }

    /// Its approximate size in bytes.
    pub fn memory_bytes(&self) -> usize {
        size_of::<Self>() + self.memory_bytes
    }

    /// The census of the same tree in another snapshot, which may be older or belong to a transaction. `classify` must be
    /// the same each time.
    pub fn updated(
        &self,
        snapshot: &ReadSnapshot,
        tree: TreeId,
        classify: Classifier,
    ) -> Result<Self, TableError> {
        let snapshot = of_read_snapshot(snapshot)?;
        let groups = LeafGroups::new(snapshot.as_ref(), tree)?;
        let reader = Reader { snapshot: snapshot.as_ref(), tree, groups, classify };
        let mut census = Self::default();
        let mut fields = FieldKinds::default();
        let mut start = 0;
        while start < reader.groups.count() {
            let Some(current) = reader.groups.containing(start)? else {
                let mut examples = Examples::new();
                reader.read(0, 0..reader.groups.count() as usize, &mut examples)?;
                each(&examples).for_each(|(name, kind, _)| fields.add(name, kind));
                break;
            };
            let group = match self.groups.get(current.lower_bound()) {
                Some(known) if current.has_leaves(&known.leaves) => Arc::clone(known),
                known => Arc::new(reader.read_group(&current, known.map(Arc::as_ref))?),
            };
            inline_budget::before_steps(group.examples.len()).map_err(StorageError::from)?;
            each(&group.examples).for_each(|(name, kind, _)| fields.add(name, kind));
            if census.memory_bytes < KEPT_BYTES_MAX {
                census.memory_bytes += group.memory_bytes();
                census.groups.insert(Bytes::copy_from_slice(current.lower_bound()), group);
            }
            start = current.positions().end;
        }
        Ok(Self { fields: Arc::new(fields), ..census })
    }
}

impl Group {
    fn memory_bytes(&self) -> usize {
        let entries =
            self.examples.iter().map(|(name, kinds)| size_of::<Text>() + name.len() + size_of_val(kinds));
        self.leaves.memory_bytes() + entries.sum::<usize>()
    }
}

impl Reader<'_> {
    fn read_group(&self, current: &LeafGroup, known: Option<&Group>) -> Result<Group, TableError> {
        let start = current.positions().start;
        let leaves = current.leaves();
        let shared = known.map(|known| leaves.shared_with(&known.leaves)).unwrap_or_default();
        let mut examples = Examples::new();
        let mut next = 0;
        for run in &shared {
            self.read(start, next..run.entries.start, &mut examples)?;
            next = run.entries.end;
        }
        self.read(start, next..current.count(), &mut examples)?;

        let mut has_lost_example = false;
        for (name, kind, old) in known.into_iter().flat_map(|known| each(&known.examples)) {
            match shared.iter().find_map(|run| run.entries.clone().nth(old.checked_sub(run.other_start)?)) {
                Some(position) => note(&mut examples, name, kind, position),
                None => has_lost_example |= examples.get(name).is_none_or(|kinds| kinds[kind].is_none()),
            }
        }
        if has_lost_example {
            for run in shared {
                self.read(start, run.entries, &mut examples)?;
            }
        }
        Ok(Group { leaves, examples })
    }

    /// Notes the fields of some entries of the group that begins at `start`.
    fn read(&self, start: u64, entries: Range<usize>, examples: &mut Examples) -> Result<(), TableError> {
        if entries.is_empty() {
            return Ok(());
        }
        let cursor_at = |start| {
            self.snapshot.range(self.tree, KeyRange { start, end: Bound::Unbounded }, Direction::Forward)
        };
        let mut cursor = cursor_at(Bound::Included(self.groups.key(start + entries.start as u64)?));
        let mut fetcher = Fetcher::default();
        for position in entries.clone() {
            TableError::check_cancelled()?;
            let Some((key, stored)) = cursor.next()? else { break };
            let upcoming = |count: usize| {
                let mut ahead = cursor_at(Bound::Excluded(key.clone()));
                std::iter::from_fn(|| ahead.next_key().transpose())
                    .take(count.min(entries.end - position - 1))
                    .collect()
            };
            let bytes = fetcher.resolve(self.snapshot, self.tree, &key, stored, &upcoming)?;
            inline_budget::before_row(bytes.len()).map_err(StorageError::from)?;
            let Datum::Object(document) = packed::decode(bytes)? else { continue };
            for (name, value) in document.iter() {
                note(examples, &name, (self.classify)(&value), position);
            }
        }
        Ok(())
    }
}

fn note(examples: &mut Examples, name: &Text, kind: usize, position: usize) {
    if let Some(kinds) = examples.get_mut(name) {
        kinds[kind] = Some(position as u32);
    } else if examples.len() < FIELDS_MAX {
        examples.entry(name.as_str().into()).or_default()[kind] = Some(position as u32);
    }
}

/// Each field with a kind and a position.
fn each(examples: &Examples) -> impl Iterator<Item = (&Text, usize, usize)> {
    examples.iter().flat_map(|(name, kinds)| {
        (0..VALUE_KINDS).filter_map(move |kind| Some((name, kind, kinds[kind]? as usize)))
    })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use photondb_storage::{Batch, Engine, MemoryEngine};

    use super::*;
    use crate::local::snapshots::to_read_snapshot;

    const TREE: TreeId = TreeId(7);
    const ROWS: u32 = 10_000;

    thread_local! {
        static VALUES_READ: Cell<usize> = const { Cell::new(0) };
    }

    /// Stores documents with one field, or deletes them.
    fn write(engine: &MemoryEngine, keys: Range<u32>, field: Option<&str>) {
        let mut batch = Batch::new();
        for key in keys.map(|key| key.to_be_bytes().to_vec()) {
            if let Some(name) = field {
                batch.put(TREE, key, packed::encode(&Datum::object([(name, Datum::from("x".repeat(500)))])));
            } else {
                batch.delete(TREE, key);
            }
        }
        engine.commit(batch).unwrap();
    }

    /// Returns the names of the fields, and the number of values that were read.
    fn update(census: &mut FieldCensus, engine: &MemoryEngine) -> (String, usize) {
        let classify = |_: &Datum| {
            VALUES_READ.set(VALUES_READ.get() + 1);
            0
        };
        *census = census.updated(&to_read_snapshot(engine.snapshot()), TREE, classify).unwrap();
        (census.fields().iter().map(|(name, _)| name.as_str()).collect(), VALUES_READ.take())
    }

    #[test]
    fn an_update_reads_only_what_has_changed() {
        let engine = MemoryEngine::new();
        let mut census = FieldCensus::default();
        write(&engine, 0..ROWS, Some("a"));
        assert_eq!(update(&mut census, &engine), ("a".to_owned(), ROWS as usize));
        assert!(census.groups.len() > 1);
        assert_eq!(update(&mut census, &engine), ("a".to_owned(), 0));
        for (key, field) in [(500, Some("b")), (3, None), (ROWS - 1, None), (500, Some("b"))] {
            write(&engine, key..key + 1, field);
            let (names, read) = update(&mut census, &engine);
            assert!(names == "ab" && read < 50, "{key}: {names}, {read}");
        }
    }

    #[test]
    fn a_field_ends_with_its_last_document() {
        let engine = MemoryEngine::new();
        let mut census = FieldCensus::default();
        for (keys, field, expected) in [
            (0..ROWS, Some("a"), "a"),
            (300..301, Some("b"), "ab"),
            (600..601, Some("b"), "ab"),
            (10..200, None, "ab"),
            (300..301, None, "ab"),
            (10..100, Some("c"), "abc"),
            (600..601, Some("a"), "ac"),
            (1..ROWS, None, "a"),
            (0..1, None, ""),
        ] {
            write(&engine, keys.clone(), field);
            assert_eq!(update(&mut census, &engine).0, expected, "{keys:?}");
        }
    }
}
