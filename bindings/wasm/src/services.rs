//! Connects tables, catalog, changefeeds and the evaluator.

use std::sync::Arc;

use photondb_base::{Clock, Random, SystemClock, SystemRandom};
use photondb_catalog::{Catalog, CatalogError, CatalogOptions};
use photondb_exec::plugin::{Plugins, Registry};
use photondb_exec::{Executor, MemoryLimits, MemoryPool, NoSpill, Parallelism, Services, StoredFunctions};
use photondb_feed::Feeds;
use photondb_storage::Engine;
use photondb_system::Sources;
use photondb_table::{LocalShards, LocalShardsOptions, ids};

use crate::refusals::Unavailable;
use crate::system::{NoCluster, SystemDatabase};

/// Queries get a quarter of `memory_bytes`. Unread changes and cached columns get a sixteenth each.
pub(crate) fn assemble(engine: Arc<dyn Engine>, memory_bytes: usize) -> Result<Executor, CatalogError> {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
    let random: Arc<dyn Random> = Arc::new(SystemRandom::default());
    // Copies of the same bytes should not generate the same Snowflake ids.
    ids::set_server_number(random.below(ids::SERVER_NUMBERS));
    let plugins = Arc::new(Plugins::open(Registry::default(), &engine)?);
    let evaluator = Arc::new(StoredFunctions::with_plugins(Arc::clone(&clock), Arc::clone(&plugins)));
    let mut options = LocalShardsOptions::default();
    options.columns.bytes_max = Some(memory_bytes / 16);
    let shards = Arc::new(LocalShards::new(Arc::clone(&engine), evaluator, Arc::clone(&clock), options));
    let catalog =
        Catalog::open(Arc::clone(&engine), shards.clone(), Arc::clone(&random), CatalogOptions::default())?;
    plugins.follow(&catalog);
    catalog.withdraw_proposals();
    catalog.empty_volatile_streams();
    catalog.rebuild_outdated();
    for table in catalog.state().tables_with_leftovers() {
        drop(catalog.lock_shape(table)?);
    }
    let sources = Sources {
        catalog: Arc::clone(&catalog),
        shards: shards.clone(),
        engine,
        cluster: Arc::new(NoCluster),
    };
    let system_tables = Arc::new(SystemDatabase::new(&Arc::new(sources)));
    let feeds = Feeds::new(shards.clone(), Arc::clone(&clock)).with_row_tables(system_tables.clone());
    let query_bytes = memory_bytes / 4;
    let limits = MemoryLimits { query_bytes, query_bytes_max: query_bytes, total_bytes_max: query_bytes };
    let services = Services {
        catalog,
        shards,
        feeds: Arc::new(feeds.with_bytes_max(memory_bytes / 16)),
        system_tables,
        scripts: Arc::new(Unavailable),
        fetcher: Arc::new(Unavailable),
        clock,
        random,
        memory: Arc::new(MemoryPool::new(limits)),
        spill: Arc::new(NoSpill),
    };
    let one_thread = Parallelism { rows_min: u64::MAX, threads: 1 };
    Ok(Executor::new(Arc::new(services)).with_parallelism(one_thread).with_plugins(plugins))
}
