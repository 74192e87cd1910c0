//! The authenticated party on whose behalf a query runs.

use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};

use photondb_datum::Text;

use crate::users::ADMIN;

/// The authenticated party on whose behalf a query runs. Cheap to clone.
///
/// It contains no permissions: they are looked up in the current [`State`](crate::State), so that a revocation applies
/// to open sessions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Principal(Arc<Attributes>);

#[derive(Debug, PartialEq, Eq)]
struct Attributes {
    user: Text,
    client: Option<SocketAddr>,
}

impl Principal {
    /// A user who has been authenticated on a connection from `client`.
    pub fn remote(user: impl Into<Text>, client: SocketAddr) -> Self {
        Self(Arc::new(Attributes { user: user.into(), client: Some(client) }))
    }

    /// A user of the program that embeds the database. It has no client address.
    pub fn embedded(user: impl Into<Text>) -> Self {
        Self(Arc::new(Attributes { user: user.into(), client: None }))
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

    /// Whether the user is `admin`, whose permissions cannot be revoked.
    pub fn is_admin(&self) -> bool {
        self.0.user.as_str() == ADMIN
    }
}
