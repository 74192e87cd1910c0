//! Why a request has no data.

use apollo_compiler::diagnostic::ToCliReport as _;
use apollo_compiler::parser::{SourceMap, SourceSpan};
use apollo_compiler::validation::DiagnosticList;
use photondb_reql::ReqlError;

use crate::limits::ROWS_MAX;

/// Maximum number of mistakes that are reported for a document.
const DIAGNOSTICS_MAX: usize = 10;

pub(crate) type Result<T> = std::result::Result<T, Error>;

/// Why a request has no data.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The mistakes of a document, each with its line and column if it has them.
    #[error("The document is invalid.")]
    Document(Vec<(String, Option<(usize, usize)>)>),
    /// A part of the request, a variable or an argument is wrong.
    #[error("{0}")]
    Invalid(String),
    /// It exceeds one of the [limits](crate::limits).
    #[error("{0}")]
    TooLarge(String),
    /// There is no database with this name.
    #[error("Database `{0}` does not exist.")]
    NoDatabase(String),
    /// The budget is used up, or a value cannot be returned.
    #[error("{}", .0.message)]
    Query(ReqlError),
}

impl Error {
    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::Invalid(message.into())
    }

    pub(crate) fn too_many_rows() -> Self {
        Self::TooLarge(format!(
            "The operation asks for more than {ROWS_MAX} rows. Lower `first`, or narrow `where`."
        ))
    }
}

impl From<ReqlError> for Error {
    fn from(error: ReqlError) -> Self {
        Self::Query(error)
    }
}

impl From<DiagnosticList> for Error {
    fn from(list: DiagnosticList) -> Self {
        let first = list.iter().take(DIAGNOSTICS_MAX);
        Self::Document(
            first.map(|it| (it.error.to_string(), locate(it.sources, it.error.location()))).collect(),
        )
    }
}

/// A line and a column. The library's columns count bytes, and GraphQL's characters.
pub(crate) fn locate(sources: &SourceMap, span: Option<SourceSpan>) -> Option<(usize, usize)> {
    let before = sources.get(&span?.file_id())?.source_text().get(..span?.offset())?;
    Some((before.split('\n').count(), before.rsplit('\n').next()?.chars().count() + 1))
}
