//! The server that is asked or changed.

use std::fmt::Display;

use photondb_client::Term;
use photondb_datum::Datum;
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
    write(server, &configuration(table, settings))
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
