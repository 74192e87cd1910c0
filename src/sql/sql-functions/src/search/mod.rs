//! Text search: the functions and operators of `tsvector` and `tsquery`.

mod covers;
pub(crate) mod headline;
pub(crate) mod json;
pub(crate) mod queries;
pub(crate) mod ranking;
pub(crate) mod vectors;

use std::fmt::Display;

use photondb_sql_value::search::{self, Configuration, SearchError, search_error};
use photondb_sql_value::{Environment, Kind, Result, Value};

use crate::call::{Call, wrong_type};
use crate::limits::limited;
use crate::types::{TypePattern, exact};

const TSVECTOR: TypePattern = exact(Kind::Tsvector);
const TSQUERY: TypePattern = exact(Kind::Tsquery);
const REGCONFIG: TypePattern = exact(Kind::Regconfig);

/// The configuration that a call names first, or else that of its session, and the call with its other arguments.
fn configured<'a>(call: &Call<'a>) -> Result<(Configuration, Call<'a>)> {
    if !call.type_at(0)?.is(Kind::Regconfig) {
        return Ok((default_configuration(call.environment)?, *call));
    }
    let rest = Call { arguments: &call.arguments[1..], types: &call.types[1..], ..*call };
    Ok((search::configuration(call.text(0)?)?, rest))
}

fn default_configuration(environment: &dyn Environment) -> Result<Configuration> {
    let name = environment.system_function("current_setting", &["default_text_search_config".into()])?;
    search::configuration(name.as_text().ok_or_else(wrong_type)?)
}

/// A vector or a query as the result of a call. Errors quote its first argument.
fn result(call: &Call<'_>, value: Result<impl Display, SearchError>) -> Result<Value> {
    let to_error = |error| search_error(error, call.result.kind, call.text(0).unwrap_or_default());
    limited(value.map_err(to_error)?.to_string())
}
