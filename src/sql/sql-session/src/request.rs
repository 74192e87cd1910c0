//! What a session asks of a host, and what that answers. A request has all that the host must know about its session.

use std::sync::Arc;

use photondb_exec::{IdempotencyKey, Marker};
use photondb_server::handles::HandleId;
use photondb_server::routing::Access;
use photondb_sql_exec::Row;
use photondb_sql_plan::{Administration, Command, OutputColumn, Syntax};
use photondb_sql_value::{Error, Kind, Reason, Result, SqlState, Type, Value};

use crate::reply::Notice;
use crate::settings::Settings;
use crate::statement::Statement;

pub(crate) struct Request {
    pub(crate) facts: SessionFacts,
    pub(crate) work: Work,
    pub(crate) transaction: Option<TransactionPart>,
    /// The advisory locks and the channels of the session, if it has any.
    pub(crate) registration: Option<HandleId>,
}

/// Lists the cursors for a statement that reads `pg_cursors`. Each line has the hold flag and the name of one.
pub(crate) const CURSORS_SETTING: &str = "pg_cursors.names";

/// What the results of a statement depend on, apart from tables and parameters.
#[derive(Clone)]
pub(crate) struct SessionFacts {
    pub(crate) database: Arc<str>,
    pub(crate) settings: Settings,
    pub(crate) process_id: i32,
    pub(crate) transaction_time_us: i64,
    pub(crate) statement_time_us: i64,
    /// The database of the temporary tables, once there is one.
    pub(crate) temporary_schema: Option<Arc<str>>,
    /// The user of `EXECUTE AS`. The host checks that the caller may act as it.
    pub(crate) acting_user: Option<Arc<str>>,
    /// The numbers for `currval`, if the statement reads them.
    pub(crate) sequence_values: Vec<SequenceValue>,
}

impl SessionFacts {
    /// The `namespace_id` with which another session finds the same tables. `USE` sets the search path.
    pub(crate) fn namespace(&self) -> &str {
        let schema = self.settings.search_path().iter().map(String::as_str).find(|schema| *schema != "$user");
        schema.filter(|schema| *schema != "public").unwrap_or(&self.database)
    }
}

/// The number that a sequence has last given to a session.
#[derive(Clone)]
pub(crate) struct SequenceValue {
    pub(crate) table_oid: u32,
    pub(crate) column: String,
    pub(crate) number: i64,
    /// Whether this sequence was the last one to be drawn from.
    pub(crate) is_latest: bool,
}

impl SequenceValue {
    /// Puts it into a list, in the place of an earlier value of its sequence.
    pub(crate) fn merge_into(self, values: &mut Vec<Self>) {
        values.iter_mut().for_each(|value| value.is_latest &= !self.is_latest);
        match values.iter_mut().find(|value| value.table_oid == self.table_oid && value.column == self.column)
        {
            Some(value) => *value = Self { is_latest: self.is_latest || value.is_latest, ..self },
            None => values.push(self),
        }
    }
}

#[derive(Clone)]
pub(crate) enum Work {
    /// Finds the database that the session has asked for.
    Connect,
    /// Finds the types of a query, a write or `COPY FROM`.
    Describe(Statement, Arc<[Type]>),
    Execute(Execution),
    /// Runs a definition, `REFRESH`, or a command about locks, constraints or notifications.
    Define(Statement),
    /// Runs a statement that inspects or manages the server.
    Administer(Statement),
    /// Sets these columns of `system.users`. Each row has the name of a user, and then the values.
    UpdateUsers(Vec<String>, Vec<Row>),
    /// Creates the temporary schema, which lasts as long as this handle.
    CreateTemporarySchema(HandleId),
    /// Drops the tables that have `ON COMMIT DROP`.
    DropCommittedTables,
    Commit,
    /// Commits, unless a request with the same idempotency key has done so.
    CommitOnce(KeyedAnswer),
    /// Finds the answer of the request that has committed with this key. It is the `text`, if the `count` is 1.
    Recall(IdempotencyKey),
    /// Checks that the rest of a result may still be fetched. It has the `text` of the first response.
    CheckAccess(String),
    /// Applies the markers of the transaction, which may release locks. It also ends a `COPY`.
    ApplyMarkers,
    /// Creates the registration that the request names.
    Register,
    /// Counts what that registration has.
    CountRegistered,
    /// Renews it, and waits a moment for notifications. Each row has a process id, a channel and a payload.
    Watch,
}

/// What a commit stores for the repetitions of its request.
#[derive(Clone)]
pub(crate) struct KeyedAnswer {
    pub(crate) key: IdempotencyKey,
    /// `None` if it is too large to be kept.
    pub(crate) answer: Option<String>,
    /// Whether the request only has queries. They leave no receipt, unless their functions have changed something.
    pub(crate) has_only_queries: bool,
}

/// One run of a query or a write, or a part of `COPY FROM`.
#[derive(Clone)]
pub(crate) struct Execution {
    pub(crate) statement: Statement,
    pub(crate) inputs: Inputs,
}

/// Everything of an [`Execution`] but its statement.
#[derive(Clone, Default)]
pub(crate) struct Inputs {
    /// The types of parameters that the client has named.
    pub(crate) declared: Arc<[Type]>,
    /// The description that the client has received.
    pub(crate) expected: Option<Arc<Description>>,
    pub(crate) parameters: Arc<[Value]>,
    /// The rows of `COPY FROM`.
    pub(crate) rows: Arc<[Row]>,
    pub(crate) output: Output,
}

/// What an execution returns.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Output {
    /// Rows that are computed as they are fetched.
    #[default]
    Rows,
    /// Rows that outlive their transaction.
    HeldRows,
    /// The plan, without running it.
    Plan,
    /// The plan, and how long it has run.
    TimedPlan,
}

/// The place of a request in a transaction.
pub(crate) struct TransactionPart {
    pub(crate) id: HandleId,
    /// Whether the request begins it.
    pub(crate) begins: bool,
    /// How many markers precede `markers`. After an error they are sent again, and the host skips those that it knows.
    pub(crate) markers_before: usize,
    pub(crate) markers: Vec<Marker>,
}

/// The types of a statement.
#[derive(Debug, Default)]
pub(crate) struct Description {
    pub(crate) parameters: Arc<[Type]>,
    pub(crate) columns: Option<Vec<OutputColumn>>,
}

#[derive(Default)]
pub(crate) struct Response {
    pub(crate) description: Option<Arc<Description>>,
    /// The number of rows that were changed.
    pub(crate) count: u64,
    /// The name of the database, the command tag of a definition, or the `RowAccess` of rows.
    pub(crate) text: String,
    pub(crate) rows: Vec<Row>,
    pub(crate) has_more: bool,
    /// The names for values of `regclass` and similar types in the rows.
    pub(crate) names: Vec<ObjectName>,
    pub(crate) notices: Vec<Notice>,
    /// The calls of `set_config`.
    pub(crate) setting_changes: Vec<SettingChange>,
    /// The new numbers for `currval`.
    pub(crate) sequence_values: Vec<SequenceValue>,
}

/// The result of an output function, such as `regclassout`.
pub(crate) struct ObjectName {
    pub(crate) function: String,
    pub(crate) oid: i64,
    pub(crate) name: Value,
}

#[derive(Clone)]
pub(crate) struct SettingChange {
    pub(crate) name: String,
    pub(crate) value: Option<String>,
    pub(crate) is_local: bool,
}

impl Request {
    /// Whether it may store changes, so that its outcome can be unknown.
    pub(crate) fn commits(&self) -> bool {
        match &self.work {
            Work::Connect
            | Work::Describe(..)
            | Work::CheckAccess(_)
            | Work::ApplyMarkers
            | Work::Register
            | Work::CountRegistered
            | Work::Recall(_)
            | Work::Watch => false,
            Work::Define(_) | Work::UpdateUsers(..) | Work::Administer(_) if self.transaction.is_some() => {
                false
            }
            Work::Execute(execution) => execution.may_write() && self.transaction.is_none(),
            Work::Administer(statement) => {
                !statement.administration().is_some_and(Administration::is_read_only)
            }
            Work::Define(_)
            | Work::UpdateUsers(..)
            | Work::CreateTemporarySchema(_)
            | Work::DropCommittedTables
            | Work::Commit
            | Work::CommitOnce(_) => true,
        }
    }

    /// Its class for the router.
    pub(crate) fn access(&self) -> Access {
        match &self.transaction {
            _ if self.commits() => Access::Write,
            Some(part) if !part.begins => Access::Pinned,
            None if matches!(self.work, Work::Watch | Work::CountRegistered) => Access::Pinned,
            None if !self.work.changes_sequences()
                && !self.work.needs_transaction()
                && !matches!(self.work, Work::Register | Work::Recall(_)) =>
            {
                Access::Read
            }
            _ => Access::AtLeader,
        }
    }
}

impl Work {
    pub(crate) fn is_commit(&self) -> bool {
        matches!(self, Self::Commit | Self::CommitOnce(_))
    }

    /// Its execution, if that is a part of `COPY FROM`.
    pub(crate) fn copied_rows(&self) -> Option<&Execution> {
        match self {
            Self::Execute(execution) if !execution.inputs.rows.is_empty() => Some(execution),
            _ => None,
        }
    }

    pub(crate) fn changes_sequences(&self) -> bool {
        matches!(self, Self::Execute(execution) if execution.statement.effects().changes_sequences)
    }

    /// Whether it gets a transaction of its own if the session has none.
    pub(crate) fn needs_transaction(&self) -> bool {
        match self {
            Self::Execute(execution) => {
                execution.inputs.output != Output::Plan && execution.statement.effects().needs_transaction()
            }
            Self::Define(statement) => matches!(
                statement.syntax(),
                Syntax::Command(
                    Command::Lock(..)
                        | Command::SetConstraints(..)
                        | Command::Listen(_)
                        | Command::Unlisten(_)
                        | Command::Notify(..)
                )
            ),
            _ => false,
        }
    }

    pub(crate) fn statement(&self) -> Option<&Statement> {
        match self {
            Self::Connect
            | Self::UpdateUsers(..)
            | Self::CreateTemporarySchema(_)
            | Self::DropCommittedTables
            | Self::CheckAccess(_)
            | Self::ApplyMarkers
            | Self::Register
            | Self::CountRegistered
            | Self::Watch
            | Self::Recall(_)
            | Self::CommitOnce(_)
            | Self::Commit => None,
            Self::Describe(statement, _)
            | Self::Define(statement)
            | Self::Administer(statement)
            | Self::Execute(Execution { statement, .. }) => Some(statement),
        }
    }
}

impl Execution {
    /// Whether it writes, or calls a function that might.
    pub(crate) fn may_write(&self) -> bool {
        self.writes() || self.inputs.output != Output::Plan && self.statement.effects().calls_routine
    }

    pub(crate) fn writes(&self) -> bool {
        self.inputs.output != Output::Plan
            && (self.statement.effects().write.is_some() || !self.inputs.rows.is_empty())
    }
}

impl Inputs {
    pub(crate) fn size_bytes(&self) -> usize {
        row_bytes(&self.parameters) + self.rows.iter().map(|row| row_bytes(row)).sum::<usize>()
    }
}

impl Description {
    /// A result with these columns of text.
    pub(crate) fn of_texts(names: &[&str]) -> Self {
        let ty = Type::new(Kind::Text);
        let columns = names.iter().map(|name| OutputColumn { name: (*name).to_owned(), ty, origin: None });
        Self { parameters: Arc::default(), columns: Some(columns.collect()) }
    }

    /// The result of `EXPLAIN`.
    pub(crate) fn of_plan() -> Self {
        Self::of_texts(&["QUERY PLAN"])
    }

    /// Fails unless a client that expects these columns can read those of `other`.
    pub(crate) fn check_columns(&self, other: &Self) -> Result<()> {
        fn columns(description: &Description) -> impl Iterator<Item = (&str, Type)> {
            description.columns.iter().flatten().map(|column| (column.name.as_str(), column.ty))
        }
        if std::ptr::eq(self, other) || columns(self).eq(columns(other)) {
            return Ok(());
        }
        Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, "cached plan must not change result type")
            .because(Reason::OutdatedStatement))
    }
}

/// The memory of a row.
pub(crate) fn row_bytes(row: &[Value]) -> usize {
    size_of::<Row>() + row.iter().map(Value::size_bytes).sum::<usize>()
}
