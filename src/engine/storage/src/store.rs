//! Reading the data file. All data is checked once, when it enters the page cache.

use std::any::Any;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::inline_budget;
use photondb_seal::Key;
use quick_cache::Weighter;
use quick_cache::sync::Cache;

use crate::bulk::{BULK_BYTES_MIN, RecentReads};
use crate::counter::Counter;
use crate::disk::DiskFile;
use crate::error::StorageError;
use crate::health::LastFailure;
use crate::leaf_list::LeafLists;
use crate::link::Link;
use crate::page::{NODE_BYTES_MAX, Page};
use crate::pointer::Pointer;
use crate::sealing::{ALTERED, DataKey, overhead_bytes, slot_content};

/// Name of the data file.
pub(crate) const DATA: &str = "data";
/// Values up to this size can be in any cache.
const CACHED_VALUE_BYTES_MIN: u64 = 256 * 1024;
/// What a read from the operating system's memory takes of an inline budget, and the bytes for each further step.
const READ_STEPS: usize = 32;
const READ_STEP_BYTES: usize = 128;
/// Larger values are cached if they are at most this fraction of the cache. Others would displace too
/// many pages.
const CACHED_VALUE_FRACTION: u64 = 64;
/// Memory of a cache entry in addition to its bytes.
const CACHE_ENTRY_BYTES: u64 = 128;

#[derive(Clone)]
enum Cached {
    Page(Page),
    Value(Bytes),
}

#[derive(Clone)]
struct CachedBytes;

impl Weighter<u64, Cached> for CachedBytes {
    fn weight(&self, _offset: &u64, cached: &Cached) -> u64 {
        let bytes = match cached {
            Cached::Page(page) => page.memory_bytes(),
            Cached::Value(bytes) => allocated_bytes(bytes.len()),
        };
        bytes as u64 + CACHE_ENTRY_BYTES
    }
}

/// The data file with its cache.
pub(crate) struct Store {
    file: Arc<dyn DiskFile>,
    pub data_key: Option<DataKey>,
    cache: Cache<u64, Cached, CachedBytes>,
    cache_bytes_max: AtomicU64,
    /// Whether the cache is nearly full, so that it must know which pages are used.
    is_crowded: AtomicBool,
    recent_bulk: RecentReads,
    hits: Counter,
    misses: Counter,
    /// The last read failure.
    pub damage: LastFailure,
    damaged_reads: AtomicU64,
    pub leaf_lists: LeafLists,
    /// See [`shared_cache`](crate::shared_cache).
    pub shared_cache: Mutex<Option<Weak<dyn Any + Send + Sync>>>,
}

impl Store {
    pub(crate) fn new(file: Arc<dyn DiskFile>, cache_bytes_max: u64) -> Self {
        let items = usize::try_from(cache_bytes_max / 8192).unwrap_or(usize::MAX).clamp(16, 1 << 20);
        let cache = Cache::with_weighter(items, cache_bytes_max, CachedBytes);
        let cache_bytes_max = AtomicU64::new(cache_bytes_max);
        Self {
            file,
            data_key: None,
            cache,
            cache_bytes_max,
            is_crowded: AtomicBool::new(false),
            recent_bulk: RecentReads::default(),
            hits: Counter::default(),
            misses: Counter::default(),
            damage: LastFailure::default(),
            damaged_reads: AtomicU64::new(0),
            leaf_lists: LeafLists::default(),
            shared_cache: Mutex::default(),
        }
    }

    pub(crate) fn with_key(self, data_key: Option<DataKey>) -> Self {
        Self { data_key, ..self }
    }

    pub(crate) fn key(&self) -> Option<&Key> {
        self.data_key.as_ref().map(|data_key| &data_key.key)
    }

    /// The size above which nodes are split. Eight full ones fit into a slab, also when they are sealed.
    pub(crate) fn node_bytes_max(&self) -> usize {
        NODE_BYTES_MAX - overhead_bytes(self.key())
    }

    pub(crate) fn file(&self) -> &dyn DiskFile {
        &*self.file
    }

    /// Reads a node.
    pub(crate) fn page(&self, pointer: &Pointer) -> Result<Page, StorageError> {
        if let Some(Cached::Page(page)) = self.cache.get(&pointer.offset) {
            self.hits.increment();
            return Ok(page);
        }
        self.misses.increment();
        let page = self.read_page(pointer)?;
        self.cache.insert(pointer.offset, Cached::Page(page.clone()));
        self.update_is_crowded();
        Ok(page)
    }

    /// Reads a node to which another thread may have a link.
    pub(crate) fn linked_page(&self, link: &Link, pointer: &Pointer) -> Result<Page, StorageError> {
        // The cache does not see pages that are read by a link, and would evict them as unused
        // although they are used most. So a nearly full cache is always asked.
        if self.is_crowded.load(Ordering::Relaxed) {
            return self.page(pointer);
        }
        if let Some(page) = link.page() {
            self.hits.increment();
            return Ok(page);
        }
        let page = self.page(pointer)?;
        link.set(&page);
        Ok(page)
    }

    /// Reads child `index` of an internal node; `None` when it has none.
    pub(crate) fn child(&self, node: &Page, index: usize) -> Result<Option<Page>, StorageError> {
        match (node.child(index), node.link(index)) {
            (Some((pointer, _)), Some(link)) => self.linked_page(link, &pointer).map(Some),
            _ => Ok(None),
        }
    }

    /// Reads a value that is stored in a slot.
    pub(crate) fn value(&self, pointer: &Pointer) -> Result<Bytes, StorageError> {
        let cached_bytes_max = self.cache_bytes_max.load(Ordering::Relaxed) / CACHED_VALUE_FRACTION;
        if u64::from(pointer.length) > cached_bytes_max.max(CACHED_VALUE_BYTES_MIN) {
            return self.read(pointer);
        }
        if let Some(Cached::Value(value)) = self.cache.get(&pointer.offset) {
            self.hits.increment();
            return Ok(value);
        }
        self.misses.increment();
        let value = self.read(pointer)?;
        if value.len() < BULK_BYTES_MIN || self.recent_bulk.repeats(pointer.offset) {
            self.cache.insert(pointer.offset, Cached::Value(value.clone()));
            self.update_is_crowded();
        }
        Ok(value)
    }

    /// Reads a node from the disk, bypassing the cache.
    pub(crate) fn read_page(&self, pointer: &Pointer) -> Result<Page, StorageError> {
        Page::parse(self.read(pointer)?).ok_or_else(|| {
            let error = StorageError::corrupt(DATA, pointer.offset, "a node is malformed");
            self.note_damage(&error);
            error
        })
    }

    /// Reads and checks the bytes of a pointer from the disk, bypassing the cache.
    pub(crate) fn read(&self, pointer: &Pointer) -> Result<Bytes, StorageError> {
        if inline_budget::is_inline() {
            let length = pointer.length as usize;
            inline_budget::before_steps(READ_STEPS + length / READ_STEP_BYTES)?;
            let mut buffer = vec![0; length];
            if self.file.read_from_memory(&mut buffer, pointer.offset)
                && crc32c::crc32c(&buffer) == pointer.checksum
                && let Some(content) = slot_content(self.key(), pointer.offset, buffer)
            {
                return Ok(content.into());
            }
        }
        inline_budget::before_waiting()?;
        read_checked(&*self.file, self.key(), pointer).inspect_err(|error| self.note_damage(error))
    }

    /// Records a failed read for the operator.
    pub(crate) fn note_damage(&self, error: &StorageError) {
        self.damaged_reads.fetch_add(1, Ordering::Relaxed);
        // A damaged page that many queries read is logged once.
        let is_known = self.damage.get().is_some_and(|known| known.to_string() == error.to_string());
        if !is_known {
            tracing::error!(%error, "stored data cannot be read");
        }
        self.damage.note(&Err::<(), _>(error.clone()));
    }

    pub(crate) fn damaged_reads(&self) -> u64 {
        self.damaged_reads.load(Ordering::Relaxed)
    }

    /// Adds a page to the cache that was just written.
    pub(crate) fn remember_page(&self, pointer: &Pointer, bytes: Bytes) {
        if let Some(page) = Page::parse(bytes) {
            self.cache.insert(pointer.offset, Cached::Page(page));
            self.update_is_crowded();
        }
    }

    /// Updates whether the cache is nearly full, after an insertion.
    fn update_is_crowded(&self) {
        let bytes_max = self.cache_bytes_max.load(Ordering::Relaxed);
        self.is_crowded.store(self.cache.weight() > bytes_max - bytes_max / 8, Ordering::Relaxed);
    }

    /// Removes the cached content of an offset that is about to be reused.
    pub(crate) fn forget(&self, offset: u64) {
        self.cache.remove(&offset);
    }

    pub(crate) fn cache_bytes(&self) -> u64 {
        self.cache.weight()
    }

    /// Sets the size of the cache. Excess pages are evicted immediately.
    pub(crate) fn set_cache_bytes_max(&self, bytes: u64) {
        if self.cache_bytes_max.swap(bytes, Ordering::Relaxed) != bytes {
            self.cache.set_capacity(bytes);
            self.update_is_crowded();
        }
    }

    pub(crate) fn hits(&self) -> u64 {
        self.hits.get()
    }

    pub(crate) fn misses(&self) -> u64 {
        self.misses.get()
    }
}

/// Estimated allocation for `bytes` bytes. Allocators have four size classes between two powers of
/// two, and round up to the next one.
pub(crate) fn allocated_bytes(bytes: usize) -> usize {
    bytes + bytes / 8
}

/// Reads and checks the bytes of a pointer.
pub(crate) fn read_checked(
    file: &dyn DiskFile,
    key: Option<&Key>,
    pointer: &Pointer,
) -> Result<Bytes, StorageError> {
    let mut buffer = vec![0; pointer.length as usize];
    file.read_exact_at(&mut buffer, pointer.offset).map_err(|error| match error.kind() {
        std::io::ErrorKind::UnexpectedEof => {
            StorageError::corrupt(DATA, pointer.offset, "the file ends too early")
        }
        _ => StorageError::io(DATA, "read", error),
    })?;
    if crc32c::crc32c(&buffer) != pointer.checksum {
        return Err(StorageError::corrupt(DATA, pointer.offset, "the checksum does not match"));
    }
    let content = slot_content(key, pointer.offset, buffer);
    content.map(Bytes::from).ok_or_else(|| StorageError::corrupt(DATA, pointer.offset, ALTERED))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Disk, SimulatedDisk};
    use crate::leaf::Leaf;
    use crate::node::Value;

    /// A file with leaves of about 2 kB each, and their pointers.
    fn leaves(count: u64) -> (Arc<dyn DiskFile>, Vec<Pointer>) {
        let file = SimulatedDisk::default().create(DATA).unwrap();
        let write = |number: u64| {
            let leaf = Leaf::of_one(&number.to_be_bytes(), Value::Inline(vec![7; 2000].into()));
            let (bytes, _) = leaf.pack::<()>(|_| Err(())).unwrap();
            let pointer = Pointer {
                offset: (number + 1) * 4096,
                length: bytes.len() as u32,
                checksum: crc32c::crc32c(&bytes),
                slots_below: false,
            };
            file.write_all_at(&bytes, pointer.offset).unwrap();
            pointer
        };
        let pointers = (0..count).map(write).collect();
        (file, pointers)
    }

    #[test]
    fn linked_pages_are_found_while_they_are_in_use() {
        let (file, pointers) = leaves(1);
        let store = Store::new(file, 1 << 20);
        let link = Link::default();
        store.linked_page(&link, &pointers[0]).unwrap();
        assert_eq!((store.hits(), store.misses()), (0, 1));
        let page = store.linked_page(&link, &pointers[0]).unwrap();
        assert_eq!((store.hits(), store.misses()), (1, 1));
        store.forget(pointers[0].offset);
        assert!(link.page().is_some(), "readers keep the page in the cache");
        drop(page);
        assert!(link.page().is_none(), "a link does not");
        store.linked_page(&link, &pointers[0]).unwrap();
        assert_eq!((store.hits(), store.misses()), (1, 2));
    }

    #[test]
    fn large_values_are_cached_by_large_caches_at_their_second_read() {
        let file = SimulatedDisk::default().create(DATA).unwrap();
        let bytes = vec![7; 1 << 20];
        file.write_all_at(&bytes, 4096).unwrap();
        let checksum = crc32c::crc32c(&bytes);
        let pointer = Pointer { offset: 4096, length: 1 << 20, checksum, slots_below: false };
        for (cache_bytes_max, hits) in [(256 << 20, 1), (32 << 20, 0)] {
            let store = Store::new(Arc::clone(&file), cache_bytes_max);
            for _ in 0..3 {
                assert_eq!(store.value(&pointer).unwrap().len(), bytes.len());
            }
            assert_eq!(store.hits(), hits, "{cache_bytes_max}");
        }
    }

    #[test]
    fn full_caches_disable_links() {
        let (file, pointers) = leaves(400);
        let store = Store::new(file, 256 << 10);
        let first = Link::default();
        store.linked_page(&first, &pointers[0]).unwrap();
        assert!(first.page().is_some(), "there is room");
        for pointer in &pointers {
            store.linked_page(&Link::default(), pointer).unwrap();
        }
        assert!(store.cache_bytes() <= 256 << 10);
        let last = Link::default();
        for _ in 0..3 {
            store.linked_page(&last, &pointers[399]).unwrap();
            assert!(last.page().is_none(), "what is used most would go first");
        }
        // A cache that has space again uses it.
        store.set_cache_bytes_max(4 << 20);
        store.linked_page(&last, &pointers[399]).unwrap();
        assert!(last.page().is_some());
    }
}
