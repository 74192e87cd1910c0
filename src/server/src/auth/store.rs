//! Access to the database `photondb_auth` on behalf of the server.

use std::sync::{Arc, Weak};

use photondb_base::Cancel;
use photondb_base::inline_budget::{OverBudget, run_inline};
use photondb_catalog::{ADMIN, APP, AUTH_DATABASE, Principal, State, app_user_row};
use photondb_datum::Datum;
use photondb_datum::key::encode_primary;
pub(crate) use photondb_exec::INTERNAL_CLIENT;
use photondb_exec::{Executor, Outcome, QUERY_TIMEOUT, Request};
use photondb_frames::QueryError;
use photondb_reql::text::TextQuery;
use photondb_reql::{READ_MODE, ReqlError, SERIALIZABLE, TermType};
use photondb_storage::Engine;
use photondb_storage::Seen;
use photondb_table::ReadMode;

use super::random_bytes;
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::durability::wait_for_seen;
use crate::limits::INLINE_BUDGET;
use crate::protocol::{ClientQuery, ClientSession, Identity, QueryAnswer};

/// The table of API keys.
pub const KEYS: &str = "keys";
/// The table of the accounts of an application's users.
pub const ACCOUNTS: &str = "accounts";
/// The table of their logins.
pub const SESSIONS: &str = "sessions";
/// The table of the issuers whose tokens are accepted.
pub const PROVIDERS: &str = "providers";
/// The table of settings.
pub const SETTINGS: &str = "settings";
/// The table of the second factors of accounts and of database users.
pub(super) const FACTORS: &str = "factors";
/// The table of codes that can be used once, and of queued mails.
pub(super) const CODES: &str = "codes";

/// All tables. Their primary key is `id`.
const TABLES: &[&str] = &[KEYS, ACCOUNTS, SESSIONS, PROVIDERS, SETTINGS, CODES, FACTORS];
/// The tables whose rows are deleted at their `expires_at`.
const EXPIRING: &[&str] = &[SESSIONS, CODES];
/// The secondary indexes, each as its table and its field.
const INDEXES: &[(&str, &str)] =
    &[(ACCOUNTS, "deleted_at"), (ACCOUNTS, "login"), (SESSIONS, "account"), (PROVIDERS, "uid_prefix")];
/// The indexes in which no two rows have the same value.
const UNIQUE: &[&str] = &["login", "uid_prefix"];

/// Reads and writes the database `photondb_auth`, with all permissions. A proxy cannot use it.
pub struct AuthStore(Weak<Context>);

impl AuthStore {
    pub(crate) fn new(context: Weak<Context>) -> Self {
        Self(context)
    }

    pub(super) fn context(&self) -> Result<Arc<Context>, ReqlError> {
        self.0.upgrade().ok_or_else(ReqlError::stopping)
    }

    pub(super) fn database(&self) -> Result<Arc<OpenDatabase>, ReqlError> {
        self.context()?.backend.database().ok_or_else(|| ReqlError::op_failed("This server has no data."))
    }

    /// Returns a row as this server has it. `None` if it or its table does not exist.
    pub async fn get(&self, table: &'static str, key: &str) -> Result<Option<Datum>, ReqlError> {
        let database = self.database()?;
        let key = Datum::string(key);
        let table = database.catalog.state().table(AUTH_DATABASE, table).ok().map(|table| table.id);
        let Some(table) = table.filter(|_| encode_primary(&key).is_ok()) else {
            return Ok(None);
        };
        let read = move || database.sources.shards.get(table, &key, ReadMode::Single, None);

        // Every login reads such rows, and they are usually cached.
        let row = match Seen::collect(|| run_inline(INLINE_BUDGET, &read)) {
            (Ok(row), seen) => wait_for_seen(seen).await.map(|()| row)?,
            (Err(OverBudget), _) => self.context()?.workers.run_urgent(read).await?,
        };
        row.map_err(|error| ReqlError::op_failed(error.to_string()))
    }

    /// Runs a query in the database `photondb_auth`, and returns its whole result. `function` is the text of a function
    /// that receives the arguments, or that of a query if there are none.
    pub async fn run(&self, function: &str, arguments: &[Datum]) -> Result<Datum, QueryError> {
        self.run_query(query(function, arguments)?).await
    }

    /// Like [`AuthStore::run`], as one transaction. A refused row then fails the query with its reason.
    pub(super) async fn run_atomically(
        &self,
        function: &str,
        arguments: &[Datum],
    ) -> Result<Datum, QueryError> {
        self.run_query(query(function, arguments)?.with_option(READ_MODE, SERIALIZABLE.into())?).await
    }

    async fn run_query(&self, query: ClientQuery) -> Result<Datum, QueryError> {
        let admin = Identity::trusted(&self.database()?.catalog.state(), ADMIN);
        let admin = admin.ok_or_else(|| ReqlError::internal("The user `admin` does not exist."))?;
        let session = ClientSession::new(self.context()?, Arc::default(), admin, INTERNAL_CLIENT);
        match session.run(query).await?.answer {
            QueryAnswer::Atom(value) => Ok(value),
            QueryAnswer::Rows(mut rows, mut rest) => {
                while let Some(cursor) = &mut rest {
                    let batch = cursor.next().await?;
                    rows.extend(batch.rows);
                    rest.take_if(|_| !batch.more);
                }
                Ok(Datum::array(rows))
            }
            QueryAnswer::Feed(_) => Err(ReqlError::internal("A query of the server is a changefeed.").into()),
        }
    }

    /// Like [`AuthStore::run`], but fails if the summary of the write has an error.
    pub async fn write(&self, function: &str, arguments: &[Datum]) -> Result<Datum, QueryError> {
        Ok(check_summary(self.run(function, arguments).await?)?)
    }

    /// Creates what is missing of the database, its tables and indexes, and the user `app`.
    pub async fn ensure(&self) -> Result<(), QueryError> {
        let context = self.context()?;
        let mut failed: Option<(SetupStep, QueryError)> = None;
        let mut indexed = Vec::new();
        while let Some(step) = SetupStep::next(&self.database()?.catalog.state(), &indexed) {
            // Another request or server may have taken the step at the same time.
            if let Some((_, error)) = failed.take().filter(|(failed, _)| *failed == step) {
                return Err(error);
            }
            let error = self.take(step).await.err();
            // The catalog records that an index is ready only after the wait for it has ended.
            match step {
                SetupStep::IndexWait(table) if error.is_none() => indexed.push(table),
                SetupStep::Index(..) => indexed.clear(),
                _ => {}
            }
            failed = Some((step, error.unwrap_or_else(|| ReqlError::op_failed(NOT_CURRENT).into())));
            context.backend.catch_up().await;
        }
        Ok(())
    }

    async fn take(&self, step: SetupStep) -> Result<Datum, QueryError> {
        match step {
            SetupStep::Database => self.run("name => r.dbCreate(name)", &[AUTH_DATABASE.into()]).await,
            SetupStep::Table(name) if EXPIRING.contains(&name) => {
                self.run("name => r.tableCreate(name, {ttl: {field: 'expires_at'}})", &[name.into()]).await
            }
            SetupStep::Table(name) => self.run("name => r.tableCreate(name)", &[name.into()]).await,
            SetupStep::Index(table, field) => {
                let unique = UNIQUE.contains(&field);
                self.run(&format!("r.table('{table}').indexCreate('{field}', {{unique: {unique}}})"), &[])
                    .await
            }
            SetupStep::IndexWait(table) => self.run(&format!("r.table('{table}').indexWait()"), &[]).await,
            SetupStep::App => {
                let password = Datum::string(hex::encode(random_bytes::<32>()));
                let user = Datum::object(app_user_row(password));
                self.write("user => r.db('rethinkdb').table('users').insert(user)", &[user]).await
            }
        }
    }
}

const NOT_CURRENT: &str = "This server has not received the tables of credentials yet. Try again.";

/// Something that [`AuthStore::ensure`] does.
#[derive(Clone, Copy, PartialEq, Eq)]
enum SetupStep {
    Database,
    Table(&'static str),
    Index(&'static str, &'static str),
    IndexWait(&'static str),
    App,
}

impl SetupStep {
    /// `indexed` are the tables whose indexes have been waited for.
    fn next(state: &State, indexed: &[&str]) -> Option<Self> {
        let Ok(database) = state.database(AUTH_DATABASE) else { return Some(Self::Database) };
        if let Some(missing) = TABLES.iter().find(|name| state.table_in(database, name).is_err()) {
            return Some(Self::Table(missing));
        }
        for (table, field) in INDEXES {
            match state.table_in(database, table).ok()?.indexes.get(*field) {
                None => return Some(Self::Index(table, field)),
                Some(index) if !index.ready && !indexed.contains(table) => {
                    return Some(Self::IndexWait(table));
                }
                Some(_) => {}
            }
        }
        state.user(APP).is_none().then_some(Self::App)
    }
}

/// Whether a row of `accounts` is marked as deleted.
pub(super) fn is_deleted(account: &Datum) -> bool {
    account.get("deleted_at").is_some_and(|time| !time.is_null())
}

fn check_summary(summary: Datum) -> Result<Datum, ReqlError> {
    match summary.get("first_error").as_ref().and_then(Datum::as_str) {
        // The following lines quote documents.
        Some(error) => Err(ReqlError::op_failed(error.lines().next().unwrap_or_default())),
        None => Ok(summary),
    }
}

/// Like [`AuthStore::write`] on a database that accepts writes, for a query whose result is one value. Blocks.
pub(super) fn run_here(
    executor: &Executor,
    engine: &dyn Engine,
    function: &str,
    arguments: &[Datum],
    cancel: &Cancel,
) -> Result<Datum, ReqlError> {
    let mut query = query(function, arguments)?.into_tree()?;
    query.set_option(QUERY_TIMEOUT, Datum::Number(0.0));
    let request = Request {
        query,
        principal: Principal::embedded_admin(),
        cancel: cancel.clone(),
        memory: Arc::default(),
    };
    let answer = executor.run(request).map_err(|failure| failure.error)?;
    answer.acknowledgement.wait(engine).map_err(|error| ReqlError::op_indeterminate(error.to_string()))?;
    match answer.outcome {
        Outcome::Atom(value) => check_summary(value),
        _ => Err(ReqlError::internal("A query of the server returns no single value.")),
    }
}

fn query(function: &str, arguments: &[Datum]) -> Result<ClientQuery, ReqlError> {
    let text = if arguments.is_empty() { function.to_owned() } else { format!("r.expr({function})") };
    let mut ast = TextQuery::parse(&text).map_err(|error| ReqlError::internal(error.render(&text)))?.ast;
    if !arguments.is_empty() {
        let function = ast.root();
        let values = arguments.iter().map(|value| ast.add_constant(value.clone()));
        let terms = std::iter::once(function).chain(values).collect();
        let call = ast.add_term(TermType::Funcall, terms, Default::default());
        ast.set_root(call);
    }
    ClientQuery::with_options(ast, [("db", format!("\"{AUTH_DATABASE}\"").as_str())], false, None)
}
