//! Why a file cannot be read.

use std::io;

use photondb_archive::ArchiveError;
use thiserror::Error;

use crate::message::{Message, OptionName, Setting, SettingValue, Syntax, plain_syntax};
use crate::text::EncodingError;

/// Why a file cannot be read. Interfaces show it with [`FileError::render`].
#[derive(Debug, Error)]
pub enum FileError {
    /// An error of the file system or the network.
    #[error("cannot read {name}: {source}")]
    Io {
        /// The file.
        name: String,
        /// The cause.
        source: io::Error,
    },
    /// A line is invalid or ambiguous.
    #[error("{name}: line {line}: {message}")]
    Line {
        /// The file.
        name: String,
        /// The line, from 1.
        line: u64,
        /// The error, and how to resolve it.
        message: Message,
    },
    /// The file as a whole is invalid.
    #[error("{name}: {message}")]
    Whole {
        /// The file.
        name: String,
        /// The error, and how to resolve it.
        message: Message,
    },
    /// An option is missing, or cannot be used for this file.
    #[error("{}", self.render(plain_syntax))]
    Option {
        /// The option.
        option: OptionName,
        /// The rest of the sentence that begins with the option's name.
        message: Message,
    },
    /// Invalid JSON.
    #[error(transparent)]
    Json(ArchiveError),
}

impl FileError {
    /// The whole error, with options in the syntax of an interface.
    pub fn render(&self, syntax: Syntax) -> String {
        match self {
            Self::Line { name, line, message } => format!("{name}: line {line}: {}", message.render(syntax)),
            Self::Whole { name, message } => format!("{name}: {}", message.render(syntax)),
            Self::Option { .. } => self.message(syntax).render(syntax),
            Self::Io { .. } | Self::Json(_) => self.to_string(),
        }
    }

    /// The error without the name of the file and the line.
    pub fn message(&self, syntax: Syntax) -> Message {
        match self {
            Self::Line { message, .. } | Self::Whole { message, .. } => message.clone(),
            Self::Option { option, message } => {
                let option = syntax(&[Setting { option: *option, value: SettingValue::Unspecified }]);
                Message { text: format!("{option} {}", message.text), advice: message.advice.clone() }
            }
            Self::Io { source, .. } => Message::new(format!("the file cannot be read: {source}")),
            Self::Json(ArchiveError::Row { detail, .. }) => Message::new(detail),
            Self::Json(error) => Message::new(error.to_string()),
        }
    }

    /// The line of the error, from 1.
    pub fn line_number(&self) -> Option<u64> {
        match self {
            Self::Line { line, .. } | Self::Json(ArchiveError::Row { line, .. }) => Some(*line),
            _ => None,
        }
    }

    /// Whether the reader only waits for more bytes from a [`Pipe`](crate::Pipe), and can be called
    /// again afterwards.
    pub fn is_pending(&self) -> bool {
        matches!(self, Self::Io { source, .. } if source.kind() == io::ErrorKind::WouldBlock)
    }

    /// An error on a line.
    pub fn line(name: &str, line: u64, text: impl Into<String>) -> Self {
        Self::advised(name, line, Message::new(text))
    }

    /// An error on a line that options can resolve.
    pub(crate) fn advised(name: &str, line: u64, message: Message) -> Self {
        Self::Line { name: name.to_owned(), line, message }
    }

    /// An error about the file as a whole.
    pub fn whole(name: &str, text: impl Into<String>) -> Self {
        Self::Whole { name: name.to_owned(), message: Message::new(text) }
    }

    /// The error for a failed read. It may be caused by the encoding of the text.
    pub(crate) fn reading(name: &str, source: io::Error) -> Self {
        match source.get_ref().and_then(|inner| inner.downcast_ref::<EncodingError>()) {
            Some(error) => error.of_file(name),
            None => Self::Io { name: name.to_owned(), source },
        }
    }

    /// The error for JSON that cannot be read or split into documents.
    pub(crate) fn json(name: &str, error: ArchiveError) -> Self {
        match error {
            ArchiveError::Io { source, .. } => Self::reading(name, source),
            other => Self::Json(other),
        }
    }
}
