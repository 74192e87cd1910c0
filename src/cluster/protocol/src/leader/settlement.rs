//! The second phase of joint commits: applying or discarding what was prepared.

use std::time::Duration;

use photondb_base::{BrokenInvariant, invariant};

use super::{Leader, Root, advance_barrier, log, wait_until_visible};
use crate::participant::Settlement;
use crate::records::{DECIDED, PROGRESS, SETTLED, maintenance};
use crate::{Answer, CommitId, Decision, Declined, Participant, encoded, prepared};

/// How long a request waits for the settlement that another one logs.
const WAIT_MAX: Duration = Duration::from_secs(3);

/// Applies decisions, which must include all earlier ones that the group lacks. Can be repeated. After a success, the root may
/// forget them.
pub async fn apply(leader: &impl Leader, decisions: &[Decision]) -> Answer<()> {
    note_outcomes(leader, |participant| participant.on_decisions(decisions)).await?;
    let commits: Vec<_> = decisions.iter().map(|decision| decision.commit).collect();
    settle(leader, &commits).await?;

    // A commit that is unknown here has been applied, unless a newer leader has prepared it.
    leader.confirm().await?;

    // A reader behind a barrier still needs the decisions.
    wait_until_visible(leader).await;
    Ok(())
}

/// Discards a commit that will never be decided. Can be repeated.
pub async fn abort(leader: &impl Leader, commit: CommitId) -> Answer<()> {
    note_outcomes(leader, |participant| participant.on_abort(commit)).await?;
    settle(leader, &[commit]).await
}

/// Finishes what lost messages and failed servers have left behind. Must be called about twice a second.
pub async fn resolve(leader: &impl Leader, root: &impl Root) -> Answer<()> {
    let overdue = leader.update(|participant| {
        advance_barrier(leader, participant);
        participant.last_overlay = None;
        participant.overdue(leader.now())
    });

    let mut has_missed_decision = false;
    for (commit, outcome) in overdue.iter().zip(root.outcomes(&overdue).await) {
        match outcome {
            Ok(None) => note_outcomes(leader, |it| it.on_abort(*commit)).await?,
            Ok(Some(_)) => has_missed_decision = true,
            // It is still running, or the root has no leader.
            Err(_) => {}
        }
    }

    // A single decision would not show which others must be applied before it.
    if has_missed_decision {
        let decisions = root.current_decisions().await?;
        note_outcomes(leader, |it| it.on_decisions(&decisions.entries)).await?;
    }

    match leader.update(|participant| participant.begin_settlement(leader.now())) {
        Some(settlement) => carry_out(leader, &settlement).await,
        None => Ok(()),
    }
}

/// Tells the participant how some commits have ended.
pub(super) async fn note_outcomes(
    leader: &impl Leader,
    note: impl FnOnce(&mut Participant) -> Result<(), BrokenInvariant>,
) -> Answer<()> {
    let Err(broken) = leader.update(note) else { return Ok(()) };

    // A deposed leader still has the commits that its successor has applied. The root forgets those, and then calls them aborted.
    leader.confirm().await?;
    Err(leader.stop(broken))
}

/// Waits until some commits have been applied or discarded. Whoever finds no settlement under way logs the next one for all.
pub(super) async fn settle(leader: &impl Leader, commits: &[CommitId]) -> Answer<()> {
    loop {
        let mut next = None;
        let is_done_or_due = |participant: &mut Participant| {
            if !participant.has_any(commits) {
                return true;
            }
            next = participant.begin_settlement(leader.now());
            next.is_some()
        };
        if !leader.wait_until(WAIT_MAX, is_done_or_due).await {
            return Err(Declined::Retry);
        }

        match next {
            Some(settlement) => carry_out(leader, &settlement).await?,
            None => return Ok(()),
        }
    }
}

async fn carry_out(leader: &impl Leader, settlement: &Settlement) -> Answer<()> {
    let logged = log_settlement(leader, settlement).await;
    leader.update(|participant| match &logged {
        Ok(()) => participant.on_settled(settlement),
        // It may yet be applied, so only the next term can go on.
        Err(Declined::Failed(error)) if error.is_outcome_unknown() => {}
        Err(_) => participant.on_settlement_refused(),
    });
    logged
}

async fn log_settlement(leader: &impl Leader, settlement: &Settlement) -> Answer<()> {
    let trees = leader.newest().trees;
    if let Err(broken) = check_prepared(settlement, &prepared::list(trees.as_ref())?) {
        // A deposed leader applies the settlements of its successor.
        leader.confirm().await?;
        return Err(leader.stop(broken));
    }

    let rows = prepared::rows(trees.as_ref(), settlement.decided.iter().map(|decision| decision.commit))?;
    let mut batch = maintenance();
    for commit in settlement.commits() {
        prepared::remove(trees.as_ref(), commit, &mut batch)?;
    }
    if let Some(last) = settlement.decided.iter().map(|decision| decision.number).max() {
        batch.put(PROGRESS, DECIDED, encoded(&last));
        batch.put(PROGRESS, SETTLED, encoded(&settlement.decided));
    }
    drop(trees);

    log(leader, &rows, batch, None).await?;
    Ok(())
}

fn check_prepared(settlement: &Settlement, stored: &[CommitId]) -> Result<(), BrokenInvariant> {
    let is_stored = |decision: &Decision| stored.binary_search(&decision.commit).is_ok();
    invariant!(settlement.decided.iter().all(is_stored), "only a prepared commit is applied");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decided_commit_without_its_rows_breaks_an_invariant() {
        let decided = vec![Decision { number: 1, commit: CommitId(7) }];
        let settlement = Settlement { decided, aborted: Vec::new() };

        assert!(check_prepared(&settlement, &[CommitId(3), CommitId(7)]).is_ok());
        assert!(check_prepared(&settlement, &[CommitId(3)]).is_err());
    }
}
