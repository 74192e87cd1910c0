//! What accounts need from the server around them.

use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;

use serde_json::Value;

use crate::error::AccountError;
use crate::mail::Mailer;

/// The result of work that a host does asynchronously.
pub type HostFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, AccountError>> + Send + 'a>>;

/// The storage, clock and network of a server. Rows are JSON objects with a string as `id`. A table that does not exist
/// yet reads as empty.
pub trait Host: Send + Sync {
    /// Milliseconds since 1970.
    fn now_ms(&self) -> u64;

    /// Whether this is the server that delivers the mails of its cluster.
    fn is_leader(&self) -> bool;

    /// Whether no server of an earlier release can belong to the cluster.
    fn is_upgraded(&self) -> bool;

    /// Whether the tables have been created.
    fn has_tables(&self) -> HostFuture<'_, bool>;

    /// Creates the tables and their indexes, unless they exist.
    fn prepare(&self) -> HostFuture<'_, ()>;

    /// Reads a row from this server's own copy, which is outdated while the server is cut off.
    fn peek<'a>(&'a self, table: Table, id: &'a str) -> HostFuture<'a, Option<Value>>;

    /// Reads the latest version of the row with a value in `id`, or in the table's unique field.
    fn read<'a>(&'a self, table: Table, field: &'static str, value: &'a str)
    -> HostFuture<'a, Option<Value>>;

    /// Reads rows in the order of their ids. If `search` is not empty, the id or `email` must contain it once their
    /// ASCII letters are in lower case.
    fn list<'a>(
        &'a self,
        table: Table,
        after: &'a str,
        search: &'a str,
        limit: usize,
    ) -> HostFuture<'a, Vec<Value>>;

    /// Counts the rows whose ids follow a text.
    fn count<'a>(&'a self, table: Table, after: &'a str) -> HostFuture<'a, usize>;

    /// Reads the sessions whose `account` is a uid, those with the latest `expires_at` first.
    fn sessions_of<'a>(&'a self, uid: &'a str, limit: usize) -> HostFuture<'a, Vec<Value>>;

    /// Atomically replaces a row if it equals `old`. `null` stands for a missing row.
    fn swap<'a>(&'a self, table: Table, id: &'a str, old: &'a Value, new: &'a Value) -> HostFuture<'a, Swap>;

    /// Deletes the sessions whose `account` is a uid, and whose `epoch` is lower than the given one.
    fn delete_sessions<'a>(&'a self, uid: &'a str, epoch: u64) -> HostFuture<'a, ()>;

    /// Erases now what belongs to an account that counts as deleted in 1970. The server also does that by itself, later.
    fn erase<'a>(&'a self, uid: &'a str, extent: Erasure) -> HostFuture<'a, ()>;

    /// Where mails go, if anywhere.
    fn mailer(&self) -> Option<Arc<Mailer>>;

    /// How much a database user may do. `None` if there is no such user.
    fn standing(&self, user: &str) -> Option<Standing>;

    /// Whether a database user is marked as deleted.
    fn is_deleted(&self, user: &str) -> bool;

    /// A value that changes with the password of a database user. `None` if the user is missing or deleted.
    fn password_version(&self, user: &str) -> Option<String>;

    /// The database user that is linked to a subject of a provider.
    fn linked_user(&self, provider: &str, subject: &str) -> Option<String>;

    /// For how many seconds a client may not try a password under a name.
    fn login_wait(&self, client: IpAddr, name: &str) -> Option<u64>;

    /// Counts a wrong password.
    fn note_failed_login(&self, client: IpAddr, name: &str);

    /// Sends a request within a few seconds, without following redirects. Blocks the thread.
    fn send(&self, request: &ProviderRequest) -> Result<ProviderResponse, String>;
}

/// How much of an account is erased at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Erasure {
    /// The rows that it owns. This takes time in proportion to them, so anybody may ask for it.
    Rows,
    /// Also their copies in logs, views and cold files, its keys, and the account itself.
    Everything,
}

/// A table of this crate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Table {
    /// The accounts by their uids.
    Accounts,
    /// The sessions, which are deleted at `expires_at`.
    Sessions,
    /// Codes that can be used once, applicants for addresses, invitations and queued mails. All are deleted at `expires_at`.
    Codes,
    /// The second factors, by the uids of accounts and the names of database users.
    Factors,
    /// The identity providers by their names.
    Providers,
    /// The settings, the templates of mails and the signing keys.
    Settings,
}

impl Table {
    /// The name in the database.
    pub fn name(self) -> &'static str {
        match self {
            Self::Accounts => "accounts",
            Self::Sessions => "sessions",
            Self::Codes => "codes",
            Self::Factors => "factors",
            Self::Providers => "providers",
            Self::Settings => "settings",
        }
    }

    /// The field in which no two rows may have the same value.
    pub fn unique_field(self) -> Option<&'static str> {
        match self {
            Self::Accounts => Some("login"),
            Self::Providers => Some("uid_prefix"),
            Self::Sessions | Self::Codes | Self::Factors | Self::Settings => None,
        }
    }
}

/// The outcome of [`Host::swap`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Swap {
    /// The row is stored.
    Done,
    /// The row is not the expected one.
    Changed,
    /// Another row has the same value in the table's unique field.
    Taken,
}

/// How much a database user may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// The user is subject to row rules.
    Restricted,
    /// The user is neither of the other two.
    Trusted,
    /// The user may do everything.
    System,
}

/// A request to an identity provider, which is asked for JSON.
#[derive(Clone, Default)]
pub struct ProviderRequest {
    /// The URL.
    pub url: String,
    /// The value of the header `Authorization`.
    pub authorization: Option<String>,
    /// The fields of a form to post. Without any, the method is GET.
    pub form: Vec<(String, String)>,
}

/// The response of an identity provider.
#[derive(Clone)]
pub struct ProviderResponse {
    /// The status code.
    pub status: u16,
    /// The body.
    pub body: Vec<u8>,
}
