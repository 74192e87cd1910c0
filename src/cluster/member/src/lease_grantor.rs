//! The leader's side of catalog leases: it grants them, and recalls them before the catalog or a credential changes.

use std::sync::{Arc, OnceLock, Weak, mpsc};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock};
use photondb_base::{BrokenInvariant, invariant};
use photondb_catalog::{AUTH_DATABASE, Catalog, State};
use photondb_mesh::Mesh;
use photondb_replica::{Admission, LeaseHolders, Permit, Replica};
use photondb_server::records::{RECORDS, RecordKind};
use photondb_storage::{Batch, Engine, Operation, Poison, StorageError, TreeId};
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::METADATA;
use crate::peer_request::PeerRequest;

/// The key in [`RECORDS`] that records for the next leader that leases may exist. Without it, a failover waits for none.
const IN_USE: &[u8] = b"\0catalog leases";
/// It is removed when no follower has asked for so long.
const IDLE_MAX: Duration = Duration::from_secs(30);
/// Pause before a recall is repeated.
const RECALL_PAUSE: Duration = Duration::from_millis(100);

/// The catalog leases of one term.
pub(crate) struct LeaseGrantor {
    mesh: Arc<Mesh>,
    runtime: Handle,
    /// That of the root's data.
    poison: Poison,
    /// The origin of the times in `holders`.
    begun: Instant,
    holders: Arc<Mutex<LeaseHolders>>,
    /// When a lease was last requested, while [`IN_USE`] is stored. Locked while that changes.
    requested: Mutex<Option<Instant>>,
    catalog: OnceLock<Weak<Catalog>>,
    /// A version of the catalog, and the trees of its tables with credentials.
    credential_trees: RwLock<(Option<u64>, Vec<TreeId>)>,
}

impl LeaseGrantor {
    /// Must be called when this server has been elected, within the runtime of the mesh.
    pub(crate) fn new(mesh: &Arc<Mesh>, replica: &Replica) -> Result<Arc<Self>, StorageError> {
        let is_in_use = replica.engine().snapshot().get(RECORDS, IN_USE)?.is_some();
        let status = replica.status();
        let mut holders = LeaseHolders::default();
        for member in status.members.by_number.keys().filter(|member| is_in_use && **member != status.own) {
            holders.grant(*member, Duration::ZERO);
        }
        Ok(Arc::new(Self {
            mesh: Arc::clone(mesh),
            runtime: Handle::current(),
            poison: replica.engine().poison().clone(),
            begun: Instant::now(),
            holders: Arc::new(Mutex::new(holders)),
            requested: Mutex::new(is_in_use.then(Instant::now)),
            catalog: OnceLock::new(),
            credential_trees: RwLock::default(),
        }))
    }

    /// Must be called before clients can write. What opening a database stores concerns no login, and waits for no lease.
    pub(crate) fn protect(&self, catalog: &Arc<Catalog>) {
        self.catalog.get_or_init(|| Arc::downgrade(catalog));
    }

    fn state(&self) -> Option<Arc<State>> {
        Some(self.catalog.get()?.upgrade()?.state())
    }

    /// Grants a lease if that is possible now, and returns the read index. `engine` is that of the term. Blocks.
    pub(crate) fn grant(&self, member: u64, engine: &dyn Engine) -> Option<u64> {
        let mut requested = self.requested.lock();
        if requested.is_none() {
            let mut batch = Batch::new();
            batch.put(RECORDS, IN_USE, []);
            engine.append(batch).ok()?;
        }
        *requested = Some(Instant::now());
        drop(requested);
        if !self.holders.lock().grant(member, self.begun.elapsed()) {
            return None;
        }
        let index = self.mesh.applied_index().ok()?;
        let (done, confirmed) = mpsc::sync_channel(1);
        engine.when_current(Box::new(move |result| drop(done.send(result))));
        confirmed.recv().ok()?.ok().map(|()| index)
    }

    /// Records that there are no leases, if none was requested for long. Must be called regularly. Blocks.
    pub(crate) fn forget_if_idle(&self, engine: &dyn Engine) {
        let mut requested = self.requested.lock();
        if requested.take_if(|last| last.elapsed() > IDLE_MAX).is_some() {
            let mut batch = Batch::new();
            batch.delete(RECORDS, IN_USE);
            // If the key stays, the next leader only waits without need.
            drop(engine.append(batch));
        }
    }
}

impl Admission for LeaseGrantor {
    fn concerns(&self, batch: &Batch) -> bool {
        let Some(state) = self.state() else { return false };
        let changes_any = |credentials: &[TreeId]| {
            batch.keys().any(|(tree, key)| match tree {
                METADATA => true,
                RECORDS => is_login(key) && ends_login(batch),
                _ => credentials.contains(&tree),
            })
        };
        let version = Some(state.version());
        if let (known, trees) = &*self.credential_trees.read()
            && *known == version
        {
            return changes_any(trees);
        }
        let tables =
            state.database(AUTH_DATABASE).into_iter().flat_map(|database| state.tables_of(database.id));
        let trees: Vec<TreeId> = tables.map(|table| table.tree).collect();
        let is_concerned = changes_any(&trees);
        *self.credential_trees.write() = (version, trees);
        is_concerned
    }

    fn admit(&self, admitted: Box<dyn FnOnce(Permit) + Send>) {
        let now = self.begun.elapsed();
        let holders = self.holders.lock().begin_change(now);
        let change = Change(Arc::clone(&self.holders));
        if holders.is_empty() {
            return admitted(Box::new(change));
        }
        let mut recalls = JoinSet::new();
        for (member, until) in holders {
            let mesh = Arc::clone(&self.mesh);
            recalls.spawn_on(async move { timeout(until - now, recall(&mesh, member)).await }, &self.runtime);
        }
        let (begun, poison) = (self.begun, self.poison.clone());
        self.runtime.spawn(async move {
            while let Some(ended) = recalls.join_next().await {
                match ended {
                    Ok(Ok(member)) => change.0.lock().recalled(member),
                    Ok(Err(_lapsed)) => {}
                    Err(_stopping) => return,
                }
            }
            if poison.enforce(change.check_unleased(begun.elapsed())).is_ok() {
                admitted(Box::new(change));
            }
        });
    }
}

fn is_login(record: &[u8]) -> bool {
    record.first() == Some(&(RecordKind::Login as u8))
}

/// New sessions need no recall, because a follower asks the leader before it refuses a cookie.
fn ends_login(batch: &Batch) -> bool {
    batch
        .operations()
        .any(|operation| matches!(operation, Operation::Delete { tree: RECORDS, key } if is_login(&key)))
}

/// Returns the member when it has given up its lease.
async fn recall(mesh: &Mesh, member: u64) -> u64 {
    let request = PeerRequest::RecallLease.encode();
    while mesh.request(member, &request).await.is_err() {
        sleep(RECALL_PAUSE).await;
    }
    member
}

/// Prevents new leases until it is dropped.
struct Change(Arc<Mutex<LeaseHolders>>);

impl Change {
    fn check_unleased(&self, now: Duration) -> Result<(), BrokenInvariant> {
        invariant!(!self.0.lock().is_held(now), "the catalog changes only while no follower holds a lease");
        Ok(())
    }
}

impl Drop for Change {
    fn drop(&mut self) {
        self.0.lock().end_change();
    }
}
