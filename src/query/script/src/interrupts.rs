//! Ending scripts that have exceeded a limit.
//!
//! QuickJS counts calls and jumps, here called steps, and calls a handler after 10,000 of them. That alone does not end all
//! scripts: a step can take a second, and promises, generators and iterators can discard the exception of an interrupt. So
//! the handler sets the counter itself. It is called earlier if steps are slow, and at every step once the script must end.
//!
//! QuickJS has no function for that. The counter is found as the only number in a context that each call decreases by one.
#![allow(unsafe_code)]

use std::ffi::c_int;
use std::ptr::NonNull;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::inline_budget;
use rquickjs::{Context, Ctx, Error, Function, Result, qjs};

use crate::memory::EngineMemory;

/// The value to which QuickJS sets the counter before it calls the handler.
const SLICE_STEPS: c_int = 10_000;
/// The steps before the first check of a run. The number doubles with each check, up to the maximum.
const INTERVAL_FIRST: c_int = 8;
const INTERVAL_MAX: c_int = 128;
/// After an interval that took longer than this, the next one is a single step.
const INTERVAL_TIME_MAX: Duration = Duration::from_millis(5);

/// A moment at which a script can be ended.
#[derive(Clone, Copy)]
pub(crate) struct Check {
    pub(crate) now: Instant,
    /// Whether another 10,000 steps are complete.
    pub(crate) ends_slice: bool,
}

/// Interrupts the scripts of a context.
pub(crate) struct Interrupts(Arc<Mutex<Handler>>);

struct Handler {
    counter: NonNull<c_int>,
    runtime: *mut qjs::JSRuntime,
    memory: EngineMemory,
    /// The limit that QuickJS itself applies, or 0.
    memory_bytes_max: usize,
    progress: Progress,
}

// SAFETY: the pointers are only used by the thread that has locked the runtime.
unsafe impl Send for Handler {}

#[derive(Default)]
struct Progress {
    interval: c_int,
    steps_in_slice: c_int,
    checked: Option<Instant>,
    is_over: bool,
}

impl Interrupts {
    /// Ends a run when `is_over` returns `true`. The context must be the only one of its runtime.
    pub(crate) fn install(
        context: &Context,
        memory: &EngineMemory,
        memory_bytes_max: Option<usize>,
        is_over: impl Fn(Check) -> bool + Send + 'static,
    ) -> Result<Self> {
        let handler = Handler {
            counter: context.with(|ctx| counter_index(&ctx)).map(|index| {
                // SAFETY: the index is within the context.
                unsafe { context.as_raw().cast().add(index) }
            })?,
            runtime: context.get_runtime_ptr(),
            memory: memory.clone(),
            memory_bytes_max: memory_bytes_max.unwrap_or(0),
            progress: Progress::default(),
        };
        context.runtime().set_memory_limit(handler.memory_bytes_max);
        let handler = Arc::new(Mutex::new(handler));
        let called = Arc::clone(&handler);
        context.runtime().set_interrupt_handler(Some(Box::new(move || called.lock().check(&is_over))));
        Ok(Self(handler))
    }

    /// Must be called before each run, with the locked context.
    pub(crate) fn begin(&self, _locked: &Ctx<'_>) {
        let mut handler = self.0.lock();
        if std::mem::take(&mut handler.progress).is_over {
            handler.memory.close_reserve();
            handler.set_memory_limit(handler.memory_bytes_max);
        }
        handler.set_interval(INTERVAL_FIRST);
    }

    /// Whether the current run was interrupted. It may still have returned a result.
    pub(crate) fn is_over(&self) -> bool {
        self.0.lock().progress.is_over
    }
}

impl Handler {
    /// Returns whether the script must end.
    fn check(&mut self, is_over: impl Fn(Check) -> bool) -> bool {
        self.progress.is_over = self.progress.is_over || is_over(self.advance());
        if self.progress.is_over {
            self.set_interval(1);
            // Without memory for its exception, QuickJS throws null, and then aborts the process in an async function.
            self.memory.open_reserve();
            self.set_memory_limit(0);
        }
        self.progress.is_over
    }

    /// Counts the steps since the last check, and schedules the next one.
    fn advance(&mut self) -> Check {
        let now = Instant::now();
        // SAFETY: a script is running, so the context exists and is locked.
        if unsafe { self.counter.read() } != SLICE_STEPS {
            // A regular expression has called the handler. It counts its steps separately.
            return Check { now, ends_slice: true };
        }
        let progress = &mut self.progress;
        let is_slow = progress.checked.replace(now).is_some_and(|checked| now - checked > INTERVAL_TIME_MAX);
        let steps = (progress.steps_in_slice + progress.interval) % SLICE_STEPS;
        progress.steps_in_slice = steps;
        let interval = if is_slow { 1 } else { INTERVAL_MAX.min(progress.interval * 2) };
        // Slices have an exact length, so that fuel does not depend on the time.
        self.set_interval(interval.min(SLICE_STEPS - steps));
        // Inline work with slow steps has no budget left for a slice, and begins again on another thread.
        Check { now, ends_slice: steps == 0 || (is_slow && inline_budget::before_waiting().is_err()) }
    }

    fn set_interval(&mut self, steps: c_int) {
        self.progress.interval = steps;
        // SAFETY: the context exists and is locked. QuickJS accepts any value.
        unsafe { self.counter.write(steps) };
    }

    fn set_memory_limit(&self, bytes: usize) {
        // SAFETY: the runtime exists and is locked.
        unsafe { qjs::JS_SetMemoryLimit(self.runtime, bytes as _) };
    }
}

/// The position of the counter, if the context is read as an array of numbers.
fn counter_index(ctx: &Ctx<'_>) -> Result<usize> {
    let empty: Function<'_> = ctx.eval("() => {}")?;
    let context = ctx.as_raw().as_ptr();
    // SAFETY: the context is one allocation of `EngineMemory`, which initializes all bytes.
    let read = || unsafe {
        let bytes = qjs::js_malloc_usable_size(context, context.cast()) as usize;
        std::slice::from_raw_parts(context.cast::<c_int>(), bytes / size_of::<c_int>()).to_vec()
    };
    let before = read();
    empty.call::<_, ()>(())?;
    let after = read();
    let decreased = (0..before.len()).filter(|index| before[*index].wrapping_sub(after[*index]) == 1);
    match decreased.collect::<Vec<_>>()[..] {
        [index] if (1..SLICE_STEPS).contains(&after[index]) => Ok(index),
        _ => Err(Error::Unknown),
    }
}
