//! What a session returns to its protocol.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use photondb_sql_plan::{CopyOption, OutputColumn};
use photondb_sql_value::{SqlState, Type};

use crate::request::Description;
use crate::session::Rows;
use crate::statement::Statement;

/// A longer notice is cut off.
const NOTICE_BYTES_MAX: usize = 1 << 20;
/// Maximum size of the notices that wait for a client.
const NOTICES_BYTES_MAX: usize = 4 << 20;

/// A statement with the types of its parameters and its result. Clones are cheap.
#[derive(Clone, Debug)]
pub struct Prepared {
    pub(crate) statement: Statement,
    /// The types that the client has named.
    pub(crate) declared: Arc<[Type]>,
    pub(crate) description: Arc<Description>,
}

impl Prepared {
    /// The statement.
    pub fn statement(&self) -> &Statement {
        &self.statement
    }

    /// The types of its parameters.
    pub fn parameters(&self) -> &[Type] {
        &self.description.parameters
    }

    /// The columns of its result, if it returns rows.
    pub fn columns(&self) -> Option<&[OutputColumn]> {
        self.description.columns.as_deref()
    }
}

/// The result of a statement.
pub enum Reply {
    /// It is complete, and has no rows.
    Done(Tag),
    /// Rows, for [`SqlSession::fetch`](crate::SqlSession::fetch).
    Rows(Rows),
    /// The rows of `COPY … TO STDOUT`.
    CopyOut(Rows, Vec<CopyOption>),
    /// `COPY … FROM STDIN` waits for [`SqlSession::copy_rows`](crate::SqlSession::copy_rows).
    CopyIn(CopyIn),
}

/// What a statement has done. It is displayed as PostgreSQL's command tag, such as `INSERT 0 3`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tag {
    /// The name of the command.
    pub command: Cow<'static, str>,
    /// The number of rows that were returned or changed.
    pub rows: Option<u64>,
}

impl Tag {
    pub(crate) fn counted(command: &'static str, rows: u64) -> Self {
        Self { command: command.into(), rows: Some(rows) }
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.command)?;
        match self.rows {
            Some(rows) if self.command == "INSERT" => write!(formatter, " 0 {rows}"),
            Some(rows) => write!(formatter, " {rows}"),
            None => Ok(()),
        }
    }
}

/// A copy from the client that has begun.
pub struct CopyIn {
    pub(crate) statement: Statement,
    pub(crate) description: Arc<Description>,
    pub(crate) table: String,
    pub(crate) options: Vec<CopyOption>,
    pub(crate) count: u64,
}

impl CopyIn {
    /// The name of the table.
    pub fn table(&self) -> &str {
        &self.table
    }

    /// The columns for which each row has a value. The values must have these types, including their modifiers.
    pub fn columns(&self) -> &[OutputColumn] {
        self.description.columns.as_deref().unwrap_or_default()
    }

    /// The options, which the protocol checks.
    pub fn options(&self) -> &[CopyOption] {
        &self.options
    }
}

/// A message for the client that is no error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// Whether its severity is `WARNING` instead of `NOTICE`.
    pub is_warning: bool,
    /// Its SQLSTATE.
    pub code: SqlState,
    /// Its text.
    pub message: String,
}

impl Notice {
    pub(crate) fn plain(message: impl Into<String>) -> Self {
        Self { is_warning: false, code: SqlState::SUCCESSFUL_COMPLETION, message: shortened(message.into()) }
    }

    pub(crate) fn warning(code: SqlState, message: impl Into<String>) -> Self {
        Self { is_warning: true, code, message: shortened(message.into()) }
    }

    pub(crate) fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.message.len()
    }
}

fn shortened(message: String) -> String {
    if message.len() <= NOTICE_BYTES_MAX {
        return message;
    }
    format!("{} (cut off)", &message[..message.floor_char_boundary(NOTICE_BYTES_MAX)])
}

/// The notices that wait for a client. Their size is limited, so that a loop cannot fill the memory with them.
#[derive(Default)]
pub(crate) struct Notices {
    waiting: Vec<Notice>,
    size_bytes: usize,
}

impl Notices {
    /// Whether further ones are dropped.
    pub(crate) fn is_full(&self) -> bool {
        self.size_bytes > NOTICES_BYTES_MAX
    }

    pub(crate) fn add(&mut self, mut notice: Notice) {
        if self.is_full() {
            return;
        }
        self.size_bytes += notice.size_bytes();
        if self.is_full() {
            notice.message = format!("further notices are left out after {} MiB", NOTICES_BYTES_MAX >> 20);
        }
        self.waiting.push(notice);
    }

    pub(crate) fn take(&mut self) -> Vec<Notice> {
        std::mem::take(self).waiting
    }
}

/// What `NOTIFY` has sent to a channel on which the session listens.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Notification {
    /// The `pg_backend_pid()` of the sender.
    pub process_id: i32,
    /// The channel.
    pub channel: String,
    /// The text, which may be empty.
    pub payload: String,
}
