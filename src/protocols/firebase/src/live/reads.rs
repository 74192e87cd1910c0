//! The reads of listeners. Each ends only when the writes that its snapshot includes are in the inboxes.

use std::sync::Arc;
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBuilder};
use photondb_tree::{Leaf, Node, Path, Query};
use tokio::sync::watch;
use tokio::time::sleep;

use super::WatchOptions;
use super::hub::{Follower, Hub};
use super::listener::{Fresh, node_of};
use super::push::Data;
use super::write::{Fetched, Write};
use crate::error::TreeError;
use crate::service::Caller;
use crate::store::{Change, Depth, ReadOptions, Reading};

/// The times before a read is repeated.
const RETRY_DELAYS: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(50))
    .with_max_delay(RETRY_DELAY_MAX)
    .without_max_times();
/// Longest time between two attempts.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(1);
/// Number of times that a listener reads again because its user has no memory for the value.
const MEMORY_RETRIES_MAX: usize = 120;
/// Size of a value from which a worker encodes it, in bytes.
const INLINE_BYTES_MAX: usize = 128 << 10;
/// What a leaf adds to that size, apart from its text.
const LEAF_BYTES: usize = 64;

/// That the rules allow reading in a snapshot, and on what this depends.
pub(super) struct Permit {
    pub(super) sequence: u64,
    /// The paths that the rules have read, sorted.
    pub(super) guards: Vec<Path>,
    pub(super) uses_now: bool,
}

/// The result of a read.
pub(super) enum Outcome {
    Loaded(Permit, Box<Fresh>),
    Checked(Permit),
    /// `None` if the listener has to read its whole value instead.
    Fetched(Option<Fetched>),
}

/// What a listener reads.
pub(super) struct Reader {
    pub(super) follower: Arc<Follower>,
    pub(super) caller: Caller,
    pub(super) path: Path,
    pub(super) query: Arc<Query>,
    pub(super) options: WatchOptions,
    /// Whether a client waits for the answer to its request. Then nothing is repeated.
    pub(super) is_first: bool,
}

impl Reader {
    /// Reads the value.
    pub(super) async fn load(self) -> Result<Outcome, TreeError> {
        let mut retries_left = if self.is_first { 0 } else { MEMORY_RETRIES_MAX };
        let (permit, node, is_indexed, memory) = loop {
            let (permit, node, is_indexed) = self.read(Depth::Whole).await?;
            match self.caller.result_memory(&node).await {
                Ok(memory) => break (permit, node, is_indexed, memory),
                Err(error) if retries_left == 0 => return Err(error),
                Err(_) => drop(node),
            }
            retries_left -= 1;
            sleep(RETRY_DELAY_MAX).await;
        };
        let (query, priorities) = (self.query, self.options.priorities);
        let encode = move |node| Fresh::new(node, &query, is_indexed, priorities, memory);
        Ok(Outcome::Loaded(permit, encoded(&self.follower.hub, node, encode).await?))
    }

    /// Runs the rules.
    pub(super) async fn check(self) -> Result<Outcome, TreeError> {
        Ok(Outcome::Checked(self.read(Depth::Nothing).await?.0))
    }

    /// Reads what an event has left out, once for all listeners.
    pub(super) async fn fetch(self, write: Arc<Write>) -> Result<Outcome, TreeError> {
        let priorities = self.options.priorities;
        let start = || {
            let (sender, receiver) = watch::channel(None);
            let (follower, scope) = (Arc::clone(&self.follower), write.scope.clone());
            // It outlives this listener, because others may wait for it.
            tokio::spawn(async move {
                sender.send_replace(fetch(&follower.hub, &scope, priorities).await);
            });
            receiver
        };
        let mut shared = write.fetched[usize::from(priorities)].get_or_init(start).clone();
        let fetched = shared.wait_for(Option::is_some).await.ok().and_then(|fetched| fetched.clone());
        let bytes_max = self.caller.limits().map_or(usize::MAX, |limits| limits.memory_bytes_max);
        Ok(Outcome::Fetched(fetched.filter(|fetched| fetched.data.json().len() <= bytes_max)))
    }

    async fn read(&self, depth: Depth) -> Result<(Permit, Node, bool), TreeError> {
        let needs_index = self.is_first && self.options.needs_index;
        let options = ReadOptions { depth, needs_index, is_follow_up: !self.is_first };
        let mut delays = RETRY_DELAYS.build();
        let Reading { node, sequence, is_indexed, rule_reads, rule_uses_now } = loop {
            match attempt(&self.follower.hub, &self.caller, &self.path, &self.query, options).await {
                Ok(Some(reading)) => break reading,
                Ok(None) => {}
                Err(error) if self.is_first || !may_pass(&error) => return Err(error),
                Err(_) => sleep(delays.next().unwrap_or(RETRY_DELAY_MAX)).await,
            }
        };
        // Rules can name paths at which nothing can be written.
        let mut guards: Vec<Path> = rule_reads.iter().filter(|it| it.check().is_ok()).map(node_of).collect();
        guards.sort_unstable();
        guards.dedup();
        Ok((Permit { sequence, guards, uses_now: rule_uses_now }, node, is_indexed))
    }
}

/// Under the emulator, a read may create its namespace, and so have an unknown outcome.
fn may_pass(error: &TreeError) -> bool {
    error.is_passing() || matches!(error, TreeError::Indeterminate(_))
}

/// `None` if the feed of the journal was lost meanwhile.
async fn attempt(
    hub: &Hub,
    caller: &Caller,
    path: &Path,
    query: &Query,
    options: ReadOptions,
) -> Result<Option<Reading>, TreeError> {
    let epoch = hub.opened().await?;
    let reading = caller.read(path, query, options).await?;
    Ok(hub.reached(epoch, reading.sequence).await.then_some(reading))
}

async fn fetch(hub: &Hub, scope: &Path, priorities: bool) -> Option<Fetched> {
    let server = hub.trees.system(&hub.namespace).ok()?;
    let options = ReadOptions { is_follow_up: true, ..ReadOptions::default() };
    let reading = attempt(hub, &server, scope, &Query::default(), options).await.ok()??;
    let encode = move |node| {
        let data = Data::new(Change::Put(node), priorities);
        data.fingerprint();
        data
    };
    Some(Fetched { sequence: reading.sequence, data: encoded(hub, reading.node, encode).await.ok()? })
}

/// Calls `encode`, on a worker if the node is large.
async fn encoded<T: Send + 'static>(
    hub: &Hub,
    node: Node,
    encode: impl FnOnce(Node) -> T + Send + 'static,
) -> Result<T, TreeError> {
    let mut bytes = 0;
    let measured = node.try_for_each_leaf(|_, leaf| {
        bytes += LEAF_BYTES + if let Leaf::String(text) = leaf { text.len() } else { 0 };
        if bytes > INLINE_BYTES_MAX { Err(()) } else { Ok(()) }
    });
    match measured {
        Ok(()) => Ok(encode(node)),
        Err(()) => Ok(hub.trees.context().workers.run(move || encode(node)).await?),
    }
}
