//! `MULTI`, `EXEC` and `WATCH`.
//!
//! The queued commands of the procedure are one call. The connection runs its own ones after that, at their places among the
//! replies.

use std::collections::HashMap;
use std::time::Instant;

use bytes::Bytes;
use photondb_datum::Text;
use photondb_reql::ErrorKind;
use photondb_server::procedures::Call;

use super::Connection;
use super::batch::Batch;
use super::login::Hello;
use super::table::{Action, Target};
use crate::RESP;
use crate::commands::selection;
use crate::procedure::format::{Operation, Reader, command_bytes, write_number, write_string};
use crate::reply::{Reply, write_header};

/// Maximum size of the queued commands, in bytes. Together with the watched keys, they fit into a call.
const QUEUE_BYTES_MAX: usize = 40 << 20;
/// Maximum size of the watched keys, in bytes.
const WATCHES_BYTES_MAX: usize = 6 << 20;
/// What a queued command or a watched key takes apart from its text, in bytes.
const ENTRY_BYTES: usize = 64;
/// Maximum number of queued commands that the connection answers itself. Their replies are written without a pause.
const LOCAL_COMMANDS_MAX: usize = 1000;

/// The commands since `MULTI`.
#[derive(Default)]
pub(super) struct Queue {
    commands: Vec<(Target, Vec<Bytes>)>,
    bytes: usize,
    local_commands: usize,
    is_aborted: bool,
}

/// The hashes and tokens that documents had at `WATCH`, by bucket and key.
#[derive(Default)]
pub(super) struct Watches {
    hashes: HashMap<(Text, Bytes), Bytes>,
    bytes: usize,
}

impl Queue {
    fn operation(&self) -> Operation {
        let selects = self.commands.iter().any(|(target, _)| target.action() == Some(Action::Select));
        if selects { Operation::TransactionAcrossBuckets } else { Operation::Transaction }
    }

    /// Makes `EXEC` fail.
    pub(super) fn abort(&mut self) {
        *self = Self { is_aborted: true, ..Self::default() };
    }
}

impl Connection {
    pub(super) fn multi(&mut self) -> Result<Reply, Reply> {
        if self.queue.is_some() {
            return Err(Reply::error("ERR MULTI calls can not be nested"));
        }
        self.queue = Some(Queue::default());
        Ok(Reply::ok())
    }

    pub(super) fn discard(&mut self) -> Result<Reply, Reply> {
        self.queue.take().ok_or_else(|| Reply::error("ERR DISCARD without MULTI"))?;
        self.watches = Watches::default();
        Ok(Reply::ok())
    }

    pub(super) fn enqueue(&mut self, target: Target, arguments: &[Bytes]) -> Result<(), Reply> {
        // A call has one user.
        let changes_call = match target.action() {
            Some(Action::Auth) => true,
            Some(Action::Hello) => Hello::parse(&arguments[1..]).is_ok_and(|hello| hello.logs_in()),
            _ => false,
        };
        if changes_call {
            return Err(Reply::error("ERR Command not allowed inside a transaction"));
        }
        let Some(queue) = self.queue.as_mut().filter(|queue| !queue.is_aborted) else { return Ok(()) };
        queue.bytes += ENTRY_BYTES + command_bytes(arguments) + size_of_val(arguments);
        queue.local_commands += usize::from(
            target.action().is_some_and(|action| !matches!(action, Action::Ping | Action::Select)),
        );
        if queue.bytes > QUEUE_BYTES_MAX {
            return Err(Reply::error(format!("ERR A transaction may take {} MiB.", QUEUE_BYTES_MAX >> 20)));
        }
        if queue.local_commands > LOCAL_COMMANDS_MAX {
            return Err(Reply::error(format!(
                "ERR A transaction may have {LOCAL_COMMANDS_MAX} commands about the connection or the server."
            )));
        }
        // Slices would keep the buffers of their requests.
        queue
            .commands
            .push((target, arguments.iter().map(|argument| Bytes::copy_from_slice(argument)).collect()));
        Ok(())
    }

    /// Ends the transaction, because `EXEC` itself was refused. Returns the reply.
    pub(super) fn refuse_exec(&mut self, error: Reply) -> Reply {
        (self.queue, self.watches) = (None, Watches::default());
        let Reply::Error(text) = error else { return error };
        let reason = text.strip_prefix(b"ERR ").unwrap_or(&text);
        Reply::error([b"EXECABORT Transaction discarded because of: ", reason].concat())
    }

    /// Appends the replies, unless it fails.
    pub(super) async fn exec(&mut self) -> Result<(), Reply> {
        let queue = self.queue.take().ok_or_else(|| Reply::error("ERR EXEC without MULTI"))?;
        let watches = std::mem::take(&mut self.watches);
        if queue.is_aborted {
            return Err(Reply::error("EXECABORT Transaction discarded because of previous errors."));
        }
        let (began, mut batch) = (Instant::now(), self.batch_of(&queue));
        let Some(replies) = self.commit(queue.operation(), &batch, &watches).await? else {
            self.write(&Reply::NullArray);
            return Ok(());
        };
        let (elapsed, mut replies) = (began.elapsed(), replies.into_iter());
        write_header(b'*', queue.commands.len() as i64, &mut self.transport.output);
        // While it is present, no message gets between the replies.
        self.queue = Some(Queue::default());
        for (target, arguments) in &queue.commands {
            if let Target::Connection(command) = target {
                if command.action == Action::Select {
                    // The procedure has run it too, with the same reply.
                    replies.next();
                    batch.skip();
                }
                Box::pin(self.run_local(command, arguments)).await;
            } else if let Some(reply) = replies.next() {
                batch.answer(&reply, &mut self.transport.output);
                self.count(reply.starts_with(b"-"), elapsed);
            }
        }
        self.queue = None;
        Ok(())
    }

    /// The commands for the procedure, each with the version that the connection has at its place.
    fn batch_of(&self, queue: &Queue) -> Batch {
        let (mut batch, mut version) = (Batch::default(), self.version);
        for (target, arguments) in &queue.commands {
            match target {
                Target::Procedure(command) => batch.push(command, arguments, version, &self.port.hub),
                Target::Connection(command) if command.action == Action::Hello => {
                    version =
                        Hello::parse(&arguments[1..]).ok().and_then(|hello| hello.version).unwrap_or(version);
                }
                Target::Connection(_) => {
                    if let Some(command) = selection::find(&arguments[0]) {
                        batch.push(command, arguments, version, &self.port.hub);
                    }
                }
            }
        }
        batch
    }

    /// Returns a reply for each command, or `None` if a watched key has changed.
    async fn commit(
        &mut self,
        operation: Operation,
        batch: &Batch,
        watches: &Watches,
    ) -> Result<Option<Vec<Bytes>>, Reply> {
        if batch.is_empty() && watches.hashes.is_empty() {
            return Ok(Some(Vec::new()));
        }
        let mut request = operation.begin(&self.bucket, watches.bytes);
        write_number(watches.hashes.len(), &mut request);
        for ((bucket, key), hash) in &watches.hashes {
            [bucket.as_bytes(), key, hash].into_iter().for_each(|part| write_string(part, &mut request));
        }
        let mut replies = Reader(self.call_batch(batch, request, !watches.hashes.is_empty()).await?);
        if replies.is_empty() {
            return Ok(None);
        }
        replies.byte()?;
        Ok(Some((0..batch.len()).map(|_| replies.string()).collect::<Result<_, _>>()?))
    }

    pub(super) async fn watch(&mut self, keys: &[Bytes]) -> Result<Reply, Reply> {
        if self.queue.is_some() {
            return Err(Reply::error("ERR WATCH inside MULTI is not allowed"));
        }
        let name = |key: &Bytes| (self.bucket.clone(), Bytes::copy_from_slice(key));
        let new: Vec<_> =
            keys.iter().map(name).filter(|name| !self.watches.hashes.contains_key(name)).collect();
        let bytes: usize = new.iter().map(|(bucket, key)| ENTRY_BYTES + bucket.len() + key.len()).sum();
        if self.watches.bytes + bytes > WATCHES_BYTES_MAX {
            return Err(Reply::error(format!(
                "ERR The watched keys may take {} MiB.",
                WATCHES_BYTES_MAX >> 20
            )));
        }
        let bucket = self.bucket.clone();
        let request = |operation: Operation| {
            let mut request = operation.begin(&bucket, bytes);
            for (_, key) in &new {
                write_string(key, &mut request);
            }
            Bytes::from(request)
        };
        let session = self.login.session()?;
        let hashes = match session.call(Call::at_leader(RESP, request(Operation::Watch))).await {
            // During an upgrade, the leader may not know that operation.
            Err(failure) if failure.kind == ErrorKind::Internal => {
                session.call(Call::reading(RESP, request(Operation::Hashes))).await
            }
            hashes => hashes,
        };
        let mut hashes = Reader(hashes?);
        self.watches.bytes += bytes;
        for name in new {
            self.watches.hashes.insert(name, hashes.string()?);
        }
        Ok(Reply::ok())
    }
}
