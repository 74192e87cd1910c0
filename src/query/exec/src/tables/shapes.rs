//! The shapes of a replica, under the permissions, rules and limits of its user.

use std::slice;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::{Cancel, IndexId, TableId};
use photondb_catalog::{SYSTEM_DATABASE_ID, Table};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedPlan, FeedTransform, Wake};
use photondb_plan::live::{Difference, LiveRows};
use photondb_plan::lower;
use photondb_plan::shapes::{Relation, RelationTerm, ShapePlan, Shapes};
use photondb_reql::{Ast, ErrorKind, ReqlError, StartQuery, TermId, TermType};
use photondb_table::{Budget, TableError};

use super::TableFeed;
use crate::environment::{Environment, terminated};
use crate::error::{EvalError, Result as EvalResult};
use crate::executor::Executor;
use crate::feeds::FeedRights;
use crate::frame::Frame;
use crate::restricted::allow_list;
use crate::restricted::shape_allowance::{ShapeAllowance, Spent};
use crate::rules::ReadTime;
use crate::sequence::{Sequence, Source};
use crate::{evaluate, typed};

type Result<T> = std::result::Result<T, ReqlError>;

/// A shape that its user may follow. It counts towards their limit of shapes.
pub struct PlannedShape {
    plan: ShapePlan,
    rights: Vec<FeedRights>,
}

impl PlannedShape {
    /// Its table.
    pub fn table(&self) -> TableId {
        self.plan.rows.table
    }
}

impl Executor {
    /// Plans a query that selects whole rows of one table.
    pub fn plan_shape(&self, allowance: &ShapeAllowance, ast: Ast) -> Result<PlannedShape> {
        let Some((own_rows, relation)) = split_relation(&ast) else {
            return self.plan_selection(allowance, ast);
        };
        let mut shape = self.plan_selection(allowance, own_rows)?;
        let parent = self.plan_shape(allowance, ast.extract(relation.parent))?;

        let state = self.borrowed_services().catalog.state();
        let table =
            state.table_by_id(shape.table()).ok_or_else(|| ReqlError::op_failed("The table was dropped."))?;
        shape.plan.relation = Some(Box::new(Relation {
            parent: parent.plan,
            index: index_of_relation(table, &relation).map_err(|error| error.without_location())?,
            keys: relation.keys,
            has_long_keys: table.long_keys,
        }));
        shape.rights.extend(parent.rights);
        Ok(shape)
    }

    /// Plans a shape without a relation.
    fn plan_selection(&self, allowance: &ShapeAllowance, mut ast: Ast) -> Result<PlannedShape> {
        let feed = ast.add_term(TermType::Changes, [ast.root()].into_iter().collect(), Default::default());
        ast.set_root(feed);
        let mut query = StartQuery::of_tree(ast, Default::default(), false)?;
        let services = self.borrowed_services();
        typed::adapt_query(&mut query, &services.catalog.state(), &services.tables)?;

        allowance.count_shape();
        let attempt = |cancel: &Cancel| {
            let caller = allowance.caller.timed_by(cancel);
            let env = caller.environment(query.ast.clone());
            caller.allowance().spend(|| plan(&env))?.map_err(|error| error.without_location())
        };
        let mut patience = Duration::ZERO;
        loop {
            match allowance.spend(patience, attempt)? {
                Spent::Done(planned) => return planned,
                Spent::Stalled { patience: longer } => patience = longer,
            }
        }
    }

    /// Begins to follow at least one shape.
    pub fn open_shapes(
        &self,
        allowance: Arc<ShapeAllowance>,
        shapes: Vec<PlannedShape>,
    ) -> Result<Box<dyn Shapes>> {
        let mut plans = Vec::new();
        let mut rights = Vec::new();
        let mut filters = Vec::new();
        for mut shape in shapes {
            let filter = ShapeFilter::install(&mut shape.plan, &allowance, Arc::default());
            plans.push(shape.plan);
            rights.extend(shape.rights);
            filters.push(filter);
        }

        let inner = self.borrowed_services().tables.feeds.open_shapes(plans)?;
        Ok(Box::new(GuardedShapes { inner: Arc::new(Mutex::new(inner)), rights, allowance, filters }))
    }
}

/// Divides a shape into its relation, and its table with the filters. `None` if it has no relation.
fn split_relation(ast: &Ast) -> Option<(Ast, RelationTerm)> {
    let mut filters: Vec<TermId> = Vec::new();
    let mut term = ast.root();
    while ast.term_type(term) == TermType::Filter {
        filters.push(term);
        term = *ast.args(term).first()?;
    }
    let relation = RelationTerm::of(ast, term)?;

    let mut rows = ast.extract(relation.table);
    for filter in filters.into_iter().rev() {
        let input = std::iter::once(rows.root());
        let arguments =
            input.chain(ast.args(filter)[1..].iter().map(|id| rows.copy_subtree(ast, *id))).collect();
        let options = ast
            .optargs(filter)
            .iter()
            .map(|(name, id)| (name.clone(), rows.copy_subtree(ast, *id)))
            .collect();
        let filtered = rows.add_term(TermType::Filter, arguments, options);
        rows.set_root(filtered);
    }
    Some((rows, relation))
}

/// The index in which related rows are found. `None` for the primary key.
fn index_of_relation(table: &Table, relation: &RelationTerm) -> EvalResult<Option<IndexId>> {
    let Some(name) = relation.index.as_ref().filter(|name| **name != table.primary_key) else {
        return Ok(None);
    };
    match table.indexes.get(name) {
        None => Err(EvalError::no_index(format!("Index `{name}` was not found on table `{}`.", table.name))),
        Some(index) if !index.kind.is_ordered() => Err(EvalError::logic(format!(
            "Related rows are found by an ordinary index, but `{name}` is of another kind."
        ))),
        Some(index) if !index.ready => Err(TableError::IndexNotReady(index.id).into()),
        Some(index) => Ok(Some(index.id)),
    }
}

fn plan(env: &Arc<Environment>) -> EvalResult<PlannedShape> {
    allow_list::check_query(env, std::iter::empty())?;
    let plan = lower(Arc::clone(&env.ast))?;
    let sequence = Sequence::from_value(evaluate::value(env, &plan.root, Frame::EMPTY)?)?;
    if let Source::Feed(mut feeds) = sequence.source
        && let Some(TableFeed::Documents(feed)) = feeds.pop()
        && feed.table.database != SYSTEM_DATABASE_ID
    {
        let view =
            feed.table.view.as_ref().map(|view| view.for_feed(env, ReadTime::LimitedByReader)).transpose()?;
        return Ok(PlannedShape {
            rights: FeedRights::watch_shape(env, slice::from_ref(&feed.table))?.into_iter().collect(),
            plan: ShapePlan { rows: FeedPlan { view, ..feed.plan }, relation: None },
        });
    }
    Err(EvalError::logic("A shape selects rows of one table, which is not a system table."))
}

/// The filters of a shape, which can be interrupted between two rows.
struct ShapeFilter {
    inner: Option<Arc<dyn FeedTransform>>,
    allowance: Arc<ShapeAllowance>,
    /// Whether the load has exceeded a limit. The changes of such a shape are not sent, and must cost nothing.
    is_refused: Arc<AtomicBool>,
}

impl ShapeFilter {
    /// Takes the place of the filters in a plan and in its ancestors.
    fn install(
        plan: &mut ShapePlan,
        allowance: &Arc<ShapeAllowance>,
        is_refused: Arc<AtomicBool>,
    ) -> Arc<Self> {
        if let Some(relation) = &mut plan.relation {
            Self::install(&mut relation.parent, allowance, Arc::clone(&is_refused));
        }
        let filter = Arc::new(Self {
            inner: plan.rows.transform.take(),
            allowance: Arc::clone(allowance),
            is_refused,
        });
        plan.rows.transform = Some(filter.clone());
        filter
    }
}

impl FeedTransform for ShapeFilter {
    fn apply(&self, document: &Datum) -> Result<Option<Datum>> {
        if self.is_refused.load(Ordering::Relaxed) {
            return Ok(None);
        }
        self.allowance.check_cancelled()?;
        if Cancel::is_current_cancelled() {
            return Err(terminated(ErrorKind::OpFailed));
        }

        self.allowance.count_row();
        self.inner.as_ref().map_or_else(|| Ok(Some(document.clone())), |inner| inner.apply(document))
    }

    fn searched_index(&self) -> Option<IndexId> {
        self.inner.as_ref()?.searched_index()
    }
}

/// The scan of a shape, within the allowance of its load.
struct LimitedScan {
    shapes: Arc<Mutex<Box<dyn Shapes>>>,
    shape: usize,
    filter: Arc<ShapeFilter>,
    /// `None` before the first batch, and after an interruption.
    rows: Option<Box<dyn LiveRows>>,
    patience: Duration,
}

impl LiveRows for LimitedScan {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let start = out.len();
        let read = |_: &Cancel| {
            let rows = self.rows.take().map_or_else(|| self.shapes.lock().scan(self.shape), Ok)?;
            self.rows.insert(rows).next_batch(budget, out)
        };
        let has_more = match self.filter.allowance.spend(self.patience, read) {
            Ok(Spent::Done(has_more)) => has_more,
            // The batch may lack rows. A scan may return a row several times, so it begins again.
            Ok(Spent::Stalled { patience }) => {
                out.truncate(start);
                self.rows = None;
                self.patience = patience;
                Ok(true)
            }
            Err(error) => Err(error),
        };
        has_more.inspect_err(|_| self.filter.is_refused.store(true, Ordering::Relaxed))
    }
}

struct GuardedShapes {
    /// Shared with the current scan.
    inner: Arc<Mutex<Box<dyn Shapes>>>,
    allowance: Arc<ShapeAllowance>,
    filters: Vec<Arc<ShapeFilter>>,
    rights: Vec<FeedRights>,
}

impl Shapes for GuardedShapes {
    fn on_ready(&mut self, wake: Wake) {
        for rights in &self.rights {
            rights.on_change(Arc::clone(&wake));
        }
        self.inner.lock().on_ready(wake);
    }

    fn advance(&mut self) -> Result<Option<Vec<Vec<Difference>>>> {
        // Changes that take too long count as lost. The replica then loads again, which refuses the costly shapes.
        self.allowance.spend_on_changes(|| self.inner.lock().advance())?.unwrap_or(Ok(None))
    }

    fn is_behind(&self) -> bool {
        self.inner.lock().is_behind()
    }

    fn scan(&self, shape: usize) -> Result<Box<dyn LiveRows>> {
        self.allowance.count_shape();
        Ok(Box::new(LimitedScan {
            shapes: Arc::clone(&self.inner),
            shape,
            filter: Arc::clone(&self.filters[shape]),
            rows: None,
            patience: Duration::ZERO,
        }))
    }

    fn get(&self, shape: usize, key: &Datum) -> Result<Option<Datum>> {
        self.inner.lock().get(shape, key)
    }

    fn release(&mut self) {
        self.inner.lock().release();
    }

    fn check_rights(&self) -> Result<()> {
        self.allowance.check_cancelled()?;
        self.rights.iter().try_for_each(FeedRights::check)
    }
}
