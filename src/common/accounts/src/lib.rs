//! The accounts of an application's users: passwords, second factors, sessions, mails, JSON Web Tokens and identity providers.
//!
//! Everything is a method of [`Accounts`]. Its [`Host`] stores the rows and sends the requests.
//!
//! Invariants:
//!
//! * A token proves only who its bearer is. The claims and the database user come from the account as it is now.
//! * The key decides the algorithm of a signature, and the configuration decides the keys. A token decides neither.
//! * Only a code of the second factor raises a session, and only for as long as that factor exists.
//! * Passwords, refresh tokens and codes are stored as hashes, and appear in no error and no log.
//! * No answer reveals whether an address has an account, unless a server without mail lets anybody sign up.
//! * The code for an address counts only with the password or a session of whoever has asked for it.
//! * A row is changed only if it is still as it was read, so several servers can work at the same time.
//! * A uid belongs to one provider, and is never the name of a database user. Such a user has sessions but no account.
//!
//! Does not know about: queries, HTTP routes, connections, clusters.

mod addresses;
mod applicants;
mod browser;
mod claims;
mod codes;
mod common_passwords;
mod error;
mod factor;
mod firebase_export;
mod foreign_hash;
mod grants;
mod host;
mod import;
mod invitations;
mod jwk;
mod jwt;
mod key_cache;
mod language;
mod login_links;
mod mail;
mod management;
mod own_account;
mod password;
mod port_tokens;
mod provider;
mod provider_claims;
mod providers;
mod rate_limit;
mod rows;
mod second_factor;
mod secret;
mod sessions;
mod settings;
mod signing_keys;
mod store;
pub mod stored;
mod verification;

use std::net::IpAddr;
use std::sync::Arc;

pub use addresses::MailRequest;
pub use applicants::Proof;
pub use browser::{BrowserLogin, Callback};
pub use claims::{SECOND_FACTOR, SECOND_FACTOR_AT};
pub use error::AccountError;
pub use factor::Enrolment;
pub use firebase_export::FirebaseHashConfig;
pub use foreign_hash::ForeignHash;
pub use grants::{Client, Grant, Signup};
pub use host::{Erasure, Host, HostFuture, ProviderRequest, ProviderResponse, Standing, Swap, Table};
pub use import::{Import, ImportReport, NewAccount};
pub use invitations::{InvitationPage, InvitationView, NewInvitation};
pub use jwk::KeySet;
pub use jwt::{Jwt, TOKEN_BYTES_MAX};
pub use mail::{
    KeptMail, MailKind, MailStatus, MailText, Mailer, MailerError, QUEUE_PREFIX, Sample, Template,
    TemplateList,
};
pub use management::{AccountChange, AccountView, Manager, Page, PageRequest, ResetCode};
pub use own_account::{NewAddress, PasswordChange, SessionList, SessionView};
pub use port_tokens::PORT_ISSUER;
pub use second_factor::{FactorView, Holder, NewFactor, Raise};
pub use sessions::{SESSION_MS, Tokens, User};
pub use settings::Settings;
pub use verification::{OWN_ISSUER, Verified};

use key_cache::KeyCache;
use mail::MailLimits;
use password::Passwords;
use rate_limit::RateLimit;
use store::Store;

/// Maximum number of sign-ups of one client in a minute.
const SIGNUPS_MAX: u32 = 60;

/// A JSON object.
pub type Object = serde_json::Map<String, serde_json::Value>;

/// The accounts, as one server sees them.
pub struct Accounts {
    host: Arc<dyn Host>,
    store: Store,
    passwords: Passwords,
    provider_keys: KeyCache,
    signups: RateLimit<IpAddr>,
    mail_limits: MailLimits,
}

impl Accounts {
    /// Begins with empty caches. Nothing is read or stored yet.
    pub fn new(host: Arc<dyn Host>) -> Self {
        Self {
            store: Store::new(Arc::clone(&host)),
            passwords: Passwords::new(Arc::clone(&host)),
            provider_keys: KeyCache::new(Arc::clone(&host)),
            signups: RateLimit::new(SIGNUPS_MAX, 60_000),
            mail_limits: MailLimits::default(),
            host,
        }
    }
}
