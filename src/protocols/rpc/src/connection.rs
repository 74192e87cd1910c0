//! A connection of a client: logins, and Cap'n Proto on a QUIC stream.

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

use capnp::Error;
use capnp::message::ReaderOptions;
use capnp_rpc::RpcSystem;
use capnp_rpc::rpc_twoparty_capnp::Side;
use capnp_rpc::twoparty::VatNetwork;
use photondb_proto::photondb_capnp::server;
use photondb_server::limits::HANDSHAKE_TIMEOUT;
use photondb_server::protocol::{ConnectionPermit, Password, ProtocolState};
use quinn::VarInt;
use tokio::time::timeout;

use crate::calls::Session;
use crate::threads::Connected;

/// Maximum size of a message from a client, in bytes. The driver protocol has the same limit.
const MESSAGE_BYTES_MAX: usize = photondb_base::limits::QUERY_BYTES_MAX;
const WORD_BYTES: usize = 8;

/// Serves a client until it disconnects.
pub(crate) async fn serve(connected: Connected) {
    let Connected { connection, client, server, permit } = connected;
    let Ok(Ok((output, input))) = timeout(HANDSHAKE_TIMEOUT, connection.accept_bi()).await else {
        return connection.close(VarInt::from_u32(1), b"The client has opened no stream.");
    };
    let mut limits = ReaderOptions::new();
    limits.traversal_limit_in_words(Some(MESSAGE_BYTES_MAX / WORD_BYTES));
    let network = VatNetwork::new(input, output, Side::Server, limits);
    let is_logged_in = Rc::new(Cell::new(false));
    let logins = Logins { server, client, permit, is_logged_in: Rc::clone(&is_logged_in) };
    let bootstrap: server::Client = capnp_rpc::new_client(logins);
    let mut serving = std::pin::pin!(RpcSystem::new(Box::new(network), Some(bootstrap.client)));
    let ended = match timeout(HANDSHAKE_TIMEOUT, &mut serving).await {
        Err(_) if is_logged_in.get() => serving.await,
        Err(_) => return connection.close(VarInt::from_u32(1), b"The client has not logged in."),
        Ok(ended) => ended,
    };
    if let Err(error) = ended {
        tracing::debug!(%client, %error, "connection ended");
    }
}

/// The first object of a connection.
struct Logins {
    server: ProtocolState,
    client: SocketAddr,
    /// Counts the connection.
    permit: ConnectionPermit,
    is_logged_in: Rc<Cell<bool>>,
}

impl server::Server for Logins {
    async fn login(
        self: Rc<Self>,
        params: server::LoginParams,
        mut results: server::LoginResults,
    ) -> Result<(), Error> {
        let params = params.get()?;
        let (user, password) = (params.get_user()?.to_str()?, params.get_password()?.to_str()?);
        if let Some(refusal) = self.permit.refusal() {
            return Err(Error::failed(refusal.to_string()));
        }
        let context = &self.server.context;
        context.access.check_connections(user).map_err(|error| Error::failed(error.to_string()))?;
        let identity = context.logins.log_in(Password { user, password }, self.client).await;
        let identity = identity.map_err(|error| Error::failed(error.to_string()))?;
        self.is_logged_in.set(true);
        let queries = self.server.session(identity, self.client);
        let session = Session::new(queries, Arc::clone(context), context.access.connect_user(user));
        results.get().set_session(capnp_rpc::new_client(session));
        Ok(())
    }
}
