//! Plugins that are scripts.
//!
//! An engine loads the script once, and its memory is saved then. A fresh instance is an engine whose memory was restored.

mod values;

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::inline_budget;
use photondb_base::stack::with_stack;
use photondb_datum::Datum;
use photondb_exec::plugin::{Fuel, Instance, Manifest, MemoryMeter, Module, PluginError, Runtime};
use rquickjs::context::EvalOptions;
use rquickjs::function::Args;
use rquickjs::{Array, Coerced, Context, Ctx, Exception, Function, Value};

use crate::QuickJs;
use crate::engine::{IDLE_MAX, THREAD_STACK_BYTES_MIN, new_context};
use crate::interrupts::{Check, Interrupts};
use crate::memory::EngineMemory;

/// Removes whatever depends on the time, on chance, or on the garbage collector. The callbacks of promises would never
/// run.
const PRELUDE: &str = "delete Math.random; delete Promise.prototype.constructor; delete globalThis.Promise;
    for (const name of ['Date', 'performance', 'WeakRef', 'FinalizationRegistry', 'Atomics']) delete globalThis[name];";
/// The global variable with the exports, in the order of the manifest.
const EXPORTS_SLOT: &str = "__photondb_exports";
/// The name of the script in stack traces.
const FILE_NAME: &str = "plugin.js";
/// What the engine throws at the end of its stack. The second one is from the parser of regular expressions.
const STACK_OVERFLOWS: [&str; 2] =
    ["RangeError: Maximum call stack size exceeded", "SyntaxError: stack overflow"];
/// The fuel of a call that is shorter than a slice.
const CALL_FUEL: u64 = 500;
/// Built-in functions cost the same fuel however long they take, so a call also has this much time, and more for each unit.
const CALL_TIME_MIN: Duration = Duration::from_secs(5);
const NANOSECONDS_PER_FUEL: u64 = 100;

type Result<T> = std::result::Result<T, PluginError>;

impl Runtime for QuickJs {
    fn compile(&self, manifest: &Arc<Manifest>, code: &[u8]) -> Result<Box<dyn Module>> {
        let script = Script { manifest: Arc::clone(manifest), source: code.to_vec(), idle: Mutex::default() };
        Ok(Box::new(ScriptModule(Arc::new(script))))
    }
}

struct ScriptModule(Arc<Script>);

struct Script {
    manifest: Arc<Manifest>,
    source: Vec<u8>,
    idle: Mutex<Vec<PluginEngine>>,
}

impl Module for ScriptModule {
    fn instantiate(&self, mut meter: MemoryMeter, fuel: &mut Fuel) -> Result<Box<dyn Instance>> {
        let idle = self.0.idle.lock().pop();
        let engine = match idle {
            Some(engine) => engine,
            // Loading has fuel of its own, or the cost of a call would depend on whether an engine is idle.
            None => PluginEngine::load(&self.0, &mut meter, &mut fuel.clone())?,
        };
        let bytes = engine.memory.used_bytes();
        let mut instance = ScriptInstance { script: Arc::clone(&self.0), engine: Some(engine), meter };
        instance.meter.reach(bytes)?;
        Ok(Box::new(instance))
    }
}

struct ScriptInstance {
    script: Arc<Script>,
    /// Present until the instance is dropped.
    engine: Option<PluginEngine>,
    meter: MemoryMeter,
}

impl Instance for ScriptInstance {
    fn call(&mut self, position: usize, arguments: &[Datum], fuel: &mut Fuel) -> Result<Datum> {
        let engine = self.engine.as_ref().ok_or_else(|| unavailable("the instance has ended"))?;
        let export = &self.script.manifest.exports[position];
        engine.run(&mut self.meter, fuel, |ctx| {
            let function: Function<'_> = ctx.globals().get::<_, Array<'_>>(EXPORTS_SLOT)?.get(position)?;
            let mut converted = Args::new(ctx.clone(), arguments.len());
            for (kind, argument) in export.parameters.iter().zip(arguments) {
                converted.push_arg(values::argument(ctx, *kind, argument)?)?;
            }
            values::result(ctx, export.result, function.call_arg(converted)?, arguments)
        })
    }

    fn memory_bytes(&self) -> usize {
        self.meter.bytes()
    }
}

impl Drop for ScriptInstance {
    fn drop(&mut self) {
        // After a panic, values of the script may still exist.
        let Some(engine) =
            self.engine.take().filter(|engine| engine.is_reusable && !std::thread::panicking())
        else {
            return;
        };
        engine.memory.restore();
        let mut idle = self.script.idle.lock();
        if idle.len() < IDLE_MAX {
            idle.push(engine);
        }
    }
}

/// An engine that has loaded the script of a plugin.
struct PluginEngine {
    context: Context,
    memory: EngineMemory,
    interrupts: Interrupts,
    /// Present while the script runs.
    limits: Arc<Mutex<Option<RunLimits>>>,
    is_reusable: bool,
}

struct RunLimits {
    fuel: Fuel,
    meter: MemoryMeter,
    /// Set at the first check.
    deadline: Option<Instant>,
    /// The first limit that was exceeded. It decides the result, even if the script catches an exception.
    error: Option<PluginError>,
}

impl RunLimits {
    /// Returns whether the script must end.
    fn is_over(&mut self, Check { now, ends_slice }: Check) -> bool {
        let time =
            CALL_TIME_MIN + Duration::from_nanos(self.fuel.left().saturating_mul(NANOSECONDS_PER_FUEL));
        let is_late = now > *self.deadline.get_or_insert(now + time);
        if self.error.is_none() {
            let late =
                || is_late.then(|| PluginError::Limit("it takes too long for its limit of fuel".to_owned()));
            self.error = self.fuel.spend(if ends_slice { Fuel::SLICE } else { 0 }).err().or_else(late);
        }
        self.error.is_some()
    }

    fn admit(&mut self, bytes: usize) -> bool {
        self.meter.reach(bytes).map_err(|error| self.error.get_or_insert(error)).is_ok()
    }
}

impl PluginEngine {
    fn load(script: &Script, meter: &mut MemoryMeter, fuel: &mut Fuel) -> Result<Self> {
        inline_budget::before_waiting().map_err(unavailable)?;
        let limits = Arc::new(Mutex::new(None::<RunLimits>));
        let for_memory = Arc::clone(&limits);
        let admit = move |bytes| for_memory.lock().as_mut().is_none_or(|limits| limits.admit(bytes));
        // The other half is for calls.
        let memory = EngineMemory::limited(script.manifest.limits.memory_bytes as usize / 2, Box::new(admit));
        let context = new_context(&memory).map_err(unavailable)?;
        let for_interrupts = Arc::clone(&limits);
        let is_over = move |check| for_interrupts.lock().as_mut().is_some_and(|limits| limits.is_over(check));
        let interrupts = Interrupts::install(&context, &memory, None, is_over).map_err(unavailable)?;
        memory.save_preliminary();
        let mut engine = Self { context, memory, interrupts, limits, is_reusable: false };
        engine.run(meter, fuel, |ctx| {
            ctx.eval::<(), _>(PRELUDE)?;
            values::prepare(ctx)?;
            let mut options = EvalOptions::default();
            options.filename = Some(FILE_NAME.to_owned());
            ctx.eval_with_options::<(), _>(script.source.clone(), options)?;
            let exports = Array::new(ctx.clone())?;
            for (position, export) in script.manifest.exports.iter().enumerate() {
                // Names are identifiers. Unlike a property of the global object, this also finds a `const`.
                let function: Value<'_> = ctx.eval(export.name.as_str())?;
                if !function.is_function() {
                    return Err(Exception::throw_type(ctx, &format!("{} is not a function", export.name)));
                }
                exports.set(position, function)?;
            }
            ctx.globals().set(EXPORTS_SLOT, exports)
        })?;
        engine.is_reusable = engine.memory.save();
        Ok(engine)
    }

    fn run<T>(
        &self,
        meter: &mut MemoryMeter,
        fuel: &mut Fuel,
        work: impl FnOnce(&Ctx<'_>) -> rquickjs::Result<T>,
    ) -> Result<T> {
        fuel.spend(CALL_FUEL)?;
        let lent = std::mem::replace(meter, MemoryMeter::new(0));
        *self.limits.lock() =
            Some(RunLimits { fuel: std::mem::take(fuel), meter: lent, deadline: None, error: None });
        let run = |ctx: Ctx<'_>| {
            self.interrupts.begin(&ctx);
            work(&ctx).map_err(|error| describe(&ctx, &error))
        };
        let result = with_stack(THREAD_STACK_BYTES_MIN, || self.context.with(run));
        let Some(limits) = self.limits.lock().take() else { return result };
        *fuel = limits.fuel;
        *meter = limits.meter;
        limits.error.map_or(result, Err)
    }
}

impl Drop for PluginEngine {
    fn drop(&mut self) {
        // QuickJS can leak objects when a script exceeds a limit, and aborts the process if it finds any at its end.
        self.memory.restore();
    }
}

fn describe(ctx: &Ctx<'_>, error: &rquickjs::Error) -> PluginError {
    if matches!(error, rquickjs::Error::Utf8(_)) {
        return PluginError::Failed("its result contains half of a surrogate pair".to_owned());
    }
    if !error.is_exception() {
        return PluginError::Failed(error.to_string());
    }
    let thrown = ctx.catch();
    match thrown.get::<Coerced<String>>() {
        Ok(Coerced(text)) if STACK_OVERFLOWS.contains(&text.as_str()) => PluginError::stack_overflow(),
        Ok(Coerced(text)) => PluginError::Failed(match (text.strip_prefix("Error: "), line_of(&thrown)) {
            // A plain `Error` is a message for the caller, and others are usually faults of the script.
            (Some(message), _) => message.to_owned(),
            (None, Some(line)) => format!("{text} (line {line})"),
            (None, None) => text,
        }),
        Err(_) => PluginError::Failed("it has thrown a value that cannot be printed".to_owned()),
    }
}

/// The line of the script in which an error was created.
fn line_of(thrown: &Value<'_>) -> Option<u32> {
    let stack = thrown.as_exception()?.stack()?;
    stack.split_once(FILE_NAME)?.1.split(':').nth(1)?.parse().ok()
}

fn unavailable(error: impl ToString) -> PluginError {
    PluginError::Unavailable(error.to_string())
}
