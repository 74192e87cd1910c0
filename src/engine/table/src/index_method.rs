//! The interface that each kind of index implements.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{LogPosition, TreeId, inline_budget};
use photondb_datum::{Datum, packed};
use photondb_storage::{Cursor, Direction, KeyRange, Snapshot, StorageError};

use crate::error::{RowError, TableError};
use crate::function::{IndexFunction, Program, Row, RowMachine};
use crate::local::{Documents, FoundEntry, IndexUpkeep, first, malformed, payload_of};
use crate::raised_limits::for_stored;
use crate::visible_documents::VisibleDocuments;

/// One kind of index: its entries, and how they are searched, built and checked.
///
/// The entries of an index are in a tree of its own. Those of a document are stored in the same
/// batch as the document. Writes compute them for the old and the new document and store the
/// difference. They must therefore depend on nothing but the value of the index function.
///
/// Searches never collect all entries that they read, because there can be as many as documents.
pub trait IndexMethod: Send + Sync {
    /// Appends the entries of a document, given the value that the index function has returned for
    /// it. Appends nothing for values that cannot be indexed. An error means that the entries are unknown, and fails
    /// the write or the build.
    fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError>;

    /// Finds the documents that match a query, for `getAll`. Returns their encoded primary keys in
    /// ascending order: the first `matches_max` after `after`, and fewer only at the end. Kinds whose
    /// documents are found by ranges of keys do not need it, because ranges are read with
    /// [`Source::Index`](crate::Source::Index) and [`Source::RawIndex`](crate::Source::RawIndex).
    fn search(
        &self,
        _query: &Datum,
        _index: &IndexReader<'_>,
        _after: Option<&[u8]>,
        _matches_max: usize,
    ) -> Result<Vec<Bytes>, TableError> {
        Err(TableError::IndexQuery(RowError::new("This kind of index cannot be searched with get_all.")))
    }

    /// Whether [`search`](Self::search) would find a document, given the value that the index function
    /// has returned for it. Changefeeds call it.
    fn matches(&self, _query: &Datum, _value: &Datum) -> Result<bool, TableError> {
        Ok(false)
    }

    /// Finds the documents that match a query best, for `getNearest`. Returns at most `matches_max`,
    /// the best first, and fewer only if the index contains no others that the filter accepts.
    fn nearest(
        &self,
        _query: &Datum,
        _index: &IndexReader<'_>,
        _matches_max: usize,
        _filter: Option<&mut DocumentFilter<'_>>,
    ) -> Result<Vec<IndexMatch>, TableError> {
        Err(TableError::IndexQuery(RowError::new("This kind of index cannot be searched with get_nearest.")))
    }

    /// The fields of a query object of `getNearest` that this kind reads. `where` is not one of them:
    /// it becomes the filter. A query that is no object stands for the first.
    fn query_fields(&self) -> &'static [&'static str] {
        &[]
    }

    /// Whether the rank of a match depends on other documents. If so, it must depend only on those that
    /// [`IndexReader::visible`] returns.
    fn ranks_by_statistics(&self) -> bool {
        false
    }

    /// Whether [`describe`](Self::describe) returns distances in a field `dist`, which `maxDist` can limit.
    fn has_distances(&self) -> bool {
        false
    }

    /// The fields that `getNearest` returns for a match besides the document. `value` returns the value
    /// of the index function for it.
    fn describe(&self, _query: &Datum, score: f64, _value: &dyn Fn() -> Option<Datum>) -> Datum {
        Datum::object([("score", Datum::Number(score))])
    }

    /// Completes a build: returns entries that belong to the index and not to a document, such as
    /// statistics or blocks of a graph. Called when the index has the entries of all documents.
    /// Documents may change meanwhile, so searches must not rely on these entries being up to date.
    fn build(&self, _index: &IndexReader<'_>) -> Result<Vec<IndexEntry>, TableError> {
        Ok(Vec::new())
    }

    /// Whether [`keep_up`](Self::keep_up) would improve the index. Must be quick.
    fn needs_upkeep(&self, _index: &IndexReader<'_>) -> Result<bool, TableError> {
        Ok(false)
    }

    /// Improves the index in the background, for example by merging entries, and can take long. Called when
    /// the index has been built and from time to time after writes, as long as
    /// [`needs_upkeep`](Self::needs_upkeep) and this function return `true`.
    fn keep_up(&self, _index: &IndexUpkeep<'_>) -> Result<bool, TableError> {
        Ok(false)
    }

    /// Number of documents that the index omits because their value is wrong for it. `None` if it does not
    /// count them.
    fn skipped(&self, _index: &IndexReader<'_>) -> Result<Option<u64>, TableError> {
        Ok(None)
    }

    /// Whether the results of the view or the rollup that has this index lack a stored document, or a value of one.
    fn is_incomplete(&self, _index: &IndexReader<'_>) -> Result<bool, TableError> {
        Ok(false)
    }

    /// Whether builds sort all entries before they store them, which is much faster for a large index whose
    /// documents have many scattered entries. The keys of a document must differ, and none may begin with a zero.
    fn is_built_in_order(&self) -> bool {
        false
    }

    /// Whether an index that was built completely has the entries of this version of the method. If not, it is
    /// built again. Called when its table is first used.
    fn is_current(&self, _index: &IndexReader<'_>) -> Result<bool, TableError> {
        Ok(true)
    }

    /// Whether the entry of a document is stored correctly, given the stored payload, if any.
    fn check(&self, entry: &IndexEntry, stored: Option<&[u8]>) -> bool {
        stored == Some(&entry.payload)
    }
}

/// What an index contains: the value that its function returns for a document, in the form that its
/// method stores.
pub struct IndexDefinition {
    /// The function.
    pub function: Arc<dyn IndexFunction>,
    /// The method, with the options of this index.
    pub method: Arc<dyn IndexMethod>,
}

/// A value under which an index lists a document.
#[derive(Clone, Debug, PartialEq)]
pub enum IndexValue {
    /// A value in ReQL's order. Values that cannot be keys, such as null and plain objects, are not
    /// indexed.
    Datum(Datum),
    /// An entry whose order the method defines, such as a geometry cell. In an index, all keys must
    /// have the same length, or none may be a prefix of another one.
    Raw(IndexEntry),
    /// No entry, but the reason why the document's value is wrong for the index. Writes refuse such a value. Builds accept
    /// the documents that have one already.
    Unfit(RowError),
}

/// The bytes of an entry. The primary key of the document is stored between them.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct IndexEntry {
    /// The key. Entries whose key is longer than
    /// [`INDEX_KEY_BYTES_MAX`](crate::limits::INDEX_KEY_BYTES_MAX) are not stored.
    pub key: Bytes,
    /// Data of any length that is stored with the key.
    pub payload: Bytes,
}

impl IndexEntry {
    /// An entry.
    pub fn new(key: impl Into<Bytes>, payload: impl Into<Bytes>) -> Self {
        Self { key: key.into(), payload: payload.into() }
    }
}

/// An entry that was read from an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredEntry {
    /// The entry.
    pub entry: IndexEntry,
    /// The encoded primary key of the document. Empty if the entry belongs to the index itself.
    pub document: Bytes,
}

/// A document that [`IndexMethod::nearest`] has found.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexMatch {
    /// The encoded primary key, from [`StoredEntry::document`].
    pub document: Bytes,
    /// The distance or score, for [`IndexMethod::describe`].
    pub score: f64,
}

/// Decides which documents a search may return. Reads each document that it is asked about, so ask
/// only about documents that would be in the result.
pub struct DocumentFilter<'a> {
    snapshot: &'a Arc<dyn Snapshot>,
    documents: Documents,
    machine: Box<dyn RowMachine>,
    candidates: Option<&'a [Bytes]>,
    rows: Vec<Datum>,
}

impl<'a> DocumentFilter<'a> {
    pub(crate) fn new(
        snapshot: &'a Arc<dyn Snapshot>,
        documents: TreeId,
        program: &dyn Program,
        candidates: Option<&'a [Bytes]>,
    ) -> Self {
        let (documents, machine) = (Documents::new(documents), program.start());
        Self { snapshot, documents, machine, candidates, rows: Vec::new() }
    }

    /// The encoded primary keys of all documents that can be accepted, in ascending order, if another
    /// index has found them. A search can examine exactly these instead of many others.
    pub fn candidates(&self) -> Option<&'a [Bytes]> {
        self.candidates
    }

    /// Whether the search may return the document with this encoded primary key.
    pub fn accepts(&mut self, document: &[u8]) -> Result<bool, TableError> {
        self.accepts_before(document, &[])
    }

    /// The same if it is known which documents are examined `next`. Those on other servers are fetched together then.
    pub fn accepts_before(&mut self, document: &[u8], next: &[Bytes]) -> Result<bool, TableError> {
        let candidates = self.candidates;
        let is_candidate = |document: &[u8]| {
            candidates.is_none_or(|keys| keys.binary_search_by(|key| key.as_ref().cmp(document)).is_ok())
        };
        if !is_candidate(document) {
            return Ok(false);
        }
        let upcoming = |count| Ok(first(next.iter().filter(|key| is_candidate(key)), count));
        let Some(storage) = self.documents.get(self.snapshot, document, &upcoming)? else { return Ok(false) };
        inline_budget::before_row(storage.len()).map_err(StorageError::from)?;
        let row = Row { document: packed::view(&storage)?, storage: &storage, index_value: None };
        self.rows.clear();
        self.machine.row(row, &mut self.rows)?;
        Ok(!self.rows.is_empty())
    }
}

/// Reads the entries of an index in one snapshot.
pub struct IndexReader<'a> {
    snapshot: &'a Arc<dyn Snapshot>,
    tree: TreeId,
    documents: TreeId,
    function: &'a dyn IndexFunction,
    visible: Option<VisibleDocuments>,
}

impl<'a> IndexReader<'a> {
    pub(crate) fn new(
        snapshot: &'a Arc<dyn Snapshot>,
        tree: TreeId,
        documents: TreeId,
        function: &'a dyn IndexFunction,
    ) -> Self {
        Self { snapshot, tree, documents, function, visible: None }
    }

    pub(crate) fn with_visible(self, visible: Option<VisibleDocuments>) -> Self {
        Self { visible, ..self }
    }

    /// The documents on which a search may depend. `None` for all. The other methods also return the entries of others.
    pub fn visible(&self) -> Option<&VisibleDocuments> {
        self.visible.as_ref()
    }

    /// The payload of the entry with this key and encoded primary key, which is empty if the entry belongs to
    /// the index itself.
    pub fn get(&self, key: &[u8], document: &[u8]) -> Result<Option<Bytes>, TableError> {
        let stored = self.snapshot.get(self.tree, &[key, document].concat())?;
        inline_budget::before_row(stored.as_ref().map_or(0, Bytes::len)).map_err(StorageError::from)?;
        Ok(stored.as_ref().map(payload_of))
    }

    /// Returns the values of the index function for documents.
    pub fn values(&self) -> DocumentValues<'a> {
        let documents = Documents::new(self.documents);
        DocumentValues { snapshot: self.snapshot, documents, function: self.function }
    }

    /// The entries in a range of keys, in the order of keys and then of documents. Use
    /// [`KeyRange::prefix`] for a single key.
    pub fn entries(&self, keys: KeyRange) -> IndexEntries {
        let cursor = self.snapshot.range(self.tree, keys.clone(), Direction::Forward);
        IndexEntries { cursor, keys }
    }

    /// Identifies the entries: readers with the same version read the same ones. A method can use it to cache what it
    /// has computed from them.
    pub fn version(&self) -> (TreeId, LogPosition) {
        (self.tree, self.snapshot.position())
    }

    /// Number of documents in the table. Reads none of them.
    pub(crate) fn document_count(&self) -> Result<u64, TableError> {
        Ok(self.snapshot.count(self.documents, &KeyRange::all())?)
    }

    /// Number of entries in a range of keys. Reads none of them.
    pub fn count(&self, keys: &KeyRange) -> Result<u64, TableError> {
        Ok(self.snapshot.count(self.tree, keys)?)
    }
}

/// Returns the values of an index function for the documents of one snapshot.
pub struct DocumentValues<'a> {
    snapshot: &'a Arc<dyn Snapshot>,
    documents: Documents,
    function: &'a dyn IndexFunction,
}

impl DocumentValues<'_> {
    /// The value for the document with this encoded primary key, if there is one. If another server has it, the
    /// documents that are needed `next` are fetched with it.
    pub fn get(&mut self, document: &[u8], next: &[Bytes]) -> Result<Option<Datum>, TableError> {
        let upcoming = |count| Ok(first(next.iter(), count));
        let Some(bytes) = self.documents.get(self.snapshot, document, &upcoming)? else { return Ok(None) };
        inline_budget::before_row(bytes.len()).map_err(StorageError::from)?;
        let document = packed::decode(bytes)?;
        for_stored(|| self.function.value(&document)).map_err(TableError::IndexQuery)
    }
}

/// The entries in a range of keys, in the order of keys and then of documents.
pub struct IndexEntries {
    cursor: Cursor,
    keys: KeyRange,
}

impl IndexEntries {
    /// Continues with the first entry of `key` whose document is not before `document`, or with what
    /// follows it. Can also go back, but never leaves the range.
    pub fn seek(&mut self, key: &[u8], document: &[u8]) {
        self.restart([key, document].concat());
    }

    fn restart(&mut self, start: Vec<u8>) {
        let rest = KeyRange::new(Bound::Included(start.into()), Bound::Unbounded);
        self.cursor.restart(self.keys.intersection(&rest));
    }

    /// The first key that is not before `key`. Continues after its first entry.
    pub fn key_from(&mut self, key: &[u8]) -> Result<Option<Bytes>, TableError> {
        self.restart(key.to_vec());
        Ok(self.read()?.map(|(entry, _)| entry.secondary()))
    }

    /// The key of the next entry, followed by the encoded primary key. Does not read the payload.
    pub fn next_key(&mut self) -> Result<Option<Bytes>, TableError> {
        inline_budget::before_row(0).map_err(StorageError::from)?;
        Ok(self.cursor.next_key()?)
    }

    /// The encoded primary key and the payload of the next entry.
    #[inline]
    pub fn next_document(&mut self) -> Result<Option<(Bytes, Bytes)>, TableError> {
        Ok(self.read()?.map(|(entry, value)| (entry.primary(), payload_of(&value))))
    }

    /// The same, if the next entry has this key. Otherwise `None`, and the position is unspecified.
    pub fn next_document_of(&mut self, key: &[u8]) -> Result<Option<(Bytes, Bytes)>, TableError> {
        let next = self.read()?.filter(|(entry, _)| entry.key.starts_with(key));
        Ok(next.map(|(entry, value)| (entry.primary(), payload_of(&value))))
    }

    fn read(&mut self) -> Result<Option<(FoundEntry, Bytes)>, TableError> {
        let Some((key, value)) = self.cursor.next()? else { return Ok(None) };
        inline_budget::before_row(value.len()).map_err(StorageError::from)?;
        let entry = FoundEntry::parse(key, &value).ok_or_else(malformed)?;
        Ok(Some((entry, value)))
    }
}

impl Iterator for IndexEntries {
    type Item = Result<StoredEntry, TableError>;

    fn next(&mut self) -> Option<Self::Item> {
        let stored = |(entry, value): (FoundEntry, Bytes)| StoredEntry {
            entry: IndexEntry::new(entry.secondary(), payload_of(&value)),
            document: entry.primary(),
        };
        self.read().map(|entry| entry.map(stored)).transpose()
    }
}
