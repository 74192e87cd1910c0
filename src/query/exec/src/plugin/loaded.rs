//! An installed plugin in use: its prepared code, its instances and its counters.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use parking_lot::Mutex;
use photondb_base::{Cancel, inline_budget};
use photondb_catalog::plugins::Plugin;
use photondb_datum::Datum;
use photondb_storage::Engine;
use photondb_table::index_limit_factor;

use super::{Fuel, Instance, MemoryMeter, Module, PluginError, Runtime, values};
use crate::environment::Environment;

/// An instance is not used again after its memory has grown by this much, because plugins need not free anything.
const GROWTH_BYTES_MAX: usize = 256 << 10;

/// The work of a version of a plugin since the database was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CallStatistics {
    /// Number of calls.
    pub calls: u64,
    /// The fuel of these calls.
    pub fuel: u64,
    /// Number of the calls that have failed or exceeded a limit.
    pub errors: u64,
}

/// The idle instances of a query, each with the size up to which it is used.
pub(super) type InstancePool = Mutex<Vec<(Box<dyn Instance>, usize)>>;

/// On whose behalf a plugin is called. The default is an index or a hook.
#[derive(Clone, Copy, Default)]
pub(super) struct Caller<'a> {
    pub(super) query: Option<&'a Environment>,
    /// `None` if each call needs a fresh instance.
    pub(super) pool: Option<&'a InstancePool>,
}

pub(super) struct LoadedPlugin {
    pub(super) plugin: Arc<Plugin>,
    runtime: Arc<dyn Runtime>,
    engine: Weak<dyn Engine>,
    module: OnceLock<Box<dyn Module>>,
    compiling: Mutex<()>,
    calls: AtomicU64,
    fuel: AtomicU64,
    errors: AtomicU64,
}

impl LoadedPlugin {
    pub(super) fn new(plugin: Arc<Plugin>, runtime: Arc<dyn Runtime>, engine: Weak<dyn Engine>) -> Self {
        Self {
            plugin,
            runtime,
            engine,
            module: OnceLock::new(),
            compiling: Mutex::default(),
            calls: AtomicU64::new(0),
            fuel: AtomicU64::new(0),
            errors: AtomicU64::new(0),
        }
    }

    pub(super) fn statistics(&self) -> CallStatistics {
        let [calls, fuel, errors] =
            [&self.calls, &self.fuel, &self.errors].map(|count| count.load(Ordering::Relaxed));
        CallStatistics { calls, fuel, errors }
    }

    /// Calls an export with encoded arguments.
    pub(super) fn call(
        &self,
        export: usize,
        arguments: &[Datum],
        caller: Caller<'_>,
    ) -> Result<Datum, PluginError> {
        let manifest = &self.plugin.manifest;
        let cancel = caller.query.map_or_else(Cancel::current, |env| Some(env.cancel.clone()));
        let mut fuel = Fuel::new(manifest.limits.fuel * u64::from(index_limit_factor()), cancel);
        let result = self.run(export, arguments, caller, &mut fuel);
        let result = result.and_then(|result| values::decode(manifest.exports[export].result, result));
        // Most of the interrupted calls begin again on another thread.
        if !matches!(result, Err(PluginError::Unavailable(_))) {
            self.calls.fetch_add(1, Ordering::Relaxed);
            self.fuel.fetch_add(fuel.used(), Ordering::Relaxed);
            if result.is_err() {
                self.errors.fetch_add(1, Ordering::Relaxed);
            }
        }
        result
    }

    fn run(
        &self,
        export: usize,
        arguments: &[Datum],
        caller: Caller<'_>,
        fuel: &mut Fuel,
    ) -> Result<Datum, PluginError> {
        let call = |mut instance: Box<dyn Instance>, bytes_max: usize, fuel: &mut Fuel| {
            let result = instance.call(export, arguments, fuel)?;
            if let Some(pool) = caller.pool.filter(|_| instance.memory_bytes() <= bytes_max) {
                pool.lock().push((instance, bytes_max));
            }
            Ok(result)
        };
        if let Some((instance, bytes_max)) = caller.pool.and_then(|pool| pool.lock().pop()) {
            let unspent = fuel.clone();
            let result = call(instance, bytes_max, fuel);
            if matches!(result, Ok(_) | Err(PluginError::Unavailable(_))) || result == Err(fuel.exhausted()) {
                return result;
            }
            // An error may be due to the garbage of earlier calls, so a fresh instance with all the fuel decides.
            self.fuel.fetch_add(std::mem::replace(fuel, unspent).used(), Ordering::Relaxed);
        }
        let bytes_max = self.plugin.manifest.limits.memory_bytes * u64::from(index_limit_factor());
        let memory = MemoryMeter::new(bytes_max as usize).with_budget(caller.query.map(|env| &env.memory));
        let instance = self.module()?.instantiate(memory, fuel).map_err(|error| match error {
            PluginError::Failed(message) => PluginError::Unavailable(message),
            other => other,
        })?;
        let bytes_max = instance.memory_bytes() + GROWTH_BYTES_MAX;
        call(instance, bytes_max, fuel)
    }

    /// Reads and prepares the code at first use. Errors are not kept, because they may pass.
    fn module(&self) -> Result<&dyn Module, PluginError> {
        fn unavailable(error: impl ToString) -> PluginError {
            PluginError::Unavailable(error.to_string())
        }
        if let Some(module) = self.module.get() {
            return Ok(module.as_ref());
        }
        inline_budget::before_waiting().map_err(unavailable)?;
        let _one_by_one = self.compiling.lock();
        if let Some(module) = self.module.get() {
            return Ok(module.as_ref());
        }
        let engine = self.engine.upgrade().ok_or_else(|| unavailable("the database is closed"))?;
        let code = self.plugin.code(engine.snapshot().as_ref()).map_err(unavailable)?;
        let module = self.runtime.compile(&self.plugin.manifest, &code).map_err(unavailable)?;
        Ok(self.module.get_or_init(|| module).as_ref())
    }
}
