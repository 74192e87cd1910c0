//! Consecutive commands of a pipeline, which become one call.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_datum::Text;
use photondb_server::metrics::QueryKind;
use photondb_server::procedures::Call;
use photondb_server::protocol::ClientSession;

use super::{Connection, End};
use crate::RESP;
use crate::commands::{Access, Command};
use crate::numbers::parse_integer;
use crate::procedure::format::{Operation, Reader, command_bytes, write_command};
use crate::pubsub::{Hub, Topic};
use crate::reply::{Reply, Version};

/// Maximum number of commands in a batch.
pub(super) const BATCH_COMMANDS_MAX: usize = 1000;
/// Maximum size of a batch with several commands, in bytes.
const BATCH_BYTES_MAX: usize = 256 << 10;

/// Commands for the procedure that have not been answered.
#[derive(Default)]
pub(super) struct Batch {
    /// In the form of calls.
    encoded: Vec<u8>,
    entries: VecDeque<Entry>,
}

struct Entry {
    /// Its share of [`Batch::encoded`].
    bytes: usize,
    access: Access,
    is_script: bool,
    /// For `PUBLISH`, its receivers at this server. A new leader may not know them yet.
    receivers: Option<usize>,
}

impl Batch {
    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn has_scripts(&self) -> bool {
        self.entries.iter().any(|entry| entry.is_script)
    }

    /// Whether a command may join the others.
    pub(super) fn has_room(&self, arguments: &[Bytes], commands_max: usize) -> bool {
        self.is_empty()
            || self.entries.len() < commands_max
                && self.encoded.len() + command_bytes(arguments) <= BATCH_BYTES_MAX
    }

    pub(super) fn push(&mut self, command: &Command, arguments: &[Bytes], version: Version, hub: &Hub) {
        let start = self.encoded.len();
        write_command(version, arguments, &mut self.encoded);
        let receivers = Topic::published_by(command.name).map(|topic| hub.receivers(topic, &arguments[1]));
        self.entries.push_back(Entry {
            bytes: self.encoded.len() - start,
            access: command.access,
            is_script: command.name.starts_with("eval") || command.name == "script",
            receivers,
        });
    }

    /// Completes a request with the commands, and chooses where it runs.
    pub(super) fn call(&self, mut request: Vec<u8>, bucket: &Text, needs_leader: bool) -> Call {
        request.extend_from_slice(&self.encoded);
        let has = |access| self.entries.iter().any(|entry| entry.access == access);
        if has(Access::Write) {
            Call::writing(RESP, bucket.clone(), request.into())
        } else if needs_leader || has(Access::Leader) {
            Call::at_leader(RESP, request.into())
        } else {
            Call::reading(RESP, request.into())
        }
    }

    /// Removes the first command.
    pub(super) fn skip(&mut self) {
        self.entries.pop_front();
    }

    /// Removes the first command, and appends the procedure's reply to it. Returns its size in the call.
    pub(super) fn answer(&mut self, reply: &[u8], output: &mut Vec<u8>) -> usize {
        let Some(Entry { bytes, receivers, .. }) = self.entries.pop_front() else { return 0 };
        let counted = || parse_integer(reply.strip_prefix(b":")?.trim_ascii_end());
        match receivers.filter(|own| counted().is_some_and(|counted| counted < *own as i64)) {
            Some(count) => Reply::count(count).write(Version::Resp2, output),
            None => output.extend_from_slice(reply),
        }
        bytes
    }
}

impl Connection {
    /// Answers the commands of the batch.
    pub(super) async fn run_batch(&mut self) -> Result<(), End> {
        while !self.batch.is_empty() {
            self.make_room().await?;
            let began = Instant::now();
            let request = Operation::Pipeline.begin(&self.bucket, self.batch.encoded.len());
            let batch = std::mem::take(&mut self.batch);
            let replies = self.call_batch(&batch, request, false).await;
            self.batch = batch;
            let elapsed = began.elapsed();
            if let Err(error) = replies.and_then(|replies| self.answer_batch(Reader(replies), elapsed)) {
                for _ in std::mem::take(&mut self.batch).entries {
                    self.write(&error);
                    self.count(true, elapsed);
                }
            }
            if !self.batch.is_empty() {
                // The call has stopped early because it took long, so its replies should not wait for the rest.
                self.send_now().await?;
            }
        }
        self.batch.encoded.shrink_to(BATCH_BYTES_MAX);
        Ok(())
    }

    fn answer_batch(&mut self, mut replies: Reader, elapsed: Duration) -> Result<(), Reply> {
        let mut answered_bytes = 0;
        loop {
            let reply = replies.string()?;
            answered_bytes += self.batch.answer(&reply, &mut self.transport.output);
            self.count(reply.starts_with(b"-"), elapsed);
            if replies.is_empty() {
                self.batch.encoded.drain(..answered_bytes);
                return Ok(());
            }
        }
    }

    /// Calls the procedure with the permissions of the login.
    pub(super) async fn call(&mut self, call: Call) -> Result<Bytes, Reply> {
        Ok(self.session_for(&call)?.call(call).await?)
    }

    /// The session of the login, for a call that is about to be made.
    pub(super) fn session_for(&mut self, call: &Call) -> Result<&ClientSession, Reply> {
        if call.writes() && self.written_bucket.as_ref() != Some(&self.bucket) {
            self.written_bucket = Some(self.bucket.clone());
        }
        self.login.session()
    }

    /// Runs an operation that takes nothing and only reads.
    pub(super) async fn ask(&mut self, operation: Operation) -> Result<Bytes, Reply> {
        self.call(Call::reading(RESP, operation.begin("", 0).into())).await
    }

    /// Adds a command to the metrics.
    pub(super) fn count(&self, has_failed: bool, elapsed: Duration) {
        self.port.state.metrics.record(if has_failed { QueryKind::Error } else { QueryKind::Value }, elapsed);
    }
}
