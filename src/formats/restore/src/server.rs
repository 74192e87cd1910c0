//! The server that is asked or changed.

use std::fmt::Display;

use photondb_client::Term;
use photondb_datum::{Datum, pseudo};
use photondb_reql::{ErrorKind, Reason, TermType};

/// Runs queries with the permissions of one user.
pub trait Server {
    /// The error of a query, or of the connection.
    type Error: Display;

    /// Runs a term whose result is a single value.
    fn run(&mut self, term: &Term) -> Result<Datum, Self::Error>;

    /// Classifies an error.
    fn cause(error: &Self::Error) -> Cause;

    /// The error for something that was refused without an error of a query.
    fn refusal(message: String) -> Self::Error;
}

/// What a restore needs to know about an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// No further query can succeed, or the user has cancelled.
    Fatal,
    /// A database, a table or a user does not exist.
    Missing,
    /// A permission is lacking.
    Denied,
    /// Anything else.
    Other,
}

impl Cause {
    /// The cause of the error of a query.
    pub fn of_query(kind: ErrorKind, reason: Reason) -> Self {
        match (kind, reason) {
            (ErrorKind::OpIndeterminate, _)
            | (_, Reason::Cancelled | Reason::Stopping | Reason::LeaderLost) => Self::Fatal,
            (ErrorKind::Permission, _) => Self::Denied,
            (_, Reason::Missing(_)) => Self::Missing,
            _ => Self::Other,
        }
    }
}

/// Runs a write. A refused row is an error.
pub fn write<S: Server>(server: &mut S, term: &Term) -> Result<(), S::Error> {
    let error = server.run(term)?.get("first_error");
    error.as_ref().and_then(Datum::as_str).map_or(Ok(()), |error| Err(S::refusal(error.to_owned())))
}

/// Runs a query for something that the server may lack, or the user may not see.
pub(crate) fn find<S: Server>(server: &mut S, term: &Term) -> Result<Option<Datum>, S::Error> {
    match server.run(term) {
        Err(error) if matches!(S::cause(&error), Cause::Missing | Cause::Denied) => Ok(None),
        result => result.map(|value| Some(value).filter(|value| !value.is_null())),
    }
}

/// Calls a method without arguments.
pub fn method(term: TermType, receiver: &Term) -> Term {
    Term::call(term, std::slice::from_ref(receiver), &[])
}

/// Replaces some fields in the row of a table in `table_config`. Null removes one.
pub(crate) fn configure<S: Server>(server: &mut S, table: &Term, settings: &Datum) -> Result<(), S::Error> {
    let settings = match (settings.as_object(), settings.get("columns")) {
        (Some(fields), columns @ Some(Datum::Array(_))) => {
            let columns = items(columns).into_iter().map(with_exact_default);
            Datum::Object(fields.clone().with("columns".into(), Datum::array(columns)))
        }
        _ => settings.clone(),
    };
    write(server, &configuration(table, &settings))
}

/// A query rounds its times to milliseconds. So the default of a timestamp column is sent as text, which the column converts.
fn with_exact_default(column: Datum) -> Datum {
    let has_timestamps = text(&column, "type").is_some_and(|name| name.starts_with("timestamp"));
    match (column.as_object(), column.get("default")) {
        (Some(fields), Some(default)) if has_timestamps => {
            let exact = match default.as_array() {
                Some(times) => Datum::array(times.iter().map(|time| exact_text(&time).unwrap_or(time))),
                None => exact_text(&default).unwrap_or(default),
            };
            Datum::Object(fields.clone().with("default".into(), exact))
        }
        _ => column,
    }
}

/// A time in ISO 8601, if it is no whole millisecond.
fn exact_text(time: &Datum) -> Option<Datum> {
    if !time.is_time() {
        return None;
    }
    let fields = time.as_object()?;
    let microseconds = pseudo::epoch_microseconds(pseudo::epoch_time(fields))?;
    if microseconds % 1000 == 0 {
        return None;
    }

    let second = pseudo::time(microseconds.div_euclid(1_000_000) as f64, "+00:00");
    let printed = pseudo::print_iso8601(second.as_object()?).ok()?;
    let fraction = microseconds.rem_euclid(1_000_000);
    Some(Datum::string(format!("{}.{fraction:06}Z", printed.strip_suffix("+00:00")?)))
}

/// The write that replaces some settings of a table or a database. Null removes one.
pub fn configuration(table: &Term, settings: &Datum) -> Term {
    let fields: Vec<_> = settings.as_object().into_iter().flat_map(|fields| fields.iter()).collect();
    let replacement = |value: &Datum| match value {
        Datum::Null => Term::call(TermType::Literal, &[], &[]),
        Datum::Object(_) => method(TermType::Literal, &value.into()),
        _ => value.into(),
    };
    let fields: Vec<_> = fields.iter().map(|(name, value)| (name.as_str(), replacement(value))).collect();
    method(TermType::Config, table).update(Term::object(&fields))
}

/// The elements of an array. Other values have none.
pub fn items(value: Option<Datum>) -> Vec<Datum> {
    value.as_ref().and_then(Datum::as_array).map(|items| items.to_vec()).unwrap_or_default()
}

/// A field that is a string.
pub fn text(object: &Datum, field: &str) -> Option<String> {
    object.get(field)?.as_str().map(str::to_owned)
}
