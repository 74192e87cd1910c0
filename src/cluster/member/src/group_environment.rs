//! What a member provides for the Raft groups of partitioned tables.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak, mpsc};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::TableId;
use photondb_catalog::{ServerId, State};
use photondb_groups::{Environment, LOG_CACHE_BYTES, Lane};
use photondb_mesh::{MemberFiles, Mesh, Subject};
use photondb_protocol::placement::{RangeCondition, ServerReport};
use photondb_replica::{Replica, ReplicatedEngine, Role, Status};
use photondb_seal::{KeyRing, private};
use photondb_server::Workers;
use photondb_storage::{DiskEngine, Engine, OpenOptions, RealDisk, ReservePolicy, Snapshot, StorageError};
use photondb_table::LocalShards;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::block_in_place;
use tokio::time::timeout;

use crate::backend::MemberBackend;
use crate::read_replica::ReadReplica;

/// How long the groups wait for the latest changes of the root.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);
/// The numbers of the members are read again after this time.
const NUMBERS_AGE_MAX: Duration = Duration::from_millis(250);
/// A server has many such engines, so their logs are shorter than the root's.
const CHECKPOINT_LOG_BYTES: u64 = 16 << 20;
const SEGMENT_BYTES: u64 = 1 << 20;
/// The file of a member with how far the logs of the others have reached.
const WITNESS: &str = "witness";

/// The numbers that the members have in the root. A removed server has none, and a repair changes them.
pub(crate) struct MemberNumbers {
    replica: Arc<Replica>,
    known: Mutex<Option<(Instant, u64, Servers)>>,
}

type Servers = BTreeMap<u64, ServerId>;

impl MemberNumbers {
    pub(crate) fn new(replica: &Arc<Replica>) -> Arc<Self> {
        Arc::new(Self { replica: Arc::clone(replica), known: Mutex::default() })
    }

    fn find<T>(&self, find: impl FnOnce(u64, &Servers) -> Option<T>) -> Option<T> {
        let mut known = self.known.lock();
        known.take_if(|(read_at, ..)| read_at.elapsed() > NUMBERS_AGE_MAX);
        let (_, own, servers) = known.get_or_insert_with(|| {
            let Status { own, members, .. } = self.replica.status();
            (
                Instant::now(),
                own,
                members
                    .by_number
                    .into_iter()
                    .map(|(number, (member, _))| (number, ServerId(member.id.as_u128())))
                    .collect(),
            )
        });
        find(*own, servers)
    }

    /// The sender of a message, if it is a member and has meant this server.
    pub(crate) fn sender(&self, from: u64, to: u64) -> Option<ServerId> {
        self.find(|own, servers| servers.get(&from).copied().filter(|_| own == to))
    }
}

pub(crate) struct GroupEnvironment {
    pub(crate) directory: PathBuf,
    /// Those of the root, which encrypt all groups, too.
    pub(crate) keys: Option<KeyRing>,
    pub(crate) mesh: Arc<Mesh>,
    pub(crate) numbers: Arc<MemberNumbers>,
    pub(crate) backend: Arc<OnceLock<Weak<MemberBackend>>>,
    pub(crate) runtime: Handle,
    /// Each task has a query on some server that waits for it, which limits their number.
    pub(crate) workers: Workers,
    pub(crate) timeout_factor: f64,
}

impl GroupEnvironment {
    fn backend(&self) -> Option<Arc<MemberBackend>> {
        self.backend.get()?.upgrade()
    }

    fn read_replica(&self) -> Option<Arc<ReadReplica>> {
        self.backend()?.read_replica.get().cloned()
    }
}

impl Drop for GroupEnvironment {
    fn drop(&mut self) {
        self.workers.release_threads();
    }
}

/// Runs work that waits for other servers.
pub(crate) fn blocking<T>(work: impl FnOnce() -> T) -> T {
    // A changefeed can read documents on a thread of the runtime, whose other tasks carry the messages.
    let is_shared =
        Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
    if is_shared { block_in_place(work) } else { work() }
}

impl Environment for GroupEnvironment {
    fn send(&self, to: ServerId, lane: Lane, message: Vec<u8>) {
        let subject = match lane {
            Lane::Leadership => Subject::Leadership,
            Lane::Entries => Subject::Changes,
            Lane::Calls => Subject::Partitions,
        };
        if let Some((own, to)) = self
            .numbers
            .find(|own, servers| Some((own, *servers.iter().rfind(|(_, server)| **server == to)?.0)))
        {
            self.mesh.send_for_groups(own, to, subject, &message);
        }
    }

    fn spawn(&self, work: Box<dyn FnOnce() + Send>) {
        self.workers.spawn(work);
    }

    fn runtime(&self) -> &Handle {
        &self.runtime
    }

    fn block(&self, work: &mut dyn FnMut()) {
        blocking(work);
    }

    fn open_engine(&self, directory: &Path) -> Result<Arc<dyn Engine>, StorageError> {
        let options = OpenOptions {
            cache_bytes_max: LOG_CACHE_BYTES,
            checkpoint_log_bytes: CHECKPOINT_LOG_BYTES,
            wal_segment_bytes: SEGMENT_BYTES,
            reserve: ReservePolicy::Report,
            rotates_key: true,
            ..OpenOptions::new(Arc::new(RealDisk::open(directory, self.keys.as_ref())?))
        };
        Ok(Arc::new(DiskEngine::open(options)?))
    }

    fn disk_full(&self) -> Option<StorageError> {
        crate::disk::full(&self.directory)
    }

    fn server_report(&self, server: ServerId) -> ServerReport {
        self.backend().map(|backend| backend.peers.server_report(server)).unwrap_or_default()
    }

    fn has_range_tables(&self) -> bool {
        self.backend().is_some_and(|backend| backend.peers.placement.sharding.is_used())
    }

    fn range_tables(&self, state: &State) -> Vec<(TableId, RangeCondition)> {
        self.backend().map(|backend| backend.peers.placement.range_tables(state)).unwrap_or_default()
    }

    fn round_trip(&self, server: ServerId) -> Option<Duration> {
        let number =
            self.numbers.find(|_, servers| Some(*servers.iter().rfind(|(_, id)| **id == server)?.0))?;
        self.mesh.round_trip(number)
    }

    fn stored_witness(&self) -> Vec<u8> {
        fs::read(MemberFiles::folder(&self.directory).join(WITNESS)).unwrap_or_default()
    }

    fn store_witness(&self, notes: &[u8]) {
        let path = MemberFiles::folder(&self.directory).join(WITNESS);
        let next = path.with_extension("new");
        let written = private::create_file(&next).and_then(|mut file| file.write_all(notes));
        if let Err(error) = written.and_then(|()| fs::rename(&next, &path)) {
            // The earlier notes stay true, and a full disk is reported elsewhere.
            tracing::debug!(%error, "the notes about the logs of other servers cannot be stored");
        }
    }

    fn timeout_factor(&self) -> f64 {
        self.timeout_factor
    }

    fn root_status(&self) -> Status {
        self.numbers.replica.status()
    }

    fn root_snapshot(&self) -> Arc<dyn Snapshot> {
        self.numbers.replica.engine().snapshot()
    }

    fn root_tables(&self) -> Option<Arc<LocalShards>> {
        Some(Arc::clone(&self.read_replica()?.tables))
    }

    fn root_state(&self) -> Option<Arc<State>> {
        let replica = self.read_replica()?;
        replica.note_use();
        replica.load_metadata();
        Some(replica.database.catalog.state())
    }

    fn catalog_version(&self) -> u64 {
        let leading = self
            .backend()
            .and_then(|backend| backend.leading())
            .map(|leading| leading.database.catalog.state().version());
        leading
            .max(self.read_replica().map(|replica| replica.database.catalog.state().version()))
            .unwrap_or(0)
    }

    fn has_root_lease(&self) -> bool {
        let Role::Leader { term } = *self.mesh.roles().borrow() else { return false };
        ReplicatedEngine::new(Arc::clone(&self.numbers.replica), term).is_current()
    }

    fn catch_up(&self) -> bool {
        let Some(backend) = self.backend() else { return false };
        let (done, result) = mpsc::sync_channel(1);
        self.runtime.spawn(async move {
            done.send(timeout(CATCH_UP_TIMEOUT, backend.wait_for_changes()).await.is_ok())
        });
        blocking(|| result.recv_timeout(2 * CATCH_UP_TIMEOUT)).unwrap_or(false)
    }

    fn has_guarded_feeds(&self) -> bool {
        self.read_replica().is_some_and(|replica| replica.database.executor.has_guarded_feeds())
    }
}
