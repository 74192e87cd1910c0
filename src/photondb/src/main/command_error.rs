//! Errors of commands, and their exit codes.

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::thread;

use photondb::{OpenError, RunError};
use photondb_archive::ArchiveError;
use photondb_backup::BackupError;
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_client::ClientError;
use photondb_files::FileError;
use photondb_reql::{Reason, ReqlError};
use thiserror::Error;

use crate::printable::printable;
use crate::transfer::import::flags;

/// Part of the help of every command that uses a database.
pub const EXIT_CODES: &str = "\
Exit codes: 0: success; 1: a query or a file failed; 2: the command line is invalid; 3: the server
cannot be reached or refuses the user.";

const EXIT_FAILED: u8 = 1;
const EXIT_USAGE: u8 = 2;
const EXIT_UNREACHABLE: u8 = 3;

/// An error of a command that uses a database.
#[derive(Debug, Error)]
pub enum CommandError {
    #[error("cannot connect to {host}:{port}: {}", describe_connect(.source))]
    Connect { host: String, port: u16, source: ClientError },
    #[error("cannot log in to {host}:{port}: the user \"{user}\" needs a password")]
    NoPassword { host: String, port: u16, user: String },
    #[error("cannot find the HTTP port of {server}: {reason}")]
    NoHttpPort { server: String, reason: String },
    #[error("cannot connect to {url}: {source}")]
    Http { url: String, source: Box<ureq::Error> },
    #[error("cannot log in to {url}: {message}")]
    Unauthorized { url: String, message: String },
    #[error(transparent)]
    Client(#[from] ClientError),
    #[error("cannot open {directory}: {source}", directory = .directory.display())]
    Open { directory: PathBuf, source: OpenError },
    #[error(transparent)]
    Embedded(#[from] RunError),
    #[error(transparent)]
    Archive(#[from] ArchiveError),
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The text of a file cannot be read.
    #[error("{}", .0.render(flags))]
    Text(#[from] FileError),
    #[error("cannot {operation} {path}: {source}", path = .path.display())]
    File { operation: &'static str, path: PathBuf, source: io::Error },
    #[error("cannot read the standard input: {0}")]
    Input(io::Error),
    #[error("cannot write to the standard output: {0}")]
    Output(io::Error),
    #[error("cannot ask at the terminal: {0}")]
    Terminal(io::Error),
    /// A query that cannot be parsed or run, shown with its position.
    #[error("{0}")]
    Query(String),
    #[error("cannot start a thread: {0}")]
    Thread(io::Error),
    /// The state of the database or of the files does not allow the operation.
    #[error("{0}")]
    Refused(String),
    /// The server has refused a document.
    #[error("{message}")]
    Document { message: String, reason: Reason },
    /// The operation failed after a part was done; `hint` explains how to continue.
    #[error("{source}")]
    Unfinished { source: Box<Self>, hint: &'static str },
    /// The arguments do not fit the database or the files.
    #[error("{0}")]
    Usage(String),
}

impl CommandError {
    /// Adds the path to the error of a file operation.
    pub fn file(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::File { operation, path, source }
    }

    /// Adds an explanation of how to continue.
    pub fn unfinished(self, hint: &'static str) -> Self {
        Self::Unfinished { source: Box::new(self), hint }
    }

    /// Returns the error of the query, if it is one.
    pub fn query(&self) -> Option<&ReqlError> {
        match self {
            Self::Client(error) => error.query(),
            Self::Embedded(RunError::Query(error)) => Some(error),
            _ => None,
        }
    }

    /// Why a query or a document was refused. The server may be RethinkDB.
    pub fn reason(&self) -> Reason {
        match self {
            Self::Document { reason, .. } => *reason,
            Self::Unfinished { source, .. } => source.reason(),
            _ => self.query().map_or(Reason::Other, |error| error.reason),
        }
    }

    /// Whether the reader of the output has closed it.
    fn is_broken_pipe(&self) -> bool {
        matches!(self, Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe)
    }

    /// Whether the connection or the output cannot be used any more.
    pub fn is_fatal(&self) -> bool {
        matches!(
            self,
            Self::Output(_) | Self::Terminal(_) | Self::Client(ClientError::Io(_) | ClientError::Closed)
        )
    }

    /// What the user can do about it.
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Open { source, .. } if source.is_locked() => {
                Some("a server is using this directory: connect to it with --connect, or stop it first")
            }
            Self::Connect { source, .. } if source.wants_certificate() => {
                Some("this server requires a client certificate: set --tls-client-cert and --tls-client-key")
            }
            Self::Connect { source, .. } if source.is_refused() => Some(
                "no server is running there: start one with `photondb serve`, or choose another one with --connect HOST:PORT",
            ),
            Self::Connect { source, .. } if source.is_other_protocol() => Some(
                "this may be the port of PostgreSQL's or Redis's clients: commands use the driver port, 28015 by default, also for SQL",
            ),
            Self::Connect { source: ClientError::Closed, .. } => Some(
                "this may be another port: drivers and tools use port 28015 by default, and browsers 8080; with TLS, set --tls-cert",
            ),
            Self::NoPassword { .. } => {
                Some("-p asks for the password, and --password-file FILE reads it from a file")
            }
            Self::NoHttpPort { .. } => Some("this command uses the HTTP port; --url URL names it"),
            Self::Unfinished { hint, .. } => Some(hint),
            _ => None,
        }
    }

    fn exit_code(&self) -> u8 {
        match self {
            Self::Connect { .. }
            | Self::NoPassword { .. }
            | Self::NoHttpPort { .. }
            | Self::Http { .. }
            | Self::Unauthorized { .. }
            | Self::Client(ClientError::Io(_) | ClientError::Closed) => EXIT_UNREACHABLE,
            Self::Open { source, .. } if source.is_locked() => EXIT_UNREACHABLE,
            Self::Usage(_) | Self::Text(FileError::Option { .. }) => EXIT_USAGE,
            Self::Unfinished { source, .. } => source.exit_code(),
            _ => EXIT_FAILED,
        }
    }
}

/// Of an answer in another protocol, the client reads only what precedes a zero byte. PostgreSQL's is then one letter.
fn describe_connect(source: &ClientError) -> String {
    let answer = source.to_string();
    if source.is_other_protocol() && answer.len() <= 1 {
        return "the server speaks another protocol".to_owned();
    }
    answer
}

/// Runs a command and prints its error.
pub fn run(command: impl FnOnce() -> Result<(), CommandError> + Send) -> ExitCode {
    // Documents may be deeply nested.
    let outcome = thread::scope(|scope| {
        let builder = thread::Builder::new().stack_size(THREAD_STACK_BYTES);
        let thread = builder.spawn_scoped(scope, command).map_err(CommandError::Thread)?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    });
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => print(&error),
    }
}

/// Prints an error and returns its exit code.
pub fn print(error: &CommandError) -> ExitCode {
    if error.is_broken_pipe() {
        return ExitCode::SUCCESS;
    }
    eprintln!("photondb: {}", printable(&error.to_string()));
    if let Some(hint) = error.hint() {
        eprintln!("hint: {hint}");
    }
    ExitCode::from(error.exit_code())
}
