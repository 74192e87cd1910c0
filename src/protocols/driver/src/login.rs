//! The handshake of a driver, with a password, an API key or a token.

use std::io;
use std::sync::{Arc, OnceLock};

use photondb_catalog::State;
use photondb_server::Context;
use photondb_server::access::{AccessError, ClientPlace};
use photondb_server::protocol::{Identity, LoginError, Ticket, loggable_name};
use photondb_wire::gateway::Notice;
use photondb_wire::{Credentials, Event, HandshakeError, ScramCredentials, ServerProtocol};

use crate::connection::{Client, receive, send};
use crate::outbox::Outbox;

/// What a user name stands for: a key or token with its verifier, or `None` for a user of the catalog.
type Bearer = Result<Option<(Identity, ScramCredentials)>, LoginError>;

/// Executes the handshake. `None` if the client is rejected. With a `refusal`, every client is, and
/// receives the reason in the format of its protocol version.
pub(crate) async fn log_in(
    client: &Client,
    protocol: &mut ServerProtocol,
    outbox: &Outbox,
    refusal: Option<&AccessError>,
) -> io::Result<Option<Ticket>> {
    let name = OnceLock::new();
    let mut bearer: Option<Bearer> = None;
    loop {
        let state = client.database.catalog.state();
        let users = Users { client, state, refusal, name: &name, bearer: bearer.as_ref() };
        let mut answer = Vec::new();
        let event = protocol.next_event(&users, &mut answer);
        if !answer.is_empty() {
            match client.gateway.is_some() {
                true => send(outbox, &Notice::Handshake(answer.into())),
                false => outbox.send(&answer),
            }
        }
        match event {
            None => match name.get().filter(|_| bearer.is_none() && refusal.is_none()) {
                Some(name) => bearer = Some(find_bearer(client, name).await),
                None => receive(protocol, outbox).await?,
            },
            Some(Event::Authenticated { user, version }) => {
                let identity = match users.bearer {
                    Some(Ok(Some((identity, _)))) => Some(identity.clone()),
                    _ => Identity::current(&users.state, &user),
                };
                return Ok(Some(Ticket {
                    identity: identity.ok_or(io::ErrorKind::PermissionDenied)?,
                    version,
                }));
            }
            Some(Event::Refused(error)) => {
                note_refusal(client, name.get().map_or("", String::as_str), &error);
                outbox.drain().await;
                return Ok(None);
            }
            Some(Event::Query(_) | Event::TooLarge) => return Err(io::ErrorKind::InvalidData.into()),
        }
    }
}

async fn find_bearer(client: &Client, name: &str) -> Bearer {
    let Some(login) = &client.login else {
        return client.context.logins.find_bearer(name, client.address.ip()).await;
    };
    let verifier = login.verifier.clone().filter(|_| login.identity.user().as_str() == name);
    Ok(verifier.map(|verifier| (login.identity.clone(), verifier)))
}

/// Open ports are often probed, so only wrong passwords are logged as warnings.
fn note_refusal(client: &Client, user: &str, error: &HandshakeError) {
    if matches!(error, HandshakeError::Scram(_) | HandshakeError::IncorrectKey) {
        client.context.logins.note_failure(client.address.ip(), user);
        tracing::warn!(client = %client.address, user = loggable_name(user), %error, "a client was refused");
    } else {
        tracing::debug!(client = %client.address, %error, "a client was refused");
    }
}

/// The current users, for the handshake of one client.
struct Users<'a> {
    client: &'a Client,
    state: Arc<State>,
    /// Why no user may log in on this connection.
    refusal: Option<&'a AccessError>,
    /// The user name that the client has sent.
    name: &'a OnceLock<String>,
    /// Present when that name has been looked up.
    bearer: Option<&'a Bearer>,
}

impl Credentials for Users<'_> {
    fn is_ready(&self, user: &str) -> bool {
        self.name.get_or_init(|| user.to_owned());
        self.bearer.is_some() || self.refusal.is_some()
    }

    fn refusal(&self, user: &str) -> Option<HandshakeError> {
        if let Some(refusal) = self.refusal {
            return Some(HandshakeError::NotAllowed(refusal.to_string()));
        }
        self.name.get_or_init(|| user.to_owned());
        let Context { logins, access, .. } = self.client.context.as_ref();
        // The password is looked up in the same state, so none can be removed in between.
        if let Err(error) = access.check_place(ClientPlace::of(self.client.address.ip()), &self.state) {
            return Some(HandshakeError::NotAllowed(error.to_string()));
        }
        let too_many = |user| {
            access.check_connections(user).err().map(|error| HandshakeError::NotAllowed(error.to_string()))
        };
        match self.bearer {
            Some(Ok(Some((identity, _)))) => too_many(identity.user().as_str()),
            Some(Err(error)) => Some(HandshakeError::NotAllowed(error.to_string())),
            Some(Ok(None)) | None => {
                let wait = logins.wait(self.client.address.ip(), user).map(HandshakeError::TooManyFailures);
                wait.or_else(|| too_many(user))
            }
        }
    }

    fn scram(&self, user: &str) -> Option<ScramCredentials> {
        match self.bearer {
            Some(Ok(Some((_, verifier)))) => Some(verifier.clone()),
            _ if self.client.login.is_some() => None,
            _ => Some(self.state.active_user(user)?.credentials.clone()),
        }
    }
}
