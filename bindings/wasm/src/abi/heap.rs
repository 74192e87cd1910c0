//! An allocator with a limit. Queries that add data are refused above half of it, and aborted above three quarters. So a
//! full database can still be read, exported, loaded and emptied.

use std::alloc::{GlobalAlloc, Layout, System};
use std::arch::wasm32::memory_grow;
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};

use photondb_reql::ReqlError;

use super::host;

const PAGE_BYTES: usize = 64 * 1024;
/// Kept for the rescue, in case the host has less memory than the limit.
const RESERVE_BYTES: usize = 16 << 20;

thread_local! {
    static USED_BYTES: Cell<usize> = const { Cell::new(0) };
    static TOTAL_BYTES: Cell<usize> = const { Cell::new(0) };
    /// The limit of the running call.
    static LIMIT_BYTES: Cell<usize> = const { Cell::new(usize::MAX) };
    /// The use up to which the memory has been grown.
    static GROWN_BYTES: Cell<usize> = const { Cell::new(0) };
    static RESERVE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
    /// The unused addresses of [`allocate_fresh`].
    static FRESH: Cell<(usize, usize)> = const { Cell::new((0, 0)) };
}

/// Stays set if the call stack overflows within the system's allocator, whose lists may then be broken.
static IS_BUSY: AtomicBool = AtomicBool::new(false);

pub(super) fn set_up(total_bytes: usize) {
    RESERVE.set(Vec::with_capacity(RESERVE_BYTES));
    USED_BYTES.set(USED_BYTES.get() - RESERVE_BYTES);
    TOTAL_BYTES.set(total_bytes);
    apply_limit();
}

pub(super) fn apply_limit() {
    LIMIT_BYTES.set(TOTAL_BYTES.get());
}

pub(super) fn lift_limit() {
    LIMIT_BYTES.set(usize::MAX);
}

pub(super) fn prepare_rescue() {
    lift_limit();
    drop(RESERVE.take());
}

pub(super) fn before_growth() -> Result<(), ReqlError> {
    let total_bytes = TOTAL_BYTES.get();
    if USED_BYTES.get() > total_bytes / 2 {
        return Err(ReqlError::resource_limit(format!(
            "The database is full: it uses more than half of its {} MiB. Delete data, or open it with a higher `memoryLimitMb`.",
            total_bytes >> 20
        )));
    }
    LIMIT_BYTES.set(total_bytes / 4 * 3);
    Ok(())
}

struct Heap;

#[global_allocator]
static HEAP: Heap = Heap;

// SAFETY: each block comes from `System` and returns to it, or consists of new pages and is never reused.
unsafe impl GlobalAlloc for Heap {
    #[inline(never)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(0, layout.size());
        checked(
            with_system(|| unsafe { System.alloc(layout) })
                .unwrap_or_else(|| allocate_fresh(layout.size(), layout.align())),
        )
    }

    #[inline(never)]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count(layout.size(), 0);
        with_system(|| unsafe { System.dealloc(block, layout) });
    }

    #[inline(never)]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(layout.size(), size);
        checked(with_system(|| unsafe { System.realloc(block, layout, size) }).unwrap_or_else(|| {
            let fresh = checked(allocate_fresh(size, layout.align()));
            unsafe { fresh.copy_from_nonoverlapping(block, size.min(layout.size())) };
            fresh
        }))
    }
}

fn count(freed: usize, taken: usize) {
    let used = USED_BYTES.get().saturating_sub(freed).saturating_add(taken);
    if taken > freed && used > LIMIT_BYTES.get() {
        host::throw("ReqlResourceLimitError", "Out of memory: this needs a higher `memoryLimitMb`.");
    }
    USED_BYTES.set(used);
    if used > GROWN_BYTES.get() {
        grow_ahead(used);
    }
}

/// The system's allocator grows the memory page by page, and each time the host may collect its garbage. It keeps a freed block.
#[cold]
fn grow_ahead(used: usize) {
    let bytes = PAGE_BYTES + used / 16;
    GROWN_BYTES.set(used.saturating_add(bytes));
    let Ok(layout) = Layout::array::<u8>(bytes) else { return };
    // SAFETY: the layout is not empty, and the block returns with it.
    with_system(|| unsafe {
        let block = std::hint::black_box(System.alloc(layout));
        if !block.is_null() {
            System.dealloc(block, layout);
        }
    });
}

fn checked(block: *mut u8) -> *mut u8 {
    if block.is_null() {
        host::throw("ReqlResourceLimitError", "Out of memory: WebAssembly gets no more on this device.");
    }
    block
}

/// `None` if the system's allocator was interrupted.
fn with_system<T>(work: impl FnOnce() -> T) -> Option<T> {
    if IS_BUSY.load(Ordering::Relaxed) {
        return None;
    }
    // SAFETY: there is one thread. The write is volatile, because the compiler does not know that `work` can be interrupted.
    unsafe { IS_BUSY.as_ptr().write_volatile(true) };
    let result = work();
    IS_BUSY.store(false, Ordering::SeqCst);
    Some(result)
}

/// Takes a block from new pages. Null if there are none.
#[cold]
fn allocate_fresh(size: usize, alignment: usize) -> *mut u8 {
    let (mut next, mut end) = FRESH.get();
    if end - next < size + alignment {
        let pages = (size + alignment).div_ceil(PAGE_BYTES);
        let Some(new_end) = memory_grow::<0>(pages).saturating_add(pages).checked_mul(PAGE_BYTES) else {
            return std::ptr::null_mut();
        };
        end = new_end;
        next = end - pages * PAGE_BYTES;
    }
    let start = next.next_multiple_of(alignment);
    FRESH.set((start + size, end));
    std::ptr::with_exposed_provenance_mut(start)
}
