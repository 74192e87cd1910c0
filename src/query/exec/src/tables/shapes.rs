//! The shapes of a replica, under the permissions, rules and limits of its user.

use std::slice;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::SYSTEM_DATABASE_ID;
use photondb_datum::Datum;
use photondb_plan::feed::{FeedPlan, Wake};
use photondb_plan::live::{Difference, LiveRows};
use photondb_plan::lower;
use photondb_plan::shapes::Shapes;
use photondb_reql::{Ast, ReqlError, StartQuery, TermType};

use super::TableFeed;
use crate::environment::Environment;
use crate::error::{EvalError, Result as EvalResult};
use crate::executor::Executor;
use crate::feeds::FeedRights;
use crate::frame::Frame;
use crate::restricted::allow_list;
use crate::sequence::{Sequence, Source};
use crate::transaction::StatementCaller;
use crate::{evaluate, typed};

type Result<T> = std::result::Result<T, ReqlError>;

/// A shape that its user may follow. It counts as one of their changefeeds.
pub struct PlannedShape {
    plan: FeedPlan,
    rights: Option<FeedRights>,
}

impl PlannedShape {
    /// Its table.
    pub fn table(&self) -> TableId {
        self.plan.table
    }
}

impl Executor {
    /// Plans a query that selects whole rows of one table.
    pub fn plan_shape(&self, caller: &StatementCaller, mut ast: Ast) -> Result<PlannedShape> {
        let feed = ast.add_term(TermType::Changes, [ast.root()].into_iter().collect(), Default::default());
        ast.set_root(feed);
        let mut query = StartQuery::of_tree(ast, Default::default(), false)?;
        let services = self.borrowed_services();
        typed::adapt_query(&mut query, &services.catalog.state(), &services.tables)?;
        let env = caller.environment(query.ast);
        caller.allowance().spend(|| plan(&env))?.map_err(|error| error.without_location())
    }

    /// Begins to follow at least one shape.
    pub fn open_shapes(&self, shapes: Vec<PlannedShape>) -> Result<Box<dyn Shapes>> {
        let (plans, rights): (_, Vec<_>) = shapes.into_iter().map(|shape| (shape.plan, shape.rights)).unzip();
        let inner = self.borrowed_services().tables.feeds.open_shapes(plans)?;
        Ok(Box::new(GuardedShapes { inner, rights: rights.into_iter().flatten().collect() }))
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
        return Ok(PlannedShape {
            rights: FeedRights::watch(env, slice::from_ref(&feed.table))?,
            plan: feed.plan,
        });
    }
    Err(EvalError::logic("A shape selects rows of one table, which is not a system table."))
}

struct GuardedShapes {
    inner: Box<dyn Shapes>,
    rights: Vec<FeedRights>,
}

impl Shapes for GuardedShapes {
    fn on_ready(&mut self, wake: Wake) {
        for rights in &self.rights {
            rights.on_change(Arc::clone(&wake));
        }
        self.inner.on_ready(wake);
    }

    fn advance(&mut self) -> Result<Option<Vec<Vec<Difference>>>> {
        self.inner.advance()
    }

    fn is_behind(&self) -> bool {
        self.inner.is_behind()
    }

    fn scan(&self, shape: usize) -> Result<Box<dyn LiveRows>> {
        self.inner.scan(shape)
    }

    fn get(&self, shape: usize, key: &Datum) -> Result<Option<Datum>> {
        self.inner.get(shape, key)
    }

    fn release(&mut self) {
        self.inner.release();
    }

    fn check_rights(&self) -> Result<()> {
        self.rights.iter().try_for_each(FeedRights::check)
    }
}
