//! The leader's side of handles.

use std::any::Any;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_datum::Text;
use photondb_reql::ReqlError;

use super::{HandleError, HandleId, Resource};
use crate::limits::{HANDLE_LEASE, HANDLE_LIFETIME};

/// Interval at which expired entries are removed.
const SWEEP_PAUSE: Duration = Duration::from_secs(1);
/// Time for the commits that are under way when a handover begins.
const HANDOVER_GRACE: Duration = Duration::from_millis(500);

/// The handles of one database.
pub struct HandleTable {
    per_owner_max: usize,
    opened_at: Instant,
    ending_since: OnceLock<Instant>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    entries: HashMap<HandleId, Entry>,
    counts: HashMap<Account, usize>,
    /// The number of the last request. It distinguishes a repeated request from its first run, which has the same id.
    last_request: u64,
    has_sweeper: bool,
    is_closed: bool,
}

/// A user and a `uid`. The accounts that share a user have separate limits.
type Account = (Text, Option<Text>);

struct Entry {
    owner: Principal,
    renewed_at: Instant,
    content: Content,
    /// Replaces the lifetime of the current content.
    lease: Option<Duration>,
}

impl Entry {
    fn has_expired(&self, now: Instant) -> bool {
        let lifetime = self.lease.or_else(|| self.content.lifetime());
        lifetime.is_some_and(|lifetime| now - self.renewed_at >= lifetime)
    }

    /// Begins the lifetime of another content, and returns the previous one.
    fn replace(&mut self, content: Content, now: Instant) -> Content {
        self.renewed_at = now;
        self.lease = None;
        std::mem::replace(&mut self.content, content)
    }
}

enum Content {
    Resource(Box<dyn Resource>),
    Request(u64, Cancel),
    Ended(ReqlError),
}

/// A request of another server. Releasing its id cancels it, and so does dropping this before it has finished.
pub struct RunningRequest<'a> {
    table: &'a HandleTable,
    id: HandleId,
    number: u64,
}

impl HandleTable {
    pub(crate) fn new(per_owner_max: usize) -> Arc<Self> {
        Arc::new(Self {
            per_owner_max,
            opened_at: Instant::now(),
            ending_since: OnceLock::new(),
            state: Mutex::default(),
        })
    }

    /// The time since its database was opened. Handles of an earlier leader may be in use for one lifetime after that.
    pub fn age(&self) -> Duration {
        self.opened_at.elapsed()
    }

    /// Notes that further requests go to the next leader.
    pub fn begin_handover(&self) {
        self.ending_since.get_or_init(Instant::now);
    }

    /// Whether waiting for the resource of another session is in vain, because that session cannot release it any more.
    pub fn is_abandoned(&self) -> bool {
        self.ending_since.get().is_some_and(|since| since.elapsed() >= HANDOVER_GRACE)
    }

    /// Fails if an owner has no room for another resource. Work that leaves one asks this before it has any effect.
    pub fn check_limit(&self, owner: &Principal) -> Result<(), HandleError> {
        if self.state.lock().counts.get(&account(owner)).is_some_and(|count| *count >= self.per_owner_max) {
            return Err(HandleError::TooMany(self.per_owner_max));
        }
        Ok(())
    }

    /// Keeps a resource, or releases it if that fails. Must be called within a runtime.
    pub fn insert(
        self: &Arc<Self>,
        id: HandleId,
        owner: &Principal,
        resource: Box<dyn Resource>,
    ) -> Result<(), HandleError> {
        self.check_limit(owner).inspect_err(|_| resource.release())?;
        self.put(id, owner, Content::Resource(resource))
    }

    /// Lists a request. It is exempt from the limit, because it may be the one that ends a resource.
    pub fn begin_request(
        self: &Arc<Self>,
        id: HandleId,
        owner: &Principal,
        cancel: Cancel,
    ) -> Result<RunningRequest<'_>, HandleError> {
        let number = self.state.lock().next_request();
        self.put(id, owner, Content::Request(number, cancel))?;
        Ok(RunningRequest { table: self, id, number })
    }

    /// Takes a resource out for a request, which is listed in its place with the flag that `cancel_of` returns.
    pub fn check_out<T: Resource>(
        &self,
        id: HandleId,
        owner: &Principal,
        cancel_of: impl FnOnce(&T) -> Cancel,
    ) -> Result<(Box<T>, RunningRequest<'_>), HandleError> {
        let mut state = self.state.lock();
        let number = state.next_request();
        let entry = state.find(id, owner)?;
        let request = Content::Request(number, cancel_of(entry.content.resource()?));
        let Content::Resource(resource) = entry.replace(request, Instant::now()) else {
            return Err(HandleError::Lost);
        };
        let resource = (resource as Box<dyn Any>).downcast().map_err(|_| HandleError::Lost)?;
        Ok((resource, RunningRequest { table: self, id, number }))
    }

    /// A resource that stays in the table while it is used.
    pub fn get<T: Resource + Clone>(&self, id: HandleId, owner: &Principal) -> Result<T, HandleError> {
        self.state.lock().find(id, owner)?.content.resource().cloned()
    }

    /// Releases a request or a resource when it has not been renewed for [`HANDLE_LEASE`].
    pub fn lease(&self, id: HandleId, owner: &Principal) {
        if let Ok(entry) = self.state.lock().find(id, owner) {
            entry.lease = Some(HANDLE_LEASE);
        }
    }

    /// Begins the lifetime or the lease of an entry again.
    pub fn renew(&self, id: HandleId, owner: &Principal) {
        self.renew_at(id, owner, Instant::now());
    }

    pub(super) fn renew_at(&self, id: HandleId, owner: &Principal, now: Instant) {
        if let Ok(entry) = self.state.lock().find(id, owner) {
            entry.renewed_at = now;
        }
    }

    /// Ends a resource, or cancels a request.
    pub fn release(&self, id: HandleId, owner: &Principal) {
        let removed = self.state.lock().remove_if(id, |entry| entry.owner.is_same_party(owner));
        if let Some(content) = removed {
            content.release();
        }
    }

    /// Drops all resources, cancels all requests, and refuses new ones.
    pub(crate) fn close(&self) {
        let state = std::mem::replace(&mut *self.state.lock(), State { is_closed: true, ..State::default() });
        for entry in state.entries.into_values() {
            if let Content::Request(_, cancel) = entry.content {
                cancel.cancel();
            }
        }
    }

    /// Replaces the entry of the same owner, which an earlier run of the request has left.
    fn put(self: &Arc<Self>, id: HandleId, owner: &Principal, content: Content) -> Result<(), HandleError> {
        let mut state = self.state.lock();
        if state.is_closed {
            return Err(HandleError::Lost);
        }
        let replaced = state.remove_if(id, |entry| entry.owner.is_same_party(owner));
        if state.entries.contains_key(&id) {
            drop(state);
            content.release();
            return Err(HandleError::Lost);
        }
        state
            .entries
            .insert(id, Entry { owner: owner.clone(), renewed_at: Instant::now(), content, lease: None });
        *state.counts.entry(account(owner)).or_default() += 1;
        if !std::mem::replace(&mut state.has_sweeper, true) {
            tokio::spawn(sweep_until_empty(Arc::downgrade(self)));
        }
        drop(state);
        if let Some(content) = replaced {
            content.release();
        }
        Ok(())
    }

    /// Releases what has ended or expired. Returns whether entries are left.
    pub(super) fn sweep(&self, now: Instant) -> bool {
        let mut ended = Vec::new();
        let mut expired = Vec::new();
        let mut state = self.state.lock();
        for (id, entry) in &mut state.entries {
            if let Content::Resource(resource) = &entry.content
                && let Err(error) = resource.check()
            {
                ended.push(entry.replace(Content::Ended(error), now));
            } else if entry.has_expired(now) {
                expired.push(*id);
            }
        }
        ended.extend(expired.into_iter().filter_map(|id| state.remove(id)));
        let has_entries = !state.entries.is_empty();
        state.has_sweeper = has_entries;
        drop(state);
        ended.into_iter().for_each(Content::release);
        has_entries
    }
}

async fn sweep_until_empty(table: Weak<HandleTable>) {
    loop {
        tokio::time::sleep(SWEEP_PAUSE).await;
        if !table.upgrade().is_some_and(|table| table.sweep(Instant::now())) {
            return;
        }
    }
}

fn account(owner: &Principal) -> Account {
    (owner.user().clone(), owner.uid())
}

impl State {
    fn next_request(&mut self) -> u64 {
        self.last_request += 1;
        self.last_request
    }

    fn find(&mut self, id: HandleId, owner: &Principal) -> Result<&mut Entry, HandleError> {
        self.entries.get_mut(&id).filter(|entry| entry.owner.is_same_party(owner)).ok_or(HandleError::Lost)
    }

    fn remove_if(&mut self, id: HandleId, condition: impl FnOnce(&Entry) -> bool) -> Option<Content> {
        if condition(self.entries.get(&id)?) { self.remove(id) } else { None }
    }

    fn remove(&mut self, id: HandleId) -> Option<Content> {
        let Entry { owner, content, .. } = self.entries.remove(&id)?;
        let account = account(&owner);
        if let Some(count) = self.counts.remove(&account).filter(|count| *count > 1) {
            self.counts.insert(account, count - 1);
        }
        Some(content)
    }
}

impl Content {
    fn resource<T: Resource>(&self) -> Result<&T, HandleError> {
        match self {
            Self::Resource(resource) => {
                (resource.as_ref() as &dyn Any).downcast_ref().ok_or(HandleError::Lost)
            }
            Self::Request(..) => Err(HandleError::Lost),
            Self::Ended(error) => Err(HandleError::Ended(error.clone())),
        }
    }

    fn lifetime(&self) -> Option<Duration> {
        match self {
            Self::Resource(resource) => resource.lifetime(),
            Self::Request(..) => None,
            Self::Ended(_) => Some(HANDLE_LIFETIME),
        }
    }

    fn release(self) {
        match self {
            Self::Resource(resource) => resource.release(),
            Self::Request(_, cancel) => cancel.cancel(),
            Self::Ended(_) => {}
        }
    }
}

impl RunningRequest<'_> {
    /// Ends the request, and frees its id.
    pub fn finish(self) {
        self.remove();
    }

    /// Ends the request, and keeps a resource under its id, unless that has been released meanwhile.
    pub fn finish_with(self, resource: Box<dyn Resource>) {
        let mut state = self.table.state.lock();
        if let Some(entry) = state.entries.get_mut(&self.id).filter(|entry| self.is_own(entry)) {
            entry.replace(Content::Resource(resource), Instant::now());
        } else {
            drop(state);
            resource.release();
        }
    }

    fn is_own(&self, entry: &Entry) -> bool {
        matches!(entry.content, Content::Request(number, _) if number == self.number)
    }

    fn remove(&self) -> Option<Content> {
        self.table.state.lock().remove_if(self.id, |entry| self.is_own(entry))
    }
}

impl Drop for RunningRequest<'_> {
    fn drop(&mut self) {
        if let Some(content) = self.remove() {
            content.release();
        }
    }
}
