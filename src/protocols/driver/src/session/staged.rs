//! Short writes on the leader of a cluster.
//!
//! They run on the thread of their connection, which continues with other queries while the other servers store the
//! change. The thread that applies the change sends the response.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Instant;

use photondb_base::Cancel;
use photondb_wire::Token;

use super::Session;
use super::start::{Reply, figures, first_answer, send_first_response};
use photondb_server::durability::not_applied;
use photondb_server::metrics::QueryKind;
use photondb_server::query_runner::{ForwardedQuery, ReadyQuery, Staging};

impl Session {
    /// Runs a short query that writes. It continues if it has to wait for something else than a staged write, and has changed
    /// nothing then.
    pub(super) fn start_staged(
        self: &Arc<Self>,
        token: Token,
        query: ReadyQuery,
        body: &[u8],
    ) -> ControlFlow<(), Option<ForwardedQuery>> {
        let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned() else {
            return ControlFlow::Continue(None);
        };
        let (began, noreply, limits) = (Instant::now(), query.noreply(), query.limits());
        let cancel = Cancel::default();
        let respond = |answer| first_answer(token, answer, limits, &cancel);
        let (started, write) = match self.runner.run_staged(query, body, &cancel, respond) {
            Staging::Ended(started, write) => (started, write),
            Staging::Unfinished(forwarded) => return ControlFlow::Continue(forwarded),
        };
        let Some(write) = write else {
            self.answer_inline(token, began, Reply { noreply, limits }, started, None);
            return ControlFlow::Break(());
        };
        let (kind, rows) = figures(&started);
        let answer = match started {
            Ok(started) => match started.into_whole_answer() {
                Some(answer) => Ok(answer),
                None => return ControlFlow::Continue(None),
            },
            Err(failure) => Err(failure.error),
        };
        // Not the session itself: the thread that applies changes must not be the one that drops the database.
        let (outbox, metrics) = (Arc::clone(&self.outbox), Arc::clone(&self.runner.metrics));
        let (running, noreply) = ((metrics.queries.enter(), permit), noreply.then(|| self.fence.enter()));
        // The lease need not be checked, because only a leader can commit.
        let done = move |applied: Result<(), _>| {
            let answer = applied.map_err(not_applied).and(answer);
            metrics.record(if answer.is_ok() { kind } else { QueryKind::Error }, began.elapsed());
            metrics.rows.add(rows);
            if let Some(guard) = noreply {
                guard.finish(answer.as_ref().err());
            } else {
                send_first_response(&outbox, token, answer);
                outbox.flush();
            }
            drop(running);
        };
        write.append(self.runner.database.engine.as_ref(), Box::new(done));
        ControlFlow::Break(())
    }
}
