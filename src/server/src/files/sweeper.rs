//! Removes the files that no row names. It runs at the leader.
//!
//! Rows also vanish with their table, their column or their time to live, so nothing counts references. Instead, a sweep asks
//! the indexes about each record. It gives an unnamed file an expiry, and the next one removes the file if that still stands.

use std::ops::Bound;
use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb_catalog::State;
use photondb_datum::{Datum, Text};
use photondb_table::files::{self, EXPIRES_AT};
use photondb_table::{DatumRange, ReadOp, Source};

use super::Result;
use super::store::{Store, expiry_ms, is_condemned, time, transact};
use crate::auth::now_ms;
use crate::context::Context;
use crate::database::OpenDatabase;

/// The least time between two sweeps. A table that a commit has created is in the catalog long before it ends.
const PAUSE_MIN: Duration = Duration::from_secs(2);
/// The pause is also this multiple of the time that the searches have taken.
const PAUSE_FACTOR: u32 = 50;
/// The search for a file that takes longer has waited, as for an election.
const SEARCH_TIME_MAX: Duration = Duration::from_millis(2);
/// Interval of sweeps without a write at this server. They find expired uploads.
const IDLE_PERIOD: Duration = Duration::from_secs(600);
/// The same if a table with files has partitions, whose writes the leader does not see.
const PARTITIONS_PERIOD: Duration = Duration::from_secs(15);
/// Number of records that are judged together.
const RECORDS_MAX: usize = 512;
/// Number of parts that one commit deletes.
const PARTS_MAX: usize = 16;

/// The version of the catalog, and the number of written rows that concern files.
type Activity = (u64, u64);

/// What has become of some records.
struct Judged {
    /// The id of the last one. `None` at the end of the table.
    last: Option<Text>,
    condemned: Vec<Text>,
    search_time: Duration,
}

/// Works until the term ends.
pub(super) async fn run(context: Arc<Context>, database: Arc<OpenDatabase>) {
    let mut last_sweep: Option<(Activity, Instant)> = None;
    let mut pause = PAUSE_MIN;
    loop {
        tokio::time::sleep(std::mem::replace(&mut pause, PAUSE_MIN)).await;
        if database.catalog.state().file_store().is_none() {
            continue;
        }

        let outcome: Result<()> = async {
            let (current, period) = on_worker(&context, &database, activity).await?;
            if last_sweep.is_none_or(|(known, at)| known != current || at.elapsed() >= period) {
                pause = PAUSE_MIN.max(sweep(&context, &database).await? * PAUSE_FACTOR);
                last_sweep = Some((current, Instant::now()));
            }
            Ok(())
        }
        .await;
        if let Err(error) = outcome {
            tracing::warn!(%error, "files without rows take space until the next attempt");
            pause = PAUSE_MIN * 5;
        }
    }
}

async fn on_worker<T: Send + 'static>(
    context: &Context,
    database: &Arc<OpenDatabase>,
    work: impl FnOnce(&OpenDatabase) -> Result<T> + Send + 'static,
) -> Result<T> {
    let database = Arc::clone(database);
    context.workers.run(move || work(&database)).await?
}

/// Also returns the interval of sweeps while it stays the same.
fn activity(database: &OpenDatabase) -> Result<(Activity, Duration)> {
    let state = database.catalog.state();
    let tables = state.tables_with_files()?;
    let mut rows = 0u64;
    for table in tables.iter().chain(state.file_store().map(|store| store.records)) {
        rows = rows.wrapping_add(database.sources.shards.statistics(table.id)?.rows_written);
    }
    let has_partitions = tables.iter().any(|table| state.is_partitioned(table.id));
    Ok(((state.version(), rows), if has_partitions { PARTITIONS_PERIOD } else { IDLE_PERIOD }))
}

/// Judges all records. Returns the time that the searches have taken.
async fn sweep(context: &Context, database: &Arc<OpenDatabase>) -> Result<Duration> {
    let mut search_time = Duration::ZERO;
    let mut after = Some(Text::empty());
    while let Some(start) = after {
        let judged = on_worker(context, database, move |database| judge(database, start)).await?;
        for id in judged.condemned {
            loop {
                let id = id.clone();
                if on_worker(context, database, move |database| remove_some(database, &id)).await? {
                    break;
                }
            }
        }
        search_time += judged.search_time;
        after = judged.last;
    }
    Ok(search_time)
}

/// Sets, clears or enforces the expiry of the records after an id.
fn judge(database: &OpenDatabase, after: Text) -> Result<Judged> {
    let began = Instant::now();
    let store = Store::open(database)?;
    let range = DatumRange::new(Bound::Excluded(Datum::String(after)), Bound::Unbounded);
    let mut records = store.first(ReadOp::new(store.records.id, Source::Primary(range)), RECORDS_MAX)?;
    let last = records.last().map(files::id_of);

    let mut condemned: Vec<_> =
        records.iter().filter(|record| is_condemned(record)).map(files::id_of).collect();
    let now = now_ms();
    records.retain(|record| !is_condemned(record) && expiry_ms(record).is_none_or(|expiry| expiry <= now));

    // The order matters: a row that names a file after this search has changed the record that was read before it.
    let state = database.catalog.state();
    let unnamed = unnamed_among(database, &state, records.iter().map(files::id_of).collect())?;
    let search_time = began.elapsed().min(SEARCH_TIME_MAX * records.len() as u32);
    let unnamed = match unnamed {
        Some(unnamed) if database.catalog.state().version() == state.version() => unnamed,
        // The next version of the catalog causes another sweep.
        _ => return Ok(Judged { last, condemned, search_time }),
    };

    let is_unnamed = |record: &Datum| unnamed.binary_search(&files::id_of(record)).is_ok();
    records.retain(|record| is_unnamed(record) || record.get(EXPIRES_AT).is_some());
    if !records.is_empty() {
        condemned.extend(transact(database, |store| {
            let mut condemned = Vec::new();
            for record in &records {
                let id = files::id_of(record);
                let Some(Datum::Object(fields)) = store.record(&id)?.filter(|now| now == record) else {
                    continue;
                };
                match (is_unnamed(record), fields.contains_key(EXPIRES_AT)) {
                    (false, _) => store.put_record(fields.without(EXPIRES_AT))?,
                    (true, false) => store.put_record(fields.with(EXPIRES_AT.into(), time(now)))?,
                    (true, true) => {
                        store.condemn(&id)?;
                        condemned.push(id);
                    }
                }
            }
            Ok(condemned)
        })?);
    }
    Ok(Judged { last, condemned, search_time })
}

/// Those of some ascending ids that no row names. `None` while an index is being built.
fn unnamed_among(database: &OpenDatabase, state: &State, mut ids: Vec<Text>) -> Result<Option<Vec<Text>>> {
    let shards = database.sources.shards.as_ref();
    for table in state.tables_with_files()? {
        for index in &table.file_indexes {
            let Some((first, last)) = ids.first().zip(ids.last()) else { break };
            if !index.ready {
                return Ok(None);
            }

            let [first, last] = [first, last].map(|id| Bound::Included(Datum::String(id.clone())));
            let all = Source::Index { index: index.id, ranges: vec![DatumRange::new(first, last)] };
            if shards.count(&ReadOp::new(table.id, all))? == 0 {
                continue;
            }

            let mut unnamed = Vec::new();
            for id in ids {
                if shards.count(&table.rows_under(index, &id))? == 0 {
                    unnamed.push(id);
                }
            }
            ids = unnamed;
        }
    }
    Ok(Some(ids))
}

/// Deletes some parts of a condemned file, or in the end its record. Returns whether nothing is left to do.
fn remove_some(database: &OpenDatabase, id: &str) -> Result<bool> {
    transact(database, |store| {
        // A restore may have brought it back.
        if !store.record(id)?.as_ref().is_some_and(is_condemned) {
            return Ok(true);
        }

        let parts = store.first(ReadOp::new(store.parts, Source::Primary(files::parts_of(id))), PARTS_MAX)?;
        store.delete(store.parts, parts.iter().filter_map(|part| part.get("id")).collect())?;
        let is_last = parts.len() < PARTS_MAX;
        if is_last {
            store.delete(store.records.id, vec![id.into()])?;
        }
        Ok(is_last)
    })
}
