//! The limits of keys, values and the commands on them.

use photondb_base::inline_budget;

use crate::reply::Reply;

/// Maximum length of the name of a bucket, in bytes. Every call contains it.
pub(crate) const BUCKET_BYTES_MAX: usize = 255;
/// Maximum length of a key that is its own primary key, in bytes.
pub(crate) const PLAIN_KEY_BYTES_MAX: usize = 1024;
/// Maximum size of a string in bytes. It leaves room in a document for a long key.
pub(crate) const STRING_BYTES_MAX: usize = 48 << 20;
/// Redis's own limit on that size.
pub(crate) const REDIS_STRING_BYTES_MAX: usize = 512 << 20;
/// Maximum stored size of a packed collection in bytes. Every change rewrites it.
pub(crate) const PACKED_BYTES_MAX: usize = 1 << 20;
/// Maximum number of its elements, as in every array of a document.
pub(crate) const PACKED_ELEMENTS_MAX: usize = 100_000;
/// Size of these elements in bytes up to which only their number makes a collection spread.
pub(crate) const SMALL_PACKED_BYTES_MAX: usize = 16 << 10;
/// A higher `--resp-spread` raises that size to so many bytes for each member that it allows.
pub(crate) const PACKED_MEMBER_BYTES: usize = 128;
/// Number of removed elements from which a spread collection may be rebuilt from the others.
pub(crate) const REBUILD_ROWS_MIN: usize = 1000;
/// Maximum number of rows that one step of the sweeper deletes.
pub(crate) const SWEEP_STEP_ROWS_MAX: usize = 2000;
/// Maximum memory for a reply that can be much larger than its request and any single value, in bytes.
pub(crate) const REPLY_BYTES_MAX: usize = 256 << 20;
/// Number of `SCAN` cursors that a process remembers.
pub(crate) const CURSORS_MAX: usize = 10_000;
/// Maximum number of documents that one `SCAN` examines, whatever its `COUNT`.
pub(crate) const SCAN_DOCUMENTS_MAX: usize = 100_000;
/// Up to this number of documents, `DBSIZE` reads them, to leave out those that have just expired.
pub(crate) const EXACT_COUNT_MAX: u64 = 1024;
/// `RANDOMKEY` chooses among this many keys at the start of the bucket.
pub(crate) const RANDOM_KEYS_MAX: usize = 1024;
/// Maximum number of documents that one step of `FLUSHDB` examines.
pub(crate) const FLUSH_STEP_DOCUMENTS_MAX: usize = 4096;
/// Size of these documents in bytes after which the step ends.
pub(crate) const FLUSH_STEP_BYTES_MAX: usize = 8 << 20;
/// Maximum number of documents that `FLUSHDB` examines in `MULTI` or a script, where it cannot take steps.
pub(crate) const FLUSH_AT_ONCE_DOCUMENTS_MAX: usize = 100_000;
/// Maximum size of these documents in bytes.
pub(crate) const FLUSH_AT_ONCE_BYTES_MAX: usize = 64 << 20;

/// Announces a computation in steps of about 50 ns. Fails if the call has to start again on a worker.
pub(crate) fn spend(steps: usize) -> Result<(), Reply> {
    inline_budget::before_steps(steps).map_err(|error| Reply::error(format!("ERR {error}")))
}

/// Like [`spend`], for bytes that are copied, hashed or parsed.
pub(crate) fn spend_bytes(bytes: usize) -> Result<(), Reply> {
    spend(bytes / 256)
}

/// The memory that a growing reply needs.
#[derive(Default)]
pub(crate) struct ReplySize(usize);

impl ReplySize {
    /// Counts a string of some length. Fails above [`REPLY_BYTES_MAX`].
    pub(crate) fn add(&mut self, bytes: usize) -> Result<(), Reply> {
        self.add_many(1, bytes)
    }

    /// Counts a part of the reply, and returns it.
    pub(crate) fn counted(&mut self, part: Reply) -> Result<Reply, Reply> {
        self.add(part.size_bytes()).map(|()| part)
    }

    /// Counts strings of the same length.
    pub(crate) fn add_many(&mut self, count: usize, bytes: usize) -> Result<(), Reply> {
        self.0 = self.0.saturating_add(count.saturating_mul(size_of::<Reply>() + bytes));
        if self.0 > REPLY_BYTES_MAX {
            return Err(Reply::Limit(format!("the reply would exceed {} MiB", REPLY_BYTES_MAX >> 20)));
        }
        spend(count.saturating_mul(1 + bytes / 256))
    }
}
