//! The WebSocket to a server, which notices when the network has gone silent.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::SplitStream;
use futures_util::{SinkExt, StreamExt};
use photondb_datum::json::{self, ParseLimits};
use photondb_server::protocol::Stream;
use photondb_tls::{Trust, read_certificates};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_tungstenite::tungstenite::http::StatusCode;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Bytes, ClientRequestBuilder, Error as SocketError, Message};
use tokio_tungstenite::{WebSocketStream, client_async_with_config};
use url::Url;

use super::SyncOptions;
use crate::error::{Error, Result};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The silence after which the server gets a ping, and then the time that it has to answer.
const SILENCE: Duration = Duration::from_secs(10);
/// A ping may wait behind earlier messages, which are assumed to travel at least this fast.
const BYTES_PER_SECOND_MIN: f64 = 16_384.0;
/// Maximum size of a server's message. It has room for the JSON of the largest document.
pub(super) const MESSAGE_BYTES_MAX: usize = 512 << 20;

/// Opens sockets.
pub(super) struct Dialer(Option<TlsConnector>);

impl Dialer {
    pub(super) fn new(options: &SyncOptions) -> Result<Self> {
        let invalid = |error: &dyn Display| {
            Error::Invalid(format!("The certificates for `sync` cannot be used: {error}"))
        };
        let certificates = match (&options.ca, options.urls.iter().any(|url| url.scheme() == "wss")) {
            (None, false) => return Ok(Self(None)),
            (Some(_), false) => return Err(invalid(&"no URL begins with https://")),
            (Some(path), true) => read_certificates(path).map_err(|error| invalid(&error))?,
            (None, true) => {
                let mut certificates = rustls_native_certs::load_native_certs().certs;
                certificates.retain(|certificate| RootCertStore::empty().add(certificate.clone()).is_ok());
                certificates
            }
        };
        let trust = Trust::new(certificates).map_err(|error| invalid(&error))?;
        let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
        let builder = builder.with_safe_default_protocol_versions().map_err(|error| invalid(&error))?;
        let config =
            builder.dangerous().with_custom_certificate_verifier(Arc::new(trust)).with_no_client_auth();
        Ok(Self(Some(Arc::new(config).into())))
    }

    pub(super) async fn connect(&self, url: &Url, token: Option<&str>) -> Result<Socket> {
        let failed = |reason: &dyn Display| {
            Error::Unreachable(format!("Cannot connect to {}: {reason}", url.authority()))
        };
        match timeout(CONNECT_TIMEOUT, self.open(url, token))
            .await
            .map_err(|_| failed(&"it does not answer."))?
        {
            Ok(socket) => Ok(Socket::new(socket)),
            Err(SocketError::Http(response)) => {
                let body =
                    json::parse(response.body().as_deref().unwrap_or_default(), ParseLimits::default());
                let message =
                    body.ok().and_then(|body| Some(body.get("error")?.get("message")?.as_str()?.to_owned()));
                let message = message.unwrap_or_else(|| response.status().to_string());
                let is_denied = matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN);
                Err(if is_denied { Error::Denied(message) } else { failed(&message) })
            }
            Err(SocketError::Io(error)) => Err(failed(&error)),
            Err(error) => Err(failed(&error)),
        }
    }

    async fn open(
        &self,
        url: &Url,
        token: Option<&str>,
    ) -> std::result::Result<WebSocketStream<Box<dyn Stream>>, SocketError> {
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let tcp = TcpStream::connect((host, url.port_or_known_default().unwrap_or_default())).await?;
        tcp.set_nodelay(true)?;
        let stream: Box<dyn Stream> = match self.0.as_ref().filter(|_| url.scheme() == "wss") {
            Some(tls) => Box::new(
                tls.connect(ServerName::try_from(host.to_owned()).map_err(std::io::Error::other)?, tcp)
                    .await?,
            ),
            None => Box::new(tcp),
        };
        let mut request = ClientRequestBuilder::new(url.as_str().parse()?);
        if let Some(token) = token {
            request = request.with_header("Authorization", format!("Bearer {token}"));
        }
        let config = WebSocketConfig::default()
            .max_message_size(Some(MESSAGE_BYTES_MAX))
            .max_frame_size(Some(MESSAGE_BYTES_MAX));
        Ok(client_async_with_config(request, stream, Some(config)).await?.0)
    }
}

/// Sends in the background, so that neither side blocks the other while both send much.
pub(super) struct Socket {
    incoming: SplitStream<WebSocketStream<Box<dyn Stream>>>,
    outgoing: mpsc::UnboundedSender<Message>,
    writer: AbortHandle,
    deadline: Instant,
    awaits_pong: bool,
}

impl Socket {
    fn new(socket: WebSocketStream<Box<dyn Stream>>) -> Self {
        let (mut sink, incoming) = socket.split();
        let (outgoing, mut queued) = mpsc::unbounded_channel();
        let writer = tokio::spawn(async move {
            while let Some(message) = queued.recv().await
                && sink.send(message).await.is_ok()
            {}
        });
        Self {
            incoming,
            outgoing,
            writer: writer.abort_handle(),
            deadline: Instant::now() + SILENCE,
            awaits_pong: false,
        }
    }

    /// A failure is reported by [`Socket::receive`].
    pub(super) fn send(&mut self, text: String) {
        self.deadline += Duration::from_secs_f64(text.len() as f64 / BYTES_PER_SECOND_MIN);
        drop(self.outgoing.send(text.into()));
    }

    /// The next text. None is lost if the future is dropped.
    pub(super) async fn receive(&mut self) -> Result<Bytes> {
        let lost = |reason: &dyn Display| {
            Error::Unreachable(format!("The connection was lost. {reason}").trim().to_owned())
        };
        loop {
            let received = timeout_at(self.deadline, self.incoming.next()).await;
            self.deadline = Instant::now() + SILENCE;
            let has_pinged = std::mem::replace(&mut self.awaits_pong, received.is_err());
            match received {
                Err(_) if has_pinged => return Err(lost(&"The server does not answer.")),
                Err(_) => drop(self.outgoing.send(Message::Ping(Bytes::new()))),
                Ok(Some(Ok(Message::Text(text)))) => return Ok(text.into()),
                Ok(Some(Ok(Message::Close(Some(frame))))) => return Err(lost(&frame.reason)),
                Ok(Some(Ok(_))) => {}
                Ok(Some(Err(error))) => return Err(lost(&error)),
                Ok(None) => return Err(lost(&"")),
            }
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.writer.abort();
    }
}
