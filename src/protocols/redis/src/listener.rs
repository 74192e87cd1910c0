//! The port, and the tasks of its connections.

use std::sync::Arc;
use std::time::Duration;

use photondb_server::Listener;
use photondb_server::limits::HANDSHAKE_TIMEOUT;
use photondb_server::protocol::{Accepted, ProtocolListener};
use photondb_server::tls::{TlsEndpoint, TlsError, TlsFiles, TlsProtocol};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::RESP;
use crate::connection::{Connection, Port};

/// Time that running commands have for their replies when the server stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);

const RESP_TLS: TlsProtocol = TlsProtocol {
    name: "Redis clients",
    choices: &[],
    refusal: "-ERR This port speaks TLS only. Connect with `rediss://`, or `redis-cli --tls`.\r\n",
};

/// The listener. With a certificate, clients must use TLS.
pub fn listener(port: u16, tls: Option<TlsFiles>) -> Result<Listener, TlsError> {
    let tls = tls.map(|files| TlsEndpoint::open(files, RESP_TLS)).transpose()?;
    Ok(Listener::tcp(RESP, port, accept_all).with_tls(tls))
}

/// Serves clients until the server stops.
async fn accept_all(mut listener: ProtocolListener) {
    // A proxy runs no procedures, but they describe the calls in its traces.
    crate::register(&listener.state().context.process);

    let port = Arc::new(Port::new(listener.state().clone()));
    let mut connections = JoinSet::new();
    let mut announcing = Box::pin(port.announcer.run());
    let mut cleaning = Box::pin(port.waiters.clean_up());
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            Some(_) = connections.join_next() => continue,
            never = &mut announcing => match never {},
            never = &mut cleaning => match never {},
        };
        let Some(accepted) = accepted else { break };
        connections.spawn(serve(Arc::clone(&port), accepted));
    }
    drop((announcing, cleaning));
    drop(listener);
    drop(timeout(STOP_TIMEOUT, async { while connections.join_next().await.is_some() {} }).await);
    connections.shutdown().await;
}

async fn serve(port: Arc<Port>, accepted: Accepted) {
    let client = accepted.client;
    let opened = tokio::select! {
        opened = Box::pin(timeout(HANDSHAKE_TIMEOUT, accepted.open())) => opened,
        () = port.state.stopped() => return,
    };
    match opened.unwrap_or_else(|elapsed| Err(elapsed.into())) {
        Ok(opened) => Connection::new(port, opened).serve().await,
        Err(error) => tracing::debug!(%client, %error, "connection ended"),
    }
}
