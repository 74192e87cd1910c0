//! Simulates five servers with the root and three further groups. They run the steps of `photondb-protocol`, on real replicas and
//! tables. This module implements the traits of that protocol by tasks in virtual time, as `photondb-groups` does by threads.

mod backup;
mod calls;
mod catalog;
mod clients;
mod deletes;
mod executor;
mod faults;
mod healing;
mod host;
mod judge;
mod moves;
mod proposals;
mod replica;
mod restore;
mod root;
mod session;
mod store;
mod tables;
mod term;
mod transactions;
mod view;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::time::Duration;

use self::world::World;
use crate::{Violation, describe_panic};

type Result<T, E = photondb_table::TableError> = std::result::Result<T, E>;

/// Clients arrive in so many bursts. Few operations thus meet each other, and the failures, often.
const BURSTS: u64 = 10;

/// A rule that the simulated servers can break on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupMistake {
    /// A view accepts the home that a table has in the newest catalog, instead of that in its own snapshot.
    ReadNewestHome,
    /// A view that is no moment combines the former home of a table with states from after its move.
    IgnoreLaterMoves,
    /// A statement in one group keeps a state that has a write, and lacks an earlier joint commit.
    IgnoreDoubt,
    /// A group in which a transaction has only read ignores its fences.
    PassFencesWithReads,
    /// A reader of one moment sets no barriers, and pins each group at its first read.
    SkipBarriers,
    /// A filter finds its keys in the newest index, and reads their rows in its view.
    ReadNewestIndex,
    /// The validation misses the batches that were joined behind one with a push.
    ValidateUntilPush,
    /// A decision counts as applied as soon as it has been sent.
    ForgetDecisionsEarly,
    /// A write whose answer is lost is sent again.
    RepeatWrites,
    /// A backup orders the parts of joint commits by their times, like other changes.
    MergeByTime,
    /// A backup does not wait for the record of a move before it takes changes from the new home.
    MergeAcrossMoves,
    /// The replicas of a server vote although it has started from an old snapshot.
    TrustRestoredDisks,
}

/// The parameters of a run with groups.
#[derive(Clone, Copy, Debug)]
pub struct GroupRun {
    /// Determines the whole run.
    pub seed: u64,
    /// Breaks a rule on purpose, to test that the checks notice it.
    pub mistake: Option<GroupMistake>,
    /// Whether to keep descriptions of the last events.
    pub is_verbose: bool,
}

/// What has happened in a run without an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupSummary {
    /// Identifies the sequence of all events.
    pub trace: u64,
    /// Terms of all groups.
    pub terms: u64,
    /// Times that a replica has waited for space.
    pub full_disks: u64,
    /// Writes outside of transactions.
    pub writes: u64,
    /// Commits within one group, or within the root.
    pub local_commits: u64,
    /// Commits with a decision.
    pub joint_commits: u64,
    /// Transactions that have reserved their tables.
    pub reserved_commits: u64,
    /// Transactions of servers that do not lead the root.
    pub follower_transactions: u64,
    /// Transactions that have deleted a row.
    pub deletions: u64,
    /// Transactions that have only read, and were validated.
    pub validations: u64,
    /// Batches that were joined behind one with a push.
    pub joined_batches: u64,
    /// Reads of one moment.
    pub moments: u64,
    /// Reads that have pinned each group when they reached it.
    pub lazy_reads: u64,
    /// Statements that have read one table, in one group or with one request to each.
    pub short_reads: u64,
    /// Snapshots for feeds.
    pub feeds: u64,
    /// Reads of a table that had moved since their view began.
    pub reads_across_moves: u64,
    /// Moves of tables.
    pub moves: u64,
    /// Increments of the backup.
    pub increments: u64,
    /// States at which its restore could end.
    pub restored_states: u64,
    /// Times that servers were started from old snapshots of their disks.
    pub restores: u64,
    /// Groups that have then refused to elect a leader.
    pub halted_groups: u64,
}

/// Simulates a cluster with groups. Returns the first error.
pub fn run_groups(run: GroupRun) -> Result<GroupSummary, Violation> {
    let world = Rc::new(World::new(run));
    world.spawn(async |world| world.finish(scenario(&world).await));

    let verdict = catch_unwind(AssertUnwindSafe(|| world.run()));
    let verdict = verdict.unwrap_or_else(|panic| Err(describe_panic(panic.as_ref())));
    world.shut_down();

    let mut trace = world.trace.borrow_mut();
    match verdict {
        Ok(()) => Ok(GroupSummary { trace: trace.hash, ..*world.summary.borrow() }),
        Err(detail) => Err(Violation { seed: run.seed, detail, events: trace.take_events() }),
    }
}

async fn scenario(world: &Rc<World>) -> Result<(), String> {
    world.found().map_err(|error| error.to_string())?;
    healing::wait_until_settled(world).await?;

    let faults = faults::selection(world);
    let snapshots_at = world.one_in(4).then(|| world.below(BURSTS));
    let mut snapshots = None;
    for burst in 0..BURSTS {
        if Some(burst) == snapshots_at {
            snapshots = Some(restore::Snapshots::of_some_servers(world));
        }
        if world.one_in(4) {
            moves::begin(world);
        }
        if !faults.is_empty() && world.one_in(2) {
            faults::begin(world, world.choose(&faults));
        }

        if world.one_in(10) {
            clients::begin_in_root(world);
        }
        clients::begin_burst(world);
        world.sleep_up_to(Duration::from_millis(1200)).await;
    }

    if let Some(snapshots) = snapshots {
        restore::run(world, snapshots).await?;
    }
    healing::check(world).await
}
