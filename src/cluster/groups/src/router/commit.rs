//! The end of a transaction in the groups that it has read: validating, committing, or reserving them for another attempt.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_protocol::{CommitId, Cut, Preparation, TableVersion, Vote, coordinator};
use photondb_table::{Commit, JointCommit, StoredRow, TableError, ViewKind};

use super::decisions::{Joint, RootCoordinator, Running};
use super::moment::wait_for_root;
use super::plan::by_group;
use super::view::{View, check_home};
use crate::Result;
use crate::blocking::run;
use crate::calls::Call;
use crate::message::{CommitRequest, Query, Request};

type RowsByGroup = BTreeMap<u64, Vec<(TableVersion, Vec<StoredRow>)>>;

pub(super) fn validate(view: &View, only_new: bool) -> Result<bool> {
    let request = Request::Validate((view.id(), only_new));
    let calls: Vec<_> =
        view.read_groups().into_iter().map(|(group, target)| Call::new(group, target, &request)).collect();
    for result in view.groups.call_all::<bool>(&calls) {
        match result {
            Ok((_, true)) => {}
            Ok((_, false)) | Err(TableError::Conflict | TableError::Moved) => return Ok(false),
            Err(error) => return Err(error),
        }
    }

    // The caller validates its reads of the root next. A follower may lack the other half of a commit that the groups have shown.
    if !only_new {
        wait_for_root(&view.groups)?;
    }

    // A former home never shows a change.
    let root = view.groups.env.root_snapshot();
    Ok(view.read_tables().iter().all(|table| check_home(root.as_ref(), table).is_ok()))
}

/// A view for the next attempt, which holds back the other writers of the tables that this one has read.
pub(super) fn reserve(view: &View) -> View {
    let next = View::new(&view.groups, ViewKind::Write, view.groups.env.root_snapshot())
        .in_root_term(view.root_term);
    let cut = Cut::Reserving(view.read_tables().iter().map(|table| table.id).collect());

    // In ascending order, like commits that wait. A group that fails here is read without a reservation.
    for group in view.read_groups().into_keys() {
        if let Ok(answers) = next.ask_at::<()>(&cut, None, &[(group, Query::Nothing)]) {
            next.holds.lock().extend(answers.into_iter().map(|(server, ())| (group, server)));
        }
    }
    next
}

pub(super) fn commit(view: &View, commit: &Commit) -> Result<Option<Box<dyn JointCommit>>> {
    let groups = &view.groups;
    let targets = view.read_groups();
    let rows = rows_by_group(commit);
    if rows.keys().any(|written| !targets.contains_key(written)) {
        return Err(TableError::Conflict);
    }

    let call = |group: u64, joint: Option<CommitId>, preparation| {
        let tables = rows.get(&group).cloned().unwrap_or_default();
        let request = CommitRequest { view: view.id(), tables, joint, passes_fences: commit.passes_fences };
        let request = match preparation {
            Preparation::Sole => Request::Commit(request),
            Preparation::Parallel | Preparation::Ordered => Request::Prepare((request, preparation)),
        };
        Call::new(group, targets[&group], &request).in_root_term(view.root_term)
    };

    let participants: Vec<_> = targets.keys().copied().collect();
    if let [only] = participants[..]
        && !commit.uses_root
    {
        groups.call_all::<()>(&[call(only, None, Preparation::Sole)]).swap_remove(0)?;
        return Ok(None);
    }

    let first_round = if !groups.has_parallel_commits() {
        Preparation::Sole
    } else if participants.len() == 1 || !view.holds.lock().is_empty() {
        // A second round would be the same, or come after the reservations have ended.
        Preparation::Ordered
    } else {
        Preparation::Parallel
    };
    let ask = async |id, some: &[u64], preparation| {
        let calls: Vec<_> = some.iter().map(|group| call(*group, Some(id), preparation)).collect();
        if preparation == Preparation::Sole {
            groups.call_all::<()>(&calls).into_iter().map(|result| result.map(|_| Vote::Prepared)).collect()
        } else {
            groups.call_all::<Vote>(&calls).into_iter().map(|result| result.map(|(_, vote)| vote)).collect()
        }
    };

    let id = run(coordinator::prepare(&RootCoordinator(groups), &participants, first_round, ask))?;
    Ok(Some(Box::new(Joint { running: Running { groups: Arc::clone(groups), id }, prepared: participants })))
}

fn rows_by_group(commit: &Commit) -> RowsByGroup {
    let mut parts = RowsByGroup::new();
    for (table, rows) in &commit.tables {
        for (group, positions) in by_group(table.layout, rows.iter().map(|(key, _)| key)) {
            let rows = positions.into_iter().map(|position| rows[position].clone()).collect();
            parts.entry(group).or_default().push((table.into(), rows));
        }
    }
    parts
}
