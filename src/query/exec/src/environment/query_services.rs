//! The services of a server as queries see them.

use std::sync::Arc;

use parking_lot::RwLock;
use photondb_base::{Clock, Random};
use photondb_catalog::Catalog;

use crate::deadlines::Deadlines;
use crate::fetch::Fetcher;
use crate::memory::{MemoryBudget, MemoryPool, MemoryUse};
use crate::plugin::Plugins;
use crate::request::{Scripts, Services, SystemTables};
use crate::restricted::RestrictedLimits;
use crate::rules::KnownViews;
use crate::sort::{NoSpill, SpillSpace};
use crate::tables::{TableStore, Watches};
use crate::transaction::{QueryTransaction, Transactions, TriggerRunner};

/// [`Services`] without direct access to documents: they can only be reached through a table handle.
#[derive(Clone)]
pub(crate) struct QueryServices {
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) tables: TableStore,
    pub(crate) system_tables: Arc<dyn SystemTables>,
    pub(crate) scripts: Arc<dyn Scripts>,
    pub(crate) plugins: Arc<Plugins>,
    pub(crate) fetcher: Arc<dyn Fetcher>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) random: Arc<dyn Random>,
    pub(crate) memory: Arc<MemoryPool>,
    pub(crate) spill: Arc<dyn SpillSpace>,
    pub(crate) deadlines: Arc<Deadlines>,
    pub(crate) restricted_limits: Arc<RwLock<RestrictedLimits>>,
    /// Whether these are the services for restricted users.
    pub(crate) is_for_restricted: bool,
    pub(crate) known_views: Arc<KnownViews>,
    /// What the clients of procedures watch.
    pub(crate) watches: Arc<Watches>,
    /// The open transactions of the database.
    pub(crate) transactions: Arc<Transactions>,
    /// Absent where nothing can run SQL.
    pub(crate) triggers: Option<Arc<dyn TriggerRunner>>,
    /// The transaction of this query, to which `tables` belongs.
    pub(crate) transaction: Option<Arc<QueryTransaction>>,
}

impl QueryServices {
    /// The services for restricted users, who have less memory and no temporary files.
    pub(crate) fn for_restricted(&self) -> Self {
        Self { spill: Arc::new(NoSpill), is_for_restricted: true, ..self.clone() }
    }

    /// The budget of a query that asks for this much memory.
    pub(crate) fn memory_budget(&self, usage: Arc<MemoryUse>, bytes_max: usize) -> MemoryBudget {
        let budget = MemoryBudget::new(Arc::clone(&self.memory), usage, bytes_max);
        if self.is_for_restricted {
            budget.restricted(self.restricted_limits.read().memory_bytes_max)
        } else {
            budget
        }
    }
}

impl From<Services> for QueryServices {
    fn from(services: Services) -> Self {
        let Services {
            catalog,
            shards,
            feeds,
            system_tables,
            scripts,
            fetcher,
            clock,
            random,
            memory,
            spill,
        } = services;
        let deadlines = Deadlines::new(Arc::clone(&clock));
        let tables = TableStore::new(shards, feeds);
        let transactions = Transactions::new(Arc::clone(&clock), Arc::default(), Arc::default());
        Self {
            catalog,
            tables,
            system_tables,
            scripts,
            fetcher,
            clock,
            random,
            memory,
            spill,
            deadlines,
            plugins: Arc::default(),
            restricted_limits: Arc::default(),
            is_for_restricted: false,
            known_views: Arc::default(),
            watches: Arc::default(),
            transactions,
            triggers: None,
            transaction: None,
        }
    }
}
