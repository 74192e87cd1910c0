//! Translating a module, and comparing it with its manifest.

use std::sync::Arc;

use photondb_exec::plugin::{
    Export, Fuel, Instance, Manifest, MemoryMeter, Module, PluginError, Runtime, ValueType,
};
use wasmi::{CompilationMode, Config, Engine, ExternType, FuncType, ValType};

use crate::instance::WasmInstance;

pub(crate) const MEMORY: &str = "memory";
pub(crate) const ALLOCATE: &str = "photon_alloc";
/// The module and the name of the only import.
const FAIL: (&str, &str) = ("photon", "fail");
/// Maximum number of nested calls.
const CALL_DEPTH_MAX: usize = 4096;
/// Number of stacks that a module keeps for later calls.
const IDLE_STACKS_MAX: usize = 16;

/// The runtime for WebAssembly modules.
#[derive(Debug, Default)]
pub struct WebAssembly;

impl Runtime for WebAssembly {
    fn compile(&self, manifest: &Arc<Manifest>, code: &[u8]) -> Result<Box<dyn Module>, PluginError> {
        let mut config = Config::default();
        // With lazy translation, the first caller would pay fuel for it.
        config.compilation_mode(CompilationMode::Eager).consume_fuel(true);
        config.wasm_multi_memory(false).ignore_custom_sections(true);
        config.set_max_recursion_depth(CALL_DEPTH_MAX).set_max_cached_stacks(IDLE_STACKS_MAX);
        // An engine never frees translated functions, so each module has its own.
        let module = wasmi::Module::new(&Engine::new(&config), code)
            .map_err(|error| PluginError::Failed(format!("it is not a valid WebAssembly module: {error}")))?;
        check_interface(&module, manifest).map_err(PluginError::Failed)?;
        Ok(Box::new(WasmModule { module, manifest: Arc::clone(manifest) }))
    }
}

struct WasmModule {
    module: wasmi::Module,
    manifest: Arc<Manifest>,
}

impl Module for WasmModule {
    fn instantiate(&self, memory: MemoryMeter, fuel: &mut Fuel) -> Result<Box<dyn Instance>, PluginError> {
        Ok(Box::new(WasmInstance::new(&self.module, Arc::clone(&self.manifest), memory, fuel)?))
    }
}

fn check_interface(module: &wasmi::Module, manifest: &Manifest) -> Result<(), String> {
    let fail = FuncType::new([ValType::I32; 2], []);
    for import in module.imports() {
        if (import.module(), import.name()) != FAIL || import.ty().func() != Some(&fail) {
            return Err(format!(
                "it imports `{}.{}`, but the only import is `photon.fail(i32, i32)`",
                import.module(),
                import.name()
            ));
        }
    }
    if !matches!(module.get_export(MEMORY), Some(ExternType::Memory(_))) {
        return Err(format!("it must export its memory as `{MEMORY}`"));
    }
    check_function(module, ALLOCATE, &FuncType::new([ValType::I32], [ValType::I32]))?;
    manifest.exports.iter().try_for_each(|export| check_function(module, &export.name, &signature(export)))
}

fn signature(export: &Export) -> FuncType {
    let lower = |kind: &ValueType| {
        if *kind == ValueType::Number { vec![ValType::F64] } else { vec![ValType::I32; 2] }
    };
    let result = if export.result == ValueType::Number { ValType::F64 } else { ValType::I64 };
    FuncType::new(export.parameters.iter().flat_map(lower).collect::<Vec<_>>(), [result])
}

fn check_function(module: &wasmi::Module, name: &str, expected: &FuncType) -> Result<(), String> {
    if matches!(module.get_export(name), Some(ExternType::Func(found)) if found == *expected) {
        return Ok(());
    }
    let list = |types: &[ValType]| {
        types.iter().map(|kind| format!("{kind:?}").to_lowercase()).collect::<Vec<_>>().join(", ")
    };
    Err(format!(
        "it must export the function `{name}({}) -> {}`",
        list(expected.params()),
        list(expected.results())
    ))
}
