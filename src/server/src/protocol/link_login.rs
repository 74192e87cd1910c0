//! The names by which the links of files refer to logins. They outlast a refreshed token, and end with the login.

use std::net::SocketAddr;

use super::identity::{Identity, Proof};
use super::login::{LoginError, Logins};
use crate::access::ClientPlace;
use crate::auth::TokenRefusal;

const PASSWORD: u8 = 0;
const KEY: u8 = 1;
const SESSION: u8 = 2;
const TOKEN: u8 = 3;
/// The length of the part of a password's version that its name has.
const VERSION_BYTES: usize = 32;

impl Identity {
    /// Its name in a link. It proves nothing, so it must be sealed.
    pub(crate) fn link_name(&self) -> Option<Vec<u8>> {
        let (kind, text) = match (self.proof(), self.session()) {
            (Proof::Password(_), _) => {
                (PASSWORD, format!("{}{}", self.password_version()?.get(..VERSION_BYTES)?, self.user()))
            }
            (Proof::Key { id, .. }, _) => (KEY, id.to_string()),
            (Proof::Token(_), Some(session)) => (SESSION, session.to_string()),
            (Proof::Token(token), None) => (TOKEN, token.to_string()),
            (Proof::PortKey(_) | Proof::Internal(_), _) => return None,
        };
        Some([&[kind][..], text.as_bytes()].concat())
    }
}

impl Logins {
    /// The identity with a name from a link whose seal was checked. `None` if that login has ended.
    pub(crate) async fn log_in_by_link_name(
        &self,
        name: &[u8],
        client: SocketAddr,
    ) -> Result<Option<Identity>, LoginError> {
        self.check_place(ClientPlace::of(client.ip()))?;
        let Some((kind, Ok(text))) = name.split_first().map(|(kind, text)| (*kind, str::from_utf8(text)))
        else {
            return Ok(None);
        };

        let checked = match kind {
            KEY => self.bearers.find_key(text).await.map(|(identity, _)| identity),
            SESSION => self.bearers.check_session(text).await,
            TOKEN if let Some(identity) = self.bearers.recall(text) => Ok(identity),
            TOKEN => self.bearers.check(text).await,
            _ => {
                let current = || Identity::current(self.state()?.as_ref(), text.get(VERSION_BYTES..)?);
                return Ok(current().filter(|identity| identity.link_name().as_deref() == Some(name)));
            }
        };
        match checked {
            Err(refusal @ TokenRefusal::Unavailable(_)) => Err(refusal.into()),
            checked => Ok(checked.ok()),
        }
    }
}
