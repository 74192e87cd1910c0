//! Random histories with shards, cold rows, encryption, change logs, schema changes, failovers and a jumping clock. A restore
//! has exactly the writes that were acknowledged before its moment, apart from those under way.
//!
//! The seed decides the features and the steps, but not their timing. `PHOTONDB_RESTORE_SEED` repeats one.

mod site;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread;
use std::time::Duration;

use fastrand::Rng;
use serde_json::{Value, json};

use self::site::Site;
use super::{now_ms, request};

const KEYS: u64 = 40;
/// Shorter documents stay on all servers.
const NOTE_BYTES: usize = 100;
const JUMP_SECONDS: i64 = 7200;
const CONTENTS: &str =
    "r.expr({rows: r.table('t').coerceTo('array'), ticks: r.table('ticks')('id').coerceTo('array')})";

type Rows = BTreeMap<u64, Value>;

#[derive(Debug)]
struct Features {
    is_encrypted: bool,
    has_change_log: bool,
    has_jumps: bool,
    full_after_seconds: u32,
    steps: Vec<Step>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Insert,
    Update,
    Delete,
    Read,
    Flush,
    Reshard,
    AddOrDropColumn,
    CreateIndex,
    FailOver,
    /// Lets the backup take a base.
    Pause,
}

impl Features {
    fn choose(seed: u64, random: &mut Rng) -> Self {
        // Odd seeds, like that of the sample, have everything.
        let mut is_chosen = || seed % 2 == 1 || random.bool();
        let mut steps = vec![Step::Insert, Step::Update, Step::Update, Step::Delete, Step::Read, Step::Pause];
        for step in [Step::Flush, Step::Reshard, Step::AddOrDropColumn, Step::CreateIndex, Step::FailOver] {
            if is_chosen() {
                steps.push(step);
            }
        }
        Self {
            is_encrypted: is_chosen(),
            has_change_log: is_chosen(),
            has_jumps: is_chosen(),
            full_after_seconds: if is_chosen() { 5 } else { 86_400 },
            steps,
        }
    }
}

/// A step, the right times between which it took effect, and the rows after it.
struct Event {
    step: Step,
    during_ms: Range<u64>,
    rows: Rows,
}

struct History {
    site: Site,
    random: Rng,
    rows: Rows,
    /// The default of the column `extra`, while that exists.
    extra: Option<u8>,
    events: Vec<Event>,
    /// Where a second client writes. That ends when this is dropped or 0.
    http_port: Arc<AtomicU16>,
}

impl History {
    fn begin(site: Site, features: &Features, random: Rng) -> Self {
        site.execute("CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, n int, note text) STORAGE local");
        site.execute("CREATE TABLE IF NOT EXISTS ticks (id int PRIMARY KEY)");
        if features.has_change_log {
            site.run("['t', 'ticks'].forEach(name => r.table(name).config().update({change_log: {}}))");
        }

        let http_port = Arc::new(AtomicU16::new(site.server().http_port().expect("HTTP is on")));
        let mut history =
            Self { site, random, rows: Rows::new(), extra: None, events: Vec::new(), http_port };
        history.take(Step::Insert);
        history
    }

    fn take(&mut self, step: Step) {
        let began_ms = now_ms();
        println!("{began_ms}: {step:?}");

        // With few values, rows often return to a version that is cached or cold.
        let value = self.random.u8(..3);
        let divisor = self.random.u64(2..5);
        match step {
            Step::Insert => self.insert(value),
            Step::Update => {
                self.site.execute(&format!("UPDATE t SET n = {value} WHERE id % {divisor} = 1"));
                for (_, row) in self.rows.iter_mut().filter(|(id, _)| *id % divisor == 1) {
                    row["n"] = json!(value);
                }
            }
            Step::Delete => {
                self.site.execute(&format!("DELETE FROM t WHERE id % {divisor} = 0"));
                self.rows.retain(|id, _| id % divisor != 0);
            }
            Step::Read => self.site.run(&format!("r.range({KEYS}).map(id => r.table('t').get(id))")),
            Step::Flush => self.site.execute("FLUSH TABLE t"),
            Step::Reshard => {
                self.site.run(&format!("r.table('t').reconfigure({{shards: {divisor}, replicas: 2}})"))
            }
            Step::AddOrDropColumn => self.add_or_drop_column(value),
            Step::CreateIndex => {
                self.site.execute(&format!("CREATE INDEX IF NOT EXISTS by_n_{value} ON t (n)"))
            }
            Step::FailOver => {
                self.site.fail_over(if value == 0 { "TERM" } else { "KILL" });
                self.http_port.store(self.site.server().http_port().expect("HTTP is on"), Ordering::Relaxed);
            }
            Step::Pause => thread::sleep(Duration::from_millis(2000)),
        }
        self.events.push(Event { step, during_ms: began_ms..now_ms() + 1, rows: self.rows.clone() });

        // Leaves moments at which no step is under way.
        thread::sleep(Duration::from_millis(5));
    }

    fn insert(&mut self, value: u8) {
        let note = "n".repeat(NOTE_BYTES);
        self.site.execute(&format!(
            "INSERT INTO t (id, n, note) SELECT i, {value}, '{note}' FROM generate_series(1, {KEYS}) i ON CONFLICT DO NOTHING"
        ));
        for id in 1..=KEYS {
            let row = self.rows.entry(id).or_insert_with(|| json!({"id": id, "n": value, "note": note}));
            set_extra(row, self.extra);
        }
    }

    fn add_or_drop_column(&mut self, default: u8) {
        if self.extra.take().is_some() {
            self.site.execute("ALTER TABLE t DROP COLUMN IF EXISTS extra");
        } else {
            self.site.execute(&format!("ALTER TABLE t ADD COLUMN IF NOT EXISTS extra int DEFAULT {default}"));
            self.extra = Some(default);
        }
        self.rows.values_mut().for_each(|row| set_extra(row, self.extra));
    }

    /// Lets the clock be wrong for a few steps, with writes on both sides of each jump.
    fn jump(&mut self, seconds: i64, steps: &[Step]) {
        let step = steps[self.random.usize(..steps.len())];
        for (error_seconds, steps) in [(0, &[][..]), (seconds, &[step]), (0, &[])] {
            println!("{}: the clock is wrong by {error_seconds} s", now_ms());
            self.site.set_clock_error(error_seconds);
            [Step::Delete, Step::Insert].iter().chain(steps).for_each(|step| self.take(*step));
        }
    }

    fn check_rows(&self, time_ms: u64, restored: &Value) {
        let with_key = |row: &Value| (row["id"].as_u64().expect("a key"), row.clone());
        let rows: Rows = restored.as_array().expect("rows").iter().map(with_key).collect();
        let before =
            self.events.iter().rfind(|event| event.during_ms.end <= time_ms).expect("the first insert");
        let after = self.events.iter().find(|event| event.during_ms.contains(&time_ms)).unwrap_or(before);

        if after.step == Step::AddOrDropColumn {
            // It changes the rows in several commits.
            for id in 1..=KEYS {
                let allowed = [before.rows.get(&id), after.rows.get(&id)];
                assert!(
                    allowed.contains(&rows.get(&id)),
                    "{time_ms}: {:?} instead of {allowed:?}",
                    rows.get(&id)
                );
            }
        } else if rows != after.rows {
            assert_eq!(rows, before.rows, "at {time_ms}");
        }
    }
}

fn set_extra(row: &mut Value, extra: Option<u8>) {
    match extra {
        Some(extra) => row["extra"] = json!(extra),
        None => drop(row.as_object_mut().expect("an object").remove("extra")),
    }
}

/// Inserts the keys from 0 on. Returns when each was under way, which never ends if its outcome is unknown.
fn tick(http_port: impl Fn() -> Option<u16>) -> Vec<Range<u64>> {
    let mut ticks = Vec::new();
    while let Some(port @ 1..) = http_port() {
        let body = json!({"query": format!("r.table('ticks').insert({{id: {}}})", ticks.len())});
        let began_ms = now_ms();
        let reply = request(port, "POST /api/query", &body.to_string());
        let is_acknowledged = reply.is_some_and(|reply| reply.contains(r#""inserted":1"#));
        ticks.push(began_ms..if is_acknowledged { now_ms() + 1 } else { u64::MAX });
        thread::sleep(Duration::from_millis(30));
    }
    assert!(ticks.iter().any(|during_ms| during_ms.end < u64::MAX));
    ticks
}

fn check_ticks(ticks: &[Range<u64>], time_ms: u64, restored: &Value) {
    let keys: BTreeSet<usize> = serde_json::from_value(restored.clone()).expect("keys");
    for (key, during_ms) in ticks.iter().enumerate().filter(|(_, during_ms)| !during_ms.contains(&time_ms)) {
        assert_eq!(keys.contains(&key), during_ms.end <= time_ms, "the insert of {during_ms:?} at {time_ms}");
    }
}

fn run(seed: u64, restores: usize) {
    let mut random = Rng::with_seed(seed);
    let features = Features::choose(seed, &mut random);
    println!("PHOTONDB_RESTORE_SEED={seed}: {features:?}");
    let folder = tempfile::tempdir().expect("a folder");
    let mut history = History::begin(Site::start(folder.path(), &features), &features, random.fork());
    history.site.wait_for_backup();
    let port = Arc::downgrade(&history.http_port);
    let ticker = thread::spawn(move || tick(|| Some(port.upgrade()?.load(Ordering::Relaxed))));

    // The hours before a clock is behind are uncertain, and those after it was ahead. This order leaves a certain middle.
    if features.has_jumps {
        history.jump(-JUMP_SECONDS, &features.steps);
    }
    let mut certain_ms = now_ms()..u64::MAX;
    let mut steps = features.steps.repeat(2);
    random.shuffle(&mut steps);
    for step in steps {
        history.take(step);
    }
    if features.has_jumps {
        certain_ms.end = now_ms();
        history.jump(JUMP_SECONDS, &features.steps);
    }

    history.http_port.store(0, Ordering::Relaxed);
    let ticks = ticker.join().expect("no panic");
    history.site.wait_for_backup();
    let idle_ms = history.site.wait_for_backup();
    history.site.destroy();

    let mut moments = vec![idle_ms, certain_ms.start];
    for event in random.choose_multiple(&history.events[1..], restores) {
        moments.push(if random.bool() { event.during_ms.end } else { random.u64(event.during_ms.clone()) });
    }
    for time_ms in moments {
        match history.site.ask_restored(time_ms, CONTENTS) {
            Ok(restored) => {
                history.check_rows(time_ms, &restored["rows"]);
                check_ticks(&ticks, time_ms, &restored["ticks"]);
            }
            Err(refusal) => {
                println!("{time_ms}: {refusal}");
                assert!(!certain_ms.contains(&time_ms) && refusal.contains("clock was set back"));
            }
        }
    }
}

#[test]
#[ignore = "long run"]
fn restores_have_exactly_the_acknowledged_writes() {
    let restores = photondb_sample::size(14, 40, "restores of a history");
    if let Ok(seed) = std::env::var("PHOTONDB_RESTORE_SEED") {
        return run(seed.parse().expect("a number"), restores);
    }

    let first = photondb_sample::seed();
    for number in 0..photondb_sample::size(1, 8, "histories") {
        run(first.wrapping_add(number), restores);
    }
}
