//! Choosing the state that a reader sees.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::TableId;
use photondb_storage::{Fork, Snapshot};
use photondb_table::TableError;

use super::settlement::{note_outcomes, settle};
use super::{Leader, Lock, advance_barrier, wait_until_visible};
use crate::footprint::Footprint;
use crate::locks::Claim;
use crate::participant::Overlay;
use crate::records::TableRecord;
use crate::{
    Answer, BarrierRequest, CommitId, Cut, Decisions, Declined, GroupState, Participant, Pin, Result, ViewId,
    prepared,
};

/// Freezes the visible state until the reader pins it with [`Cut::AtBarrier`]. Returns its index, which that pin must have too.
pub async fn set_barrier(leader: &impl Leader, reader: ViewId, request: BarrierRequest) -> Answer<u64> {
    leader.confirm().await?;
    leader.update(|participant| {
        if !participant.is_ending() {
            participant.barrier.request(reader, request, &leader.newest(), leader.now());
        }
    });

    let mut index = None;
    let has_waited = |participant: &mut Participant| {
        advance_barrier(leader, participant);
        index = participant.barrier.index_for(reader);
        !participant.barrier.is_waiting(reader)
    };
    leader.wait_until(Duration::MAX, has_waited).await;
    index.ok_or(Declined::Retry)
}

/// Applies no decision that arrives from now on, until the reader pins a state with [`Cut::LoggedAtDecision`].
pub fn pause(leader: &impl Leader, reader: ViewId) {
    leader.update(|participant| participant.pause(reader, participant.last_decision(), leader.now()));
}

/// Ends the barrier, the pause and the reservation of a view.
pub fn abandon(leader: &impl Leader, view: ViewId) {
    leader.update(|participant| {
        participant.barrier.release(view);
        advance_barrier(leader, participant);
        participant.resume(view);
        participant.end_reservations(|owner| owner == view);
    });
}

/// A state with all the decisions of a reader. Fails with a conflict if the group no longer has the wanted one.
pub async fn pin(leader: &impl Leader, reader: ViewId, cut: &Cut, decisions: &Decisions) -> Answer<Pin> {
    leader.confirm().await?;
    let state = match cut {
        Cut::Newest => leader.newest(),
        Cut::AtDecision => at_decision(leader, decisions.through)?,
        Cut::AtBarrier => {
            let frozen = leader.update(|participant| {
                let frozen = participant.barrier.release(reader);
                advance_barrier(leader, participant);
                frozen
            });
            let pin = with_decided(leader, frozen.ok_or(TableError::Conflict)?, decisions)?;
            return Ok(Pin { is_in_doubt: false, ..pin });
        }
        Cut::LoggedNewest => {
            wait_until_applied(leader, decisions).await?;
            leader.newest()
        }
        Cut::LoggedAtDecision => logged_at_decision(leader, reader, decisions).await?,
        Cut::Reserving(tables) => {
            reserve(leader, reader, tables).await?;
            leader.newest()
        }
    };

    wait_until_visible(leader).await;
    Ok(with_decided(leader, state, decisions)?)
}

fn at_decision(leader: &impl Leader, through: u64) -> Result<GroupState> {
    let newest = leader.newest();
    if newest.decided <= through {
        return Ok(newest);
    }
    leader.earlier(through).ok_or(TableError::Conflict)
}

async fn wait_until_applied(leader: &impl Leader, decisions: &Decisions) -> Answer<()> {
    note_outcomes(leader, |it| it.on_decisions(&decisions.entries)).await?;
    let commits: Vec<_> = decisions.entries.iter().map(|decision| decision.commit).collect();
    settle(leader, &commits).await
}

async fn logged_at_decision(
    leader: &impl Leader,
    reader: ViewId,
    decisions: &Decisions,
) -> Answer<GroupState> {
    leader.update(|participant| participant.pause(reader, decisions.through, leader.now()));
    let applied = wait_until_applied(leader, decisions).await;
    leader.update(|participant| participant.resume(reader));
    applied?;

    let state = at_decision(leader, decisions.through)?;
    if decided_among(&prepared::list(state.trees.as_ref())?, decisions).is_empty() {
        Ok(state)
    } else {
        // One entry has applied some of these decisions together with later ones.
        Err(TableError::Conflict.into())
    }
}

async fn reserve(leader: &impl Leader, view: ViewId, tables: &[TableId]) -> Answer<()> {
    let records = leader.newest().records;
    let trees = tables.iter().filter_map(|table| records.tables.get(table)).flat_map(TableRecord::trees);
    let claim = Claim::Reservation(Footprint::of_trees(trees.collect()));

    let lock = Lock::acquire(leader, Some(view), claim).await?.keep();
    leader.update(|participant| participant.on_reserved(view, lock));
    Ok(())
}

/// `prepared` is in ascending order.
fn decided_among(prepared: &[CommitId], decisions: &Decisions) -> Vec<CommitId> {
    let decided = decisions.entries.iter().map(|decision| decision.commit);
    decided.filter(|commit| prepared.binary_search(commit).is_ok()).collect()
}

/// Adds the rows of the commits that are decided, but only prepared in a state.
fn with_decided(leader: &impl Leader, mut state: GroupState, decisions: &Decisions) -> Result<Pin> {
    let prepared = prepared::list(state.trees.as_ref())?;
    let decided = decided_among(&prepared, decisions);
    let is_in_doubt = decided.len() < prepared.len();

    if !decided.is_empty() {
        state.trees = overlay(leader, &state, decided)?;
    }
    Ok(Pin { is_in_doubt, ..Pin::of(state) })
}

fn overlay(leader: &impl Leader, state: &GroupState, commits: Vec<CommitId>) -> Result<Arc<dyn Snapshot>> {
    let known = leader.update(|participant| {
        let last = participant.last_overlay.as_ref()?;
        (last.index == state.index && last.commits == commits).then(|| Arc::clone(&last.trees))
    });
    if let Some(trees) = known {
        return Ok(trees);
    }

    let rows = prepared::rows(state.trees.as_ref(), commits.iter().copied())?;
    if rows.is_empty() {
        return Ok(Arc::clone(&state.trees));
    }
    let mut fork = Fork::new(Arc::clone(&state.trees));
    fork.apply(leader.tables().rows_as_batch(state.trees.as_ref(), &rows)?)?;

    // The batch leaves out a table that has left the group since, but the reader would find its old rows.
    let newest = leader.newest().records;
    if rows.iter().any(|(table, _)| newest.served(*table).is_err()) {
        return Err(TableError::Conflict);
    }

    let overlay = Overlay { index: state.index, commits, trees: fork.snapshot() };
    leader.update(|participant| participant.last_overlay = Some(overlay));
    Ok(fork.snapshot())
}
