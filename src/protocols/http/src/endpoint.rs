//! State that all requests share.

use std::sync::Arc;
use std::time::Instant;

use axum::http::StatusCode;
use photondb_catalog::State;
use photondb_server::Context;
use photondb_server::metrics::Count;
use photondb_server::protocol::{Identity, ProtocolState};
use tokio::sync::Semaphore;

use crate::cursors::Cursors;
use crate::limits::{JOINING_SOCKETS_MAX, REQUESTS_MAX, UPLOADS_MAX};
use crate::live::LiveFeeds;
use crate::options::HttpOptions;
use crate::sessions::Sessions;

/// The HTTP endpoint of a server, which serves all addresses on which the server listens.
pub(crate) struct HttpEndpoint {
    pub(crate) options: HttpOptions,
    pub(crate) sessions: Sessions,
    pub(crate) cursors: Cursors,
    pub(crate) live: Arc<LiveFeeds>,
    /// See [`Client::wait_to_join`](crate::socket::Client::wait_to_join).
    pub(crate) joining: Semaphore,
    pub(crate) requests: Semaphore,
    pub(crate) uploads: Semaphore,
    pub(crate) answers: Answers,
    #[cfg(feature = "graphql")]
    pub(crate) graphql: photondb_graphql::Service,
    /// Held while a query is saved, so that concurrent requests cannot exceed a user's limit.
    pub(crate) saving_query: tokio::sync::Mutex<()>,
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

/// The endpoint and the server, as the state of all request handlers.
pub(crate) struct Shared {
    pub endpoint: HttpEndpoint,
    pub server: ProtocolState,
    pub context: Arc<Context>,
}

impl Shared {
    /// Returns an endpoint without sessions and cursors.
    pub(crate) fn new(options: HttpOptions, server: ProtocolState) -> Arc<Self> {
        let endpoint = HttpEndpoint {
            options,
            sessions: Sessions::new(server.clone()),
            cursors: Cursors::default(),
            live: Arc::new(LiveFeeds::new(server.context.process.capacity.lost_feeds_max)),
            joining: Semaphore::new(JOINING_SOCKETS_MAX),
            requests: Semaphore::new(REQUESTS_MAX),
            uploads: Semaphore::new(UPLOADS_MAX),
            answers: Answers::default(),
            #[cfg(feature = "graphql")]
            graphql: photondb_graphql::Service::default(),
            saving_query: tokio::sync::Mutex::default(),
        };
        Arc::new(Self { endpoint, context: Arc::clone(&server.context), server })
    }

    /// The databases, tables and users. Authenticating a request has brought them up to date.
    pub(crate) fn metadata(&self) -> Arc<State> {
        self.context.catalog().expect("a proxy forwards the routes that need a catalog")
    }

    /// Whether the password with which a client has logged in no longer holds. Keys and tokens end with their leases.
    pub(crate) fn has_new_password(&self, identity: &Identity) -> bool {
        identity.is_password() && !self.context.logins.holds(identity)
    }

    /// Removes idle sessions and cursors, and the old rows of feeds.
    pub(crate) fn sweep(&self) {
        self.endpoint.sessions.sweep();
        self.endpoint.live.sweep(Instant::now());
        self.endpoint.cursors.sweep(Instant::now());
    }
}
