//! Stack space for deeply nested values.

use photondb_base::limits::THREAD_STACK_BYTES;

/// Stack space that deeply nested queries and values may need, in bytes. The server's own threads
/// have enough, but an embedding program may have threads with a smaller stack.
const STACK_LEFT_BYTES_MIN: usize = THREAD_STACK_BYTES / 2;

/// Runs `work` with enough stack space for the maximum nesting depth.
pub(crate) fn with_room<T>(work: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(STACK_LEFT_BYTES_MIN, THREAD_STACK_BYTES, work)
}
