//! A server whose cluster has lost its majority. It describes the cluster as it sees it, and an administrator can make
//! it the only member with the query `reconfigure({emergencyRepair})`.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use photondb_catalog::{Catalog, ClusterMember, ServerId, incomplete_tables};
use photondb_groups::Groups;
use photondb_mesh::{MemberFiles, repair_running};
use photondb_replica::{Replica, Role, Status};
use photondb_seal::KeyRing;
use photondb_sharding::Sharding;
use photondb_storage::{DiskEngine, Engine, OpenOptions, RealDisk};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::error::MemberError;
use crate::partitions::{GROUPS_FOLDER, lacking_tables};

/// Without a leader for so long, the majority counts as lost. Elections take much less.
const ELECTION_TIME_MAX: Duration = Duration::from_secs(5);
/// Other survivors have sent a report within this time after the start of this server.
const DISCOVERY_TIME: Duration = Duration::from_secs(3);

/// What allows a query to give up shards.
const ERASING: &str = "`unsafe_rollback_or_erase`, which erases the missing documents of its own table for good, or with `photondb cluster repair --give-up-shards`, which erases nothing";

/// What a server does without a majority.
pub(crate) struct Minority {
    directory: PathBuf,
    replica: Arc<Replica>,
    sharding: Arc<Sharding>,
    groups: Arc<Groups>,
    /// The catalog of the database that runs this server's changefeeds and reads.
    catalog: OnceLock<Arc<Catalog>>,
    /// Since when there has been no leader.
    since: Mutex<Option<Instant>>,
    /// Whether all data is being copied from another server. Locked while the files of the member are in use.
    is_copying: Mutex<bool>,
    is_repaired: AtomicBool,
    /// Whether there has been no leader for longer than an election takes.
    is_lost: watch::Sender<bool>,
}

impl Minority {
    pub(crate) fn new(
        directory: PathBuf,
        replica: &Arc<Replica>,
        sharding: &Arc<Sharding>,
        groups: &Arc<Groups>,
    ) -> Self {
        Self {
            directory,
            replica: Arc::clone(replica),
            sharding: Arc::clone(sharding),
            groups: Arc::clone(groups),
            catalog: OnceLock::new(),
            since: Mutex::default(),
            is_copying: Mutex::default(),
            is_repaired: AtomicBool::new(false),
            is_lost: watch::Sender::new(false),
        }
    }

    /// Sets the catalog that describes the cluster while it has no leader.
    pub(crate) fn describe_in(&self, catalog: &Arc<Catalog>) {
        self.catalog.get_or_init(|| Arc::clone(catalog));
    }

    /// Finds out whether the majority is lost. `reached` are the other servers that this one has reached lately.
    pub(crate) fn check(&self, reached: &[ServerId]) {
        let Some(catalog) = self.catalog.get() else { return };
        let mut since = self.since.lock();
        let status = self.replica.status();
        *since = has_no_leader(&status).then(|| since.unwrap_or_else(Instant::now));
        let is_lost = since.is_some_and(|since| since.elapsed() >= ELECTION_TIME_MAX);
        let state = catalog.state();
        let members = status.members.by_number.iter().filter(|_| is_lost).map(|(number, (member, votes))| {
            let id = ServerId(member.id.as_u128());
            let name = state.server_by_id(id).map_or_else(|| member.name.as_str().into(), |s| s.name.clone());
            let is_connected = *number == status.own || reached.contains(&id);
            let is_ready = is_connected && status.members.has_joined(*number);
            ClusterMember {
                id,
                name,
                is_leader: false,
                votes: *votes,
                is_nonvoting: status.members.nonvoting.contains(number),
                is_ready,
                is_connected,
                is_full: false,
            }
        });
        catalog.set_members(members.collect());
        self.is_lost.send_if_modified(|old| std::mem::replace(old, is_lost) != is_lost);
    }

    /// Whether there has been no leader for longer than an election takes. This server then answers what needs none.
    pub(crate) fn is_majority_lost(&self) -> bool {
        *self.is_lost.borrow()
    }

    /// Waits until the majority is lost.
    pub(crate) async fn until_majority_lost(&self) {
        // The sender lives as long as `self`.
        drop(self.is_lost.subscribe().wait_for(|is_lost| *is_lost).await);
    }

    /// The members as this server sees them, if the majority is lost.
    pub(crate) fn members(&self) -> Option<Vec<ClusterMember>> {
        let state = self.catalog.get()?.state();
        state.is_majority_lost().then(|| state.members().to_vec())
    }

    /// Holds back repairs until the result is dropped. It says whether all data is being copied from another server.
    /// `None` during a repair.
    pub(crate) fn try_hold(&self) -> Option<MutexGuard<'_, bool>> {
        self.is_copying.try_lock()
    }

    /// The tables of which a repair would give up documents. Blocks.
    pub(crate) fn incomplete_tables(&self) -> Result<Vec<String>, String> {
        let is_missing = |group| self.groups.status(group).members.is_empty();
        let mut names = lacking_tables(self.replica.engine().snapshot().as_ref(), is_missing)
            .map_err(|error| error.to_string())?;
        for table in
            incomplete_tables(self.replica.engine().snapshot().as_ref()).map_err(|error| error.to_string())?
        {
            if self.sharding.lacks_documents(table.tree).map_err(|error| error.to_string())? {
                names.push(table.name);
            }
        }
        Ok(names)
    }

    /// Makes this server the only member, unless there is a leader again. Blocks for some seconds. The error says why
    /// that is refused or has failed.
    pub(crate) fn repair(&self, may_give_up_shards: bool) -> Result<(), String> {
        let is_copying = self.is_copying.lock();
        if has_no_leader(&self.replica.status()) {
            if *is_copying {
                // The copy could replace the repaired data. A restart ends it.
                return Err("this server is copying the data. Use `photondb cluster repair`".to_owned());
            }
            // Calls of other servers need a thread without a runtime.
            let repairing = || {
                gather(&self.sharding, &self.groups)?;
                let incomplete = if may_give_up_shards { Vec::new() } else { self.incomplete_tables()? };
                if !incomplete.is_empty() {
                    return Err(given_up_shards(&incomplete, ERASING));
                }
                repair_running(&self.directory, &self.replica).map_err(|error| error.to_string())
            };
            let repaired = thread::scope(|scope| scope.spawn(repairing).join());
            repaired.map_err(|_| "see the server's log".to_owned())??;
            self.is_repaired.store(true, Ordering::Release);
            tracing::warn!("the cluster was repaired: this server is its only member");
        }
        self.check(&[]);
        Ok(())
    }

    pub(crate) fn is_repair_requested(&self) -> bool {
        matches!(MemberFiles::requested_repair(&self.directory), Ok(Some(_)))
    }

    /// Whether this server is the only member since [`Minority::repair`].
    pub(crate) fn is_repaired(&self) -> bool {
        self.is_repaired.load(Ordering::Acquire) && self.replica.status().members.by_number.len() == 1
    }
}

/// Why a repair that would give up documents of some tables is refused. `permission` is what allows it.
pub fn given_up_shards(tables: &[String], permission: &str) -> String {
    format!(
        "it would give up shards of `{}`, which only servers have that cannot be reached. Start these servers. If they are lost for good, repeat the repair with {permission}",
        tables.join("`, `")
    )
}

/// The tables of which the directory of a stopped server lacks documents.
pub fn incomplete_tables_in(directory: &Path, keys: Option<&KeyRing>) -> Result<Vec<String>, MemberError> {
    // Incremental backups may need the whole log.
    let options = OpenOptions {
        log_keep_bytes: u64::MAX,
        ..OpenOptions::new(RealDisk::open_to_check(directory, keys)?)
    };
    incomplete_stored_tables(directory, &DiskEngine::open(options)?)
}

/// The same if the engine of the directory is open.
pub(crate) fn incomplete_stored_tables(
    directory: &Path,
    engine: &dyn Engine,
) -> Result<Vec<String>, MemberError> {
    let root = engine.snapshot();
    let partitioned =
        lacking_tables(root.as_ref(), |group| !Groups::is_stored(&directory.join(GROUPS_FOLDER), group))?;
    Ok(incomplete_tables(root.as_ref())?.into_iter().map(|table| table.name).chain(partitioned).collect())
}

/// Copies the shards of other survivors, because they stop after the repair.
fn gather(sharding: &Sharding, groups: &Arc<Groups>) -> Result<(), String> {
    let gathered = sharding.gather_documents().map_err(|error| error.to_string());
    gathered.and_then(|()| groups.gather().map_err(|error| error.to_string())).map_err(|error| {
        format!("the shards of the other survivors could not be copied: {error}. To repair without these shards, stop their servers")
    })
}

/// The same for a repair that the next start carries out. Withdraws the request if that fails.
pub(crate) async fn gather_for_repair(
    directory: PathBuf,
    sharding: Arc<Sharding>,
    groups: Arc<Groups>,
) -> Result<(), MemberError> {
    if sharding.is_used() || groups.may_exist() {
        sleep(DISCOVERY_TIME).await;
    }
    match spawn_blocking(move || gather(&sharding, &groups))
        .await
        .unwrap_or_else(|error| Err(error.to_string()))
    {
        Ok(()) => Ok(MemberFiles::set_gathered(&directory)?),
        Err(reason) => {
            tracing::error!("the repair was cancelled, because {reason}");
            Ok(MemberFiles::forget_repair(&directory)?)
        }
    }
}

fn has_no_leader(status: &Status) -> bool {
    status.role == Role::Unknown && !status.is_elected
}
