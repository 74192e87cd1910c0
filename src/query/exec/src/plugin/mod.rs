//! Plugins: pure functions and analyzers that are installed in the catalog, or registered by a Rust program.
//!
//! Other crates implement [`Runtime`] for each kind of code. This module finds plugins by their references, checks arguments and
//! results, and decides which calls may share an instance.

mod host;
mod limits;
mod loaded;
mod registry;
mod scope;
mod values;

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_reql::ErrorKind;
use photondb_table::RowError;
use photondb_text::AnalyzerError;

pub use host::Plugins;
pub use limits::{Fuel, MemoryMeter};
pub use loaded::CallStatistics;
pub use photondb_catalog::plugins::{CodeKind, Export, Manifest, ValueType};
pub use photondb_text::Word;
pub use registry::{Analyzer, Function, Registry};
pub(crate) use scope::{PluginScope, check_public, function};
pub use values::{read_words, write_word};

use crate::error::EvalError;

/// Why a call of a plugin has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PluginError {
    /// The function always fails for these arguments. An index omits the document.
    #[error("{0}")]
    Failed(String),
    /// It has exceeded a limit. This fails a write, or the build of an index.
    #[error("{0}")]
    Limit(String),
    /// It cannot run now, or was cancelled. This fails a write, or the build of an index.
    #[error("{0}")]
    Unavailable(String),
}

/// Maximum length of the message of a plugin's error in bytes. Longer ones are cut off.
const MESSAGE_BYTES_MAX: usize = 4096;

impl PluginError {
    /// The error of a function that recurses too deeply.
    pub fn stack_overflow() -> Self {
        Self::Limit("it has exceeded the limit of its stack".to_owned())
    }

    /// The same error as a sentence about a function.
    fn within(mut self, reference: &str) -> Self {
        let (Self::Failed(message) | Self::Limit(message) | Self::Unavailable(message)) = &mut self;
        let reason = message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].trim_end_matches('.');
        *message = format!("`{reference}` failed: {reason}.");
        self
    }
}

impl From<PluginError> for EvalError {
    fn from(error: PluginError) -> Self {
        match error {
            PluginError::Failed(message) => Self::new(ErrorKind::User, message),
            PluginError::Limit(message) => Self::resource(message).into_abort(),
            PluginError::Unavailable(message) => Self::failed(message).into_abort(),
        }
    }
}

impl From<PluginError> for AnalyzerError {
    fn from(error: PluginError) -> Self {
        match error {
            PluginError::Failed(message) => Self::Rejected(message),
            PluginError::Limit(message) | PluginError::Unavailable(message) => Self::Aborted(message),
        }
    }
}

impl From<PluginError> for RowError {
    fn from(error: PluginError) -> Self {
        Self::new(error.to_string())
    }
}

/// Runs one kind of code.
pub trait Runtime: Send + Sync {
    /// Prepares the code of a plugin. This or [`Module::instantiate`] fails unless it has what its manifest declares.
    fn compile(&self, manifest: &Arc<Manifest>, code: &[u8]) -> Result<Box<dyn Module>, PluginError>;
}

/// The prepared code of a plugin.
pub trait Module: Send + Sync {
    /// Returns an instance without traces of earlier calls.
    fn instantiate(&self, memory: MemoryMeter, fuel: &mut Fuel) -> Result<Box<dyn Instance>, PluginError>;
}

/// A plugin with its memory.
pub trait Instance: Send {
    /// Calls the export at a position of [`Manifest::exports`]. After an error, the instance is not used again.
    ///
    /// Arguments and the result are numbers, or else strings and binary data in the encodings of the ABI. A plugin must not be
    /// able to continue after exceeding a limit, because its results would then depend on the limits.
    fn call(&mut self, export: usize, arguments: &[Datum], fuel: &mut Fuel) -> Result<Datum, PluginError>;

    /// The size that its memory has reached.
    fn memory_bytes(&self) -> usize;
}
