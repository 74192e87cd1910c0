//! The scripts that a connection has sent. Clients take them for cached while it is open, and some cannot load them again
//! within `MULTI`. So the connection gives them to each new leader.

use bytes::Bytes;
use hashbrown::HashSet;
use photondb_reql::ErrorKind;

use super::Connection;
use super::batch::Batch;
use super::table::is_word;
use crate::commands::Command;
use crate::procedure::format::{Operation, Reader, write_number, write_string};
use crate::reply::Reply;

/// Maximum size of the remembered scripts, in bytes. Further ones can get `NOSCRIPT` after a failover.
const BYTES_MAX: usize = 2 << 20;
/// What a script takes apart from its text, in bytes.
const SCRIPT_BYTES: usize = 1024;

/// Their texts, and who has them.
#[derive(Default)]
pub(super) struct SentScripts {
    texts: HashSet<Bytes>,
    bytes: usize,
    /// The id of the cache that the last script has reached. Empty before the first.
    cache_id: Bytes,
}

impl SentScripts {
    /// Remembers the script in a command, if it has one.
    pub(super) fn note(&mut self, command: &Command, arguments: &[Bytes]) {
        let text = match (command.name, arguments) {
            ("eval" | "eval_ro", [_, text, ..]) => text,
            ("script", [_, word, text]) if is_word(word, "load") => text,
            _ => return,
        };
        let bytes = self.bytes + SCRIPT_BYTES + text.len();
        if bytes <= BYTES_MAX && !self.texts.contains(text) {
            self.texts.insert(Bytes::copy_from_slice(text));
            self.bytes = bytes;
        }
    }

    fn before(&self, request: &[u8], has_texts: bool) -> Vec<u8> {
        let mut call = Operation::WithScripts.begin("", request.len());
        write_string(&self.cache_id, &mut call);
        write_number(if has_texts { self.texts.len() } else { 0 }, &mut call);
        for text in self.texts.iter().take_while(|_| has_texts) {
            write_string(text, &mut call);
        }
        call.extend_from_slice(request);
        call
    }
}

impl Connection {
    /// Completes a request with the commands of a batch, and makes the call.
    pub(super) async fn call_batch(
        &mut self,
        batch: &Batch,
        request: Vec<u8>,
        needs_leader: bool,
    ) -> Result<Bytes, Reply> {
        if self.scripts.texts.is_empty() || !batch.has_scripts() {
            return self.call(batch.call(request, &self.bucket, needs_leader)).await;
        }
        for has_texts in [false, true] {
            let call = batch.call(self.scripts.before(&request, has_texts), &self.bucket, true);
            let mut reply = match self.session_for(&call)?.call(call).await {
                // During an upgrade, the leader may not know that operation. It has then run nothing.
                Err(failure) if failure.kind == ErrorKind::Internal => break,
                reply => Reader(reply?),
            };
            if !reply.is_empty() {
                self.scripts.cache_id = Bytes::copy_from_slice(&reply.string()?);
                return Ok(reply.0);
            }
        }
        self.call(batch.call(request, &self.bucket, needs_leader)).await
    }
}
