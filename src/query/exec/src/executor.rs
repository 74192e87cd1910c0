//! Running queries: options, plan, evaluation, and the kind of the result.

use std::sync::{Arc, OnceLock};

use parking_lot::RwLock;
use photondb_base::Cancel;
use photondb_catalog::{Principal, StateObserver};
use photondb_datum::{Datum, Text};
use photondb_plan::feed::Wake;
use photondb_plan::read::{Narrowing, Parallelism, Rewrite, Rewrites};
use photondb_plan::{Operation, Plan, lower, lower_expression};
use photondb_reql::{Ast, NODES_UNCOUNTED, ReqlError, StartQuery, TermId, TermType, TransactionMode};
use photondb_table::{Acknowledgement, Budget};

use crate::after_writes::after_writes;
use crate::cheap::{is_cheap, is_cheap_transaction, is_cheap_under_rules};
use crate::environment::{Environment, EvaluationOptions, QueryContext, QueryServices};
use crate::error::{EvalError, Result};
use crate::evaluate;
use crate::explain::explain_query;
use crate::feeds;
use crate::frame::Frame;
use crate::memory::{MemoryUse, ParseBudget, Purpose, QUERY_MEMORY_BYTES_MIN};
use crate::plugin::Plugins;
use crate::request::{Answer, Failure, Outcome, Request, ResultStream, Services, has_written};
use crate::restricted::allowance::{Allowance, Limits};
use crate::restricted::{RestrictedLimits, acting, allow_list};
use crate::rules::Views;
use crate::sequence::{RowStream, Sequence, Terminal, TerminalAnswer};
use crate::shared_plans::SharedPlans;
use crate::tables::CursorGuard;
use crate::time_limit::{QUERY_TIMEOUT, QueryFacts, ServerTimeout, requested_timeout};
use crate::transaction::{self, IdempotencyKey, Transactions};
use crate::typed;
use crate::value::{self, Kind, Value};

/// Global options that affect the whole evaluation, in the order in which they are evaluated.
const CONSULTED: &[&str] = &["array_limit", "profile", "explain", "memory_limit", "without_rewrites"];
/// RethinkDB evaluates this option before the others. It is only used by changefeeds.
const QUEUE_SIZE: &str = "changefeed_queue_size";
/// Global options that set the size of batches. All except one are integers. They are evaluated
/// only if there are batches.
const BATCHES: &[&str] =
    &["min_batch_rows", "max_batch_rows", "max_batch_bytes", "first_batch_scaledown_factor", BATCH_SECONDS];
const BATCH_SECONDS: &str = "max_batch_seconds";
const BATCH_SECONDS_MAX: f64 = 86_400.0;
/// Global options for the session, which do not affect the evaluation.
const FOR_THE_SESSION: &[&str] = &["noreply", "time_format", "binary_format", "group_format", QUERY_TIMEOUT];

/// Runs queries. Cheap to clone.
#[derive(Clone)]
pub struct Executor {
    services: Arc<QueryServices>,
    /// The default options.
    options: Arc<EvaluationOptions>,
    shared_plans: Arc<SharedPlans>,
    timeout: Arc<ServerTimeout>,
    /// The executor for restricted users. Created for their first query.
    restricted: OnceLock<Arc<Self>>,
}

impl Executor {
    /// An executor that uses these services.
    pub fn new(services: Arc<Services>) -> Self {
        let options = Arc::<EvaluationOptions>::default();
        services.catalog.observe(Arc::clone(&options.feed_guards) as Arc<dyn StateObserver>);
        let services = Arc::new(Arc::unwrap_or_clone(services).into());
        Self {
            services,
            options,
            shared_plans: Arc::default(),
            timeout: Arc::default(),
            restricted: OnceLock::new(),
        }
    }

    /// Sets when and how queries are executed in parallel.
    #[must_use]
    pub fn with_parallelism(mut self, parallelism: Parallelism) -> Self {
        Arc::make_mut(&mut self.options).parallelism = parallelism;
        self
    }

    /// Sets when filters use indexes.
    #[must_use]
    pub fn with_narrowing(mut self, narrowing: Narrowing) -> Self {
        Arc::make_mut(&mut self.options).narrowing = narrowing;
        self
    }

    /// Sets where open transactions are kept, so that others can list them.
    #[must_use]
    pub fn with_transactions(mut self, transactions: Arc<Transactions>) -> Self {
        Arc::make_mut(&mut self.services).transactions = transactions;
        self
    }

    /// Sets what runs the triggers of tables. Without it, their writes are refused.
    #[must_use]
    pub fn with_triggers(mut self, triggers: Arc<dyn transaction::TriggerRunner>) -> Self {
        Arc::make_mut(&mut self.services).triggers = Some(triggers);
        self
    }

    /// Sets the plugins that queries can call.
    #[must_use]
    pub fn with_plugins(mut self, plugins: Arc<Plugins>) -> Self {
        Arc::make_mut(&mut self.services).plugins = plugins;
        self
    }

    /// Sets where the limits of restricted users are kept.
    #[must_use]
    pub fn with_restricted_limits(mut self, limits: Arc<RwLock<RestrictedLimits>>) -> Self {
        Arc::make_mut(&mut self.services).restricted_limits = limits;
        self
    }

    /// Sets where the time limit for queries without the option [`QUERY_TIMEOUT`] is kept.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Arc<ServerTimeout>) -> Self {
        self.timeout = timeout;
        self
    }

    /// The limits of a principal, if it is restricted.
    #[inline]
    pub fn restricted_limits(&self, principal: &Principal) -> Option<RestrictedLimits> {
        let is_restricted = !principal.is_admin() && self.services.catalog.state().is_restricted(principal);
        is_restricted.then(|| *self.services.restricted_limits.read())
    }

    /// Whether a query is probably short, so that it is worthwhile to begin it on the connection's
    /// thread, within the limits of [`photondb_base::inline_budget`].
    pub fn is_cheap(&self, query: &StartQuery) -> bool {
        match query.transaction_mode() {
            None => is_cheap(&query.ast),
            Some(mode) => mode == TransactionMode::Whole && is_cheap_transaction(&query.ast),
        }
    }

    /// The same for a query of this principal, who may see only a few rows of each table.
    pub fn is_cheap_for(&self, query: &StartQuery, principal: &Principal) -> bool {
        self.is_cheap(query)
            || self.restricted_limits(principal).is_some()
                && query.transaction_mode().is_none()
                && is_cheap_under_rules(&query.ast)
    }

    /// Whether there may be changefeeds that a change of users, permissions or rules has to end.
    pub fn has_guarded_feeds(&self) -> bool {
        self.options.feed_guards.is_in_use()
    }

    /// Offers the place of a changefeed that has lost its client. As long as `end` exists, it is called if the principal
    /// would otherwise have too many, and must then drop the feed.
    pub fn offer_feed(&self, principal: &Principal, end: &Wake) {
        self.options.feed_guards.offer(principal, end);
    }

    /// The budget for reading one query.
    pub fn parse_budget(&self) -> ParseBudget {
        ParseBudget::new(Arc::clone(&self.services.memory))
    }

    /// Starts a query.
    pub fn run(&self, mut request: Request) -> std::result::Result<Answer, Failure> {
        acting::hide_credentials(&mut request.query, &mut request.principal);
        acting::apply(&mut request.query, &mut request.principal, &self.services.catalog)
            .map_err(|error| Failure::new(error, Acknowledgement::default()))?;
        let timeout = requested_timeout(&request.query)
            .map_err(|error| Failure::new(error, Acknowledgement::default()))?;
        if timeout.is_none() && !self.may_limit(&request.principal) {
            return self.start(request);
        }

        let is_snapshot = request.query.transaction_mode() == Some(TransactionMode::Snapshot);
        let facts =
            QueryFacts { ast: &request.query.ast, principal: &request.principal, timeout, is_snapshot };
        match self.limits(facts) {
            None => self.start(request),
            Some(limits) => self.within(limits, request.cancel.clone(), |executor| executor.start(request)),
        }
    }

    /// Whether a query may have limits although it sets none.
    #[inline]
    pub(crate) fn may_limit(&self, principal: &Principal) -> bool {
        !principal.is_admin() || self.timeout.get().is_some()
    }

    pub(crate) fn limits(&self, query: QueryFacts<'_>) -> Option<Limits> {
        let Some(mut limits) = self.restricted_limits(query.principal) else {
            return query.time_limit(&self.timeout).map(Limits::Time);
        };
        limits.duration_max = query.lowered(limits.duration_max, &self.timeout);
        Some(Limits::Restricted(limits))
    }

    /// Starts a query with limits. That of a restricted user gets an executor that uses one thread and no temporary files.
    #[inline(never)]
    pub(crate) fn within(
        &self,
        limits: Limits,
        cancel: Cancel,
        start: impl FnOnce(&Self) -> std::result::Result<Answer, Failure>,
    ) -> std::result::Result<Answer, Failure> {
        let executor = match limits {
            Limits::Restricted(_) => self.for_restricted(),
            Limits::Time(_) => self,
        };
        Allowance::of(limits, Arc::clone(&self.services.deadlines), cancel).start(|| start(executor))
    }

    pub(crate) fn for_restricted(&self) -> &Self {
        self.restricted.get_or_init(|| {
            let executor = Self { services: Arc::new(self.services.for_restricted()), ..self.clone() };
            Arc::new(executor.with_parallelism(Parallelism { rows_min: u64::MAX, threads: 1 }))
        })
    }

    pub(crate) fn start(&self, mut request: Request) -> std::result::Result<Answer, Failure> {
        let key = IdempotencyKey::take_from(&mut request.query)
            .map_err(|error| Failure::new(error, Acknowledgement::default()))?;
        let Some(key) = key else { return self.start_with(request, None) };

        let principal = request.principal.clone();
        self.start_with(request, Some(&key))
            .or_else(|failure| key.recall_query(&self.services, &principal, failure))
    }

    fn start_with(
        &self,
        mut request: Request,
        key: Option<&IdempotencyKey>,
    ) -> std::result::Result<Answer, Failure> {
        let QueryServices { catalog, tables, .. } = self.services.as_ref();
        if catalog.declarations_stamp() != 0 {
            typed::adapt_query(&mut request.query, &catalog.state(), tables)
                .map_err(|error| Failure::new(error, Acknowledgement::default()))?;
        }
        if let Some(mode) = request.query.transaction_mode().or(key.map(|_| TransactionMode::Whole)) {
            return transaction::run(&self.services, &self.options, request, mode, key);
        }
        let StartQuery { mut ast, optargs, explain: plan_only } = *request.query;
        let Request { principal, cancel, memory, .. } = request;
        if ast.has(TermType::Changes) {
            // Feeds keep their versions of plugins, and are only shared if those are equal. Restricted users get their error later.
            if ast.has(TermType::Javascript)
                && let Err(error) = self.services.plugins.pin(&mut ast)
                && !self.services.is_for_restricted
            {
                return Err(Failure::new(EvalError::from(error).into_reql(&ast), Acknowledgement::default()));
            }
            // A changefeed keeps its query as long as it is open.
            if !plan_only && has_session_options_only(&ast, &optargs) {
                let fail = |error| Failure { error, acknowledgement: Acknowledgement::default() };
                let options = Arc::clone(&self.options);
                ast.check_array_sizes(options.array_size_max).map_err(fail)?;
                if let Some((shared, bindings)) = self.shared_plans.of(&mut ast).map_err(fail)? {
                    let tree = Arc::clone(&shared.plan.ast);
                    let env = Environment::new(self.services(), tree, options, principal, cancel, memory);
                    let env = Arc::new(env.with_bindings(bindings).with_shared_plan(Arc::clone(&shared)));
                    return answer(&env, &shared.plan);
                }
            }
            ast.shrink_to_fit();
        }
        let tree = QueryTree { ast: Arc::new(ast), optargs: &optargs, plan_only };
        run_tree(self.services(), &self.options, tree, principal, cancel, memory)
    }

    pub(crate) fn services(&self) -> Arc<QueryServices> {
        Arc::clone(&self.services)
    }

    /// The same without a new reference.
    pub(crate) fn borrowed_services(&self) -> &QueryServices {
        &self.services
    }

    /// The default options.
    pub(crate) fn default_options(&self) -> &Arc<EvaluationOptions> {
        &self.options
    }
}

/// A query without the rest of its request.
pub(crate) struct QueryTree<'a> {
    pub(crate) ast: Arc<Ast>,
    pub(crate) optargs: &'a [(Text, TermId)],
    /// Whether the plan is requested instead of the result.
    pub(crate) plan_only: bool,
}

/// Evaluates the options of a query, plans it, and starts it.
pub(crate) fn run_tree(
    services: Arc<QueryServices>,
    defaults: &Arc<EvaluationOptions>,
    QueryTree { ast, optargs, plan_only }: QueryTree<'_>,
    principal: Principal,
    cancel: Cancel,
    memory: Arc<MemoryUse>,
) -> std::result::Result<Answer, Failure> {
    let mut options = Arc::clone(defaults);
    let mut writes_of_options = Acknowledgement::default();
    if !optargs.is_empty() {
        let (services, tree) = (Arc::clone(&services), Arc::clone(&ast));
        let (principal, cancel) = (principal.clone(), cancel.clone());
        let env = Arc::new(Environment::new(
            services,
            tree,
            Arc::default(),
            principal,
            cancel,
            Arc::clone(&memory),
        ));
        allow_list::check_query(&env, optargs.iter().map(|(name, _)| name))
            .map_err(|error| failure(error, &env))?;
        options = evaluate_options(&env, defaults, optargs).map_err(|error| failure(error, &env))?;
        writes_of_options = env.acknowledgement();
    }
    let env = Arc::new(Environment::new(services, Arc::clone(&ast), options, principal, cancel, memory));
    env.acknowledge_after(writes_of_options);
    let fail = |error: ReqlError| Failure::new(error, env.acknowledgement());
    ast.check_array_sizes(env.options.array_size_max).map_err(fail)?;
    if ast.len() > NODES_UNCOUNTED {
        env.memory.take(Purpose::Terms, ast.len() * Ast::NODE_BYTES).map_err(|error| failure(error, &env))?;
    }
    let plan = lower(Arc::clone(&ast)).map_err(fail)?;
    if plan_only || env.options.explain {
        env.query().and_then(allow_list::check_explain).map_err(|error| failure(error, &env))?;
        let plan = explain_query(&env, &plan).map_err(|error| failure(error, &env))?;
        return Ok(Answer {
            outcome: Outcome::Atom(plan),
            acknowledgement: Acknowledgement::default(),
            profile: None,
        });
    }
    answer(&env, &plan)
}

/// Evaluates the global options, which can be any expressions.
fn evaluate_options(
    env: &Arc<Environment>,
    defaults: &EvaluationOptions,
    optargs: &[(Text, TermId)],
) -> Result<Arc<EvaluationOptions>> {
    let mut options = defaults.clone();
    let mut globals = Vec::new();
    let mut consulted = Vec::new();
    for (name, id) in optargs {
        let expression = lower_expression(&env.ast, *id)?;
        if is_consulted(name) {
            consulted.push((name.as_str(), *id, expression));
        } else if !FOR_THE_SESSION.contains(&name.as_str()) {
            globals.push((name.clone(), expression));
        }
    }
    if let Some((_, expression)) = globals.iter().find(|(name, _)| name.as_str() == QUEUE_SIZE) {
        limit("changefeed queue size", evaluate::value(env, expression, Frame::EMPTY)?)?;
    }
    consulted.sort_by_key(|(name, ..)| CONSULTED.iter().position(|other| other == name));
    for (name, id, expression) in consulted {
        if name == "profile" {
            // Values other than a literal boolean are ignored.
            options.profile = matches!(env.ast.constant(id), Some(Datum::Bool(true)));
            continue;
        }
        let value = evaluate::value(env, &expression, Frame::EMPTY)?;
        set_option(env, &mut options, name, value).map_err(|error| error.at(id))?;
    }
    options.globals = globals.into();
    Ok(Arc::new(options))
}

fn set_option(env: &Environment, options: &mut EvaluationOptions, name: &str, value: Value) -> Result<()> {
    match name {
        "array_limit" => {
            options.array_size_max = limit("array size limit", value)?;
            options.has_array_limit = true;
        }
        "memory_limit" => {
            let limit = value.into_integer()?;
            let allowed = QUERY_MEMORY_BYTES_MIN..=env.query()?.services.memory.limits().query_bytes_max;
            let bytes = usize::try_from(limit).ok().filter(|bytes| allowed.contains(bytes));
            options.memory_bytes_max = Some(bytes.ok_or_else(|| {
                let (least, most) = (allowed.start(), allowed.end());
                EvalError::logic(format!(
                    "Illegal memory limit `{limit}`.  (Must be a number of bytes from {least} to {most}, the \
                         most that this server allows.)"
                ))
            })?);
        }
        "without_rewrites" => options.rewrites = remaining_rewrites(&value.into_datum()?)?,
        _ => options.explain = value.into_bool()?,
    }
    Ok(())
}

/// The rewrites that the option `without_rewrites` leaves.
fn remaining_rewrites(option: &Datum) -> Result<Rewrites> {
    let names = match option {
        Datum::Bool(true) => return Ok(Rewrites::NONE),
        Datum::Bool(false) => return Ok(Rewrites::ALL),
        Datum::Array(names) => names,
        other => return Err(value::wrong_type("ARRAY", other)),
    };

    let mut rewrites = Rewrites::ALL;
    for name in names.iter() {
        let name = value::text(&name)?;
        let Some((_, rewrite)) = Rewrite::ALL.iter().find(|(known, _)| *known == name.as_str()) else {
            let known = Rewrite::ALL.map(|(known, _)| format!("\"{known}\"")).join(", ");
            return Err(EvalError::logic(format!("Rewrite `{name}` unrecognized (options are {known}).")));
        };
        rewrites = rewrites.without(*rewrite);
    }
    Ok(rewrites)
}

/// Whether a global option affects the whole evaluation.
pub(crate) fn is_consulted(option: &str) -> bool {
    CONSULTED.contains(&option)
}

/// Whether a global option is the default for an option of terms.
pub(crate) fn is_global(option: &str) -> bool {
    !is_consulted(option) && !FOR_THE_SESSION.contains(&option) && !BATCHES.contains(&option)
}

/// Checks the value of an option that sets a limit.
fn limit(what: &str, value: Value) -> Result<usize> {
    let limit = value.into_integer()?;
    let positive = value::to_count(limit).filter(|limit| *limit > 0);
    positive.ok_or_else(|| EvalError::logic(format!("Illegal {what} `{limit}`.  (Must be >= 1.)")))
}

/// Whether all options of a query are literals that do not affect its evaluation.
fn has_session_options_only(ast: &Ast, optargs: &[(Text, TermId)]) -> bool {
    optargs.iter().all(|(name, id)| match ast.constant(*id) {
        Some(value) if BATCHES.contains(&name.as_str()) => check_batch_option(name, value).is_ok(),
        Some(_) => !is_consulted(name) && !is_global(name),
        None => false,
    })
}

/// Evaluates the options for batches. The session reads them, too, if they are literals.
fn check_batch_options(env: &Arc<Environment>) -> Result<()> {
    for (name, expression) in env.options.globals.iter().filter(|(name, _)| BATCHES.contains(&name.as_str()))
    {
        if let Operation::Constant(value) = &expression.operation {
            check_batch_option(name, value)?;
        } else {
            let surroundings = Arc::new(env.without_option(name));
            let value = evaluate::value(&surroundings, expression, Frame::EMPTY);
            env.acknowledge_after(surroundings.acknowledgement());
            check_batch_option(name, &value?.into_datum()?)?;
        }
    }
    Ok(())
}

fn check_batch_option(name: &str, value: &Datum) -> Result<()> {
    if name != BATCH_SECONDS {
        return value::integer(value).map(drop);
    }
    let seconds = value::number(value)?;
    if seconds >= BATCH_SECONDS_MAX {
        return Err(EvalError::logic(format!(
            "max_batch_seconds is too large (got `{}`, must be less than {BATCH_SECONDS_MAX}).",
            value.print()
        )));
    }
    if seconds < 0.0 {
        return Err(EvalError::logic(format!(
            "max_batch_seconds must be positive (got `{}`).",
            value.print()
        )));
    }
    Ok(())
}

/// Executes a plan.
pub(crate) fn answer(env: &Arc<Environment>, plan: &Plan) -> std::result::Result<Answer, Failure> {
    allow_list::check_query(env, env.options.globals.iter().map(|(name, _)| name))
        .map_err(|error| failure(error, env))?;
    let opened = env.cancel.scope(|| match env.profiler() {
        None => open(env, plan),
        Some(profiler) => profiler.task("Evaluating the query.", || open(env, plan)),
    });
    let acknowledgement = env.acknowledgement();
    let outcome = opened.map_err(|error| Failure::new(error.into_reql(&plan.ast), acknowledgement))?;
    let outcome = if has_written(acknowledgement) { after_writes(outcome) } else { outcome };
    let profile = env.profiler().map(|profiler| {
        let rules = env.query().ok().and_then(QueryContext::views).map(Views::reports);
        profiler.describe(rules.unwrap_or_default())
    });
    Ok(Answer { outcome, acknowledgement, profile })
}

fn failure(error: EvalError, env: &Environment) -> Failure {
    Failure::new(error.into_reql(&env.ast), env.acknowledgement())
}

fn open(env: &Arc<Environment>, plan: &Plan) -> Result<Outcome> {
    let value = evaluate::value(env, &plan.root, Frame::EMPTY)?;
    let site = value.site;
    match value.kind {
        Kind::Datum(datum) => atom(env, datum),
        Kind::Row(row) => atom(env, row.datum),
        Kind::SelectionArray(_, rows) => atom(env, Datum::Array(rows)),
        Kind::Grouped(groups) => atom(env, groups.into_datum(env)?),
        Kind::Table(read) | Kind::TableSlice(read) => stream(env, Sequence::table(*read, site)),
        Kind::Selection(_, sequence) | Kind::Sequence(sequence) => stream(env, *sequence),
        kind => {
            let found = Value::new(kind, site).raw_type_name();
            Err(EvalError::logic(format!(
                "Query result must be of type DATUM, GROUPED_DATA, or STREAM (got {found})."
            )))
        }
    }
}

fn atom(env: &Environment, datum: Datum) -> Result<Outcome> {
    env.check_value_bytes(datum.packed_bytes())?;
    match datum {
        Datum::MinVal => Err(EvalError::logic("Cannot convert `r.minval` to JSON.")),
        Datum::MaxVal => Err(EvalError::logic("Cannot convert `r.maxval` to JSON.")),
        datum => Ok(Outcome::Atom(datum)),
    }
}

fn stream(env: &Arc<Environment>, sequence: Sequence) -> Result<Outcome> {
    check_batch_options(env)?;
    if sequence.is_feed() && !sequence.is_grouped() {
        return feeds::open(env, sequence).map(Outcome::Feed);
    }
    if sequence.is_grouped() {
        return match sequence.run(env, Terminal::Collect)? {
            TerminalAnswer::Grouped(groups) => atom(env, groups.into_datum(env)?),
            TerminalAnswer::Single(datum) => atom(env, datum),
        };
    }
    let site = sequence.site;
    let guard = CursorGuard::new(env.query()?);
    if let Some(transaction) = env.transaction() {
        transaction.guard_rows(guard.clone());
    }
    let mut stream =
        QueryStream { env: Arc::clone(env), stream: sequence.open(env)?, site, ready: Vec::new(), guard };
    if let Some(profiler) = env.profiler() {
        // A profile must include the first rows, so read them now and keep them for the next
        // request.
        let budget = Budget::default();
        profiler.task("Reading the first batch.", || stream.stream.next_batch(&budget, &mut stream.ready))?;
    }
    Ok(Outcome::Stream(Box::new(stream)))
}

struct QueryStream {
    env: Arc<Environment>,
    stream: Box<dyn RowStream>,
    /// The term that returns the rows. Errors about them refer to it.
    site: TermId,
    /// Rows that have been read in advance.
    ready: Vec<Datum>,
    guard: Option<CursorGuard>,
}

impl ResultStream for QueryStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> std::result::Result<bool, ReqlError> {
        if let Some(guard) = &self.guard {
            guard.check()?;
        }
        if !self.ready.is_empty() {
            let count = self.ready.len().min(budget.rows_max.max(1));
            out.extend(self.ready.drain(..count));
            return Ok(true);
        }
        let mut read = |stream: &mut dyn RowStream| {
            self.env.check_cancelled()?;
            self.env.cancel.scope(|| stream.next_batch(budget, out)).map_err(|error| error.at(self.site))
        };
        read(self.stream.as_mut()).map_err(|error| error.into_reql(&self.env.ast))
    }
}
