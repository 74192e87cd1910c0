//! What can go wrong with files and with a server.

use thiserror::Error;

/// Something in a file that is invalid, or cannot be applied.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{file}:{line}: {message}")]
#[non_exhaustive]
pub struct Mistake {
    /// The path within the folder, with `/`.
    pub file: String,
    /// The line, from 1.
    pub line: usize,
    /// What is wrong.
    pub message: String,
}

impl Mistake {
    pub(crate) fn new(file: &str, line: usize, message: impl Into<String>) -> Self {
        Self { file: file.to_owned(), line, message: message.into() }
    }
}

/// Why a schema was not described, compared or applied. `E` is the error of the server.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum SchemaError<E> {
    /// A query failed before anything was changed by it.
    #[error("{0}")]
    Server(E),
    /// The server has something that files cannot hold, or that the user may not see.
    #[error("{0}")]
    Indescribable(String),
    /// A file does not fit the server.
    #[error(transparent)]
    Mistake(#[from] Mistake),
    /// These steps would lose data, which was not allowed.
    #[error("the plan loses data:\n  {}", .0.join("\n  "))]
    LosesData(Vec<String>),
    /// A step failed. The earlier ones have taken effect.
    #[error("{step}: {error}{}", .unenforced.iter().flat_map(|it| ["\n  not in force: ", it]).collect::<String>())]
    #[non_exhaustive]
    Step {
        /// The step, after the file and the line that have asked for it.
        step: String,
        /// Its error.
        error: E,
        /// The checks, keys and unique indexes of the files that are not in force. Earlier steps may have lifted them.
        unenforced: Vec<String>,
    },
    /// A step that only checks has found something in the way. No step has changed anything.
    #[error("{step}: {error}")]
    #[non_exhaustive]
    Check {
        /// The step, after the file and the line that have asked for it.
        step: String,
        /// Its error.
        error: E,
    },
    /// All steps have succeeded, but these are still needed.
    #[error("the server still differs from the files:\n  {}", .0.join("\n  "))]
    StillDiffers(Vec<String>),
}
