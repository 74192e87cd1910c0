//! Blocking commands. The connection repeats an attempt whenever a key may be ready, and holds nothing in between.

use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_reql::ErrorKind;
use photondb_server::procedures::Call;
use photondb_server::protocol::Cause;
use tokio::time::sleep;

use super::{Connection, End, Goal};
use crate::RESP;
use crate::commands::{Access, Command, Wait};
use crate::procedure::format::{Operation, Reader, write_command};
use crate::reply::Reply;
use crate::waiters::Waiter;

/// Maximum number of keys that a command waits for. Each takes a changefeed.
const KEYS_MAX: usize = 10_000;
/// Time for which a first attempt lets earlier clients go first. It must run eventually, because it may have an error.
const FIRST_DELAY_MAX: Duration = Duration::from_secs(2);
/// Time between two attempts while the cluster has no leader.
const NO_LEADER_PAUSE: Duration = Duration::from_millis(200);

/// How an attempt has ended. A failover gives no error, because workers stop after one, but connect again after a close.
enum Attempt {
    Answered,
    Empty,
    /// It has not run, so the wait goes on.
    NoLeader,
    /// It may have taken an element, so the connection is closed, as when a Redis fails.
    UnknownOutcome,
}

impl Connection {
    /// Runs a command until it finds something or its time is up, and appends the reply.
    pub(super) async fn run_blocking(
        &mut self,
        command: &Command,
        arguments: &[Bytes],
        wait: Wait<'_>,
    ) -> Result<(), End> {
        let mut timeout = Box::pin(sleep(wait.timeout));
        let mut encoded = Vec::new();
        write_command(self.version, arguments, &mut encoded);
        let mut encoded = Bytes::from(encoded);
        let mut waiter = None;
        if wait.keys.len() <= KEYS_MAX && self.port.waiters.would_overtake(&self.bucket, &wait) {
            let waiter = waiter.insert(self.port.waiters.join(&self.bucket, &wait));
            let delay =
                if wait.timeout.is_zero() { FIRST_DELAY_MAX } else { FIRST_DELAY_MAX.min(wait.timeout) };
            tokio::select! {
                biased;
                ended = self.wait(Goal::EndOfInput) => return ended.and(Err(End::AfterReplies)),
                () = waiter.woken() => {}
                () = sleep(delay) => {}
            }
        }
        loop {
            let requests = waiter.as_ref().map_or(0, Waiter::requests);
            let has_leader = match self.attempt(command, &mut encoded).await {
                Ok(Attempt::Answered) => return Ok(()),
                Ok(Attempt::Empty) => true,
                Ok(Attempt::NoLeader) => false,
                Ok(Attempt::UnknownOutcome) => return Err(End::AfterReplies),
                Err(error) => {
                    self.refuse(&error);
                    return Ok(());
                }
            };
            if wait.keys.len() > KEYS_MAX {
                self.refuse(&Reply::Limit(format!("A command may wait for {KEYS_MAX} keys.")));
                return Ok(());
            }
            if has_leader {
                self.create_bucket().await;
            }
            let waiter = waiter.get_or_insert_with(|| self.port.waiters.join(&self.bucket, &wait));
            waiter.note_empty(requests);
            // A client that has gone must take nothing, and a running attempt is never abandoned.
            tokio::select! {
                biased;
                ended = self.wait(Goal::EndOfInput) => return ended.and(Err(End::AfterReplies)),
                () = &mut timeout, if !wait.timeout.is_zero() => break,
                () = waiter.woken() => {}
                () = sleep(NO_LEADER_PAUSE), if !has_leader => {}
            }
        }
        self.write(&Reply::NullArray);
        self.count(false, Duration::ZERO);
        Ok(())
    }

    /// Appends the reply, or leaves the command for the next attempt in `encoded`.
    async fn attempt(&mut self, command: &Command, encoded: &mut Bytes) -> Result<Attempt, Reply> {
        let began = Instant::now();
        let request = [&Operation::Attempt.begin(&self.bucket, 0)[..], encoded].concat().into();
        let call = if command.access == Access::Write {
            Call::writing(RESP, self.bucket.clone(), request)
        } else {
            Call::reading(RESP, request)
        };
        let mut reply = match self.session_for(&call)?.call(call).await {
            Err(failure) if matches!(failure.cause, Some(Cause::NoLeader | Cause::NotCurrent)) => {
                return Ok(Attempt::NoLeader);
            }
            Err(failure) if failure.kind == ErrorKind::OpIndeterminate => return Ok(Attempt::UnknownOutcome),
            reply => Reader(reply?),
        };
        if reply.byte()? != 0 {
            *encoded = reply.0;
            return Ok(Attempt::Empty);
        }
        self.transport.output.extend_from_slice(&reply.0);
        self.count(reply.0.starts_with(b"-"), began.elapsed());
        Ok(Attempt::Answered)
    }

    /// Only a table has changefeeds. If the user may not create it, the wait polls until it exists.
    async fn create_bucket(&mut self) {
        if self.awaited_bucket.as_ref() != Some(&self.bucket) {
            self.awaited_bucket = Some(self.bucket.clone());
            let request = Operation::CreateBucket.begin(&self.bucket, 0);
            drop(self.call(Call::writing(RESP, self.bucket.clone(), request.into())).await);
        }
    }
}
