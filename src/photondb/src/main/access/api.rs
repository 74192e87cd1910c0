//! A client of the server's routes below `/api`.

use std::sync::OnceLock;
use std::time::Duration;

use clap::Args;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use photondb_client::{Connection, Term};
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use ureq::Agent;
use ureq::http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use ureq::http::{Method, Request, StatusCode};

use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::output::{OutputArguments, plain_text};
use crate::password;
use crate::session::{Address, Credential, SessionArguments};

/// How long a request may take, unless it names its own limit.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
const ANSWER_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// The options of commands that use the HTTP port.
#[derive(Debug, Args)]
pub struct ApiArguments {
    /// Address of the server's HTTP port, such as https://db.example; by default, the server of
    /// --connect is asked for it
    #[arg(long, value_name = "URL", global = true, value_parser = parse_url)]
    url: Option<String>,
    #[command(flatten)]
    pub output: OutputArguments,
    #[command(flatten)]
    session: SessionArguments,
}

fn parse_url(text: &str) -> Result<String, String> {
    let is_http = text.starts_with("http://") || text.starts_with("https://");
    match is_http && !text.contains(['@', '?', '#']) {
        true => Ok(text.trim_end_matches('/').to_owned()),
        false => Err("write it as http://HOST:PORT or https://HOST:PORT, without a login".to_owned()),
    }
}

impl ApiArguments {
    /// Reads the credential and finds the HTTP port.
    pub fn open(&self) -> Result<Api, CommandError> {
        if self.session.data_dir.is_some() {
            let text = "this command needs a running server, so it cannot be used with --data-dir";
            return Err(CommandError::Usage(text.to_owned()));
        }
        let credential = self.session.credential()?;
        let port = match &self.url {
            Some(url) => HttpPort::new(url.clone(), &self.session)?,
            None => HttpPort::find(&self.session, &credential)?,
        };
        Ok(Api { port, credential, token: OnceLock::new() })
    }
}

/// A connection to the routes, with the user's credential.
pub struct Api {
    port: HttpPort,
    credential: Credential,
    /// Stands in for the password of a user with a second factor.
    token: OnceLock<Credential>,
}

impl Api {
    /// Sends a request without a body. `path` is relative to `/api/auth/`.
    pub fn call(&self, method: Method, path: &str) -> Result<Datum, CommandError> {
        self.exchange(method, path, String::new())
    }

    /// Sends a request with a JSON body.
    pub fn send(&self, method: Method, path: &str, body: &Datum) -> Result<Datum, CommandError> {
        self.exchange(method, path, text_of(body)?)
    }

    /// Returns the items of all pages of a list.
    pub fn items(&self, path: &str) -> Result<Vec<Datum>, CommandError> {
        let separator = if path.contains('?') { '&' } else { '?' };
        let mut items = Vec::new();
        let mut page = self.call(Method::GET, path)?;
        loop {
            items.extend(field(&page, &["items"]).as_array().into_iter().flatten());
            let next = field(&page, &["next"]);
            let Some(next) = next.as_str() else { return Ok(items) };
            page = self.call(Method::GET, &format!("{path}{separator}after={}", escaped(next)))?;
        }
    }

    fn exchange(&self, method: Method, path: &str, body: String) -> Result<Datum, CommandError> {
        let (status, answer) = self.request(method, &format!("auth/{path}"), &body, REQUEST_TIMEOUT)?;
        if status.is_success() { Ok(answer) } else { Err(self.refusal(status, &answer)) }
    }

    /// Returns the status and the JSON of any response. `path` is relative to `/api/`.
    pub fn request(
        &self,
        method: Method,
        path: &str,
        body: &str,
        timeout: Duration,
    ) -> Result<(StatusCode, Datum), CommandError> {
        let path = format!("api/{path}");
        let send = |credential| self.port.exchange(method.clone(), &path, Some(credential), body, timeout);
        if let Some(token) = self.token.get() {
            return send(token);
        }

        let (status, answer) = send(&self.credential)?;
        if field(&answer, &["error", "kind"]).as_str() == Some("SecondFactorRequired")
            && let Some(token) = self.log_in_with_code()?
        {
            return send(self.token.get_or_init(|| token));
        }
        Ok((status, answer))
    }

    /// Asks for a code of the user's second factor. `None` without a password or a terminal.
    fn log_in_with_code(&self) -> Result<Option<Credential>, CommandError> {
        let Credential::Password { user, password } = &self.credential else { return Ok(None) };
        let Ok(code) = password::ask(&format!("Code of the second factor of user \"{user}\": ")) else {
            return Ok(None);
        };

        let fields = [("user", user), ("password", password), ("code", &code)];
        let body =
            text_of(&Datum::object(fields.map(|(name, value)| (name, Datum::string(value.as_str())))))?;
        let (status, answer) =
            self.port.exchange(Method::POST, "v1/api/auth/login", None, &body, REQUEST_TIMEOUT)?;
        match field(&answer, &["access_token"]).as_str() {
            Some(token) => Ok(Some(Credential::Bearer(token.to_owned()))),
            None => Err(self.refusal(status, &answer)),
        }
    }

    /// The error for a response that is no success.
    pub fn refusal(&self, status: StatusCode, answer: &Datum) -> CommandError {
        let url = self.port.url.clone();
        let message = match field(answer, &["error", "message"]) {
            Datum::Null => format!("{url} answered {status}"),
            message => plain_text(&message),
        };
        match status {
            StatusCode::UNAUTHORIZED => CommandError::Unauthorized { url, message },
            _ => CommandError::Refused(message),
        }
    }
}

impl Drop for Api {
    fn drop(&mut self) {
        // If this fails, the token expires by itself.
        if let Some(token) = self.token.get() {
            drop(self.port.exchange(Method::POST, "api/auth/logout", Some(token), "", REQUEST_TIMEOUT));
        }
    }
}

fn text_of(body: &Datum) -> Result<String, CommandError> {
    json::to_string(body).map_err(|error| CommandError::Usage(error.to_string()))
}

/// Escapes a text for a segment of a path, or for a parameter.
pub fn escaped(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

struct HttpPort {
    /// Has no slash at its end.
    url: String,
    agent: Agent,
}

impl HttpPort {
    fn new(url: String, session: &SessionArguments) -> Result<Self, CommandError> {
        Ok(Self { agent: session.web_agent(&url, REQUEST_TIMEOUT)?, url })
    }

    /// Finds the HTTP port of the server whose driver port the command line names.
    fn find(session: &SessionArguments, credential: &Credential) -> Result<Self, CommandError> {
        let mut connection = session.connect_with(credential)?;
        let server = field(&connection.server_info()?, &["id"]);
        let driver = session.address();
        let missing = |reason: String| CommandError::NoHttpPort { server: driver.to_string(), reason };
        let port = match reported_port(&mut connection, &server) {
            Some(Datum::Number(port)) => port as u16,
            Some(_) => return Err(missing("it was started with --no-http-admin".to_owned())),
            None => {
                return Err(missing("it is a proxy, or this login may not read `server_status`".to_owned()));
            }
        };
        let scheme = if session.tls_cert.is_some() { "https" } else { "http" };
        let found = Self::new(format!("{scheme}://{}", Address { port, ..driver.clone() }), session)?;
        // Behind forwarded ports, this address may belong to something else, which must not get the credential.
        let (_, answer) = found
            .exchange(Method::GET, "api/session", None, "", REQUEST_TIMEOUT)
            .map_err(|error| missing(error.to_string()))?;
        match field(&answer, &["server", "id"]) == server {
            true => Ok(found),
            false => Err(missing(format!("{} belongs to another server", found.url))),
        }
    }

    /// Returns the status and the JSON of the response.
    fn exchange(
        &self,
        method: Method,
        path: &str,
        credential: Option<&Credential>,
        body: &str,
        timeout: Duration,
    ) -> Result<(StatusCode, Datum), CommandError> {
        let failed = |source| CommandError::Http { url: self.url.clone(), source: Box::new(source) };
        let mut request = Request::builder().method(method).uri(format!("{}/{path}", self.url));
        request = request.header(ACCEPT, "application/json");
        if let Some(credential) = credential {
            request = request.header(AUTHORIZATION, credential.for_http());
        }
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, "application/json");
        }
        let request = request.body(body).map_err(|error| failed(error.into()))?;
        let request = self.agent.configure_request(request).http_status_as_error(false);
        let request = request.timeout_global(Some(timeout)).build();
        let response = self.agent.run(request).map_err(failed)?;
        let status = response.status();
        let bytes =
            response.into_body().with_config().limit(ANSWER_BYTES_MAX).read_to_vec().map_err(failed)?;
        match json::parse(&bytes, ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() }) {
            Ok(answer) => Ok((status, answer)),
            Err(_) if bytes.is_empty() || !status.is_success() => Ok((status, Datum::Null)),
            Err(_) => Err(CommandError::Refused(format!("the answer of {} is not JSON", self.url))),
        }
    }
}

/// The HTTP port in `server_status`; `None` for a proxy, and for users who may not read that table.
fn reported_port(connection: &mut Connection, server: &Datum) -> Option<Datum> {
    let status = Term::db("rethinkdb").table_of("server_status").get(server);
    connection.run_value(&status.field("network").field("http_admin_port").start()).ok()
}
