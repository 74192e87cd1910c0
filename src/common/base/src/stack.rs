//! Growing the stack for recursion over nested values and queries.

use crate::platform::IS_WASM;

/// Recursion over fewer levels does not check the stack.
const SHALLOW_DEPTH_MAX: usize = 100;
/// Remaining stack in bytes below which recursion continues on a new one. Enough for
/// [`SHALLOW_DEPTH_MAX`] levels.
const STACK_LEFT_BYTES_MIN: usize = 1024 * 1024;
/// Size of a new stack in bytes. It is only reserved, and memory is used as the stack grows.
const NEW_STACK_BYTES: usize = 8 * 1024 * 1024;

/// Runs one level of a recursion that has at most `depth` levels left. Uses a new stack if little
/// is left of the current one. For shallow values this costs one comparison.
#[inline]
pub fn descend<R>(depth: usize, work: impl FnOnce() -> R) -> R {
    if IS_WASM || is_shallow(depth) {
        return work();
    }
    stacker::maybe_grow(STACK_LEFT_BYTES_MIN, NEW_STACK_BYTES, work)
}

/// Whether recursion over this many levels never needs a new stack.
#[inline]
pub fn is_shallow(depth: usize) -> bool {
    depth <= SHALLOW_DEPTH_MAX
}

/// Runs `work` with at least `bytes` of stack. Uses a new stack if less is left of the current one.
pub fn with_stack<R>(bytes: usize, work: impl FnOnce() -> R) -> R {
    stacker::maybe_grow(bytes, bytes + STACK_LEFT_BYTES_MIN, work)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(depth: usize) -> usize {
        let frame = [0u8; 1024];
        let below = if depth == 0 { 0 } else { descend(depth, || count(depth - 1)) };
        below + 1 + usize::from(std::hint::black_box(&frame)[0])
    }

    #[test]
    fn recursion_can_exceed_the_thread_stack() {
        let thread = std::thread::Builder::new().stack_size(2 * 1024 * 1024);
        let counted = thread.spawn(|| count(50_000)).expect("starts").join();
        assert_eq!(counted.expect("does not overflow"), 50_001);
    }

    #[test]
    fn work_gets_the_requested_stack() {
        let thread = std::thread::Builder::new().stack_size(256 * 1024);
        let work = || with_stack(4 * 1024 * 1024, stacker::remaining_stack);
        let remaining = thread.spawn(work).expect("starts").join().expect("does not overflow");
        assert!(remaining.is_none_or(|bytes| bytes > 3 * 1024 * 1024), "{remaining:?}");
    }
}
