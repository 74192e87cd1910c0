//! Script engines: a QuickJS runtime with one context, and limits for time, memory and stack.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::stack::with_stack;
use photondb_base::{Cancel, Random, SystemRandom, inline_budget};
use rquickjs::{Context, Ctx, Function, Object, Runtime};

use crate::built_ins;
use crate::interrupts::{Check, Interrupts};
use crate::memory::{EngineMemory, keep_alive};

/// Maximum memory of a script in bytes.
const MEMORY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Maximum stack of a script in bytes. Sufficient to parse a value with the maximum nesting.
const STACK_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Stack for a script and for the conversion of its values. Programs that embed the database may
/// run queries on threads with less.
pub(crate) const THREAD_STACK_BYTES_MIN: usize = STACK_BYTES_MAX + 2 * 1024 * 1024;
/// Maximum number of engines that are kept for further scripts.
pub(crate) const IDLE_MAX: usize = 8;
/// Steps of a computation that a slice of a script counts as.
const STEPS_PER_SLICE: usize = 2048;

/// Engines in their initial state.
static IDLE: Mutex<Vec<Engine>> = Mutex::new(Vec::new());

/// An engine that runs the scripts of one query at a time.
pub(crate) struct Engine {
    context: Context,
    watch: Arc<Watch>,
    interrupts: Interrupts,
    memory: EngineMemory,
    /// Whether the engine can be returned to its initial state.
    is_reusable: bool,
}

/// State that the engine checks while a script runs.
struct Watch {
    run: Mutex<Run>,
    timed_out: AtomicBool,
}

struct Run {
    deadline: Instant,
    cancel: Cancel,
}

impl Engine {
    /// Returns an engine in its initial state.
    pub(crate) fn take() -> rquickjs::Result<Self> {
        let idle = IDLE.lock().pop();
        idle.map_or_else(Self::new, Ok)
    }

    fn new() -> rquickjs::Result<Self> {
        let memory = EngineMemory::new();
        let context = new_context(&memory)?;
        let run = Mutex::new(Run { deadline: Instant::now(), cancel: Cancel::default() });
        let watch = Arc::new(Watch { run, timed_out: AtomicBool::new(false) });
        let watched = Arc::clone(&watch);
        let interrupts = Interrupts::install(&context, &memory, Some(MEMORY_BYTES_MAX), move |check| {
            watched.is_over(check)
        })?;
        context.with(|ctx| set_random(&ctx))?;
        let is_reusable = memory.save();
        Ok(Self { context, watch, interrupts, memory, is_reusable })
    }

    /// Makes the engine available for other queries, after undoing all effects of its scripts.
    pub(crate) fn give_back(self) {
        if !self.is_reusable {
            return;
        }
        self.memory.restore();
        let mut idle = IDLE.lock();
        if idle.len() < IDLE_MAX {
            idle.push(self);
        }
    }

    /// Runs `work`, which is interrupted after `timeout`, or if `cancel` is cancelled. Other threads wait.
    pub(crate) fn run<T>(&self, timeout: Duration, cancel: &Cancel, work: impl FnOnce(&Ctx<'_>) -> T) -> T {
        let run = |ctx: Ctx<'_>| {
            *self.watch.run.lock() = Run { deadline: Instant::now() + timeout, cancel: cancel.clone() };
            self.watch.timed_out.store(false, Ordering::Release);
            self.interrupts.begin(&ctx);
            work(&ctx)
        };
        with_stack(THREAD_STACK_BYTES_MIN, || self.context.with(run))
    }

    /// Whether the current script was interrupted.
    pub(crate) fn is_interrupted(&self) -> bool {
        self.interrupts.is_over()
    }

    /// Whether the conversion of a result must end after another slice of work.
    pub(crate) fn is_over(&self) -> bool {
        self.watch.is_over(Check { now: Instant::now(), ends_slice: true })
    }

    /// Whether the last script was interrupted because of its timeout.
    pub(crate) fn has_timed_out(&self) -> bool {
        self.watch.timed_out.load(Ordering::Acquire)
    }
}

impl Watch {
    /// Whether the script must end.
    fn is_over(&self, check: Check) -> bool {
        let run = self.run.lock();
        let is_over = check.now > run.deadline;
        if is_over {
            self.timed_out.store(true, Ordering::Release);
        }
        is_over
            || run.cancel.is_cancelled()
            || (check.ends_slice && inline_budget::before_steps(STEPS_PER_SLICE).is_err())
    }
}

/// Creates a runtime with one context.
pub(crate) fn new_context(memory: &EngineMemory) -> rquickjs::Result<Context> {
    let runtime = Runtime::new_with_alloc(memory.clone())?;
    runtime.set_max_stack_size(STACK_BYTES_MAX);
    let context = Context::full(&runtime)?;
    with_stack(THREAD_STACK_BYTES_MIN, || context.with(|ctx| built_ins::wrap(&ctx)))?;
    Ok(context)
}

/// Replaces `Math.random`. QuickJS keeps the state of its random numbers in the memory of the engine, so
/// that all scripts would get the same numbers after that memory is restored.
fn set_random(ctx: &Ctx<'_>) -> rquickjs::Result<()> {
    let random = SystemRandom::default();
    let function = Function::new(ctx.clone(), move || random.next_unit())?.with_name("random")?;
    ctx.globals().get::<_, Object<'_>>("Math")?.set("random", keep_alive(function, "random")?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_engine_fits_into_the_memory_that_is_saved() {
        let engine = Engine::new().expect("an engine");
        assert!(engine.is_reusable, "{} bytes", engine.memory.used_bytes());
    }
}
