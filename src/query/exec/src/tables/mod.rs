//! Access to tables on behalf of a principal.
//!
//! [`QueryContext::open_table`] checks the permission and returns a [`TableHandle`], which is the only way to read,
//! count, search, subscribe to or write documents. The shards and the opener of changefeeds are private to this
//! module, so a rule about what a principal may see is applied here and nowhere else. Procedures, which have no
//! query, get [`Documents`] instead. That checks the same permissions, and is closed to restricted principals.

mod completeness;
mod cursor_guard;
mod documents;
mod feed;
mod moment;
mod observed;
mod reader;
mod shapes;
mod statement;
mod without_effects;
mod write_rules;
mod writer;

use std::borrow::Cow;
use std::marker::PhantomData;
use std::sync::Arc;

use photondb_base::{IndexId, IndexKind, TableId};
use photondb_catalog::{Permission, Scope};
use photondb_datum::Datum;
use photondb_plan::feed::FeedOpener;
use photondb_table::{
    IndexFailures, IndexMethod, IndexProgress, ReadSnapshot, RowError, Shards, Transaction,
};

use crate::environment::QueryContext;
use crate::error::{EvalError, Result};
use crate::rules::{RowView, closed};
use crate::transaction::system_table as transactions;
use crate::value::TableRef;

pub(crate) use completeness::CompleteFeed;
pub(crate) use cursor_guard::{CursorGuard, ReadTables};
pub(crate) use documents::Watches;
pub use documents::{DocumentTable, Documents, GroupCall, GroupOutcome, JournalState, TableSetup, WriteMark};
pub(crate) use feed::{DocumentsFeed, FeedStages, FollowedInput, TableFeed};
pub(crate) use moment::{Moment, Undone};
pub(crate) use observed::{ObservedRead, ReadObserver};
pub use shapes::PlannedShape;
pub use statement::{
    AccessError, FileReader, RowEdit, RowMemory, StatementTable, StatementTables, StatementWriter,
};

/// The documents of all tables. Its own methods only return metadata, which needs no permission.
#[derive(Clone)]
pub(crate) struct TableStore {
    shards: Arc<dyn Shards>,
    feeds: Arc<dyn FeedOpener>,
    /// The same as `shards` if those are [at a moment](TableStore::at).
    moment: Option<Arc<moment::ShardsAt>>,
}

/// What a table is opened for.
pub(crate) trait AccessMode {
    /// The permission that this needs.
    const PERMISSION: Permission;
}

/// Reading, counting, searching and subscribing.
pub(crate) enum Read {}

/// Writing and syncing.
pub(crate) enum Write {}

/// Deleting. Checked in addition to [`Write`].
enum Delete {}

impl AccessMode for Read {
    const PERMISSION: Permission = Permission::Read;
}

impl AccessMode for Write {
    const PERMISSION: Permission = Permission::Write;
}

impl AccessMode for Delete {
    const PERMISSION: Permission = Permission::Delete;
}

/// A table that the principal of a query may access in mode `M`.
pub(crate) struct TableHandle<'a, M> {
    query: &'a QueryContext,
    table: &'a TableRef,
    mode: PhantomData<M>,
}

impl QueryContext {
    /// Opens a table for the principal. Fails with RethinkDB's error if the permission is missing.
    #[inline]
    pub(crate) fn open_table<'a, M: AccessMode>(&'a self, table: &'a TableRef) -> Result<TableHandle<'a, M>> {
        let handle = self.open_table_or_view(table)?;
        if table.may_lack_documents && M::PERMISSION == Permission::Read {
            completeness::check(&self.catalog(), self.services.tables.shards.as_ref(), table.id)?;
        }
        if table.is_plain_view { Err(plain_view(table)) } else { Ok(handle) }
    }

    /// The same for what concerns no rows, and so also accepts a view of SQL.
    pub(crate) fn open_table_or_view<'a, M: AccessMode>(
        &'a self,
        table: &'a TableRef,
    ) -> Result<TableHandle<'a, M>> {
        let scope = Scope::Table(table.database.id, table.id);
        // A system table with configuration checks the permission for each row that is written. Transactions need none.
        let is_exempt =
            || table.is_transactions() || table.configuration && M::PERMISSION == Permission::Write;
        if self.is_restricted() {
            if table.view.is_none() {
                return Err(closed(&table.database.name, &table.name));
            }
            self.catalog().check_access_under_rules(&self.principal, M::PERMISSION, scope)?;
        } else if !is_exempt() {
            self.check_permission(M::PERMISSION, scope)?;
        }
        if let Some(read) = &self.read_tables
            && M::PERMISSION == Permission::Read
            && !is_exempt()
        {
            read.add(table);
        }
        Ok(TableHandle { query: self, table, mode: PhantomData })
    }

    /// The errors of an index's function, if they are frequent and the principal may read all documents.
    pub(crate) fn index_failures(&self, table: &TableRef, index: IndexId) -> Result<Option<IndexFailures>> {
        if self.is_restricted() || self.open_table::<Read>(table).is_err() {
            return Ok(None);
        }
        match self.services.tables.shards.index_failures(table.id, index) {
            // The status is also wanted while the documents cannot be read.
            Err(error) if error.is_unavailable() => Ok(None),
            failures => Ok(failures?),
        }
    }

    /// The state of an index. Its `error` quotes documents only if the principal may read all of them.
    pub(crate) fn index_progress(&self, table: &TableRef, index: IndexId) -> Result<IndexProgress> {
        let mut progress = self.services.tables.shards.index_progress(table.id, index)?;
        if let Some(error) = progress.error_with_values.take()
            && !self.is_restricted()
            && self.open_table::<Read>(table).is_ok()
        {
            progress.error = Some(error.message);
        }
        Ok(progress)
    }
}

#[cold]
fn plain_view(table: &TableRef) -> EvalError {
    EvalError::failed(format!(
        "`{}` is a view of SQL, which stores no rows. Read it with SQL: `SELECT * FROM \"{}\".\"{}\"`. \
         Write to or follow the tables of its query, or create a MATERIALIZED VIEW, which ReQL can read.",
        table.full_name(),
        table.database.name,
        table.name
    ))
}

impl<M> TableHandle<'_, M> {
    /// What the principal may see of the table. `None` if it is not restricted.
    pub(crate) fn view(&self) -> Option<&Arc<RowView>> {
        self.table.view.as_ref()
    }

    /// The view for one operation, which can follow references.
    #[inline]
    fn view_at(&self, snapshot: Option<&ReadSnapshot>) -> Option<Cow<'_, Arc<RowView>>> {
        Some(self.query.services.tables.bind(self.view()?, snapshot))
    }

    /// The row of a system table with a primary key, or null if there is none. Writes need it, too.
    pub(crate) fn system_row(&self, key: &Datum) -> Result<Datum> {
        if self.table.is_transactions() {
            return Ok(transactions::row(self.query, key));
        }
        let TableRef { name, identifiers, .. } = self.table;
        let row = self.query.services.system_tables.row(name, key, *identifiers, &self.query.principal);
        Ok(row.ok_or_else(|| self.missing())??)
    }

    fn shards(&self) -> &dyn Shards {
        self.query.services.tables.shards.as_ref()
    }

    /// The shards, for an operation that names its table itself.
    fn shards_for(&self, table: TableId) -> &dyn Shards {
        assert!(table == self.table.id, "an operation must refer to the table of its handle");
        self.shards()
    }

    fn missing(&self) -> EvalError {
        EvalError::no_table(self.table.full_name())
    }
}

impl TableStore {
    /// Whether a read would find something. It ignores permissions and rules, so only a planner may use it.
    pub(crate) fn has_entries(&self, op: &photondb_table::ReadOp) -> bool {
        self.shards.count(op).is_ok_and(|count| count > 0)
    }

    pub(crate) fn new(shards: Arc<dyn Shards>, feeds: Arc<dyn FeedOpener>) -> Self {
        Self { shards, feeds, moment: None }
    }

    /// Lets a view look up referenced rows in these tables.
    #[inline]
    fn bind<'a>(&self, view: &'a Arc<RowView>, snapshot: Option<&ReadSnapshot>) -> Cow<'a, Arc<RowView>> {
        match &self.moment {
            // Nothing has to be undone, because a feed ends when a referenced row changes what is visible.
            Some(at) => view.looking_up(&at.shards, Some(&at.moment.snapshot)),
            None => view.looking_up(&self.shards, snapshot),
        }
    }

    /// Begins a transaction. `None` if the shards have none.
    pub(crate) fn begin(&self) -> Option<Transaction> {
        Arc::clone(&self.shards).begin()
    }

    /// The same tables as the queries of a transaction see them.
    pub(crate) fn in_transaction(&self, transaction: Arc<Transaction>) -> Self {
        Self::new(transaction, Arc::clone(&self.feeds))
    }

    /// The same tables with the definitions of a transaction.
    pub(crate) fn on_branch(&self, shards: Arc<photondb_table::LocalShards>) -> Self {
        Self::new(shards, Arc::clone(&self.feeds))
    }

    /// For a caller that checks permissions itself.
    pub(crate) fn unchecked(&self) -> &dyn Shards {
        self.shards.as_ref()
    }

    /// Whether tables can have indexes of this kind.
    pub(crate) fn has_index_kind(&self, kind: &IndexKind) -> bool {
        self.shards.has_index_kind(kind)
    }

    /// Checks the options in the stored function of an index that will be created.
    pub(crate) fn check_index(&self, kind: &IndexKind, function: &[u8]) -> std::result::Result<(), RowError> {
        self.shards.check_index(kind, function)
    }

    /// The method of an index, which knows the form of its queries.
    pub(crate) fn index_method(&self, table: TableId, index: IndexId) -> Result<Arc<dyn IndexMethod>> {
        Ok(self.shards.index_method(table, index)?)
    }

    /// Whether a search of an index would find a document that the caller already has.
    pub(crate) fn matches(&self, table: TableId, index: IndexId, query: &Datum, row: &Datum) -> Result<bool> {
        Ok(self.shards.matches(table, index, query, row)?)
    }

    /// Number of documents in a table, for deciding where its shards are placed. Not for the result of a query.
    pub(crate) fn rows_to_place(&self, table: TableId) -> Result<u64> {
        Ok(self.shards.statistics(table)?.rows)
    }
}
