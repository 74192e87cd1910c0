//! The seam for the reader of Parquet files, which only some builds contain.

use std::sync::OnceLock;

use crate::error::FileError;
use crate::source::{Seekable, Source};
use crate::{ReadOptions, RowReader};

/// Opens a Parquet file. The first argument is its name for errors.
pub type OpenParquet = fn(&str, Seekable, &ReadOptions) -> Result<Box<dyn RowReader>, FileError>;

static READER: OnceLock<OpenParquet> = OnceLock::new();

/// Lets this process read Parquet files. Only the first call has an effect.
pub fn enable_parquet(open: OpenParquet) {
    READER.get_or_init(|| open);
}

pub(crate) fn open(
    name: &str,
    source: &mut Source,
    options: &ReadOptions,
) -> Result<Box<dyn RowReader>, FileError> {
    let missing = "this is a Parquet file, which only a build with SQL reads: build with `--features sql`, or convert it to CSV or JSON";
    let open = READER.get().ok_or_else(|| FileError::whole(name, missing))?;
    open(name, source.seekable().map_err(|error| FileError::reading(name, error))?, options)
}
