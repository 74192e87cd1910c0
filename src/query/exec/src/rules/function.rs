//! The functions in rules.

use std::sync::Arc;

use photondb_catalog::RulesError;
use photondb_datum::{Datum, DatumRef};
use photondb_plan::FunctionTemplate;
use photondb_reql::{Ast, Effect, ErrorKind, Reason, TermType};

use crate::environment::Environment;
use crate::function::Function;
use crate::row_expression::Fallback;
use crate::text_function;

/// What a function may use besides its arguments.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Uses {
    Nothing,
    /// `r.now`
    Time,
    /// `r.db` and `r.table`
    Tables,
}

/// Parses and checks a function with these parameters. `place` is its place in the rules.
pub(super) fn parse(
    place: &str,
    text: &str,
    parameters: &[&str],
    uses: Uses,
) -> Result<Arc<FunctionTemplate>, RulesError> {
    let objection = |ast: &Ast, id, term| match term {
        TermType::Db | TermType::Table if uses == Uses::Tables => None,
        TermType::Db | TermType::Table => Some("only the functions in `with` can read tables"),
        TermType::Now if uses == Uses::Time => None,
        TermType::Now => Some("changefeeds would not notice that time has passed"),
        _ if term.info().effect != Effect::Read => Some("rules can only read documents"),
        _ if ast.own_determinism(id).allows_sharing() => None,
        _ => Some("rules must be deterministic"),
    };
    text_function::parse(text, parameters, objection).map_err(|problem| RulesError::new(place, problem))
}

/// Why a function has not allowed a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    False,
    /// It has returned a value of this type.
    NoBoolean(&'static str),
    /// It has read a missing field or null.
    Absent,
    OutOfMemory,
    Failed,
}

impl Refusal {
    /// What the function has done. Quotes no values, because they may be secret.
    pub(crate) fn describe(self) -> String {
        match self {
            Self::False => "its function returned false".to_owned(),
            Self::NoBoolean(found) => format!("its function returned {found} instead of true"),
            Self::Absent => "its function used a value that is missing or null".to_owned(),
            Self::OutOfMemory | Self::Failed => "its function failed".to_owned(),
        }
    }
}

/// Calls a function. Only `true` allows a row.
pub(super) fn decide(
    function: &Function,
    env: &Arc<Environment>,
    arguments: &[Datum],
) -> Result<(), Refusal> {
    match function.datum(env, arguments) {
        Ok(Datum::Bool(true)) => Ok(()),
        Ok(Datum::Bool(false)) => Err(Refusal::False),
        Ok(other) => Err(Refusal::NoBoolean(other.type_name())),
        Err(error) if error.kind() == ErrorKind::NonExistence => Err(Refusal::Absent),
        Err(error) if matches!(error.reason(), Reason::OutOfMemory | Reason::Overloaded) => {
            Err(Refusal::OutOfMemory)
        }
        Err(_) => Err(Refusal::Failed),
    }
}

/// The same for `where`, which is called for many stored rows.
pub(super) fn decide_row(
    function: &Function,
    env: &Arc<Environment>,
    auth: &Datum,
    row: DatumRef<'_>,
) -> Result<(), Refusal> {
    match function.answer(env, &[auth.view(), row]) {
        Ok(DatumRef::Bool(true)) => Ok(()),
        Ok(DatumRef::Bool(false)) => Err(Refusal::False),
        Err(Fallback::Absent) => Err(Refusal::Absent),
        _ => decide(function, env, &[auth.clone(), row.to_datum()]),
    }
}
