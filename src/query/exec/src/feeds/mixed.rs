//! The union of changefeeds with other sequences. The finite ones come first.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use photondb_plan::feed::{FeedKind, FeedRow, FeedStream, Wake};
use photondb_reql::ReqlError;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::sequence::RowStream;
use crate::transaction::StatementAllowance;

/// Finite streams, and feeds after them.
pub(crate) struct MixedFeed {
    env: Arc<Environment>,
    streams: VecDeque<Box<dyn RowStream>>,
    /// For all finite streams together.
    allowance: StatementAllowance,
    feeds: VecDeque<Box<dyn FeedStream>>,
}

impl MixedFeed {
    pub(crate) fn new(env: Arc<Environment>) -> Self {
        Self {
            allowance: StatementAllowance::of(&env),
            env,
            streams: VecDeque::new(),
            feeds: VecDeque::new(),
        }
    }

    pub(crate) fn push_stream(&mut self, stream: Box<dyn RowStream>) {
        self.streams.push_back(stream);
    }

    pub(crate) fn push_feed(&mut self, feed: Box<dyn FeedStream>) {
        self.feeds.push_back(feed);
    }

    /// Reads from each feed once. The feed that was read last moves to the end.
    fn changes(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        let start = out.len();
        for _ in 0..self.feeds.len() {
            let rows_max = budget.rows_max.saturating_sub(out.len() - start);
            if rows_max == 0 {
                break;
            }
            let Some(mut feed) = self.feeds.pop_front() else { break };
            if feed.next_batch(&Budget { rows_max, ..*budget }, out)? {
                self.feeds.push_back(feed);
            }
        }
        Ok(())
    }
}

impl FeedStream for MixedFeed {
    fn first_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let start = out.len();
        for feed in &mut self.feeds {
            let rows_max = budget.rows_max.saturating_sub(out.len() - start);
            if rows_max == 0 {
                break;
            }
            // If a feed ends here, the next call reports it again.
            feed.first_batch(&Budget { rows_max, ..*budget }, out)?;
        }
        Ok(true)
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let start = out.len();
        while let Some(stream) = self.streams.front_mut() {
            let mut rows = Vec::new();
            let read = || self.env.check_cancelled().and_then(|()| stream.next_batch(budget, &mut rows));
            let more = self.allowance.spend(read)?;
            out.extend(rows.into_iter().map(FeedRow::Own));
            if !more.map_err(|error| error.into_reql(&self.env.ast))? {
                self.streams.pop_front();
            }
            if out.len() > start {
                return Ok(true);
            }
        }
        self.changes(budget, out)?;
        Ok(!self.feeds.is_empty())
    }

    fn on_ready(&mut self, wake: Wake) {
        for feed in &mut self.feeds {
            feed.on_ready(Arc::clone(&wake));
        }
    }

    fn prepare(&mut self) {
        for feed in &mut self.feeds {
            feed.prepare();
        }
    }

    fn may_block(&self) -> bool {
        // Ask all of them, because a feed keeps to its last answer.
        self.feeds.iter().filter(|feed| feed.may_block()).count() > 0 || !self.streams.is_empty()
    }

    fn prepares_by_reading(&self) -> bool {
        self.feeds.iter().any(|feed| feed.prepares_by_reading())
    }

    fn due_in(&self) -> Option<Duration> {
        self.feeds.iter().filter_map(|feed| feed.due_in()).min()
    }

    fn kind(&self) -> FeedKind {
        let kinds = self.feeds.iter().map(|feed| Some(feed.kind()));
        kinds.reduce(FeedKind::joined).flatten().unwrap_or(FeedKind::Unioned)
    }

    fn includes_states(&self) -> bool {
        // As in RethinkDB, the response notes of unions do not mention states.
        false
    }
}
