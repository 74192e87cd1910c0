//! Deletes the rows whose names have ended. It runs at the leader.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_catalog::Principal;
use photondb_datum::Datum;
use photondb_reql::{ErrorKind, ReqlError};
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::attendance::{Attendance, Name, PREFIX, SILENCE_MAX};
use super::{SESSIONS, connection_index};
use crate::box_future::BoxFuture;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::procedures::LeaderCall;
use crate::protocol::{QueryError, is_internal};

/// Interval at which the leader looks for silent servers.
const CHECK_PERIOD: Duration = Duration::from_secs(1);
/// Interval at which it reads all names. That finds rows that were restored, or written after the end of their name.
const SWEEP_PERIOD: Duration = Duration::from_secs(30);
/// Maximum number of names in one deletion.
const NAMES_MAX: usize = 1000;

const LIST: &str = "(db, table, index, prefix) => \
    r.db(db).table(table).between(prefix, prefix.add('g'), {index: index}).distinct({index: index})";
const DELETE: &str =
    "(db, table, index, names) => r.db(db).table(table).getAll(r.args(names), {index: index}).delete()";

#[derive(Default)]
pub(super) struct Sweeper {
    term: Mutex<Option<Term>>,
    has_work: Notify,
}

/// What the leader knows since it has begun to lead.
struct Term {
    began: Instant,
    attendance: Attendance,
    ended: Vec<Name>,
    next_sweep: Duration,
}

/// The names whose rows are to be deleted.
enum Work {
    Listed(Vec<Name>),
    /// All that have ended, and that rows have.
    Sweep,
}

impl Term {
    fn new() -> Self {
        let next_sweep = SILENCE_MAX + CHECK_PERIOD;
        Self { began: Instant::now(), attendance: Attendance::default(), ended: Vec::new(), next_sweep }
    }

    fn take_work(&mut self) -> Work {
        let now = self.began.elapsed();
        let ended = std::mem::take(&mut self.ended);
        if !self.attendance.drop_silent(now) && now < self.next_sweep {
            return Work::Listed(ended);
        }
        self.next_sweep = if now <= SILENCE_MAX { SILENCE_MAX + CHECK_PERIOD } else { now + SWEEP_PERIOD };
        Work::Sweep
    }
}

impl LeaderCall for Sweeper {
    fn run<'a>(
        &'a self,
        _: &'a Context,
        principal: &'a Principal,
        request: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, ReqlError>> {
        Box::pin(async move {
            if !is_internal(principal, SESSIONS) {
                return Err(ReqlError::new(ErrorKind::Permission, "Only servers report their connections."));
            }
            let roll =
                serde_json::from_slice(&request).map_err(|error| ReqlError::client(error.to_string()))?;
            let mut term = self.term.lock();
            let term = term.as_mut().ok_or_else(|| ReqlError::op_failed("The server does not lead yet."))?;
            match term.attendance.hear(roll, term.began.elapsed()) {
                Some(ended) => term.ended.extend(ended),
                None => term.next_sweep = Duration::ZERO,
            }
            self.has_work.notify_one();
            Ok(Bytes::new())
        })
    }
}

impl Sweeper {
    /// Works until the term ends.
    pub(super) async fn run(self: Arc<Self>, context: Arc<Context>, database: Arc<OpenDatabase>) {
        *self.term.lock() = Some(Term::new());
        loop {
            drop(timeout(CHECK_PERIOD, self.has_work.notified()).await);
            let Some(work) = self.term.lock().as_mut().map(Term::take_work) else { return };
            if matches!(&work, Work::Listed(names) if names.is_empty()) {
                continue;
            }

            let state = database.catalog.state();
            let places = state.unsettled_tables().filter_map(|table| {
                Some(
                    [state.database_name(table), table.name.clone(), connection_index(table)?.clone()]
                        .map(Datum::String),
                )
            });
            for place in places.collect::<Vec<_>>() {
                if let Err(failure) = self.clear(&context, &place, &work).await {
                    let (table, detail) = (place[1].as_str(), failure.error.message);
                    tracing::warn!(table, detail, "rows of ended connections stay until the next attempt");
                }
            }
        }
    }

    /// `place` has the names of a database, a table and an index.
    async fn clear(&self, context: &Context, place: &[Datum; 3], work: &Work) -> Result<(), QueryError> {
        let arguments = |last: Datum| [place.as_slice(), &[last]].concat();
        let ended = match work {
            Work::Listed(names) => names.clone(),
            Work::Sweep => self.ended_among(&context.auth.run(LIST, &arguments(PREFIX.into())).await?),
        };
        for names in ended.chunks(NAMES_MAX) {
            let names = Datum::array(names.iter().map(|name| name.to_string().into()));
            context.auth.write(DELETE, &arguments(names)).await?;
        }
        Ok(())
    }

    fn ended_among(&self, stored: &Datum) -> Vec<Name> {
        let term = self.term.lock();
        let has_ended =
            |name: &Name| term.as_ref().is_some_and(|it| it.attendance.has_ended(*name, it.began.elapsed()));
        let names = stored.as_array().into_iter().flatten();
        names.filter_map(|name| Name::parse(name.as_str()?)).filter(has_ended).collect()
    }
}
