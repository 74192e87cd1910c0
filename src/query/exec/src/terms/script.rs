//! `r.js`

use std::sync::Arc;
use std::time::Duration;

use photondb_datum::Datum;
use photondb_plan::Operation;
use photondb_reql::{ReqlError, TermType, builtin_name, is_plugin_reference};

use crate::encoding::Encoder;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::{Function, NativeFunction};
use crate::plugin;
use crate::request::{Script, ScriptFunction, ScriptLimits};
use crate::terms::builtin;
use crate::value::{Kind, Value};

/// Default of the option `timeout` in seconds, as in RethinkDB.
const TIMEOUT_DEFAULT_SECONDS: f64 = 5.0;
/// Maximum of the option `timeout` in seconds; larger values are reduced to it.
const TIMEOUT_SECONDS_MAX: f64 = 30.0 * 24.0 * 3600.0;

pub(crate) fn javascript(call: &Invocation<'_>) -> Result<Value> {
    if let Operation::Constant(Datum::String(source)) = &call.expression(0)?.operation
        && is_plugin_reference(source)
    {
        if !call.call.options.is_empty() {
            return Err(EvalError::logic("A plugin has no `timeout`.  Its manifest limits its fuel."));
        }
        return Ok(Value::new(Kind::Function(plugin::function(call.env, source, call.site)?), call.site));
    }
    if let Operation::Constant(Datum::String(source)) = &call.expression(0)?.operation
        && let Some(name) = builtin_name(source)
    {
        return Ok(Value::new(Kind::Function(builtin::function(name, call.site)?), call.site));
    }

    let seconds = match call.option("timeout")? {
        Some(value) => value.into_number()?,
        None => TIMEOUT_DEFAULT_SECONDS,
    };
    if seconds < 0.0 {
        return Err(EvalError::logic(format!("The timeout of a script cannot be negative (got {seconds}).")));
    }
    let source = call.value(0)?.into_text()?;
    let env = call.env;
    let limits = ScriptLimits {
        timeout: Duration::from_secs_f64(seconds.min(TIMEOUT_SECONDS_MAX)),
        array_size_max: env.options.array_size_max,
        cancel: env.cancel.clone(),
    };
    match env.query()?.services.scripts.evaluate(&source, limits).map_err(|error| failure(env, error))? {
        Script::Value(datum) => call.answer_new(datum),
        Script::Function(function) => {
            let function = Function::native(Arc::new(Scripted(function)), call.site);
            Ok(Value::new(Kind::Function(Arc::new(function)), call.site))
        }
    }
}

/// The error of a script. If the query was cancelled, it is the query's error.
fn failure(env: &Environment, error: ReqlError) -> EvalError {
    env.check_cancelled().err().unwrap_or_else(|| error.into())
}

struct Scripted(Arc<dyn ScriptFunction>);

impl NativeFunction for Scripted {
    fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        self.0.call(arguments).map_err(|error| failure(env, error))
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.obstacle(TermType::Javascript.info().method)
    }
}
