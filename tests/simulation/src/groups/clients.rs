//! The workload: random transactions, plain writes and readers.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use photondb_protocol::leader::{self, Leader};
use photondb_protocol::{Answer, ROOT_GROUP};
use photondb_router::Access;
use photondb_storage::{Batch, Fork};
use photondb_table::{ReadMode, TableError, ViewKind};

use super::calls::Address;
use super::catalog::{ROOT_TABLE, SPREAD_TABLE};
use super::executor::Boxed;
use super::host::Host;
use super::root::RootLeader;
use super::tables::{KEYS, Query, Rows, TABLES, Table, stored_key, with_absent};
use super::term::Term;
use super::transactions::{self, Plan, Read};
use super::view::View;
use super::world::{GROUPS, SERVERS, World};
use super::{GroupMistake, Result, deletes};
use crate::Step;

/// The longest pauses of clients.
const QUICK: Duration = Duration::from_millis(1);
const SLOW: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reader {
    Moment,
    Lazy,
    Feed,
}

impl Host {
    /// Runs an operation, for whose end the healing waits.
    pub(super) fn begin(
        self: Rc<Self>,
        name: &'static str,
        delay_max: Duration,
        operation: Boxed<'static, Result<()>>,
    ) {
        let activity = Rc::clone(&self.world.activity);
        Rc::clone(&self).spawn(async move {
            self.world.sleep_up_to(delay_max).await;
            self.check_error(name, operation.await);
            drop(activity);
        });
    }

    /// Ends the run after an error that no failure explains. Returns whether there was no error at all.
    pub(super) fn check_error(&self, name: &str, result: Result<()>) -> bool {
        let Err(error) = result else { return true };
        self.world.note(self.number, format_args!("{name} fails: {error:?}"));

        let is_refusal = matches!(error, TableError::Conflict | TableError::Moved | TableError::Remote(_));
        if !is_refusal && !error.is_outcome_unknown() && !error.is_full() {
            self.world.fail(format!("{name} fails at server {}: {error}", self.number));
        }
        false
    }
}

/// Starts several operations at almost the same time.
pub(super) fn begin_burst(world: &World) {
    let keys = if world.one_in(3) { world.choose(&TABLES).keys() } else { 0..KEYS };
    let spread = Duration::from_millis(world.choose(&[3, 30, 150]));

    if world.one_in(3) {
        deletes::begin(world, spread);
    }
    if world.one_in(10) {
        begin_overtaken_read(world);
    }
    for _ in 0..world.below(3) {
        begin_at_any_server(world, spread, &keys);
    }

    for _ in 0..3 + world.below(8) {
        if world.one_in(2) {
            begin_transaction(world, spread, any_plan(world, &keys));
            continue;
        }

        let Some(host) = world.host(world.choose(&SERVERS)) else { continue };
        if world.one_in(3) {
            // One after the other, so that a reader must not see only the second.
            let [first, second] = [any_key(world, &keys), any_key(world, &keys)];
            Rc::clone(&host).begin(
                "a write",
                spread,
                Box::pin(async move {
                    write(&host, first).await?;
                    write(&host, second).await
                }),
            );
        } else {
            let readers = [Reader::Moment, Reader::Moment, Reader::Lazy, Reader::Lazy, Reader::Feed];
            let reader = world.choose(&readers);
            let pause_max = Duration::from_millis(world.choose(&[1, 30, 1500]));
            Rc::clone(&host).begin(
                "a read",
                2 * spread,
                Box::pin(async move { read(&host, reader, pause_max).await }),
            );
        }
    }
}

/// Starts a transaction or a short statement that does not need the root's leader.
fn begin_at_any_server(world: &World, delay_max: Duration, keys: &Range<u64>) {
    let Some(host) = world.host(world.choose(&SERVERS)) else { return };
    let own = Rc::clone(&host);
    let key = any_key(world, keys);
    if world.one_in(3) {
        let kind = world.choose(&[ViewKind::OneGroup, ViewKind::Read(ReadMode::Single)]);
        let read = async move {
            let pause = async {
                own.world.sleep_up_to(Duration::from_millis(own.world.choose(&[1, 30, 300]))).await;
                Ok(())
            };
            read_briefly(&own, kind, key, pause).await
        };
        return host.begin("a short read", delay_max, Box::pin(read));
    }

    let plan = if world.one_in(3) {
        Plan { reads: Vec::new(), writes: [(key, 0)].into(), pause_max: QUICK }
    } else {
        let reads = (0..3).map(|_| Read::Key(any_key(world, keys))).collect();
        Plan { reads, writes: BTreeMap::new(), pause_max: world.choose(&[QUICK, SLOW]) }
    };
    let transaction = async move { transactions::run_at_follower(&own, &plan).await };
    host.begin("a transaction at a follower", delay_max, Box::pin(transaction));
}

/// Starts a statement in one group, which a joint commit and then a write there overtake.
fn begin_overtaken_read(world: &World) {
    let Some(term) = world.leader(ROOT_GROUP) else { return };
    let host = Rc::clone(&term.host);
    let first = SPREAD_TABLE.keys().start;
    let same_group = first + GROUPS.len() as u64;

    let own = Rc::clone(&host);
    let overtake = async move {
        let plan = Plan { reads: Vec::new(), writes: [(first, 1), (first + 1, -1)].into(), pause_max: QUICK };
        transactions::run(&RootLeader(term), &plan).await?;
        write(&own, same_group).await
    };
    let own = Rc::clone(&host);
    let read = async move { read_briefly(&own, ViewKind::OneGroup, first, overtake).await };
    host.begin("an overtaken read", QUICK, Box::pin(read));
}

/// Starts a transaction for each row of the root. They can share an entry, and only their reads conflict.
pub(super) fn begin_in_root(world: &World) {
    for key in ROOT_TABLE.keys() {
        let reads = vec![Read::Key(any_key(world, &ROOT_TABLE.keys()))];
        begin_transaction(world, QUICK, Plan { reads, writes: [(key, 0)].into(), pause_max: QUICK });
    }
}

/// Starts transactions and a reader that will still use the former home of a table after its switch.
pub(super) fn begin_before_switch(host: &Rc<Host>, table: Table) {
    begin_transaction(&host.world, QUICK, dependent_write(&host.world, table, ROOT_TABLE, SLOW));
    let reads = vec![Read::Range(table.keys()), Read::Range(SPREAD_TABLE.keys())];
    begin_transaction(&host.world, QUICK, Plan { reads, writes: BTreeMap::new(), pause_max: SLOW });

    let own = Rc::clone(host);
    Rc::clone(host).begin("a read", QUICK, Box::pin(async move { read(&own, Reader::Lazy, SLOW).await }));
}

/// Uses the new home of a table, while the former one does not know of the switch.
pub(super) fn begin_after_switch(world: &World, table: Table) {
    match world.below(3) {
        0 => begin_transaction(world, QUICK, dependent_write(world, ROOT_TABLE, table, QUICK)),
        1 => {
            let writes = [(any_key(world, &table.keys()), 1), (any_key(world, &SPREAD_TABLE.keys()), -1)];
            begin_transaction(
                world,
                QUICK,
                Plan { reads: Vec::new(), writes: writes.into(), pause_max: QUICK },
            );
        }
        _ => begin_burst(world),
    }
}

/// Reads all of one table, and writes a row of another.
fn dependent_write(world: &World, read: Table, written: Table, pause_max: Duration) -> Plan {
    let writes = [(any_key(world, &written.keys()), 0)].into();
    Plan { reads: vec![Read::Range(read.keys())], writes, pause_max }
}

fn begin_transaction(world: &World, delay_max: Duration, plan: Plan) {
    let Some(term) = world.leader(ROOT_GROUP) else { return };
    let host = Rc::clone(&term.host);
    let transaction = async move { transactions::run(&RootLeader(term), &plan).await };
    host.begin("a transaction", delay_max, Box::pin(transaction));
}

fn any_key(world: &World, keys: &Range<u64>) -> u64 {
    keys.start + world.below(keys.end - keys.start)
}

fn any_plan(world: &World, keys: &Range<u64>) -> Plan {
    let mut plan =
        Plan { pause_max: Duration::from_millis(world.choose(&[1, 1, 1, 20, 300])), ..Plan::default() };
    let amount = 1 + world.below(100) as i32;
    let amounts = world.choose::<&[i32]>(&[&[], &[0], &[0], &[amount, -amount], &[amount, -amount]]).to_vec();
    for amount in amounts {
        *plan.writes.entry(any_key(world, keys)).or_default() += amount;
    }

    for _ in plan.writes.len() as u64..1 + world.below(3) {
        let key = any_key(world, keys);
        let range = Read::Range(key..Table::of(key).keys().end);
        plan.reads.push(world.choose(&[Read::Key(key), Read::Key(key), range, Read::LongerThan(key)]));
    }
    plan
}

/// Appends a number to a row, outside of a transaction.
async fn write(host: &Host, key: u64) -> Result<()> {
    let world = &host.world;
    let catalog = host.catalog()?;
    let home = catalog.home(Table::of(key));
    let table = home.version_of(Table::of(key));
    let to = Address::leader(home.group_of(key));

    let number = world.judge.borrow_mut().new_number();
    let position = world.judge.borrow_mut().begin(world.now_us(), vec![Step::Append { key, number }]);
    let access = if world.makes(GroupMistake::RepeatWrites) { Access::AtLeader } else { Access::Write };
    let is_key_known = !world.one_in(4);

    let written = host.call(to, access, async move |replica| {
        let term = replica.term()?;
        if replica.group == ROOT_GROUP {
            return append(&term, key, number).await;
        }
        term.catch_up(catalog.version).await?;
        let keys = is_key_known.then(|| [stored_key(key)].into());
        leader::write(&*term, table, keys, append(&term, key, number)).await
    });
    let result = written.await;

    world.note(host.number, format_args!("write {position} in group {}: {result:?}", to.group));
    world.judge.borrow_mut().end(position, &result, world.now_us());
    world.summary.borrow_mut().writes += u64::from(result.is_ok());
    result
}

async fn append(term: &Term, key: u64, number: u64) -> Answer<()> {
    let table = Table::of(key);
    loop {
        let fork = Fork::new(term.newest().trees);
        let mut row =
            table.read(fork.snapshot().as_ref(), &Query::Keys(vec![key]))?.remove(&key).unwrap_or_default();
        row.list.push(number);
        if term.log(&[(table.id(), vec![row.stored(key)])], Batch::new(), Some(fork)).await? {
            return Ok(());
        }
    }
}

/// Reads all tables in one view. What it has seen is judged even if a later table fails.
pub(super) async fn read(host: &Rc<Host>, reader: Reader, pause_max: Duration) -> Result<()> {
    let world = &host.world;
    let called = world.now_us();
    let mut view = match reader {
        Reader::Moment => View::moment(host, ViewKind::Snapshot).await?,
        Reader::Lazy => View::lazy(host, ViewKind::Snapshot).await?,
        Reader::Feed => View::for_feed(host).await?,
    };
    let opened = world.now_us();
    view.opens_tables_late = world.one_in(3);

    let mut rows = Rows::new();
    let result = read_tables(&mut view, pause_max, &mut rows).await;
    world.note(
        host.number,
        format_args!("view {}, {reader:?}, called at {called}: {result:?}", view.number()),
    );
    if reader == Reader::Moment {
        world.judge.borrow_mut().add_moment(called..opened, &rows);
    }
    world.judge.borrow_mut().add_snapshot(called, rows);
    result?;
    deletes::find_token(&mut view, called).await?;

    let mut summary = world.summary.borrow_mut();
    match reader {
        Reader::Moment => summary.moments += 1,
        Reader::Lazy => summary.lazy_reads += 1,
        Reader::Feed => summary.feeds += 1,
    }
    Ok(())
}

/// Reads the table of a key with one statement. [`ViewKind::OneGroup`] only reads the group of that key, and promises one moment.
/// `meanwhile` runs between its beginning and its read.
async fn read_briefly(
    host: &Rc<Host>,
    kind: ViewKind,
    key: u64,
    meanwhile: impl Future<Output = Result<()>>,
) -> Result<()> {
    let world = &host.world;
    let called = world.now_us();
    let mut view = View::lazy(host, kind).await?;
    meanwhile.await?;

    let table = Table::of(key);
    let home = view.home(table)?;
    let is_wanted = |other: &u64| kind != ViewKind::OneGroup || home.group_of(*other) == home.group_of(key);
    let keys: Vec<_> = table.keys().filter(is_wanted).collect();
    let mut rows = view.read(table, Query::Keys(keys.clone())).await?.rows;
    for key in keys {
        rows.entry(key).or_default();
    }

    if kind == ViewKind::OneGroup {
        world.judge.borrow_mut().add_moment(called..world.now_us(), &rows);
    }
    world.judge.borrow_mut().add_snapshot(called, rows);
    world.summary.borrow_mut().short_reads += 1;
    Ok(())
}

async fn read_tables(view: &mut View, pause_max: Duration, seen: &mut Rows) -> Result<()> {
    let world = Rc::clone(&view.host.world);
    let mut tables = TABLES;
    tables.sort_by_cached_key(|_| world.below(100));

    for table in tables {
        world.sleep_up_to(pause_max).await;
        let rows = view.read(table, Query::Range(table.keys())).await?.rows;
        seen.extend(with_absent(rows.clone(), table.keys()));

        if world.one_in(4)
            && let Some(row) = rows.get(&any_key(&world, &table.keys()))
        {
            let found = filter(view, table, row.length()).await?;
            if !found.iter().eq(rows.iter().filter(|(_, other)| other.length() == row.length())) {
                world
                    .fail(format!("a filter for the length {} finds {found:?} among {rows:?}", row.length()));
            }
        }
    }
    Ok(())
}

/// Finds the rows whose lists have a length: first their keys in the index, then the rows themselves.
async fn filter(view: &mut View, table: Table, length: u64) -> Result<Rows> {
    let query = Query::Lengths(length..length + 1);
    let candidates = if view.host.world.makes(GroupMistake::ReadNewestIndex) {
        View::lazy(&view.host, ViewKind::Write).await?.read(table, query).await?
    } else {
        view.read(table, query).await?
    };

    let mut rows = view.read(table, Query::Keys(candidates.rows.into_keys().collect())).await?.rows;
    rows.retain(|_, row| row.length() == length);
    Ok(rows)
}
