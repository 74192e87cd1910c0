//! State that all requests share.

use std::sync::Arc;
use std::time::Instant;

use axum::Router;
use axum::http::StatusCode;
use photondb_catalog::Principal;
use photondb_server::Context;
use photondb_server::metrics::Count;
use photondb_server::protocol::ClientSession;
use tokio::sync::{Semaphore, watch};

use crate::cursors::Cursors;
use crate::front::{self, Leader};
use crate::limits::REQUESTS_MAX;
use crate::live::LiveFeeds;
use crate::options::HttpOptions;
use crate::router::router;
use crate::sessions::Sessions;

/// The HTTP endpoint of a server, which serves all addresses on which the server listens.
pub struct HttpEndpoint {
    pub(crate) options: HttpOptions,
    pub(crate) sessions: Sessions,
    pub(crate) cursors: Cursors,
    pub(crate) live: Arc<LiveFeeds>,
    pub(crate) requests: Arc<Semaphore>,
    pub(crate) answers: Answers,
    /// Held while a query is saved, so that concurrent requests cannot exceed a user's limit.
    pub(crate) saving_query: tokio::sync::Mutex<()>,
    /// The leader of the cluster, if this is the endpoint of another server.
    leader: Option<Arc<dyn Leader>>,
}

/// Number of responses by the first digit of their status.
#[derive(Default)]
pub(crate) struct Answers([Count; 5]);

impl Answers {
    pub(crate) fn count(&self, status: StatusCode) {
        if let Some(count) = self.0.get(usize::from(status.as_u16() / 100).wrapping_sub(1)) {
            count.add(1);
        }
    }

    /// Returns the names of the classes (`1xx` and so on) with their numbers.
    pub(crate) fn all(&self) -> impl Iterator<Item = (String, u64)> {
        self.0.iter().enumerate().map(|(class, count)| (format!("{}xx", class + 1), count.get()))
    }
}

/// The endpoint and the server's context, as the state of all request handlers.
pub(crate) struct Shared {
    pub endpoint: Arc<HttpEndpoint>,
    pub context: Arc<Context>,
    pub stopping: watch::Receiver<bool>,
}

impl Shared {
    /// A session in which an authenticated user runs queries.
    pub(crate) fn session(&self, principal: Principal) -> ClientSession {
        let metrics = Arc::clone(&self.context.metrics.http);
        ClientSession::new(Arc::clone(&self.context), metrics, principal)
    }
}

impl HttpEndpoint {
    /// Returns an endpoint without sessions and cursors.
    pub fn new(options: HttpOptions) -> Arc<Self> {
        Self::with_leader(options, None)
    }

    /// Returns the endpoint of a server in a cluster, which passes on to the leader what it cannot answer itself.
    pub fn of_follower(options: HttpOptions, leader: Arc<dyn Leader>) -> Arc<Self> {
        Self::with_leader(options, Some(leader))
    }

    fn with_leader(options: HttpOptions, leader: Option<Arc<dyn Leader>>) -> Arc<Self> {
        Arc::new(Self {
            options,
            sessions: Sessions::default(),
            cursors: Cursors::default(),
            live: Arc::default(),
            requests: Arc::new(Semaphore::new(REQUESTS_MAX)),
            answers: Answers::default(),
            saving_query: tokio::sync::Mutex::default(),
            leader,
        })
    }

    /// Removes idle sessions and cursors.
    pub(crate) fn sweep(&self) {
        let now = Instant::now();
        self.sessions.sweep(now);
        self.cursors.sweep(now);
    }

    pub(crate) fn router(self: &Arc<Self>, context: Arc<Context>, stopping: watch::Receiver<bool>) -> Router {
        let shared = Arc::new(Shared { endpoint: Arc::clone(self), context, stopping });
        let own = router(Arc::clone(&shared));
        match &self.leader {
            Some(leader) => front::router(own, shared, Arc::clone(leader)),
            None => own,
        }
    }
}

/// Waits until the server stops.
pub(crate) async fn stopped(stopping: &mut watch::Receiver<bool>) {
    // `wait_for` fails if the server was dropped, which counts as a stop too.
    drop(stopping.wait_for(|stop| *stop).await);
}
