//! What must hold after the failures have ended.

use std::error::Error;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_protocol::leader::Leader;
use photondb_protocol::{DecisionLog, Participant, ROOT_GROUP};
use photondb_storage::{KeyRange, Snapshot};

use super::catalog::{Catalog, ROOT_TABLE};
use super::clients::{self, Reader};
use super::root::RootLeader;
use super::tables::{CHANGE_LOG, KEYS, Query, Row, Rows, TABLES, with_absent};
use super::transactions::{self, Plan};
use super::world::{GROUPS, World};
use crate::rows::content;

type Checked<T = ()> = Result<T, Box<dyn Error>>;

const HEALING_TIME_MAX: Duration = Duration::from_secs(60);
const CHECK_PERIOD: Duration = Duration::from_millis(200);
/// An election that the last failure has caused can still interrupt an attempt.
const ATTEMPTS_MAX: usize = 2;

pub(super) async fn check(world: &World) -> Result<(), String> {
    for attempt in 1.. {
        wait_until_settled(world).await?;
        match use_all_rows(world).await {
            Ok(()) => break,
            Err(error) if attempt == ATTEMPTS_MAX => {
                return Err(format!("the healed cluster makes no progress: {error}"));
            }
            Err(_) => {}
        }
    }

    wait_until_settled(world).await?;
    let rows = final_rows(world).map_err(|error| error.to_string())?;
    world.judge.borrow().check(&rows)?;
    check_backup(world, &rows).map_err(|error| error.to_string())
}

fn check_backup(world: &World, rows: &Rows) -> Checked {
    let groups = GROUPS.into_iter().map(|group| agreed_trees(world, group)).collect::<Checked<Vec<_>>>()?;
    world.backup.borrow().check(world, &groups, rows)
}

pub(super) async fn wait_until_settled(world: &World) -> Result<(), String> {
    let end = world.executor.now() + HEALING_TIME_MAX;
    while let Err(reason) = check_settled(world) {
        if world.executor.now() > end {
            return Err(format!("the cluster has not healed: {reason}"));
        }
        world.executor.sleep(CHECK_PERIOD).await;
    }
    Ok(())
}

fn check_settled(world: &World) -> Checked {
    if Rc::strong_count(&world.activity) > 1 {
        return Err("an operation is still running".into());
    }
    for group in [ROOT_GROUP].into_iter().chain(GROUPS) {
        check_group(world, group).map_err(|reason| format!("group {group} {reason}"))?;
    }
    Ok(())
}

fn check_group(world: &World, group: GroupId) -> Checked {
    let term = world.leader(group).ok_or("has no leader")?;
    let state = term.newest();
    let replicas = world.replicas(group);
    let decisions = DecisionLog::load(term.host.root().store.newest().trees.as_ref())?.of_group(group);

    let left_overs = [
        (term.replica.leading_term() != Some(term.number), "a deposed leader"),
        (term.update(|participant| participant.is_ending()), "a term that is ending"),
        (!Participant::begin(&state, Duration::ZERO)?.is_idle(), "a prepared commit"),
        (!term.update(|participant| participant.is_idle()), "a lock"),
        (term.update(|participant| participant.is_frozen()), "a barrier"),
        (!state.records.fences.is_empty(), "a fence"),
        (
            decisions.entries.iter().any(|decision| decision.number < decisions.through),
            "an old decision in the root",
        ),
        (replicas.iter().any(|replica| replica.is_full()), "a full disk"),
        (replicas.iter().any(|replica| replica.store.newest().index != state.index), "a replica that lags"),
    ];
    match left_overs.into_iter().find(|(is_left, _)| *is_left) {
        Some((_, what)) => Err(format!("has {what}").into()),
        None => Ok(()),
    }
}

async fn use_all_rows(world: &World) -> Checked {
    let root = RootLeader(world.leader(ROOT_GROUP).ok_or("the root has no leader")?);
    let pause_max = Duration::from_millis(1);
    let plan = Plan { reads: Vec::new(), writes: (0..KEYS).map(|key| (key, 0)).collect(), pause_max };
    transactions::run(&root, &plan).await?;
    Ok(clients::read(&root.0.host, Reader::Moment, pause_max).await?)
}

/// The trees of a group, which must be the same on all its replicas.
fn agreed_trees(world: &World, group: GroupId) -> Checked<Arc<dyn Snapshot>> {
    let trees = world.leader(group).ok_or("a group has no leader")?.newest().trees;
    let expected = content(trees.as_ref())?;
    for replica in world.replicas(group) {
        if content(replica.store.newest().trees.as_ref())? != expected {
            return Err(
                format!("server {} differs from the leader of group {group}", replica.host.number).into()
            );
        }
    }
    Ok(trees)
}

fn final_rows(world: &World) -> Checked<Rows> {
    let root = agreed_trees(world, ROOT_GROUP)?;
    let catalog = Catalog::load(root.as_ref())?;

    let mut all = Rows::new();
    for group in [ROOT_GROUP].into_iter().chain(GROUPS) {
        let trees = agreed_trees(world, group)?;
        for table in TABLES.into_iter().filter(|table| catalog.home(*table).groups.contains(&group)) {
            all.extend(table.read(trees.as_ref(), &Query::Range(table.keys()))?);
        }
    }

    let changes: u64 = all.range(ROOT_TABLE.keys()).map(|(_, row)| row).map(Row::length).sum();
    let logged = root.count(CHANGE_LOG, &KeyRange::all())?;
    if logged != changes {
        return Err(format!("the change log has {logged} entries for {changes} changes").into());
    }
    Ok(with_absent(all, 0..KEYS))
}
