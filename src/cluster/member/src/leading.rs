//! The writable database of a member, for one term as the leader.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_catalog::Server;
use photondb_driver::DriverHost;
use photondb_gateway::can_retry;

use photondb_mesh::Mesh;
use photondb_replica::{Replica, ReplicatedEngine, Role, Status};
use photondb_server::database::{DatabaseOptions, DatabaseOwner, DatabaseRole, OpenError, local_tables};
use photondb_server::records::{self, RecordChange};
use photondb_server::{ClusterSubscribers, Jobs, ProcessState, RecordedQuery};
use photondb_table::LocalShards;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, interval, sleep, timeout};

use crate::registration::{members, register};
use crate::upgrade::finish_if_older;

#[cfg(test)]
mod tests;

/// How long a server that stops waits until clients have the answers that only it can give.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// If long writes have used up that time, short ones still get so long to finish.
const ANSWER_TIMEOUT_MIN: Duration = Duration::from_millis(300);
/// New writes may be held back for a write that takes so long.
const SHORT_WRITE: Duration = Duration::from_millis(50);
/// A server that keeps running does not hand over during a write that has taken so long.
const LONG_WRITE: Duration = Duration::from_secs(2);
/// How often it waits for the running writes, if further long ones have begun meanwhile.
const WRITE_ROUNDS_MAX: usize = 3;
/// Interval at which it checks whether they have ended.
const WRITE_POLL: Duration = Duration::from_millis(2);
/// How long it waits for another server to take over.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the handover waits for queries that have been told to end.
const QUERY_END_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval at which it checks whether other servers are still there.
const CHECK_PERIOD: Duration = Duration::from_millis(20);

/// The database of a server while it leads.
pub(crate) struct Leading {
    pub(crate) term: u64,
    pub(crate) database: DatabaseOwner,
    /// Runs the frames of gateways on the database.
    pub(crate) drivers: DriverHost,
    /// Held while records are stored.
    records: Mutex<()>,
}

impl Leading {
    pub(crate) fn new(term: u64, database: DatabaseOwner, drivers: DriverHost) -> Self {
        Self { term, database, drivers, records: Mutex::default() }
    }

    /// Stores records on all members. Returns whether that has succeeded. Blocks.
    pub(crate) fn store_records(&self, changes: &[RecordChange]) -> bool {
        let _alone = self.records.lock();
        let stored = records::store(self.database.engine.as_ref(), changes);
        stored.inspect_err(|error| tracing::debug!(%error, "records cannot be stored")).is_ok()
    }
}

/// Opens the database for a term in which this server leads. Blocks.
pub(crate) fn open_term(
    replica: &Replica,
    engine: ReplicatedEngine,
    options: &DatabaseOptions,
    process: Arc<ProcessState>,
    settings: Server,
    connect: impl FnOnce(LocalShards) -> LocalShards,
) -> Result<(DatabaseOwner, Arc<LocalShards>), OpenError> {
    let status = replica.status();
    let engine = Arc::new(engine);
    let role = DatabaseRole::Leader(settings.clone());
    let open_tables = |engine, evaluator, clock| Arc::new(connect(local_tables(engine, evaluator, clock)));
    let (database, tables) = DatabaseOwner::assemble(engine, options, process, role, open_tables)?;
    tables.set_remote_subscribers(ClusterSubscribers::new(&database));
    finish_if_older(&database.catalog, database.engine.as_ref())?;
    register(&database.catalog, &settings);
    database.catalog.set_members(members(&status, &database.catalog.state(), None));
    Ok((database, tables))
}

/// Closes the database of a server that has lost the leadership, and cancels its queries. Its writes already fail.
pub(crate) fn step_down(leading: Arc<Leading>) {
    tracing::info!(term = leading.term, "this server no longer leads the cluster");
    tokio::spawn(async move {
        leading.drivers.stop().await;
        // This only ends its threads: it can no longer write.
        spawn_blocking(move || drop(leading.database.clone().close()));
    });
}

/// Waits for what would prolong a handover, while this server still accepts writes: long writes, and peers that have ended
/// without closing their connections. Returns how long the handover may wait for the remaining queries.
pub(crate) async fn prepare_handover(replica: &Replica, mesh: &Mesh, jobs: &Jobs) -> Duration {
    let (begun, mut roles) = (Instant::now(), mesh.roles());
    let preparing = async { tokio::join!(mesh.disconnect_silent_peers(), until_writes_are_short(jobs)) };
    if voter_count(replica) > 1 {
        tokio::select! {
            _ = timeout(ANSWER_TIMEOUT, preparing) => {}
            () = until_outvoted(replica, mesh) => {}
            _ = roles.wait_for(|role| !matches!(role, Role::Leader { .. })) => {}
        }
    }
    ANSWER_TIMEOUT.saturating_sub(begun.elapsed()).max(ANSWER_TIMEOUT_MIN)
}

/// Whether a write is running that a handover might have to cancel.
pub(crate) fn has_long_writes(jobs: &Jobs) -> bool {
    jobs.list().iter().any(|job| {
        job.started.elapsed() > LONG_WRITE
            && (RecordedQuery::is_command(&job.query) || !can_retry(&job.query))
    })
}

async fn until_writes_are_short(jobs: &Jobs) {
    for _ in 0..WRITE_ROUNDS_MAX {
        let begun = Instant::now();
        let writes = jobs.list().into_iter().filter(|job| !can_retry(&job.query));
        let writes: Vec<u64> = writes.map(|job| job.number).collect();
        while jobs.list().iter().any(|job| writes.binary_search(&job.number).is_ok()) {
            sleep(WRITE_POLL).await;
        }
        if begun.elapsed() < SHORT_WRITE {
            return;
        }
    }
}

fn voter_count(replica: &Replica) -> usize {
    replica.status().members.by_number.into_values().filter(|(_, votes)| *votes).count()
}

/// Ends the leadership of this server, so that clients outside of transactions notice nothing. `patience` limits the
/// wait for their queries.
pub(crate) async fn hand_over(replica: &Replica, mesh: &Mesh, leading: &Leading, patience: Duration) {
    leading.database.handles.begin_handover();
    let voters = voter_count(replica);
    let outvoted = || until_outvoted(replica, mesh);
    tokio::select! {
        left = timeout(patience, leading.drivers.leave()), if voters > 1 => if left.is_err() {
            tracing::warn!("some queries take too long to wait for them");
        },
        () = outvoted(), if voters > 1 => {}
        // No other server can take over.
        else => {}
    }

    // A query may wait for a prepared commit that only the next leader can settle, so it must not hold the handover up.
    drop(timeout(QUERY_END_TIMEOUT, leading.drivers.stop()).await);
    if voters == 1 {
        return;
    }
    replica.resign();
    // The next leader may need the vote of this server.
    let mut roles = mesh.roles();
    let has_successor = |role: &Role| matches!(role, Role::Follower { .. });
    tokio::select! {
        _ = timeout(HANDOVER_TIMEOUT, roles.wait_for(has_successor)) => {}
        () = outvoted() => {}
    }
}

/// Waits until so many other servers are gone that nothing can be written and none of them can lead.
async fn until_outvoted(replica: &Replica, mesh: &Mesh) {
    let mut checks = interval(CHECK_PERIOD);
    loop {
        checks.tick().await;
        let Status { own, members, followers, .. } = replica.status();
        let voters = members.by_number.into_iter().filter(|(_, (_, votes))| *votes);
        let voters: Vec<u64> = voters.map(|(number, _)| number).collect();
        let is_silent = |number: u64| followers.iter().any(|f| f.number == number && !f.is_connected);
        // A server that stops closes its connections, which is known before it has been silent for long.
        let is_there =
            |number: u64| number == own || (mesh.is_open(number) != Some(false) && !is_silent(number));
        if voters.iter().filter(|number| is_there(**number)).count() <= voters.len() / 2 {
            return;
        }
    }
}
