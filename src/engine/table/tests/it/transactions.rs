//! Transactions over two tables: at power failures, and as subscribers see them.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering};

use photondb_base::{ManualClock, Random, SeededRandom, TableId, TreeId};
use photondb_datum::{Datum, packed};
use photondb_storage::{Cut, Direction, DiskEngine, Engine, KeyRange, OpenOptions, SimulatedDisk};
use photondb_table::{
    Conflict, Evaluator, IndexLayout, LocalShards, LocalShardsOptions, Shards, TableLayout, Tables,
    Transaction, Verb, WriteOp, WritePause, check_table,
};

use crate::support::{Fixture, Functions, Recorder, TABLE, index, insert, layout, replace, row};

const ACCOUNTS: i32 = 20;
const OPENING_SUM: i32 = 100;
const OTHER: TableId = TableId(2);

/// Two tables of accounts. The first one has an index.
fn layouts() -> [TableLayout; 2] {
    let indexes = vec![IndexLayout { ready: true, ..index(1, "sum", false) }];
    [TableLayout { indexes, ..layout() }, TableLayout { id: OTHER, tree: TreeId(17), ..layout() }]
}

fn number(document: &Datum, field: &str) -> i32 {
    document.get(field).and_then(|value| value.as_number()).expect("a number") as i32
}

fn open_accounts(transaction: &Transaction) {
    let account = |id| row(id, &[("sum", OPENING_SUM.into()), ("entries", 0.into())]);
    for table in [TABLE, OTHER] {
        let op = insert((0..ACCOUNTS).map(account).collect(), Conflict::Error);
        transaction.write(WriteOp { table, ..op }).unwrap();
    }
}

fn add(transaction: &Transaction, table: TableId, id: i32, amount: i32) {
    let op = replace(vec![id.into()], Verb::Update, move |old| {
        let (sum, entries) = (number(old, "sum") + amount, number(old, "entries") + 1);
        Ok(row(
            id,
            &[("sum", sum.into()), ("entries", entries.into()), ("text", "x".repeat(900).as_str().into())],
        ))
    });
    assert_eq!(transaction.write(WriteOp { table, ..op }).unwrap().replaced, 1);
}

fn open_engine(disk: SimulatedDisk) -> DiskEngine {
    let options = OpenOptions::new(Arc::new(disk));
    DiskEngine::open(OpenOptions { background: false, checkpoint_log_bytes: 30_000, ..options }).unwrap()
}

/// Recovers a disk, and checks the total and the index. Returns the number of transfers that it has.
fn recovered_transfers(disk: SimulatedDisk) -> i32 {
    let (engine, evaluator) = (open_engine(disk), Arc::new(Functions) as Arc<dyn Evaluator>);
    let snapshot = engine.snapshot();
    let (mut total, mut entries) = (0, 0);
    for layout in layouts() {
        let mut cursor = snapshot.range(layout.tree, KeyRange::all(), Direction::Forward);
        while let Some((_, stored)) = cursor.next().unwrap() {
            let account = packed::decode(stored).unwrap();
            total += number(&account, "sum");
            entries += number(&account, "entries");
        }
        assert!(check_table(&snapshot, layout, &[], &evaluator, &mut |_| {}).unwrap().problems.is_empty());
    }
    assert_eq!((total, entries % 2), (2 * ACCOUNTS * OPENING_SUM, 0));
    entries / 2
}

#[test]
fn transfers_keep_their_total_at_every_power_failure() {
    let (disk, random) = (SimulatedDisk::new(), SeededRandom::new(3));
    let engine = Arc::new(open_engine(disk.clone()));
    let (clock, options) = (Arc::new(ManualClock::default()), LocalShardsOptions::default());
    let shards = Arc::new(LocalShards::new(engine.clone(), Arc::new(Functions), clock, options));
    shards.follow(layouts().map(|layout| (layout.id, Some(layout))).into(), WritePause::default()).unwrap();
    let begin = || Arc::clone(&shards).begin().unwrap();
    let opening = begin();
    open_accounts(&opening);
    opening.commit().unwrap().wait(engine.as_ref()).unwrap();
    drop(opening);

    let (acknowledged, cuts) = (Arc::new(AtomicI32::new(0)), Arc::new(AtomicU64::new(0)));
    let (least, seeds) = (acknowledged.clone(), cuts.clone());
    disk.observe(Some(Arc::new(move |disk, _| {
        for cut in [Cut::DropUnsynced, Cut::Prefix, Cut::Reorder, Cut::KeepAll] {
            let found = recovered_transfers(disk.after_cut(cut, seeds.fetch_add(1, Ordering::Relaxed)));
            assert!(found >= least.load(Ordering::Relaxed), "an acknowledged transfer is lost");
        }
    })));
    for done in 1..=90 {
        let (transfer, amount) = (begin(), 1 + random.below(50) as i32);
        add(&transfer, TABLE, random.below(ACCOUNTS as u64) as i32, -amount);
        add(&transfer, OTHER, random.below(ACCOUNTS as u64) as i32, amount);
        let acknowledgement = transfer.commit().unwrap();
        // Several transfers share a sync.
        if random.below(2) == 0 {
            acknowledgement.wait(engine.as_ref()).unwrap();
            acknowledged.store(done, Ordering::Relaxed);
        }
    }
    disk.observe(None);
    assert!(cuts.load(Ordering::Relaxed) > 400 && engine.statistics().checkpoints > 2);
}

#[test]
fn subscribers_receive_only_the_net_changes_of_a_commit() {
    let fixture = Fixture::over(Arc::default());
    layouts().into_iter().for_each(|layout| fixture.open(layout));
    let begin = || Arc::clone(&fixture.shards).begin().unwrap();
    let opening = begin();
    open_accounts(&opening);
    opening.commit().unwrap();
    let recorder = Arc::new(Recorder::default());
    let _subscriptions =
        [TABLE, OTHER].map(|table| fixture.shards.subscribe(table, recorder.clone()).unwrap());

    let (transfer, late) = (begin(), begin());
    for (table, id, amount) in [(OTHER, 3, 5), (TABLE, 7, -2), (TABLE, 7, -3)] {
        add(&transfer, table, id, amount);
    }
    transfer.write(insert(vec![row(99, &[])], Conflict::Error)).unwrap();
    transfer.write(replace(vec![99.into()], Verb::Delete, |_| Ok(Datum::Null))).unwrap();
    add(&late, OTHER, 3, 1);
    assert!(recorder.changes.lock().is_empty());
    transfer.commit().unwrap();
    assert!(late.commit().is_err() && late.has_conflict());

    let sum = |document: &Option<Datum>| number(document.as_ref().expect("a document"), "sum");
    let changes = recorder.changes.lock();
    let seen: Vec<_> =
        changes.iter().map(|each| (each.table, each.position, sum(&each.old), sum(&each.new))).collect();
    let position = fixture.engine.applied();
    assert_eq!(seen, [(TABLE, position, 100, 95), (OTHER, position, 100, 105)]);
}
