//! Limits that several crates share. Other limits are in the crate that enforces them.

use crate::platform::IS_WASM;

/// Longest encoded primary key in bytes, as in RethinkDB.
pub const PRIMARY_KEY_BYTES_MAX: usize = 127;
/// Longest encoded primary key in a table with `long_keys`. The key of an index entry contains it, and must fit into a tree.
pub const LONG_KEY_BYTES_MAX: usize = 1536;
/// Length in bytes at which secondary index keys are truncated.
pub const SECONDARY_KEY_BYTES_MAX: usize = 256;
/// Maximum nesting of arrays and objects in a value.
pub const NESTING_DEPTH_MAX: usize = if IS_WASM { 500 } else { 20_000 };
/// Maximum nesting of terms and values in a query. Any value that can be stored can also be sent,
/// within some terms.
pub const QUERY_NESTING_DEPTH_MAX: usize = NESTING_DEPTH_MAX + 1_000;
/// Bytes that may be copied to pack a single value whose nesting is deeper than usual.
pub const NESTED_BYTES_MAX: u64 = 16 * 1024 * 1024 * 1024;
/// Maximum size in bytes of a value: a document, a string, or a result that is a single value.
pub const VALUE_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Stack of a thread that evaluates, decodes or writes values. Deeper recursion continues on
/// additional stacks. The size is only reserved, and memory is used as the stack grows.
pub const THREAD_STACK_BYTES: usize = 16 * 1024 * 1024;
/// Maximum length of an array, unless the query sets `arrayLimit`.
pub const ARRAY_SIZE_DEFAULT_MAX: usize = 100_000;
/// Rows that a query may read on the thread that serves its connection.
pub const INLINE_ROWS_MAX: usize = 256;
/// Total size of these rows in bytes.
pub const INLINE_BYTES_MAX: usize = 256 * 1024;
/// Steps that it may compute there: terms that are evaluated, or blocks of 256 bytes that are
/// processed. Together they take about 0.2 ms.
pub const INLINE_STEPS_MAX: usize = 4096;
/// Maximum size of a query in bytes.
pub const QUERY_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Maximum number of rows in a batch.
pub const BATCH_ROWS_MAX: usize = 4096;
/// Maximum size of a batch in bytes.
pub const BATCH_BYTES_MAX: usize = 1024 * 1024;
