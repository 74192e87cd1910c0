//! The port, and the tasks of its connections.

use std::sync::Arc;
use std::time::Duration;

use photondb_postgres_wire::Opening;
use photondb_server::Listener;
use photondb_server::access::AccessError;
use photondb_server::limits::{HANDSHAKE_TIMEOUT, REFUSAL_TIMEOUT};
use photondb_server::protocol::{Accepted, ProtocolListener, ProtocolState};
use photondb_server::tls::{TlsEndpoint, TlsError, TlsFiles, TlsProtocol};
use photondb_sql_value::SqlState;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};

use crate::POSTGRES;
use crate::cancellation::{CancelKey, CancelKeys};
use crate::connection::Connection;
use crate::failure::{Failure, Outcome};
use crate::login;
use crate::opening::{Client, negotiate};
use crate::transport::Transport;

/// Time that connections have for their last replies when the server stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

/// Clients without TLS are refused after their startup message, so there is no refusal here.
const POSTGRES_TLS: TlsProtocol =
    TlsProtocol { name: "PostgreSQL clients", choices: &[b"postgresql"], refusal: "" };

/// What the connections of a listener share.
pub(crate) struct Port {
    pub(crate) state: ProtocolState,
    pub(crate) cancel_keys: CancelKeys,
}

/// The listener. With a certificate, clients must use TLS.
pub fn listener(port: u16, tls: Option<TlsFiles>) -> Result<Listener, TlsError> {
    let tls = tls.map(|files| TlsEndpoint::open(files, POSTGRES_TLS)).transpose()?;
    Ok(Listener::tcp(POSTGRES, port, accept_all).with_tls(tls))
}

/// Serves clients until the server stops.
async fn accept_all(mut listener: ProtocolListener) {
    let port = Arc::new(Port { state: listener.state().clone(), cancel_keys: CancelKeys::default() });
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            Some(_) = connections.join_next() => continue,
        };
        let Some(accepted) = accepted else { break };
        connections.spawn(serve(Arc::clone(&port), accepted));
    }
    drop(listener);
    drop(timeout(STOP_TIMEOUT, async { while connections.join_next().await.is_some() {} }).await);
    connections.shutdown().await;
}

async fn serve(port: Arc<Port>, accepted: Accepted) {
    let is_refused = accepted.permit.refusal().is_some();
    let deadline = Instant::now() + if is_refused { REFUSAL_TIMEOUT } else { HANDSHAKE_TIMEOUT };
    let Ok((stream, client, opening)) = before(deadline, &port, negotiate(accepted)).await else { return };
    let mut transport = Transport::new(stream);
    let end = match opening {
        Ok(opening) => serve_opening(&port, &client, &mut transport, opening, deadline).await,
        Err(error) => Failure::Fatal(error),
    };
    // Even when the server stops, the first poll sends the reason.
    drop(before(Instant::now() + REFUSAL_TIMEOUT, &port, transport.close(end)).await);
}

/// Returns why the connection ends.
async fn serve_opening(
    port: &Port,
    client: &Client,
    transport: &mut Transport,
    opening: Opening,
    deadline: Instant,
) -> Failure {
    match opening {
        Opening::Startup(startup) => {
            match before(deadline, port, login::start_session(&port.state, client, transport, startup)).await
            {
                Ok((session, _user_count)) => Connection::new(port, client, transport, session).serve().await,
                Err(failure) => failure,
            }
        }
        // A client that has used up its connections must still be able to cancel.
        Opening::Cancel { process_id, secret } => {
            if !matches!(client.permit.refusal(), Some(AccessError::Network(_))) {
                port.cancel_keys.cancel(CancelKey { process_id, secret });
            }
            Failure::Closed
        }
        Opening::Tls | Opening::Gss => {
            Failure::fatal(SqlState::PROTOCOL_VIOLATION, "encryption was negotiated already")
        }
    }
}

/// Runs a step of a connection without a session, unless its time is up or the server stops.
async fn before<T>(deadline: Instant, port: &Port, step: impl Future<Output = Outcome<T>>) -> Outcome<T> {
    tokio::select! {
        biased;
        outcome = Box::pin(timeout_at(deadline, step)) => {
            outcome.unwrap_or_else(|_| Err(Failure::fatal(SqlState::QUERY_CANCELED, "the login has timed out")))
        }
        () = port.state.stopped() => Err(Failure::fatal(SqlState::CANNOT_CONNECT_NOW, "the server is shutting down")),
    }
}
