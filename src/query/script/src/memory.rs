//! The memory of a script engine, whose state can be saved and restored.
//!
//! Creating an engine takes many times longer than running a short script. So its memory is saved once
//! the engine is ready, and restored after each query. That takes a few microseconds, and also undoes
//! whatever a script has changed, so that scripts stay isolated from one another.
//!
//! The unsafe code is sound because the engine only keeps pointers
//! to its own memory, which is never moved, or to functions of [`keep_alive`], and because
//! every allocation is preceded by its size.
#![allow(unsafe_code)]

use std::collections::HashMap;
use std::ptr;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::inline_budget;
use rquickjs::Function;
use rquickjs::allocator::Allocator;

/// Size of the region for a new engine, in words. An engine takes about half of it.
const REGION_WORDS: usize = 48 * 1024;
const WORD_BYTES: usize = size_of::<u64>();
/// Bytes that a script fills in one step of a computation.
const STEP_BYTES: usize = 256;

/// Memory beyond all limits for a script that was interrupted.
const RESERVE_BYTES: usize = 64 << 10;

/// Decides whether the memory may reach a size in bytes.
type Admission = Box<dyn FnMut(usize) -> bool + Send>;

/// Prevents scripts from freeing a Rust function. It is outside of the engine's memory, so restoring would not bring it back.
pub(crate) fn keep_alive<'js>(function: Function<'js>, name: &str) -> rquickjs::Result<Function<'js>> {
    // Such a property can be neither changed nor deleted.
    function.ctx().globals().prop(format!("__photondb_{name}"), function.clone())?;
    Ok(function)
}

/// The memory of one engine. Clones refer to the same memory.
#[derive(Clone)]
pub(crate) struct EngineMemory(Arc<Mutex<State>>);

struct State {
    /// Contains all allocations until the state is saved. They are placed one after the other.
    region: Vec<u64>,
    used_words: usize,
    /// The offsets of freed allocations in the region, by their words. `None` if the region takes no more allocations.
    gaps: Option<HashMap<usize, Vec<usize>>>,
    /// The saved content of the region.
    saved: Option<Vec<u64>>,
    /// All other allocations by their address.
    others: HashMap<usize, Vec<u64>>,
    other_words: usize,
    admit: Option<Admission>,
    /// After an interrupt, allocations are admitted up to exactly this size.
    reserve_end: Option<usize>,
}

impl EngineMemory {
    pub(crate) fn new() -> Self {
        Self::with_region(REGION_WORDS, None)
    }

    /// Memory that can save a state of `region_bytes`, and only grows beyond its region if `admit` allows it.
    pub(crate) fn limited(region_bytes: usize, admit: Admission) -> Self {
        Self::with_region(REGION_WORDS.max(region_bytes / WORD_BYTES), Some(admit))
    }

    fn with_region(words: usize, admit: Option<Admission>) -> Self {
        let state = State {
            region: vec![0; words],
            used_words: 0,
            gaps: Some(HashMap::new()),
            saved: None,
            others: HashMap::new(),
            other_words: 0,
            reserve_end: None,
            admit,
        };
        Self(Arc::new(Mutex::new(state)))
    }

    pub(crate) fn used_bytes(&self) -> usize {
        self.0.lock().used_bytes()
    }

    /// Admits a little more memory than is used now, whatever the limits are.
    pub(crate) fn open_reserve(&self) {
        let mut state = self.0.lock();
        state.reserve_end = Some(state.used_bytes() + RESERVE_BYTES);
    }

    /// Applies the limits again.
    pub(crate) fn close_reserve(&self) {
        self.0.lock().reserve_end = None;
    }

    /// Saves the state. Returns `false` if the engine does not fit into the region. No script may be
    /// running.
    pub(crate) fn save(&self) -> bool {
        let mut state = self.0.lock();
        if !state.others.is_empty() {
            return false;
        }
        let mut saved = vec![0; state.used_words];
        // SAFETY: the region is at least as long, and does not overlap with a new vector.
        unsafe { ptr::copy_nonoverlapping(state.region.as_ptr(), saved.as_mut_ptr(), saved.len()) };
        state.saved = Some(saved);
        state.gaps = None;
        true
    }

    /// Saves a state that a later call of `save` can replace.
    pub(crate) fn save_preliminary(&self) {
        let gaps = self.0.lock().gaps.take();
        self.save();
        self.0.lock().gaps = gaps;
    }

    /// Restores the saved state. No script may be running, and there may be no references to values of
    /// scripts.
    pub(crate) fn restore(&self) {
        let mut state = self.0.lock();
        let State { region, saved: Some(saved), others, .. } = &mut *state else { return };
        // SAFETY: as in `save`.
        unsafe { ptr::copy_nonoverlapping(saved.as_ptr(), region.as_mut_ptr(), saved.len()) };
        others.clear();
        state.other_words = 0;
        state.gaps = None;
    }
}

impl State {
    fn used_bytes(&self) -> usize {
        (self.used_words + self.other_words) * WORD_BYTES
    }

    /// Returns zeroed words of the region, if it has room for them.
    fn take_from_region(&mut self, words: usize) -> Option<*mut u64> {
        if let Some(offset) = self.gaps.as_mut()?.get_mut(&words).and_then(Vec::pop) {
            let start = self.region.as_mut_ptr().wrapping_add(offset);
            // SAFETY: these words were an allocation, which has been freed.
            unsafe { start.write_bytes(0, words) };
            return Some(start);
        }
        let offset = self.used_words;
        self.used_words = Some(offset + words).filter(|end| *end <= self.region.len())?;
        Some(self.region.as_mut_ptr().wrapping_add(offset))
    }

    /// Returns zeroed memory after a word with its size.
    fn allocate(&mut self, bytes: usize) -> *mut u8 {
        let words = bytes.div_ceil(WORD_BYTES);
        let start = if let Some(start) = self.take_from_region(1 + words) {
            start
        } else {
            let total = self.used_bytes().saturating_add(bytes);
            let is_admitted = match (self.reserve_end, &mut self.admit) {
                (Some(end), _) => total <= end,
                (None, Some(admit)) => admit(total),
                // Scripts that need much memory take too long for some threads.
                (None, None) => inline_budget::before_steps(bytes / STEP_BYTES).is_ok(),
            };
            if !is_admitted {
                return ptr::null_mut();
            }
            let mut other = vec![0; 1 + words];
            let start = other.as_mut_ptr();
            self.other_words += other.len();
            self.others.insert(start.addr(), other);
            start
        };
        // SAFETY: there are `1 + words` words from `start` on.
        unsafe {
            start.write((words * WORD_BYTES) as u64);
            start.add(1).cast()
        }
    }
}

// SAFETY: `allocate` returns null or that many bytes, aligned to words, with their number before them.
unsafe impl Allocator for EngineMemory {
    fn alloc(&mut self, bytes: usize) -> *mut u8 {
        self.0.lock().allocate(bytes)
    }

    fn calloc(&mut self, count: usize, bytes: usize) -> *mut u8 {
        count.checked_mul(bytes).map_or(ptr::null_mut(), |bytes| self.alloc(bytes))
    }

    unsafe fn dealloc(&mut self, start: *mut u8) {
        let state = &mut *self.0.lock();
        let address = start.addr().wrapping_sub(WORD_BYTES);
        if let Some(other) = state.others.remove(&address) {
            state.other_words -= other.len();
        } else if let Some(gaps) = &mut state.gaps {
            // SAFETY: the caller passes an allocation of this allocator.
            let words = 1 + unsafe { Self::usable_size(start) } / WORD_BYTES;
            gaps.entry(words).or_default().push((address - state.region.as_ptr().addr()) / WORD_BYTES);
        }
    }

    unsafe fn realloc(&mut self, start: *mut u8, bytes: usize) -> *mut u8 {
        if start.is_null() {
            return self.alloc(bytes);
        }
        // SAFETY: the caller passes an allocation of this allocator.
        let old_bytes = unsafe { Self::usable_size(start) };
        if bytes <= old_bytes && bytes > old_bytes / 2 {
            return start;
        }
        let new = self.alloc(bytes);
        if !new.is_null() {
            // SAFETY: both allocations have that many bytes, and are different.
            unsafe {
                ptr::copy_nonoverlapping(start, new, bytes.min(old_bytes));
                self.dealloc(start);
            }
        }
        new
    }

    unsafe fn usable_size(start: *mut u8) -> usize {
        // SAFETY: the size is in the word before each allocation.
        unsafe { start.cast::<u64>().sub(1).read() as usize }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_state_is_restored() {
        let mut memory = EngineMemory::new();
        let first = memory.alloc(20);
        // SAFETY: all accesses are within allocations that have not been freed.
        unsafe {
            assert_eq!((EngineMemory::usable_size(first), first.read()), (24, 0));
            first.write(7);
            assert!(memory.save());
            let second = memory.calloc(3, 5);
            assert_eq!(second.read(), 0);
            second.write(1);
            let second = memory.realloc(second, 100_000);
            assert_eq!(second.read(), 1);
            first.write(8);
            memory.restore();
            assert_eq!(first.read(), 7);
        }
        assert!(memory.0.lock().others.is_empty());
    }

    #[test]
    fn garbage_does_not_enlarge_the_saved_state() {
        let mut memory = EngineMemory::new();
        for _ in 0..1000 {
            let start = memory.calloc(1, 4000);
            // SAFETY: it is an allocation, which is not used after it is freed.
            unsafe {
                assert_eq!(start.add(3999).replace(1), 0);
                memory.dealloc(start);
            }
        }
        assert_eq!(memory.used_bytes(), 4008);
    }

    #[test]
    fn a_state_outside_of_the_region_is_not_saved() {
        let mut memory = EngineMemory::new();
        assert!(!memory.alloc(REGION_WORDS * WORD_BYTES).is_null());
        assert!(!memory.save());
        memory.restore();
        assert_eq!(memory.0.lock().others.len(), 1);
    }
}
