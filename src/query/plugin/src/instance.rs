//! An instance of a module, and calls within its limits.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_exec::plugin::{Fuel, Instance, Manifest, MemoryMeter, PluginError};
use wasmi::errors::{LimiterError, MemoryError, TableError};
use wasmi::{
    Caller, Error, Extern, Func, Memory, Module, ResourceLimiter, ResumableCall, Store, TrapCode, Val,
};

use crate::module::{ALLOCATE, MEMORY};

/// Maximum fuel of a start function, which cannot be interrupted.
const START_FUEL_MAX: u64 = 10_000_000;
/// The memory that is counted for an element of a table.
const TABLE_ELEMENT_BYTES: usize = 8;
/// Maximum number of tables of a module.
const TABLES_MAX: usize = 16;

type Result<T> = std::result::Result<T, PluginError>;

pub(crate) struct WasmInstance {
    store: Store<Limiter>,
    instance: wasmi::Instance,
    manifest: Arc<Manifest>,
    memory: Memory,
    allocate: Func,
    /// The export of the last call with its position.
    last: Option<(usize, Func)>,
    parameters: Vec<Val>,
}

impl WasmInstance {
    pub(crate) fn new(
        module: &Module,
        manifest: Arc<Manifest>,
        meter: MemoryMeter,
        fuel: &mut Fuel,
    ) -> Result<Self> {
        let limiter = Limiter { meter, memory_bytes: 0, table_bytes: 0, table_growth_bytes: 0, error: None };
        let mut store = Store::new(module.engine(), limiter);
        store.limiter(|limiter| limiter);
        let imports: Vec<Extern> = module.imports().map(|_| Func::wrap(&mut store, fail).into()).collect();
        let slice = fuel.left().min(START_FUEL_MAX);
        let instance =
            with_fuel(&mut store, fuel, slice, |store| wasmi::Instance::new(store, module, &imports))?;
        let memory = instance.get_memory(&store, MEMORY).ok_or_else(|| no_export(MEMORY))?;
        let allocate = instance.get_func(&store, ALLOCATE).ok_or_else(|| no_export(ALLOCATE))?;
        Ok(Self { store, instance, manifest, memory, allocate, last: None, parameters: Vec::new() })
    }

    fn function(&mut self, export: usize) -> Result<Func> {
        if let Some((_, function)) = self.last.filter(|(last, _)| *last == export) {
            return Ok(function);
        }
        let name = &self.manifest.exports[export].name;
        let function = self.instance.get_func(&self.store, name).ok_or_else(|| no_export(name))?;
        self.last = Some((export, function));
        Ok(function)
    }

    /// Copies bytes into the memory, and appends their address and length to the parameters.
    fn push_bytes(&mut self, bytes: &[u8], fuel: &mut Fuel) -> Result<()> {
        // This also ensures that the length has 32 bits.
        self.store.data_mut().meter.reach(bytes.len())?;
        let length = Val::I32((bytes.len() as u32).cast_signed());
        let address = run(&mut self.store, self.allocate, std::slice::from_ref(&length), fuel)?;
        let start = address.i32().unwrap_or_default().cast_unsigned() as usize;
        self.memory.write(&mut self.store, start, bytes).map_err(|_| wild_address(ALLOCATE))?;
        self.parameters.extend([address, length]);
        Ok(())
    }
}

impl Instance for WasmInstance {
    fn call(&mut self, export: usize, arguments: &[Datum], fuel: &mut Fuel) -> Result<Datum> {
        let function = self.function(export)?;
        self.parameters.clear();
        for argument in arguments {
            match argument {
                Datum::String(text) => self.push_bytes(text.as_bytes(), fuel)?,
                Datum::Binary(bytes) => self.push_bytes(bytes, fuel)?,
                number => self.parameters.push(Val::F64(number.as_number().unwrap_or_default().into())),
            }
        }
        let packed = match run(&mut self.store, function, &self.parameters, fuel)? {
            Val::F64(number) => return Ok(Datum::Number(number.into())),
            other => other.i64().unwrap_or_default().cast_unsigned(),
        };
        let bytes = bytes_at(self.memory.data(&self.store), (packed >> 32) as u32, packed as u32);
        Ok(Datum::Binary(
            bytes.ok_or_else(|| wild_address(&self.manifest.exports[export].name))?.to_vec().into(),
        ))
    }

    fn memory_bytes(&self) -> usize {
        self.store.data().meter.bytes()
    }
}

/// Calls a function with one result. It gets its fuel in slices, between which it can be cancelled.
fn run(store: &mut Store<Limiter>, function: Func, parameters: &[Val], fuel: &mut Fuel) -> Result<Val> {
    let mut results = [Val::I32(0)];
    let slice = fuel.left().min(Fuel::SLICE);
    let mut state =
        with_fuel(store, fuel, slice, |store| function.call_resumable(store, parameters, &mut results))?;
    loop {
        match state {
            ResumableCall::Finished => {
                let [result] = results;
                return Ok(result);
            }
            ResumableCall::HostTrap(trap) => return Err(PluginError::Failed(trap.host_error().to_string())),
            ResumableCall::OutOfFuel(call) if call.required_fuel() > fuel.left() => {
                return Err(fuel.exhausted());
            }
            ResumableCall::OutOfFuel(call) => {
                let slice = fuel.left().min(call.required_fuel() + Fuel::SLICE);
                state = with_fuel(store, fuel, slice, |store| call.resume(store, &mut results))?;
            }
        }
    }
}

/// Runs code of the module with a slice of the fuel.
fn with_fuel<T>(
    store: &mut Store<Limiter>,
    fuel: &mut Fuel,
    slice: u64,
    work: impl FnOnce(&mut Store<Limiter>) -> std::result::Result<T, Error>,
) -> Result<T> {
    let result = store.set_fuel(slice).and_then(|()| work(store));
    fuel.spend(slice - store.get_fuel().unwrap_or_default())?;
    if let Some(error) = store.data_mut().error.take() {
        return Err(error);
    }
    result.map_err(|error| match error.as_trap_code() {
        Some(TrapCode::StackOverflow) => PluginError::stack_overflow(),
        Some(TrapCode::OutOfFuel) if slice == START_FUEL_MAX => {
            PluginError::Limit(format!("its start function needs more than {START_FUEL_MAX} units of fuel"))
        }
        Some(TrapCode::OutOfFuel) => fuel.exhausted(),
        Some(TrapCode::OutOfSystemMemory | TrapCode::GrowthOperationLimited) => {
            PluginError::Limit(error.to_string())
        }
        _ => PluginError::Failed(error.to_string()),
    })
}

/// The import `photon.fail`.
fn fail(caller: Caller<'_, Limiter>, address: u32, length: u32) -> std::result::Result<(), Error> {
    let memory = caller.get_export(MEMORY).and_then(Extern::into_memory);
    let message = memory.and_then(|memory| bytes_at(memory.data(&caller), address, length));
    Err(Error::new(String::from_utf8_lossy(message.unwrap_or(b"its message is outside of its memory"))))
}

fn bytes_at(memory: &[u8], address: u32, length: u32) -> Option<&[u8]> {
    memory.get(address as usize..)?.get(..length as usize)
}

fn wild_address(function: &str) -> PluginError {
    PluginError::Failed(format!("`{function}` has returned an address outside of its memory"))
}

fn no_export(name: &str) -> PluginError {
    PluginError::Unavailable(format!("it does not export `{name}`"))
}

/// Ends a call whose memory or tables grow too much. A module that saw `memory.grow` fail could return another result with other
/// limits.
struct Limiter {
    meter: MemoryMeter,
    memory_bytes: usize,
    table_bytes: usize,
    /// The part of `table_bytes` that the last growth has added.
    table_growth_bytes: usize,
    error: Option<PluginError>,
}

impl Limiter {
    fn check(&mut self) -> std::result::Result<bool, LimiterError> {
        let reached = self.meter.reach(self.memory_bytes.saturating_add(self.table_bytes));
        reached.map(|()| true).map_err(|error| {
            self.error = Some(error);
            LimiterError::ResourceLimiterDeniedAllocation
        })
    }
}

impl ResourceLimiter for Limiter {
    fn memory_growing(
        &mut self,
        _: usize,
        desired: usize,
        _: Option<usize>,
    ) -> std::result::Result<bool, LimiterError> {
        self.memory_bytes = desired;
        self.check()
    }

    fn table_growing(
        &mut self,
        current: usize,
        desired: usize,
        _: Option<usize>,
    ) -> std::result::Result<bool, LimiterError> {
        self.table_growth_bytes = desired.saturating_sub(current).saturating_mul(TABLE_ELEMENT_BYTES);
        self.table_bytes = self.table_bytes.saturating_add(self.table_growth_bytes);
        self.check()
    }

    fn memory_grow_failed(&mut self, error: &MemoryError) -> std::result::Result<(), LimiterError> {
        match error {
            MemoryError::OutOfSystemMemory => Err(LimiterError::ResourceLimiterDeniedAllocation),
            _ => Ok(()),
        }
    }

    fn table_grow_failed(&mut self, error: &TableError) -> std::result::Result<(), LimiterError> {
        // The instruction is repeated if its slice of fuel was too small.
        self.table_bytes -= std::mem::take(&mut self.table_growth_bytes);
        match error {
            TableError::OutOfSystemMemory => Err(LimiterError::ResourceLimiterDeniedAllocation),
            _ => Ok(()),
        }
    }

    fn instances(&self) -> usize {
        1
    }

    fn tables(&self) -> usize {
        TABLES_MAX
    }

    fn memories(&self) -> usize {
        1
    }
}
