//! The outcome of checking a token.

use photondb_datum::{Datum, Text};

/// What a valid token proves.
#[derive(Clone, Debug, PartialEq)]
pub struct VerifiedToken {
    /// The user whose permissions apply.
    pub user: Text,
    /// The object that row rules receive: `uid`, `provider` and the claims. Without it, the token has all rights
    /// of the user's password, and ends when that changes.
    pub auth: Option<Datum>,
    /// When connections that use the token end, in milliseconds since 1970.
    pub expires_at_ms: u64,
    /// The key of its row in `sessions`, whose deletion revokes it.
    pub session: Option<Text>,
    /// The key of its row in `accounts`, which need not exist.
    pub account: Option<Text>,
}

/// Why a token is not accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenRefusal {
    /// Its signature is valid, but its time is over.
    Expired,
    /// Its signature is valid, but its session has ended or its account is deleted.
    Revoked,
    /// It is malformed, or no trusted issuer has signed it for this server.
    Invalid,
    /// It cannot be checked at the moment, for this reason.
    Unavailable(String),
}
