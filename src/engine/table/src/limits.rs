//! The limits of tables.

/// Maximum number of documents that a write changes in one storage batch.
pub const WRITE_CHUNK_ROWS_MAX: usize = 512;
/// The same for a load, for which no other writer waits.
pub const LOAD_CHUNK_ROWS_MAX: usize = 2048;
/// Size of documents in bytes after which a write begins another storage batch.
pub const WRITE_CHUNK_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Maximum size of the documents and index entries that a transaction writes, in bytes.
pub const TRANSACTION_BYTES_MAX: usize = 128 * 1024 * 1024;
/// The number of the first attempt of a transaction during which other writers of its tables wait, so that it cannot starve.
pub const TRANSACTION_FIRST_ATTEMPT_ALONE: usize = 3;
/// Maximum number of attempts. Those that run alone only fail if they use further tables, or if indexes change.
pub const TRANSACTION_ATTEMPTS_MAX: usize = 16;
/// Maximum memory in bytes for the documents that the actions of foreign keys change for one write.
pub const CASCADE_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Maximum number of columns of a table, and of each kind of its constraints.
pub const DECLARATIONS_MAX: usize = 1600;
/// Maximum number of columns of a key.
pub const KEY_COLUMNS_MAX: usize = 32;
/// Maximum nesting depth of a column's default value.
pub const DEFAULT_DEPTH_MAX: usize = 32;
/// How many numbers of an identity column are reserved at once. A restart skips the unused ones.
pub const IDENTITY_BLOCK_NUMBERS: u64 = 1000;
/// How long a stream keeps its snapshot before it continues with a newer one.
pub const CURSOR_SNAPSHOT_MS_MAX: u64 = 60_000;
/// Interval at which the snapshots of idle streams are checked.
pub const SNAPSHOT_SWEEP_MS: u64 = 5_000;
/// Maximum number of documents that a call of `next_batch` examines, so that a stream whose program
/// drops nearly all rows can still be cancelled.
pub const SCAN_ROWS_MAX: usize = 8192;
/// Maximum size in bytes of the documents that a call of `next_batch` examines.
pub const SCAN_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Number of rows from which a repeated scan uses the column cache.
pub const COLUMN_SCAN_ROWS_MIN: u64 = 10_000;
/// Number of documents that an index build processes in one storage batch.
pub const INDEX_BUILD_ROWS_MAX: usize = 256;
/// Size of documents in bytes after which an index build begins another storage batch.
pub const INDEX_BUILD_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Maximum number of documents that writes can change while an index is built in the order of its entries. After
/// that, it is built document by document.
pub const INDEX_BUILD_CHANGED_ROWS_MAX: usize = 1_000_000;
/// Maximum number of indexes that are built at the same time.
pub const INDEX_BUILD_THREADS_MAX: usize = 2;
/// Number of written documents after which the indexes of a table are checked for upkeep.
pub const INDEX_UPKEEP_ROWS: u64 = 4096;
/// Interval at which expired documents are deleted.
pub const EXPIRY_SWEEP_MS: u64 = 250;
/// Maximum number of expired documents that are deleted in one storage batch.
pub const EXPIRY_BATCH_ROWS_MAX: usize = 128;
/// Interval at which rollups are updated.
pub const ROLLUP_PAUSE_MS: u64 = 250;
/// Maximum number of windows of a rollup that are updated together.
pub const ROLLUP_WINDOWS_MAX: usize = 512;
/// Maximum number of changes whose windows are updated together.
pub const ROLLUP_CHANGES_MAX: usize = 16_384;
/// Interval at which views are updated.
pub const VIEW_PAUSE_MS: u64 = 100;
/// Number of existing documents that a new view evaluates in one snapshot.
pub const VIEW_FILL_ROWS_MAX: usize = 1024;
/// Number of operations after which an update of a view's state begins another storage batch.
pub const VIEW_STEP_OPERATIONS_MAX: usize = 4096;
/// Size in bytes after which an update of a view's state begins another storage batch.
pub const VIEW_STEP_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Maximum number of keys that an update of a view remembers, to avoid evaluating documents twice.
pub const VIEW_SEEN_KEYS_MAX: usize = 262_144;
/// Size of old and new rows in bytes up to which a view changes in one storage batch.
pub const VIEW_PUBLISHED_BYTES_MAX: usize = 48 * 1024 * 1024;
/// Maximum number of rows of a view that change in one storage batch.
pub const VIEW_PUBLISHED_ROWS_MAX: usize = 250_000;
/// Maximum number of documents that a view joins with one document of its source, and of the rows that result.
pub const VIEW_ROWS_PER_DOCUMENT_MAX: usize = 100_000;
/// Maximum length of the key of an index entry in bytes, without the primary key.
pub const INDEX_KEY_BYTES_MAX: usize = photondb_base::limits::SECONDARY_KEY_BYTES_MAX;
/// Number of matches that the first search of an index returns, because many queries need only a few.
pub const INDEX_MATCHES_AT_ONCE_MIN: usize = 64;
/// Number of matches that later searches for the same query return.
pub const INDEX_MATCHES_AT_ONCE_MAX: usize = 16_384;
/// Maximum number of entries of a document in an ordered or geospatial index. Other kinds have limits of their own.
pub const INDEX_ENTRIES_PER_ROW_MAX: usize = 100_000;
/// Maximum number of primary keys that are collected from an index to avoid reading all documents.
pub const NARROWED_KEYS_MAX: u64 = 100_000;
/// Maximum number of index entries with the same truncated key, because they are sorted in memory.
pub const TRUNCATED_RUN_ROWS_MAX: usize = 100_000;
/// Maximum length of an array in a document, as in RethinkDB.
pub const ARRAY_ITEMS_MAX: usize = 100_000;
/// Maximum size of a packed document in bytes.
pub const DOCUMENT_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Maximum number of changes that a write returns to its query.
pub const RETURN_CHANGES_ROWS_MAX: usize = 100_000;
/// Maximum number of parts into which a read is split.
pub const READ_PARTS_MAX: usize = 256;
/// Maximum size in bytes of an encoded operation or result: enough for the longest query, with values
/// that it has computed.
pub const ENCODED_BYTES_MAX: usize = 512 * 1024 * 1024;
/// Number of elements for which a list reserves memory before they are decoded.
pub const ENCODED_LIST_CAPACITY_MAX: usize = 1024;
/// Maximum number of subscribers of a table.
pub const SUBSCRIBERS_MAX: usize = 1_000_000;
/// Maximum number of problems that a check lists for a table.
pub const CHECK_PROBLEMS_MAX: usize = 100;
/// Number of documents after which a check reports its progress.
pub const CHECK_PROGRESS_ROWS: u64 = 4096;
/// Number of latches that the keys of a table share on a single server.
pub(crate) const LATCHES: usize = 256;
/// Maximum number of entries of a change log that one batch trims or erases.
pub const CHANGE_LOG_BATCH_ENTRIES_MAX: usize = 4096;
/// Size of old and new rows after which a write to a replica is committed, so that it fits into a request to the server.
pub const REPLICA_CHUNK_BYTES_MAX: usize = 128 * 1024;
