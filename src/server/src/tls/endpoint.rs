//! The TLS handshake of a protocol.

use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rustls::ServerConfig;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::limits::HANDSHAKE_TIMEOUT;
use photondb_tls::{TlsError, TlsFiles};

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
    /// When a client without TLS was last logged.
    warned_at: Mutex<Option<Instant>>,
}

impl TlsEndpoint {
    /// Loads the files.
    pub fn open(files: TlsFiles, protocol: TlsProtocol) -> Result<Arc<Self>, TlsError> {
        let config = ArcSwap::from_pointee(files.load(protocol.choices)?);
        Ok(Arc::new(Self { files, protocol, config, warned_at: Mutex::default() }))
    }

    /// Reloads the files, for new connections. If they are invalid, nothing changes.
    pub fn reload(&self) -> Result<(), TlsError> {
        self.config.store(Arc::new(self.files.load(self.protocol.choices)?));
        Ok(())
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
        timeout(HANDSHAKE_TIMEOUT, self.shake_hands(socket, client)).await?
    }

    async fn shake_hands(&self, socket: TcpStream, client: SocketAddr) -> io::Result<TlsStream<TcpStream>> {
        let mut first = [0];
        match socket.peek(&mut first).await? {
            // The client has disconnected, as port scanners do.
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            _ if first == [HANDSHAKE_RECORD] => {}
            _ => {
                self.warn(client);
                drop(timeout(CLOSE_TIMEOUT, self.refuse(socket)).await);
                return Err(io::Error::new(io::ErrorKind::InvalidData, "the client does not speak TLS"));
            }
        }
        TlsAcceptor::from(self.config.load_full()).accept(socket).await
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

    async fn refuse(&self, mut socket: TcpStream) -> io::Result<()> {
        socket.write_all(self.protocol.refusal.as_bytes()).await?;
        socket.shutdown().await?;
        tokio::io::copy(&mut socket.take(CLOSE_BYTES_MAX), &mut tokio::io::sink()).await?;
        Ok(())
    }
}
