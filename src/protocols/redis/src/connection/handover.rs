//! Serving waiting clients before a writer's next command can take away what it has added for them.
//!
//! Redis serves them within the write. Here they make attempts of their own, so the writer's connection waits for those. It
//! only does so when the order matters, because a pipeline of pushes should stay one commit.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::timeout;

use super::batch::BATCH_COMMANDS_MAX;
use super::table::{Target, is_word};
use super::{Connection, End};
use crate::commands::{Access, Command};
use crate::numbers::parse_integer;

/// Time after which a writer goes on, although a waiter has not made its attempt.
const HANDOVER_DURATION_MAX: Duration = Duration::from_secs(2);
/// Number of fed keys from which their waiters are served before any command.
const FED_KEYS_MAX: usize = 1000;

impl Connection {
    /// Remembers the keys of a write for which other clients wait.
    pub(super) fn note_fed_keys(&mut self, command: &Command, arguments: &[Bytes]) {
        let waiters = &self.port.waiters;
        if command.access != Access::Write || waiters.count() == 0 {
            return;
        }

        // The keys of scripts and a few other commands have no fixed positions.
        let end = match command.last_key {
            last @ 1.. => arguments.len().min(last as usize + 1),
            _ => arguments.len(),
        };
        let keys = arguments[1..end].iter().filter(|key| waiters.is_awaited(&self.bucket, key));
        // A copy does not keep the buffer of the request alive.
        self.fed_keys.extend(keys.map(|key| Bytes::copy_from_slice(key)));
    }

    /// Whether a request could notice that the waiters have not been served.
    pub(super) fn must_serve_waiters(&self, target: &Target, arguments: &[Bytes]) -> bool {
        // Nothing comes between the commands of a transaction.
        if self.fed_keys.is_empty() || self.queue.is_some() {
            return false;
        }
        let Target::Procedure(command) = target else { return true };
        let names_fed_key = || arguments[1..].iter().any(|argument| self.fed_keys.contains(argument));
        matches!(command.name, "flushdb" | "flushall")
            || self.fed_keys.len() >= FED_KEYS_MAX
            || names_fed_key() && !only_adds(command, arguments)
    }

    /// Runs the earlier commands, and waits until the clients that wait for their keys have had their turn.
    pub(super) async fn serve_waiters(&mut self) -> Result<(), End> {
        self.run_batch().await?;

        let keys = std::mem::take(&mut self.fed_keys);
        let waiters = &self.port.waiters;
        let bucket = &self.bucket;
        let serve_all = async {
            for key in &keys {
                waiters.serve(bucket, key).await;
            }
        };
        if timeout(HANDOVER_DURATION_MAX, serve_all).await.is_err() {
            tracing::debug!("a writer goes on before the waiting clients were served");
        }
        Ok(())
    }
}

/// Whether a command leaves the elements that its batch has added.
fn only_adds(command: &Command, arguments: &[Bytes]) -> bool {
    match command.name {
        "lpush" | "rpush" | "lpushx" | "rpushx" | "zadd" => true,
        "xadd" => match arguments.get(2..).unwrap_or_default() {
            [option, rest @ ..] | [_, option, rest @ ..] if is_word(option, "maxlen") => {
                let length = rest.iter().take(2).find_map(|word| parse_integer(word));
                length.is_some_and(|length| length >= BATCH_COMMANDS_MAX as i64)
            }
            options => !options.iter().take(2).any(|option| is_word(option, "minid")),
        },
        _ => false,
    }
}
