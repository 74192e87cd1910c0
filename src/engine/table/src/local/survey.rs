//! Finding the [`Types`] of a field, and remembering them for each group of leaves.
//!
//! As in the column cache, a survey compares the identities of leaves with those of its own snapshot, and reads only the
//! leaves that differ. So each snapshot gets its exact types, and writers know nothing of surveys.

mod key_history;

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound, Range};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{TableId, TreeId, inline_budget};
use photondb_datum::{DatumRef, FieldLookup, key, packed};
use photondb_storage::{
    Direction, KeyRange, LeafGroup, LeafGroups, LeafList, Lookup, Snapshot, StorageError, TreeVersion, cold,
    stub,
};

use self::key_history::KeyHistory;
use super::LocalShards;
use crate::columns::FieldPath;
use crate::error::TableError;
use crate::types::{SurveyOp, Types};

/// A table remembers so many fields. Each takes 12 bytes for each leaf.
const FIELDS_MAX: usize = 32;

/// What is known about the documents of a table.
#[derive(Default)]
pub(crate) struct Surveys {
    /// The most recently used one is last.
    fields: Mutex<VecDeque<Arc<FieldSurvey>>>,
    keys: Mutex<KeyHistory>,
    /// A group is always read to its end. Later surveys make up for the documents that were not allowed.
    debt: AtomicI64,
}

#[derive(Default)]
struct FieldSurvey {
    path: FieldPath,
    /// The table to which the values refer, and its [losses](KeyHistory::losses).
    referenced: Option<(TableId, u64)>,
    /// The key of a document whose reference led nowhere when it was last read.
    dangling: Mutex<Option<Bytes>>,
    whole: Mutex<Option<(TreeVersion, Types)>>,
    /// By their lower bounds.
    groups: Mutex<BTreeMap<Bytes, Arc<GroupTypes>>>,
}

struct GroupTypes {
    leaves: Arc<LeafList>,
    examples: Vec<Example>,
}

/// A document that has a type. While its leaf is unchanged, the group still has that type.
struct Example {
    kind: Types,
    position: usize,
}

fn types_of(examples: &[Example]) -> Types {
    examples.iter().fold(Types::NONE, |all, example| all | example.kind)
}

impl LocalShards {
    /// See [`Shards::survey`](crate::Shards::survey).
    pub(super) fn survey_field(&self, op: &SurveyOp) -> Result<Option<Types>, TableError> {
        let table = self.table(op.table)?;
        let Some(snapshot) = self.snapshot_for(&table, op.mode, op.snapshot.as_ref())? else {
            return if op.referenced.is_none() { self.survey_partitions(&table, op) } else { Ok(None) };
        };
        let snapshot = snapshot.as_ref();

        let surveys = &table.surveys;
        let mut reader = Reader {
            path: op.path.iter().cloned().map(FieldLookup::new).collect(),
            referenced: None,
            rows_left: i64::try_from(op.rows_max).unwrap_or(i64::MAX) - surveys.debt.load(Ordering::Relaxed),
        };
        let mut run = || {
            let mut referenced = None;
            if let Some(id) = op.referenced {
                let Some(losses) = self.open_referenced(id, snapshot, &mut reader)? else { return Ok(None) };
                referenced = Some((id, losses));
            }
            surveys.field(&op.path, referenced).run(snapshot, table.state().layout.tree, &mut reader)
        };
        let types = run();
        surveys.debt.store((-reader.rows_left).max(0), Ordering::Relaxed);
        types
    }

    /// Lets a reader look up the keys of another table. Returns the losses of that table.
    fn open_referenced(
        &self,
        id: TableId,
        snapshot: &dyn Snapshot,
        reader: &mut Reader,
    ) -> Result<Option<u64>, TableError> {
        let table = self.table(id)?;
        if !table.has_rows_in(snapshot)? {
            return Ok(None);
        }
        let tree = table.state().layout.tree;
        reader.referenced = Some(snapshot.lookup(tree));

        let mut keys = match table.surveys.keys.try_lock() {
            Some(keys) => keys,
            None => {
                inline_budget::before_waiting().map_err(StorageError::from)?;
                table.surveys.keys.lock()
            }
        };
        keys.losses(&LeafGroups::new(snapshot, tree)?, &mut reader.rows_left)
    }
}

impl Surveys {
    fn field(&self, path: &FieldPath, referenced: Option<(TableId, u64)>) -> Arc<FieldSurvey> {
        let table_of = |referenced: Option<(TableId, u64)>| referenced.map(|(table, _)| table);
        let mut fields = self.fields.lock();
        let position =
            fields.iter().rposition(|it| it.path == *path && table_of(it.referenced) == table_of(referenced));
        let known =
            position.and_then(|position| fields.remove(position)).filter(|it| it.referenced == referenced);

        let field = known.unwrap_or_else(|| {
            // A name may share the memory of a whole query.
            let path = path.iter().map(|name| name.as_str().into()).collect();
            Arc::new(FieldSurvey { path, referenced, ..FieldSurvey::default() })
        });
        if fields.len() == FIELDS_MAX {
            fields.pop_front();
        }
        fields.push_back(Arc::clone(&field));
        field
    }
}

impl FieldSurvey {
    fn run(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        reader: &mut Reader,
    ) -> Result<Option<Types>, TableError> {
        let groups = LeafGroups::new(snapshot, tree)?;
        if let Some((version, types)) = &*self.whole.lock()
            && groups.has_version(version)
        {
            return Ok(Some(*types));
        }

        // Such documents would have to be fetched from other servers or from files.
        if stub::has_stubs(snapshot, tree)? || cold::has_cold_stubs(snapshot, tree)? {
            return Ok(None);
        }

        let dangling = self.dangling.lock().clone();
        if let Some(key) = dangling
            && let Some(stored) = snapshot.get(tree, &key)?
            && self.is_dangling(reader.document(&stored)?)
        {
            return Ok(None);
        }

        let types = match groups.containing(0)? {
            Some(_) => self.update(&groups, reader)?,
            None => Some(reader.only_leaf(snapshot, tree)?).filter(|types| !self.is_dangling(*types)),
        };
        *self.whole.lock() = groups.version().zip(types);
        Ok(types)
    }

    fn is_dangling(&self, types: Types) -> bool {
        self.referenced.is_some() && types.contains(Types::UNREACHABLE)
    }

    /// The types of all groups. `None` if too many documents have to be read for that.
    fn update(&self, groups: &LeafGroups, reader: &mut Reader) -> Result<Option<Types>, TableError> {
        let mut all = Types::NONE;
        let mut position = 0;
        let mut bounds = Vec::new();
        while let Some(mut group) = groups.containing(position)? {
            TableError::check_cancelled()?;
            let bound = group.lower_bound().clone();
            let known = self.nearest_group(&bound);

            let current = match known {
                Some(known) if group.has_leaves(&known.leaves) => known,
                _ if reader.rows_left <= 0 => return Ok(None),
                earlier => {
                    let current = Arc::new(reader.group(&mut group, earlier.as_deref())?);

                    // This is not remembered for the group, because an insert into the other table can mend it.
                    if let Some(example) =
                        current.examples.iter().find(|example| self.is_dangling(example.kind))
                    {
                        let key = groups.key(position + example.position as u64)?;
                        *self.dangling.lock() = Some(Bytes::copy_from_slice(&key));
                        return Ok(None);
                    }
                    self.groups.lock().insert(Bytes::copy_from_slice(&bound), Arc::clone(&current));
                    current
                }
            };
            all = all | types_of(&current.examples);
            position = group.positions().end;
            bounds.push(bound);
        }

        // Groups disappear when documents are deleted.
        let mut known = self.groups.lock();
        if known.len() > bounds.len() {
            known.retain(|bound, _| bounds.binary_search(bound).is_ok());
        }
        Ok(Some(all))
    }

    /// The group that had the keys from a bound on.
    fn nearest_group(&self, bound: &Bytes) -> Option<Arc<GroupTypes>> {
        let groups = self.groups.lock();
        let (_, group) = groups.range::<Bytes, _>((Bound::Unbounded, Bound::Included(bound))).next_back()?;
        Some(Arc::clone(group))
    }
}

/// Reads one field of documents.
struct Reader {
    path: Vec<FieldLookup>,
    /// The documents to which the values must lead. Those that do not count as unreachable.
    referenced: Option<Lookup>,
    rows_left: i64,
}

impl Reader {
    fn group(
        &mut self,
        group: &mut LeafGroup,
        earlier: Option<&GroupTypes>,
    ) -> Result<GroupTypes, TableError> {
        let leaves = group.leaves();
        let shared = earlier.map(|earlier| leaves.shared_with(&earlier.leaves)).unwrap_or_default();
        let earlier_examples = earlier.map_or(&[][..], |earlier| &earlier.examples);

        let moved = |example: &Example| {
            shared.iter().find_map(|run| {
                let position = run.entries.start + example.position.checked_sub(run.other_start)?;
                run.entries.contains(&position).then_some(Example { kind: example.kind, position })
            })
        };
        let mut examples: Vec<Example> = earlier_examples.iter().filter_map(moved).collect();

        let mut start = 0;
        for run in &shared {
            self.rows(group, start..run.entries.start, &mut examples)?;
            start = run.entries.end;
        }
        self.rows(group, start..group.count(), &mut examples)?;

        // A type that has lost its example may still be in the unchanged leaves.
        if !types_of(&examples).contains(types_of(earlier_examples)) {
            for run in shared {
                self.rows(group, run.entries, &mut examples)?;
            }
        }
        Ok(GroupTypes { leaves, examples })
    }

    fn rows(
        &mut self,
        group: &mut LeafGroup,
        positions: Range<usize>,
        examples: &mut Vec<Example>,
    ) -> Result<(), TableError> {
        for position in positions {
            let kind = self.document(group.value(position)?.bytes)?;
            if examples.iter().all(|example| example.kind != kind) {
                examples.push(Example { kind, position });
            }
        }
        Ok(())
    }

    /// The types in a tree that is too small to have groups.
    fn only_leaf(&mut self, snapshot: &dyn Snapshot, tree: TreeId) -> Result<Types, TableError> {
        let mut all = Types::NONE;
        let mut documents = snapshot.range(tree, KeyRange::all(), Direction::Forward);
        while let Some((_, stored)) = documents.next()? {
            all = all | self.document(&stored)?;
        }
        Ok(all)
    }

    fn document(&mut self, stored: &[u8]) -> Result<Types, TableError> {
        inline_budget::before_row(stored.len()).map_err(StorageError::from)?;
        self.rows_left -= 1;
        let document = packed::view(stored)?;
        let kind = Types::at(document, &self.path);
        let Some(referenced) = &mut self.referenced else { return Ok(kind) };

        let value =
            self.path.iter().try_fold(document, |parent: DatumRef<'_>, name| name.of(parent.as_object()?));
        let is_found = match value.and_then(|value| key::encode_long_primary(&value.to_datum()).ok()) {
            Some(key) => referenced.get(&key)?.is_some(),
            None => false,
        };
        Ok(if is_found { kind } else { Types::UNREACHABLE })
    }
}
