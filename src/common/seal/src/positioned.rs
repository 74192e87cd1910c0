//! Reads and writes at offsets, for WebAssembly. No file can be opened there, but the code for files is compiled.

use std::fs::File;
use std::io::{ErrorKind, Result};

/// The methods of Unix's `FileExt`. They all fail.
#[allow(missing_docs)]
pub trait FileExt {
    fn read_at(&self, _buffer: &mut [u8], _offset: u64) -> Result<usize> {
        Err(ErrorKind::Unsupported.into())
    }

    fn write_at(&self, _bytes: &[u8], _offset: u64) -> Result<usize> {
        Err(ErrorKind::Unsupported.into())
    }

    fn read_exact_at(&self, _buffer: &mut [u8], _offset: u64) -> Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn write_all_at(&self, _bytes: &[u8], _offset: u64) -> Result<()> {
        Err(ErrorKind::Unsupported.into())
    }
}

impl FileExt for File {}
