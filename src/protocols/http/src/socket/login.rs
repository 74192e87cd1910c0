//! The login of a WebSocket. Browsers cannot set a header, so they send a key or token in a message.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::ws::close_code;
use photondb_server::access::ConnectionCount;
use photondb_server::protocol::{ClientSession, Identity, LoginError, MessageQueue};
use tokio::task::yield_now;
use tokio::time::timeout;

use super::{End, Protocol, UNAUTHORIZED, WebSocket, send, text_of};
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{JOINS_PER_TURN, SOCKET_LOGIN_TIMEOUT};

/// Why a login with a password has ended.
pub(crate) const NEW_PASSWORD: &str = "The user was dropped or has another password.";

/// How the client of a new socket logs in.
pub(crate) enum Login {
    /// Its request has the credential.
    ByRequest(Identity, ConnectionCount),
    /// It sends a message. That may refer to this user of the request, whose origin has been checked.
    ByMessage(Option<Identity>),
}

impl Login {
    /// The login of a request. Fails if its user has too many connections.
    pub(crate) fn of(shared: &Shared, caller: Caller) -> Result<Self, HttpError> {
        let of_user = caller.count_connection(shared)?;
        Ok(Self::ByRequest(caller.identity, of_user))
    }
}

/// A message of a client that has not logged in yet.
#[cfg_attr(not(feature = "graphql"), allow(dead_code))]
pub(crate) enum FirstMessage {
    /// A login with a key or token.
    Token(String),
    /// A login as the user of the request.
    UserOfRequest,
    /// It may precede the login.
    Ignored,
    /// The same, and it has this answer.
    Answered(&'static str),
    /// Its protocol says how the socket ends.
    Ends(End),
    Invalid,
}

/// A client that has logged in.
pub(crate) struct Client {
    pub(crate) shared: Arc<Shared>,
    pub(crate) session: ClientSession,
    /// The messages for it.
    pub(crate) out: MessageQueue,
    /// The size of the largest message that its socket reads.
    pub(super) bytes_max: usize,
    address: SocketAddr,
    of_user: ConnectionCount,
    password_close_code: u16,
    /// Counts its further tokens.
    tokens: u32,
    /// Counts the live queries that it has opened.
    joins: u32,
}

/// What shows whether the current login of a client still holds.
#[derive(Clone)]
pub(super) struct Validity {
    shared: Arc<Shared>,
    session: ClientSession,
    password_close_code: u16,
    tokens: u32,
}

impl Client {
    pub(super) async fn log_in<P: Protocol>(
        shared: Arc<Shared>,
        address: SocketAddr,
        login: Login,
        socket: &mut WebSocket,
    ) -> Result<Self, End> {
        let is_by_message = matches!(login, Login::ByMessage(_));
        let (identity, of_user) = match login {
            Login::ByRequest(identity, of_user) => (identity, of_user),
            Login::ByMessage(of_request) => {
                let identity = match receive_token::<P>(socket).await? {
                    Some(token) => check_token(&shared, &token, address).await?,
                    None => of_request.ok_or_else(|| {
                        unauthorized("The request has no login that its origin may use. Send a token.")
                    })?,
                };
                let of_user = count(&shared, &identity)?;
                (identity, of_user)
            }
        };
        let session = shared.server.session(identity, address);
        let client = Self {
            shared,
            session,
            out: MessageQueue::default(),
            bytes_max: socket.bytes_max(),
            address,
            of_user,
            password_close_code: P::PASSWORD_CLOSE_CODE,
            tokens: 0,
            joins: 0,
        };
        if is_by_message {
            send(socket, &[P::accepted(&client)]).await?;
        }
        Ok(client)
    }

    /// Continues the session under a newer token of the same user.
    pub(crate) async fn renew(&mut self, token: &str) -> Result<(), End> {
        let renewed = self.session.renewed(check_token(&self.shared, token, self.address).await?);
        self.session = renewed
            .ok_or_else(|| unauthorized("The token has another user or other claims. Connect again."))?;
        self.tokens = self.tokens.wrapping_add(1);
        Ok(())
    }

    /// Begins a new session, with the token of any user. Nothing of the old one may be running.
    pub(crate) async fn replace_session(&mut self, token: &str) -> Result<(), End> {
        let identity = check_token(&self.shared, token, self.address).await?;
        if identity.user() != self.session.identity().user() {
            self.of_user = count(&self.shared, &identity)?;
        }
        self.session = self.shared.server.session(identity, self.address);
        self.tokens = self.tokens.wrapping_add(1);
        Ok(())
    }

    /// Fails if the login has expired or was revoked, or its password was replaced.
    pub(crate) fn check_login(&self) -> Result<(), End> {
        check_login(&self.shared, &self.session, self.password_close_code)
    }

    /// Waits until the client may open a live query.
    ///
    /// After a deploy or a failover, all clients do that at once, on the threads that also run writes and deliveries. So only
    /// a few pass each time that the other tasks have had their turn. The messages of the rest stay in the network.
    pub(crate) async fn wait_to_join(&mut self) {
        if self.joins.is_multiple_of(JOINS_PER_TURN) {
            let _turn = self.shared.endpoint.joining.acquire().await;
            yield_now().await;
        }
        self.joins = self.joins.wrapping_add(1);
    }

    pub(super) fn validity(&self) -> Validity {
        let Self { password_close_code, tokens, .. } = *self;
        Validity {
            shared: Arc::clone(&self.shared),
            session: self.session.clone(),
            password_close_code,
            tokens,
        }
    }
}

impl Validity {
    /// Waits until the login or the server ends.
    pub(super) async fn ended(self) -> End {
        tokio::select! {
            reason = self.session.lease().ended() => revoked(&self.session, self.password_close_code, reason),
            () = self.shared.server.stopped() => End::Ours(close_code::AWAY, "The server is shutting down."),
        }
    }

    pub(super) fn is_of(&self, client: &Client) -> bool {
        self.tokens == client.tokens
    }

    /// Fails if the login has expired or was revoked.
    pub(super) fn check_lease(&self) -> Result<(), End> {
        check_lease(&self.session, self.password_close_code)
    }

    /// The same, and also if its password was replaced. That takes longer to find out.
    pub(super) fn check_login(&self) -> Result<(), End> {
        check_login(&self.shared, &self.session, self.password_close_code)
    }
}

fn check_lease(session: &ClientSession, password_close_code: u16) -> Result<(), End> {
    session.lease().check().map_err(|error| revoked(session, password_close_code, &error.message))
}

fn check_login(shared: &Shared, session: &ClientSession, password_close_code: u16) -> Result<(), End> {
    check_lease(session, password_close_code)?;
    if shared.has_new_password(session.identity()) {
        return Err(revoked(session, password_close_code, NEW_PASSWORD));
    }
    Ok(())
}

/// How a socket ends when its login has.
fn revoked(session: &ClientSession, password_close_code: u16, reason: &str) -> End {
    let code = if session.identity().is_password() { password_close_code } else { UNAUTHORIZED };
    End::Refused(code, reason.to_owned())
}

/// Waits for the message that logs in. Returns `None` if it refers to the user of the request.
async fn receive_token<P: Protocol>(socket: &mut WebSocket) -> Result<Option<String>, End> {
    let expected = || {
        let seconds = SOCKET_LOGIN_TIMEOUT.as_secs();
        End::Refused(
            P::LOGIN_TIMEOUT_CLOSE_CODE,
            format!("Expected {} within {seconds} seconds.", P::LOGIN_MESSAGE),
        )
    };
    let receiving = async {
        while let Ok(text) = text_of(socket.receive().await) {
            match text.map_or(FirstMessage::Ignored, |text| P::read_first(&text)) {
                FirstMessage::Token(token) => return Ok(Some(token)),
                FirstMessage::UserOfRequest => return Ok(None),
                FirstMessage::Ignored => {}
                FirstMessage::Answered(answer) => send(socket, &[answer.to_owned()]).await?,
                FirstMessage::Ends(end) => return Err(end),
                FirstMessage::Invalid => break,
            }
        }
        Err(expected())
    };
    timeout(SOCKET_LOGIN_TIMEOUT, receiving).await.map_err(|_| expected())?
}

async fn check_token(shared: &Shared, token: &str, address: SocketAddr) -> Result<Identity, End> {
    // The futures of other messages should need no room for this one.
    Box::pin(shared.context.logins.log_in_bearer(token, address)).await.map_err(|error| {
        // Otherwise the credential may be valid, and the client should try again or at another server.
        let is_refused = matches!(error, LoginError::Wrong | LoginError::Credential(_));
        End::Refused(if is_refused { UNAUTHORIZED } else { close_code::AGAIN }, error.to_string())
    })
}

/// Counts a socket as a connection of the user who has logged in.
fn count(shared: &Shared, identity: &Identity) -> Result<ConnectionCount, End> {
    let admitted = shared.context.access.admit_user(identity.user());
    admitted.map_err(|error| End::Refused(close_code::AGAIN, error.to_string()))
}

fn unauthorized(reason: &str) -> End {
    End::Refused(UNAUTHORIZED, reason.to_owned())
}
