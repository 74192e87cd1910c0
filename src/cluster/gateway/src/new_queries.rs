//! The queries that a server runs for its own clients, until it has all changes from before them.

use std::pin::Pin;

use photondb_router::{Decision, GroupState, Stage, Target, decide};
use photondb_wire::Frame;
use photondb_wire::gateway::RequestKind;
use tokio::time::error::Elapsed;

use crate::class::QueryClass;
use crate::queries::FEED_BARRIER;

/// Requests that start queries. They are held back until this server has all changes before them.
#[derive(Default)]
pub(crate) struct NewQueries<'a> {
    held: Vec<Frame>,
    /// The requests for which the server catches up, which are the first ones.
    catching_up: Option<(usize, CatchingUp<'a>)>,
}

pub(crate) type CatchingUp<'a> = Pin<Box<dyn Future<Output = Result<(), Elapsed>> + Send + 'a>>;

impl<'a> NewQueries<'a> {
    /// Keeps the requests that start queries, and later ones for the same queries. Returns the others.
    pub(crate) fn hold_back(&mut self, frames: Vec<Frame>, group: GroupState) -> Vec<Frame> {
        let mut others = Vec::new();
        for frame in frames {
            let decision =
                || decide(&QueryClass::at_replica(&frame.body), group, Stage::Queued(Target::Replica));
            let is_new =
                RequestKind::of(&frame.body) == RequestKind::Other && matches!(decision(), Decision::Wait(_));
            let is_held = is_new
                || frame.body == FEED_BARRIER
                || self.held.iter().any(|other| other.token == frame.token);
            if is_held { self.held.push(frame) } else { others.push(frame) }
        }
        others
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// Removes the requests that meet a condition.
    pub(crate) fn take(&mut self, is_wanted: impl FnMut(&mut Frame) -> bool) -> Vec<Frame> {
        let taken: Vec<Frame> = self.held.extract_if(.., is_wanted).collect();
        if !taken.is_empty() {
            self.catching_up = None;
        }
        taken
    }

    /// Waits until the server has caught up for the first requests, and returns them. `begin` catches up; later
    /// requests need another call of it. The future can be dropped and created again.
    pub(crate) async fn ready(
        &mut self,
        begin: impl FnOnce() -> CatchingUp<'a>,
    ) -> (Vec<Frame>, Result<(), Elapsed>) {
        let (count, catching_up) = self.catching_up.get_or_insert_with(|| (self.held.len(), begin()));
        let (caught_up, count) = (catching_up.await, *count);
        self.catching_up = None;
        (self.held.drain(..count).collect(), caught_up)
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use bytes::Bytes;
    use photondb_wire::Token;
    use tokio::time::{Duration, timeout};

    use super::*;

    const READ: &str = r#"[1,[15,["t"]]]"#;
    const OUTDATED_READ: &str = r#"[1,[15,["t"]],{"read_mode":"outdated"}]"#;

    fn frame(token: u64, text: &'static str) -> Frame {
        Frame { token: Token(token), body: Bytes::from_static(text.as_bytes()) }
    }

    fn tokens(frames: &[Frame]) -> Vec<u64> {
        frames.iter().map(|frame| frame.token.0).collect()
    }

    #[tokio::test]
    async fn each_query_waits_for_changes_before_it() {
        let mut new = NewQueries::default();
        let passed = new.hold_back(
            vec![frame(1, READ), frame(2, "[2]"), frame(1, "[3]"), frame(3, OUTDATED_READ)],
            GroupState::default(),
        );
        assert_eq!(tokens(&passed), [2, 3]);
        let never = timeout(Duration::ZERO, new.ready(|| Box::pin(timeout(Duration::MAX, pending()))));
        assert!(never.await.is_err());
        new.catching_up = None;
        let (first, caught_up) = new.ready(|| Box::pin(timeout(Duration::MAX, ready(())))).await;
        assert_eq!((tokens(&first), caught_up.is_ok(), new.is_empty()), (vec![1, 1], true, true));

        // A query that arrives while the server catches up needs another position of the leader.
        new.hold_back(vec![frame(4, READ)], GroupState::default());
        let (give_up, given_up) = tokio::sync::oneshot::channel::<()>();
        let catching_up = async {
            drop(given_up.await);
            timeout(Duration::ZERO, pending()).await
        };
        let begun = timeout(Duration::ZERO, new.ready(|| Box::pin(catching_up)));
        assert!(begun.await.is_err());
        new.hold_back(vec![frame(5, READ)], GroupState::default());
        drop(give_up);
        let (late, caught_up) = new.ready(|| unreachable!("it has begun")).await;
        assert_eq!((tokens(&late), caught_up.is_err(), new.is_empty()), (vec![4], true, false));
    }
}
