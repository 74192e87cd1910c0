//! Built-in functions, which queries name as `r.js('builtin:trim')`. All of them are deterministic.

mod json_texts;
mod numbers;
mod strings;
mod times;

use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_datum::{Datum, Text};
use photondb_reql::{Arity, Ast, Determinism, TermId, TermType};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::function::{Function, NativeFunction};
use crate::value;

/// It only receives as many arguments as its arity allows.
type Body = fn(&Environment, &[Datum]) -> Result<Datum>;

#[derive(Clone, Copy)]
struct Builtin {
    name: &'static str,
    arity: Arity,
    body: Body,
}

const ON_NUMBERS: &[Builtin] = &[
    Builtin { name: "pow", arity: Arity::exactly(2), body: numbers::pow },
    Builtin { name: "sqrt", arity: Arity::exactly(1), body: numbers::sqrt },
    Builtin { name: "root", arity: Arity::exactly(2), body: numbers::root },
];

const ON_STRINGS: &[Builtin] = &[
    Builtin { name: "trim", arity: Arity::between(1, 2), body: strings::trim },
    Builtin { name: "trimStart", arity: Arity::between(1, 2), body: strings::trim_start },
    Builtin { name: "trimEnd", arity: Arity::between(1, 2), body: strings::trim_end },
    Builtin { name: "replace", arity: Arity::between(3, 4), body: strings::replace },
    Builtin { name: "replaceMatches", arity: Arity::between(3, 4), body: strings::replace_matches },
];

/// Their third argument is a time zone.
const ON_TIMES: &[Builtin] = &[
    Builtin { name: "formatTime", arity: Arity::between(2, 3), body: times::format },
    Builtin { name: "parseTime", arity: Arity::between(2, 3), body: times::parse },
];

const ON_JSON_COLUMNS: &[Builtin] = &[
    Builtin { name: "jsonText", arity: Arity::exactly(1), body: json_texts::read },
    Builtin { name: "withJsonText", arity: Arity::exactly(2), body: json_texts::attach },
    Builtin { name: "writtenDigits", arity: Arity::exactly(1), body: json_texts::digits },
    Builtin { name: "withWrittenDigits", arity: Arity::exactly(2), body: json_texts::attach_digits },
];

pub(super) fn function(name: &str, site: TermId) -> Result<Arc<Function>> {
    Ok(Arc::new(Function::native(Arc::new(find(name)?), site)))
}

fn find(name: &str) -> Result<Builtin> {
    let all = || ON_NUMBERS.iter().chain(ON_STRINGS).chain(ON_TIMES).chain(ON_JSON_COLUMNS);
    all().find(|builtin| builtin.name == name).copied().ok_or_else(|| {
        let names = all().map(|builtin| builtin.name).collect::<Vec<_>>().join(", ");
        EvalError::logic(format!("There is no built-in function `{name:.60}`.  There are: {names}."))
    })
}

/// Whether all arguments of a function are numbers.
pub(crate) fn takes_numbers(name: &str) -> bool {
    ON_NUMBERS.iter().any(|builtin| builtin.name == name)
}

/// Whether the third argument of a function is a time zone.
pub(super) fn takes_zone(name: &str) -> bool {
    ON_TIMES.iter().any(|builtin| builtin.name == name)
}

/// Checks the calls in a function that a table will store. An index would silently leave out the rows for which they fail.
pub(super) fn check_stored(function: &Ast) -> Result<()> {
    for (id, _) in function.terms() {
        let Some(name) = function.builtin_call(id) else { continue };
        let builtin = find(name)?;

        // Equal values can have different texts, and an index or a view would not notice that change.
        if ON_JSON_COLUMNS.iter().any(|other| other.name == name) {
            return Err(EvalError::logic(format!("A table cannot store a function that calls `{name}`.")));
        }

        if let Some(call) = function.parent(id)
            && let (TermType::Funcall, [_, arguments @ ..]) = (function.term_type(call), function.args(call))
            && arguments.iter().all(|argument| function.term_type(*argument) != TermType::Args)
        {
            builtin.check_arity(arguments.len())?;
        }
    }
    Ok(())
}

impl Builtin {
    fn check_arity(&self, found: usize) -> Result<()> {
        let Self { name, arity, .. } = self;
        if arity.contains(found) {
            return Ok(());
        }
        Err(EvalError::logic(format!("`{name}` expected {arity} but found {found}.")))
    }
}

impl NativeFunction for Builtin {
    fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        self.check_arity(arguments.len())?;
        env.check_cancelled()?;
        (self.body)(env, arguments)
    }

    fn determinism(&self) -> Determinism {
        Determinism::ALWAYS
    }
}

/// An argument that must be a string, and will be read character by character.
fn text(argument: &Datum) -> Result<Text> {
    let text = value::text(argument)?;
    inline_budget::before_steps(text.len() / 32)?;
    Ok(text)
}
