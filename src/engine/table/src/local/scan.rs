//! Finding the documents of a read.

use std::collections::VecDeque;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use photondb_base::inline_budget;
use photondb_datum::{Datum, packed};
use photondb_storage::stub::{Fetcher, first_keys};
use photondb_storage::{Direction, Snapshot, StorageError};

use super::documents::{Documents, first};
use super::index_fields::IndexFields;
use super::index_walk::{Contents, IndexRange, IndexWalk};
use super::keys;
use super::matches::Matches;
use super::nearest::Nearest;
use super::table::TableState;
use super::value_range::ValueRange;
use super::walk::{RangeWalk, nothing, split};
use super::within::{Subset, SubsetByIndex, SubsetWalk};
use crate::error::TableError;
use crate::function::Row;
use crate::read::{DatumRange, ReadOp, Source, WithinOp};

/// A document that was found.
pub(crate) struct Found {
    /// The encoded primary key.
    pub(crate) key: Bytes,
    /// The stored document.
    pub(crate) bytes: Bytes,
    pub(crate) index_value: Option<Datum>,
}

impl Found {
    pub(crate) fn new(key: Bytes, bytes: Bytes) -> Result<Self, TableError> {
        inline_budget::before_row(bytes.len()).map_err(StorageError::from)?;
        Ok(Self { key, bytes, index_value: None })
    }

    /// An index value whose document is not read.
    pub(crate) fn value(key: Bytes, value: Datum) -> Result<Self, TableError> {
        static NULL: LazyLock<Bytes> = LazyLock::new(|| packed::encode(&Datum::Null));
        Ok(Self { index_value: Some(value), ..Self::new(key, NULL.clone())? })
    }

    pub(crate) fn document(&self) -> Result<Datum, TableError> {
        Ok(packed::decode(self.bytes.clone())?)
    }

    fn row(&self) -> Result<Row<'_>, TableError> {
        let (document, storage) = (packed::view(&self.bytes)?, &self.bytes);
        Ok(Row { document, storage, index_value: self.index_value.as_ref() })
    }
}

/// Iterates over the documents of a source.
pub(crate) struct Scan {
    path: Path,
    /// The current document, unless it is borrowed from its page.
    found: Option<Found>,
}

/// How documents are found.
enum Path {
    Primary(Box<RangeWalk>),
    /// The same, if some documents are on other servers.
    Fetching(Box<RangeWalk>, Fetcher),
    Keys {
        documents: Documents,
        keys: VecDeque<Bytes>,
    },
    Index(Box<IndexWalk>),
    Matches(Box<Matches>),
    Nearest(Box<Nearest>),
    Subset(Box<SubsetWalk>),
    SubsetByIndex(Box<SubsetByIndex>),
}

impl Scan {
    pub(crate) fn new(state: &TableState, op: &ReadOp) -> Result<Self, TableError> {
        Path::new(state, op, &op.source).map(Self::along)
    }

    fn along(path: Path) -> Self {
        Self { path, found: None }
    }

    /// The next document. It is borrowed until the next call.
    ///
    /// A scan in the order of primary keys does not check for stubs, so that other tables do not pay for them. It fails at
    /// one, as at any value that is not packed: see [`Scan::fetch_from_stub`].
    #[inline]
    pub(crate) fn next(&mut self, snapshot: &Arc<dyn Snapshot>) -> Result<Option<Row<'_>>, TableError> {
        if !matches!(self.path, Path::Primary(_)) {
            return self.next_found(snapshot);
        }
        let Path::Primary(walk) = &mut self.path else { return Ok(None) };
        let Some(value) = walk.next_value(snapshot)? else { return Ok(None) };
        inline_budget::before_row(value.bytes.len()).map_err(StorageError::from)?;
        let (document, storage) = (packed::view(value.bytes)?, value.storage);
        Ok(Some(Row { document, storage, index_value: None }))
    }

    /// Its walk, if it reads a range of primary keys.
    pub(crate) fn primary_walk(&mut self) -> Option<&mut RangeWalk> {
        match &mut self.path {
            Path::Primary(walk) => Some(walk),
            _ => None,
        }
    }

    /// Its walk, if it reads the documents of this server in ascending order of their primary keys.
    #[inline]
    pub(crate) fn ascending_walk(&mut self) -> Option<&mut RangeWalk> {
        self.primary_walk().filter(|walk| walk.direction() == Direction::Forward)
    }

    /// If the scan has failed at a stub, continues there and fetches documents from now on. Returns whether it has.
    #[cold]
    pub(crate) fn fetch_from_stub(&mut self) -> bool {
        let Path::Primary(walk) = &mut self.path else { return false };
        let Some(key) = walk.last_stub() else { return false };
        walk.start_at(key);
        self.fetch_from_now_on();
        true
    }

    /// Makes a scan in the order of primary keys fetch the documents of stubs.
    pub(crate) fn fetch_from_now_on(&mut self) {
        let Path::Primary(walk) = &mut self.path else { return };
        let rest = RangeWalk::new(walk.tree(), walk.rest(), walk.direction());
        self.path = Path::Fetching(Box::new(rest), Fetcher::default());
    }

    /// The next document of a path that owns what it finds.
    fn next_found(&mut self, snapshot: &Arc<dyn Snapshot>) -> Result<Option<Row<'_>>, TableError> {
        self.found = match &mut self.path {
            Path::Keys { documents, keys } => next_of_keys(snapshot, documents, keys)?,
            Path::Index(walk) => walk.next(snapshot)?,
            Path::Matches(matches) => matches.next(snapshot)?,
            Path::Nearest(nearest) => nearest.next(snapshot)?,
            Path::Subset(walk) => walk.next(snapshot)?,
            Path::SubsetByIndex(walk) => walk.next(snapshot)?,
            Path::Fetching(walk, fetcher) => next_fetched(snapshot, walk, fetcher)?,
            Path::Primary(_) => None,
        };
        self.found.as_ref().map(Found::row).transpose()
    }

    /// Releases the snapshot.
    pub(crate) fn release(&mut self) {
        self.found = None;
        match &mut self.path {
            Path::Primary(walk) | Path::Fetching(walk, _) => walk.release(),
            Path::Keys { documents, .. } => documents.release(),
            Path::Index(walk) => walk.release(),
            Path::Matches(matches) => matches.release(),
            Path::Nearest(nearest) => nearest.release(),
            Path::Subset(walk) => walk.release(),
            Path::SubsetByIndex(walk) => walk.release(),
        }
    }

    /// Fails if the index that is read has been removed.
    pub(crate) fn check_present(&self) -> Result<(), TableError> {
        match &self.path {
            Path::Index(walk) => walk.check_present(),
            Path::Matches(matches) => matches.check_present(),
            Path::Nearest(nearest) => nearest.check_present(),
            Path::Subset(walk) => walk.check_present(),
            Path::SubsetByIndex(walk) => walk.check_present(),
            Path::Primary(_) | Path::Fetching(..) | Path::Keys { .. } => Ok(()),
        }
    }

    /// Skips `n` documents, or all that are left. Returns how many were skipped.
    pub(crate) fn skip(&mut self, snapshot: &Arc<dyn Snapshot>, n: u64) -> Result<u64, TableError> {
        match &mut self.path {
            Path::Primary(walk) | Path::Fetching(walk, _) => Ok(walk.skip(snapshot, n)?),
            Path::Keys { documents, keys } => {
                let mut skipped = 0;
                while skipped < n && next_of_keys(snapshot, documents, keys)?.is_some() {
                    skipped += 1;
                }
                Ok(skipped)
            }
            Path::Index(walk) => walk.skip(snapshot, n),
            Path::Matches(matches) => matches.skip(snapshot, n),
            Path::Subset(walk) => walk.skip(snapshot, n),
            Path::Nearest(_) | Path::SubsetByIndex(_) => {
                let mut skipped = 0;
                while skipped < n && self.next_found(snapshot)?.is_some() {
                    skipped += 1;
                }
                Ok(skipped)
            }
        }
    }

    pub(crate) fn count(mut self, snapshot: &Arc<dyn Snapshot>) -> Result<u64, TableError> {
        match self.path {
            Path::Primary(mut walk) | Path::Fetching(mut walk, _) => Ok(walk.count(snapshot)?),
            Path::Index(walk) => walk.count(snapshot),
            _ => self.skip(snapshot, u64::MAX),
        }
    }

    /// Like [`Scan::count`], but does not visit the entries of a subset.
    pub(crate) fn estimate(self, snapshot: &Arc<dyn Snapshot>) -> Result<u64, TableError> {
        match &self.path {
            Path::Subset(walk) => walk.estimate(snapshot),
            Path::SubsetByIndex(walk) => walk.estimate(snapshot),
            _ => self.count(snapshot),
        }
    }

    /// Splits the scan into at most `parts` consecutive ones.
    pub(crate) fn split(
        self,
        snapshot: &Arc<dyn Snapshot>,
        parts: usize,
        direction: Direction,
    ) -> Result<Vec<Self>, TableError> {
        let paths = self.path.split(snapshot, parts, direction)?;
        Ok(paths.into_iter().map(Self::along).collect())
    }
}

/// Replaces the scan of a read if reading the whole table is cheaper. Returns the values that the documents must
/// have then.
pub(super) fn cheapest(
    state: &TableState,
    op: &ReadOp,
    snapshot: &Arc<dyn Snapshot>,
    scan: Scan,
) -> Result<(Scan, Option<ValueRange>), TableError> {
    let Some(values) = ValueRange::of_read(state, op, snapshot)? else { return Ok((scan, None)) };
    let whole = ReadOp { source: Source::Primary(DatumRange::all()), ..op.clone() };
    Ok((Scan::new(state, &whole)?, Some(values)))
}

/// The next existing document of the given keys.
fn next_of_keys(
    snapshot: &Arc<dyn Snapshot>,
    documents: &mut Documents,
    keys: &mut VecDeque<Bytes>,
) -> Result<Option<Found>, TableError> {
    while let Some(key) = keys.pop_front() {
        if let Some(bytes) = documents.get(snapshot, &key, &|count| Ok(first(keys.iter(), count)))? {
            return Found::new(key, bytes).map(Some);
        }
        inline_budget::before_row(0).map_err(StorageError::from)?;
    }
    Ok(None)
}

/// The next document of a walk, wherever it is stored.
pub(super) fn next_fetched(
    snapshot: &Arc<dyn Snapshot>,
    walk: &mut RangeWalk,
    fetcher: &mut Fetcher,
) -> Result<Option<Found>, TableError> {
    let Some((key, stored)) = walk.next(snapshot)? else { return Ok(None) };
    let upcoming = |count| first_keys(snapshot.as_ref(), walk.tree(), walk.rest(), walk.direction(), count);
    let bytes = fetcher.resolve(snapshot.as_ref(), walk.tree(), &key, stored, &upcoming)?;
    Found::new(key, bytes).map(Some)
}

impl Path {
    fn new(state: &TableState, op: &ReadOp, source: &Source) -> Result<Self, TableError> {
        let documents = state.layout.tree;
        let backward = op.direction == Direction::Backward;
        match source {
            Source::Primary(range) => {
                let walk = RangeWalk::new(documents, keys::primary_range(range)?, op.direction);
                Ok(Self::Primary(Box::new(walk)))
            }
            Source::StoredKeys(keys) => {
                let mut keys = keys.clone();
                if backward {
                    keys.reverse();
                }
                Ok(Self::Keys { documents: Documents::new(documents), keys: keys.into() })
            }
            Source::PrimaryKeys(wanted) => {
                let mut encoded = wanted.iter().map(|key| state.key(key)).collect::<Result<Vec<_>, _>>()?;
                if backward {
                    encoded.reverse();
                }
                Ok(Self::Keys { documents: Documents::new(documents), keys: encoded.into() })
            }
            Source::Index { index, ranges } => {
                let mut ranges = ranges.iter().map(keys::secondary_range).collect::<Result<Vec<_>, _>>()?;
                if backward {
                    ranges.reverse();
                }
                let index = state.readable_index(*index)?.clone();
                let contents = match &op.program {
                    _ if !op.index_values => Contents::Documents,
                    Some(program) if !program.reads_documents() => Contents::Values,
                    _ => Contents::Both,
                };
                let program = if contents == Contents::Documents { op.program.as_deref() } else { None };
                let fields = program.and_then(|it| IndexFields::of(&index, &state.layout.primary_key, it));
                let walk = IndexWalk::new(index, documents, ranges, op.direction, contents, false);
                Ok(Self::Index(Box::new(walk.with_fields(fields))))
            }
            Source::RawIndex { index, ranges } => {
                let raw = |keys: &photondb_storage::KeyRange| IndexRange { keys: keys.clone(), check: None };
                let ranges = ranges.iter().map(raw).collect();
                let index = state.readable_index(*index)?.clone();
                let walk = IndexWalk::new(index, documents, ranges, op.direction, Contents::Documents, true);
                Ok(Self::Index(Box::new(walk)))
            }
            Source::Search { index, query } => {
                let index = state.readable_index(*index)?.clone();
                Ok(Self::Matches(Box::new(Matches::new(index, documents, query.clone()))))
            }
            Source::Nearest(op) => {
                let index = state.readable_index(op.index)?.clone();
                Ok(Self::Nearest(Box::new(Nearest::new(index, documents, op.clone()))))
            }
            Source::Within(within) => Self::within(state, op, within),
        }
    }

    fn within(state: &TableState, op: &ReadOp, within: &WithinOp) -> Result<Self, TableError> {
        let subset = Subset::new(state, &within.sets)?;
        if let Source::Primary(range) = &within.source {
            let range = keys::primary_range(range)?;
            return Ok(match subset.as_range().map(|keys| keys.intersection(&range)) {
                Some(keys) => {
                    let keys = if keys.is_empty() { nothing() } else { keys };
                    Self::Primary(Box::new(RangeWalk::new(state.layout.tree, keys, op.direction)))
                }
                None => Self::Subset(Box::new(SubsetWalk::new(subset, range, op.direction))),
            });
        }
        let mut path = Self::new(state, op, &within.source)?;
        match &mut path {
            Self::Matches(matches) => matches.restrict(subset),
            Self::Nearest(nearest) => nearest.restrict(subset),
            Self::Index(_) => return path.by_index(state, op, &within.source, subset),
            _ => {}
        }
        Ok(path)
    }

    /// Restricts a read of ranges of an ordered index to a subset.
    fn by_index(
        self,
        state: &TableState,
        op: &ReadOp,
        source: &Source,
        subset: Subset,
    ) -> Result<Self, TableError> {
        match (self, source) {
            (Self::Index(walk), Source::Index { index, ranges }) => {
                let (index, ranges) = (state.readable_index(*index)?.clone(), ranges.clone());
                let walk = SubsetByIndex::new(*walk, index, ranges, op.direction, op.index_values, subset);
                Ok(Self::SubsetByIndex(Box::new(walk)))
            }
            (path, _) => Ok(path),
        }
    }

    fn split(
        self,
        snapshot: &Arc<dyn Snapshot>,
        parts: usize,
        direction: Direction,
    ) -> Result<Vec<Self>, TableError> {
        match self {
            Self::Primary(mut walk) => {
                let (tree, range) = (walk.tree(), walk.range().clone());
                let mut pieces = split(snapshot, tree, &range, parts, Ok)?;
                if direction == Direction::Backward {
                    pieces.reverse();
                }
                let scan = |piece| Self::Primary(Box::new(RangeWalk::new(tree, piece, direction)));
                Ok(pieces.into_iter().map(scan).collect())
            }
            Self::Keys { documents, keys } => {
                let keys = Vec::from(keys);
                let each = keys.len().div_ceil(parts.max(1)).max(1);
                let tree = documents.tree();
                let scan = |piece: &[Bytes]| Self::Keys {
                    documents: Documents::new(tree),
                    keys: piece.to_vec().into(),
                };
                let mut scans: Vec<Self> = keys.chunks(each).map(scan).collect();
                if scans.is_empty() {
                    scans.push(scan(&[]));
                }
                Ok(scans)
            }
            Self::Index(walk) => {
                let walks = walk.split(snapshot, parts)?;
                Ok(walks.into_iter().map(|walk| Self::Index(Box::new(walk))).collect())
            }
            Self::Fetching(..)
            | Self::Matches(_)
            | Self::Nearest(_)
            | Self::Subset(_)
            | Self::SubsetByIndex(_) => Ok(vec![self]),
        }
    }
}
