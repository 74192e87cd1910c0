//! The HTTP client for `r.http`.
//!
//! `ureq` provides connections, TLS and framing. Redirects, retries, cookies, digest authentication
//! and content encodings are implemented here, with the behaviour of libcurl, which RethinkDB uses.
//!
//! Invariants: a request ends within its time limit. After its query is cancelled, it ends
//! immediately if it waits for a response, and within half a minute if it connects or sends. Its
//! memory is bounded. Credentials are only sent to the host for which they were given.
//!
//! Does not know about: queries, terms, values. The evaluator interprets responses.

mod address;
mod content;
mod cookies;
mod digest;
mod exchange;
mod proxy;
mod resolver;
mod session;
mod transport;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use photondb_base::{Cancel, Random};
use photondb_exec::{FetchError, FetchSession, Fetcher};
use ureq::tls::{Certificate, RootCerts};

use session::Session;

pub use proxy::ProxySettings;

/// Maximum length of a body in bytes, both encoded and decoded.
const RESPONSE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Maximum number of concurrent requests. Less than the number of threads for queries, so that slow
/// web servers cannot block the whole database.
const REQUESTS_MAX: usize = 128;

/// Whether requests can be sent to a URL, which must name its scheme.
pub fn is_web_url(url: &str) -> bool {
    let has_scheme = url.starts_with("http://") || url.starts_with("https://");
    has_scheme && !url.contains(char::is_whitespace) && address::Address::parse(url).is_ok()
}

/// Sends requests with HTTP/1.1, and with TLS for `https` URLs.
pub struct HttpFetcher {
    shared: Arc<Shared>,
}

/// State shared by all sessions.
pub(crate) struct Shared {
    pub(crate) random: Arc<dyn Random>,
    pub(crate) response_bytes_max: usize,
    pub(crate) proxies: ProxySettings,
    /// Whether requests to private addresses are refused.
    pub(crate) public_only: AtomicBool,
    requests: AtomicUsize,
    roots: OnceLock<RootCerts>,
}

impl HttpFetcher {
    /// Uses the system's certificate authorities, and the proxies in the environment variables.
    pub fn new(random: Arc<dyn Random>) -> Self {
        Self::with_limit(random, RESPONSE_BYTES_MAX)
    }

    /// The same with another limit for the length of a body, in bytes.
    pub fn with_limit(random: Arc<dyn Random>, response_bytes_max: usize) -> Self {
        let shared = Shared {
            random,
            response_bytes_max,
            proxies: ProxySettings::from_environment(),
            public_only: AtomicBool::new(false),
            requests: AtomicUsize::new(0),
            roots: OnceLock::new(),
        };
        Self { shared: Arc::new(shared) }
    }

    /// Replaces the proxy settings.
    #[must_use]
    pub fn with_proxies(mut self, proxies: ProxySettings) -> Self {
        if let Some(shared) = Arc::get_mut(&mut self.shared) {
            shared.proxies = proxies;
        }
        self
    }

    /// Sets whether requests to private addresses are refused. Every address to which a request
    /// connects is checked, after resolving the host name and after each redirect.
    pub fn set_public_only(&self, public_only: bool) {
        self.shared.public_only.store(public_only, Ordering::Release);
    }
}

impl Fetcher for HttpFetcher {
    fn open(&self, cancel: Cancel) -> Box<dyn FetchSession> {
        Box::new(Session::new(Arc::clone(&self.shared), cancel))
    }
}

impl Shared {
    /// The system's certificate authorities. Loaded once.
    pub(crate) fn roots(&self) -> RootCerts {
        let load = || {
            let found = rustls_native_certs::load_native_certs();
            let certificates: Vec<_> =
                found.certs.iter().map(|der| Certificate::from_der(der).to_owned()).collect();
            RootCerts::new_with_certs(&certificates)
        };
        self.roots.get_or_init(load).clone()
    }

    /// Reserves one of the concurrent requests.
    pub(crate) fn permit(self: &Arc<Self>) -> Result<Permit, FetchError> {
        let permit = Permit(Arc::clone(self));
        if self.requests.fetch_add(1, Ordering::AcqRel) >= REQUESTS_MAX {
            return Err(FetchError::Busy { requests_max: REQUESTS_MAX });
        }
        Ok(permit)
    }
}

/// Counts a running request until it is dropped.
pub(crate) struct Permit(Arc<Shared>);

impl Drop for Permit {
    fn drop(&mut self) {
        self.0.requests.fetch_sub(1, Ordering::AcqRel);
    }
}
