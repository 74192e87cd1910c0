//! `AUTH` and `HELLO`, and the end of a login.

use std::future::pending;
use std::net::SocketAddr;
use std::task::{self, Poll};
use std::time::Duration;

use bytes::Bytes;
use photondb_server::BoxFuture;
use photondb_server::access::ConnectionCount;
use photondb_server::auth::key_id;
use photondb_server::limits::HANDSHAKE_TIMEOUT;
use photondb_server::procedures::Call;
use photondb_server::protocol::{ClientSession, Identity, LoginError, Password, ProtocolState};
use tokio::time::sleep;

use super::Connection;
use super::clients::check_client_name;
use super::failure::WRONG_PASSWORD;
use super::info::REDIS_VERSION;
use super::table::{is_word, syntax_error};
use crate::RESP;
use crate::numbers::parse_integer;
use crate::procedure::format::Operation;
use crate::reply::{Reply, Version, error_about};

/// The user that clients name when they only have a password.
const DEFAULT_USER: &[u8] = b"default";
const ADMIN: &str = "admin";
/// Interval at which a proxy has a key or token checked again.
const PROXY_CHECK_PERIOD: Duration = Duration::from_secs(5);
const NO_LOGIN: &str = "NOAUTH Authentication required.";
const HELLO_WITHOUT_LOGIN: &str = "NOAUTH HELLO must be called with the client already authenticated, otherwise the \
    HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version \
    at the same time";
const NO_PASSWORD: &str = "ERR AUTH <password> called without any password configured for the default user. Are you \
    sure your configuration is correct?";

/// Who uses a connection, and for how long.
pub(super) struct Login {
    /// The session, or the reply to commands that need one.
    session: Result<ClientSession, Reply>,
    /// Whether the client may get the session of `admin` without a password, as far as is known.
    may_be_anonymous: bool,
    /// Counts the connection for its user.
    count: ConnectionCount,
    /// Completes when the connection must be closed. It is not polled after that.
    ended: BoxFuture<'static, ()>,
}

/// The arguments of `HELLO`.
#[derive(Default)]
pub(super) struct Hello<'a> {
    pub(super) version: Option<Version>,
    credentials: Option<(&'a [u8], &'a [u8])>,
    name: Option<&'a [u8]>,
}

impl Login {
    /// No login yet. The client has some time for it.
    pub(super) fn new(server: &ProtocolState) -> Self {
        Self {
            session: Err(Reply::error(NO_LOGIN)),
            may_be_anonymous: true,
            count: ConnectionCount::default(),
            ended: or_stopped(server, sleep(HANDSHAKE_TIMEOUT)),
        }
    }

    pub(super) fn is_logged_in(&self) -> bool {
        self.session.is_ok()
    }

    pub(super) fn may_be_anonymous(&self) -> bool {
        self.may_be_anonymous
    }

    pub(super) fn session(&self) -> Result<&ClientSession, Reply> {
        self.session.as_ref().map_err(Reply::clone)
    }

    pub(super) fn poll_ended(&mut self, context: &mut task::Context<'_>) -> Poll<()> {
        self.ended.as_mut().poll(context)
    }
}

impl<'a> Hello<'a> {
    pub(super) fn parse(arguments: &'a [Bytes]) -> Result<Self, Reply> {
        let Some((version, mut options)) = arguments.split_first() else { return Ok(Self::default()) };
        let version = match parse_integer(version) {
            Some(2) => Version::Resp2,
            Some(3) => Version::Resp3,
            Some(_) => return Err(Reply::error("NOPROTO unsupported protocol version")),
            None => return Err(Reply::error("ERR Protocol version is not an integer or out of range")),
        };
        let mut hello = Self { version: Some(version), ..Self::default() };
        loop {
            options = match options {
                [] => return Ok(hello),
                [option, user, password, rest @ ..] if is_word(option, "auth") => {
                    hello.credentials = Some((user, password));
                    rest
                }
                [option, name, rest @ ..] if is_word(option, "setname") => {
                    hello.name = Some(check_client_name(name)?.as_bytes());
                    rest
                }
                [option, ..] => return Err(error_about("ERR Syntax error in HELLO option '", option, "'")),
            };
        }
    }

    pub(super) fn logs_in(&self) -> bool {
        self.credentials.is_some()
    }
}

impl Connection {
    /// Logs in as `admin` if that needs no password. After a passing failure, the next request tries again.
    pub(super) async fn log_in_anonymously(&mut self) {
        let logins = &self.port.state.context.logins;
        let identity = logins.without_password(self.client).await;
        let result = match identity {
            Ok(identity) => self.begin_session(identity, None).await,
            Err(LoginError::Wrong) => {
                self.login.may_be_anonymous = false;
                Err(Reply::error(NO_LOGIN))
            }
            Err(error) => Err(error.into()),
        };
        if let Err(error) = result {
            self.login.session = Err(error);
        }
    }

    pub(super) fn log_out(&mut self) {
        self.login = Login::new(&self.port.state);
    }

    pub(super) async fn auth(&mut self, arguments: &[Bytes]) -> Result<Reply, Reply> {
        match arguments {
            [secret] => self.log_in(None, secret).await?,
            [user, password] => self.log_in(Some(user), password).await?,
            _ => return Err(syntax_error()),
        }
        Ok(Reply::ok())
    }

    pub(super) async fn hello(&mut self, arguments: &[Bytes]) -> Result<Reply, Reply> {
        let hello = Hello::parse(arguments)?;
        if let Some((user, password)) = hello.credentials {
            self.log_in(Some(user), password).await?;
        }
        let explain =
            |error| if error == Reply::error(NO_LOGIN) { Reply::error(HELLO_WITHOUT_LOGIN) } else { error };
        self.login.session().map_err(explain)?;
        if let Some(name) = hello.name {
            self.set_client_name(name)?;
        }
        self.version = hello.version.unwrap_or(self.version);
        let fields = [
            ("server", Reply::bulk("redis")),
            ("version", Reply::bulk(REDIS_VERSION)),
            ("proto", Reply::Integer(if self.version == Version::Resp3 { 3 } else { 2 })),
            ("id", Reply::Integer(self.permit.id() as i64)),
            ("mode", Reply::bulk("standalone")),
            ("role", Reply::bulk("master")),
            ("modules", Reply::Array(Vec::new())),
        ];
        Ok(Reply::Map(fields.map(|(name, value)| (Reply::bulk(name), value)).into()))
    }

    /// Without a user of its own, the secret is an API key or the password of `admin`. After a failure, the earlier login
    /// remains.
    async fn log_in(&mut self, user: Option<&[u8]>, secret: &[u8]) -> Result<(), Reply> {
        let text = |bytes| str::from_utf8(bytes).map_err(|_| Reply::error(WRONG_PASSWORD));
        let (logins, secret) = (&self.port.state.context.logins, text(secret)?);
        let password = match user.filter(|user| *user != DEFAULT_USER) {
            Some(user) => Password { user: text(user)?, password: secret },
            None if key_id(secret).is_some() => Password { user: secret, password: "" },
            None => match logins.without_password(self.client).await {
                Ok(_) if user.is_none() => return Err(Reply::error(NO_PASSWORD)),
                Ok(identity) => return self.begin_session(identity, None).await,
                Err(LoginError::Wrong) => Password { user: ADMIN, password: secret },
                Err(error) => return Err(error.into()),
            },
        };
        let identity = logins.log_in(password, self.client).await?;
        self.begin_session(identity, Some(password)).await
    }

    async fn begin_session(
        &mut self,
        identity: Identity,
        password: Option<Password<'_>>,
    ) -> Result<(), Reply> {
        let server = &self.port.state;
        let (context, session) = (&server.context, server.session(identity, self.client));
        let (user, is_proxy) = (session.identity().user(), !context.has_catalog());
        // Every call refuses restricted users. A proxy does not know who they are, so it has to try one.
        if is_proxy && password.is_some() || context.restricted_limits(session.principal()).is_some() {
            let nothing = Operation::Pipeline.begin("", 0).into();
            session.call(Call::reading(RESP, nothing)).await?;
        }
        if !self.login.session.as_ref().is_ok_and(|before| before.identity().user() == user) {
            self.login.count =
                context.access.admit_user(user).map_err(|error| Reply::error(format!("ERR {error}")))?;
        }
        let refused = password.filter(|_| is_proxy && !session.identity().is_password());
        let refused = refused.map(|password| Box::pin(until_refused(server, password, self.client)));
        let lease = session.lease().clone();
        self.login.ended = or_stopped(server, async move {
            tokio::select! {
                biased;
                _ = lease.ended() => {}
                () = async { if let Some(refused) = refused { refused.await } else { pending().await } } => {}
            }
        });
        (self.login.session, self.login.may_be_anonymous) = (Ok(session), false);
        self.update_listing();
        Ok(())
    }
}

/// Completes with a future, or when the server stops.
fn or_stopped(
    server: &ProtocolState,
    ended: impl Future<Output = ()> + Send + 'static,
) -> BoxFuture<'static, ()> {
    let server = server.clone();
    Box::pin(async move {
        tokio::select! {
            biased;
            () = ended => {}
            () = server.stopped() => {}
        }
    })
}

/// The members refuse the calls of a revoked key at once, but a proxy has to ask them before it can close an idle
/// connection.
fn until_refused(
    server: &ProtocolState,
    password: Password<'_>,
    client: SocketAddr,
) -> impl Future<Output = ()> + Send + use<> {
    let (context, user, password) =
        (server.context.clone(), password.user.to_owned(), password.password.to_owned());
    async move {
        loop {
            sleep(PROXY_CHECK_PERIOD).await;
            let checked = context.logins.log_in(Password { user: &user, password: &password }, client).await;
            if matches!(checked, Err(LoginError::Credential(_))) {
                return;
            }
        }
    }
}
