//! Policies, feeds, transactions and the life of files.

use std::sync::{Arc, Mutex};

use photondb::{Database, DatabaseOptions};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_server::database::local_tables;
use photondb_storage::cold::ColdPlace;
use photondb_storage::{Cut, Direction, Disk, DiskEngine, Engine, KeyRange, OpenOptions, check_disk};
use photondb_table::cold::Ledger;
use photondb_table::{Change, CloseReason, Subscriber};

use super::tiered::{Tiered, eventually};
use crate::columns::begin;
use crate::columns::subject::{ON, shown, wire};

const SUM: &str = "r.table('t').sum('n')";

#[test]
fn policies_flush_by_rows_and_by_time() {
    let tiered = Tiered::with_rows(100);
    tiered.set_policy("{rows: 100}");
    eventually(|| tiered.statistics().cold_rows == 100);
    tiered.insert(100, 110);
    let status = "r.db('rethinkdb').table('cold_status').map(t => [t('hot_rows'), t('files'), t('last_flush').le(r.now())])";
    assert_eq!(tiered.json(status), "[[10,1,true]]");
    tiered.set_policy("{seconds: 1}");
    eventually(|| tiered.statistics().hot_rows == 0);
    let bytes: u64 = tiered.files().iter().map(|file| file.metadata().unwrap().len()).sum();
    assert_eq!(tiered.statistics().cold_bytes, bytes);
}

#[test]
fn a_policy_leaves_out_users_with_few_bytes() {
    let tiered = Tiered::with_table(ON);
    tiered.run("r.tableDrop('t')");
    tiered.write(
        "r.db('rethinkdb').table('table_config').insert({db: 'test', name: 't', primary_key: '_key', table_type: {kind: 'user'}, \
         key_columns: ['_user', 'id'], cold: {rows: 1}, columns: [{name: '_user', type: 'text'}, {name: 'id', type: 'integer'}, \
         {name: '_updated', type: 'timestamptz'}]})",
    );
    let long = "x".repeat(70_000);
    tiered.write(&format!(
        "r.table('t').insert([{{_user: '../a', id: 1}}, {{_user: 'b', id: 1, text: '{long}'}}])"
    ));
    let directories =
        || -> Vec<_> { tiered.files().iter().map(|file| file.parent().unwrap().to_owned()).collect() };
    let [a, b] = ["!2e!2e!2fa", "b"].map(|user| tiered.root.path().join("local/test/t").join(user));
    eventually(|| tiered.statistics().cold_rows == 1);
    assert_eq!(directories(), [b.as_path()]);
    assert_eq!((tiered.flush().rows, tiered.compact().files), (1, 0));
    assert_eq!(directories(), [a.as_path(), b.as_path()]);
    tiered.write("r.table('t').filter({_user: 'b'}).delete()");
    eventually(|| directories() == [a.as_path()]);
}

/// The field `n` before each change.
#[derive(Default)]
struct OldValues(Mutex<Vec<Option<Datum>>>);

impl Subscriber for OldValues {
    fn change(&self, change: &Arc<Change>) {
        self.0.lock().unwrap().push(change.old.as_ref().and_then(|old| old.get("n")));
    }

    fn closed(&self, _why: CloseReason) {}
}

#[test]
fn feeds_and_transactions_notice_nothing() {
    let tiered = Tiered::with_rows(10);
    let (feed, database) =
        (Arc::new(OldValues::default()), tiered.database.server_context().backend.database().unwrap());
    let _subscription = database.sources.shards.subscribe(tiered.table(), feed.clone()).unwrap();
    let table = Term::table("t");
    // The first flush, a later one, and a compaction.
    for (step, change) in [Tiered::flush, Tiered::flush, Tiered::compact].into_iter().enumerate() {
        let mut transaction = tiered.database.begin().unwrap();
        transaction.run_term(&table).unwrap();
        transaction.run_term(&table.get(step as i32).update(Term::object(&[("n", 50.into())]))).unwrap();
        assert!(change(&tiered).rows > 0);
        transaction.commit().unwrap();
        assert_eq!(std::mem::take(&mut *feed.0.lock().unwrap()), [Some(Datum::from(step as i32))]);
        assert_eq!(tiered.statistics().hot_rows, [1, 1, 2][step]);
    }
}

#[test]
fn writes_during_flushes_and_compactions_are_kept() {
    let tiered = Tiered::with_rows(100);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            (0..1000).for_each(|n| {
                tiered.write(&format!("r.table('t').get({}).update(row => ({{n: row('n').add(1)}}))", n % 70))
            });
        });
        while !writer.is_finished() {
            tiered.flush();
            tiered.compact();
        }
    });
    tiered.flush();
    assert_eq!((tiered.json(SUM).as_str(), tiered.statistics().cold_rows), ("[1450]", 100));
    tiered.write("r.table('t').delete()");
    eventually(|| tiered.files().is_empty());
}

#[test]
fn indexes_views_and_expiry_read_cold_documents() {
    let tiered = Tiered::with_rows(10);
    tiered.write("r.table('t').get(9).update({at: r.epochTime(0)})");
    tiered.flush();
    tiered.run("[r.table('t').indexCreate('n', {unique: true}), r.table('t').indexWait()]");
    assert_eq!(tiered.json("r.table('t').insert({n: 3})('errors')"), "[1]");
    tiered.write(r#"r.table('t').config().update({ttl: {field: 'at'}, views: [{into: 'v', query: "r.table('t').filter(row => row('n').gt(6))"}]})"#);
    eventually(|| tiered.json("r.table('v')('id')") == "[7,8]");
    assert_eq!(tiered.statistics().cold_rows, 9);
    assert!(tiered.json("r.table('v').config().update({cold: {}})").contains("cannot be flushed"));
}

#[test]
fn small_and_half_dead_files_are_rewritten() {
    let tiered = Tiered::with_table(ON);
    for part in 0..8 {
        tiered.insert(10 * part, 10 * part + 10);
        tiered.flush();
    }
    eventually(|| tiered.files().len() == 1);
    let merged = tiered.files();
    tiered.write("r.table('t').between(0, 40).delete()");
    eventually(|| !merged[0].exists());
    assert_eq!((tiered.json(SUM).as_str(), tiered.files().len()), ("[180]", 1));
}

#[test]
fn compaction_separates_the_keys_of_files() {
    let tiered = Tiered::with_table(ON);
    // The long round has files that are too large to be merged.
    let text = "x".repeat(photondb_sample::size(10, 60_000, "bytes of a document"));
    for part in 0..3 {
        tiered.write(&format!(
            "r.table('t').insert(r.range(600).map(n => ({{id: n.mul(3).add({part}), n: 1, text: '{text}'}})))"
        ));
        tiered.flush();
    }
    let moved = tiered.compact();
    assert_eq!(moved.rows, 1800);
    let tree = tiered.database.state().table("test", "t").unwrap().tree;
    let mut cursor = tiered.engine.snapshot().range(tree, KeyRange::all(), Direction::Forward);
    assert!(
        std::iter::from_fn(|| cursor.next().unwrap())
            .map(|(_, stub)| ColdPlace::of(&stub).unwrap())
            .is_sorted()
    );
    assert_eq!(tiered.statistics().cold_rows, 1800);
    assert_eq!(tiered.compact().rows, 0);
    assert_eq!(tiered.json(SUM), "[1800]");
}

#[test]
fn the_caches_follow_that_of_the_engine() {
    const MEBIBYTE: u64 = 1024 * 1024;
    let tiered = Tiered::with_table(ON);
    let text = "x".repeat(MEBIBYTE as usize);
    tiered.write(&format!(
        "r.table('t').insert(r.range(28).map(id => ({{id: id, data: r.expr('{text}').coerceTo('binary')}})))"
    ));
    tiered.flush();
    let read_all = || tiered.json("r.range(28).map(id => r.table('t').get(id)('id')).sum()");
    assert_eq!(read_all(), "[378]");
    std::fs::remove_file(&tiered.files()[0]).unwrap();
    assert_eq!(read_all(), "[378]");
    tiered.engine.set_cache_bytes_max(100 * MEBIBYTE);
    tiered.json("r.table('t').get(0)('id')");
    assert!(read_all().contains("missing"));
}

#[test]
fn a_file_stays_while_a_snapshot_can_read_it() {
    let tiered = Tiered::with_rows(10);
    tiered.flush();
    let transaction = begin(&tiered);
    assert_eq!(tiered.answer("r.table('t').count()", &transaction), "[10]");
    tiered.write("r.table('t').delete()");
    tiered.compact();
    assert_eq!((tiered.statistics().files, tiered.files().len()), (0, 1));
    assert_eq!(tiered.answer(SUM, &transaction), "[45]");
    tiered.run("r.db('rethinkdb').table('transactions').delete()");
    eventually(|| tiered.files().is_empty());
}

#[test]
fn a_program_without_the_tier_needs_the_documents_back() {
    let tiered = Tiered::with_rows(1000);
    let open = || {
        let engine =
            DiskEngine::open(OpenOptions::new(Arc::new(tiered.disk.after_cut(Cut::KeepAll, 0)))).unwrap();
        Database::open_on(Arc::new(engine), &DatabaseOptions::in_memory(), local_tables)
    };
    let is_clean =
        || tiered.files().is_empty() && Ledger::all(tiered.engine.snapshot().as_ref()).unwrap().is_empty();
    tiered.flush();
    assert!(open().err().unwrap().to_string().contains("--features sql"));
    tiered.set_policy("null");
    eventually(is_clean);
    assert_eq!(shown(open().unwrap().run(&wire(SUM))), "[4500]");
    tiered.set_policy("{}");
    assert_eq!(tiered.flush().rows, 1000);
    tiered.run("r.tableDrop('t')");
    eventually(is_clean);
}

#[test]
fn the_data_file_shrinks_to_a_fifth() {
    let tiered = Tiered::with_table(ON);
    let text: String =
        (0..64u64).map(|n| format!("{:016x}", n.wrapping_mul(0x9e37_79b9_7f4a_7c15))).collect();
    tiered.write(&format!("r.table('t').insert(r.range(12000).map(n => ({{n: 1, text: '{text}'}})))"));
    let data_bytes = || {
        tiered.engine.compact(&|| true).unwrap();
        tiered.engine.statistics().data_bytes
    };
    let before = data_bytes();
    tiered.flush();
    // The background thread holds snapshots for moments, which keep slots from being freed.
    eventually(|| data_bytes() * 5 <= before);
    assert_eq!(tiered.json(SUM), "[12000]");
    let report = check_disk(&(Arc::new(tiered.disk.after_cut(Cut::KeepAll, 0)) as Arc<dyn Disk>)).unwrap();
    assert_eq!(report.problem_count, 0, "{:?}", report.problems);
}

#[test]
fn storages_are_managed_through_a_system_table() {
    let tiered = Tiered::with_rows(10);
    let storages = "r.db('rethinkdb').table('storages')";
    tiered.write(&format!("{storages}.insert({{id: 's', type: 'filesystem', path: 'a/${{table_name}}'}})"));
    tiered.set_policy("{storage: 's'}");
    tiered.flush();
    for (write, error) in [
        ("get('s').delete()", "used by table `test.t`"),
        ("get('local').delete()", "built-in"),
        ("get('s').update({path: 'b'})", "must be copied"),
        ("get('s').update({user_template: '../${user_id}'})", "may only contain"),
        ("get('s').update({path: 'a/${tenant}'})", "may only contain"),
        ("get('s').update({color: 1})", "Unexpected key"),
        ("insert({id: 'x', type: 'tape', path: 'x'})", "`type` must be"),
    ] {
        let answer = tiered.json(&format!("{storages}.{write}"));
        assert!(answer.contains(error), "{write}: {answer}");
    }
    for (policy, error) in
        [("{storage: 'x'}", "does not exist"), ("{rows: 0}", "positive"), ("1", "Expected an object")]
    {
        assert!(
            tiered.json(&format!("r.table('t').config().update({{cold: {policy}}})")).contains(error),
            "{policy}"
        );
    }
    std::fs::rename(tiered.root.path().join("a"), tiered.root.path().join("b")).unwrap();
    tiered.write(&format!("{storages}.get('s').update({{path: 'b'}})"));
    tiered.set_policy("{}");
    assert_eq!(tiered.compact().rows, 10);
    tiered.write(&format!("{storages}.get('s').delete()"));
    assert_eq!((tiered.json(SUM).as_str(), tiered.files().len()), ("[45]", 1));

    // It is only defined, and never used.
    let credentials = "{access_key_id: 'a', secret_access_key: 'hunter2', endpoint: 'https://127.0.0.1:1'}";
    tiered.write(&format!(
        "{storages}.insert({{id: 'b', type: 's3', path: 's3://bucket', credentials: {credentials}}})"
    ));
    for write in ["insert({id: 'b',", "get('b').replace({id: 'c',", "get('b').replace({"] {
        let answer = tiered.json(&format!("{storages}.{write} credentials: {credentials}}})('first_error')"));
        assert!(answer.contains("key `id`") && !answer.contains("hunter2"), "{answer}");
    }
    tiered.write(&format!("{storages}.get('b').update({{description: 'kept'}})"));
    assert_eq!(tiered.json(&format!("{storages}('credentials')")), "[true,false]");
    let state = tiered.database.state();
    assert!(state.storage("b").unwrap().credentials.as_ref().unwrap().contains("hunter2"));
    assert!(!format!("{state:?}").contains("hunter2"));
}
