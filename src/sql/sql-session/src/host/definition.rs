//! Running `CREATE`, `ALTER`, `DROP` and the other statements that change the catalog.

use std::cell::RefCell;
use std::hash::RandomState;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{Catalog, Principal, Table as StoredTable};
use photondb_datum::Datum;
use photondb_exec::{Outcome, Request, StatementTables};
use photondb_reql::{Ast, GlobalOptions, ReqlError, StartQuery};
use photondb_sql_exec::{PreparedExpressions, PreparedQuery};
use photondb_sql_plan::{Action, BoundStatement, Column, Command, Expr, Schema, Syntax, Table, ast};
use photondb_sql_schema::{Host, RowFunction, check_complete, define, drop_committed_tables, refresh};
use photondb_sql_value::{Environment, Error, Result, SqlState, Value};
use photondb_table::{Acknowledgement, Durability, Shards};

use super::Served;
use super::descriptions::Tolerance;
use super::execution::{Resources, Runner, is_about_rows};
use super::names::Sampling;
use crate::errors::{conflict, from_reql, is_too_large, require_worker};
use crate::reply::Notice;
use crate::request::{Execution, Inputs, Response};
use crate::statement::Statement;

pub(super) struct Definer<'a> {
    runner: Runner<'a>,
    pub(super) resources: Resources,
    notices: RefCell<Vec<Notice>>,
}

impl<'a> Definer<'a> {
    pub(super) fn new(runner: Runner<'a>) -> Self {
        Self { runner, resources: runner.new_resources(), notices: RefCell::default() }
    }

    pub(super) fn into_notices(self) -> Vec<Notice> {
        self.notices.take()
    }
}

pub(super) fn run(
    runner: Runner<'_>,
    statement: &Statement,
    acknowledgement: &mut Acknowledgement,
) -> Result<Served> {
    require_worker()?;
    if runner.caller.restricted_limits().is_some() {
        return Err(Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            "permission denied: users under row rules can only read and write rows",
        ));
    }
    let definer = Definer::new(runner);
    let tag = runner.caller.cancel().scope(|| match statement.syntax() {
        Syntax::Definition(tree) => define(&definer, tree),
        Syntax::Command(Command::Refresh(view)) => {
            refresh(&definer, view).map(|()| "REFRESH MATERIALIZED VIEW".to_owned())
        }
        _ => Err(Error::internal("this statement is no definition")),
    });
    *acknowledgement = Acknowledgement::of(runner.host.descriptions.position(), Durability::Hard);
    Ok((Response { text: tag?, notices: definer.into_notices(), ..Response::default() }, None))
}

/// Drops the tables that have `ON COMMIT DROP`.
pub(super) fn drop_committed(runner: Runner<'_>) -> Result<Served> {
    require_worker()?;
    drop_committed_tables(&Definer::new(runner))?;
    Ok((Response::default(), None))
}

fn delete_all(runner: Runner<'_>, handle: &StatementTables, table: &StoredTable) -> Result<()> {
    let schema = ast::Ident::with_quote('"', runner.names().state.database_name(table).as_str());
    for statement in Statement::parse_tree(&format!("DELETE FROM {schema}.\"{}\"", table.name))? {
        let execution = Execution { statement, inputs: Inputs::default() };
        let resources = runner.resources(handle.clone(), RandomState::new());
        let ready = runner.plan(&resources, &execution, false)?;
        if ready.plan.used.iter().any(|used| used.stored.id != table.id) {
            return Err(conflict());
        }
        runner.start(resources, &ready, &execution)?;
    }
    Ok(())
}

/// A definition sees the effects of its own earlier steps.
impl Schema for Definer<'_> {
    fn table(&self, schema: Option<&str>, name: &str) -> Result<Option<Arc<Table>>> {
        self.runner.names().lookup(Sampling::Committed(Tolerance::NONE)).table(schema, name)
    }
}

impl Host for Definer<'_> {
    fn catalog(&self) -> &Catalog {
        &self.runner.host.descriptions.catalog
    }

    fn shards(&self) -> &dyn Shards {
        self.runner.host.descriptions.sources.shards.as_ref()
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
        let request = Request {
            query: Box::new(StartQuery { ast, optargs: GlobalOptions::new(), explain: false }),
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
        let resources = self.runner.new_resources();
        let state = &resources.environment.names.state;
        let mut tables = query.tables.iter().filter_map(|table| state.table_by_id(TableId(table.id)));
        tables.try_for_each(|table| check_complete(self.shards(), table))?;
        resources.tables.refuse_misfits();
        let mut rows = PreparedQuery::new(plan, resources.tables.as_ref())?
            .run(&self.runner.context(&resources, Arc::default()))?;
        while let Some(batch) = rows.next_batch()? {
            batch.into_iter().try_for_each(&mut *visit)?;
        }
        Ok(())
    }

    fn delete_rows(&self, tables: &[&StoredTable]) -> Result<bool> {
        let caller = self.runner.caller;
        let version = self.catalog().state().version();
        let delete = |handle| tables.iter().try_for_each(|table| delete_all(self.runner, &handle, table));
        let committed = caller.begin().map_err(from_reql)?.repeat(caller, true, |attempt, _| {
            attempt.run(caller, None, delete).map_err(from_reql)??;
            attempt.commit(caller).map_err(from_reql)
        });
        match committed.map_err(from_reql).flatten() {
            Err(error) if is_too_large(&error) || is_about_rows(&error) => Ok(false),
            // The definition then begins again.
            Err(error) if self.runner.may_follow_definition(&error, version) => Err(conflict()),
            result => result.map(|_| true),
        }
    }

    fn row_function(&self, expression: &Expr, columns: &[Column]) -> Result<RowFunction<'_>> {
        let prepared =
            PreparedExpressions::new(vec![expression.clone()], columns, self.resources.tables.as_ref())?;
        let evaluator = prepared.start(&self.runner.context(&self.resources, Arc::default()));
        Ok(Box::new(move |row| evaluator.evaluate(0, row)))
    }

    fn notice(&self, message: String) {
        self.notices.borrow_mut().push(Notice::plain(message));
    }
}
