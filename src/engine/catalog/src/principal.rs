//! The authenticated party on whose behalf a query runs.

use std::net::SocketAddr;
use std::sync::{Arc, LazyLock, OnceLock};

use photondb_datum::{Datum, Text};

use crate::credential::CredentialLimits;
use crate::replaced_passwords::KnownPassword;
use crate::users::ADMIN;

/// The authenticated party on whose behalf a query runs. Cheap to clone.
///
/// It contains no permissions: they are looked up in the current [`State`](crate::State), so that a revocation applies
/// to open sessions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal(Arc<Attributes>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Attributes {
    user: Text,
    client: Option<SocketAddr>,
    /// What row rules know about the principal, if that is more than the user's name.
    auth: Option<Datum>,
    is_acting: bool,
    hides_credentials: bool,
    limits: Option<Arc<CredentialLimits>>,
    password: Option<Arc<KnownPassword>>,
    default_auth: DefaultAuth,
}

/// The `auth` object of a database user, built on first use. It follows from the user's name, so comparisons ignore it.
#[derive(Clone, Debug, Default)]
struct DefaultAuth(OnceLock<Datum>);

impl PartialEq for DefaultAuth {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for DefaultAuth {}

impl Attributes {
    fn new(user: Text, client: Option<SocketAddr>) -> Self {
        Self {
            user,
            client,
            auth: None,
            is_acting: false,
            hides_credentials: false,
            limits: None,
            password: None,
            default_auth: DefaultAuth::default(),
        }
    }
}

impl Principal {
    /// A user who has been authenticated on a connection from `client`.
    pub fn remote(user: impl Into<Text>, client: SocketAddr) -> Self {
        Self(Arc::new(Attributes::new(user.into(), Some(client))))
    }

    /// Like [`Principal::remote`], for a user who has proved the password with this fingerprint.
    pub fn with_password(user: Text, client: SocketAddr, fingerprint: &[u8; 32]) -> Self {
        let password = Some(Arc::new(KnownPassword::new(user.clone(), fingerprint)));
        Self(Arc::new(Attributes { password, ..Attributes::new(user, Some(client)) }))
    }

    /// Another user on the same connection. The caller checks that this principal may act as that user.
    #[must_use]
    pub fn switched_to(&self, user: impl Into<Text>) -> Self {
        let password = self.0.password.clone();
        let hides_credentials = self.0.hides_credentials;
        Self(Arc::new(Attributes {
            password,
            hides_credentials,
            ..Attributes::new(user.into(), self.0.client)
        }))
    }

    #[inline]
    pub(crate) fn password(&self) -> Option<&KnownPassword> {
        self.0.password.as_deref()
    }

    /// A user of the program that embeds the database. It has no client address.
    pub fn embedded(user: impl Into<Text>) -> Self {
        Self(Arc::new(Attributes::new(user.into(), None)))
    }

    /// The user `admin` of the program that embeds the database. Does not allocate.
    pub fn embedded_admin() -> Self {
        static SHARED: LazyLock<Principal> = LazyLock::new(|| Principal::embedded(ADMIN));
        SHARED.clone()
    }

    /// The name of the user whose permissions apply.
    pub fn user(&self) -> &Text {
        &self.0.user
    }

    /// The address of the client. `None` for the embedding program.
    pub fn client(&self) -> Option<SocketAddr> {
        self.0.client
    }

    /// Whether the principal has all permissions of `admin`, which cannot be revoked.
    pub fn is_admin(&self) -> bool {
        self.0.user.as_str() == ADMIN
            && !self.0.is_acting
            && self.0.limits.is_none()
            && !self.0.hides_credentials
    }

    /// A copy for a client that passes its results on, and so must reach no credentials. That also holds for the users to
    /// whom it switches.
    #[must_use]
    pub fn hiding_credentials(&self) -> Self {
        Self(Arc::new(Attributes { hides_credentials: true, ..Attributes::clone(&self.0) }))
    }

    /// Whether credentials are closed to the principal, whatever its user may do.
    pub fn hides_credentials(&self) -> bool {
        self.0.hides_credentials
    }

    /// A copy that has logged in with a key or token, which may have an `auth` object.
    #[must_use]
    pub fn with_credential(&self, limits: Arc<CredentialLimits>, auth: Option<Datum>) -> Self {
        Self(Arc::new(Attributes { auth, limits: Some(limits), ..Attributes::clone(&self.0) }))
    }

    /// The limits of the key or token with which the principal has logged in.
    pub fn limits(&self) -> Option<&CredentialLimits> {
        self.0.limits.as_deref()
    }

    /// Whether row rules apply whatever role the user has.
    pub(crate) fn is_always_restricted(&self) -> bool {
        self.0.is_acting || self.limits().is_some_and(|limits| limits.is_restricted)
    }

    /// Whether another principal has the same user, `auth` and limits, so that it may continue the cursors, feeds and
    /// transactions of this one.
    pub fn is_same_party(&self, other: &Self) -> bool {
        let (own, other) = (&self.0, &other.0);
        own.user == other.user
            && own.auth == other.auth
            && own.limits == other.limits
            && own.hides_credentials == other.hides_credentials
    }

    /// A copy with the `auth` object of a token or a key.
    #[must_use]
    pub fn with_auth(&self, auth: Datum) -> Self {
        Self(Arc::new(Attributes { auth: Some(auth), ..Attributes::clone(&self.0) }))
    }

    /// A copy that acts as the restricted user with this `auth` object. The caller checks that it may.
    #[must_use]
    pub fn acting_as(&self, auth: Datum) -> Self {
        Self(Arc::new(Attributes { auth: Some(auth), is_acting: true, ..Attributes::clone(&self.0) }))
    }

    /// Whether the principal acts as another user.
    pub fn is_acting(&self) -> bool {
        self.0.is_acting
    }

    /// The object that row rules receive: `uid`, `provider` and the claims.
    pub fn auth(&self) -> Datum {
        let Attributes { user, auth, default_auth, .. } = self.0.as_ref();
        let build =
            || Datum::object([("provider", Datum::string("database")), ("uid", Datum::String(user.clone()))]);
        auth.as_ref().unwrap_or_else(|| default_auth.0.get_or_init(build)).clone()
    }

    /// The `uid` of [`Principal::auth`]. `None` for a visitor who has not logged in.
    pub fn uid(&self) -> Option<Text> {
        match &self.0.auth {
            None => Some(self.0.user.clone()),
            Some(Datum::Object(auth)) => match auth.get("uid")? {
                Datum::String(uid) => Some(uid),
                _ => None,
            },
            Some(_) => None,
        }
    }
}
