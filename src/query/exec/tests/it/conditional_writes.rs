//! Writes that leave rows alone: those that another writer has taken, and conflicts that are ignored.

use std::sync::Arc;
use std::thread;

use photondb_base::ManualClock;
use photondb_exec::{Executor, Services, StoredFunctions};
use photondb_storage::MemoryEngine;
use photondb_table::byte_form;

use crate::support::recording::RecordingShards;
use crate::support::{answer_of, services};

const TAKE_FIRST: &str = "JOBS.get(0).update({state: 'taken', due: null, tags: ['b']})";
const COUNT_WRITES: &str =
    "JOBS.setWriteHook((_, old, row) => row.merge({writes: old('writes').default(0).add(1)}))";

#[derive(Clone)]
struct Queue {
    executor: Executor,
    shards: Arc<RecordingShards>,
}

fn functions() -> StoredFunctions {
    StoredFunctions::new(Arc::new(ManualClock::default()))
}

impl Queue {
    fn new(jobs: usize) -> Self {
        let services = services(Arc::new(MemoryEngine::new()), functions());
        let shards = Arc::new(RecordingShards::new(Arc::clone(&services.shards)));
        let executor = Executor::new(Arc::new(Services { shards: shards.clone(), ..services }));
        let queue = Self { executor, shards };
        queue.run("r.tableCreate('jobs')");
        queue.run(
            "[JOBS.indexCreate('state'), JOBS.indexCreate('due'), JOBS.indexCreate('tags', {multi: true})]",
        );
        queue.run("JOBS.indexWait()");
        queue.run(&format!(
            "JOBS.insert(r.range({jobs}).map(n => ({{id: n, state: 'new', due: n, tags: ['a', 'c']}})))"
        ));
        queue
    }

    fn run(&self, text: &str) -> String {
        answer_of(&self.executor, &text.replace("JOBS", "r.table('jobs')"))
    }

    /// Runs `rival` between the read and the write of a query. That write passes through its byte form, if it has one.
    fn race(&self, rival: &'static str, text: &str) -> String {
        let queue = self.clone();
        let has_byte_form = !text.contains("count()");
        self.shards.intercept_write(move |op| {
            queue.run(rival);
            if !has_byte_form {
                return op;
            }
            byte_form::decode(byte_form::encode(&op).unwrap().into(), &functions()).unwrap()
        });
        self.run(text)
    }
}

#[test]
fn a_row_that_was_taken_is_left_alone() {
    for selection in [
        "JOBS.filter({state: 'new'})",
        "JOBS.getAll(0, 1).filter(job => job('state').eq('new'))",
        "JOBS.hasFields('due')",
        "JOBS.getAll('zero', 'new', 'any', {index: 'state'})",
        "JOBS.getAll('a', 'd', {index: 'tags'})",
        "JOBS.between(r.minval, 5, {index: 'due'})",
        "JOBS.between(0, 1, {index: 'due', rightBound: 'closed'}).orderBy({index: 'due'}).limit(1)",
        "JOBS.orderBy({index: 'due'}).limit(1)",
        "JOBS.min({index: 'due'})",
        "JOBS.filter({state: 'new'}).orderBy('due').limit(1)",
        "JOBS.filter({state: 'new'}).orderBy('due').nth(0)",
        "JOBS.orderBy('due').filter({state: 'new'})(0)",
        "JOBS.filter({state: 'new'}).sample(2)",
        "JOBS.filter(job => r.random().lt(2)).filter({state: 'new'})",
        "r.expr('new').do(state => JOBS.filter(job => JOBS.count().gt(0).and(job('state').eq(state))))",
        "r.branch(true, JOBS.filter({state: 'new'}), JOBS)",
    ] {
        for write in ["update({mine: true}, ", "replace(job => job.merge({mine: true}), ", "delete("] {
            let text = format!("{selection}.{write}{{returnChanges: true}})('changes')('old_val')('id')");
            assert_eq!(Queue::new(2).race(TAKE_FIRST, &text), "[1]", "{text}");
        }
    }
}

#[test]
fn a_skipped_row_reaches_no_hook() {
    let queue = Queue::new(2);
    queue.run(COUNT_WRITES);
    let text = "JOBS.filter({state: 'new'}).update({mine: true}).pluck('replaced', 'skipped')";
    assert_eq!(queue.race(TAKE_FIRST, text), r#"{"replaced":1,"skipped":1}"#);
    assert_eq!(queue.run("JOBS('writes')"), "[1,1]");
}

#[test]
fn other_races() {
    for (rival, text, expected) in [
        ("JOBS.update({other: 1})", "JOBS.filter({state: 'new'}).update({mine: true})('replaced')", "2"),
        ("JOBS.delete()", "JOBS.filter({due: 0}).replace({id: 0})('inserted')", "0"),
        ("JOBS.get(0).delete()", "JOBS.limit(1).delete()('deleted')", "1"),
        (
            "JOBS.get(0).update({due: 'x'})",
            "JOBS.filter(job => job('due').add(1).gt(0)).delete()('errors')",
            "1",
        ),
        // The second selection needs the variables again.
        (
            TAKE_FIRST,
            "r.do('new', 1, (state, n) => JOBS.getAll(state, {index: 'state'}).limit(n).delete())('deleted')",
            "1",
        ),
        // A row that is selected twice has no rival in itself.
        ("null", "JOBS.getAll('a', 'c', {index: 'tags'}).update({tags: []})('unchanged')", "2"),
    ] {
        assert_eq!(Queue::new(2).race(rival, text), expected, "{text}");
    }
}

#[test]
fn six_workers_claim_each_job_once() {
    let queue = Queue::new(300);
    let claim = "JOBS.filter({state: 'new'}).orderBy('due').limit(1)
        .update(job => ({state: 'taken', claims: job('claims').default(0).add(1)}))('replaced')";
    let claims: usize = thread::scope(|scope| {
        let work = || (0..=300).take_while(|_| queue.run(claim) == "1").count();
        [(); 6].map(|()| scope.spawn(work)).into_iter().map(|worker| worker.join().unwrap()).sum()
    });
    assert_eq!(claims, 300);
    assert_eq!(queue.run("JOBS.filter({claims: 1}).count()"), "300");
}

#[test]
fn conflicts_can_be_ignored() {
    let queue = Queue::new(1);
    queue.run(COUNT_WRITES);
    let text = "JOBS.insert([{id: 0, n: 1}, {id: 1, n: 2}, {id: 1, n: 3}], {conflict: 'ignore'})
        .pluck('errors', 'inserted', 'unchanged')";
    assert_eq!(queue.race("null", text), r#"{"errors":0,"inserted":1,"unchanged":2}"#);
    assert_eq!(queue.run("JOBS.pluck('n', 'writes')"), r#"[{},{"n":2,"writes":1}]"#);
}

#[test]
fn without_a_rival_the_condition_agrees_with_the_index() {
    let queue = Queue::new(0);
    let long = "x".repeat(3000);
    let values = format!(
        r"[-0.0, 0, -1.5, true, false, '', 'a', 'é', '{long}', '{long}y', [], [1], [1, 'a'], [[1]], [true], ['{long}', 2],
            r.epochTime(1), r.epochTime(1).inTimezone('+01'), r.binary('a'), r.binary('')]"
    );
    queue.run(&format!(
        "JOBS.insert(r.expr({values}).add([null, [null], {{}}]).map(value => ({{due: value, tags: value}})))"
    ));

    for index in ["due", "tags"] {
        for selection in [
            format!("getAll(a, b, {{index: '{index}'}})"),
            format!("between(a, b, {{index: '{index}'}})"),
            format!("between(a, b, {{index: '{index}', leftBound: 'open', rightBound: 'closed'}})"),
        ] {
            let text = format!(
                "r.expr({values}).add([r.minval, r.maxval, [1, r.minval], [1, r.maxval]])
                    .do(all => all.forEach(a => all.forEach(b => JOBS.{selection}.update({{}})))).pluck('errors', 'skipped')"
            );
            assert_eq!(queue.run(&text), r#"{"errors":0,"skipped":0}"#, "{selection}");
        }
    }
}
