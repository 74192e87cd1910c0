//! A changefeed that delivers rows only while its [guard](super::guard) allows it.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::inline_budget::{InlineBudget, OverBudget, run_inline};
use photondb_base::{DatabaseId, TableId};
use photondb_catalog::AUTH_DATABASE;
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream, Wake};
use photondb_reql::ReqlError;
use photondb_table::Budget;

use super::dependencies::Dependencies;
use super::guard::{Guard, GuardedTable};
use super::quota::CountedFeeds;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::rules::RowView;
use crate::tables::CompleteFeed;

const NO_READS: InlineBudget = InlineBudget { rows_max: 0, bytes_max: 0 };

type Batch = std::result::Result<bool, ReqlError>;

/// A table of a feed, and what its reader may see of it.
pub(crate) struct FeedTable {
    pub(crate) database: DatabaseId,
    pub(crate) id: TableId,
    pub(crate) view: Option<Arc<RowView>>,
    /// See [`GuardedTable::definition`].
    pub(crate) definition: Option<super::KnownDefinition>,
    /// Whether it is a view or a rollup whose feeds end when it lacks documents.
    pub(crate) may_lack_documents: bool,
}

/// A changefeed that ends when its user loses the permission to read, or may see other documents.
pub(crate) struct GuardedFeed {
    inner: Box<dyn FeedStream>,
    guard: Arc<Guard>,
    dependent: Option<Box<Dependent>>,
    _counted: Option<CountedFeeds>,
}

/// The state of a feed whose rules have read tables. One commit may change those and the feed's own, and reach the feed
/// first. So its rows wait for the rest of the commit. Mostly there is none; otherwise only some threads may wait.
struct Dependent {
    dependencies: Dependencies,
    /// Whether `may_block` has promised with its last answer that reading does not block.
    has_promised: Cell<bool>,
    /// A batch that was taken after that promise.
    held: Option<(Vec<FeedRow>, Batch)>,
}

/// The rights with which a user follows some tables.
pub(crate) struct FeedRights {
    guard: Arc<Guard>,
    dependencies: Option<Dependencies>,
    counted: Option<CountedFeeds>,
}

impl FeedRights {
    /// Begins to watch for changes of the rights. `None` if they cannot be changed.
    pub(crate) fn watch(env: &Environment, tables: &[FeedTable]) -> Result<Option<Self>> {
        let counts = &env.options.feed_guards.counts;
        Self::watch_counted(env, tables, |feeds_max| {
            counts.add(&env.query()?.principal, tables.len(), feeds_max)
        })
    }

    /// The same for the shape of a replica. Shapes are counted apart from changefeeds.
    pub(crate) fn watch_shape(env: &Environment, tables: &[FeedTable]) -> Result<Option<Self>> {
        let counts = &env.options.feed_guards.shape_counts;
        Self::watch_counted(env, tables, |feeds_max| {
            counts.add_shapes(&env.query()?.principal, tables.len(), feeds_max)
        })
    }

    fn watch_counted(
        env: &Environment,
        tables: &[FeedTable],
        count: impl FnOnce(usize) -> Result<CountedFeeds>,
    ) -> Result<Option<Self>> {
        let query = env.query()?;
        // Even `admin` loses the credentials when its password is replaced.
        let has_credentials = |table: &FeedTable| {
            query
                .catalog()
                .database_by_id(table.database)
                .is_some_and(|database| database.name.as_str() == AUTH_DATABASE)
        };
        if query.principal.is_admin()
            && tables.iter().all(|table| table.definition.is_none() && !has_credentials(table))
        {
            return Ok(None);
        }
        if query.is_restricted() && tables.iter().any(|table| table.view.is_none()) {
            return Err(EvalError::from(ReqlError::internal("a restricted changefeed without rules")));
        }
        let counted = query.restricted_limits().map(|limits| count(limits.feeds_max)).transpose()?;
        Ok(Some(Self { counted, ..Self::watch_uncounted(env, tables)? }))
    }

    /// The same for tables that do not count among the user's feeds.
    pub(super) fn watch_uncounted(env: &Environment, tables: &[FeedTable]) -> Result<Self> {
        let query = env.query()?;
        let guards = &env.options.feed_guards;
        let guarded = tables.iter().map(|table| GuardedTable {
            database: table.database,
            id: table.id,
            rules_version: table.view.as_ref().map(|view| view.rules().version()),
            definition: table.definition.clone(),
        });
        let guard = guards.add(query.principal.clone(), query.is_restricted(), guarded.collect());
        let dependencies = Dependencies::watch(env, &guard, tables)?;
        // The rights may have changed since the query was checked.
        drop(guard.check(query.catalog().as_ref()));
        Ok(Self { guard, dependencies, counted: None })
    }

    /// Sets the callback for a change of the rights.
    pub(crate) fn on_change(&self, wake: Wake) {
        self.guard.on_ready(wake);
    }

    /// Fails if the rights have changed. May wait for a commit.
    pub(crate) fn check(&self) -> std::result::Result<(), ReqlError> {
        self.dependencies.as_ref().map_or(Ok(()), Dependencies::settle)?;
        self.guard.verdict()
    }
}

impl GuardedFeed {
    /// Opens a feed with `open`, and guards it unless the rights of its user cannot be changed.
    pub(crate) fn open(
        env: &Environment,
        tables: &[FeedTable],
        open: impl FnOnce() -> std::result::Result<Box<dyn FeedStream>, ReqlError>,
    ) -> Result<Box<dyn FeedStream>> {
        let open = || CompleteFeed::wrap(env, tables, open()?);
        let Some(FeedRights { guard, dependencies, counted }) = FeedRights::watch(env, tables)? else {
            return open();
        };
        let dependent = dependencies.map(|dependencies| {
            Box::new(Dependent { dependencies, has_promised: Cell::new(false), held: None })
        });
        Ok(Box::new(Self { inner: open()?, guard, dependent, _counted: counted }))
    }

    /// Takes a batch with `take`, and passes it on if the feed has not been marked until then.
    #[inline]
    fn batch(
        &mut self,
        out: &mut Vec<FeedRow>,
        take: impl FnOnce(&mut dyn FeedStream, &mut Vec<FeedRow>) -> Batch,
    ) -> Batch {
        self.guard.verdict()?;
        let start = out.len();
        let batch = match &mut self.dependent {
            None => take(self.inner.as_mut(), out),
            Some(dependent) => dependent.batch(&self.guard, out, |rows| take(self.inner.as_mut(), rows)),
        };
        self.guard.verdict().inspect_err(|_| out.truncate(start)).and(batch)
    }
}

impl Dependent {
    fn batch(
        &mut self,
        guard: &Guard,
        out: &mut Vec<FeedRow>,
        take: impl FnOnce(&mut Vec<FeedRow>) -> Batch,
    ) -> Batch {
        // An empty batch means that the reader will be woken, but the feed may have called since that one was taken.
        let held = self.held.take().filter(|(rows, batch)| !rows.is_empty() || *batch != Ok(true));
        let (rows, batch) = held.unwrap_or_else(|| {
            let mut rows = Vec::new();
            let batch = take(&mut rows);
            (rows, batch)
        });
        // An error may quote a document.
        if rows.is_empty() && batch.is_ok() && !self.dependencies.is_unsettled() {
            return batch;
        }

        let settle = || self.dependencies.settle();
        let settled = if self.has_promised.get() { run_inline(NO_READS, settle) } else { Ok(settle()) };
        match settled {
            Ok(settled) => settled?,
            Err(OverBudget) => {
                self.held = Some((rows, batch));
                guard.waker().into_iter().for_each(|wake| wake());
                return Ok(true);
            }
        }
        out.extend(rows);
        batch
    }
}

impl FeedStream for GuardedFeed {
    fn first_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Batch {
        self.batch(out, |inner, rows| inner.first_batch(budget, rows))
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Batch {
        self.batch(out, |inner, rows| inner.next_batch(budget, rows))
    }

    fn on_ready(&mut self, wake: Wake) {
        self.guard.on_ready(Arc::clone(&wake));
        self.inner.on_ready(wake);
    }

    fn prepare(&mut self) {
        self.inner.prepare();
    }

    fn may_block(&self) -> bool {
        let may_block = self.inner.may_block();
        let Some(dependent) = &self.dependent else { return may_block };
        let may_block = may_block || dependent.held.is_some();
        dependent.has_promised.set(!may_block);
        may_block
    }

    fn prepares_by_reading(&self) -> bool {
        self.inner.prepares_by_reading()
    }

    fn due_in(&self) -> Option<Duration> {
        self.inner.due_in()
    }

    fn kind(&self) -> FeedKind {
        self.inner.kind()
    }

    fn includes_states(&self) -> bool {
        self.inner.includes_states()
    }
}
