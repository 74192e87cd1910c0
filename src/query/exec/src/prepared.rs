//! Queries that are planned once and executed with different values.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_catalog::Principal;
use photondb_datum::{Datum, Text};
use photondb_plan::{Expression, Plan, lower_expression, lower_with_placeholders};
use photondb_reql::{
    Ast, Bindings, IDEMPOTENCY_KEY, READ_MODE, ReqlError, StartQuery, TermId, TermType, TransactionMode,
};
use photondb_table::Acknowledgement;

use crate::environment::{Environment, EvaluationOptions, QueryServices};
use crate::executor::{self, Executor};
use crate::memory::MemoryUse;
use crate::request::{Answer, Failure, Request};
use crate::restricted::acting;
use crate::restricted::allowance::Limits;
use crate::time_limit::{QueryFacts, requested_timeout};
use crate::transaction::{self, Caller};
use crate::typed::{Adapted, Probe, Tables, decode_with_microseconds};

/// The plan of a query, with placeholders for some of its values.
pub struct PreparedQuery {
    /// The plan of the query as it was sent.
    plain: QueryPlan,
    options: Vec<(Text, TermId)>,
    placeholders: Box<[TermId]>,
    is_transaction: bool,
    /// Whether the outermost term writes rows, and no other one changes anything.
    is_one_write: bool,
    timeout: Option<Duration>,
    /// The [stamp](photondb_catalog::Catalog::declarations_stamp) of a catalog whose declarations need no other plan.
    plain_stamp: AtomicU64,
    adapted: Mutex<Option<Arc<AdaptedPlan>>>,
}

struct QueryPlan {
    plan: Plan,
    /// Options of the query that are the defaults for the options of its terms.
    globals: Arc<[(Text, Expression)]>,
}

/// How a query runs on [declared columns](crate::typed).
struct AdaptedPlan {
    stamp: u64,
    /// The plan if it differs, with the position of the original value for each placeholder.
    plan: Option<(QueryPlan, Vec<usize>)>,
    has_timestamps: bool,
    /// It holds while these do.
    probes: Vec<Probe>,
}

impl QueryPlan {
    fn new(
        ast: Arc<Ast>,
        options: &[(Text, TermId)],
        placeholders: &[TermId],
        is_transaction: bool,
    ) -> Result<Self, ReqlError> {
        let mut globals = Vec::new();
        for (name, value) in options {
            let expression = lower_expression(&ast, *value)?;
            if executor::is_global(name) && !(is_transaction && name.as_str() == READ_MODE) {
                globals.push((name.clone(), expression));
            }
        }
        Ok(Self { plan: lower_with_placeholders(ast, placeholders)?, globals: globals.into() })
    }
}

impl PreparedQuery {
    /// Plans a query with placeholders for some nodes. Also returns the values of these nodes.
    /// Returns `None` if the query has to be planned for each run: changefeeds, which keep their
    /// values, parts of open transactions, queries with options that affect the evaluation, queries that return the text of a
    /// function, and invalid queries.
    pub fn new(query: &StartQuery, placeholders: &[TermId]) -> Option<(Self, Bindings)> {
        let StartQuery { ast, optargs, explain } = query;
        let is_consulted = optargs.iter().any(|(name, _)| {
            executor::is_consulted(name)
                || [acting::OPTION, acting::HIDE_CREDENTIALS, IDEMPOTENCY_KEY].contains(&name.as_str())
        });
        let is_unusual = *explain || is_consulted || query.has_exact_times();
        if is_unusual || ast.has(TermType::Changes) || ast.has(TermType::Info) {
            return None;
        }
        let is_transaction = match query.transaction_mode() {
            None => false,
            Some(TransactionMode::Whole) => transaction::check_terms(ast).map(|()| true).ok()?,
            Some(_) => return None,
        };
        ast.check_array_sizes(EvaluationOptions::default().array_size_max).ok()?;
        let mut ast = ast.clone();
        let mut bindings: Bindings = placeholders.iter().map(|node| ast.take_constant(*node)).collect();
        if let Some(text) = query.ast.text_with_microseconds() {
            // Later queries would not reveal that a time in the fixed text is rounded.
            let mut literals =
                (0..ast.len() as u32).filter_map(|index| ast.constant(TermId::from_index(index)));
            if literals.any(|literal| literal.as_object().is_some() || literal.depth() > 1) {
                return None;
            }
            bindings.push(Datum::Binary(text.to_vec().into()));
        }
        let prepared = Self {
            plain: QueryPlan::new(Arc::new(ast), optargs, placeholders, is_transaction).ok()?,
            options: optargs.to_vec(),
            placeholders: placeholders.into(),
            is_transaction,
            is_one_write: !is_transaction && is_one_write(&query.ast),
            timeout: requested_timeout(query).ok()?,
            plain_stamp: AtomicU64::new(0),
            adapted: Mutex::default(),
        };
        Some((prepared, bindings))
    }

    /// How it runs now.
    fn adapted(&self, services: &QueryServices, stamp: u64) -> Result<Arc<AdaptedPlan>, ReqlError> {
        let shards = &services.tables;
        let holds = |probes: &[Probe]| probes.iter().all(|probe| probe.holds(shards));
        let known = self.adapted.lock().clone();
        if let Some(known) = known.filter(|known| known.stamp == stamp && holds(&known.probes)) {
            return Ok(known);
        }
        let original = &self.plain.plan.ast;
        let state = services.catalog.state();
        let tables = Tables::of_query(&state, shards, original, &self.options);
        let (tree, probes) = tables.adapt(original, &self.options, &self.placeholders)?;
        let mut plan = None;
        if let Some(Adapted { mut ast, origins, options, placeholders }) = tree {
            ast.set_origins(Arc::clone(original), origins);
            let (nodes, positions): (Vec<_>, _) = placeholders.into_iter().unzip();
            plan = Some((QueryPlan::new(Arc::new(ast), &options, &nodes, self.is_transaction)?, positions));
        } else if probes.is_empty() {
            self.plain_stamp.store(stamp, Ordering::Relaxed);
        }
        let adapted =
            Arc::new(AdaptedPlan { stamp, plan, has_timestamps: tables.has_timestamps(original), probes });
        *self.adapted.lock() = holds(&adapted.probes).then(|| Arc::clone(&adapted));
        Ok(adapted)
    }

    /// Whether the query is a transaction.
    pub fn is_transaction(&self) -> bool {
        self.is_transaction
    }
}

fn is_one_write(ast: &Ast) -> bool {
    let root = ast.root();
    matches!(ast.term_type(root), TermType::Insert | TermType::Update | TermType::Replace | TermType::Delete)
        && ast.terms().all(|(node, term)| node == root || !term.info().effect.may_change_something())
}

impl Executor {
    /// Whether the write of a query may be [forwarded](photondb_table::collect_forwarded). Nothing else of the query depends on it
    /// then, and no limit needs a thread that watches it.
    pub fn may_forward(&self, query: &PreparedQuery, principal: &Principal) -> bool {
        query.is_one_write && self.limits_of(query, principal).is_none()
    }

    #[inline]
    fn limits_of(&self, query: &PreparedQuery, principal: &Principal) -> Option<Limits> {
        if query.timeout.is_none() && !self.may_limit(principal) {
            return None;
        }
        let ast = &query.plain.plan.ast;
        self.limits(QueryFacts { ast, principal, timeout: query.timeout, is_snapshot: false })
    }

    /// Starts a planned query.
    pub fn run_prepared(
        &self,
        query: &PreparedQuery,
        bindings: Bindings,
        principal: Principal,
        cancel: Cancel,
        memory: Arc<MemoryUse>,
    ) -> Result<Answer, Failure> {
        match self.limits_of(query, &principal) {
            None => self.start_prepared(query, bindings, principal, cancel, memory),
            Some(limits) => self.within(limits, cancel.clone(), |executor| {
                executor.start_prepared(query, bindings, principal, cancel, memory)
            }),
        }
    }

    fn start_prepared(
        &self,
        query: &PreparedQuery,
        bindings: Bindings,
        principal: Principal,
        cancel: Cancel,
        memory: Arc<MemoryUse>,
    ) -> Result<Answer, Failure> {
        let stamp = self.borrowed_services().catalog.declarations_stamp();
        let has_text = bindings.len() > query.placeholders.len();
        if stamp != query.plain_stamp.load(Ordering::Relaxed) || has_text {
            return self.start_adapted(query, stamp, bindings, principal, cancel, memory);
        }
        self.start_plan(&query.plain, query.is_transaction, bindings, principal, cancel, memory)
    }

    #[inline(never)]
    fn start_adapted(
        &self,
        query: &PreparedQuery,
        stamp: u64,
        bindings: Bindings,
        principal: Principal,
        cancel: Cancel,
        memory: Arc<MemoryUse>,
    ) -> Result<Answer, Failure> {
        let fail = |error| Failure::new(error, Acknowledgement::default());
        let adapted = query.adapted(self.borrowed_services(), stamp).map_err(fail)?;
        if let Some(Datum::Binary(text)) =
            bindings.get(query.placeholders.len()).filter(|_| adapted.has_timestamps)
        {
            return self.start(Request {
                query: decode_with_microseconds(text).map_err(fail)?,
                principal,
                cancel,
                memory,
            });
        }
        let (plan, bindings) = match &adapted.plan {
            Some((plan, positions)) => {
                (plan, positions.iter().map(|position| bindings[*position].clone()).collect())
            }
            None => (&query.plain, bindings),
        };
        self.start_plan(plan, query.is_transaction, bindings, principal, cancel, memory)
    }

    #[inline]
    fn start_plan(
        &self,
        query: &QueryPlan,
        is_transaction: bool,
        bindings: Bindings,
        principal: Principal,
        cancel: Cancel,
        memory: Arc<MemoryUse>,
    ) -> Result<Answer, Failure> {
        let mut options = Arc::clone(self.default_options());
        if !query.globals.is_empty() {
            Arc::make_mut(&mut options).globals = Arc::clone(&query.globals);
        }
        if is_transaction {
            return self.run_prepared_transaction(
                &query.plan,
                &options,
                &bindings,
                &principal,
                &cancel,
                &memory,
            );
        }
        let ast = Arc::clone(&query.plan.ast);
        let env = Environment::new(self.services(), ast, options, principal, cancel, memory);
        executor::answer(&Arc::new(env.with_bindings(bindings)), &query.plan)
    }

    #[inline(never)]
    fn run_prepared_transaction(
        &self,
        plan: &Plan,
        options: &Arc<EvaluationOptions>,
        bindings: &Bindings,
        principal: &Principal,
        cancel: &Cancel,
        memory: &Arc<MemoryUse>,
    ) -> Result<Answer, Failure> {
        let start = |services| {
            let (ast, options, memory) = (Arc::clone(&plan.ast), Arc::clone(options), Arc::clone(memory));
            let env = Environment::new(services, ast, options, principal.clone(), cancel.clone(), memory);
            executor::answer(&Arc::new(env.with_bindings(bindings.clone())), plan)
        };
        transaction::run_planned(
            Caller { services: &self.services(), cancel, memory },
            principal,
            &plan.ast,
            &start,
        )
    }
}
