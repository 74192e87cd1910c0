//! The tables, users and HTTP client with which accounts work.

use std::net::IpAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use photondb_accounts::{
    AccountError, Erasure, Host, HostFuture, Mailer, ProviderRequest, ProviderResponse, Standing, Swap, Table,
};
use photondb_base::{Cancel, SystemRandom};
use photondb_catalog::{APP, AUTH_DATABASE, Role, State};
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_exec::{FetchBody, FetchMethod, FetchRequest, Fetcher};
use photondb_fetch::HttpFetcher;
use photondb_frames::QueryError;
use photondb_reql::{Constraint, ErrorKind, Reason};
use serde_json::Value;

use crate::auth::leader_calls::{ask_leader, erasure_call};
use crate::auth::now_ms;
use crate::context::Context;
use crate::protocol::{Identity, LoginError};

/// Time limit of a request to a provider.
const PROVIDER_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a provider's response, in bytes.
const PROVIDER_BYTES_MAX: usize = 1024 * 1024;

// The queries, as functions of the table's name and further arguments.
const READ: &str = "(table, id) => r.table(table).get(id)";
const FIND: &str =
    "(table, value, field) => r.table(table).getAll(value, {index: field}).nth(0).default(null)";
const LIST: &str = "(table, after, search, limit) => r.table(table)
    .between(after, r.maxval, {leftBound: 'open'}).orderBy({index: 'id'})
    .filter(row => search.eq('').or(row('id').add(' ', row('email').default('')).downcase().split(search).count().gt(1)))
    .limit(limit)";
const COUNT: &str = "(table, after) => r.table(table).between(after, r.maxval, {leftBound: 'open'}).count()";
const SESSIONS_OF: &str = "(table, uid, limit) => r.table(table).getAll(uid, {index: 'account'})
    .orderBy(r.desc('expires_at')).limit(limit)";
const SWAP: &str = "(table, id, expected, replacement) => r.table(table).get(id)
    .replace(row => r.branch(row.eq(expected), replacement, r.error('The row has changed.')))";
const DELETE_SESSIONS: &str = "(table, uid, epoch) => r.table(table).getAll(uid, {index: 'account'})
    .filter(session => session('epoch').lt(epoch)).delete()";

pub(super) struct ServerHost {
    context: Weak<Context>,
    fetcher: HttpFetcher,
}

impl ServerHost {
    pub(super) fn new(context: Weak<Context>) -> Self {
        Self {
            context,
            fetcher: HttpFetcher::with_limit(Arc::new(SystemRandom::default()), PROVIDER_BYTES_MAX),
        }
    }

    fn context(&self) -> Result<Arc<Context>, AccountError> {
        self.context.upgrade().ok_or_else(|| AccountError::Unavailable(LoginError::Stopping.to_string()))
    }

    fn state(&self) -> Option<Arc<State>> {
        Some(self.context.upgrade()?.backend.database()?.catalog.state())
    }

    /// Runs a query on a table. Returns `null` while there are no credentials, so that no anonymous request creates their
    /// database.
    async fn run(&self, function: &str, table: Table, arguments: &[Value]) -> Result<Value, AccountError> {
        let context = self.context()?;
        if !self.has_tables().await? {
            return Ok(Value::Null);
        }
        self.prepare().await?;
        let arguments = std::iter::once(Ok(table.name().into())).chain(arguments.iter().map(to_datum));
        let arguments = arguments.collect::<Result<Vec<_>, _>>()?;
        to_value(&context.auth.run(function, &arguments).await.map_err(failed)?)
    }
}

impl Host for ServerHost {
    fn now_ms(&self) -> u64 {
        now_ms()
    }

    fn is_leader(&self) -> bool {
        self.context.upgrade().is_some_and(|context| context.led_database().is_some())
    }

    fn is_upgraded(&self) -> bool {
        self.state().is_some_and(|state| state.is_upgraded())
    }

    fn has_tables(&self) -> HostFuture<'_, bool> {
        Box::pin(async {
            let is_missing = || self.state().is_some_and(|state| state.database(AUTH_DATABASE).is_err());
            if is_missing() {
                self.context()?.backend.catch_up().await;
            }
            Ok(!is_missing())
        })
    }

    fn prepare(&self) -> HostFuture<'_, ()> {
        Box::pin(async { self.context()?.auth.ensure().await.map_err(failed) })
    }

    fn peek<'a>(&'a self, table: Table, id: &'a str) -> HostFuture<'a, Option<Value>> {
        Box::pin(async move {
            let row =
                self.context()?.auth.get(table.name(), id).await.map_err(|error| failed(error.into()))?;
            row.as_ref().map(to_value).transpose()
        })
    }

    fn read<'a>(
        &'a self,
        table: Table,
        field: &'static str,
        value: &'a str,
    ) -> HostFuture<'a, Option<Value>> {
        Box::pin(async move {
            let row = match field {
                "id" => self.run(READ, table, &[value.into()]).await?,
                _ => self.run(FIND, table, &[value.into(), field.into()]).await?,
            };
            Ok(Some(row).filter(|row| !row.is_null()))
        })
    }

    fn list<'a>(
        &'a self,
        table: Table,
        after: &'a str,
        search: &'a str,
        limit: usize,
    ) -> HostFuture<'a, Vec<Value>> {
        Box::pin(async move {
            self.run(LIST, table, &[after.into(), search.into(), limit.into()]).await.map(rows)
        })
    }

    fn count<'a>(&'a self, table: Table, after: &'a str) -> HostFuture<'a, usize> {
        Box::pin(
            async move { Ok(self.run(COUNT, table, &[after.into()]).await?.as_u64().unwrap_or(0) as usize) },
        )
    }

    fn sessions_of<'a>(&'a self, uid: &'a str, limit: usize) -> HostFuture<'a, Vec<Value>> {
        Box::pin(async move {
            self.run(SESSIONS_OF, Table::Sessions, &[uid.into(), limit.into()]).await.map(rows)
        })
    }

    fn swap<'a>(&'a self, table: Table, id: &'a str, old: &'a Value, new: &'a Value) -> HostFuture<'a, Swap> {
        Box::pin(async move {
            let summary = self.run(SWAP, table, &[id.into(), old.clone(), new.clone()]).await?;
            if summary.is_null() {
                return Err(unavailable(None));
            }
            if summary["errors"] == 0 {
                return Ok(Swap::Done);
            }
            // A summary has only a message. A transaction costs more, but its error says why the row is refused.
            let arguments = [table.name().into(), id.into(), to_datum(old)?, to_datum(new)?];
            match self.context()?.auth.run_atomically(SWAP, &arguments).await {
                Ok(_) => Ok(Swap::Done),
                Err(error) if error.kind == ErrorKind::User || error.reason == Reason::Conflict => {
                    Ok(Swap::Changed)
                }
                Err(error) if error.reason == Reason::Violation(Constraint::Unique) => Ok(Swap::Taken),
                Err(error) => Err(failed(error)),
            }
        })
    }

    fn delete_sessions<'a>(&'a self, uid: &'a str, epoch: u64) -> HostFuture<'a, ()> {
        Box::pin(async move {
            let summary = self.run(DELETE_SESSIONS, Table::Sessions, &[uid.into(), epoch.into()]).await?;
            if summary["errors"] == 0 { Ok(()) } else { Err(unavailable(summary["first_error"].as_str())) }
        })
    }

    fn erase<'a>(&'a self, uid: &'a str, extent: Erasure) -> HostFuture<'a, ()> {
        Box::pin(async move {
            ask_leader(&self.context()?, erasure_call(extent), uid.to_owned().into()).await.map(drop)
        })
    }

    fn mailer(&self) -> Option<Arc<Mailer>> {
        self.context.upgrade()?.process.mailer.get().cloned()
    }

    fn standing(&self, user: &str) -> Option<Standing> {
        let state = self.state()?;
        // Tokens of this user are always restricted, and it is created when it is needed.
        if user == APP {
            return Some(Standing::Restricted);
        }
        Some(match state.user(user)?.role {
            _ if state.is_privileged(user) => Standing::System,
            Some(Role::User) => Standing::Restricted,
            _ => Standing::Trusted,
        })
    }

    fn is_deleted(&self, user: &str) -> bool {
        self.state().is_some_and(|state| state.user(user).is_some() && state.active_user(user).is_none())
    }

    fn password_version(&self, user: &str) -> Option<String> {
        Identity::current(self.state()?.as_ref(), user)?.password_version()
    }

    fn linked_user(&self, provider: &str, subject: &str) -> Option<String> {
        Some(self.state()?.linked_user(provider, subject)?.to_string())
    }

    fn login_wait(&self, client: IpAddr, name: &str) -> Option<u64> {
        self.context.upgrade()?.logins.wait(client, name)
    }

    fn note_failed_login(&self, client: IpAddr, name: &str) {
        if let Ok(context) = self.context() {
            context.logins.note_failure(client, name);
        }
    }

    fn send(&self, request: &ProviderRequest) -> Result<ProviderResponse, String> {
        let ProviderRequest { url, authorization, form } = request.clone();
        let mut headers = vec![("Accept".to_owned(), Some("application/json".to_owned()))];
        headers.extend(authorization.map(|value| ("Authorization".to_owned(), Some(value))));
        let (method, body) = if form.is_empty() {
            (FetchMethod::Get, FetchBody::Empty)
        } else {
            (FetchMethod::Post, FetchBody::Form(form))
        };
        let request = FetchRequest {
            method,
            url,
            parameters: Vec::new(),
            headers,
            body,
            credentials: None,
            timeout: PROVIDER_TIMEOUT,
            attempts: 1,
            redirects: 0,
            verify: true,
        };
        let response =
            self.fetcher.open(Cancel::default()).fetch(&request).map_err(|error| error.to_string())?;
        Ok(ProviderResponse { status: response.status, body: response.body })
    }
}

fn rows(result: Value) -> Vec<Value> {
    match result {
        Value::Array(rows) => rows,
        _ => Vec::new(),
    }
}

pub(super) fn to_datum(value: &Value) -> Result<Datum, AccountError> {
    let datum = json::parse(value.to_string().as_bytes(), ParseLimits::default());
    datum.map_err(|_| AccountError::Invalid("A value cannot be stored in a document.".to_owned()))
}

fn to_value(datum: &Datum) -> Result<Value, AccountError> {
    let value = json::to_string(datum).ok().and_then(|text| serde_json::from_str(&text).ok());
    value.ok_or_else(|| AccountError::Unavailable(format!("A row of `{AUTH_DATABASE}` is malformed.")))
}

fn failed(failure: QueryError) -> AccountError {
    unavailable(Some(&failure.error.message))
}

/// Keeps the first line of an error, because the following ones quote documents.
fn unavailable(error: Option<&str>) -> AccountError {
    let reason = error.and_then(|error| error.lines().next());
    AccountError::Unavailable(reason.unwrap_or("The database of credentials has been dropped.").to_owned())
}
