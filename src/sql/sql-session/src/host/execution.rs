//! Running one query or write.

use std::hash::RandomState;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use backon::{BackoffBuilder, ExponentialBuilder};
use photondb_catalog::{State, Table};
use photondb_exec::{StatementCaller, StatementTables, StatementTransaction, has_written};
use photondb_sql_exec::{Context, Row};
use photondb_sql_plan::{LockWait, Stability};
use photondb_sql_schema::check_complete;
use photondb_sql_tables::{Tables, Visibility, access_error};
use photondb_sql_value::{
    Environment, Error, Kind, Reason, Result, SqlState, Type, Value, budget, parse_text,
};
use photondb_table::{Acknowledgement, Transaction, Triggers, observe_identities};

use super::copy::copy_rows;
use super::environment::StatementEnvironment;
use super::locks::{Obstacle, RequestLocks, ValidatedWriter};
use super::names::{Names, Sampling};
use super::plans::{Operation, Plan, Planner};
use super::replay::Conditions;
use super::routines::{StatementTriggers, Writes};
use super::sequences::SequenceLog;
use super::stream::RowStream;
use super::transaction::Overlay;
use super::{Host, RowAccess, Served};
use crate::errors::{denied_to_restricted, from_reql, require_worker};
use crate::limits::Allowance;
use crate::request::{Description, Execution, Output, Response, SessionFacts};
use crate::statement::{Statement, Template};

/// Maximum number of times that a statement begins again, because its tables were replaced.
pub(super) const REPLANS_MAX: usize = 8;
/// The same for values that do not fit their inferred columns. Some fit no type that the statement can use.
const MISFIT_REPLANS_MAX: usize = 3;
/// A table is closed just before the catalog shows the one that replaces it. A statement waits this long for that.
const PUBLICATION_WAIT_MAX: Duration = Duration::from_secs(1);
const PUBLICATION_POLL: Duration = Duration::from_millis(1);
/// The pauses before a query looks for its partitions again.
const REROUTE_PAUSES: ExponentialBuilder =
    ExponentialBuilder::new().with_min_delay(Duration::from_millis(5)).with_max_times(REPLANS_MAX);

/// Runs the statements of one request.
#[derive(Clone, Copy)]
pub(super) struct Runner<'a> {
    pub(super) host: &'a Host,
    pub(super) caller: &'a StatementCaller,
    pub(super) facts: &'a SessionFacts,
    pub(super) overlay: Option<&'a Arc<Overlay>>,
    /// Absent for restricted users, and for queries outside of transactions.
    pub(super) locks: Option<&'a Arc<RequestLocks>>,
}

/// What one run of a statement works with.
pub(super) struct Resources {
    pub(super) environment: Arc<StatementEnvironment>,
    pub(super) handle: StatementTables,
    pub(super) tables: Arc<Tables>,
    pub(super) allowance: Allowance,
    /// Who can see the table of a `COPY`.
    pub(super) visibility: Visibility,
}

impl Drop for Resources {
    fn drop(&mut self) {
        let names = &self.environment.names;
        for (table, misfit) in self.tables.misfits() {
            names.descriptions.note_misfit(table, names.restricted_user(), misfit);
        }
    }
}

/// The number of changed rows, the rows that are computed already, and the query for the further ones.
type Outcome = (u64, Vec<Row>, Option<photondb_sql_exec::Rows>);

/// A plan with the values of its parameters.
pub(super) struct ReadyPlan {
    pub(super) plan: Arc<Plan>,
    pub(super) parameters: Arc<[Value]>,
}

impl Runner<'_> {
    /// The newest catalog, as the statement's transaction sees it.
    pub(super) fn state(self) -> Arc<State> {
        self.caller.catalog().state()
    }

    pub(super) fn names(self) -> Names {
        let descriptions = Arc::clone(&self.host.descriptions);
        Names {
            state: self.state(),
            overlay: self.overlay.cloned(),
            descriptions,
            caller: self.caller.clone(),
            facts: self.facts.clone(),
            is_nested: false,
        }
    }

    pub(super) fn resources(self, handle: StatementTables, seed: RandomState) -> Resources {
        self.resources_with(StatementEnvironment::new(self.names(), seed, self.locks), handle)
    }

    pub(super) fn resources_with(
        self,
        environment: Arc<StatementEnvironment>,
        handle: StatementTables,
    ) -> Resources {
        let catalogs = Arc::clone(&environment);
        let tables =
            Arc::new(Tables::new(handle.clone(), Box::new(move |table| catalogs.system_rows(table))));
        let allowance = Allowance::new(self.caller);
        Resources { environment, handle, tables, allowance, visibility: Visibility::Shared }
    }

    /// The resources for a run within a transaction.
    pub(super) fn resources_in(
        self,
        attempt: &StatementTransaction,
        handle: StatementTables,
        conditions: &Conditions,
    ) -> Resources {
        let resources = self.resources(handle, conditions.seed.clone());
        let mut sequences = resources.environment.sequences.lock();
        sequences.transaction = Arc::downgrade(attempt.fork());
        sequences.log.clone_from(&conditions.sequences);
        drop(sequences);
        self.lock_rows_on(&resources, Arc::downgrade(attempt.fork()));
        resources
    }

    /// Lets `FOR UPDATE` lock the rows of a fork.
    pub(super) fn lock_rows_on(self, resources: &Resources, fork: Weak<Transaction>) {
        if let Some(locks) = self.locks.map(Arc::downgrade) {
            resources.tables.lock_rows_with(Box::new(move |table, key, strength, wait| {
                match locks.upgrade().zip(fork.upgrade()) {
                    Some((locks, fork)) => locks.take_row(&fork, table, key, strength, wait),
                    None if wait == LockWait::Wait => Ok(true),
                    None => Err(Error::unsupported("SKIP LOCKED or NOWAIT in this place")),
                }
            }));
            return;
        }

        let writer = ValidatedWriter::new(self.host, self.caller);
        let handle = resources.handle.clone();
        let is_restricted = self.caller.restricted_limits().is_some();
        resources.tables.lock_rows_with(Box::new(move |table, key, strength, wait| {
            if is_restricted && wait != LockWait::Wait {
                return Err(denied_to_restricted("SKIP LOCKED or NOWAIT"));
            }
            handle.fork().map_or(Ok(true), |fork| writer.want_row(fork, table, key, strength, wait))
        }));
    }

    /// Fails for a restricted user.
    pub(super) fn check_may_define(self) -> Result<()> {
        if self.caller.restricted_limits().is_none() {
            return Ok(());
        }
        Err(Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            "permission denied: users under row rules can only read and write rows",
        ))
    }

    /// The resources for the newest state, outside a transaction.
    pub(super) fn new_resources(self) -> Resources {
        self.resources(self.caller.tables(), RandomState::new())
    }

    pub(super) fn context(self, resources: &Resources, parameters: Arc<[Value]>) -> Context {
        Context {
            reader: resources.tables.clone(),
            environment: resources.environment.clone(),
            parameters,
            budget: Arc::clone(&resources.allowance.memory),
            spill_directory: self
                .host
                .spill_directory
                .clone()
                .filter(|_| self.caller.restricted_limits().is_none()),
            uses_fast_path: self.facts.settings.uses_fast_path(),
        }
    }

    pub(super) fn describe(
        self,
        statement: &Statement,
        declared: &Arc<[Type]>,
        own_tables: Option<&StatementTables>,
    ) -> Result<Served> {
        let plan = self.plan_with(&self.new_resources(), own_tables, statement, declared)?;
        Ok((Response { description: Some(Arc::clone(&plan.description)), ..Response::default() }, None))
    }

    pub(super) fn plan_with(
        self,
        resources: &Resources,
        own_tables: Option<&StatementTables>,
        statement: &Statement,
        declared: &Arc<[Type]>,
    ) -> Result<Arc<Plan>> {
        let planner = Planner {
            plans: &self.host.plans,
            names: &resources.environment.names,
            statistics: &resources.tables,
            own_tables,
        };
        if resources.environment.names.is_nested {
            return planner.plan(statement, declared);
        }
        // Samples do not count towards the rows of the statement.
        Allowance::new(self.caller).spend(|| planner.plan(statement, declared)).map_err(from_reql)?
    }

    /// Finds a plan that fits what the client expects. With `samples_own`, columns are inferred within the transaction.
    pub(super) fn plan(
        self,
        resources: &Resources,
        execution: &Execution,
        samples_own: bool,
    ) -> Result<ReadyPlan> {
        if execution.statement.template().is_some_and(Template::has_rows) {
            require_worker()?;
        }
        let ready = self
            .shared_plan(resources, execution)
            .map_or_else(|| self.own_plan(resources, execution, samples_own), Ok)?;
        if matches!(ready.plan.operation, Operation::Query(_)) {
            // A query may end before it opens a table.
            ready
                .plan
                .used
                .iter()
                .try_for_each(|used| resources.environment.names.check_readable(&used.stored))?;
        }
        if let Some(locks) = self.locks
            && self.host.locks.may_be_sealed()
        {
            ready.plan.used.iter().try_for_each(|used| locks.pass_seal(used.stored.id))?;
        }
        ready.plan.used.iter().try_for_each(|used| self.check_complete(&used.stored))?;
        resources.check_sees_everything(&ready.plan)?;
        if ready.plan.needs_worker() || !self.facts.settings.uses_fast_path() {
            require_worker()?;
        }
        Ok(ready)
    }

    /// Fails if a statement would read the stored rows of a view or a rollup that lacks some.
    pub(super) fn check_complete(self, table: &Table) -> Result<()> {
        if self.overlay.is_some_and(|overlay| overlay.refreshed.contains(&table.id)) {
            return Ok(());
        }
        check_complete(&self.state(), self.caller.shards(), table)
    }

    fn own_plan(self, resources: &Resources, execution: &Execution, samples_own: bool) -> Result<ReadyPlan> {
        let Execution { statement, inputs } = execution;
        let own_tables = samples_own.then_some(&resources.handle);
        let mut plan = self.plan_with(resources, own_tables, statement, &inputs.declared)?;
        if let Some(expected) = &inputs.expected {
            if expected.parameters != plan.description.parameters {
                plan = self.plan_with(resources, own_tables, statement, &expected.parameters)?;
            }
            expected.check_columns(&plan.description)?;
        }
        if inputs.parameters.len() < plan.description.parameters.len() {
            return Err(Error::new(
                SqlState::UNDEFINED_PARAMETER,
                format!("there is no parameter ${}", inputs.parameters.len() + 1),
            ));
        }
        let parameters =
            resolve_names(&inputs.parameters, &plan.description.parameters, resources.environment.as_ref())?;
        Ok(ReadyPlan { plan, parameters })
    }

    /// The plan that a statement shares with those that have other literals. Errors are left to its own plan.
    fn shared_plan(
        self,
        resources: &Resources,
        Execution { statement, inputs }: &Execution,
    ) -> Option<ReadyPlan> {
        let applies = inputs.expected.is_none()
            && inputs.output == Output::Rows
            && self.facts.settings.uses_fast_path();
        let template = statement.template().filter(|_| applies)?;
        let plan = self.plan_with(resources, None, &template.statement, &template.types).ok();
        let is_simple = |plan: &Plan| match template.has_rows() {
            true => matches!(plan.operation, Operation::Write(_)) && !plan.runs_routines(),
            false => plan.is_short(),
        };
        let plan =
            plan.filter(|plan| is_simple(plan) && !plan.used.is_empty() && !plan.has_inferred_columns())?;
        let convert = |(value, ty): (&Value, &Type)| match value {
            Value::Text(text) => parse_text(text, *ty, resources.environment.as_ref()).ok(),
            number => Some(number.clone()),
        };
        let values = template.values.iter().zip(plan.description.parameters.iter().cycle());
        let parameters = budget::scope(&resources.allowance.memory, self.caller.cancel(), None, || {
            values.map(convert).collect::<Option<_>>()
        })?;
        Some(ReadyPlan { plan, parameters })
    }

    /// Runs a write, or opens a query.
    pub(super) fn start(
        self,
        mut resources: Resources,
        ReadyPlan { plan, parameters }: &ReadyPlan,
        execution: &Execution,
    ) -> Result<Box<RowStream>> {
        let Execution { statement, inputs } = execution;
        if matches!(inputs.output, Output::Plan | Output::TimedPlan)
            && self.caller.restricted_limits().is_some()
        {
            // The order of joins depends on the number of hidden rows.
            return Err(Error::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                "permission denied: users under row rules cannot use EXPLAIN",
            ));
        }
        if inputs.output == Output::Plan {
            return RowStream::new(resources, statement, Arc::new(Description::of_plan()))
                .with_rows(lines(plan.operation.explain()));
        }
        let began = (inputs.output == Output::TimedPlan).then(Instant::now);
        if plan.runs_routines() {
            let may_write = resources.handle.is_in_transaction()
                && execution.may_write()
                && !self.facts.settings.is_read_only();
            resources
                .environment
                .allow_routines(&resources.handle, if may_write { Writes::Allowed } else { Writes::Refused });
        }
        let mut operation = self.operation(&resources, plan, parameters, execution)?;
        let Resources { allowance, environment, .. } = &mut resources;
        let (count, rows, query) = allowance.spend(&mut operation).map_err(from_reql)??;
        let access = RowAccess::encode(&environment.names, plan)?;
        let mut stream =
            RowStream::new(resources, statement, Arc::clone(&plan.description)).with_rows(rows)?;
        stream.changed_rows = count;
        stream.query = query;
        stream.access = access;
        stream.plan_memory.clone_from(&plan.memory);
        stream.first_table = plan.used.first().map(|used| used.stored.id);
        // Only the first batch waits for locks, and for the log, which must have the changes of sequences by then.
        if inputs.output == Output::HeldRows && stream.is_in_transaction()
            || statement.effects().changes_sequences
            || statement.effects().needs_transaction()
            || plan.nests_writes()
        {
            stream.materialize()?;
        }
        let Some(began) = began else { return Ok(stream) };
        let mut explanation = plan.operation.explain();
        explanation.push(format!("Rows: {}", stream.skip_all()?.max(count)));
        explanation.push(format!("Peak Memory: {} kB", self.caller.memory().peak_bytes() >> 10));
        explanation.push(format!("Execution Time: {:.3} ms", began.elapsed().as_secs_f64() * 1000.0));
        stream.description = Arc::new(Description::of_plan());
        stream.with_rows(lines(explanation))
    }

    /// Prepares to run a write, or to open a query.
    pub(super) fn operation<'r>(
        self,
        resources: &Resources,
        plan: &'r Plan,
        parameters: &Arc<[Value]>,
        Execution { statement, inputs }: &'r Execution,
    ) -> Result<impl FnMut() -> Result<Outcome> + use<'r>> {
        let context = self.context(resources, Arc::clone(parameters));
        let (environment, handle) = (Arc::clone(&resources.environment), resources.handle.clone());
        let (tables, visibility) = (Arc::clone(&resources.tables), resources.visibility.clone());
        let write = statement.effects().write.or((!inputs.rows.is_empty()).then_some("COPY"));
        environment.sequences.lock().effects = crate::statement::Effects { write, ..statement.effects() };
        plan.take_moment(&handle)?;
        if plan.runs_routines() {
            // The statement must not see what its functions write, and their limits belong to this thread.
            plan.used
                .iter()
                .take(1)
                .try_for_each(|used| handle.take_snapshot(used.stored.id))
                .map_err(access_error)?;
            tables.read_serially();
        }
        if plan.routines == Some(Stability::Volatile) {
            tables.write_singly();
        }

        let triggers = plan
            .fires_triggers
            .then(|| StatementTriggers::new(&environment, context.clone(), &plan.operation));
        if let Some(triggers) = &triggers {
            handle.fire_with(Arc::downgrade(triggers) as Weak<dyn Triggers>);
        }
        // Parameters that the client has not sent are the literals of a template.
        let has_literals = inputs.parameters.is_empty() && !parameters.is_empty();
        let rows = statement.template().filter(|template| has_literals && template.has_rows());
        let row_width = rows.map(|template| template.types.len());
        Ok(move || {
            let run = || match &plan.operation {
                Operation::Query(query) => query.run(&context).map(|rows| (0, Vec::new(), Some(rows))),
                Operation::Write(write) => {
                    let written = match row_width {
                        Some(width) => write.run_for_rows(&tables, &context, width)?,
                        None => write.run(&tables, &context)?,
                    };
                    Ok((written.count, written.rows, None))
                }
                Operation::Steps(steps) => {
                    let written = super::steps::run(plan, steps, &handle, &tables, context.clone())?;
                    triggers.iter().try_for_each(|triggers| triggers.finish_statement())?;
                    Ok((written.count, written.rows, None))
                }
                Operation::Copy(table, fields) => {
                    let schema = environment.names.lookup(Sampling::QUERIES);
                    copy_rows(&tables, &context, &schema, table, fields, &inputs.rows, &visibility)
                        .map(|count| (count, Vec::new(), None))
                }
            };
            let (result, drawn) = observe_identities(run);
            let result =
                result.map_err(|error| triggers.as_ref().and_then(|it| it.take_error()).unwrap_or(error))?;
            environment.sequences.lock().add_drawn(&environment.names, drawn).map(|()| result)
        })
    }

    /// Runs a statement that is its own transaction.
    pub(super) fn execute_alone(
        self,
        execution: &Execution,
        acknowledgement: &mut Acknowledgement,
    ) -> Result<Served> {
        let mut replans = 0;
        loop {
            let resources = self.new_resources();
            let version = resources.environment.names.state.version();
            let corrections = self.host.descriptions.corrections();
            let result = self.attempt_alone(resources, execution, acknowledgement);
            let is_corrected = self.host.descriptions.corrections() != corrections
                && !execution.statement.effects().changes_sequences;
            let is_outdated = || match &result {
                Ok(_) => false,
                // It has met a value that the sample had missed, and that its columns may hold now.
                Err(error) if is_corrected && error.state() == SqlState::DATATYPE_MISMATCH => {
                    replans < MISFIT_REPLANS_MAX
                }
                // A query has lost its snapshot of a partition, because the table has moved or a server has failed.
                Err(error)
                    if error.reason() == Reason::Conflict
                        && !execution.writes()
                        && require_worker().is_ok() =>
                {
                    std::thread::sleep(REROUTE_PAUSES.build().nth(replans).unwrap_or_default());
                    true
                }
                // `TRUNCATE` and `ALTER TABLE` replace a table by another one.
                Err(error) => self.may_follow_definition(error, version),
            };
            if replans == REPLANS_MAX || has_written(*acknowledgement) || !is_outdated() {
                return result;
            }
            replans += 1;
        }
    }

    /// Whether an error may be caused by a change of the catalog after this version.
    pub(super) fn may_follow_definition(self, error: &Error, version: u64) -> bool {
        let has_changed = || self.state().version() != version;
        if matches!(error.reason(), Reason::Dropped(_)) && require_worker().is_ok() {
            let began = Instant::now();
            while !has_changed() && began.elapsed() < PUBLICATION_WAIT_MAX {
                std::thread::sleep(PUBLICATION_POLL);
            }
        }
        !matches!(
            error.state(),
            SqlState::TRANSACTION_RESOLUTION_UNKNOWN
                | SqlState::STATEMENT_COMPLETION_UNKNOWN
                | SqlState::OUT_OF_MEMORY
                | SqlState::LOCK_NOT_AVAILABLE
                | SqlState::INTERNAL_ERROR
        ) && !is_about_rows(error)
            && !self.caller.cancel().is_cancelled()
            && has_changed()
    }

    fn attempt_alone(
        self,
        resources: Resources,
        execution: &Execution,
        acknowledgement: &mut Acknowledgement,
    ) -> Result<Served> {
        let ready = self.plan(&resources, execution, false)?;
        let needs_fork = execution.may_write() && ready.plan.nests_writes();
        if let Some(locks) = self.locks.filter(|_| needs_fork) {
            return Err(locks.stop(Obstacle::NoTransaction));
        }
        if let Some((locks, table)) =
            self.locks.zip(ready.plan.targets().next()).filter(|_| execution.writes())
        {
            let state = &resources.environment.names.state;
            locks.enter_directly(state, table.id, !self.facts.settings.is_atomic())?;
        }
        // A use of `currval` can be refused after the rows are written.
        let writes_directly = (ready.plan.is_point_write() || !self.facts.settings.is_atomic())
            && !execution.statement.effects().reads_sequences;
        if (!execution.writes() || writes_directly) && !needs_fork {
            let handle = resources.handle.clone();
            let started = self.start(resources, &ready, execution);
            *acknowledgement = handle.acknowledgement();
            return started.and_then(RowStream::first_batch).inspect_err(|_| ready.plan.note_failure());
        }
        let mut transaction = self.caller.begin().map_err(from_reql)?;
        let log = SequenceLog::new(self.caller, execution.statement.effects());
        let committed = transaction.repeat(self.caller, true, |attempt, _| {
            let write = |handle| {
                let resources = self.resources(handle, RandomState::new());
                let environment = Arc::clone(&resources.environment);
                environment.sequences.lock().log.clone_from(&log);
                let served = self.start(resources, &ready, execution)?.first_batch()?;
                environment.notify_after_commit(attempt.fork()).map(|()| served)
            };
            let served = attempt.run(self.caller, None, write).map_err(from_reql)??;
            *acknowledgement = attempt.commit(self.caller).map_err(from_reql)?;
            Ok(served)
        });
        committed.map_err(from_reql)?
    }
}

/// Whether an error reveals something about rows, as a violated constraint does.
pub(super) fn is_about_rows(error: &Error) -> bool {
    ["21", "22", "23", "P0"].iter().any(|class| error.code.code().starts_with(class))
}

/// The function that names the values of a type such as `regclass`.
pub(super) fn output_function(ty: Type) -> Option<&'static str> {
    match ty.kind {
        Kind::Regclass => Some("regclassout"),
        Kind::Regtype => Some("regtypeout"),
        Kind::Regproc => Some("regprocout"),
        Kind::Regprocedure => Some("regprocedureout"),
        Kind::Regnamespace => Some("regnamespaceout"),
        _ => None,
    }
}

/// Looks up the parameters of such types, which arrive as names.
fn resolve_names(
    parameters: &Arc<[Value]>,
    types: &[Type],
    environment: &dyn Environment,
) -> Result<Arc<[Value]>> {
    fn resolve(value: &Value, ty: Type, environment: &dyn Environment) -> Result<Value> {
        match value {
            _ if output_function(ty).is_none() => Ok(value.clone()),
            Value::Text(name) => parse_text(name, ty, environment),
            Value::Array(items) => items
                .iter()
                .map(|item| resolve(item, ty.element(), environment))
                .collect::<Result<_>>()
                .map(Value::Array),
            _ => Ok(value.clone()),
        }
    }
    if types.iter().all(|ty| output_function(*ty).is_none()) {
        return Ok(Arc::clone(parameters));
    }
    parameters.iter().zip(types).map(|(value, ty)| resolve(value, *ty, environment)).collect()
}

fn lines(lines: Vec<String>) -> Vec<Row> {
    lines.iter().map(|line| vec![Value::text(line)]).collect()
}
