//! The interface to the HTTP client for `r.http`: requests, responses and errors.

use std::time::Duration;

use photondb_base::Cancel;

/// Sends HTTP requests. Injected, because sockets and TLS are large dependencies.
pub trait Fetcher: Send + Sync {
    /// Starts a session. Its requests end soon after the query is cancelled.
    fn open(&self, cancel: Cancel) -> Box<dyn FetchSession>;
}

/// The requests of an `r.http` term, which can fetch several pages. They share cookies and
/// connections.
pub trait FetchSession: Send {
    /// Sends a request and follows its redirects. Retries it if necessary, within its time limit.
    /// Returns responses with any status.
    fn fetch(&mut self, request: &FetchRequest) -> Result<FetchResponse, FetchError>;
}

/// A request.
#[derive(Clone, Debug)]
pub struct FetchRequest {
    /// The HTTP method.
    pub method: FetchMethod,
    /// The URL. The default scheme is `http`.
    pub url: String,
    /// Names and values to append to the URL, not encoded yet.
    pub parameters: Vec<(String, String)>,
    /// The headers in order. `None` prevents a default header from being sent.
    pub headers: Vec<(String, Option<String>)>,
    /// The body to send.
    pub body: FetchBody,
    /// The user and the password.
    pub credentials: Option<FetchCredentials>,
    /// Time limit for everything together.
    pub timeout: Duration,
    /// Maximum number of attempts, for errors that may be temporary.
    pub attempts: u64,
    /// Maximum number of redirects.
    pub redirects: u32,
    /// Whether to check the server's certificate.
    pub verify: bool,
}

/// An HTTP method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchMethod {
    /// GET
    Get,
    /// HEAD
    Head,
    /// POST
    Post,
    /// PUT
    Put,
    /// PATCH
    Patch,
    /// DELETE
    Delete,
}

impl FetchMethod {
    /// All methods.
    pub const ALL: [Self; 6] = [Self::Get, Self::Head, Self::Post, Self::Put, Self::Patch, Self::Delete];

    /// The name of the method.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Head => "HEAD",
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Patch => "PATCH",
            Self::Delete => "DELETE",
        }
    }
}

/// The body of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchBody {
    /// No body.
    Empty,
    /// These bytes.
    Bytes(Vec<u8>),
    /// Form fields, not encoded yet.
    Form(Vec<(String, String)>),
}

/// Credentials for HTTP authentication.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchCredentials {
    /// Basic or digest.
    pub scheme: AuthenticationScheme,
    /// The name of the user.
    pub user: String,
    /// The password.
    pub password: String,
}

/// A method of HTTP authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthenticationScheme {
    /// Sends the password.
    Basic,
    /// Responds to a challenge without sending the password.
    Digest,
}

/// The last response of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FetchResponse {
    /// The status code.
    pub status: u16,
    /// The headers in order, with names in lower case.
    pub headers: Vec<(String, String)>,
    /// The decoded body.
    pub body: Vec<u8>,
}

impl FetchResponse {
    /// The last value of a header. `name` must be in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().rev().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
    }
}

/// Why there is no response. The texts are those of libcurl, which RethinkDB's users know.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FetchError {
    /// `attempts` is zero.
    #[error("could not perform, no attempts allowed")]
    NoAttempts,
    /// The URL is invalid.
    #[error("URL using bad/illegal format or missing URL")]
    MalformedUrl,
    /// The scheme is neither `http` nor `https`.
    #[error("Unsupported protocol")]
    UnsupportedProtocol,
    /// A header is invalid.
    #[error("the header `{0}` cannot be sent")]
    InvalidHeader(String),
    /// The host name has no address.
    #[error("Couldn't resolve host name")]
    Resolve,
    /// The address is private, and this server refuses private addresses.
    #[error("the host has a private address, which this server does not let `r.http` reach")]
    PrivateAddress,
    /// The server cannot be reached.
    #[error("could not connect to server")]
    Connect,
    /// The connection broke while sending.
    #[error("error when sending data")]
    Send,
    /// The connection broke while receiving.
    #[error("error when receiving data")]
    Receive,
    /// The certificate is invalid.
    #[error("Peer certificate cannot be authenticated with given CA certificates")]
    Certificate,
    /// Another TLS error.
    #[error("SSL connect error")]
    Tls,
    /// The response is not valid HTTP.
    #[error("Weird server reply")]
    Protocol,
    /// The body cannot be decoded.
    #[error("Unrecognized or bad HTTP Content or Transfer-Encoding")]
    ContentEncoding,
    /// There were too many redirects.
    #[error("Number of redirects hit maximum amount")]
    TooManyRedirects,
    /// The time limit was reached.
    #[error("timed out after {}.{:03} seconds", .0.as_secs(), .0.subsec_millis())]
    TimedOut(Duration),
    /// The response is too long.
    #[error("the response is larger than {bytes_max} bytes")]
    ResponseTooLarge {
        /// The limit.
        bytes_max: usize,
    },
    /// There are too many concurrent requests.
    #[error("more than {requests_max} requests at the same time")]
    Busy {
        /// The limit.
        requests_max: usize,
    },
    /// The query was cancelled.
    #[error("interrupted")]
    Cancelled,
}
