//! The steps of the root's leader in a joint commit: preparing, deciding, announcing and forgetting.
//!
//! After [`prepare`], the caller adds the decision to its own batch with [`decide`], and logs that. Then it calls [`Ledger::end`], and
//! [`announce`] or [`Coordinator::abort`] if it knows the result.

use std::sync::Arc;

use photondb_base::GroupId;
use photondb_storage::{Batch, Purpose, Snapshot};
use photondb_table::TableError;

use crate::{Answer, CommitId, Decision, DecisionLog, Declined, Ledger, Preparation, Result, Vote};

/// A server that leads the root.
pub trait Coordinator {
    /// Reads or changes what it knows beyond the log.
    fn ledger<T>(&self, change: impl FnOnce(&mut Ledger) -> T) -> T;

    /// An id that no server has used.
    fn new_commit_id(&self) -> CommitId;

    /// The newest trees of the root.
    fn root(&self) -> Arc<dyn Snapshot>;

    /// Logs a batch in the root, and waits until it is applied.
    async fn log(&self, batch: Batch) -> Result<()>;

    /// Asks some groups at the same time to [apply](crate::leader::apply) decisions. Returns for each whether it needs them no more.
    async fn send_decisions(&self, decisions: &[(GroupId, Vec<Decision>)]) -> Vec<bool>;

    /// Asks some groups to [abort](crate::leader::abort) a commit. Does not wait.
    fn abort(&self, commit: CommitId, groups: &[GroupId]);
}

/// Prepares a commit in some groups, which are in ascending order. `ask` sends the requests to some of them at the same time.
pub async fn prepare(
    coordinator: &impl Coordinator,
    groups: &[GroupId],
    first_round: Preparation,
    ask: impl AsyncFn(CommitId, &[GroupId], Preparation) -> Vec<Result<Vote>>,
) -> Result<CommitId> {
    for preparation in [first_round, Preparation::Ordered] {
        // Each round has its own id, so that a late abort of the first cannot end the second.
        let commit = coordinator.new_commit_id();
        coordinator.ledger(|ledger| ledger.begin(commit));

        let groups_at_once = if preparation == Preparation::Parallel { groups.len().max(1) } else { 1 };
        let mut votes = Vec::new();
        for some in groups.chunks(groups_at_once) {
            if is_unanimous(&votes) {
                votes.extend(ask(commit, some, preparation).await);
            }
        }
        if is_unanimous(&votes) {
            return Ok(commit);
        }

        // A group whose vote was lost asks for the outcome by itself.
        let prepared = groups.iter().zip(&votes).filter(|(_, vote)| matches!(vote, Ok(Vote::Prepared)));
        let prepared: Vec<_> = prepared.map(|(group, _)| *group).collect();
        coordinator.ledger(|ledger| ledger.end(commit));
        coordinator.abort(commit, &prepared);

        if let Some(error) = votes.into_iter().find_map(Result::err) {
            return Err(error);
        }
    }
    Err(TableError::Conflict)
}

fn is_unanimous(votes: &[Result<Vote>]) -> bool {
    votes.iter().all(|vote| matches!(vote, Ok(Vote::Prepared)))
}

/// Adds the decision about a prepared commit to a batch of the root.
pub fn decide(coordinator: &impl Coordinator, commit: CommitId, groups: &[GroupId], batch: &mut Batch) {
    DecisionLog::add(batch, commit, groups);

    // Each reader sends the remaining decisions, so they should not wait for `tidy`. That reports it if they are unreadable.
    if let Ok(log) = DecisionLog::load(coordinator.root().as_ref()) {
        coordinator.ledger(|ledger| ledger.remove_applied(&log, batch));
    }
}

/// Sends some groups the decisions that they have not acknowledged.
pub async fn announce(coordinator: &impl Coordinator, groups: &[GroupId]) -> Result<()> {
    let log = DecisionLog::load(coordinator.root().as_ref())?;
    let mut lacking = Vec::new();
    for &group in groups {
        let mut decisions = log.of_group(group).entries;
        coordinator.ledger(|ledger| decisions.retain(|decision| !ledger.has_applied(group, *decision)));
        if !decisions.is_empty() {
            lacking.push((group, decisions));
        }
    }

    let acknowledgements = coordinator.send_decisions(&lacking).await;
    for ((group, decisions), is_applied) in lacking.iter().zip(acknowledgements) {
        if is_applied && let Some(last) = decisions.last() {
            coordinator.ledger(|ledger| ledger.on_applied(*group, last.number));
        }
    }
    Ok(())
}

/// Repeats the announcements to the groups that can be reached, and removes applied decisions. Must be called about once a second.
pub async fn tidy(coordinator: &impl Coordinator, is_reachable: impl Fn(GroupId) -> bool) -> Result<()> {
    let log = DecisionLog::load(coordinator.root().as_ref())?;
    let lagging = coordinator.ledger(|ledger| ledger.lagging_groups(&log));
    let reachable: Vec<_> = lagging.into_iter().filter(|group| is_reachable(*group)).collect();
    announce(coordinator, &reachable).await?;

    let mut batch = Batch::new();
    batch.set_purpose(Purpose::Freeing);
    coordinator.ledger(|ledger| ledger.remove_applied(&log, &mut batch));
    if batch.is_empty() { Ok(()) } else { coordinator.log(batch).await }
}

/// The number of a commit's decision, or `None` if there will never be one. It is declined while that is open.
pub async fn outcome(coordinator: &impl Coordinator, commit: CommitId) -> Answer<Option<u64>> {
    if coordinator.ledger(|ledger| ledger.is_running(commit)) {
        return Err(Declined::Retry);
    }

    // After an entry of its own, this leader has all earlier ones that will ever be committed.
    coordinator.log(DecisionLog::empty_entry()).await?;
    Ok(DecisionLog::load(coordinator.root().as_ref())?.number_of(commit))
}
