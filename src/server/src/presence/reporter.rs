//! Gives out the names of a server, and reports them to the leader.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use photondb_reql::ReqlError;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::attendance::{LEASE, Name, Roll};
use super::{PROCEDURE, SESSIONS};
use crate::context::Context;
use crate::procedures::Call;
use crate::protocol::ClientSession;

/// Interval at which a server that has names shows that it is alive.
const REPORT_PERIOD: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// A report lists all names. With this pause for each unit of its duration, reports take a fifth of a core at most.
const PAUSE_FACTOR: u32 = 4;

/// The names of this server.
pub(crate) struct Reporter {
    roll: watch::Sender<Roll>,
    /// The last version that the leader has, and how often all names were ended.
    confirmed: watch::Sender<(u64, u64)>,
}

/// A name for the field `_connection`. Dropping it ends its rows.
pub struct Presence {
    context: Arc<Context>,
    name: Name,
    /// How often all names were ended before this one began.
    lapses: u64,
}

impl Default for Reporter {
    fn default() -> Self {
        let (run, _) = uuid::Uuid::new_v4().as_u64_pair();
        Self { roll: watch::Sender::new(Roll::new(run)), confirmed: watch::Sender::default() }
    }
}

impl Presence {
    /// Returns a new name when the leader knows it.
    pub async fn begin(context: &Arc<Context>) -> Result<Self, ReqlError> {
        let reporter = &context.process.presence;
        let mut opened = None;
        reporter
            .roll
            .send_modify(|roll| opened = Some((roll.open(), roll.version, reporter.confirmed.borrow().1)));
        let (name, version, lapses) = opened.ok_or_else(lost)?;
        let presence = Self { context: Arc::clone(context), name, lapses };

        let mut confirmed = reporter.confirmed.subscribe();
        let outcome = confirmed.wait_for(|now| now.0 >= version || now.1 != lapses).await.map(|now| now.1);
        if outcome.is_ok_and(|now| now == lapses) { Ok(presence) } else { Err(lost()) }
    }

    /// Waits until the leader may have deleted the rows, because it has not heard from this server.
    pub async fn until_lost(&self) -> ReqlError {
        let mut confirmed = self.context.process.presence.confirmed.subscribe();
        drop(confirmed.wait_for(|(_, lapses)| *lapses != self.lapses).await);
        lost()
    }
}

fn lost() -> ReqlError {
    ReqlError::op_failed("The presence has ended, because this server cannot reach its leader.")
}

impl fmt::Display for Presence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)
    }
}

impl Drop for Presence {
    fn drop(&mut self) {
        self.context.process.presence.roll.send_modify(|roll| roll.close(self.name));
    }
}

/// Reports each change, and repeats the report while there are names.
pub(super) async fn run(context: Arc<Context>) {
    let reporter = &context.process.presence;
    let session = ClientSession::internal(Arc::clone(&context), SESSIONS);
    let mut changes = reporter.roll.subscribe();
    let mut lease_end = Instant::now();
    loop {
        if changes.borrow().version == reporter.confirmed.borrow().0 && changes.borrow().is_empty() {
            drop(changes.changed().await);
            lease_end = Instant::now() + LEASE;
        }

        let sent = Instant::now();
        if sent >= lease_end {
            reporter.roll.send_modify(|roll| {
                roll.close_all();
                reporter.confirmed.send_modify(|(_, lapses)| *lapses += 1);
            });
            lease_end = sent + LEASE;
        }

        let (version, request) = {
            let roll = changes.borrow_and_update();
            (roll.version, serde_json::to_vec(&*roll).unwrap_or_default())
        };
        let pause = sent.elapsed() * PAUSE_FACTOR;
        if matches!(
            timeout_at(lease_end, session.call(Call::at_leader(PROCEDURE, request.into()))).await,
            Ok(Ok(_))
        ) {
            lease_end = sent + LEASE;
            reporter.confirmed.send_modify(|(confirmed, _)| *confirmed = version);
            sleep(pause.min(REPORT_PERIOD)).await;
            drop(timeout(REPORT_PERIOD, changes.changed()).await);
        } else {
            sleep(RETRY_PAUSE).await;
        }
    }
}
