//! Running `CREATE`, `ALTER`, `DROP` and the other statements that change the catalog.

use std::cell::RefCell;
use std::hash::RandomState;
use std::sync::Arc;

use photondb_base::{Cancel, DatabaseId, TableId};
use photondb_catalog::{Catalog, Principal, State, Table as StoredTable};
use photondb_datum::Datum;
use photondb_exec::{Outcome, Request, StatementTables};
use photondb_reql::{Ast, GlobalOptions, Reason, ReqlError, StartQuery};
use photondb_sql_exec::{PreparedExpressions, PreparedQuery};
use photondb_sql_plan::{
    Action, BoundStatement, Column, Command, Expr, ObjectName, Routine, Schema, Syntax, Table, TableLockMode,
    TableName,
};
use photondb_sql_schema::{
    Host, OpenWork, RowFunction, define, discard_temporary_tables, drop_committed_tables, needs_sample,
    refresh,
};
use photondb_sql_tables::Coverage;
use photondb_sql_value::budget::{self, measure, unmeasured};
use photondb_sql_value::{Environment, Error, Result, Value};
use photondb_table::{Acknowledgement, Durability, Shards};

use super::Served;
use super::execution::{Resources, Runner, is_about_rows};
use super::locks::Lock;
use super::names::Sampling;
use super::routines::Writes;
use super::transaction::Enclosing;
use super::truncation::Truncation;
use crate::errors::{conflict, is_too_large, require_worker};
use crate::limits::memory_of;
use crate::reply::Notice;
use crate::request::Response;
use crate::settings::{DISABLED_TRIGGERS, parse_oids};
use crate::statement::Statement;

pub(super) struct Definer<'a> {
    runner: Runner<'a>,
    enclosing: Option<&'a Enclosing<'a>>,
    pub(super) resources: Resources,
    notices: RefCell<Vec<Notice>>,
}

impl<'a> Definer<'a> {
    pub(super) fn new(runner: Runner<'a>, enclosing: Option<&'a Enclosing<'a>>) -> Self {
        let resources = runner.new_resources();
        resources.environment.allow_routines(&resources.handle, Writes::Refused);
        Self { runner, enclosing, resources, notices: RefCell::default() }
    }

    pub(super) fn into_notices(self) -> Vec<Notice> {
        self.notices.take()
    }
}

/// Lets the plans and the values that a definition computes count towards the memory limit of its statement.
fn within_limits<T>(runner: Runner<'_>, work: impl FnOnce() -> T) -> T {
    // A definition chooses where it can be cancelled, because some of its steps must not stop halfway.
    let never_cancelled = Cancel::default();
    runner.caller.cancel().scope(|| budget::scope(&memory_of(runner.caller), &never_cancelled, None, work))
}

pub(super) fn run(
    runner: Runner<'_>,
    enclosing: Option<&Enclosing<'_>>,
    statement: &Statement,
    acknowledgement: &mut Acknowledgement,
) -> Result<Served> {
    require_worker()?;
    runner.check_may_define()?;
    let definer = Definer::new(runner, enclosing);
    let tag = within_limits(runner, || match statement.syntax() {
        Syntax::Definition(tree) => define(&definer, tree),
        Syntax::Command(Command::Refresh(view)) => {
            refresh(&definer, view).map(|()| "REFRESH MATERIALIZED VIEW".to_owned())
        }
        Syntax::Command(Command::Object(object)) => photondb_sql_schema::define_object(&definer, object),
        Syntax::Command(Command::Routine(routine)) => photondb_sql_schema::define_routine(&definer, routine),
        Syntax::Command(Command::DiscardTemporary) => {
            discard_temporary_tables(&definer).map(|()| "DISCARD TEMP".to_owned())
        }
        _ => Err(Error::internal("this statement is no definition")),
    });
    *acknowledgement = Acknowledgement::of(runner.host.descriptions.position(), Durability::Hard);
    let mut response = Response { text: tag?, ..Response::default() };
    definer.resources.environment.report_changes(&mut response);
    response.notices.extend(definer.into_notices());
    Ok((response, None))
}

/// Gives a transaction its own copy of a table, with the documents that it has `loaded` so far.
pub(super) fn replace_for_load(
    runner: Runner<'_>,
    enclosing: &Enclosing<'_>,
    table: TableId,
    loaded: &Arc<[Datum]>,
) -> Result<Served> {
    let definer = Definer::new(runner, Some(enclosing));
    within_limits(runner, || photondb_sql_schema::replace_for_load(&definer, table, loaded))?;
    Ok((Response::default(), None))
}

/// Drops the tables that have `ON COMMIT DROP`.
pub(super) fn drop_committed(runner: Runner<'_>) -> Result<Served> {
    require_worker()?;
    drop_committed_tables(&Definer::new(runner, None))?;
    Ok((Response::default(), None))
}

/// A definition sees the effects of its own earlier steps.
impl Schema for Definer<'_> {
    fn table_in_database(&self, database: &str, name: &str) -> Result<Option<Arc<Table>>> {
        self.table(Some(&format!("{database}.public")), name)
    }

    fn enumeration(
        &self,
        schema: Option<&str>,
        name: &str,
    ) -> Option<(String, Arc<photondb_sql_plan::Enumeration>)> {
        self.runner.names().lookup(Sampling::EXACT).enumeration(schema, name)
    }

    fn enumeration_with_oid(&self, oid: u32) -> Option<Arc<photondb_sql_plan::Enumeration>> {
        self.runner.names().lookup(Sampling::EXACT).enumeration_with_oid(oid)
    }

    fn routines(&self, home: Option<&str>, name: &TableName) -> Vec<Arc<Routine>> {
        self.runner.names().routines(home, name)
    }

    fn row_type(&self, table: &ObjectName) -> Option<Arc<Table>> {
        self.runner.names().row_type(table)
    }

    fn table(&self, schema: Option<&str>, name: &str) -> Result<Option<Arc<Table>>> {
        let names = self.runner.names();
        let found = names.lookup(Sampling::EXACT).table(schema, name)?;
        let stored = found.as_ref().and_then(|table| names.state.table_by_id(TableId(table.id)));
        match self.enclosing.zip(stored.filter(|stored| needs_sample(stored))) {
            Some((enclosing, stored)) if enclosing.fork().has_written(stored.id) => unmeasured(|| {
                enclosing.read(|handle| {
                    names.lookup(Sampling::Own(&handle, Coverage::Complete)).table(schema, name)
                })
            }),
            _ => Ok(found),
        }
    }
}

impl Host for Definer<'_> {
    fn catalog(&self) -> &Catalog {
        self.runner.caller.catalog()
    }

    fn state(&self) -> Arc<State> {
        self.runner.state()
    }

    fn shards(&self) -> &dyn Shards {
        self.runner.caller.shards()
    }

    fn principal(&self) -> &Principal {
        self.runner.caller.principal()
    }

    fn database(&self) -> String {
        self.runner.facts.database.to_string()
    }

    fn temporary_schema(&self) -> Option<&str> {
        self.runner.facts.temporary_schema.as_deref()
    }

    fn search_path(&self) -> Vec<String> {
        self.resources.environment.names.search_path().map(str::to_owned).collect()
    }

    fn schema(&self) -> &dyn Schema {
        self
    }

    fn environment(&self) -> &dyn Environment {
        self.resources.environment.as_ref()
    }

    fn run_reql(&self, ast: Ast) -> Result<Datum, ReqlError> {
        let Runner { host, caller, .. } = self.runner;
        let mut query = Box::new(StartQuery { ast, optargs: GlobalOptions::new(), explain: false });
        // The statement has its own time limit.
        query.set_option(photondb_exec::QUERY_TIMEOUT, Datum::Number(0.0));
        let request = Request {
            query,
            principal: caller.principal().clone(),
            cancel: caller.cancel().clone(),
            memory: Arc::clone(caller.memory()),
        };
        match host.executor.run(request).map_err(|failure| failure.error)?.outcome {
            Outcome::Atom(value) => Ok(value),
            Outcome::Stream(_) | Outcome::Feed(_) => {
                Err(ReqlError::internal("The query of a definition has returned a stream."))
            }
        }
    }

    fn run_query(
        &self,
        query: BoundStatement,
        visit: &mut dyn FnMut(Vec<Value>) -> Result<()>,
    ) -> Result<()> {
        let Action::Query(plan) = query.action else {
            return Err(Error::unsupported("a write within a definition"));
        };
        if !query.parameters.is_empty() {
            return Err(Error::unsupported("a parameter in a definition"));
        }
        query
            .tables
            .iter()
            .try_for_each(|table| self.resources.environment.names.check_row_security(table))?;
        let state = self.state();
        let tables: Vec<_> =
            query.tables.iter().filter_map(|table| state.table_by_id(TableId(table.id))).collect();
        tables.iter().try_for_each(|table| self.runner.check_complete(table))?;
        let run = |handle: StatementTables| {
            let resources = self.runner.resources(handle, RandomState::new());
            resources.environment.allow_routines(&resources.handle, Writes::Refused);
            let (prepared, _) = measure(|| PreparedQuery::new(plan, resources.tables.as_ref()))?;
            let mut rows = prepared.run(&self.runner.context(&resources, Arc::default()))?;
            while let Some(batch) = rows.next_batch()? {
                batch.into_iter().try_for_each(&mut *visit)?;
            }
            Ok(())
        };
        match self.enclosing {
            Some(enclosing) => enclosing.read(run),
            None => run(self.runner.caller.tables()),
        }
    }

    fn open_work(&self) -> Option<&dyn OpenWork> {
        Some(self.enclosing?)
    }

    fn lock(&self, table: TableId, mode: TableLockMode) -> Result<()> {
        self.runner.locks.map_or(Ok(()), |locks| locks.take(Lock::table(table, mode)))
    }

    fn wait_for_writers(&self, table: TableId) -> Result<()> {
        let lock = Lock::table(table, TableLockMode::Share);
        self.runner.locks.map_or(Ok(()), |locks| locks.take(lock).map(|()| locks.held().release(lock)))
    }

    fn lock_name(&self, database: Option<DatabaseId>, name: &str) -> Result<()> {
        self.runner.locks.map_or(Ok(()), |locks| locks.take_name(database, name))
    }

    fn switch_triggers(&self, oid: u32, are_enabled: bool) -> Result<()> {
        let source: &dyn photondb_sql_catalog::Source = self.resources.environment.as_ref();
        let mut disabled = parse_oids(&source.setting(DISABLED_TRIGGERS).unwrap_or_default());
        if are_enabled {
            disabled.remove(&oid);
        } else {
            disabled.insert(oid);
        }

        let list: Vec<_> = disabled.iter().map(u32::to_string).collect();
        source.set(DISABLED_TRIGGERS, Some(&list.join(",")), false).map(drop)
    }

    fn delete_rows(&self, tables: &[Arc<StoredTable>]) -> Result<bool> {
        let version = self.catalog().state().version();
        let truncation = Truncation { tables: tables.to_vec(), rows: None };
        let deleted = match self.enclosing {
            Some(enclosing) => enclosing.truncate(&truncation),
            None => truncation.commit(self.runner),
        };
        match deleted {
            Err(error) if is_too_large(&error) || is_about_rows(&error) => Ok(false),
            Err(error) if self.needs_replacement(tables, &error) => Ok(false),
            // The definition then begins again.
            Err(error) if self.runner.may_follow_definition(&error, version) => Err(conflict()),
            result => result.map(|()| true),
        }
    }

    fn row_function(&self, expression: &Expr, columns: &[Column]) -> Result<RowFunction<'_>> {
        let tables = self.resources.tables.as_ref();
        let (prepared, _) = measure(|| PreparedExpressions::new(vec![expression.clone()], columns, tables))?;
        // The default of a new column may draw from a sequence.
        self.resources.environment.sequences.lock().effects.changes_sequences = true;
        let evaluator = prepared.start(&self.runner.context(&self.resources, Arc::default()));
        Ok(Box::new(move |row| evaluator.evaluate(0, row)))
    }

    fn check_body(&self, routine: &Routine) -> Result<()> {
        self.resources.environment.check_routine(routine)
    }

    fn check_condition(&self, table: &Table, condition: &str) -> Result<()> {
        self.resources.environment.check_trigger_condition(table, condition)
    }

    fn setting(&self, name: &str) -> Result<String> {
        photondb_sql_catalog::Source::setting(self.resources.environment.as_ref(), name)
    }

    fn notice(&self, message: String) {
        self.notices.borrow_mut().push(Notice::plain(message));
    }
}

impl Definer<'_> {
    /// Whether tables can only be emptied by replacing them, because the disk is full or some of their cold files are lost.
    fn needs_replacement(&self, tables: &[Arc<StoredTable>], error: &Error) -> bool {
        if self.enclosing.is_some() || tables.iter().any(|table| table.declarations().is_per_user()) {
            return false;
        }
        let has_lost_files = |table: &Arc<StoredTable>| {
            let database = self.runner.host.descriptions.database();
            database.is_ok_and(|database| {
                database.cold.has_lost_files(table, self.runner.caller.cancel()).unwrap_or(false)
            })
        };
        match error.reason() {
            Reason::DiskFull => true,
            Reason::Io => tables.iter().any(has_lost_files),
            _ => false,
        }
    }
}
