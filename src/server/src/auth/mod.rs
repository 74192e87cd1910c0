//! API keys and tokens, which are rows of the database `photondb_auth`, and their revocation.

mod account_auth;
mod api_key;
mod bearer;
mod disconnection;
mod erased_copies;
mod erasure;
mod leader_calls;
mod lease;
mod mail;
mod owned_rows;
mod port_key;
mod revocations;
mod saved_queries;
mod store;
mod tokens;
mod uids;
mod verified_token;

use std::time::{SystemTime, UNIX_EPOCH};

pub use account_auth::account_auth;
pub(crate) use api_key::delete_credentials_of;
pub use api_key::{KeyError, NewKey, key_id};
pub use bearer::TOKEN_BYTES_MAX;
pub(crate) use bearer::{BearerLogins, is_token};
pub(crate) use erasure::{erase_regularly, erase_user_table_rows, erasure_issue};
pub use erasure::{erase_users, purge_accounts};
pub(crate) use lease::Lease;
pub use lease::{EXPIRED, SessionLease};
pub(crate) use mail::mail_issue;
pub use mail::mail_status;
pub use photondb_accounts::{Mailer, MailerError};
pub use photondb_catalog::KeyScope;
pub use port_key::PortKeyAction;
pub(crate) use port_key::{MasterKeys, PORT_KEYS, PortKey, answer_call};
pub(crate) use revocations::{Revocations, Subject, USER_DELETED};
pub(crate) use saved_queries::delete_private_queries_of;
pub(crate) use store::INTERNAL_CLIENT;
pub use store::{ACCOUNTS, AuthStore, KEYS, PROVIDERS, SESSIONS, SETTINGS};
pub(crate) use tokens::accounts;
pub use uids::{has_form_of_uid, is_uid_of_account, user_of_account};
pub use verified_token::{TokenRefusal, VerifiedToken};

/// The current time in milliseconds since 1970.
pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64
}

/// Returns bytes that cannot be predicted.
pub fn random_bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).expect("the operating system provides random bytes");
    bytes
}
