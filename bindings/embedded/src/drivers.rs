//! Connections for RethinkDB's drivers: pairs of sockets, and ports on the loopback address.

use std::net::Shutdown;
use std::os::fd::IntoRawFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_driver::{DRIVER, EmbeddedLogin, EmbeddedSocket, serve_embedded};
use photondb_server::Listener;
use photondb_server::auth::random_bytes;
use photondb_server::protocol::{Accepted, ClientSocket, ProtocolListener};

use crate::error::{Error, Result};
use crate::handle::Reply;
use crate::instance::Lease;
use crate::session::{CLIENT, Session};

/// Returns the descriptor of a socket, which the caller then owns. Unless it is logged in, it begins with a handshake.
pub(crate) async fn connect(session: &Session, is_logged_in: bool) -> Result<Reply> {
    let client = session.client().await?;
    let login = is_logged_in.then(|| EmbeddedLogin::without_handshake(client.identity().clone()));
    let (near, far) = UnixStream::pair()?;
    far.set_nonblocking(true)?;
    let socket = EmbeddedSocket::Unix(tokio::net::UnixStream::from_std(far.try_clone()?)?);
    let served = serve_embedded(Arc::clone(client.context()), socket, CLIENT, login, session.lease.closing());
    let lease = Arc::clone(&session.lease);
    tokio::spawn(async move {
        let _lease = lease;
        // The driver reports the end of its connection. Closing is not enough for that if a forked child has a copy.
        drop(served.await.and(far.shutdown(Shutdown::Both)));
    });
    Ok(Reply::Text(near.into_raw_fd().to_string()))
}

/// Opens a port until the lease is closed, and returns the arguments of `r.connect`. Other users of the machine can
/// reach it, so it accepts only a random password, even if `admin` has none.
pub(crate) async fn listen(session: &Session, port: &str) -> Result<Reply> {
    let port = port
        .parse()
        .map_err(|_| Error::Invalid(format!("A port is a number from 0 to 65535, not {port}.")))?;
    let identity = session.client().await?.identity().clone();
    let password = format!("{:032x}", u128::from_le_bytes(random_bytes()));
    let login = EmbeddedLogin::with_password(identity.clone(), &password);
    let lease = Arc::clone(&session.lease);
    let listener = Listener::tcp(DRIVER, port, |listener| accept_all(listener, lease, login));
    let listener = listener.with_networks(None).bind(&[CLIENT.ip()])?;
    let address = Datum::object([
        ("host", Datum::string(CLIENT.ip().to_string())),
        ("port", u32::from(listener.port()).into()),
        ("user", Datum::String(identity.user().clone())),
        ("password", Datum::string(password)),
    ]);
    session.lease.with_instance(|instance| instance.server.lock().add(listener))?;
    Reply::value(&address)
}

async fn accept_all(mut listener: ProtocolListener, lease: Arc<Lease>, login: Arc<EmbeddedLogin>) {
    while let Ok(Some(accepted)) = lease.while_open(async { Ok(listener.accept().await) }).await {
        let Accepted { socket: ClientSocket::Tcp(socket), client, permit, .. } = accepted else { continue };
        let context = Arc::clone(&listener.state().context);
        let served = serve_embedded(
            context,
            EmbeddedSocket::Tcp(socket),
            client,
            Some(Arc::clone(&login)),
            lease.closing(),
        );
        tokio::spawn(async move {
            let _permit = permit;
            served.await
        });
    }
}
