//! Who has logged in, and with which credential.

use std::net::SocketAddr;
use std::sync::Arc;

use photondb_catalog::{ADMIN, CredentialLimits, KeyScope, Principal, State};
use photondb_datum::{Datum, Text};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use crate::auth::{Lease, PortKey};

const KEY: u8 = 1;
const TOKEN: u8 = 2;
const PORT_KEY: u8 = 3;
const INTERNAL: u8 = 4;

/// An authenticated user. It is valid until the password changes, or until the key or token expires or is revoked.
#[derive(Clone)]
pub struct Identity {
    user: Text,
    proof: Proof,
    /// Present if this server has checked the key or token.
    rights: Option<Arc<Rights>>,
    /// Whether the process itself has chosen the user, so that its password does not matter.
    is_trusted: bool,
}

/// What another server needs to check a login again.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Proof {
    /// A hash of the user's stored credentials.
    Password([u8; 32]),
    /// The id of an API key, and a hash of its stored verifier.
    Key { id: Text, fingerprint: [u8; 32] },
    /// The token itself.
    Token(Text),
    /// The key itself, and its protocol.
    PortKey(PortKey),
    /// The database of an internal session. No login yields this, so only a server of the cluster can present it.
    Internal(Text),
}

/// What a key or token allows, and for how long.
pub(crate) struct Rights {
    pub(crate) limits: Arc<CredentialLimits>,
    pub(crate) auth: Option<Datum>,
    /// The key of the token's row in `sessions`.
    pub(crate) session: Option<Text>,
    pub(crate) lease: Arc<Lease>,
}

impl Identity {
    /// The identity of a user who has just proved the password. `None` if there is no such user, or it is deleted.
    pub fn current(state: &State, user: &str) -> Option<Self> {
        let user = state.active_user(user)?;
        Some(Self::with_password(user.name.clone(), user.credentials.fingerprint()))
    }

    /// The identity with which the server, or the program that embeds it, acts as a user.
    pub fn trusted(state: &State, user: &str) -> Option<Self> {
        Some(Self { is_trusted: true, ..Self::current(state, user)? })
    }

    pub(super) fn is_trusted(&self) -> bool {
        self.is_trusted
    }

    pub(super) fn with_password(user: Text, fingerprint: [u8; 32]) -> Self {
        Self { user, proof: Proof::Password(fingerprint), rights: None, is_trusted: false }
    }

    /// It has no permissions until [`Logins::resume`](super::Logins::resume) has checked it.
    pub(super) fn with_port_key(key: PortKey) -> Self {
        Self { user: ADMIN.into(), proof: Proof::PortKey(key), rights: None, is_trusted: false }
    }

    pub(super) fn internal(database: Text, rights: Rights) -> Self {
        Self {
            user: ADMIN.into(),
            proof: Proof::Internal(database),
            rights: Some(Arc::new(rights)),
            is_trusted: false,
        }
    }

    pub(crate) fn with_rights(user: Text, proof: Proof, rights: Rights) -> Self {
        Self { user, proof, rights: Some(Arc::new(rights)), is_trusted: false }
    }

    /// Whether the user still exists and has the same password, or the key or token still holds.
    pub fn is_valid(&self, state: &State) -> bool {
        state.active_user(&self.user).is_some_and(|user| match &self.proof {
            Proof::Password(fingerprint) => user.credentials.fingerprint().ct_eq(fingerprint).into(),
            Proof::Key { .. } | Proof::Token(_) | Proof::PortKey(_) | Proof::Internal(_) => self.has_lease(),
        })
    }

    /// Whether the user has logged in with a password, and not with a key or token.
    pub fn is_password(&self) -> bool {
        matches!(self.proof, Proof::Password(_))
    }

    /// For a login with a password, a text that changes with the password and is no credential.
    pub fn password_version(&self) -> Option<String> {
        let Proof::Password(fingerprint) = &self.proof else { return None };
        Some(hex::encode(Sha256::digest(fingerprint)))
    }

    /// The form in which servers exchange and store it. It must not reach clients. Only that of a password can be read
    /// with [`Identity::decode`].
    pub fn encode(&self) -> Vec<u8> {
        let user = self.user.as_bytes();
        let user_length = (user.len() as u32).to_be_bytes();
        match &self.proof {
            Proof::Password(fingerprint) => [&fingerprint[..], user].concat(),
            Proof::Key { id, fingerprint } => {
                [&[KEY][..], &user_length, user, fingerprint, id.as_bytes()].concat()
            }
            Proof::Token(token) => [&[TOKEN][..], &user_length, user, token.as_bytes()].concat(),
            Proof::PortKey(PortKey { protocol, text }) => {
                [&[PORT_KEY][..], &user_length, user, protocol.as_bytes(), b":", text.as_bytes()].concat()
            }
            Proof::Internal(database) => [&[INTERNAL][..], &user_length, user, database.as_bytes()].concat(),
        }
    }

    /// Reads what [`Identity::encode`] returns for a password. This does not check it.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (fingerprint, user) = bytes.split_first_chunk()?;
        Some(Self::with_password(text(user)?, *fingerprint))
    }

    /// Reads what [`Identity::encode`] returns for a key or token. The result has no permissions until
    /// [`Logins::resume`](super::Logins::resume) has checked it.
    pub fn decode_bearer(bytes: &[u8]) -> Option<Self> {
        let (kind, rest) = bytes.split_first()?;
        let (user_length, rest) = rest.split_first_chunk()?;
        let (user, rest) = rest.split_at_checked(u32::from_be_bytes(*user_length) as usize)?;
        let proof = match *kind {
            KEY => {
                let (fingerprint, id) = rest.split_first_chunk()?;
                Proof::Key { id: text(id)?, fingerprint: *fingerprint }
            }
            TOKEN => Proof::Token(text(rest)?),
            PORT_KEY => {
                let (protocol, text) = std::str::from_utf8(rest).ok()?.split_once(':')?;
                Proof::PortKey(PortKey { protocol: protocol.into(), text: text.into() })
            }
            INTERNAL => Proof::Internal(text(rest)?),
            _ => return None,
        };
        Some(Self { user: text(user)?, proof, rights: None, is_trusted: false })
    }

    /// The user's name.
    pub fn user(&self) -> &Text {
        &self.user
    }

    /// The key of the token's row in the table `sessions`, if it has one.
    pub fn session(&self) -> Option<&Text> {
        self.rights.as_ref()?.session.as_ref()
    }

    /// When the key or token expires, in milliseconds since 1970.
    pub fn expires_at_ms(&self) -> Option<u64> {
        self.lease()?.expires_at_ms()
    }

    /// The principal for this user's queries on a connection from `client`.
    pub fn principal(&self, client: SocketAddr) -> Principal {
        if let Proof::Password(fingerprint) = &self.proof
            && !self.is_trusted
        {
            return Principal::with_password(self.user.clone(), client, fingerprint);
        }
        let principal = Principal::remote(self.user.clone(), client);
        match &self.rights {
            // The user has exchanged its password for this token.
            Some(rights) if rights.auth.is_none() && matches!(self.proof, Proof::Token(_)) => principal,
            Some(rights) => principal.with_credential(Arc::clone(&rights.limits), rights.auth.clone()),
            None if self.is_password() => principal,
            None => {
                let limits = CredentialLimits {
                    scope: KeyScope::Readonly,
                    databases: Some(Vec::new()),
                    is_restricted: true,
                };
                principal.with_credential(Arc::new(limits), None)
            }
        }
    }

    pub(super) fn proof(&self) -> &Proof {
        &self.proof
    }

    pub(super) fn lease(&self) -> Option<&Arc<Lease>> {
        self.rights.as_ref().map(|rights| &rights.lease)
    }

    /// Whether this server has checked the key or token, and it has neither expired nor been revoked.
    pub(crate) fn has_lease(&self) -> bool {
        self.lease().is_some_and(|lease| lease.check().is_ok())
    }
}

/// Two checks of the same key or token give different identities, because its rights can change in between.
impl PartialEq for Identity {
    fn eq(&self, other: &Self) -> bool {
        match (&self.rights, &other.rights) {
            (Some(own), Some(other)) => Arc::ptr_eq(own, other),
            (None, None) => self.user == other.user && self.proof == other.proof,
            _ => false,
        }
    }
}

impl Eq for Identity {}

fn text(bytes: &[u8]) -> Option<Text> {
    std::str::from_utf8(bytes).ok().map(Text::from)
}
