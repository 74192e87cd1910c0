//! The next run of each function with a schedule. It is a row of the server, so that it commits with the run before it.

use photondb_base::TableId;
use photondb_catalog::{AUTH_DATABASE, TimerRule};
use photondb_datum::{Datum, pseudo};
use photondb_reql::ReqlError;
use photondb_schedule::Schedule;
use photondb_table::{ReadMode, ReadOp, Shards};

use super::failed;
use super::job::{Job, Times};
use crate::database::OpenDatabase;
use crate::own_rows;

/// Their table. No global grant reaches its database, so other users cannot make a function run.
const TABLE: &str = "schedules";
/// The field with the id of the function's table.
pub(super) const KEY: &str = "id";
/// The field with the time of the next run.
pub(super) const NEXT: &str = "next_at";
/// The field with the schedule from which that was computed.
const SCHEDULE: &str = "schedule";
/// If the clock is set back by less than this, the runs that it passes again are not repeated. Cron has the same limit.
const SETBACK_SECONDS_MAX: f64 = 3.0 * 3600.0;

type Result<T> = std::result::Result<T, ReqlError>;

pub(super) fn key_of(function: TableId) -> Datum {
    Datum::string(function.to_string())
}

/// Gives a function its row, unless that fits its schedule and the clock. Returns the table of the row.
pub(super) fn prepare(database: &OpenDatabase, job: &Job) -> Result<TableId> {
    let table = own_rows::table(&database.catalog, AUTH_DATABASE, TABLE).map_err(failed)?;
    let shards = database.sources.shards.as_ref();
    let now = database.clock.now_seconds();
    let latest = row_after(job, now + SETBACK_SECONDS_MAX)?;

    let stored = shards.get(table, &key_of(job.table), ReadMode::Single, None).map_err(failed)?;
    let fits =
        |row: Datum| row.get(SCHEDULE) == latest.get(SCHEDULE) && job.time_of(&row) <= job.time_of(&latest);
    if !stored.is_some_and(fits) {
        advance(shards, table, job, now)?;
    }
    Ok(table)
}

/// Stores the first run after `now`. So several missed runs become one.
pub(super) fn advance(shards: &dyn Shards, table: TableId, job: &Job, now: f64) -> Result<()> {
    own_rows::put(shards, table, row_after(job, now)?).map_err(failed)
}

/// Deletes the rows of functions that are gone, or no longer have a schedule.
pub(super) fn remove_unused(database: &OpenDatabase) -> Result<()> {
    let state = database.catalog.state();
    let Ok(table) = state.table(AUTH_DATABASE, TABLE) else { return Ok(()) };
    let is_used = |key: &Datum| {
        let function = key.as_str().and_then(TableId::parse).and_then(|id| state.table_by_id(id));
        function.is_some_and(|function| matches!(function.timers.rule, Some(TimerRule::Schedule { .. })))
    };

    let shards = database.sources.shards.as_ref();
    let rows = own_rows::first(shards, ReadOp::all(table.id), usize::MAX).map_err(failed)?;
    let unused: Vec<_> = rows.iter().filter_map(|row| row.get(KEY)).filter(|key| !is_used(key)).collect();
    if unused.is_empty() { Ok(()) } else { own_rows::delete(shards, table.id, unused).map_err(failed) }
}

fn row_after(job: &Job, time: f64) -> Result<Datum> {
    let Times::Schedule { cron, zone } = &job.times else {
        return Err(ReqlError::internal("The timers have no schedule."));
    };
    let next =
        Schedule::parse(cron, zone).and_then(|it| it.next_after(time.floor() as i64)).map_err(failed)?;
    Ok(Datum::object([
        (KEY, key_of(job.table)),
        (NEXT, pseudo::time(next as f64, pseudo::TIME_ZONE_UTC)),
        (SCHEDULE, Datum::string(format!("{cron} {zone}"))),
    ]))
}
