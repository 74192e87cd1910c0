//! Sending commands to a bucket of PhotonDB, in batches that are stored whole or not at all.

use bytes::Bytes;
use photondb_redis::{DEFAULT_BUCKET, import_call};
use photondb_server::procedures::CALL_BYTES_MAX;
use photondb_server::protocol::ClientSession;
use tokio::runtime::{Builder, Runtime};

use crate::command_error::CommandError;
use crate::session::Session;

/// Size of a batch with several keys, in bytes.
pub(super) const BATCH_BYTES_MAX: usize = 1 << 20;
/// Maximum size of the values in a command, in bytes.
pub(super) const COMMAND_BYTES_MAX: usize = CALL_BYTES_MAX - BATCH_BYTES_MAX;
/// What an argument counts apart from its text, in bytes.
const ARGUMENT_BYTES: usize = 32;

/// A command on a key.
pub(super) fn command(name: &'static str, key: &Bytes, rest: impl IntoIterator<Item = Bytes>) -> Vec<Bytes> {
    name.split(' ').map(Bytes::from).chain([key.clone()]).chain(rest).collect()
}

pub(super) fn bytes_of(arguments: &[Bytes]) -> usize {
    arguments.iter().map(|argument| ARGUMENT_BYTES + argument.len()).sum()
}

/// The selected bucket, and the commands that have not been sent to it.
pub(super) struct Bucket {
    /// For a database in this process.
    embedded: Option<(ClientSession, Runtime)>,
    session: Session,
    name: String,
    commands: Vec<Vec<Bytes>>,
    bytes: usize,
}

impl Bucket {
    pub(super) fn new(session: Session) -> Result<Self, CommandError> {
        let mut embedded = None;
        if let Session::Embedded(database) = &session {
            let runtime = Builder::new_current_thread().enable_all().build().map_err(CommandError::Thread)?;
            photondb_redis::register(database.process());
            embedded = runtime.block_on(async { database.admin_session() }).map(|admin| (admin, runtime));
        }
        Ok(Self { embedded, session, name: String::new(), commands: Vec::new(), bytes: 0 })
    }

    /// Chooses the bucket for a database of Redis.
    pub(super) fn select(&mut self, index: i64) {
        self.name = if index == 0 { DEFAULT_BUCKET.to_owned() } else { index.to_string() };
    }

    pub(super) fn check_empty(&mut self) -> Result<(), CommandError> {
        if self.run(&[vec!["DBSIZE".into()]])? == ":0\r\n" {
            return Ok(());
        }
        Err(CommandError::Refused(format!(
            "the bucket `{}` already has keys; --force replaces those with the same name",
            self.name
        )))
    }

    /// Adds commands that stay in one batch.
    pub(super) fn push<const N: usize>(&mut self, commands: [Vec<Bytes>; N]) -> Result<(), CommandError> {
        let bytes: usize = commands.iter().map(|arguments| bytes_of(arguments)).sum();
        if self.bytes + bytes > BATCH_BYTES_MAX {
            self.flush()?;
        }
        self.bytes += bytes;
        self.commands.extend(commands);
        Ok(())
    }

    pub(super) fn flush(&mut self) -> Result<(), CommandError> {
        let commands = std::mem::take(&mut self.commands);
        self.bytes = 0;
        self.run(&commands).map(drop)
    }

    fn run(&mut self, commands: &[Vec<Bytes>]) -> Result<Bytes, CommandError> {
        let call = import_call(&self.name, commands);
        if let Some((admin, runtime)) = &self.embedded {
            return runtime
                .block_on(admin.call(call))
                .map_err(|failure| CommandError::Refused(failure.error.message));
        }
        let query = call.encode().map_err(|error| CommandError::Refused(error.message))?;
        Ok(self.session.value(&query)?.as_binary().cloned().unwrap_or_default())
    }
}
