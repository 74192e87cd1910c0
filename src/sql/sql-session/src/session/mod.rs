//! The state of one client, at the server of its connection.

mod administration;
mod block;
mod cancellation;
mod commands;
mod data;
mod definition;
mod environment;
mod functions;
mod idempotency;
mod interpreting;
mod reading;
mod registration;
mod requests;
mod rows;
mod temporary;
mod user_updates;

use std::collections::HashMap;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering};
use std::time::{Duration, Instant, SystemTime};

use photondb_base::inline_budget::run_inline;
use photondb_server::access::message_bytes_max;
use photondb_server::handles::HandleSource;
use photondb_server::limits::INLINE_BUDGET;
use photondb_server::protocol::ClientSession;
use photondb_server::{guarded, query_log};
use photondb_sql_plan::{Command, OutputColumn, Syntax};
use photondb_sql_value::{Environment, Error, Result, SqlState, Type, Value};

use self::block::Block;
pub use self::block::TransactionStatus;
use self::cancellation::Cancellation;
pub use self::cancellation::Canceller;
use self::environment::SessionEnvironment;
pub(crate) use self::idempotency::Repetition;
use self::rows::Cursor;
pub use self::rows::Rows;
use self::temporary::TemporaryTables;
use crate::errors::{from_reql, too_many};
use crate::limits::ConversionLimits;
use crate::reply::{Notice, Notices, Prepared, Reply};
use crate::request::{Inputs, Response, SequenceValue, SessionFacts, Work};
use crate::settings::Settings;
use crate::statement::{INLINE_TEXT_BYTES_MAX, Statement};
use crate::wire::HANDLE_CALLS;

/// Maximum of the estimated memory of a session's prepared statements, in bytes.
const STATEMENTS_BYTES_MAX: usize = 256 << 20;
/// The same for a restricted user.
const RESTRICTED_STATEMENTS_BYTES_MAX: usize = 8 << 20;

static NEXT_PROCESS_ID: AtomicI32 = AtomicI32::new(1);

/// Runs the statements of one client, one at a time. Any error aborts the transaction. Dropping the session rolls that back.
///
/// Dropping one of its futures cancels the statement, and the session must not be used afterwards.
pub struct SqlSession {
    client: ClientSession,
    cancellation: Cancellation,
    handles: HandleSource,
    environment: SessionEnvironment,
    /// The explicit or implicit transaction.
    block: Option<Block>,
    statements: HashMap<String, Prepared>,
    statements_bytes: usize,
    cursors: HashMap<String, Cursor>,
    notices: Notices,
    temporary: Option<TemporaryTables>,
    registration: Option<registration::Registration>,
    sequence_values: Vec<SequenceValue>,
    functions: functions::Functions,
    /// Counts statements and syncs.
    round: u64,
}

impl SqlSession {
    /// Begins a session. The database is `test` by default, and `postgres` means that one unless it exists.
    pub async fn open(client: ClientSession, database: Option<&str>, settings: Settings) -> Result<Self> {
        client.fetch_limits().await;
        let facts = SessionFacts::new(database, settings);
        let mut session = Self {
            handles: HandleSource::new(client.clone(), &HANDLE_CALLS),
            client,
            cancellation: Cancellation::default(),
            environment: SessionEnvironment::new(facts),
            block: None,
            statements: HashMap::new(),
            statements_bytes: 0,
            cursors: HashMap::new(),
            notices: Notices::default(),
            temporary: None,
            registration: None,
            sequence_values: Vec::new(),
            functions: None,
            round: 0,
        };
        if database.is_some() {
            session.environment.facts.database = session.send(Work::Connect).await?.0.text.into();
        }
        Ok(session)
    }

    /// Parses statements that are separated by semicolons.
    pub async fn parse(&mut self, text: &str) -> Result<Vec<Statement>> {
        let mut limits = self.conversion_limits();
        let parse = || guarded(|| limits.run(|| Statement::parse(text)));
        let parsed = match (text.len() <= INLINE_TEXT_BYTES_MAX).then(|| run_inline(INLINE_BUDGET, parse)) {
            Some(Ok(parsed)) => parsed.map_err(from_reql).flatten(),
            _ => Box::pin(self.parse_on_worker(text)).await,
        };
        self.checked(parsed)
    }

    async fn parse_on_worker(&mut self, text: &str) -> Result<Vec<Statement>> {
        self.conversion_limits().check_request(text.len())?;
        if let Some(known) = Statement::cached(text) {
            return Ok(vec![known]);
        }
        let context = Arc::clone(self.client.context());
        let _admitted = context.admission.admit(text.len(), async || ()).await;
        self.cancellation.begin_statement(self.settings().statement_timeout());
        let text = text.to_owned();
        let parsed = self.convert_on_worker(move || Statement::parse(&text)).await;
        self.cancellation.end_statement();
        parsed
    }

    /// Runs work of the current statement that needs no host, within the limits of the client.
    async fn convert_on_worker<T: Send + 'static>(
        &mut self,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let mut limits = self.conversion_limits();
        limits.cancel = self.cancellation.flag();
        let client = &self.client;
        let work =
            client.context().on_worker(client.principal(), limits.restricted, move || limits.run(work));
        self.cancellation.supervise(pin!(async { work.await.map_err(from_reql)? })).await
    }

    /// The limits for reading the values of one request, or for writing those of one result.
    pub fn conversion_limits(&self) -> ConversionLimits {
        let client = &self.client;
        ConversionLimits::within(client.context(), client.restricted_limits(), self.settings().memory_limit())
    }

    /// The size of the largest message that is read from the client, if it is restricted.
    pub fn message_bytes_max(&self) -> Option<usize> {
        let client = &self.client;
        client.restricted_limits().map(|limits| message_bytes_max(&limits))
    }

    /// Finds the types of a statement. Those of parameters are inferred where they are missing or unknown.
    pub async fn prepare(&mut self, statement: Statement, parameters: &[Type]) -> Result<Prepared> {
        let declared: Arc<[Type]> = parameters.into();
        self.begin_statement(&statement)?;
        let description = self.describe(&statement, &declared).await;
        Ok(Prepared { description: self.checked(description)?, statement, declared })
    }

    /// Runs a prepared statement. `is_last` promises that no other one runs before [`SqlSession::sync`], so that a write
    /// outside of `BEGIN` can commit at once.
    pub async fn execute(
        &mut self,
        prepared: &Prepared,
        parameters: Vec<Value>,
        is_last: bool,
    ) -> Result<Reply> {
        self.start(&prepared.statement, inputs_of(prepared, parameters), is_last).await
    }

    /// Runs a statement without parameters, which saves preparing it. See [`SqlSession::execute`].
    pub async fn run(&mut self, statement: &Statement, is_last: bool) -> Result<Reply> {
        self.start(statement, Inputs::default(), is_last).await
    }

    async fn start(&mut self, statement: &Statement, inputs: Inputs, is_last: bool) -> Result<Reply> {
        self.begin_statement(statement)?;
        let began = Instant::now();
        let _counted = self.client.metrics().queries.enter();
        let span = self.client.statement_span(statement.text(), self.database(), || statement.job());
        let reply = span.around(pin!(self.run_statement(statement, inputs, is_last))).await;
        let error = reply.as_ref().err().map(|error| error.code.code());
        span.end(error);
        query_log::log_statement(self.client.principal().user(), began, error, || statement.job());
        self.checked(reply)
    }

    async fn run_statement(&mut self, statement: &Statement, inputs: Inputs, is_last: bool) -> Result<Reply> {
        match statement.syntax() {
            Syntax::Data(_) if statement.effects().calls_own_function => {
                Box::pin(self.call_function(statement, inputs, is_last)).await
            }
            Syntax::Data(_) => self.run_data(statement.clone(), inputs, is_last).await,
            Syntax::Definition(_) => Box::pin(self.define(statement, is_last)).await,
            Syntax::Command(command) => Box::pin(self.run_command(statement, command, inputs, is_last)).await,
        }
    }

    fn begin_statement(&mut self, statement: &Statement) -> Result<()> {
        if !matches!(
            statement.syntax(),
            Syntax::Command(Command::Commit | Command::Rollback | Command::RollbackTo(_))
        ) {
            self.check_not_failed()?;
        }
        self.round += 1;
        self.environment.facts.statement_time_us = now_us();
        self.cancellation.begin_statement(self.environment.facts.settings.statement_timeout());
        self.block();
        Ok(())
    }

    /// Aborts the transaction after an error.
    fn checked<T>(&mut self, result: Result<T>) -> Result<T> {
        result.map_err(|error| {
            let error = self.mention_early_commit(error);
            self.fail();
            error
        })
    }

    /// Applies the parts of a response that concern the session.
    fn absorb(&mut self, response: &mut Response) -> Result<()> {
        response.notices.drain(..).for_each(|notice| self.notify(notice));
        self.environment.add_names(response.names.drain(..));
        response.sequence_values.drain(..).for_each(|value| value.merge_into(&mut self.sequence_values));
        for change in response.setting_changes.drain(..) {
            self.remember_setting(&change.name)?;
            self.change_settings(change.is_local, |settings| {
                settings.set(&change.name, change.value.as_deref())
            })?;
        }
        Ok(())
    }

    fn notify(&mut self, notice: Notice) {
        if self.settings().wants_notice(notice.is_warning) {
            self.notices.add(notice);
        }
    }

    /// Takes the notices that the client should get.
    pub fn take_notices(&mut self) -> Vec<Notice> {
        self.notices.take()
    }

    /// The current settings.
    pub fn settings(&self) -> &Settings {
        &self.environment.facts.settings
    }

    /// The environment for reading parameters, and for writing the values of results.
    pub fn environment(&self) -> &dyn Environment {
        &self.environment
    }

    /// A copy of it, for reading values while the session runs a statement.
    pub fn detached_environment(&self) -> Box<dyn Environment> {
        Box::new(SessionEnvironment::new(self.environment.facts.clone()))
    }

    /// The name of the connection's database.
    pub fn database(&self) -> &str {
        &self.environment.facts.database
    }

    pub(crate) fn namespace(&self) -> &str {
        self.environment.facts.namespace()
    }

    /// Whether a failure would roll back statements that have succeeded, inside of `BEGIN` or outside.
    pub(crate) fn has_transaction(&self) -> bool {
        self.block.is_some()
    }

    /// The result of `pg_backend_pid()`.
    pub fn process_id(&self) -> i32 {
        self.environment.facts.process_id
    }

    /// Cancels the statements of this session from another task.
    pub fn canceller(&self) -> Canceller {
        self.cancellation.canceller.clone()
    }

    /// The time without a statement after which the connection should be closed.
    pub fn idle_timeout(&self) -> Option<Duration> {
        self.settings().idle_in_transaction_timeout().filter(|_| self.status() != TransactionStatus::Idle)
    }

    /// Keeps a statement under a name, as `PREPARE` does. The one with the empty name is replaced.
    pub fn keep_statement(&mut self, name: &str, prepared: Prepared) -> Result<()> {
        if !name.is_empty() {
            if self.statements.contains_key(name) {
                return Err(Error::new(
                    SqlState::DUPLICATE_PREPARED_STATEMENT,
                    format!("prepared statement \"{name}\" already exists"),
                ));
            }
            let limits = self.client.restricted_limits();
            let bytes_max = limits.map_or(STATEMENTS_BYTES_MAX, |_| RESTRICTED_STATEMENTS_BYTES_MAX);
            let bytes = self.statements_bytes + kept_bytes(name, &prepared);
            if bytes > bytes_max {
                return Err(too_many("MiB of prepared statements", bytes_max >> 20));
            }
            self.statements_bytes = bytes;
        }
        self.statements.insert(name.to_owned(), prepared);
        Ok(())
    }

    /// The statement with a name.
    pub fn statement(&self, name: &str) -> Result<Prepared> {
        let missing = || {
            Error::new(
                SqlState::INVALID_SQL_STATEMENT_NAME,
                format!("prepared statement \"{name}\" does not exist"),
            )
        };
        self.statements.get(name).cloned().ok_or_else(missing)
    }

    /// Removes the statement with a name, if there is one.
    pub fn forget_statement(&mut self, name: &str) {
        if let Some(prepared) = self.statements.remove(name).filter(|_| !name.is_empty()) {
            self.statements_bytes -= kept_bytes(name, &prepared);
        }
    }

    /// The columns of a cursor of `DECLARE`, which clients may describe like a portal.
    pub fn cursor_columns(&self, name: &str) -> Option<&[OutputColumn]> {
        self.cursors.get(name)?.description.columns.as_deref()
    }
}

impl SessionFacts {
    /// The facts of a session that begins now.
    pub(crate) fn new(database: Option<&str>, mut settings: Settings) -> Self {
        settings.make_defaults();
        Self {
            database: database.unwrap_or(crate::host::DEFAULT_DATABASE).into(),
            settings,
            process_id: NEXT_PROCESS_ID.fetch_add(1, Ordering::Relaxed) & i32::MAX,
            transaction_time_us: now_us(),
            statement_time_us: now_us(),
            temporary_schema: None,
            acting_user: None,
            sequence_values: Vec::new(),
        }
    }
}

fn kept_bytes(name: &str, prepared: &Prepared) -> usize {
    name.len() + prepared.statement.size_bytes() + 2 * size_of_val(prepared.parameters())
}

fn inputs_of(prepared: &Prepared, parameters: Vec<Value>) -> Inputs {
    Inputs {
        declared: Arc::clone(&prepared.declared),
        expected: Some(Arc::clone(&prepared.description)),
        parameters: parameters.into(),
        ..Inputs::default()
    }
}

/// Microseconds since 1970.
fn now_us() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_micros() as i64)
}
