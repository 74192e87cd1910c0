//! Control terms: `branch`, `default`, `do`, `error`, `forEach`, and `asc` and `desc`.

use photondb_datum::{Array, Datum, ObjectBuilder, Text};
use photondb_plan::{Capture, FunctionTemplate, Operation};
use photondb_reql::ErrorKind;
use smallvec::SmallVec;

use crate::error::{EvalError, Result};
use crate::evaluate::{self, Invocation};
use crate::frame::{Frame, OwnVariable};
use crate::function::{Shortcut, check_arity, is_true};
use crate::terms::grouping;
use crate::value::{Kind, Value, wrong_type};

pub(crate) fn branch(call: &Invocation<'_>) -> Result<Value> {
    let count = call.count();
    if count.is_multiple_of(2) {
        return Err(EvalError::logic("Cannot call `branch` term with an even number of arguments."));
    }
    for test in (0..count - 1).step_by(2) {
        if is_true(&call.datum(test)?) {
            return call.value(test + 1);
        }
    }
    call.value(count - 1)
}

pub(crate) fn default(call: &Invocation<'_>) -> Result<Value> {
    let original = match call.value(0) {
        Ok(value) if value.as_datum().is_some_and(Datum::is_null) => Ok(value),
        Err(error) if error.is_absent() => Err(error),
        other => return other,
    };
    let fallback = call.value(1).and_then(|fallback| match fallback.kind {
        Kind::Function(function) => {
            let message = match &original {
                Ok(_) => Datum::Null,
                Err(error) => Datum::String(Text::from(error.message())),
            };
            function.call(call.env, &[message])
        }
        kind => Ok(Value::new(kind, fallback.site)),
    });
    match fallback {
        Err(error) if error.is_empty() => original,
        fallback => fallback,
    }
}

/// `do`. In the protocol, the function is the first argument, but the first value may be grouped.
pub(crate) fn funcall(call: &Invocation<'_>) -> Result<Value> {
    if let Operation::Function(template) = &call.expression(0)?.operation
        && call.first.is_none()
        && !call.call.arguments.get(1).is_some_and(|first| first.grouped)
    {
        return call_at_once(call, template);
    }
    let function = call.function(0, Shortcut::Constant)?;
    if call.count() == 1 {
        return function.call(call.env, &[]);
    }
    let first = call.value(1)?;
    let mut arguments = Vec::with_capacity(call.count() - 1);
    arguments.push(Datum::Null);
    for position in 2..call.count() {
        arguments.push(call.value(position)?.into_datum()?);
    }
    let mut call_with = |first: Value| {
        if let Some(argument) = arguments.first_mut() {
            *argument = first.into_datum()?;
        }
        function.call(call.env, &arguments)
    };
    if !call.expression(1)?.grouped {
        return call_with(first);
    }
    match grouping::each_group(call, first, |group| call_with(group)?.into_datum())? {
        Ok(answer) => Ok(answer),
        Err(first) => call_with(first),
    }
}

/// Calls a function literal. This is its only call, so it owns its variables.
fn call_at_once(call: &Invocation<'_>, template: &FunctionTemplate) -> Result<Value> {
    let mut arguments: SmallVec<[OwnVariable; 2]> = SmallVec::new();
    if call.count() > 1 {
        let first = call.value(1)?;
        let mut others: SmallVec<[Datum; 2]> = SmallVec::new();
        for position in 2..call.count() {
            others.push(call.value(position)?.into_datum()?);
        }
        arguments.push(OwnVariable::new(first.into_datum()?));
        arguments.extend(others.into_iter().map(OwnVariable::new));
    }
    check_arity(template, arguments.len())?;
    let capture = |capture: &Capture| OwnVariable::new(call.frame.read(capture.slot, capture.is_last_use));
    let captures: SmallVec<[OwnVariable; 4]> = template.captures.iter().map(capture).collect();
    let result = evaluate::value(call.env, &template.body, Frame::own(&captures, &arguments))?;

    // The call has counted its texts only until here.
    let built_bytes = arguments.first().map_or(0, OwnVariable::built_text_bytes);
    drop(arguments);
    match result.kind {
        Kind::Datum(Datum::String(text)) if built_bytes > 0 => {
            let new_bytes = built_bytes.min(text.len());
            Ok(Value { site: result.site, ..call.answer_built_text(text, new_bytes)? })
        }
        _ => Ok(result),
    }
}

pub(crate) fn error(call: &Invocation<'_>) -> Result<Value> {
    if call.count() == 0 {
        return Err(EvalError::empty());
    }
    let message = call.value(0)?.into_text()?;
    Err(EvalError::new(ErrorKind::User, message.as_str()))
}

/// The array whose elements become arguments of the surrounding term.
pub(crate) fn args(call: &Invocation<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let site = value.site;
    match value.into_datum()? {
        items @ Datum::Array(_) => Ok(Value::datum(items, site)),
        other => Err(wrong_type("ARRAY", &other)),
    }
}

const NO_WRITE: &str = "FOR_EACH expects one or more basic write queries.";

pub(crate) fn for_each(call: &Invocation<'_>) -> Result<Value> {
    let rows = call.sequence(0)?;
    let function = call.function(1, Shortcut::Constant)?;
    let mut summary = ObjectBuilder::new();
    rows.for_each(call.env, &mut |row| {
        let value = function.call(call.env, &[row])?;
        let site = value.site;
        let written = value.into_datum().map_err(|error| error.reworded(NO_WRITE))?;
        let added = match &written {
            Datum::Array(parts) => parts.iter().try_for_each(|part| add_summary(call, &mut summary, &part)),
            Datum::Object(_) => add_summary(call, &mut summary, &written),
            other => Err(wrong_type("ARRAY", other)),
        };
        added.map_err(|error| error.reworded(format!("{NO_WRITE}  {}", error.message())).at(site))
    })?;
    call.answer(Datum::Object(summary.build()))
}

/// Adds the summary of a write to the total: numbers are added, arrays are concatenated, and of two
/// texts the first one is kept.
fn add_summary(call: &Invocation<'_>, whole: &mut ObjectBuilder, part: &Datum) -> Result<()> {
    let Datum::Object(part) = part else { return Err(wrong_type("OBJECT", part)) };
    for (name, value) in part.iter() {
        let sum = match (whole.remove(&name), value) {
            (None, value) => value,
            (Some(Datum::Number(a)), Datum::Number(b)) => Datum::Number(a + b),
            (Some(Datum::Array(a)), Datum::Array(b)) => appended(call, whole, a, &b)?,
            (Some(old @ Datum::String(_)), Datum::String(_)) => old,
            (Some(old), new) => {
                return Err(EvalError::logic(format!(
                    "Cannot merge statistics `{}` (type {}) and `{}` (type {}).",
                    old.print_truncated(),
                    old.type_name(),
                    new.print_truncated(),
                    new.type_name()
                )));
            }
        };
        whole.insert(name, sum);
    }
    Ok(())
}

/// Concatenates two arrays, up to the array limit. The summary contains a warning if elements are
/// missing.
fn appended(call: &Invocation<'_>, whole: &mut ObjectBuilder, left: Array, right: &Array) -> Result<Datum> {
    let max = call.env.options.array_size_max;
    let mut items = left.into_vec();
    if items.len() + right.len() > max {
        let warning = Datum::from(format!("Too many changes, array truncated to {max}."));
        let mut warnings = match whole.remove("warnings") {
            Some(Datum::Array(warnings)) => warnings.into_vec(),
            _ => Vec::new(),
        };
        if !warnings.contains(&warning) {
            warnings.push(warning);
        }
        whole.insert(Text::from_static("warnings"), Datum::from(warnings));
    }
    let room = max.saturating_sub(items.len());
    items.extend(right.iter().take(room));
    items.truncate(max);
    call.env.array(items)
}

/// `asc` and `desc` return their argument. Sorting terms examine the expression instead.
pub(crate) fn direction(call: &Invocation<'_>) -> Result<Value> {
    call.value(0)
}

pub(crate) fn minval(call: &Invocation<'_>) -> Result<Value> {
    call.answer(Datum::MinVal)
}

pub(crate) fn maxval(call: &Invocation<'_>) -> Result<Value> {
    call.answer(Datum::MaxVal)
}
