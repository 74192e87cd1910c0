//! The functions and operators for SQL/JSON paths.

mod evaluation;
mod syntax;

use std::cell::RefCell;
use std::rc::Rc;

use photondb_sql_value::budget::hold;
use photondb_sql_value::{Error, Json, Kind, Result, SqlState, Value};

use self::evaluation::{Evaluation, is_about_data};
use self::syntax::Path;
use crate::call::Call;
use crate::function::{Function, scalar, set};
use crate::limits::holding;
use crate::types::{BOOL, JSONB, TypePattern, exact};

const OPERANDS: &[TypePattern] = &[JSONB, exact(Kind::Jsonpath)];
/// The document, the path, its variables, and whether errors about the document are suppressed.
const PARAMETERS: &[TypePattern] = &[JSONB, exact(Kind::Jsonpath), JSONB, BOOL];

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("@?", OPERANDS, BOOL, |call| exists(call, true)),
    scalar("@@", OPERANDS, BOOL, |call| matches(call, true)),
    scalar("jsonb_path_exists", PARAMETERS, BOOL, |call| exists(call, is_silent(call)?)).optional(2),
    scalar("jsonb_path_match", PARAMETERS, BOOL, |call| matches(call, is_silent(call)?)).optional(2),
    set("jsonb_path_query", PARAMETERS, JSONB, |call| {
        // The items share their parts with the document, so only their number counts.
        let items = query(call)?;
        let memory = hold(size_of_val(&items[..]))?;
        holding(memory, items.into_iter().map(Value::Jsonb))
    })
    .optional(2),
    scalar("jsonb_path_query_array", PARAMETERS, JSONB, |call| {
        super::checked(Json::Array(query(call)?.into()))
    })
    .optional(2),
    scalar("jsonb_path_query_first", PARAMETERS, JSONB, |call| {
        Ok(query(call)?.into_iter().next().map_or(Value::Null, Value::Jsonb))
    })
    .optional(2),
];

thread_local! {
    /// The last short path, since most statements have one for all rows.
    static LAST: RefCell<Option<(String, Rc<Path>)>> = const { RefCell::new(None) };
}

const CACHED_BYTES_MAX: usize = 4 << 10;

/// Fails unless a text is a path.
pub fn check_json_path(text: &str) -> Result<()> {
    parsed(text).map(drop)
}

fn parsed(text: &str) -> Result<Rc<Path>> {
    LAST.with_borrow_mut(|last| {
        if let Some((_, path)) = last.as_ref().filter(|(known, _)| known == text) {
            return Ok(Rc::clone(path));
        }
        let path = Rc::new(Path::parse(text)?);
        *last = (text.len() <= CACHED_BYTES_MAX).then(|| (text.to_owned(), Rc::clone(&path)));
        Ok(path)
    })
}

fn is_silent(call: &Call<'_>) -> Result<bool> {
    Ok(call.optional(3, Call::bool)?.unwrap_or(false))
}

/// The items of the path, and whether a suppressed error has ended them.
fn items(call: &Call<'_>, is_silent: bool, needs_all: bool) -> Result<(Vec<Json>, bool)> {
    let path = parsed(call.text(1)?)?;
    let variables = call.optional(2, Call::jsonb)?;
    if variables.is_some_and(|variables| !matches!(variables, Json::Object(_))) {
        return Err(Error::invalid_parameter("\"vars\" argument is not an object"));
    }
    let evaluation = Evaluation::new(&path, call.jsonb(0)?, variables, call.environment);
    let mut items = Vec::new();
    match evaluation.collect(&path.root, &mut items) {
        Err(error) if !is_about_data(&error) => Err(error),
        // A lax search for any item ends at the first one.
        Err(_) if !needs_all && !path.is_strict && !items.is_empty() => Ok((items, false)),
        Err(error) if !is_silent => Err(error),
        result => Ok((items, result.is_err())),
    }
}

fn query(call: &Call<'_>) -> Result<Vec<Json>> {
    Ok(items(call, is_silent(call)?, true)?.0)
}

fn exists(call: &Call<'_>, is_silent: bool) -> Result<Value> {
    let (items, has_failed) = items(call, is_silent, false)?;
    Ok(if has_failed { Value::Null } else { Value::Bool(!items.is_empty()) })
}

fn matches(call: &Call<'_>, is_silent: bool) -> Result<Value> {
    match &items(call, is_silent, true)?.0[..] {
        [Json::Bool(is_true)] => Ok(Value::Bool(*is_true)),
        [Json::Null] => Ok(Value::Null),
        _ if is_silent => Ok(Value::Null),
        _ => Err(Error::new(SqlState::SINGLETON_SQL_JSON_ITEM_REQUIRED, "single boolean result is expected")),
    }
}
