//! Script engines: a QuickJS runtime with one context, and limits for time, memory and stack.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::stack::with_stack;
use photondb_base::{Cancel, Random, SystemRandom, inline_budget};
use rquickjs::{Context, Ctx, Function, Object, Runtime};

use crate::memory::EngineMemory;

/// Maximum memory of a script in bytes.
const MEMORY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Maximum stack of a script in bytes. Sufficient to parse a value with the maximum nesting.
pub(crate) const STACK_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Stack for a script and for the conversion of its values. Programs that embed the database may
/// run queries on threads with less.
pub(crate) const THREAD_STACK_BYTES_MIN: usize = STACK_BYTES_MAX + 2 * 1024 * 1024;
/// Maximum number of engines that are kept for further scripts.
pub(crate) const IDLE_MAX: usize = 8;
/// Steps of a computation between two calls of the function that may interrupt a script.
const STEPS_PER_CHECK: usize = 2048;

/// Engines in their initial state.
static IDLE: Mutex<Vec<Engine>> = Mutex::new(Vec::new());

/// An engine that runs the scripts of one query at a time.
pub(crate) struct Engine {
    context: Context,
    watch: Arc<Watch>,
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
        let runtime = Runtime::new_with_alloc(memory.clone())?;
        runtime.set_memory_limit(MEMORY_BYTES_MAX);
        runtime.set_max_stack_size(STACK_BYTES_MAX);
        let run = Mutex::new(Run { deadline: Instant::now(), cancel: Cancel::default() });
        let watch = Arc::new(Watch { run, timed_out: AtomicBool::new(false) });
        let watched = Arc::clone(&watch);
        memory.interrupt_when(&runtime, move || watched.is_over());
        let context = Context::full(&runtime)?;
        context.with(|ctx| set_random(&ctx))?;
        let is_reusable = memory.save();
        Ok(Self { context, watch, memory, is_reusable })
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
            work(&ctx)
        };
        with_stack(THREAD_STACK_BYTES_MIN, || self.context.with(run))
    }

    /// Whether the last script was interrupted because of its timeout.
    pub(crate) fn has_timed_out(&self) -> bool {
        self.watch.timed_out.load(Ordering::Acquire)
    }
}

impl Watch {
    /// Whether the script must end.
    fn is_over(&self) -> bool {
        let run = self.run.lock();
        let is_over = Instant::now() > run.deadline;
        if is_over {
            self.timed_out.store(true, Ordering::Release);
        }
        is_over || run.cancel.is_cancelled() || inline_budget::before_steps(STEPS_PER_CHECK).is_err()
    }
}

/// Replaces `Math.random`. QuickJS keeps the state of its random numbers in the memory of the engine, so
/// that all scripts would get the same numbers after that memory is restored.
fn set_random(ctx: &Ctx<'_>) -> rquickjs::Result<()> {
    let random = SystemRandom::default();
    let function = Function::new(ctx.clone(), move || random.next_unit())?.with_name("random")?;
    ctx.globals().get::<_, Object<'_>>("Math")?.set("random", function)
}
