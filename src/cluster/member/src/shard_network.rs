//! Carries the messages of sharding between the servers.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{Clock, SystemClock};
use photondb_exec::StoredFunctions;
use photondb_mesh::Mesh;
use photondb_replica::Replica;
use photondb_sharding::{CallSize, Network, Sharding, ShardingOptions};
use photondb_storage::{Engine, StorageError};
use tokio::runtime::Handle;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use tokio::time::timeout;
use uuid::Uuid;

/// A message without an answer is dropped if it cannot be sent within this time.
const SEND_TIMEOUT: Duration = Duration::from_secs(3);
/// Interval at which a caller checks whether it should still wait.
const CHECK_PERIOD: Duration = Duration::from_millis(50);
/// No caller waits longer.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// How long small calls wait for earlier ones, which may need the other server's disk.
const GATHER_MAX: Duration = Duration::from_millis(2);
const CALLS_TOGETHER_MAX: usize = 64;

/// A message, and the receiver of its answer. Without an answer, the sender is dropped.
type Call = (Bytes, SyncSender<Bytes>);

struct MeshNetwork {
    mesh: Arc<Mesh>,
    runtime: Handle,
    /// The small calls for each server. Each has a thread that waits, which limits their number.
    queues: Mutex<HashMap<u128, UnboundedSender<Call>>>,
}

/// Opens sharding for the engine of a member. Must be called within a runtime.
pub(crate) fn open_sharding(
    engine: Arc<dyn Engine>,
    mesh: &Arc<Mesh>,
) -> Result<Arc<Sharding>, StorageError> {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    Sharding::open(ShardingOptions {
        engine,
        network: Arc::new(MeshNetwork {
            mesh: Arc::clone(mesh),
            runtime: Handle::current(),
            queues: Mutex::default(),
        }),
        evaluator: Arc::new(StoredFunctions::new(Arc::clone(&clock))),
        clock,
        index_of: Replica::index_of,
    })
}

impl Network for MeshNetwork {
    fn members(&self) -> Option<(u128, Vec<u128>)> {
        let (own, others) = self.mesh.member_ids()?;
        Some((own.as_u128(), others.iter().map(Uuid::as_u128).collect()))
    }

    fn has_closed(&self, server: u128) -> bool {
        self.mesh.has_closed(Uuid::from_u128(server))
    }

    fn send(&self, to: u128, message: Vec<u8>) {
        let mesh = Arc::clone(&self.mesh);
        let sending = async move { mesh.call_shard_host(Uuid::from_u128(to), vec![message.into()]).await };
        self.runtime.spawn(async { timeout(SEND_TIMEOUT, sending).await });
    }

    fn call(
        &self,
        to: u128,
        message: Vec<u8>,
        size: CallSize,
        is_worth_waiting: &dyn Fn() -> bool,
    ) -> Option<Bytes> {
        crate::group_environment::blocking(|| self.call_blocking(to, message, size, is_worth_waiting))
    }
}

impl MeshNetwork {
    fn call_blocking(
        &self,
        to: u128,
        message: Vec<u8>,
        size: CallSize,
        is_worth_waiting: &dyn Fn() -> bool,
    ) -> Option<Bytes> {
        let (answered, answer) = mpsc::sync_channel(1);
        let call = (Bytes::from(message), answered);
        match size {
            CallSize::Small => self.enqueue(to, call),
            CallSize::Large => drop(self.runtime.spawn(exchange(Arc::clone(&self.mesh), to, vec![call]))),
        }
        loop {
            match answer.recv_timeout(CHECK_PERIOD) {
                Err(RecvTimeoutError::Timeout) if is_worth_waiting() => {}
                answer => return answer.ok(),
            }
        }
    }

    fn enqueue(&self, to: u128, call: Call) {
        let mut queues = self.queues.lock();
        let queue = queues.entry(to).or_insert_with(|| {
            let (queue, calls) = unbounded_channel();
            self.runtime.spawn(send_together(Arc::clone(&self.mesh), to, calls));
            queue
        });
        // Sending fails if the runtime has ended. The caller notices that.
        drop(queue.send(call));
    }
}

/// Sends the small calls for a server. Those that arrive while others are under way share their packets, which cost more than
/// answering them.
async fn send_together(mesh: Arc<Mesh>, to: u128, mut queue: UnboundedReceiver<Call>) {
    let mut calls = Vec::new();
    while queue.recv_many(&mut calls, CALLS_TOGETHER_MAX).await > 0 {
        let exchanging = tokio::spawn(exchange(Arc::clone(&mesh), to, std::mem::take(&mut calls)));
        // After the timeout, it continues beside the next ones.
        drop(timeout(GATHER_MAX, exchanging).await);
    }
}

/// Sends calls, and passes their answers on.
async fn exchange(mesh: Arc<Mesh>, to: u128, calls: Vec<Call>) {
    let (messages, callers): (Vec<_>, Vec<_>) = calls.into_iter().unzip();
    let answers = timeout(CALL_TIMEOUT, mesh.call_shard_host(Uuid::from_u128(to), messages)).await;
    for (caller, answer) in callers.into_iter().zip(answers.unwrap_or_default()) {
        // Sending fails if the caller has given up.
        drop(answer.map(|answer| caller.send(answer)));
    }
}
