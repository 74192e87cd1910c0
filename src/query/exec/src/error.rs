//! Errors during evaluation, with their location if it is known.

use std::fmt;
use std::sync::OnceLock;

use photondb_base::inline_budget::OverBudget;
use photondb_base::{BrokenInvariant, Cancel};
use photondb_catalog::{CatalogError, ErrorClass};
use photondb_datum::{Datum, DatumError, DatumErrorKind, Text};
use photondb_reql::{Ast, Backtrace, Entity, ErrorKind, Reason, ReqlError, TermId};
use photondb_table::{ProgramError, RefusedRow, RemoteErrorKind, TableError};

use crate::environment::cancelled;

/// The result of an evaluation.
pub(crate) type Result<T> = std::result::Result<T, EvalError>;

/// If an object that lacks a field contains `r.minval` or `r.maxval`, RethinkDB reports that it cannot print them. Larger
/// objects are not searched for them, because every failed lookup would read the whole object.
const CHECKED_BYTES_MAX: usize = 1024;

/// An error. It is boxed to keep results small, because evaluation returns very many of them.
#[derive(Clone, Debug)]
pub(crate) struct EvalError(Box<Body>);

#[derive(Clone, Debug)]
struct Body {
    kind: ErrorKind,
    reason: Reason,
    /// Set from the start. For errors that are usually caught without being read, created when
    /// needed.
    message: OnceLock<String>,
    missing: Option<(Text, Datum)>,
    site: Option<TermId>,
    /// The location of an error that was not raised by the evaluator.
    backtrace: Option<Box<Backtrace>>,
    is_abort: bool,
    /// Whether it is the error of `error()` without arguments.
    is_empty: bool,
}

impl EvalError {
    pub(crate) fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self(Box::new(Body {
            kind,
            reason: Reason::Other,
            message: OnceLock::from(message.into()),
            missing: None,
            site: None,
            backtrace: None,
            is_abort: false,
            is_empty: false,
        }))
    }

    /// The error for a missing field. Filters and aggregations ignore very many of these errors, so
    /// the object is only printed if the message is read.
    pub(crate) fn no_attribute(name: &str, object: &Datum) -> Self {
        if object.memory_bytes() <= CHECKED_BYTES_MAX
            && let Err(error) = object.check_printable()
        {
            return error.into();
        }
        let missing = Some((Text::from(name), object.clone()));
        Self(Box::new(Body {
            kind: ErrorKind::NonExistence,
            reason: Reason::Other,
            message: OnceLock::new(),
            missing,
            site: None,
            backtrace: None,
            is_abort: false,
            is_empty: false,
        }))
    }

    /// An operation that is invalid for its arguments.
    pub(crate) fn logic(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::QueryLogic, message)
    }

    /// Something does not exist. `default` handles this error.
    pub(crate) fn absent(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::NonExistence, message)
    }

    /// A limit was exceeded.
    pub(crate) fn resource(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::ResourceLimit, message)
    }

    /// An administrative operation was refused.
    pub(crate) fn failed(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::OpFailed, message)
    }

    /// No table has this full name.
    pub(crate) fn no_table(name: impl fmt::Display) -> Self {
        Self::failed(format!("Table `{name}` does not exist.")).because(Reason::Missing(Entity::Table))
    }

    /// A table lacks an index.
    pub(crate) fn no_index(message: String) -> Self {
        Self::failed(message).because(Reason::Missing(Entity::Index))
    }

    /// The memory of all queries is used up.
    pub(crate) fn overloaded(message: String) -> Self {
        Self::resource(message).because(Reason::Overloaded)
    }

    /// The memory of the query is used up.
    pub(crate) fn out_of_memory(message: String) -> Self {
        Self::resource(message).because(Reason::OutOfMemory)
    }

    /// The error of `error()` without arguments. Inside of `default`, it re-raises the error that is being handled.
    pub(crate) fn empty() -> Self {
        let mut error = Self::logic("Empty ERROR term outside a default block.");
        error.0.is_empty = true;
        error
    }

    /// Whether this is [`EvalError::empty`].
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty
    }

    /// The same error with a reason.
    pub(crate) fn because(mut self, reason: Reason) -> Self {
        self.0.reason = reason;
        self
    }

    pub(crate) fn reason(&self) -> Reason {
        self.0.reason
    }

    /// Sets the location, unless the error already has a more specific one.
    pub(crate) fn at(mut self, site: TermId) -> Self {
        if self.0.site.is_none() && self.0.backtrace.is_none() {
            self.0.site = Some(site);
        }
        self
    }

    /// An error of a read, which is through a secondary index if `by_index`. As in RethinkDB, errors
    /// about the keys of such an index have no position.
    pub(crate) fn of_read(error: TableError, by_index: bool) -> Self {
        let has_position = !by_index || !matches!(error, TableError::Key(_));
        let mut own = Self::from(error);
        if !has_position {
            own.0.backtrace = Some(Box::default());
        }
        own
    }

    /// An error of a write.
    pub(crate) fn of_write(error: TableError) -> Self {
        match error.is_shard_lost() {
            true => Self::new(ErrorKind::OpFailed, format!("Cannot perform write: {error}")),
            false => error.into(),
        }
    }

    /// The same error with another message.
    pub(crate) fn reworded(&self, message: impl Into<String>) -> Self {
        Self(Box::new(Body {
            message: OnceLock::from(message.into()),
            missing: None,
            is_empty: false,
            ..Body::clone(&self.0)
        }))
    }

    /// Marks the error as one that another evaluation of the same values may not have.
    pub(crate) fn into_abort(mut self) -> Self {
        self.0.is_abort = true;
        self
    }

    /// Whether a plugin could not finish, so that an index must not simply omit the document.
    pub(crate) fn is_abort(&self) -> bool {
        self.0.is_abort
    }

    /// The term that raised the error, if it is known.
    pub(crate) fn site(&self) -> Option<TermId> {
        self.0.site
    }

    /// The same error in another tree, where `place` finds its term.
    pub(crate) fn relocated(mut self, place: impl FnOnce(TermId) -> Option<TermId>) -> Self {
        self.0.site = self.0.site.and_then(place);
        self
    }

    pub(crate) fn kind(&self) -> ErrorKind {
        self.0.kind
    }

    pub(crate) fn message(&self) -> &str {
        self.0.message.get_or_init(|| match &self.0.missing {
            Some((name, object)) => format!("No attribute `{name}` in object:\n{}", object.print()),
            None => String::new(),
        })
    }

    /// Whether `default` replaces this error by its second argument.
    pub(crate) fn is_absent(&self) -> bool {
        self.0.kind == ErrorKind::NonExistence
    }

    /// Converts the error to the form that is returned to clients.
    pub(crate) fn into_reql(self, ast: &Ast) -> ReqlError {
        let backtrace = match (&self.0.backtrace, self.0.site) {
            (Some(backtrace), _) => Backtrace::clone(backtrace),
            // The position may have been received from another server.
            (None, site) => site
                .filter(|site| site.index() < ast.len())
                .map(|site| ast.backtrace(site))
                .unwrap_or_default(),
        };
        self.without_location().at(backtrace)
    }

    /// The same for an error that belongs to no term of the client's query.
    pub(crate) fn without_location(&self) -> ReqlError {
        ReqlError::new(self.0.kind, self.message()).because(self.0.reason)
    }
}

/// The error of a table as a query reports it.
pub fn query_error(error: TableError) -> ReqlError {
    EvalError::from(error).without_location()
}

impl fmt::Display for EvalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.message())
    }
}

impl std::error::Error for EvalError {}

impl From<DatumError> for EvalError {
    fn from(error: DatumError) -> Self {
        let kind = match error.kind() {
            DatumErrorKind::NonExistence => ErrorKind::NonExistence,
            DatumErrorKind::ResourceLimit => ErrorKind::ResourceLimit,
            DatumErrorKind::Logic => ErrorKind::QueryLogic,
            DatumErrorKind::Internal => ErrorKind::Internal,
        };
        Self::new(kind, error.to_string())
    }
}

impl From<CatalogError> for EvalError {
    fn from(error: CatalogError) -> Self {
        let kind = match error.class() {
            _ if error.is_outcome_unknown() => ErrorKind::OpIndeterminate,
            ErrorClass::Logic => ErrorKind::QueryLogic,
            ErrorClass::OpFailed => ErrorKind::OpFailed,
            ErrorClass::Permission => ErrorKind::Permission,
            ErrorClass::Internal => ErrorKind::Internal,
        };
        Self::new(kind, error.to_string()).because(error.reason())
    }
}

impl From<ReqlError> for EvalError {
    fn from(error: ReqlError) -> Self {
        let mut own = Self::new(error.kind, error.message).because(error.reason);
        own.0.backtrace = (!error.backtrace.is_empty()).then(|| Box::new(error.backtrace));
        own
    }
}

impl From<RefusedRow> for EvalError {
    fn from(error: RefusedRow) -> Self {
        let reason = error.reason();
        Self::logic(error.message).because(reason)
    }
}

impl From<BrokenInvariant> for EvalError {
    fn from(error: BrokenInvariant) -> Self {
        Self::new(ErrorKind::Internal, error.to_string())
    }
}

impl From<OverBudget> for EvalError {
    fn from(error: OverBudget) -> Self {
        Self::new(ErrorKind::Internal, error.to_string())
    }
}

impl From<EvalError> for ProgramError {
    fn from(error: EvalError) -> Self {
        Self::new(error)
    }
}

impl From<TableError> for EvalError {
    fn from(error: TableError) -> Self {
        let reason = Reason::from(&error);
        match error {
            TableError::Program(error) => match error.downcast::<EvalError>() {
                Ok(error) => error,
                Err(error) => Self::new(ErrorKind::Internal, error.to_string()),
            },
            TableError::Key(error) => error.into(),
            TableError::IndexQuery(error) => Self::logic(error.message),
            TableError::Cancelled => cancelled(&Cancel::current().unwrap_or_default()),
            TableError::AlreadyStored => Self::failed(error.to_string()).because(reason),
            TableError::Limit { .. } => Self::resource(error.to_string()).because(reason),
            TableError::Remote(error) => {
                let kind = match error.kind {
                    RemoteErrorKind::Logic => ErrorKind::QueryLogic,
                    RemoteErrorKind::Absent => ErrorKind::NonExistence,
                    RemoteErrorKind::Limit => ErrorKind::ResourceLimit,
                    RemoteErrorKind::Unavailable => ErrorKind::OpFailed,
                    RemoteErrorKind::Internal => ErrorKind::Internal,
                };
                Self::new(kind, error.message)
            }
            other if other.is_shard_lost() => {
                Self::new(ErrorKind::OpFailed, format!("Cannot perform read: {other}"))
            }
            other if other.is_outcome_unknown() => {
                Self::new(ErrorKind::OpIndeterminate, other.to_string()).because(reason)
            }
            other => {
                let kind = if other.is_unavailable() { ErrorKind::OpFailed } else { ErrorKind::Internal };
                Self::new(kind, other.to_string()).because(reason)
            }
        }
    }
}
