//! The state of one execution, and what a subquery sees of the queries around it.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use datafusion_execution::runtime_env::RuntimeEnv;
use parking_lot::Mutex;
use photondb_base::inline_budget;
use photondb_sql_plan::CommonTableId;
use photondb_sql_value::{Environment, Error, Result, Value};
use rustc_hash::FxHashMap;

use crate::context::Context;
use crate::expression::{Frame, SubqueryCache};
use crate::memory::Reservation;
use crate::operators::{CommonTable, TemporaryIndex};

/// What all operators of one execution share.
pub(crate) struct Execution {
    pub context: Context,
    /// The values of the constant expressions that were needed so far.
    pub constants: Box<[OnceLock<Value>]>,
    pub constant_memory: Mutex<Reservation>,
    pub subqueries: Mutex<SubqueryCache>,
    /// By the addresses of their operators.
    pub temporary_indexes: Mutex<FxHashMap<usize, TemporaryIndex>>,
    pub runtime: OnceLock<Arc<RuntimeEnv>>,
    /// What the states of aggregates have grown by since an operator has last asked for their size, in bytes.
    pub aggregate_growth: AtomicUsize,
    next_version: AtomicU64,
}

/// A common table, in a list of those that are visible.
pub(crate) struct TableBinding {
    id: CommonTableId,
    /// Differs for each step of a recursion, and for each run of a subquery that defines the table.
    pub version: u64,
    pub table: Mutex<CommonTable>,
    enclosing: Option<Arc<TableBinding>>,
}

/// What the operators of one run of a query or a subquery share.
#[derive(Clone)]
pub(crate) struct Scope {
    pub execution: Arc<Execution>,
    /// The values of the columns of enclosing queries.
    pub outer: Option<Arc<[Value]>>,
    tables: Option<Arc<TableBinding>>,
}

impl Scope {
    pub fn new(context: &Context, constant_count: usize) -> Self {
        let execution = Execution {
            context: context.clone(),
            constants: (0..constant_count).map(|_| OnceLock::new()).collect(),
            constant_memory: Mutex::new(Reservation::new(&context.budget)),
            subqueries: Mutex::default(),
            temporary_indexes: Mutex::default(),
            runtime: OnceLock::new(),
            aggregate_growth: AtomicUsize::new(0),
            next_version: AtomicU64::new(0),
        };
        Self { execution: Arc::new(execution), outer: None, tables: None }
    }

    pub fn context(&self) -> &Context {
        &self.execution.context
    }

    pub fn environment(&self) -> &dyn Environment {
        &*self.context().environment
    }

    pub fn reservation(&self) -> Reservation {
        Reservation::new(&self.context().budget)
    }

    /// Evaluates expressions for a row.
    pub fn frame<'a>(&'a self, row: &'a [Value]) -> Frame<'a> {
        Frame { row, environment: self.environment(), scope: Some(self) }
    }

    pub fn with_outer(&self, values: Vec<Value>) -> Self {
        Self { outer: Some(values.into()), ..self.clone() }
    }

    pub fn with_table(&self, id: CommonTableId, table: CommonTable) -> Self {
        let version = self.execution.next_version.fetch_add(1, Ordering::Relaxed);
        let binding = TableBinding { id, version, table: Mutex::new(table), enclosing: self.tables.clone() };
        Self { tables: Some(Arc::new(binding)), ..self.clone() }
    }

    pub fn table(&self, id: CommonTableId) -> Result<&Arc<TableBinding>> {
        std::iter::successors(self.tables.as_ref(), |binding| binding.enclosing.as_ref())
            .find(|binding| binding.id == id)
            .ok_or_else(|| Error::internal("a common table is not defined"))
    }
}

/// Must precede long work. Fails on the thread of a connection, and the statement then begins again on a worker.
pub(crate) fn require_worker() -> Result<()> {
    inline_budget::before_waiting().map_err(|error| Error::internal(error.to_string()))
}
