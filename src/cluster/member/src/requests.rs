//! The requests that a member routes: queries, calls of procedures, and changes of records.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use photondb_gateway::{QueryClass, SERVER_DEPENDENT_ERRORS, refusal_error};
use photondb_mesh::Leader;
use photondb_reql::ErrorKind;
use photondb_server::Backend;
use photondb_server::database::OpenDatabase;
use photondb_server::procedures::Call;
use photondb_server::protocol::{ClientQuery, ClientSession, QueryError, QueryReply};
use photondb_server::records::RecordChange;
use photondb_server::routing::{Access, Class, Failure, Refusal, Request};
use tokio::task::spawn_blocking;

use crate::backend::MemberBackend;
use crate::peer_request::{PeerRequest, STORED};

/// A query in ReQL.
pub(crate) struct QueryRequest<'a> {
    backend: &'a MemberBackend,
    session: &'a ClientSession,
    wire: Bytes,
    /// Taken by the first attempt. Later ones decode the query again.
    decoded: Option<ClientQuery>,
}

impl<'a> QueryRequest<'a> {
    pub(crate) fn new(backend: &'a MemberBackend, session: &'a ClientSession, query: ClientQuery) -> Self {
        Self { backend, session, wire: query.wire().clone(), decoded: Some(query) }
    }

    fn take_query(&mut self) -> Result<ClientQuery, QueryError> {
        match self.decoded.take() {
            Some(query) => Ok(query),
            None => Ok(ClientQuery::decode(self.wire.clone())?),
        }
    }
}

impl Request for QueryRequest<'_> {
    type Reply = QueryReply;
    type Error = QueryError;

    fn class(&self) -> impl Class {
        QueryClass::new(&self.wire).with_partitions(self.backend.peers.partitions.accepts_writes())
    }

    async fn run(&mut self, database: Arc<OpenDatabase>) -> Result<QueryReply, Failure<QueryError>> {
        let is_replica = database.sources.is_read_replica;
        match self.session.run_on(database, self.take_query()?).await {
            Err(error) if is_replica && SERVER_DEPENDENT_ERRORS.contains(&error.kind) => {
                Err(Failure::Declined(error))
            }
            reply => Ok(reply?),
        }
    }

    async fn forward(&mut self) -> Result<QueryReply, Failure<QueryError>> {
        let query = self.take_query()?;
        let connect = |client, ticket| self.backend.connect_to_gateway(client, &ticket);
        let reply = self.session.forward(query, connect).await;
        // Protocols explain such errors by the metadata, for example that the table exists already.
        if reply.as_ref().is_err_and(|error| error.kind == ErrorKind::OpFailed) {
            self.backend.catch_up().await;
        }
        Ok(reply?)
    }

    fn refused(&self, refusal: Refusal) -> QueryError {
        refusal_error(refusal, &self.wire)
    }
}

/// The call of a procedure.
pub(crate) struct CallRequest<'a> {
    pub(crate) backend: &'a MemberBackend,
    pub(crate) session: &'a ClientSession,
    pub(crate) call: Call,
}

impl Request for CallRequest<'_> {
    type Reply = Bytes;
    type Error = QueryError;

    fn class(&self) -> impl Class {
        if self.call.writes() {
            Access::Write
        } else if self.call.needs_leader() {
            Access::AtLeader
        } else {
            Access::Read
        }
    }

    async fn run(&mut self, database: Arc<OpenDatabase>) -> Result<Bytes, Failure<QueryError>> {
        Ok(self.session.call_on(&database, self.call.clone()).await?)
    }

    async fn forward(&mut self) -> Result<Bytes, Failure<QueryError>> {
        let connect = |client, ticket| self.backend.connect_to_gateway(client, &ticket);
        Ok(self.session.forward_call(self.call.clone(), connect).await?)
    }

    fn refused(&self, refusal: Refusal) -> QueryError {
        refusal_error(refusal, &self.call.empty_query())
    }
}

/// Changes of the records that all servers share. Storing them twice does no harm.
pub(crate) struct RecordsRequest<'a> {
    pub(crate) backend: &'a MemberBackend,
    pub(crate) changes: Vec<RecordChange>,
}

/// No leader has confirmed that records are stored.
pub(crate) struct Unconfirmed;

impl Request for RecordsRequest<'_> {
    type Reply = ();
    type Error = Unconfirmed;

    fn class(&self) -> impl Class {
        Access::AtLeader
    }

    async fn run(&mut self, _database: Arc<OpenDatabase>) -> Result<(), Failure<Unconfirmed>> {
        let leading = self.backend.leading().ok_or(Unconfirmed)?;
        let changes = self.changes.clone();
        let is_stored = spawn_blocking(move || leading.store_records(&changes)).await.unwrap_or(false);
        if is_stored { Ok(()) } else { Err(Failure::Error(Unconfirmed)) }
    }

    async fn forward(&mut self) -> Result<(), Failure<Unconfirmed>> {
        let mesh = &self.backend.mesh;
        let leader @ Leader::Peer(peer) = mesh.leader() else { return Err(Failure::Declined(Unconfirmed)) };
        let request = PeerRequest::StoreRecords(self.changes.clone()).encode();
        let answer = tokio::select! {
            answer = mesh.request(peer, &request) => answer,
            () = mesh.until_replaced(leader) => return Err(Failure::Declined(Unconfirmed)),
        };
        match answer {
            Ok(answer) if answer == STORED => Ok(()),
            // A server that does not lead sends an empty answer.
            Ok(answer) if !answer.is_empty() => Err(Failure::Error(Unconfirmed)),
            Err(error) if error.kind() == io::ErrorKind::Unsupported => Err(Failure::Error(Unconfirmed)),
            Ok(_) | Err(_) => Err(Failure::Declined(Unconfirmed)),
        }
    }

    fn refused(&self, _refusal: Refusal) -> Unconfirmed {
        Unconfirmed
    }
}
