//! Why a file cannot be written or read.

use std::io;

use parquet::errors::ParquetError;
use thiserror::Error;

/// The reason in a `ColdError`, which adds the names of the file and the storage.
#[derive(Debug, Error)]
pub(crate) enum FileError {
    #[error("it is missing")]
    Missing,
    #[error("it is damaged (its size or a checksum is wrong)")]
    Damaged,
    #[error("its format is unknown to this version")]
    Format,
    #[error("it has no row {0}")]
    NoRow(u32),
    #[error("its path is invalid")]
    Path,
    #[error("{0}")]
    Parquet(#[from] ParquetError),
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The text is free of credentials.
    #[error("{0}")]
    Service(String),
}

impl FileError {
    /// Whether the storage has answered, and lacks the bytes that were written.
    pub(crate) fn is_loss(&self) -> bool {
        matches!(self, Self::Missing | Self::Damaged)
    }
}
