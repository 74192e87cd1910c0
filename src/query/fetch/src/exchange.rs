//! A single request and its response, without redirects or retries.

use std::io::Read;
use std::net::ToSocketAddrs;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use photondb_base::Cancel;
use photondb_exec::{FetchError, FetchMethod, FetchResponse};
use ureq::config::AutoHeaderValue;
use ureq::http::{HeaderName, HeaderValue, Response};
use ureq::tls::{TlsConfig, TlsProvider};
use ureq::typestate::WithBody;
use ureq::{Agent, Body, Error, RequestBuilder, Timeout};

use crate::Shared;
use crate::address::Address;
use crate::content;
use crate::proxy::Route;
use crate::resolver::{HostResolver, PrivateAddress, is_public};
use crate::transport::{Phase, Watch, connector};

/// Timeout for resolving a host name, and for connecting.
const CONNECT_TIMEOUT_MAX: Duration = Duration::from_secs(30);
/// Timeout for a server that accepts no data.
const WRITE_TIMEOUT_MAX: Duration = Duration::from_secs(30);
/// Maximum length of the status line and the headers in bytes.
const HEADER_BYTES_MAX: usize = 64 * 1024;
/// Number of body bytes that are read at once.
const READ_BYTES: usize = 16 * 1024;

/// A request as it is sent.
pub(crate) struct Message<'a> {
    pub(crate) method: FetchMethod,
    pub(crate) address: &'a Address,
    pub(crate) headers: Vec<(String, String)>,
    /// `None` to send no body.
    pub(crate) body: Option<&'a [u8]>,
}

/// The time limit of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadline {
    end: Instant,
    timeout: Duration,
}

impl Deadline {
    pub(crate) fn after(timeout: Duration) -> Self {
        Self { end: Instant::now() + timeout, timeout }
    }

    /// The remaining time. Fails if there is none.
    pub(crate) fn left(&self) -> Result<Duration, FetchError> {
        let left = self.end.saturating_duration_since(Instant::now());
        if left.is_zero() { Err(self.missed()) } else { Ok(left) }
    }

    fn missed(&self) -> FetchError {
        FetchError::TimedOut(self.timeout)
    }
}

/// The connections of a session.
pub(crate) struct Client {
    agent: Agent,
    watch: Arc<Watch>,
    response_bytes_max: usize,
    route: Route,
    public_only: bool,
}

impl Client {
    pub(crate) fn new(shared: &Shared, cancel: Cancel, verify: bool, secure: bool, route: Route) -> Self {
        let watch = Arc::new(Watch::new(cancel));
        let mut tls = TlsConfig::builder()
            .provider(TlsProvider::Rustls)
            .unversioned_rustls_crypto_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
            .disable_verification(!verify);
        // Loading the system's certificate authorities takes some time, so do it only when
        // necessary.
        if secure && verify {
            tls = tls.root_certs(shared.roots());
        }
        let public_only = shared.public_only.load(Ordering::Acquire);
        let (mut resolver, mut tunnel) = (HostResolver::default(), None);
        match &route {
            Route::Direct => resolver.public_only = public_only,
            Route::Forward(forward) => resolver.forward = forward.url.parse().ok(),
            Route::Tunnel(proxy) => tunnel = Some(proxy.clone()),
        }
        let config = Agent::config_builder()
            .tls_config(tls.build())
            .proxy(tunnel)
            .http_status_as_error(false)
            .max_redirects(0)
            .max_redirects_will_error(false)
            .user_agent(AutoHeaderValue::None)
            .accept(AutoHeaderValue::None)
            .accept_encoding(AutoHeaderValue::None)
            .max_response_header_size(HEADER_BYTES_MAX)
            .timeout_resolve(Some(CONNECT_TIMEOUT_MAX))
            .timeout_connect(Some(CONNECT_TIMEOUT_MAX))
            .timeout_per_write(Some(WRITE_TIMEOUT_MAX))
            .build();
        let agent = Agent::with_parts(config, connector(&watch), resolver);
        Self { agent, watch, response_bytes_max: shared.response_bytes_max, route, public_only }
    }

    /// Prepares a request to a proxy, which needs the full URL and possibly credentials.
    fn prepare_for_proxy(&self, message: &mut Message<'_>) -> Result<(), FetchError> {
        if self.route != Route::Direct && self.public_only && !is_public_destination(message.address) {
            return Err(FetchError::PrivateAddress);
        }
        if let Route::Forward(forward) = &self.route {
            self.watch.name_origin(message.address.origin());
            let authorization = forward.authorization.iter().cloned();
            message.headers.extend(authorization.map(|value| ("Proxy-Authorization".to_owned(), value)));
        }
        Ok(())
    }

    /// Sends a request and reads the complete response.
    pub(crate) fn exchange(
        &self,
        mut message: Message<'_>,
        deadline: Deadline,
    ) -> Result<FetchResponse, FetchError> {
        let left = deadline.left()?;
        self.watch.enter(Phase::Resolving);
        self.prepare_for_proxy(&mut message)?;
        let response = self.send(&message, left)?.map_err(|error| self.describe(error, deadline))?;
        let status = response.status().as_u16();
        let mut headers = Vec::with_capacity(response.headers().len());
        for (name, value) in response.headers() {
            headers.push((name.as_str().to_owned(), String::from_utf8_lossy(value.as_bytes()).into_owned()));
        }
        let body = self.read(response.into_body(), deadline)?;
        let mut answer = FetchResponse { status, headers, body: Vec::new() };
        let encoding = answer.header("content-encoding").unwrap_or_default();
        answer.body = content::decode(encoding, body, self.response_bytes_max)?;
        Ok(answer)
    }

    fn send(
        &self,
        message: &Message<'_>,
        left: Duration,
    ) -> Result<Result<Response<Body>, Error>, FetchError> {
        let mut headers = Vec::with_capacity(message.headers.len());
        for (name, value) in &message.headers {
            let refuse = || FetchError::InvalidHeader(name.clone());
            let name = HeaderName::from_bytes(name.as_bytes()).map_err(|_| refuse())?;
            headers.push((name, HeaderValue::from_bytes(value.as_bytes()).map_err(|_| refuse())?));
        }
        let (agent, url) = (&self.agent, message.address.url());
        let with_body = |builder: RequestBuilder<WithBody>| {
            let builder = complete(builder, headers.clone(), left);
            builder.send(message.body.unwrap_or_default())
        };
        Ok(match message.method {
            FetchMethod::Get => complete(agent.get(url), headers, left).call(),
            FetchMethod::Head => complete(agent.head(url), headers, left).call(),
            FetchMethod::Post => with_body(agent.post(url)),
            FetchMethod::Put => with_body(agent.put(url)),
            FetchMethod::Patch => with_body(agent.patch(url)),
            FetchMethod::Delete if message.body.is_some() => with_body(agent.delete(url).force_send_body()),
            FetchMethod::Delete => complete(agent.delete(url), headers, left).call(),
        })
    }

    fn read(&self, body: Body, deadline: Deadline) -> Result<Vec<u8>, FetchError> {
        let bytes_max = self.response_bytes_max;
        let mut reader = body.into_reader();
        let (mut bytes, mut chunk) = (Vec::new(), vec![0; READ_BYTES]);
        loop {
            let length =
                reader.read(&mut chunk).map_err(|error| self.describe(Error::from(error), deadline))?;
            if length == 0 {
                return Ok(bytes);
            }
            bytes.extend_from_slice(chunk.get(..length).unwrap_or_default());
            if bytes.len() > bytes_max {
                return Err(FetchError::ResponseTooLarge { bytes_max });
            }
            if self.watch.cancel.is_cancelled() {
                return Err(FetchError::Cancelled);
            }
        }
    }

    /// Converts an error to one that users understand.
    fn describe(&self, error: Error, deadline: Deadline) -> FetchError {
        if self.watch.cancel.is_cancelled() {
            return FetchError::Cancelled;
        }
        match error {
            Error::Timeout(Timeout::Global) => deadline.missed(),
            Error::Timeout(Timeout::Resolve) | Error::HostNotFound => FetchError::Resolve,
            Error::Timeout(_) if deadline.left().is_err() => deadline.missed(),
            Error::BadUri(_) => FetchError::MalformedUrl,
            Error::Http(_) => FetchError::MalformedUrl,
            Error::Protocol(_) => FetchError::Protocol,
            Error::LargeResponseHeader(..) => FetchError::ResponseTooLarge { bytes_max: HEADER_BYTES_MAX },
            Error::Rustls(error) => tls_failure(&error),
            Error::Tls(_) | Error::Pem(_) | Error::TlsRequired => FetchError::Tls,
            Error::Io(error) if error.get_ref().is_some_and(|inner| inner.is::<PrivateAddress>()) => {
                FetchError::PrivateAddress
            }
            Error::Io(error) => match error.get_ref().and_then(|inner| inner.downcast_ref()) {
                Some(error) => tls_failure(error),
                None => self.broken(),
            },
            _ => self.broken(),
        }
    }

    /// The error for a broken connection, depending on the progress of the request.
    fn broken(&self) -> FetchError {
        match self.watch.phase() {
            Phase::Resolving => FetchError::Resolve,
            Phase::Connecting => FetchError::Connect,
            Phase::Sending => FetchError::Send,
            Phase::Receiving => FetchError::Receive,
        }
    }
}

/// Whether the destination of a proxy request has a public address. If only the proxy can resolve
/// the host name, the proxy decides.
fn is_public_destination(address: &Address) -> bool {
    let host = address.host().trim_start_matches('[').trim_end_matches(']');
    match (host, address.port()).to_socket_addrs() {
        Ok(mut found) => found.any(|address| is_public(address.ip())),
        Err(_) => true,
    }
}

fn tls_failure(error: &rustls::Error) -> FetchError {
    match error {
        rustls::Error::InvalidCertificate(_) => FetchError::Certificate,
        _ => FetchError::Tls,
    }
}

fn complete<Any>(
    mut builder: RequestBuilder<Any>,
    headers: Vec<(HeaderName, HeaderValue)>,
    left: Duration,
) -> RequestBuilder<Any> {
    for (name, value) in headers {
        builder = builder.header(name, value);
    }
    builder.config().timeout_global(Some(left)).build()
}
