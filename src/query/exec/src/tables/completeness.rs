//! Refusing the rows of views and rollups that lack documents.

use std::sync::{Arc, Weak};
use std::time::Duration;

use photondb_base::TableId;
use photondb_base::platform::Instant;
use photondb_catalog::{Catalog, State};
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream, Wake};
use photondb_reql::ReqlError;
use photondb_table::{Budget, Shards};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::feeds::FeedTable;

/// How often a feed without changes checks its tables. A document that is left out changes no row, so it wakes no reader.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

type Batch = std::result::Result<bool, ReqlError>;

/// Fails if a table is a view or a rollup that lacks documents, or is computed from one.
#[inline(never)]
pub(super) fn check(state: &State, shards: &dyn Shards, table: TableId) -> Result<()> {
    let Some(table) = state.table_by_id(table) else { return Ok(()) };
    if !state.lacks_documents(table, shards)? {
        return Ok(());
    }
    Err(EvalError::failed(format!(
        "`{}.{}` is incomplete, because a view or a rollup has left out documents for which its query or its rule \
         fails. Correct these documents. The system table `current_issues` has details.",
        state.database_name(table),
        table.name
    )))
}

/// A changefeed that ends when one of its views or rollups becomes incomplete.
pub(crate) struct CompleteFeed {
    inner: Box<dyn FeedStream>,
    catalog: Weak<Catalog>,
    shards: Arc<dyn Shards>,
    tables: Vec<TableId>,
    checked_at: Instant,
}

impl CompleteFeed {
    /// Adds the check to a feed, unless none of its tables can lack documents.
    pub(crate) fn wrap(
        env: &Environment,
        tables: &[FeedTable],
        inner: Box<dyn FeedStream>,
    ) -> Result<Box<dyn FeedStream>> {
        let tables: Vec<TableId> =
            tables.iter().filter(|table| table.may_lack_documents).map(|table| table.id).collect();
        if tables.is_empty() {
            return Ok(inner);
        }

        let services = &env.query()?.services;
        let catalog = Arc::downgrade(&services.catalog);
        let shards = Arc::clone(&services.tables.shards);
        Ok(Box::new(Self { inner, catalog, shards, tables, checked_at: Instant::now() }))
    }

    fn check_tables(&mut self) -> Result<()> {
        self.checked_at = Instant::now();
        let Some(catalog) = self.catalog.upgrade() else { return Ok(()) };
        let state = catalog.state();
        self.tables.iter().try_for_each(|table| check(&state, self.shards.as_ref(), *table))
    }

    fn next_check_in(&self) -> Duration {
        IDLE_CHECK_INTERVAL.saturating_sub(self.checked_at.elapsed())
    }

    /// The check follows `take`, because a document is marked as left out before the rows that lack it are written.
    fn batch(
        &mut self,
        out: &mut Vec<FeedRow>,
        take: impl FnOnce(&mut dyn FeedStream, &mut Vec<FeedRow>) -> Batch,
    ) -> Batch {
        let start = out.len();
        let has_more = take(self.inner.as_mut(), out)?;
        if (out.len() > start || self.next_check_in().is_zero())
            && let Err(error) = self.check_tables()
        {
            out.truncate(start);
            return Err(error.without_location());
        }
        Ok(has_more)
    }
}

impl FeedStream for CompleteFeed {
    fn first_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Batch {
        self.batch(out, |inner, rows| inner.first_batch(budget, rows))
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Batch {
        self.batch(out, |inner, rows| inner.next_batch(budget, rows))
    }

    fn on_ready(&mut self, wake: Wake) {
        self.inner.on_ready(wake);
    }

    fn prepare(&mut self) {
        self.inner.prepare();
    }

    fn may_block(&self) -> bool {
        self.inner.may_block()
    }

    fn prepares_by_reading(&self) -> bool {
        self.inner.prepares_by_reading()
    }

    fn due_in(&self) -> Option<Duration> {
        self.inner.due_in().into_iter().chain([self.next_check_in()]).min()
    }

    fn kind(&self) -> FeedKind {
        self.inner.kind()
    }

    fn includes_states(&self) -> bool {
        self.inner.includes_states()
    }
}
