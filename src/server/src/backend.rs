//! The interface between protocols and the data: a database of this process, a cluster, or a proxy for one.

use std::future::ready;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use photondb_frames::QueryError;

use crate::box_future::BoxFuture;
use crate::database::{FeedUsage, OpenDatabase};
use crate::procedures::Call;
use crate::protocol::{
    ClientQuery, ClientSession, Identity, LoginError, Password, QueryReply, ScramClient, ScramLogin, Stream,
};
use crate::records::RecordChange;
use crate::routing::{Group, Term};

/// Runs the queries of all protocols. Only backends know which server leads a cluster.
///
/// The provided methods are those of a single server.
pub trait Backend: Send + Sync {
    /// Runs a query for a session, with [`ClientSession::run_on`] or [`ClientSession::forward`].
    fn run<'a>(
        &'a self,
        session: &'a ClientSession,
        query: ClientQuery,
    ) -> BoxFuture<'a, Result<QueryReply, QueryError>>;

    /// Runs the call of a procedure, with [`ClientSession::call_on`] or [`ClientSession::forward_call`].
    fn call<'a>(&'a self, session: &'a ClientSession, call: Call)
    -> BoxFuture<'a, Result<Bytes, QueryError>>;

    /// The database in which this server looks up users and tables, and whose figures it reports. It changes with
    /// elections. A proxy has none. Protocols use [`Context::catalog`](crate::Context::catalog) instead.
    fn database(&self) -> Option<Arc<OpenDatabase>>;

    /// The Raft group that has the data. `None` for a single server.
    fn group(&self) -> Option<&dyn Group> {
        None
    }

    /// The writable database, or `None` if work must be passed to the leader with [`ClientSession::call`]. For extensions;
    /// the built-in protocols use [`dispatch`](crate::routing::dispatch).
    fn enter_database(&self, _writes: bool) -> BoxFuture<'_, Result<Option<EnteredDatabase>, QueryError>> {
        let in_term = |Term { database, end }| EnteredDatabase { database, term_end: Some(end) };
        Box::pin(ready(Ok(match self.group() {
            Some(group) => group.enter_term().map(in_term),
            None => self.database().map(|database| EnteredDatabase { database, term_end: None }),
        })))
    }

    /// The database that runs changefeeds, with the latest tables that this server has received. It outlives elections.
    /// May block.
    fn feed_database(&self) -> Option<Arc<OpenDatabase>> {
        self.database()
    }

    /// What its changefeeds keep for slow readers, and what they have dropped.
    fn feed_usage(&self) -> FeedUsage {
        self.database().map(|database| database.feeds.usage()).unwrap_or_default()
    }

    /// Waits until its database has the latest changes, such as new users. Gives up soon if there is no leader.
    fn catch_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }

    /// Like [`Backend::catch_up`], for the catalog, credentials and the ends of login sessions only. Far from the leader, that is quicker.
    fn catch_up_credentials(&self) -> BoxFuture<'_, ()> {
        self.catch_up()
    }

    /// Checks whether this server can answer reads now. The error is the reason in a few words.
    fn check_ready(&self) -> BoxFuture<'_, Result<(), &'static str>> {
        // After a failure of the disk, reads are still right. After a broken invariant, that is not known.
        let is_broken =
            self.database().is_some_and(|database| database.sources.engine.poison().broken().is_some());
        Box::pin(ready(if is_broken { Err("an internal check has failed") } else { Ok(()) }))
    }

    /// Has a peer check a password, because this server has no database. Without a password, asks for anonymous access.
    fn log_in_at_peer<'a>(
        &'a self,
        _password: Option<Password<'a>>,
        _client: SocketAddr,
    ) -> BoxFuture<'a, Result<Identity, LoginError>> {
        Box::pin(ready(Err(LoginError::Unavailable)))
    }

    /// Has a peer run a login with SCRAM, because this server has no database.
    fn scram_at_peer<'a>(
        &'a self,
        _user: &'a str,
        _address: SocketAddr,
        _client: &'a mut dyn ScramClient,
    ) -> BoxFuture<'a, Result<ScramLogin, LoginError>> {
        Box::pin(ready(Err(LoginError::Unavailable)))
    }

    /// The way to the other servers, if there is a cluster.
    fn cluster(&self) -> Option<&dyn ClusterAccess> {
        None
    }
}

/// A database on which work runs now.
pub struct EnteredDatabase {
    /// The database.
    pub database: Arc<OpenDatabase>,
    /// At a leader, ends with its term. A handover waits until this is dropped.
    pub term_end: Option<BoxFuture<'static, ()>>,
}

/// What protocols need from a cluster apart from queries.
pub trait ClusterAccess: Send + Sync {
    /// Serves the connection of a driver, whose frames pass the gateway without being converted.
    fn serve_driver(&self, stream: Box<dyn Stream>, client: SocketAddr) -> BoxFuture<'_, io::Result<()>>;

    /// Connects a client to the HTTP endpoint of the leader, or at a proxy to that of a follower. `None` if none accepts it for too long.
    fn connect_http(&self, relay: HttpRelay) -> BoxFuture<'_, Option<Box<dyn Stream>>>;

    /// Whether other servers accept HTTPS requests that this one has decrypted. They do not from a proxy if their clients
    /// need certificates.
    fn may_decrypt_http(&self, _client: SocketAddr) -> BoxFuture<'_, bool> {
        Box::pin(ready(true))
    }

    /// Stores records on all servers. Returns false if that has not been confirmed, for example for lack of a leader.
    fn store_records(&self, changes: Vec<RecordChange>) -> BoxFuture<'_, bool>;
}

/// An HTTP connection that another server answers.
#[derive(Clone, Copy, Debug)]
pub struct HttpRelay {
    /// The client's address.
    pub client: SocketAddr,
    /// Whether the client uses TLS, and this server has decrypted its requests.
    pub is_decrypted: bool,
}

/// The backend of a single server.
pub struct LocalBackend(pub Arc<OpenDatabase>);

impl Backend for LocalBackend {
    fn run<'a>(
        &'a self,
        session: &'a ClientSession,
        query: ClientQuery,
    ) -> BoxFuture<'a, Result<QueryReply, QueryError>> {
        Box::pin(session.run_on(Arc::clone(&self.0), query))
    }

    fn call<'a>(
        &'a self,
        session: &'a ClientSession,
        call: Call,
    ) -> BoxFuture<'a, Result<Bytes, QueryError>> {
        Box::pin(session.call_on(&self.0, call))
    }

    fn database(&self) -> Option<Arc<OpenDatabase>> {
        Some(Arc::clone(&self.0))
    }
}

#[cfg(test)]
mod tests {
    use photondb_base::BrokenInvariant;
    use photondb_storage::MemoryEngine;

    use super::*;
    use crate::database::{DatabaseOptions, DatabaseOwner, DatabaseRole, local_tables};
    use crate::issues::issues;
    use crate::process::ProcessState;

    #[tokio::test]
    async fn a_broken_invariant_is_a_critical_issue_and_ends_readiness() {
        let options = DatabaseOptions::in_memory();
        let engine = Arc::new(MemoryEngine::new());
        let tables = |engine, evaluator, clock| Arc::new(local_tables(engine, evaluator, clock));
        let opened = DatabaseOwner::assemble(
            engine,
            &options,
            ProcessState::new(&options),
            DatabaseRole::Single,
            tables,
        );
        let (database, _) = opened.expect("a database");
        let backend = LocalBackend(database.components());
        assert_eq!(backend.check_ready().await, Ok(()));

        database.engine.stop_for(BrokenInvariant::new(format_args!("all is well")));
        assert_eq!(backend.check_ready().await, Err("an internal check has failed"));
        let issue = &issues(&database.sources)[0];
        assert_eq!((issue.kind, issue.is_critical), ("writing_stopped", true));
        assert!(issue.description.contains("all is well. This is a fault in PhotonDB"), "{issue:?}");
    }
}
