//! Subscriptions: the rows of a query in one snapshot, and the changes after it. Everything here may block.

mod binding;
mod conditions;
mod pipeline;

use std::hash::RandomState;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::{Cancel, TableId};
use photondb_catalog::Principal;
use photondb_datum::Datum;
use photondb_exec::{FeedStream, NeededColumns, StatementCaller, StatementTables};
use photondb_server::protocol::FeedRow;
use photondb_sql_exec::{PreparedQuery, Row};
use photondb_sql_plan::{Action, BoundStatement, OutputColumn, Plan, Syntax, Table, bind};
use photondb_sql_schema::check_complete;
use photondb_sql_tables::{Coverage, TableChanges};
use photondb_sql_value::budget::{Reservation, measure};
use photondb_sql_value::{Entity, Environment, Error, Reason, Result, SqlState, Type, Value};

use self::binding::{Binding, Bindings};
use self::conditions::conditions;
use self::pipeline::{Pipeline, last_rows};
use super::descriptions::Tolerance;
use super::environment::StatementEnvironment;
use super::execution::Runner;
use super::names::{Names, Sampling};
use super::plans::may_depend_on_columns;
use super::{Host, RowStream};
use crate::errors::from_reql;
use crate::limits::Allowance;
use crate::request::{SessionFacts, row_bytes};
use crate::statement::Statement;
use crate::text::ObjectWriter;

/// Size of JSON after which a batch takes no further row, in bytes.
const BATCH_BYTES_MAX: usize = 256 << 10;

/// What a client subscribes to.
pub(crate) struct SubscriptionRequest {
    pub(crate) principal: Principal,
    pub(crate) cancel: Cancel,
    pub(crate) facts: SessionFacts,
    /// It has its literals in its syntax tree.
    pub(crate) query: Statement,
    pub(crate) last_rows: Option<u64>,
    pub(crate) includes_flushes: bool,
    /// Whether the client is told the columns at the start, and may find its rows by all of their values.
    pub(crate) has_fixed_columns: bool,
}

/// A query that can be subscribed to.
struct BoundQuery {
    plan: Plan,
    parameter_types: Vec<Type>,
    columns: Vec<OutputColumn>,
    has_wildcard: bool,
}

/// Converts changed documents to the rows of a query. It keeps no snapshot.
pub(crate) struct Subscription {
    host: Arc<Host>,
    caller: StatementCaller,
    facts: SessionFacts,
    parameters: Arc<[Value]>,
    parameter_types: Vec<Type>,
    query: Statement,
    /// The table and the writer of the initial rows.
    table: Arc<Table>,
    pub(crate) writer: Arc<ObjectWriter>,
    bindings: Mutex<Bindings>,
}

/// The rows before the first change.
pub(crate) struct InitialRows {
    stream: Box<RowStream>,
    environment: Arc<StatementEnvironment>,
    next: Option<Row>,
}

/// A row before and after a change, as JSON objects. They differ.
pub(crate) struct RowChange {
    pub(crate) old: Option<String>,
    pub(crate) new: Option<String>,
}

impl Subscription {
    /// Opens a subscription. `parameters` reads their values once their types are known.
    pub(crate) fn open<E: From<Error>>(
        host: Arc<Host>,
        request: SubscriptionRequest,
        parameters: impl FnOnce(&[Type], &dyn Environment) -> Result<Vec<Value>, E>,
    ) -> Result<(Self, InitialRows, Box<dyn FeedStream>), E> {
        let SubscriptionRequest {
            principal,
            cancel,
            facts,
            query,
            last_rows: count,
            includes_flushes,
            has_fixed_columns,
        } = request;
        let caller = host.executor.statement_caller(principal, cancel, None);
        let runner = Runner { host: &host, caller: &caller, facts: &facts, overlay: None, locks: None };
        let resources = runner.new_resources();
        let names = &resources.environment.names;
        let tables = resources.tables.as_ref();
        let mut allowance = Allowance::new(&caller);
        let (BoundQuery { plan, parameter_types, columns, has_wildcard }, _) =
            Allowance::new(&caller).spend(|| measure(|| bind_query(&query, names))).map_err(from_reql)??;
        let parameters: Arc<[Value]> = allowance
            .spend(|| parameters(&parameter_types, resources.environment.as_ref()))
            .map_err(from_reql)??
            .into();
        let (pipeline, bytes) =
            allowance.spend(|| measure(|| Pipeline::new(&plan, tables))).map_err(from_reql)??;
        let mut memory = Reservation::new(&allowance.memory);
        memory.grow(bytes + row_bytes(&parameters))?;
        let needed = match (has_wildcard, has_fixed_columns) {
            (false, _) => NeededColumns::Named(pipeline.column_names()),
            (true, false) => NeededColumns::Named(Vec::new()),
            (true, true) => NeededColumns::All,
        };
        let subscribe = || {
            let conditions = conditions(&plan, tables, &runner.context(&resources, Arc::clone(&parameters)))?;
            tables.subscribe(&pipeline.table, &pipeline.fields, &conditions, needed, includes_flushes)
        };
        let TableChanges { feed, decoder, before } = allowance.spend(subscribe).map_err(from_reql)??;
        let plan = match count {
            None => plan,
            Some(0) => Plan::Values(plan.columns(), Vec::new()),
            Some(count) => last_rows(plan, count)?,
        };
        let initial = InitialRows::open(runner, before, &query, plan, Arc::clone(&parameters))?;
        let writer = Arc::new(ObjectWriter::new(&columns));
        let table = Arc::clone(&pipeline.table);
        let columns = declared_columns(names, &table);
        let binding = Binding { columns, decoder, pipeline, writer: Arc::clone(&writer), _memory: memory };
        let bindings = Mutex::new(Bindings {
            current: Arc::new(binding),
            former: None,
            catalog_version: names.state.version(),
        });
        Ok((
            Self { host, caller, facts, parameters, parameter_types, query, table, writer, bindings },
            initial,
            feed,
        ))
    }

    /// Binds the query again if the table has other columns now. Fails if it names one that is gone.
    fn bindings(&self, runner: Runner<'_>) -> Result<Bindings> {
        let id = TableId(self.table.id);
        let descriptions = &self.host.descriptions;
        // A follower loads the metadata that the changes so far depend on.
        drop(descriptions.sources.shards.snapshot(id));
        let state = descriptions.catalog.state();
        let mut bindings = self.bindings.lock().clone();
        if bindings.catalog_version == state.version() {
            return Ok(bindings);
        }
        if state.table_by_id(id).is_some_and(|table| !bindings.current.holds_for(table)) {
            let binding = Arc::new(self.bind_again(runner)?);
            bindings.former = Some(std::mem::replace(&mut bindings.current, binding));
        }
        bindings.catalog_version = state.version();
        *self.bindings.lock() = bindings.clone();
        Ok(bindings)
    }

    fn bind_again(&self, runner: Runner<'_>) -> Result<Binding> {
        let resources = runner.new_resources();
        let names = &resources.environment.names;
        let tables = resources.tables.as_ref();
        let mut allowance = Allowance::new(&self.caller);
        let bind = || {
            let BoundQuery { plan, parameter_types, columns, .. } = bind_query(&self.query, names)?;
            Ok::<_, Error>((Pipeline::new(&plan, tables)?, parameter_types, columns))
        };
        let is_outdated =
            |error: &Error| may_depend_on_columns(error) || error.state() == SqlState::UNDEFINED_TABLE;
        // The feed also ends then, but changes from before its end can arrive here first.
        let ((pipeline, types, columns), bytes) = allowance
            .spend(|| measure(bind))
            .map_err(from_reql)?
            .map_err(|error| if is_outdated(&error) { table_changed() } else { error })?;
        if pipeline.table.id != self.table.id || types != self.parameter_types {
            return Err(table_changed());
        }
        let mut memory = Reservation::new(&allowance.memory);
        memory.grow(bytes + row_bytes(&self.parameters))?;
        Ok(Binding {
            columns: declared_columns(names, &pipeline.table),
            decoder: tables.row_decoder(&pipeline.table, &pipeline.fields)?,
            pipeline,
            writer: Arc::new(ObjectWriter::new(&columns)),
            _memory: memory,
        })
    }

    pub(crate) fn caller(&self) -> &StatementCaller {
        &self.caller
    }

    pub(crate) fn table(&self) -> &Table {
        &self.table
    }

    /// Whether the sizes of flushed files reveal nothing about rows that are hidden from the subscriber.
    pub(crate) fn may_see_file_sizes(&self) -> bool {
        self.caller.restricted_limits().is_none() || self.table().is_per_user()
    }

    /// Fails unless the caller of `EXECUTE AS` would still get the same rows. The feed only follows the rights of the
    /// principal with which it was opened.
    pub(crate) fn check_acting(&self, caller: &Principal, user: &str) -> Result<()> {
        self.host.check_still_acting(caller, user, &self.caller, self.table())
    }

    /// Fails if the right to read has ended. The feed would only report that after the initial rows.
    pub(crate) fn check_readable(&self) -> Result<()> {
        self.host.check_still_readable(self.caller.principal(), &self.caller, self.table())
    }

    /// Converts the first rows of the feed, at least one. Returns their number, and the changes of the result.
    pub(crate) fn convert(&self, rows: &[FeedRow]) -> Result<(usize, Vec<RowChange>)> {
        let runner =
            Runner { host: &self.host, caller: &self.caller, facts: &self.facts, overlay: None, locks: None };
        let Bindings { current, former, .. } = self.bindings(runner)?;
        let mut resources = runner.new_resources();
        let context = runner.context(&resources, Arc::clone(&self.parameters));
        let former = former.as_ref().map(|binding| (binding, binding.pipeline.start(&context)));
        let current = (&current, current.pipeline.start(&context));
        let environment = context.environment.as_ref();
        let sides = |change: &Datum| {
            let [old, new] = ["old_val", "new_val"].map(|side| change.get(side).filter(|it| !it.is_null()));
            let latest = new.as_ref().or(old.as_ref());
            let is_former =
                |former: &&(&Arc<Binding>, _)| latest.is_some_and(|it| former.0.is_for(it, current.0));
            let (binding, pipeline) = former.as_ref().filter(is_former).unwrap_or(&current);
            let side = |document: Option<Datum>| {
                let Some(document) = document else { return Ok(None) };
                let row = pipeline.apply(binding.decoder.row(&document)?)?;
                row.map(|row| binding.writer.text(&row, environment)).transpose()
            };
            Ok::<_, Error>((side(old)?, side(new)?))
        };
        let convert = || {
            let mut changes = Vec::new();
            let mut bytes = 0;
            for (count, row) in rows.iter().enumerate() {
                if bytes >= BATCH_BYTES_MAX {
                    return Ok((count, changes));
                }
                environment.check_cancelled()?;
                let (old, new) = sides(row.datum())?;
                bytes += old.iter().chain(&new).map(String::len).sum::<usize>();
                changes.extend((old != new).then_some(RowChange { old, new }));
            }
            Ok((rows.len(), changes))
        };
        resources.allowance.spend(convert).map_err(from_reql)?
    }
}

/// The error that ends a subscription whose query no longer fits its table.
pub(crate) fn table_changed() -> Error {
    let message = "the table was altered or dropped, or the rules for reading it have changed, or rows that they depend on";
    Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
        .with_hint("Subscribe again.")
        .because(Reason::Dropped(Entity::Table))
}

fn declared_columns(names: &Names, table: &Table) -> Vec<photondb_table::Column> {
    let stored = names.state.table_by_id(TableId(table.id));
    stored.map(|stored| stored.declarations().columns.clone()).unwrap_or_default()
}

fn bind_query(query: &Statement, names: &Names) -> Result<BoundQuery> {
    let refusal = || Error::unsupported("subscribing to anything but SUBSCRIBE TO or a SELECT without locks");
    let Syntax::Data(tree) = query.syntax() else { return Err(refusal()) };
    // Inferred columns do not follow later documents, so the sample must be current.
    let mut lookup = names.lookup(Sampling::Committed(Tolerance::NONE, Coverage::AffordableNames));
    let mut bound = bind(tree, &lookup, &[]);
    if bound.as_ref().map_or_else(may_depend_on_columns, |bound| bound.needs_all_fields) {
        lookup = names.lookup(Sampling::EXACT);
        bound = bind(tree, &lookup, &[]);
    }
    let BoundStatement {
        action: Action::Query(plan), parameters, columns: Some(columns), has_wildcard, ..
    } = bound?
    else {
        return Err(refusal());
    };
    for used in lookup.used.take() {
        names.check_readable(&used.stored)?;
        names.check_row_security(&used.table)?;
        check_complete(&names.state, names.descriptions.sources.shards.as_ref(), &used.stored)?;
    }
    Ok(BoundQuery { plan, parameter_types: parameters, columns, has_wildcard })
}

impl InitialRows {
    fn open(
        runner: Runner<'_>,
        tables: StatementTables,
        query: &Statement,
        plan: Plan,
        parameters: Arc<[Value]>,
    ) -> Result<Self> {
        let mut resources = runner.resources(tables, RandomState::new());
        let context = runner.context(&resources, parameters);
        let prepare = || measure(|| PreparedQuery::new(plan, resources.tables.as_ref()));
        let (prepared, _) = resources.allowance.spend(prepare).map_err(from_reql)??;
        let rows = resources.allowance.spend(|| prepared.run(&context)).map_err(from_reql)??;
        let environment = Arc::clone(&resources.environment);
        let mut stream = RowStream::new(resources, query, Arc::default());
        stream.query = Some(rows);
        Ok(Self { stream, environment, next: None })
    }

    /// The next rows as JSON objects, and the rest if there is any.
    pub(crate) fn next_batch(
        mut self,
        writer: &ObjectWriter,
        rows_max: usize,
    ) -> Result<(Vec<String>, Option<Self>)> {
        let mut rows = Vec::new();
        let mut bytes = 0;
        while let Some(row) = self.next.take().map_or_else(|| self.stream.next_row(), |row| Ok(Some(row)))? {
            if rows.len() == rows_max || bytes >= BATCH_BYTES_MAX {
                return Ok((rows, Some(Self { next: Some(row), ..self })));
            }
            let text = self.stream.spend(|| writer.text(&row, self.environment.as_ref()))?;
            bytes += text.len();
            rows.push(text);
        }
        Ok((rows, None))
    }
}
