//! The end of a transaction in the groups that it has read: validating, committing, or reserving them for another attempt.

use std::collections::BTreeMap;

use photondb_base::GroupId;
use photondb_catalog::ServerId;
use photondb_table::{StoredRow, TableError, ViewKind};

use crate::coordinator::{self, Coordinator};
use crate::leader::Reads;
use crate::session::{Part, Session, Shared};
use crate::view::{View, check_complete};
use crate::{CommitId, Cut, Preparation, Result, TableVersion};

/// What a transaction stores in the groups.
#[derive(Default)]
pub struct Writes {
    /// The changed rows of each group, by table.
    pub rows: BTreeMap<GroupId, Vec<(TableVersion, Vec<StoredRow>)>>,
    /// Whether it has also read or written the root.
    pub uses_root: bool,
    /// Whether it has set the fences of its tables itself.
    pub passes_fences: bool,
}

/// How far [`commit`] has got.
pub enum Committed {
    /// One group has stored the rows.
    InGroup,
    /// These groups have prepared a joint commit. The caller goes on with [`coordinator::decide`].
    Prepared(CommitId, Vec<GroupId>),
}

/// Whether nothing that a transaction has read in the groups has changed.
pub async fn validate<S: Session>(view: &View<S>, which: Reads) -> Result<bool> {
    let session = &view.session;
    let keepers = view.read_groups();
    let results = session.validate(&keepers, which).await;
    check_complete(keepers.len(), results.len()).map_err(|broken| session.give_up(broken))?;
    for result in results {
        match result {
            Ok(true) => {}
            Ok(false) | Err(TableError::Conflict | TableError::Moved) => return Ok(false),
            Err(error) => return Err(error),
        }
    }

    // The reads of the root are validated next. A follower may lack the other half of a commit that the groups have shown.
    if which == Reads::All {
        session.wait_for_root().await?;
    }

    // A former home never shows a change.
    let root = session.newest_root();
    Ok(view.read_tables().iter().all(|home| view.check_home(root.as_ref(), home).is_ok()))
}

/// Whether the reads of a transaction that has written nothing belong together. States that were pinned one after the other only
/// do if all are still current. `is_root_unchanged` validates its reads of the root against this server's newest trees.
pub async fn validate_read_only<S: Session>(
    view: &View<S>,
    uses_root: bool,
    is_root_unchanged: impl FnOnce() -> Result<bool>,
) -> Result<bool> {
    let is_one_state = view.read_groups().len() == 1 && !view.is_in_doubt() && !uses_root;
    if is_one_state || view.is_moment() {
        return Ok(true);
    }
    Ok(validate(view, Reads::All).await? && is_root_unchanged()?)
}

/// A view for the next attempt, which holds back the other writers of the tables that this one has read.
pub async fn reserve<S: Session>(view: &View<S>) -> View<S> {
    let next = View::new(&view.session, ViewKind::Write, view.session.newest_root());
    let cut = Cut::Reserving(view.read_tables().iter().map(|home| home.table.id).collect());

    // In ascending order, like commits that wait. A group that fails here is read without a reservation.
    for (group, _) in view.read_groups() {
        if let Ok(answers) = next.send(&cut, None, vec![(group, None)]).await {
            next.holds.lock().extend(answers.into_iter().map(|(server, _)| (group, server)));
        }
    }
    next
}

/// Stores rows unless something that was read has changed. If that takes more than one group, or the root, they are only
/// prepared, and only then is `coordinator` called.
pub async fn commit<S: Session, C: Coordinator>(
    view: &View<S>,
    writes: &Writes,
    coordinator: impl FnOnce() -> Result<C>,
) -> Result<Committed> {
    let session = &view.session;
    let keepers: BTreeMap<GroupId, ServerId> = view.read_groups().into_iter().collect();
    // Each written row has been read, so its table has moved since.
    if writes.rows.keys().any(|written| !keepers.contains_key(written)) {
        return Err(TableError::Conflict);
    }

    let part = |group: &GroupId| Part {
        group: *group,
        keeper: keepers[group],
        tables: writes.rows.get(group).cloned().unwrap_or_default(),
        passes_fences: writes.passes_fences,
    };
    let groups: Vec<_> = keepers.keys().copied().collect();
    if let [only] = &groups[..]
        && !writes.uses_root
    {
        session.commit(part(only)).await?;
        return Ok(Committed::InGroup);
    }

    let first_round = if groups.len() == 1 || !view.holds.lock().is_empty() {
        // A second round would be the same, or come after the reservations have ended.
        Preparation::Ordered
    } else {
        Preparation::Parallel
    };
    let ask = async |commit, some: &[GroupId], preparation| {
        session.prepare(some.iter().map(&part).collect(), commit, preparation).await
    };
    let commit = coordinator::prepare(&coordinator()?, &groups, first_round, ask).await?;
    Ok(Committed::Prepared(commit, groups))
}
