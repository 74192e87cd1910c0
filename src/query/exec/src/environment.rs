//! The context in which the functions of a query are evaluated, wherever their rows are.

mod query_context;
mod query_services;

use std::sync::{Arc, OnceLock};

use photondb_base::limits::{ARRAY_SIZE_DEFAULT_MAX, VALUE_BYTES_MAX};
use photondb_base::{Cancel, Clock, Random};
use photondb_catalog::Principal;
use photondb_datum::{Datum, Text, pseudo};
use photondb_plan::Expression;
use photondb_plan::read::{Narrowing, Parallelism, Rewrites};
use photondb_reql::{Ast, Bindings, ErrorKind, Reason, ReqlError, TermId};
use photondb_table::Acknowledgement;

use crate::error::{EvalError, Result};
use crate::explain::{Expected, Explainer};
use crate::feeds::FeedGuards;
use crate::kept::KeptValues;
use crate::memory::{MemoryBudget, MemoryUse};
use crate::plugin::{PluginScope, Plugins};
use crate::profile::{Profiler, on_row};
use crate::shared_plans::SharedPlan;
use crate::tables::TableStore;
use crate::transaction::QueryTransaction;
use crate::value::DatabaseRef;

pub(crate) use query_context::QueryContext;
pub(crate) use query_services::QueryServices;

/// The error of a query that was terminated by another user.
const TERMINATED_MESSAGE: &str = "Query terminated by the `rethinkdb.jobs` table.";

/// What every part of a query can use, also on another server: its values, limits, time and memory.
pub(crate) struct Environment {
    surroundings: Surroundings,
    pub(crate) ast: Arc<Ast>,
    /// The values for the placeholders of the plan.
    pub(crate) bindings: Bindings,
    pub(crate) options: Arc<EvaluationOptions>,
    pub(crate) cancel: Cancel,
    pub(crate) memory: Arc<MemoryBudget>,
    pub(crate) observer: Observer,
    now_seconds: OnceLock<f64>,
    /// The values of the plan's constant terms.
    pub(crate) kept: KeptValues,
    /// The plugins that were called, with their instances.
    pub(crate) plugin_scope: OnceLock<Box<PluginScope>>,
}

/// What observes the evaluation.
pub(crate) enum Observer {
    /// Nothing observes it, as for most queries.
    None,
    /// A profile was requested.
    Profiler(Box<Profiler>),
    /// The query is only explained.
    Explainer(Box<Explainer>),
}

/// Where a function is evaluated.
enum Surroundings {
    /// In a query of this server.
    Query(QueryContext),
    /// In a table that stores the function.
    Table(Arc<dyn Clock>, Option<Arc<Plugins>>),
    /// In the default of a column.
    Default(Arc<dyn Random>),
    /// In a part of a query of another server.
    Elsewhere {
        /// Whether the server of the query can write groups to temporary files.
        can_spill: bool,
    },
}

/// Options of a query that affect its evaluation.
#[derive(Clone, Debug)]
pub(crate) struct EvaluationOptions {
    pub(crate) array_size_max: usize,
    /// Whether the query specifies this limit.
    pub(crate) has_array_limit: bool,
    /// The memory limit of the query, which replaces the server's default.
    pub(crate) memory_bytes_max: Option<usize>,
    /// Whether to return a profile.
    pub(crate) profile: bool,
    /// Whether to return the plan instead of running the query.
    pub(crate) explain: bool,
    /// Whether the results become entries of an index, and so must be the same in later versions.
    pub(crate) is_for_index: bool,
    /// Options of the query that are the defaults for the options of its terms.
    pub(crate) globals: Arc<[(Text, Expression)]>,
    /// The database of terms that name none, if it is neither `test` nor the option `db`.
    pub(crate) database: Option<DatabaseRef>,
    pub(crate) narrowing: Narrowing,
    pub(crate) rewrites: Rewrites,
    pub(crate) parallelism: Parallelism,
    /// Ends changefeeds whose users lose their permissions.
    pub(crate) feed_guards: Arc<FeedGuards>,
}

impl EvaluationOptions {
    /// The expression of a global option.
    pub(crate) fn global(&self, name: &str) -> Option<&Expression> {
        self.globals.iter().find(|(key, _)| key.as_str() == name).map(|(_, expression)| expression)
    }
}

impl Default for EvaluationOptions {
    fn default() -> Self {
        Self {
            array_size_max: ARRAY_SIZE_DEFAULT_MAX,
            has_array_limit: false,
            memory_bytes_max: None,
            profile: false,
            explain: false,
            is_for_index: false,
            globals: Arc::default(),
            database: None,
            narrowing: Narrowing::default(),
            rewrites: Rewrites::ALL,
            parallelism: Parallelism::default(),
            feed_guards: Arc::default(),
        }
    }
}

impl Surroundings {
    /// The same for an evaluation of its own, which has not written anything.
    fn renewed(&self) -> Self {
        match self {
            Self::Query(query) => Self::Query(query.renewed()),
            Self::Table(clock, plugins) => Self::Table(Arc::clone(clock), plugins.clone()),
            Self::Default(random) => Self::Default(Arc::clone(random)),
            Self::Elsewhere { can_spill } => Self::Elsewhere { can_spill: *can_spill },
        }
    }
}

/// The error of a request whose job was deleted. The kind says whether it may have written.
pub fn terminated(kind: ErrorKind) -> ReqlError {
    ReqlError::new(kind, TERMINATED_MESSAGE).because(Reason::Cancelled)
}

/// The error of a query that has been cancelled.
#[cold]
pub(crate) fn cancelled(cancel: &Cancel) -> EvalError {
    match cancel.is_terminated() {
        true => terminated(ErrorKind::OpIndeterminate).into(),
        false => {
            EvalError::new(ErrorKind::OpFailed, "Query terminated by the client.").because(Reason::Cancelled)
        }
    }
}

impl Environment {
    pub(crate) fn new(
        services: Arc<QueryServices>,
        ast: Arc<Ast>,
        options: Arc<EvaluationOptions>,
        principal: Principal,
        cancel: Cancel,
        usage: Arc<MemoryUse>,
    ) -> Self {
        let bytes_max = options.memory_bytes_max.unwrap_or(services.memory.limits().query_bytes);
        let memory = Arc::new(services.memory_budget(usage, bytes_max));
        let observer =
            if options.profile { Observer::Profiler(Box::new(Profiler::new())) } else { Observer::None };
        Self {
            surroundings: Surroundings::Query(QueryContext::new(services, principal)),
            ast,
            bindings: Bindings::new(),
            options,
            cancel,
            memory,
            observer,
            now_seconds: OnceLock::new(),
            kept: KeptValues::default(),
            plugin_scope: OnceLock::new(),
        }
    }

    /// Sets the values for the placeholders of the plan.
    pub(crate) fn with_bindings(mut self, bindings: Bindings) -> Self {
        self.bindings = bindings;
        self
    }

    /// Sets the plan of a changefeed.
    pub(crate) fn with_shared_plan(mut self, plan: Arc<SharedPlan>) -> Self {
        if let Surroundings::Query(query) = &mut self.surroundings {
            query.shared_plan = Some(plan);
        }
        self
    }

    /// A copy for work that continues after the query. It cannot be cancelled.
    pub(crate) fn lasting(&self) -> Self {
        Self {
            surroundings: self.surroundings.renewed(),
            ast: Arc::clone(&self.ast),
            bindings: self.bindings.clone(),
            options: Arc::clone(&self.options),
            cancel: Cancel::default(),
            memory: Arc::clone(&self.memory),
            observer: Observer::None,
            now_seconds: self.now_seconds.clone(),
            kept: KeptValues::default(),
            plugin_scope: OnceLock::new(),
        }
    }

    /// A copy for explaining the query, with other services.
    pub(crate) fn explaining(&self, services: Arc<QueryServices>, explainer: Box<Explainer>) -> Result<Self> {
        let query = self.query()?.with_services(services);
        Ok(Self {
            surroundings: Surroundings::Query(query),
            cancel: self.cancel.clone(),
            observer: Observer::Explainer(explainer),
            ..self.lasting()
        })
    }

    /// A copy that reads other tables, such as those of an earlier time.
    pub(crate) fn reading(&self, tables: TableStore) -> Result<Self> {
        self.with_services(QueryServices { tables, ..QueryServices::clone(&self.query()?.services) })
    }

    /// A copy with other services, such as those of a transaction.
    pub(crate) fn with_services(&self, services: QueryServices) -> Result<Self> {
        let surroundings = Surroundings::Query(self.query()?.with_services(Arc::new(services)));
        Ok(Self { surroundings, cancel: self.cancel.clone(), ..self.lasting() })
    }

    /// A copy that applies the rules of tables as they are now.
    pub(crate) fn with_new_views(&self) -> Self {
        let mut env = Self { cancel: self.cancel.clone(), ..self.lasting() };
        if let Surroundings::Query(query) = &mut env.surroundings {
            query.forget_views();
        }
        env
    }

    /// A copy for evaluating an option of the query, which does not apply to itself.
    pub(crate) fn without_option(&self, name: &str) -> Self {
        let others = self.options.globals.iter().filter(|(key, _)| key.as_str() != name);
        let globals = others.cloned().collect();
        let options = EvaluationOptions { globals, ..EvaluationOptions::clone(&self.options) };
        Self { options: Arc::new(options), cancel: self.cancel.clone(), ..self.lasting() }
    }

    /// An environment for a function in the `with` of some rules. It reads the tables of this query without rules.
    pub(crate) fn unrestricted(&self, ast: Arc<Ast>, options: EvaluationOptions) -> Result<Self> {
        let services = Arc::clone(&self.query()?.services);
        Ok(Self {
            surroundings: Surroundings::Query(QueryContext::new(services, Principal::embedded_admin())),
            ast,
            bindings: Bindings::new(),
            options: Arc::new(options),
            cancel: self.cancel.clone(),
            memory: Arc::clone(&self.memory),
            observer: Observer::None,
            now_seconds: OnceLock::new(),
            kept: KeptValues::default(),
            plugin_scope: OnceLock::new(),
        })
    }

    /// The environment of checks and of the other functions in rules, which can only use their arguments and this time.
    pub(crate) fn of_rules(now_seconds: f64) -> Arc<Self> {
        Arc::new(Self::of_declaration(now_seconds))
    }

    /// The same for the rules of this query's changefeed, which use its memory.
    pub(crate) fn of_feed_rules(&self) -> Arc<Self> {
        Arc::new(Self { memory: Arc::clone(&self.memory), ..Self::of_declaration(0.0) })
    }

    /// The environment of the default of a column, which can use this time and chance.
    pub(crate) fn of_default(now_seconds: f64, random: Arc<dyn Random>) -> Arc<Self> {
        Arc::new(Self { surroundings: Surroundings::Default(random), ..Self::of_declaration(now_seconds) })
    }

    /// Its functions stop with the query that calls them.
    fn of_declaration(now_seconds: f64) -> Self {
        let env = Self::elsewhere(Arc::new(Ast::new()), EvaluationOptions::default(), now_seconds, false);
        Self { cancel: Cancel::following_current(), ..env }
    }

    /// The environment of functions that are stored with a table.
    pub(crate) fn detached(clock: Arc<dyn Clock>) -> Self {
        Self {
            surroundings: Surroundings::Table(clock, None),
            ast: Arc::new(Ast::new()),
            bindings: Bindings::new(),
            options: Arc::default(),
            cancel: Cancel::default(),
            memory: Arc::new(MemoryBudget::detached()),
            observer: Observer::None,
            now_seconds: OnceLock::new(),
            kept: KeptValues::default(),
            plugin_scope: OnceLock::new(),
        }
    }

    /// Lets the functions of a table call plugins.
    pub(crate) fn with_plugins(mut self, plugins: &Arc<Plugins>) -> Self {
        if let Surroundings::Table(_, own) = &mut self.surroundings {
            *own = Some(Arc::clone(plugins));
        }
        self
    }

    /// The environment of a part of a query that runs on another server.
    pub(crate) fn elsewhere(
        ast: Arc<Ast>,
        options: EvaluationOptions,
        now_seconds: f64,
        can_spill: bool,
    ) -> Self {
        Self {
            surroundings: Surroundings::Elsewhere { can_spill },
            ast,
            bindings: Bindings::new(),
            options: Arc::new(options),
            cancel: Cancel::default(),
            memory: Arc::new(MemoryBudget::detached()),
            observer: Observer::None,
            now_seconds: OnceLock::from(now_seconds),
            kept: KeptValues::default(),
            plugin_scope: OnceLock::new(),
        }
    }

    /// The value for a placeholder.
    pub(crate) fn binding(&self, position: u16) -> Result<Datum> {
        let unbound = || EvalError::logic(format!("The query has no value for placeholder {position}."));
        self.bindings.get(usize::from(position)).cloned().ok_or_else(unbound)
    }

    /// The query, if the evaluation can use more than the rows.
    pub(crate) fn query(&self) -> Result<&QueryContext> {
        match &self.surroundings {
            Surroundings::Query(query) => Ok(query),
            Surroundings::Table(..) | Surroundings::Default(_) => {
                Err(EvalError::logic("A function that is stored with a table can only use its arguments."))
            }
            Surroundings::Elsewhere { .. } => {
                Err(EvalError::logic("This part of a query can only use its rows."))
            }
        }
    }

    /// Whether the evaluation belongs to a query of this server.
    pub(crate) fn is_query(&self) -> bool {
        matches!(self.surroundings, Surroundings::Query(_))
    }

    /// The plugins, if the evaluation can call them.
    pub(crate) fn plugins(&self) -> Result<&Arc<Plugins>> {
        match &self.surroundings {
            Surroundings::Table(_, Some(plugins)) => Ok(plugins),
            _ => Ok(&self.query()?.services.plugins),
        }
    }

    /// The source of random numbers, if the evaluation has one.
    pub(crate) fn random(&self) -> Result<&dyn Random> {
        match &self.surroundings {
            Surroundings::Default(random) => Ok(random.as_ref()),
            _ => Ok(self.query()?.services.random.as_ref()),
        }
    }

    /// The transaction of the query, if it has one.
    pub(crate) fn transaction(&self) -> Option<&QueryTransaction> {
        match &self.surroundings {
            Surroundings::Query(query) => query.services.transaction.as_deref(),
            Surroundings::Table(..) | Surroundings::Default(_) | Surroundings::Elsewhere { .. } => None,
        }
    }

    /// Whether the query can write groups to temporary files.
    pub(crate) fn can_spill(&self) -> bool {
        match &self.surroundings {
            Surroundings::Query(query) => query.services.spill.is_available(),
            Surroundings::Table(..) | Surroundings::Default(_) => false,
            Surroundings::Elsewhere { can_spill } => *can_spill,
        }
    }

    /// Records the profile, if one was requested.
    pub(crate) fn profiler(&self) -> Option<&Profiler> {
        match &self.observer {
            Observer::Profiler(profiler) => Some(profiler),
            _ => None,
        }
    }

    /// Records what the query would do, if it is only explained.
    pub(crate) fn explainer(&self) -> Option<&Explainer> {
        match &self.observer {
            Observer::Explainer(explainer) => Some(explainer),
            _ => None,
        }
    }

    /// Runs `work`, which opens a sequence and reads only a part of it.
    pub(crate) fn expecting<T>(&self, expected: Expected, work: impl FnOnce() -> T) -> T {
        match &self.observer {
            Observer::Explainer(explainer) => explainer.expecting(expected, work),
            _ => work(),
        }
    }

    /// Runs `work`, which evaluates a term as a part of the term around it.
    pub(crate) fn within_term<T>(&self, site: TermId, work: impl FnOnce() -> T) -> T {
        match &self.observer {
            Observer::Explainer(explainer) => explainer.within(site, work),
            _ => work(),
        }
    }

    /// Runs `work`. If a profile was requested, it becomes a separate task.
    pub(crate) fn task<T>(&self, description: &str, work: impl FnOnce() -> T) -> T {
        match &self.observer {
            Observer::Profiler(profiler) => profiler.task(description, work),
            _ => work(),
        }
    }

    /// Runs `work` for one row. The profile reports all rows together.
    pub(crate) fn on_row<T>(&self, work: impl FnOnce() -> T) -> T {
        if self.profiler().is_some() { on_row(work) } else { work() }
    }

    /// The time of the query. It is the same for all calls.
    pub(crate) fn now(&self) -> Datum {
        pseudo::time(self.now_seconds(), "+00:00")
    }

    /// The same in seconds since 1970.
    pub(crate) fn now_seconds(&self) -> f64 {
        *self.now_seconds.get_or_init(|| {
            let seconds = match &self.surroundings {
                Surroundings::Query(query) => query.services.clock.now_seconds(),
                Surroundings::Table(clock, _) => clock.now_seconds(),
                Surroundings::Default(_) | Surroundings::Elsewhere { .. } => 0.0,
            };
            (seconds * 1000.0).round() / 1000.0
        })
    }

    /// Fails if the query was stopped, or its client has disconnected.
    pub(crate) fn check_cancelled(&self) -> Result<()> {
        if self.cancel.is_cancelled() { Err(cancelled(&self.cancel)) } else { Ok(()) }
    }

    /// The log positions that must be reached before the response is sent.
    pub(crate) fn acknowledgement(&self) -> Acknowledgement {
        match &self.surroundings {
            Surroundings::Query(query) => query.acknowledgement(),
            _ => Acknowledgement::default(),
        }
    }

    /// Counts the writes of another environment as those of this query.
    pub(crate) fn acknowledge_after(&self, acknowledgement: Acknowledgement) {
        if let Surroundings::Query(query) = &self.surroundings {
            query.acknowledge_after(acknowledgement);
        }
    }

    /// Creates an array after checking its length.
    pub(crate) fn array(&self, items: Vec<Datum>) -> Result<Datum> {
        self.check_array_size(items.len())?;
        self.memory.charge(Datum::Array(items.into()))
    }

    /// Fails for values that are too large.
    pub(crate) fn check_value_bytes(&self, bytes: usize) -> Result<()> {
        if bytes > VALUE_BYTES_MAX {
            return Err(EvalError::resource(format!(
                "Value over size limit of {} MiB.",
                VALUE_BYTES_MAX / (1024 * 1024)
            )));
        }
        self.memory.check_room(bytes)
    }

    /// Fails with RethinkDB's error for arrays above the limit.
    pub(crate) fn check_array_size(&self, size: usize) -> Result<()> {
        let max = self.options.array_size_max;
        if size > max {
            return Err(EvalError::resource(format!(
                "Array over size limit `{max}`.  To raise the number of allowed elements, modify the \
                 `array_limit` option to `.run` (not available in the Data Explorer), or use an index."
            )));
        }
        Ok(())
    }

    /// The same for an array that will be created. Also checks that there is enough memory for it.
    pub(crate) fn check_new_array_size(&self, size: usize) -> Result<()> {
        self.check_array_size(size)?;
        self.memory.check_room(size.saturating_mul(size_of::<Datum>()))
    }
}
