//! Logins at protocols whose clients present only a key: a port key, or an API key.

use std::net::SocketAddr;

use bytes::Bytes;
use photondb_datum::{Datum, packed};
use photondb_frames::QueryError;
use photondb_reql::{ErrorKind, ReqlError};

use super::identity::{Identity, Proof};
use super::listener::ProtocolState;
use super::login::{LOGIN_TEXT_BYTES_MAX, LoginError, Password};
use super::session::ClientSession;
use crate::access::ClientPlace;
use crate::auth::{PORT_KEYS, PortKey, PortKeyAction, TokenRefusal, key_id};
use crate::procedures::Call;

/// Why a port key is refused. The leader refuses the master key of a follower if it has another one.
const UNKNOWN: &str = "The key is not valid. All members of a cluster need the same master key.";

impl ProtocolState {
    /// Sets the protocol's master key on this server, and the only database that its port keys may use.
    pub fn set_master_key(&self, database: &'static str, key: &str) {
        self.context.logins.master_keys.set(self.name, database, key);
    }

    /// Starts a session for a client that presents a port key of this protocol, or an API key.
    pub async fn log_in_with_key(&self, key: &str, client: SocketAddr) -> Result<ClientSession, LoginError> {
        let logins = &self.context.logins;
        logins.admit(ClientPlace::of(client.ip())).await?;
        if key.is_empty() || key.len() > LOGIN_TEXT_BYTES_MAX {
            return Err(LoginError::Credential(UNKNOWN.to_owned()));
        }
        let port_key = PortKey { protocol: self.name.into(), text: key.into() };
        if key_id(key).is_some() && logins.master_keys.database_of(&port_key).is_none() {
            let identity = logins.log_in(Password { user: key, password: "" }, client).await?;
            // A user may have a name of this form.
            return if identity.is_password() {
                Err(LoginError::Wrong)
            } else {
                Ok(self.session(identity, client))
            };
        }
        // A device that repeats an old key must not lock out its address. The hash is salted, because it is logged.
        let [a, b, c, d, ..] = logins.print(self.name, key);
        let name = format!("{} key {:08x}", self.name, u32::from_be_bytes([a, b, c, d]));
        logins.check_allowed(client.ip(), &name)?;
        let session = self.resume(&Identity::with_port_key(port_key), client).await;
        // Attempts at the same time must not learn more than attempts in a row.
        logins.check_allowed(client.ip(), &name)?;
        if matches!(session, Err(LoginError::Credential(_))) {
            tracing::warn!(client = %client.ip(), user = name, "an invalid key");
            logins.note_failure(client.ip(), &name);
        }
        session
    }

    /// Starts a session with the rights that a key has now. Fails with [`LoginError::Credential`] if it has none.
    pub async fn resume(&self, identity: &Identity, client: SocketAddr) -> Result<ClientSession, LoginError> {
        if self.context.backend.database().is_some() {
            self.context.backend.catch_up_credentials().await;
            return Ok(self.session(self.context.logins.resume(identity).await?, client));
        }
        let session = self.session(identity.clone(), client);
        session.confirm_login().await.map(|()| session)
    }
}

impl ClientSession {
    /// Asks the leader whether the login still holds. Sessions at a proxy have no lease that would end.
    pub async fn confirm_login(&self) -> Result<(), LoginError> {
        match self.call(Call::at_leader(PORT_KEYS, Bytes::new())).await {
            Ok(refusal) if refusal.is_empty() => Ok(()),
            Ok(refusal) => Err(LoginError::Refused(String::from_utf8_lossy(&refusal).into_owned())),
            Err(failure) if failure.kind == ErrorKind::Permission => {
                Err(LoginError::Credential(failure.error.message))
            }
            Err(failure) => Err(LoginError::Busy(failure.error.message)),
        }
    }

    /// Takes an action on the port keys of the session's protocol. `None` unless it has logged in with the master key.
    pub async fn manage_port_keys(&self, action: PortKeyAction<'_>) -> Result<Option<Datum>, QueryError> {
        let Proof::PortKey(key) = self.identity().proof() else { return Ok(None) };
        let reply = self.call(key.call(action)).await?;
        let result = (!reply.is_empty()).then(|| packed::decode(reply)).transpose();
        Ok(result.map_err(|error| ReqlError::internal(error.to_string()))?)
    }
}

/// The error for a port key that is not accepted.
pub(super) fn refused(refusal: TokenRefusal) -> LoginError {
    match refusal {
        TokenRefusal::Invalid => LoginError::Credential(UNKNOWN.to_owned()),
        other => other.into(),
    }
}
