//! The option `includeInitial: {since}`, with which a feed reads the change log.

use photondb_datum::Datum;
use photondb_plan::feed::{Since, Squash};
use photondb_reql::ReqlError;
use photondb_table::ChangePosition;

use crate::environment::Environment;
use crate::error::{EvalError, Result};

/// Reads the value of `includeInitial`. `None` if it does not ask for the log.
pub(crate) fn parse(env: &Environment, option: &Datum, squash: Squash) -> Result<Option<Since>> {
    let Some(since) = option.get("since") else { return Ok(None) };
    if env.query()?.is_restricted() {
        let message = "The change log is closed to restricted users, because rules do not apply to the past.";
        return Err(ReqlError::permission(message).into());
    }
    if option.as_object().is_some_and(|fields| fields.len() > 1) {
        return Err(EvalError::logic("`includeInitial` has no other field beside `since`."));
    }
    if squash != Squash::Off {
        return Err(EvalError::logic("Cannot use `squash` with `since`, which delivers every change."));
    }
    let invalid = || {
        EvalError::logic(format!(
            "`since` must be the position of a change, \"now\", \"earliest\" or \"snapshot\" (got {}).",
            since.print_truncated()
        ))
    };
    Ok(Some(match since.as_str().ok_or_else(invalid)? {
        "now" => Since::Now,
        "earliest" => Since::Earliest,
        "snapshot" => Since::Snapshot,
        text => Since::Position(ChangePosition::parse(text).ok_or_else(invalid)?),
    }))
}

/// The error for a feed that a change log cannot provide.
pub(crate) fn unsupported() -> EvalError {
    EvalError::logic(
        "`since` needs one table, `get`, `getAll`, `between` or `filter`.  Limits, unions, joins, aggregates and system \
         tables have no change log.",
    )
}
