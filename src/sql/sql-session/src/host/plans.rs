//! The plans of statements, with a cache.

use std::hash::{BuildHasher, Hash, Hasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::AtomicU8;
use std::sync::atomic::Ordering::Relaxed;

use photondb_base::inline_budget::is_inline;
use photondb_datum::Text;
use photondb_exec::StatementTables;
use photondb_sql_exec::PreparedQuery;
use photondb_sql_plan::procedural::called_names;
use photondb_sql_plan::{
    Action, Change, Command, Field, OutputColumn, Stability, Syntax, Table, Write, ast, bind, bind_copy,
    may_be_routine,
};
use photondb_sql_schema::needs_sample;
use photondb_sql_tables::{Coverage, PreparedWrite, Tables};
use photondb_sql_value::budget::{Reservation, hold, measure};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type};
use quick_cache::Weighter;
use quick_cache::sync::Cache;

use super::descriptions::Tolerance;
use super::names::{Lookup, Names, Sampling, UsedTable};
use crate::errors::{check_inline_budget, require_worker};
use crate::request::Description;
use crate::statement::{CACHE_BYTES_MAX, CACHE_ENTRIES, CACHED_BYTES_MAX, INLINE_TEXT_BYTES_MAX, Statement};

/// Estimated memory that a plan needs for each column of its tables, in bytes.
const COLUMN_BYTES: usize = 256;
/// After a run that needed a worker, so many do not try without one.
const WORKER_RUNS: u8 = 8;

pub(super) struct Plans {
    cache: Cache<Key, Arc<Plan>, PlanSize>,
    hasher: RandomState,
}

/// A statement that is ready to run.
pub(super) struct Plan {
    pub(super) description: Arc<Description>,
    pub(super) operation: Operation,
    /// Its stored tables and views.
    pub(super) used: Vec<UsedTable>,
    /// The least stable of the stored functions that it calls.
    pub(super) routines: Option<Stability>,
    /// Whether its writes can fire triggers.
    pub(super) fires_triggers: bool,
    catalog_version: u64,
    measured_bytes: usize,
    /// Counts a plan that is too large for the cache.
    pub(super) memory: Option<Arc<Reservation>>,
    coverage: Coverage,
    /// So many further runs begin on a worker, because one was too long for the thread of its connection.
    worker_runs: AtomicU8,
}

pub(super) enum Operation {
    Query(Box<PreparedQuery>),
    Write(Box<PreparedWrite>),
    /// The tables of a `WITH` that has writes, with their numbers of columns, and then the rest of the statement.
    Steps(Vec<(Operation, usize)>),
    /// Inserts rows of the client into these columns.
    Copy(Arc<Table>, Vec<Field>),
}

/// What a statement is planned with.
#[derive(Clone, Copy)]
pub(super) struct Planner<'a> {
    pub(super) plans: &'a Plans,
    pub(super) names: &'a Names,
    pub(super) statistics: &'a Tables,
    /// The tables of a transaction that has written to a table with inferred columns.
    pub(super) own_tables: Option<&'a StatementTables>,
}

#[derive(Clone)]
struct Key {
    statement: Statement,
    declared: Arc<[Type]>,
    user: Text,
    database: Arc<str>,
    search_path_hash: u64,
}

impl Key {
    fn parts(&self) -> (&str, &[Type], &str, &str, u64) {
        (self.statement.text(), &self.declared, &self.user, &self.database, self.search_path_hash)
    }
}

impl PartialEq for Key {
    fn eq(&self, other: &Self) -> bool {
        self.parts() == other.parts()
    }
}

impl Eq for Key {}

impl Hash for Key {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.parts().hash(hasher);
    }
}

#[derive(Clone)]
struct PlanSize;

impl Weighter<Key, Arc<Plan>> for PlanSize {
    fn weight(&self, key: &Key, plan: &Arc<Plan>) -> u64 {
        let columns: usize = plan.used.iter().map(|used| used.table.columns.len()).sum();
        let tree_bytes = key.statement.size_bytes();
        let own_bytes = tree_bytes + 2 * size_of_val(&*plan.description.parameters) + columns * COLUMN_BYTES;
        (tree_bytes + own_bytes.max(plan.measured_bytes)) as u64
    }
}

impl Plans {
    pub(super) fn new() -> Self {
        Self {
            cache: Cache::with_weighter(CACHE_ENTRIES, CACHE_BYTES_MAX, PlanSize),
            hasher: RandomState::new(),
        }
    }
}

impl Plan {
    /// Whether it writes one row, with one operation.
    pub(super) fn is_point_write(&self) -> bool {
        matches!(&self.operation, Operation::Write(write) if !write.needs_transaction())
            && !self.runs_routines()
    }

    /// Whether other statements may run within it.
    pub(super) fn runs_routines(&self) -> bool {
        self.routines.is_some() || self.fires_triggers
    }

    /// Whether these may write.
    pub(super) fn nests_writes(&self) -> bool {
        self.routines == Some(Stability::Volatile) || self.fires_triggers
    }

    /// Whether it reads or writes a few rows by their keys, or reads only through indexes.
    pub(super) fn is_short(&self) -> bool {
        self.is_point_write()
            || matches!(&self.operation, Operation::Query(query) if query.is_indexed())
                && !self.runs_routines()
    }

    /// Whether a run should go to a worker at once.
    pub(super) fn needs_worker(&self) -> bool {
        !self.is_short()
            || is_inline()
                && self.worker_runs.fetch_update(Relaxed, Relaxed, |runs| runs.checked_sub(1)).is_ok()
    }

    /// Remembers if a run has failed because it was too long for its thread.
    pub(super) fn note_failure(&self) {
        if matches!(&self.operation, Operation::Query(query) if !query.is_point_read())
            && check_inline_budget().is_err()
        {
            self.worker_runs.store(WORKER_RUNS, Relaxed);
        }
    }

    /// The tables that it writes.
    pub(super) fn targets(&self) -> impl Iterator<Item = &Arc<photondb_catalog::Table>> {
        self.used.iter().map(|used| &used.stored).filter(|stored| self.operation.writes(stored.id.0))
    }

    pub(super) fn has_inferred_columns(&self) -> bool {
        self.used.iter().any(|used| needs_sample(&used.stored))
    }
}

impl Operation {
    fn new(action: Action, statistics: &Tables) -> Result<Self> {
        Ok(match action {
            Action::Query(plan) => Self::Query(Box::new(PreparedQuery::new(plan, statistics)?)),
            Action::Write(write) => Self::Write(Box::new(PreparedWrite::new(&write, statistics)?)),
        })
    }

    fn writes(&self, table: u128) -> bool {
        match self {
            Self::Query(_) => false,
            Self::Write(write) => write.table().id == table,
            Self::Steps(steps) => steps.iter().any(|(step, _)| step.writes(table)),
            Self::Copy(target, _) => target.id == table,
        }
    }

    fn is_stale(&self, statistics: &Tables) -> bool {
        match self {
            Self::Query(query) => query.is_stale(statistics),
            Self::Write(write) => write.is_stale(statistics),
            Self::Steps(steps) => steps.iter().any(|(step, _)| step.is_stale(statistics)),
            Self::Copy(..) => false,
        }
    }

    pub(super) fn explain(&self) -> Vec<String> {
        match self {
            Self::Query(query) => query.explain(),
            Self::Write(write) => write.explain(),
            Self::Steps(steps) => steps.iter().flat_map(|(step, _)| step.explain()).collect(),
            Self::Copy(..) => Vec::new(),
        }
    }
}

impl<'a> Planner<'a> {
    pub(super) fn plan(self, statement: &Statement, declared: &Arc<[Type]>) -> Result<Arc<Plan>> {
        let Names { caller, facts, .. } = self.names;
        let key = statement.is_cacheable().then(|| Key {
            statement: statement.clone(),
            declared: Arc::clone(declared),
            user: caller.principal().user().clone(),
            database: Arc::clone(&facts.database),
            search_path_hash: self.plans.hasher.hash_one((
                facts.settings.search_path(),
                &facts.temporary_schema,
                self.names.is_nested,
                self.names
                    .overlay
                    .as_ref()
                    .map(|overlay| &overlay.refreshed)
                    .filter(|views| !views.is_empty()),
            )),
        });
        if let Some(plan) = key.as_ref().and_then(|key| self.plans.cache.get(key))
            && self.is_valid(&plan, self.sampling(statement, plan.coverage))?
        {
            return Ok(plan);
        }
        if statement.text().len() > INLINE_TEXT_BYTES_MAX {
            require_worker()?;
        }
        let plan = self.infer(statement, declared)?;
        check_inline_budget()?;
        if let Some(key) = key.filter(|_| plan.memory.is_none()) {
            self.plans.cache.insert(key, Arc::clone(&plan));
        }
        Ok(plan)
    }

    fn sampling(self, statement: &Statement, coverage: Coverage) -> Sampling<'a> {
        let write = statement.effects().write;
        match self.own_tables {
            Some(tables) if coverage.has_all_names() || write != Some("INSERT") => {
                Sampling::Own(tables, coverage)
            }
            _ if coverage.has_all_names() => Sampling::Committed(Tolerance::NONE, coverage),
            _ if write.is_some() => Sampling::Committed(Tolerance::WRITES, coverage),
            _ => Sampling::Committed(Tolerance::QUERIES, coverage),
        }
    }

    /// Plans a statement with as few documents as its names and types need.
    fn infer(self, statement: &Statement, declared: &[Type]) -> Result<Arc<Plan>> {
        let mut coverage = match statement.syntax() {
            // A write takes the types of the sample. `COPY` reads what queries write.
            Syntax::Data(_) if statement.effects().write.is_some() => Coverage::AffordableNames,
            Syntax::Data(tree) if self.names.facts.settings.is_pg_dump() || returns_whole_tables(tree) => {
                Coverage::Complete
            }
            _ => Coverage::Affordable,
        };
        loop {
            let lookup = self.names.lookup(self.sampling(statement, coverage));
            coverage = match self.build(statement, declared, &lookup, coverage) {
                Ok(Some(plan)) => return Ok(plan),
                Ok(None) => Coverage::Complete,
                Err(error) if !lookup.has_sampled() || !may_depend_on_columns(&error) => return Err(error),
                // A few strings among numbers do not prevent a sum over other rows.
                Err(error) => match coverage {
                    Coverage::Affordable => Coverage::AffordableNames,
                    Coverage::AffordableNames => Coverage::Complete,
                    Coverage::Complete => Coverage::CompleteNames,
                    Coverage::CompleteNames => return Err(error),
                },
            };
            require_worker()?;
        }
    }

    fn is_valid(self, plan: &Plan, sampling: Sampling<'_>) -> Result<bool> {
        if plan.catalog_version != self.names.state.version() {
            return Ok(false);
        }
        for used in &plan.used {
            if !self.names.is_unchanged(used, sampling)? {
                return Ok(false);
            }
        }
        Ok(!plan.operation.is_stale(self.statistics))
    }

    /// `None` if the meaning of the statement needs exact columns.
    fn build(
        self,
        statement: &Statement,
        declared: &[Type],
        lookup: &Lookup<'_>,
        coverage: Coverage,
    ) -> Result<Option<Arc<Plan>>> {
        let (compiled, measured_bytes) = measure(|| self.compile(statement, declared, lookup, coverage))?;
        let Some((description, operation, routines)) = compiled else { return Ok(None) };
        let memory =
            if measured_bytes > CACHED_BYTES_MAX { hold(measured_bytes)?.map(Arc::new) } else { None };
        let used = lookup.used.take();
        let fires_triggers =
            used.iter().any(|used| used.table.may_fire_triggers && operation.writes(used.table.id));
        Ok(Some(Arc::new(Plan {
            description: Arc::new(description),
            operation,
            used,
            routines,
            fires_triggers,
            catalog_version: self.names.state.version(),
            worker_runs: AtomicU8::new(0),
            measured_bytes,
            memory,
            coverage,
        })))
    }

    fn compile(
        self,
        statement: &Statement,
        declared: &[Type],
        lookup: &Lookup<'_>,
        coverage: Coverage,
    ) -> Result<Option<(Description, Operation, Option<Stability>)>> {
        let exact = statement.exact()?;
        let compiled = match exact.syntax() {
            Syntax::Data(tree) => {
                let bound = bind(tree, lookup, declared)?;
                if bound.needs_all_fields && !coverage.has_all_names() {
                    return Ok(None);
                }
                if bound.tables.len() > 1 {
                    // Ordering joins takes time.
                    require_worker()?;
                }
                let mut operation = Operation::new(bound.action, self.statistics)?;
                if !bound.steps.is_empty() {
                    let steps = bound
                        .steps
                        .into_iter()
                        .map(|step| Ok((Operation::new(step.action, self.statistics)?, step.width)));
                    operation = Operation::Steps(steps.chain([Ok((operation, 0))]).collect::<Result<_>>()?);
                }
                (
                    Description { parameters: bound.parameters.into(), columns: bound.columns },
                    operation,
                    bound.routines,
                )
            }
            Syntax::Command(Command::CopyFrom(table, columns, _)) => {
                let write = bind_copy(table, columns, lookup)?;
                let calls = |text: &String| called_names(text).iter().any(|(_, name)| may_be_routine(name));
                let may_call = write
                    .table
                    .columns
                    .iter()
                    .any(|column| column.has_session_default && column.default.iter().any(calls));
                let (description, operation) = copy(write)?;
                (description, operation, may_call.then_some(Stability::Volatile))
            }
            _ => return Err(Error::unsupported("planning anything but a query or a write")),
        };
        Ok(Some(compiled))
    }
}

/// Whether a query has a `*` and reads all rows anyway, as an export does.
fn returns_whole_tables(statement: &ast::Statement) -> bool {
    let ast::Statement::Query(query) = statement else { return false };
    let ast::SetExpr::Select(select) = &*query.body else { return false };
    let is_wildcard = |item: &ast::SelectItem| {
        matches!(item, ast::SelectItem::Wildcard(_) | ast::SelectItem::QualifiedWildcard(..))
    };
    query.with.is_none()
        && query.limit_clause.is_none()
        && query.fetch.is_none()
        && select.selection.is_none()
        && select.projection.iter().any(is_wildcard)
        && select
            .from
            .iter()
            .all(|from| from.joins.is_empty() && matches!(from.relation, ast::TableFactor::Table { .. }))
}

/// Whether a statement that could not be bound might be with other columns.
pub(super) fn may_depend_on_columns(error: &Error) -> bool {
    let is_about_tables =
        matches!(error.state(), SqlState::UNDEFINED_TABLE | SqlState::INSUFFICIENT_PRIVILEGE);
    !is_about_tables && ["22", "42"].iter().any(|class| error.state().code().starts_with(class))
}

fn copy(Write { table, change, .. }: Write) -> Result<(Description, Operation)> {
    let Change::Insert(insert) = change else { return Err(Error::internal("COPY was bound as no insert")) };
    let column = |field: &Field| match field {
        Field::Column(position) => OutputColumn {
            name: table.columns[*position].name.clone(),
            ty: table.columns[*position].ty,
            origin: None,
        },
        _ => OutputColumn { name: "_doc".to_owned(), ty: Type::new(Kind::Jsonb), origin: None },
    };
    let description =
        Description { parameters: Arc::default(), columns: Some(insert.fields.iter().map(column).collect()) };
    Ok((description, Operation::Copy(table, insert.fields)))
}
