//! The advisory locks and the channels of sessions, and the delivery of notifications.
//!
//! All commits of SQL happen at the leader, so it passes notifications from memory. A session that could have missed one
//! loses its registration instead.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_catalog::Principal;
use photondb_reql::ReqlError;
use photondb_server::handles::{HandleId, Resource};
use photondb_sql_value::{Error, Result, SqlState, Value};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::locks::{Lock, LockSet};
use super::{Host, Served};
use crate::errors::{database_closed, denied_to_restricted, from_handle, registration_lost, too_many};
use crate::reply::Notification;
use crate::request::{Request, Response, Work};

/// A registration that is not renewed ends after this time.
pub(super) const REGISTRATION_LIFETIME: Duration = photondb_server::limits::HANDLE_LEASE;
/// How long a renewal waits for notifications.
const WATCH_PAUSE: Duration = Duration::from_secs(2);
/// How long a session waits for the answer. The last renewal was a pause before its request.
pub(crate) const WATCH_ANSWER_MAX: Duration = Duration::from_secs(10);
/// Maximum size of the notifications of a transaction, and of those that wait for a session, in bytes.
pub(crate) const NOTIFICATIONS_BYTES_MAX: usize = 32 << 20;
/// Size after which an answer takes no further notification, in bytes.
const BATCH_BYTES_MAX: usize = 256 << 10;
/// The limits of PostgreSQL, in bytes.
const CHANNEL_BYTES_MAX: usize = 63;
const PAYLOAD_BYTES_MAX: usize = 7999;
/// Maximum number of the channels of a session.
const CHANNELS_MAX: usize = 100_000;

/// The registration of a session.
pub(super) struct Registered {
    locks: LockSet,
    /// How often it has taken each lock.
    counts: Mutex<HashMap<Lock, u32>>,
    channels: Mutex<HashSet<String>>,
    inbox: Mutex<Inbox>,
    arrived: Notify,
}

#[derive(Default)]
struct Inbox {
    notifications: std::collections::VecDeque<Arc<Notification>>,
    /// It stays above the limit once that was exceeded.
    bytes: usize,
}

/// The listeners, by their database and channel.
#[derive(Default)]
pub(super) struct Channels(Mutex<HashMap<(Arc<str>, String), Listeners>>);

type Listeners = Vec<Weak<Registered>>;

/// What a transaction does when it commits.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum ChannelAction {
    Listen(String),
    /// Of one channel, or of all.
    Unlisten(Option<String>),
    Notify(Arc<Notification>),
}

#[derive(Clone)]
struct SharedRegistration {
    registered: Arc<Registered>,
    channels: Arc<Channels>,
    database: Arc<str>,
}

impl Resource for SharedRegistration {
    fn lifetime(&self) -> Option<Duration> {
        Some(REGISTRATION_LIFETIME)
    }

    fn check(&self) -> Result<(), ReqlError> {
        if self.registered.inbox.lock().bytes > NOTIFICATIONS_BYTES_MAX {
            return Err(ReqlError::op_failed("The notifications were not read."));
        }
        Ok(())
    }

    fn release(&self) {
        self.registered.unlock_all();
        self.channels.unlisten(&self.database, &self.registered, None);
    }
}

impl Notification {
    pub(super) fn checked(process_id: i32, channel: &str, payload: &str) -> Result<Arc<Self>> {
        let problem = match () {
            () if channel.is_empty() => "channel name cannot be empty",
            () if channel.len() > CHANNEL_BYTES_MAX => "channel name too long",
            () if payload.len() > PAYLOAD_BYTES_MAX => "payload string too long",
            () => {
                return Ok(Arc::new(Self {
                    process_id,
                    channel: channel.to_owned(),
                    payload: payload.to_owned(),
                }));
            }
        };
        Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, problem))
    }

    pub(crate) fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.channel.len() + self.payload.len()
    }
}

impl Registered {
    pub(super) fn try_lock(&self, lock: Lock) -> bool {
        let is_taken = self.locks.try_take(lock);
        if is_taken {
            *self.counts.lock().entry(lock).or_default() += 1;
        }
        is_taken
    }

    /// Returns whether it had the lock.
    pub(super) fn unlock(&self, lock: Lock) -> bool {
        let mut counts = self.counts.lock();
        match counts.remove(&lock) {
            None => return false,
            Some(1) => self.locks.release(lock),
            Some(count) => drop(counts.insert(lock, count - 1)),
        }
        true
    }

    pub(super) fn unlock_all(&self) {
        self.counts.lock().clear();
        self.locks.keep_first(0, None);
    }

    /// The number of its locks and channels.
    pub(super) fn count(&self) -> usize {
        let locks = self.counts.lock().len();
        locks + self.channels.lock().len()
    }

    pub(super) fn check_room_for_channel(&self) -> Result<()> {
        if self.channels.lock().len() >= CHANNELS_MAX {
            Err(too_many("channels", CHANNELS_MAX))
        } else {
            Ok(())
        }
    }

    fn deliver(&self, notification: &Arc<Notification>) {
        let mut inbox = self.inbox.lock();
        inbox.bytes += notification.size_bytes();
        if inbox.bytes <= NOTIFICATIONS_BYTES_MAX {
            inbox.notifications.push_back(Arc::clone(notification));
        }
        self.arrived.notify_one();
    }

    async fn next_rows(&self) -> Result<Vec<Vec<Value>>> {
        if self.inbox.lock().notifications.is_empty() {
            timeout(WATCH_PAUSE, self.arrived.notified()).await.unwrap_or_default();
        }
        let mut inbox = self.inbox.lock();
        if inbox.bytes > NOTIFICATIONS_BYTES_MAX {
            return Err(registration_lost());
        }
        let bytes_left = inbox.bytes.saturating_sub(BATCH_BYTES_MAX);
        let mut rows = Vec::new();
        while inbox.bytes > bytes_left
            && let Some(next) = inbox.notifications.pop_front()
        {
            inbox.bytes -= next.size_bytes();
            rows.push(vec![
                Value::Int(next.process_id.into()),
                Value::text(&next.channel),
                Value::text(&next.payload),
            ]);
        }
        Ok(rows)
    }
}

impl Channels {
    /// Carries out the actions of a committed transaction. It hears its own notifications, and equal ones are sent once.
    pub(super) fn commit(
        &self,
        database: &Arc<str>,
        own: Option<&Arc<Registered>>,
        actions: &[ChannelAction],
    ) {
        for (action, own) in actions.iter().filter_map(|action| Some((action, own?))) {
            match action {
                ChannelAction::Listen(channel) if own.channels.lock().insert(channel.clone()) => {
                    self.0
                        .lock()
                        .entry((Arc::clone(database), channel.clone()))
                        .or_default()
                        .push(Arc::downgrade(own));
                }
                ChannelAction::Unlisten(channel) => self.unlisten(database, own, channel.as_deref()),
                ChannelAction::Listen(_) | ChannelAction::Notify(_) => {}
            }
        }
        let mut sent = HashSet::new();
        let listeners = self.0.lock();
        for action in actions {
            if let ChannelAction::Notify(notification) = action
                && sent.insert(notification)
                && let Some(listeners) = listeners.get(&(Arc::clone(database), notification.channel.clone()))
            {
                listeners
                    .iter()
                    .filter_map(Weak::upgrade)
                    .for_each(|listener| listener.deliver(notification));
            }
        }
    }

    fn unlisten(&self, database: &Arc<str>, own: &Arc<Registered>, channel: Option<&str>) {
        let left: Vec<_> =
            own.channels.lock().extract_if(|known| channel.is_none_or(|channel| channel == known)).collect();
        let mut all = self.0.lock();
        for key in left.into_iter().map(|channel| (Arc::clone(database), channel)) {
            if let Some(listeners) = all.get_mut(&key) {
                listeners.retain(|listener| listener.as_ptr() != Arc::as_ptr(own));
                if listeners.is_empty() {
                    all.remove(&key);
                }
            }
        }
    }
}

impl Host {
    pub(super) fn registered(&self, id: HandleId, principal: &Principal) -> Result<Arc<Registered>> {
        Ok(self.handles.get::<SharedRegistration>(id, principal).map_err(|_| registration_lost())?.registered)
    }

    /// Answers the requests that concern nothing but a registration.
    pub(super) async fn serve_registration(
        &self,
        principal: &Principal,
        request: &Request,
    ) -> Result<Served> {
        let id = request.registration.ok_or_else(registration_lost)?;
        let mut response = Response::default();
        match request.work {
            Work::Register if self.executor.restricted_limits(principal).is_some() => {
                return Err(denied_to_restricted("advisory locks or LISTEN"));
            }
            Work::Register => {
                let registered = Arc::new(Registered {
                    locks: self.locks.new_set(Some(id.session()), request.facts.process_id, None),
                    counts: Mutex::default(),
                    channels: Mutex::default(),
                    inbox: Mutex::default(),
                    arrived: Notify::new(),
                });
                let database = Arc::clone(&request.facts.database);
                let shared = Box::new(SharedRegistration {
                    registered,
                    channels: Arc::clone(&self.channels),
                    database,
                });
                self.handles
                    .insert(id, principal, shared)
                    .map_err(|error| from_handle(error, database_closed))?;
            }
            Work::CountRegistered => response.count = self.registered(id, principal)?.count() as u64,
            _ => {
                self.handles.renew(id, principal);
                response.rows = self.registered(id, principal)?.next_rows().await?;
            }
        }
        Ok((response, None))
    }
}
