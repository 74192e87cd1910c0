//! Runs the requests that servers send to the groups of this one, and replies to them.

use std::collections::HashMap;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_catalog::ServerId;
use photondb_protocol::{Answer, Declined, decoded, encoded};
use photondb_table::ByteWriter;

use crate::environment::Lane;
use crate::groups::Groups;
use crate::host::{self, short_write};
use crate::message::{DONE, FAILED, Frame, RETRY, Recipient, Request};
use crate::router::decisions::RootCoordinator;

/// The calls that this server runs, by their senders and ids.
#[derive(Default)]
pub(crate) struct Running(Mutex<HashMap<(ServerId, u64), Cancel>>);

impl Running {
    pub(crate) fn get(&self, from: ServerId, id: u64) -> Option<Cancel> {
        self.0.lock().get(&(from, id)).cloned()
    }
}

/// A call that has not been answered yet.
struct Accepted {
    groups: Arc<Groups>,
    from: ServerId,
    id: u64,
    to: Recipient,
    request: Bytes,
    cancel: Cancel,
}

impl Accepted {
    async fn answer_as_task(self) {
        let answer = {
            let mut steps = pin!(self.short_write());
            let step = |context: &mut Context<'_>| match catch_unwind(AssertUnwindSafe(|| {
                self.cancel.scope(|| steps.as_mut().poll(context))
            })) {
                Ok(polled) => polled.map(Some),
                Err(_) => Poll::Ready(None),
            };
            poll_fn(step).await
        };
        match answer.map(Result::transpose) {
            Some(None) => self.answer_on_thread(),
            answer => self.reply(answer.flatten()),
        }
    }

    /// The answer, unless the request needs a thread.
    async fn short_write(&self) -> Answer<Option<Bytes>> {
        let Request::Write((table, op)) = decoded(self.request.clone())? else { return Ok(None) };
        let summary = host::answer_short_write(&self.groups.host, self.to, table, op).await?;
        Ok(summary.map(|summary| encoded(&summary)))
    }

    fn answer_on_thread(self) {
        Arc::clone(&self.groups.peers).env.spawn(Box::new(move || {
            let Groups { host, peers, .. } = &*self.groups;
            let answer = || {
                host::answer(
                    host,
                    &RootCoordinator(peers),
                    self.from,
                    self.to,
                    decoded(self.request.clone())?,
                )
            };
            let answer = catch_unwind(AssertUnwindSafe(|| self.cancel.scope(answer)));
            self.reply(answer.ok());
        }));
    }

    /// Without an answer, the outcome is unknown. That follows a panic, which has been logged.
    fn reply(self, answer: Option<Answer>) {
        let Self { groups, from, id, .. } = self;
        let mut reply = ByteWriter::default();
        match answer {
            Some(Ok(value)) => {
                reply.byte(DONE);
                reply.raw(&value);
            }
            Some(Err(Declined::Retry)) => reply.byte(RETRY),
            Some(Err(Declined::Failed(error))) => {
                if let Ok(tables) = groups.peers.root_tables() {
                    reply.byte(FAILED);
                    error.write_bytes(tables.evaluator().as_ref(), &mut reply);
                }
            }
            None => {}
        }

        groups.peers.send(from, Lane::Calls, Frame::Reply((id, reply.into_bytes().into())));
        groups.running.0.lock().remove(&(from, id));
    }
}

impl Groups {
    /// Runs the request of a server, and replies to it. Does not block.
    pub(crate) fn accept(self: &Arc<Self>, from: ServerId, id: u64, to: Recipient, request: Bytes) {
        let cancel = Cancel::default();
        self.running.0.lock().insert((from, id), cancel.clone());

        let is_short_write = Request::is_write(&request) && request.len() <= short_write::REQUEST_BYTES_MAX;
        let call = Accepted { groups: Arc::clone(self), from, id, to, request, cancel };
        if is_short_write {
            self.peers.env.runtime().spawn(call.answer_as_task());
        } else {
            call.answer_on_thread();
        }
    }
}
