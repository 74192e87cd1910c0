//! A user of a database, with the options of its queries.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use photondb_catalog::ADMIN;
use photondb_datum::json::{self, ParseLimits};
use photondb_reql::template::encode_options;
use photondb_server::protocol::{ClientSession, Identity, LoginError};
use tokio::sync::OnceCell;

use crate::error::{Error, Result};
use crate::handle::{Reply, Target};
use crate::instance::{Instance, Lease, Leased, components};
use crate::tree::Tree;
use crate::{drivers, query};

/// The address of the host program in jobs and logs.
pub(crate) const CLIENT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

const NO_OPTIONS: &[u8] = b"{}";

/// As whom a session acts.
#[derive(Clone)]
pub(crate) enum Credential {
    /// A user for whom the program vouches.
    User(String),
    /// An API key or a token.
    Token(String),
    /// A token for trees, and the secret with which it must be signed.
    Signed { token: String, secret: String },
    /// A visitor of trees who has not logged in.
    Visitor,
}

impl Credential {
    fn signed(token: &str, secret_json: &str) -> Result<Self> {
        match json::parse(secret_json.as_bytes(), ParseLimits::default())?.as_str() {
            None | Some("") => Err(Error::Invalid("A secret must be a string that is not empty.".to_owned())),
            Some(secret) => Ok(Self::Signed { token: token.to_owned(), secret: secret.to_owned() }),
        }
    }
}

pub(crate) struct Session {
    pub(crate) lease: Arc<Lease>,
    pub(crate) credential: Credential,
    /// The run options in their wire form.
    pub(crate) options: Vec<u8>,
    /// Logged in at the first query, because the token of a tree is not valid for queries.
    client: OnceCell<Arc<Leased<ClientSession>>>,
}

impl Session {
    /// The session of `admin` with a new lease.
    pub(crate) fn open(instance: Arc<Instance>) -> Reply {
        Self::handle(Lease::new(instance), Credential::User(ADMIN.to_owned()), NO_OPTIONS.to_vec())
    }

    fn handle(lease: Arc<Lease>, credential: Credential, options: Vec<u8>) -> Reply {
        Target::Session(Arc::new(Self { lease, credential, options, client: OnceCell::new() })).into()
    }

    /// Rare operations are boxed, so that the future of a query stays small.
    pub(crate) async fn call(&self, operation: &str, text: &str, json: &str) -> Result<Reply> {
        match operation {
            "run" => self.lease.while_open(std::pin::pin!(query::run(self, text, json))).await,
            "close" => Box::pin(self.lease.close()).await.map(|()| Reply::null()),
            _ => Box::pin(self.lease.while_open(self.derive(operation, text, json))).await,
        }
    }

    async fn derive(&self, operation: &str, text: &str, json: &str) -> Result<Reply> {
        let session = |credential, options| Ok(Self::handle(Arc::clone(&self.lease), credential, options));
        match operation {
            "cursor" => query::cursor(self, text, json).await,
            "options" => session(self.credential.clone(), encode_options(json).map_err(Error::invalid)?),
            "user" => session(Credential::User(text.to_owned()), self.options.clone()),
            "token" => session(Credential::Token(text.to_owned()), self.options.clone()),
            "signed" => session(Credential::signed(text, json)?, self.options.clone()),
            "visitor" => session(Credential::Visitor, self.options.clone()),
            "clone" => Ok(Self::open(self.lease.with_instance(Instance::duplicate)??)),
            // They would ignore the options, of which `auth` takes rights away.
            "tree" | "connect" | "listen" if self.options != NO_OPTIONS => {
                Err(Error::Invalid("A session with run options can only run queries as text.".to_owned()))
            }
            "tree" => Tree::open(self, text).await,
            "connect" => drivers::connect(self, true).await,
            "socket" => drivers::connect(self, false).await,
            "listen" => drivers::listen(self, json).await,
            _ => {
                let operation =
                    operation.strip_prefix("sync_").ok_or_else(|| Error::unknown_operation(operation))?;
                let missing = || {
                    Error::Invalid("The database is no replica. Open it with the option `sync`.".to_owned())
                };
                self.lease.link()?.ok_or_else(missing)?.call(operation, text, json).await
            }
        }
    }

    pub(crate) async fn client(&self) -> Result<ClientSession> {
        match self.client.get() {
            Some(client) => client.get(),
            None => Box::pin(self.client.get_or_try_init(|| self.log_in())).await?.get(),
        }
    }

    async fn log_in(&self) -> Result<Arc<Leased<ClientSession>>> {
        let context = self.lease.with_instance(|instance| Arc::clone(&instance.context))?;
        let identity = match &self.credential {
            Credential::User(name) => Identity::trusted(&components(&context)?.catalog.state(), name)
                .ok_or_else(|| LoginError::Credential(format!("The user `{name}` does not exist."))),
            Credential::Token(token) => context.logins.log_in_bearer(token, CLIENT).await,
            Credential::Signed { .. } | Credential::Visitor => {
                Err(LoginError::Credential("Queries need a key or the token of an account.".to_owned()))
            }
        };
        let metrics = Arc::clone(&context.process.metrics.driver);
        Ok(self.lease.keep(ClientSession::new(context, metrics, identity?, CLIENT)))
    }
}
