//! JavaScript for `r.js` and for plugins, implemented with QuickJS.
//!
//! Each use of `r.js` has its own engine with limits for memory, stack and time. It has no access to the
//! machine: no files, network or modules.
//!
//! Invariants: a script makes no call or jump after it was interrupted. Its result is a valid value. It finds no
//! traces of earlier scripts.
//!
//! Does not know about: queries, tables, sessions.

mod built_ins;
mod convert;
mod engine;
mod interrupts;
mod memory;
mod plugin;

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_exec::{Script, ScriptFunction, ScriptLimits, Scripts};
use photondb_reql::ReqlError;
use rquickjs::context::EvalOptions;
use rquickjs::function::Args;
use rquickjs::{CatchResultExt, CaughtError, Coerced, Ctx, FromJs, Function, Value};

use crate::engine::Engine;

/// Name of the global variable that keeps a script's function between calls.
const FUNCTION_SLOT: &str = "__photondb_function";

/// The JavaScript engine.
#[derive(Debug, Default)]
pub struct QuickJs;

impl Scripts for QuickJs {
    fn evaluate(&self, source: &str, limits: ScriptLimits) -> Result<Script, ReqlError> {
        let sandbox = Sandbox::new(source, limits)?;
        let value = sandbox.run(|ctx, engine| {
            let mut options = EvalOptions::default();
            options.strict = false;
            let value: Value<'_> =
                ctx.eval_with_options(source, options).catch(ctx).map_err(|error| describe(&error))?;
            match value.as_function() {
                Some(function) => {
                    let kept = ctx.globals().set(FUNCTION_SLOT, function.clone());
                    kept.catch(ctx).map_err(|error| describe(&error))?;
                    Ok(None)
                }
                None => convert::to_datum(ctx, &value, engine, sandbox.limits.array_size_max).map(Some),
            }
        })?;
        Ok(match value {
            Some(datum) => Script::Value(datum),
            None => Script::Function(Arc::new(SandboxedFunction(sandbox))),
        })
    }
}

/// A function with its sandbox.
struct SandboxedFunction(Sandbox);

impl ScriptFunction for SandboxedFunction {
    fn call(&self, arguments: &[Datum]) -> Result<Datum, ReqlError> {
        let sandbox = &self.0;
        sandbox.run(|ctx, engine| {
            let fail = |error: CaughtError<'_>| describe(&error);
            let function: Function<'_> = ctx.globals().get(FUNCTION_SLOT).catch(ctx).map_err(fail)?;
            let mut converted = Args::new(ctx.clone(), arguments.len());
            for argument in arguments {
                converted.push_arg(convert::from_datum(ctx, argument)?).catch(ctx).map_err(fail)?;
            }
            let value: Value<'_> = function.call_arg(converted).catch(ctx).map_err(fail)?;
            convert::to_datum(ctx, &value, engine, sandbox.limits.array_size_max)
        })
    }
}

/// A script with its engine.
struct Sandbox {
    /// Present until the sandbox is dropped.
    engine: Option<Engine>,
    source: String,
    limits: ScriptLimits,
}

impl Sandbox {
    fn new(source: &str, limits: ScriptLimits) -> Result<Self, ReqlError> {
        let engine = Engine::take().map_err(|error| unavailable(&error))?;
        Ok(Self { engine: Some(engine), source: source.to_owned(), limits })
    }

    /// Runs `work` within the time limit.
    fn run<T>(&self, work: impl FnOnce(&Ctx<'_>, &Engine) -> Result<T, ReqlError>) -> Result<T, ReqlError> {
        let engine = self.engine.as_ref().ok_or_else(|| unavailable(&rquickjs::Error::Unknown))?;
        let timeout = self.limits.timeout;
        engine.run(timeout, &self.limits.cancel, |ctx| {
            let result = work(ctx, engine);
            if engine.has_timed_out() {
                return Err(ReqlError::logic(format!(
                    "JavaScript query `{}` timed out after {}.{:03} seconds.",
                    self.source,
                    timeout.as_secs(),
                    timeout.subsec_millis()
                )));
            }
            if engine.is_interrupted() { Err(interrupted()) } else { result }
        })
    }
}

/// Converts an error of a script to RethinkDB's text.
fn describe(error: &CaughtError<'_>) -> ReqlError {
    ReqlError::logic(match error {
        CaughtError::Exception(exception) => {
            let message = exception.message().unwrap_or_default();
            let name: String = exception.as_object().get("name").unwrap_or_else(|_| "Error".to_owned());
            // RethinkDB has an older version of QuickJS, with other messages.
            match message.strip_suffix(" is not defined") {
                Some(variable) if name == "ReferenceError" => {
                    format!("{name}: '{variable}' is not defined")
                }
                _ if message == "Maximum call stack size exceeded" => {
                    "InternalError: stack overflow".to_owned()
                }
                _ => format!("{name}: {message}"),
            }
        }
        // As JavaScript prints the value.
        CaughtError::Value(value) => match Coerced::<String>::from_js(value.ctx(), value.clone()) {
            Ok(text) => text.0,
            Err(_) => "The script threw a value that cannot be printed.".to_owned(),
        },
        CaughtError::Error(error) => error.to_string(),
    })
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        // After a panic, values of the script may still exist.
        if let Some(engine) = self.engine.take()
            && !std::thread::panicking()
        {
            engine.give_back();
        }
    }
}

fn interrupted() -> ReqlError {
    ReqlError::logic("InternalError: interrupted")
}

fn unavailable(error: &rquickjs::Error) -> ReqlError {
    ReqlError::resource_limit(format!("Cannot start a script: {error}."))
}

#[cfg(test)]
mod tests {
    use std::thread;
    use std::time::{Duration, Instant};

    use photondb_base::Cancel;

    use super::*;

    fn limits(timeout_ms: u64) -> ScriptLimits {
        let timeout = Duration::from_millis(timeout_ms);
        ScriptLimits { timeout, array_size_max: 1000, cancel: Cancel::default() }
    }

    fn value(source: &str) -> Datum {
        match QuickJs.evaluate(source, limits(5000)) {
            Ok(Script::Value(datum)) => datum,
            Ok(Script::Function(_)) => panic!("{source} gave a function"),
            Err(error) => panic!("{source}: {}", error.message),
        }
    }

    fn error(source: &str) -> String {
        match QuickJs.evaluate(source, limits(200)) {
            Ok(_) => panic!("{source} did not fail"),
            Err(error) => error.message,
        }
    }

    #[test]
    fn results_keep_their_values() {
        assert_eq!(value("1 + 1; 2 + 2"), Datum::Number(4.0));
        assert_eq!(value("'a' + null"), Datum::from("anull"));
        assert_eq!(value("[1, [true, null]]").print(), "[\n\t1,\n\t[\n\t\ttrue,\n\t\tnull\n\t]\n]");
        assert_eq!(value("({b: 1, a: {}})").get("b"), Some(Datum::Number(1.0)));
        assert!(value("new Date(0)").is_time());
    }

    #[test]
    fn functions_convert_arguments_and_results() {
        let Ok(Script::Function(add)) = QuickJs.evaluate("(function(a, b) { return a + b; })", limits(5000))
        else {
            panic!("no function")
        };
        assert_eq!(add.call(&[Datum::Number(1.0), Datum::Number(2.0)]).ok(), Some(Datum::Number(3.0)));
        assert_eq!(add.call(&[Datum::from("a"), Datum::from("b")]).ok(), Some(Datum::from("ab")));
    }

    #[test]
    fn limits_of_scripts_are_enforced() {
        assert_eq!(error("for (;;) {}"), "JavaScript query `for (;;) {}` timed out after 0.200 seconds.");
        assert!(error("(function f() { return f(); })()").contains("stack"));
        let growing =
            QuickJs.evaluate("var a = []; for (;;) a.push(new Array(10000).fill(1))", limits(60_000));
        assert!(growing.is_err_and(|error| error.message.contains("out of memory")));
        assert_eq!(error("undefined"), "Cannot convert javascript `undefined` to ql::datum_t.");
        assert_eq!(error("function() { return 1; }"), "SyntaxError: function name expected");
        assert_eq!(error("0 / 0"), "Number return value is not finite.");
        assert_eq!(
            error("var a = []; a.push(a); a"),
            "Recursion limit exceeded in js_to_json (circular reference?)."
        );
    }

    #[test]
    fn scripts_are_isolated() {
        let traces = "Array.prototype.left = 1; var left = 2; Math.max = null; delete Object.keys; left";
        for _ in 0..20 {
            assert_eq!(value(traces), Datum::Number(2.0));
            assert!(error("left").contains("not defined"));
            assert_eq!(
                value("[].left === undefined && Math.max(1, 2) + Object.keys({a: 1}).length"),
                3.into()
            );
        }
    }

    #[test]
    fn a_script_can_replace_the_functions_of_the_server() {
        for _ in 0..50 {
            assert_eq!(value("Math.random(); Math.random = () => 2; Math.random()"), 2.into());
        }
    }

    #[test]
    fn random_numbers_differ() {
        let numbers = (0..20).map(|_| value("Math.random()").as_number().map(f64::to_bits));
        assert_eq!(numbers.collect::<std::collections::HashSet<_>>().len(), 20);
    }

    #[test]
    fn a_function_is_called_by_several_threads() {
        let Ok(Script::Function(add)) = QuickJs.evaluate("(function(a) { return a + 1; })", limits(5000))
        else {
            panic!("no function")
        };
        thread::scope(|scope| {
            for number in 0..4 {
                let add = &add;
                scope.spawn(move || {
                    for _ in 0..100 {
                        assert_eq!(add.call(&[number.into()]).ok(), Some(Datum::from(number + 1)));
                    }
                });
            }
        });
    }

    #[test]
    fn scripts_cannot_fake_or_catch_a_timeout() {
        assert_eq!(error("throw new Error('interrupted')"), "Error: interrupted");
        assert_eq!(error("throw 'interrupted'"), "interrupted");
        // A script cannot catch the timeout.
        assert!(error("for (;;) { try { for (;;) {} } catch (e) {} }").contains("timed out"));
    }

    #[test]
    fn built_in_functions_cannot_outlast_or_discard_a_timeout() {
        let values = "const huge = Array(4e9), text = 'a'.repeat(1e6), pattern = text.slice(5e5) + 'b', spin = () => { for (;;); };";
        for script in include_str!("../tests/data/endless.txt").lines() {
            let error = QuickJs.evaluate(&format!("{values} {script}"), limits(20)).err().expect(script);
            assert!(error.message.contains("timed out"), "{script}: {}", error.message);
        }
    }

    #[test]
    fn a_function_has_the_same_limits_after_a_timeout() {
        let source = "bytes => { while (!bytes); return new ArrayBuffer(bytes).byteLength }";
        let Ok(Script::Function(allocate)) = QuickJs.evaluate(source, limits(20)) else {
            panic!("no function")
        };
        let call = |bytes: f64| allocate.call(&[Datum::Number(bytes)]).map_err(|error| error.message);
        assert!(call(0.0).is_err_and(|message| message.contains("timed out")));
        assert_eq!(call(1e6), Ok(Datum::Number(1e6)));
        assert!(call(1e8).is_err_and(|message| message.contains("out of memory")));
    }

    #[test]
    fn an_async_function_without_memory_is_ended() {
        let fill = "for (let bytes = 2 ** 26; bytes >= 1; bytes /= 2) try { list = [list, new ArrayBuffer(bytes)] } catch {}";
        let script = format!(
            "let list; (async () => {{ {fill} try {{ for (;;) list = {{list}} }} catch {{}} for (;;); }})()"
        );
        assert!(error(&script).contains("timed out"));
    }

    #[test]
    fn results_cannot_be_much_larger_than_the_memory_of_their_script() {
        assert!(error("Array(4e9)").starts_with("Array over size limit"));
        let repeated = QuickJs.evaluate("Array(1000).fill('a'.repeat(1e7))", limits(60_000));
        assert!(repeated.is_err_and(|error| error.message.contains("is larger than")));
    }

    #[test]
    fn results_respect_the_limits_of_values() {
        let nested = |depth: usize| format!("var a = 1; for (var i = 0; i < {depth}; i++) a = [a]; a");
        assert!(value(&nested(499)).as_array().is_some());
        assert!(error(&nested(600)).contains("Recursion limit"));
        assert!(value(&format!("{}1{}", "[".repeat(450), "]".repeat(450))).as_array().is_some());
        assert!(value("new Array(1000).fill(0)").as_array().is_some());
        assert!(error("[new Array(1001).fill(0)]").starts_with("Array over size limit `1000`."));
        assert!(error("({$reql_type$: 'nonsense'})").contains("nonsense"));
        assert!(value("({$reql_type$: 'TIME', epoch_time: 1, timezone: '+00:00'})").is_time());
    }

    #[test]
    fn scripts_run_on_threads_with_small_stacks() {
        let recursion = || error("(function f() { return f(); })()");
        let thread = thread::Builder::new().stack_size(256 * 1024).spawn(recursion).expect("starts");
        assert!(thread.join().expect("does not overflow").contains("stack"));
    }

    #[test]
    fn cancelled_queries_end_their_scripts() {
        let limits = limits(60_000);
        let cancel = limits.cancel.clone();
        let started = Instant::now();
        thread::scope(|scope| {
            let script = scope.spawn(|| QuickJs.evaluate("for (;;) {}", limits).is_err());
            thread::sleep(Duration::from_millis(50));
            cancel.cancel();
            assert!(script.join().is_ok_and(|failed| failed));
        });
        assert!(started.elapsed() < Duration::from_secs(20));
    }
}
