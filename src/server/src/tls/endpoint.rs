//! The TLS handshake of a protocol.

use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use photondb_tls::{TlsError, TlsFiles, expiry_seconds};
use rustls::ServerConfig;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::limits::HANDSHAKE_TIMEOUT;
use crate::protocol::Stream;

/// The first byte of a TLS handshake.
const HANDSHAKE_RECORD: u8 = 22;
/// Maximum time, and maximum number of bytes, for which a rejected client's data is read. With
/// unread data, the system would reset the connection, and the client might not receive the error
/// message.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
const CLOSE_BYTES_MAX: u64 = 64 * 1024;
/// Minimum time between log messages about clients without TLS.
const WARNING_PERIOD: Duration = Duration::from_secs(600);

/// A protocol that is used over TLS.
#[derive(Clone, Copy, Debug)]
pub struct TlsProtocol {
    /// The name in log messages.
    pub name: &'static str,
    /// The protocol names for ALPN, the preferred one first.
    pub choices: &'static [&'static [u8]],
    /// The response for clients without TLS.
    pub refusal: &'static str,
}

/// The TLS configuration of a protocol.
#[derive(Debug)]
pub struct TlsEndpoint {
    files: TlsFiles,
    protocol: TlsProtocol,
    config: ArcSwap<ServerConfig>,
    expiry_seconds: Mutex<Option<u64>>,
    /// When a client without TLS was last logged.
    warned_at: Mutex<Option<Instant>>,
}

impl TlsEndpoint {
    /// Loads the files.
    pub fn open(files: TlsFiles, protocol: TlsProtocol) -> Result<Arc<Self>, TlsError> {
        let config = ArcSwap::from_pointee(files.load(protocol.choices)?);
        let expiry_seconds = Mutex::new(expiry_seconds(&files.certificate));
        Ok(Arc::new(Self { files, protocol, config, expiry_seconds, warned_at: Mutex::default() }))
    }

    /// Reloads the files, for new connections. If they are invalid, nothing changes.
    pub fn reload(&self) -> Result<(), TlsError> {
        self.config.store(Arc::new(self.files.load(self.protocol.choices)?));
        *self.expiry_seconds.lock() = expiry_seconds(&self.files.certificate);
        Ok(())
    }

    /// When the loaded certificate expires, in seconds since 1970.
    pub(crate) fn expiry_seconds(&self) -> Option<u64> {
        *self.expiry_seconds.lock()
    }

    /// Reloads the files and logs the result.
    pub fn renew(&self) {
        match self.reload() {
            Ok(()) => tracing::info!(protocol = self.name(), "the certificate was reloaded"),
            Err(error) => tracing::error!(protocol = self.name(), %error, "the certificate is unchanged"),
        }
    }

    /// The current configuration, for protocols that execute the handshake themselves.
    pub fn config(&self) -> Arc<ServerConfig> {
        self.config.load_full()
    }

    /// Whether clients need a certificate.
    pub(crate) fn verifies_clients(&self) -> bool {
        self.files.client_authorities.is_some()
    }

    /// The error if a protocol does not support the certificate.
    pub fn unusable(&self, reason: impl Display) -> TlsError {
        TlsError::Unusable { path: self.files.certificate.clone(), reason: reason.to_string() }
    }

    /// The name of the protocol, for log messages.
    pub(crate) fn name(&self) -> &'static str {
        self.protocol.name
    }

    /// Executes the handshake. A client without TLS receives an error message and is logged.
    pub async fn accept(&self, socket: TcpStream, client: SocketAddr) -> io::Result<TlsStream<TcpStream>> {
        let handshake = async {
            let is_tls = begins_with_tls(&socket).await?;
            self.shake_hands(socket, is_tls, client).await
        };
        timeout(HANDSHAKE_TIMEOUT, handshake).await?
    }

    /// Like [`TlsEndpoint::accept`], for a client that a peer relays.
    pub(crate) async fn accept_relayed<S: Stream>(
        &self,
        stream: S,
        client: SocketAddr,
    ) -> io::Result<impl Stream + use<S>> {
        let mut stream = BufReader::new(stream);
        let handshake = async {
            let first = *stream.fill_buf().await?.first().ok_or(io::ErrorKind::UnexpectedEof)?;
            self.shake_hands(stream, first == HANDSHAKE_RECORD, client).await
        };
        timeout(HANDSHAKE_TIMEOUT, handshake).await?
    }

    async fn shake_hands<S: Stream>(
        &self,
        stream: S,
        is_tls: bool,
        client: SocketAddr,
    ) -> io::Result<TlsStream<S>> {
        if !is_tls {
            self.warn(client);
            drop(timeout(CLOSE_TIMEOUT, self.refuse(stream)).await);
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the client does not speak TLS"));
        }
        TlsAcceptor::from(self.config.load_full()).accept(stream).await
    }

    /// Logs a client without TLS. The messages are limited, because health checks and scanners come
    /// back often.
    fn warn(&self, client: SocketAddr) {
        let mut warned_at = self.warned_at.lock();
        if warned_at.is_none_or(|at| at.elapsed() >= WARNING_PERIOD) {
            *warned_at = Some(Instant::now());
            tracing::warn!(
                %client,
                protocol = self.name(),
                "a client without TLS was refused: connect with TLS (https, or the driver's option `ssl`), or start the server without a certificate"
            );
        }
    }

    async fn refuse(&self, mut socket: impl Stream) -> io::Result<()> {
        socket.write_all(self.protocol.refusal.as_bytes()).await?;
        socket.shutdown().await?;
        tokio::io::copy(&mut socket.take(CLOSE_BYTES_MAX), &mut tokio::io::sink()).await?;
        Ok(())
    }
}

/// Waits for the first byte of a client, and returns whether it begins a TLS handshake. The byte is not consumed.
pub async fn begins_with_tls(socket: &TcpStream) -> io::Result<bool> {
    let mut first = [0];
    match socket.peek(&mut first).await? {
        // The client has disconnected, as port scanners do.
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(first == [HANDSHAKE_RECORD]),
    }
}
