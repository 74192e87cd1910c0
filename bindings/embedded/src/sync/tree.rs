//! A replica of some paths of a tree. It listens at the server's tree port, and writes what it hears into the local tree.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::convert::Infallible;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use photondb_catalog::ADMIN;
use photondb_firebase::TreeError;
use photondb_firebase::service::{Caller, Change, ReadOptions, WriteOptions};
use photondb_firebase::socket::wire::{Assembled, Frames, split_into_frames};
use photondb_server::protocol::{ClientSession, Identity};
use photondb_storage::Engine;
use photondb_sync::{SyncError, TreeRecord};
use photondb_tree::{Node, Path, Query};
use tokio::sync::oneshot;
use tokio::time::{MissedTickBehavior, interval, timeout};
use url::Url;

use super::control::{Attempt, Control, Phase, now_ms};
use super::socket::{Dialer, MESSAGE_BYTES_MAX, Socket};
use super::tree_messages::{Received, Request};
use crate::error::{Error, Result};
use crate::instance::{Instance, components};
use crate::session::CLIENT;
use crate::tree::create_namespace;

/// Maximum time until the server has answered a write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
/// Interval at which refused paths are tried again.
const REFUSAL_PERIOD: Duration = Duration::from_secs(30);
/// Size of the messages after which their changes are stored, although more have arrived.
const BATCH_BYTES: usize = 256 << 10;
/// Reading this absent child makes the server send all earlier changes first.
const BARRIER_KEY: &str = "photondb-barrier";

type WriteReply = oneshot::Sender<Result<()>>;

pub(crate) struct TreeCopy {
    /// The administrator of the local tree.
    local: Caller,
    /// Locked while the record of the copy is changed.
    engine: Mutex<Weak<dyn Engine>>,
    control: Arc<Control>,
    paths: Mutex<BTreeSet<Path>>,
    /// Held while the local tree is changed.
    storing: tokio::sync::Mutex<()>,
    /// The writes that have not been sent.
    writes: Mutex<Vec<(Request, WriteReply)>>,
    last_barrier: AtomicU64,
}

impl TreeCopy {
    pub(super) async fn open(
        instance: &Instance,
        control: &Arc<Control>,
        namespace: &str,
        paths: &[Path],
    ) -> Result<Arc<Self>> {
        let context = &instance.context;
        let identity =
            Identity::trusted(&components(context)?.catalog.state(), ADMIN).ok_or(Error::Closed)?;
        let session = ClientSession::new(
            Arc::clone(context),
            Arc::clone(&context.process.metrics.driver),
            identity,
            CLIENT,
        );
        let local = instance.trees.caller_of(namespace, &session).await?;
        create_namespace(&instance.trees, &local).await?;
        let copy = Self {
            local,
            engine: Mutex::new(Arc::downgrade(&components(context)?.engine)),
            control: Arc::clone(control),
            paths: Mutex::new(paths.iter().cloned().collect()),
            storing: tokio::sync::Mutex::default(),
            writes: Mutex::default(),
            last_barrier: AtomicU64::new(0),
        };
        for former in copy.record(|record| record.paths.clone())? {
            copy.clear(&Path::parse(&former)?, paths.to_vec()).await?;
        }
        copy.record(|record| record.paths = paths.iter().map(Path::to_string).collect())?;
        Ok(Arc::new(copy))
    }

    pub(super) fn namespace(&self) -> &str {
        self.local.namespace()
    }

    pub(crate) fn check_followed(&self, path: &Path) -> Result<()> {
        if self.paths.lock().iter().any(|followed| path.starts_with(followed)) {
            return Ok(());
        }
        Err(Error::Invalid(format!("The replica does not have the path `{path}`. Add it to `paths`.")))
    }

    /// Has the server make a change that the local rules allow. When this returns, the copy shows it.
    pub(crate) async fn write(&self, caller: &Caller, path: Path, change: Change) -> Result<()> {
        match &change {
            Change::Put(_) => self.check_followed(&path)?,
            Change::Patch(patch) => {
                patch.entries().iter().try_for_each(|(below, _)| self.check_followed(&path.join(below)))?
            }
        }
        self.local.check_write_of(caller, &path, &change).await?;
        match self.control.state() {
            state if state.is_paused => return Err(self.control.unreachable()),
            state if state.phase == Phase::Denied => {
                return Err(Error::Denied(state.error.unwrap_or_default()));
            }
            _ => {}
        }
        let (reply, replied) = oneshot::channel();
        self.writes.lock().push((Request::write(&path, &change)?, reply));
        self.control.changed.notify_one();
        self.control.needed.notify_one();
        let unknown =
            || Error::Unreachable("The server has not answered. The write may have been applied.".to_owned());
        timeout(WRITE_TIMEOUT, replied).await.map_err(|_| unknown())?.map_err(|_| unknown())?
    }

    pub(super) fn fail_waiting_writes(&self, cause: &Error) {
        let error = if matches!(cause, Error::Denied(_)) { Error::Denied } else { Error::Unreachable };
        for (_, reply) in self.writes.lock().drain(..) {
            drop(reply.send(Err(error(format!("The write was not sent. {cause}")))));
        }
    }

    pub(super) fn follow(&self, path: &str) -> Result<()> {
        let path = Path::parse(path)?;
        self.record(|record| record.paths.insert(path.to_string()))?;
        self.paths.lock().insert(path);
        self.control.changed.notify_one();
        Ok(())
    }

    pub(super) async fn unfollow(&self, path: &str) -> Result<()> {
        let path = Path::parse(path)?;
        if !self.paths.lock().remove(&path) {
            return Ok(());
        }
        // The server must not assume that the copy still has the value, if the path is followed again.
        self.control.reconnect();
        let others = self.paths.lock().iter().cloned().collect();
        self.clear(&path, others).await?;
        self.record(|record| record.paths.remove(&path.to_string())).map(drop)
    }

    pub(super) fn request_barrier(&self) -> u64 {
        self.last_barrier.fetch_add(1, Ordering::SeqCst) + 1
    }

    /// Exchanges messages until the connection fails.
    pub(super) async fn follow_server(
        &self,
        dialer: &Dialer,
        url: &Url,
        attempt: &Attempt,
    ) -> Result<Infallible> {
        let socket = dialer.connect(url, None).await?;
        let mut connection = Connection {
            copy: self,
            attempt,
            socket,
            frames: Frames::default(),
            last_number: 0,
            awaited: HashMap::new(),
            listeners: BTreeMap::new(),
            changes: Vec::new(),
            barrier: 0,
            asked: 0,
            passed: 0,
        };
        connection.run().await
    }

    fn record<T>(&self, change: impl FnOnce(&mut TreeRecord) -> T) -> Result<T> {
        let engine = self.engine.lock();
        Ok(TreeRecord::update(engine.upgrade().ok_or(Error::Closed)?.as_ref(), self.namespace(), change)?)
    }

    /// The copy belongs to the first user who logs in.
    fn check_user(&self, uid: &str) -> Result<()> {
        let owner = self.record(|record| record.uid.get_or_insert_with(|| uid.into()).clone())?;
        if owner.as_str() == uid {
            return Ok(());
        }
        Err(Error::Denied(SyncError::OtherUser { owner, uid: uid.into() }.to_string()))
    }

    async fn read(&self, path: &Path) -> Result<Node> {
        Ok(self.local.read(path, &Query::default(), ReadOptions::default()).await?.node)
    }

    /// Deletes the value at a path, except for what belongs to other ones.
    async fn clear(&self, path: &Path, others: Vec<Path>) -> Result<()> {
        if others.iter().any(|other| path.starts_with(other)) {
            return Ok(());
        }
        let _storing = self.storing.lock().await;
        let mut rest = Node::EMPTY;
        for below in others.iter().filter_map(|other| other.relative_to(path)) {
            rest.set(&below, self.read(&path.join(&below)).await?);
        }
        Ok(self.local.write(path, Change::Put(rest), WriteOptions::default()).await.map(drop)?)
    }
}

/// What a request was for.
enum Awaited {
    Login,
    Listen(Path),
    Write(WriteReply),
    Barrier(u64),
}

#[derive(PartialEq)]
enum Listener {
    Starting,
    Running,
    Refused(String),
}

struct Connection<'a> {
    copy: &'a TreeCopy,
    attempt: &'a Attempt,
    socket: Socket,
    frames: Frames,
    last_number: u64,
    awaited: HashMap<u64, Awaited>,
    listeners: BTreeMap<Path, Listener>,
    /// What has been heard and not stored.
    changes: Vec<(Path, Change, WriteOptions)>,
    /// The last barrier that was noticed, the last one that was sent, and the last one that was answered.
    barrier: u64,
    asked: u64,
    passed: u64,
}

impl Connection<'_> {
    async fn run(&mut self) -> Result<Infallible> {
        if let Some(token) = &self.attempt.token {
            self.send(&Request::log_in(token)?, Awaited::Login);
        }
        let mut retries = interval(REFUSAL_PERIOD);
        retries.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            // Without its login, a request would be that of a visitor.
            if !self.awaited.values().any(|awaited| matches!(awaited, Awaited::Login)) {
                self.send_requests().await?;
            }
            let mut next = tokio::select! {
                frame = self.socket.receive() => Some(frame),
                () = self.copy.control.changed.notified() => None,
                _ = retries.tick() => {
                    self.forget_refusals();
                    None
                }
            };
            let mut bytes = 0;
            while let Some(frame) = next.transpose()? {
                bytes += frame.len();
                match self.frames.add(frame, MESSAGE_BYTES_MAX) {
                    Some(Assembled::Whole(text)) => {
                        self.handle(Received::read(&text).ok_or(SyncError::Protocol)?).await?
                    }
                    Some(Assembled::TooLarge { .. }) => return Err(SyncError::Protocol.into()),
                    None => {}
                }
                next = if bytes < BATCH_BYTES { self.socket.receive().now_or_never() } else { None };
            }
            self.store().await?;
        }
    }

    async fn send_requests(&mut self) -> Result<()> {
        let barrier = self.copy.last_barrier.load(Ordering::SeqCst);
        if std::mem::replace(&mut self.barrier, barrier) != barrier {
            self.forget_refusals();
        }
        // Taken first, so that the paths of these writes are known below.
        let writes = std::mem::take(&mut *self.copy.writes.lock());
        let new: Vec<_> = self
            .copy
            .paths
            .lock()
            .iter()
            .filter(|path| !self.listeners.contains_key(*path))
            .cloned()
            .collect();
        for path in new {
            self.send(&Request::listen(&path, &self.copy.read(&path).await?)?, Awaited::Listen(path.clone()));
            self.listeners.insert(path, Listener::Starting);
        }
        for (request, reply) in writes.into_iter().filter(|(_, reply)| !reply.is_closed()) {
            self.send(&request, Awaited::Write(reply));
        }
        let is_live = self.listeners.values().all(|listener| *listener != Listener::Starting);
        if is_live && std::mem::replace(&mut self.asked, barrier) != barrier {
            let readable = self.listeners.iter().find(|(_, listener)| **listener == Listener::Running);
            let absent =
                readable.map_or(Path::root(), |(path, _)| path.clone()).join(&Path::parse(BARRIER_KEY)?);
            self.send(&Request::get(&absent)?, Awaited::Barrier(barrier));
        }
        let refusal = self.listeners.values().find_map(|listener| match listener {
            Listener::Refused(reason) => Some(reason.clone()),
            _ => None,
        });
        self.attempt.update(|state| {
            state.set_connected(is_live, if is_live { self.passed } else { 0 }, refusal);
            state.synced_at_ms = is_live.then(now_ms).or(state.synced_at_ms);
        });
        Ok(())
    }

    fn send(&mut self, request: &Request, awaited: Awaited) {
        self.last_number += 1;
        self.awaited.insert(self.last_number, awaited);
        let text = request.encode(self.last_number);
        let frames = split_into_frames(&[&text]);
        if frames.len() > 1 {
            self.socket.send(frames.len().to_string());
        }
        for frame in frames {
            self.socket.send(frame.to_owned());
        }
    }

    async fn handle(&mut self, message: Received) -> Result<()> {
        if !matches!(message, Received::Changed(..)) {
            self.store().await?;
        }
        match message {
            Received::Changed(path, change) => self.changes.push((path, change, WriteOptions::default())),
            Received::Cancelled(path) => self.refuse(path, &TreeError::Denied).await?,
            // The cancellations that follow are those of a visitor, and must delete nothing.
            Received::LoginEnded => return Err(Error::Unreachable("The login has ended.".to_owned())),
            Received::Answer(number, outcome) => {
                match (self.awaited.remove(&number).ok_or(SyncError::Protocol)?, outcome) {
                    (Awaited::Write(reply), outcome) => {
                        drop(reply.send(outcome.map(drop).map_err(Error::from)))
                    }
                    (_, Err(TreeError::Unavailable(reason))) => return Err(Error::Unreachable(reason)),
                    (Awaited::Login, Err(error))
                    | (_, Err(error @ (TreeError::ExpiredToken | TreeError::InvalidToken(_)))) => {
                        return Err(Error::Denied(error.to_string()));
                    }
                    (Awaited::Login, Ok(uid)) => self.copy.check_user(&uid.unwrap_or_default())?,
                    (Awaited::Listen(path), Ok(_)) => drop(self.listeners.insert(path, Listener::Running)),
                    (Awaited::Listen(path), Err(error)) => self.refuse(path, &error).await?,
                    (Awaited::Barrier(barrier), _) => self.passed = barrier,
                }
            }
            Received::Other => {}
        }
        Ok(())
    }

    async fn store(&mut self) -> Result<()> {
        let _storing = self.copy.storing.lock().await;
        if !self.changes.is_empty() && self.attempt.is_current() {
            for written in self.copy.local.write_all(std::mem::take(&mut self.changes)).await? {
                written?;
            }
        }
        Ok(())
    }

    async fn refuse(&mut self, path: Path, error: &TreeError) -> Result<()> {
        self.listeners
            .insert(path.clone(), Listener::Refused(format!("The path `{path}` is refused: {error}")));
        let others = self.listeners.iter().filter(|(_, listener)| !matches!(listener, Listener::Refused(_)));
        self.copy.clear(&path, others.map(|(path, _)| path.clone()).collect()).await
    }

    fn forget_refusals(&mut self) {
        self.listeners.retain(|_, listener| !matches!(listener, Listener::Refused(_)));
    }
}
