//! Why an archive cannot be read or written.

use std::io;

use thiserror::Error;

/// Why an archive cannot be read or written.
#[derive(Debug, Error)]
pub enum ArchiveError {
    /// An error of the file system, or of the compressed stream.
    #[error("cannot {operation} {what}: {source}")]
    Io {
        /// The operation that failed.
        operation: &'static str,
        /// The file, or the member of the archive.
        what: String,
        /// The cause.
        source: io::Error,
    },
    /// A member with unexpected content.
    #[error("{member}: {detail}")]
    Member {
        /// Its path in the archive.
        member: String,
        /// The error.
        detail: String,
    },
    /// A row that cannot be read.
    #[error("{name}: line {line} (row {row}, byte {offset}): {detail}")]
    Row {
        /// Name of the source.
        name: String,
        /// Number of the row, from 1.
        row: u64,
        /// The line on which it begins, from 1.
        line: u64,
        /// Offset of the error in the text, in bytes.
        offset: u64,
        /// The error.
        detail: String,
    },
    /// It contains no tables.
    #[error(
        "the archive contains no tables; dumps contain DUMP/DATABASE/TABLE.json and TABLE.info. A tar file with backups must not be compressed"
    )]
    NoTables,
    /// It exceeds a limit that no dump reaches.
    #[error("the archive contains more than {0}")]
    TooMany(&'static str),
}

impl ArchiveError {
    pub(crate) fn io(operation: &'static str, what: impl Into<String>) -> impl FnOnce(io::Error) -> Self {
        let what = what.into();
        move |source| Self::Io { operation, what, source }
    }

    pub(crate) fn member(member: &str, detail: impl Into<String>) -> Self {
        Self::Member { member: member.to_owned(), detail: detail.into() }
    }
}
