//! The open subscriptions of SQL, for `system.live_queries` and `KILL LIVE QUERY`.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_datum::{Datum, Text};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::auth::now_ms;
use crate::process::ProcessState;

/// The name of the report with which servers list and end their subscriptions.
pub(crate) const LIVE_QUERIES_REPORT: &str = "live queries";

/// A subscription.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(default)]
pub struct LiveQuery {
    /// Unique in the cluster.
    pub id: String,
    /// The same for all subscriptions of a WebSocket.
    pub connection_id: String,
    /// The name that the client has given it.
    pub subscription_id: String,
    /// The `uid` of the subscriber, or else the name of its user.
    pub user: String,
    /// The database of its table.
    pub namespace: String,
    /// The name of its table.
    pub table: String,
    /// Its text, with `?` in place of values.
    pub query: String,
    /// Its options, as a JSON object.
    pub options: String,
    /// The name of the server that runs it.
    pub server: String,
    /// When it began, in milliseconds since 1970.
    pub created_at_ms: u64,
    /// When it last sent a change, or else when it began.
    pub updated_at_ms: u64,
    /// How many changed rows it has sent.
    pub changes: u64,
}

/// The subscriptions of one server.
#[derive(Default)]
pub struct LiveQueries(Mutex<HashMap<String, Arc<Entry>>>);

struct Entry {
    query: LiveQuery,
    updated_at_ms: AtomicU64,
    changes: AtomicU64,
    cancel: Cancel,
    killed: Notify,
}

/// Keeps a subscription in the list.
pub struct LiveQueryGuard {
    queries: Arc<LiveQueries>,
    entry: Arc<Entry>,
}

impl LiveQueries {
    /// Lists a subscription that begins now. Killing it terminates `cancel`.
    pub fn add(self: &Arc<Self>, mut query: LiveQuery, cancel: Cancel) -> LiveQueryGuard {
        query.created_at_ms = now_ms();
        let updated_at_ms = AtomicU64::new(query.created_at_ms);
        let entry = Arc::new(Entry {
            query,
            updated_at_ms,
            changes: AtomicU64::new(0),
            cancel,
            killed: Notify::new(),
        });
        self.0.lock().insert(entry.query.id.clone(), Arc::clone(&entry));
        LiveQueryGuard { queries: Arc::clone(self), entry }
    }

    /// Describes the subscriptions of `user`, or of all users, as JSON texts. With `kill`, ends and describes only that one.
    pub(crate) fn report(&self, request: &Datum) -> Vec<Datum> {
        let field = |name| request.get(name)?.as_text().cloned();
        let user: Option<Text> = field("user");
        let is_visible =
            |entry: &&Arc<Entry>| user.as_ref().is_none_or(|user| user.as_str() == entry.query.user);
        let mut entries = self.0.lock();
        let found: Vec<_> = match field("kill") {
            None => entries.values().filter(is_visible).cloned().collect(),
            Some(id) => {
                let Some(entry) = entries.get(id.as_str()).filter(is_visible) else { return Vec::new() };
                entry.cancel.terminate();
                entry.killed.notify_one();
                entries.remove(id.as_str()).into_iter().collect()
            }
        };
        drop(entries);
        found
            .iter()
            .filter_map(|entry| serde_json::to_string(&entry.describe()).ok())
            .map(Datum::from)
            .collect()
    }
}

impl Entry {
    fn describe(&self) -> LiveQuery {
        LiveQuery {
            updated_at_ms: self.updated_at_ms.load(Ordering::Relaxed),
            changes: self.changes.load(Ordering::Relaxed),
            ..self.query.clone()
        }
    }
}

impl LiveQueryGuard {
    /// Counts changed rows that were sent.
    pub fn count_changes(&self, count: usize) {
        self.entry.changes.fetch_add(count as u64, Ordering::Relaxed);
        self.entry.updated_at_ms.store(now_ms(), Ordering::Relaxed);
    }

    /// Waits until the subscription is killed.
    pub async fn killed(&self) {
        self.entry.killed.notified().await;
    }
}

impl Drop for LiveQueryGuard {
    fn drop(&mut self) {
        self.queries.0.lock().remove(&self.entry.query.id);
    }
}

impl ProcessState {
    /// The subscriptions of one user or of all, beginning with the oldest. Only the leader reaches all servers. May block.
    pub fn list_live_queries(&self, user: Option<&str>) -> Vec<LiveQuery> {
        let rows = self.report_live_queries(user, None);
        let mut queries: Vec<LiveQuery> =
            rows.iter().filter_map(|row| serde_json::from_str(row.as_str()?).ok()).collect();
        queries.sort_by(|left, right| (left.created_at_ms, &left.id).cmp(&(right.created_at_ms, &right.id)));
        queries
    }

    /// Ends a subscription that [`ProcessState::list_live_queries`] lists. Returns false if there is none. May block.
    pub fn kill_live_query(&self, id: &str, user: Option<&str>) -> bool {
        !self.report_live_queries(user, Some(id)).is_empty()
    }

    fn report_live_queries(&self, user: Option<&str>, kill: Option<&str>) -> Vec<Datum> {
        let text = |text: Option<&str>| text.map_or(Datum::Null, Datum::from);
        let request = Datum::object([("user", text(user)), ("kill", text(kill))]);
        let mut rows = self.live_queries.report(&request);
        rows.extend(self.peers().into_iter().flat_map(|peers| peers.reports(LIVE_QUERIES_REPORT, &request)));
        rows
    }
}
