//! The functions of rules, checks and defaults stop with the query that calls them.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use photondb_base::{Cancel, Clock, ManualClock, SystemClock};
use photondb_exec::{Executor, Request, RestrictedLimits, Services};
use photondb_storage::MemoryEngine;

use super::{Site, functions, user};
use crate::support::{self, answer_of, answer_text, query_of};

const ANN: &str = "{uid: 'ann'}";
/// Never ends for the row 2.
const CONDITION: &str = "r.range(row('n')).count(x => x.lt(0)).eq(0)";
const QUERIES_OF_ROW: [&str; 5] = [
    "r.table('t').get(2)",
    "r.table('t').getAll(2).count()",
    "r.table('t').count()",
    "r.table('t').coerceTo('array')",
    "r.table('t').get(2).delete()",
];

fn site(duration_max: Duration) -> Site {
    let engine = Arc::new(MemoryEngine::new());
    let services = support::services(engine.clone(), functions());
    let services = Arc::new(Services { clock: Arc::new(SystemClock::default()), ..services });
    let mut limits = RestrictedLimits::default();
    limits.duration_max = duration_max;
    let executor = Executor::new(Arc::clone(&services)).with_restricted_limits(Arc::new(RwLock::new(limits)));
    let site = Site { engine, executor, services };
    site.admin("r.tableCreate('t')");
    site.insert("t", "[{id: 1, n: 1}, {id: 2, n: 1e15}]");
    let function = format!("\"(auth, row) => {CONDITION}\"");
    site.set_rules(
        "t",
        &format!("{{read: [{{where: {function}}}], insert: {function}, delete: {function}}}"),
    );
    site
}

#[test]
fn the_time_limit_includes_rules() {
    let site = site(Duration::from_millis(50));
    for query in QUERIES_OF_ROW.into_iter().chain(["r.table('t').insert({n: 1e15})"]) {
        let answer = site.ask(ANN, query);
        assert!(answer.starts_with("Limit reached: a query may run for 0.05 s."), "{query}: {answer}");
    }
    assert_eq!(site.admin("r.table('t')('id')"), "[1,2]");
}

#[test]
fn the_time_limit_includes_checks_and_defaults() {
    let site = site(Duration::from_millis(50));
    let check = format!("checks: [{{name: 'slow', function: \"row => {CONDITION}\"}}]");
    // A default is tried when it is declared. This one ends only at the time of the clock that declares it.
    let clock = Arc::new(ManualClock::default());
    let end = format!("r.branch(r.now().toEpochTime().eq({}), 1, 1e15)", clock.now_seconds());
    let default =
        format!("columns: [{{name: 'm', type: 'bigint', default_function: '() => r.range({end}).sum()'}}]");
    let designer = Executor::new(Arc::new(Services { clock, ..Services::clone(&site.services) }));
    for (table, declaration) in [("checked", check), ("filled", default)] {
        answer_of(&designer, &format!("r.tableCreate('{table}', {{{declaration}}})"));
        site.set_rules(table, "{insert: true}");
        let answer = site.ask(ANN, &format!("r.table('{table}').insert({{n: 1e15}})"));
        assert!(answer.starts_with("Limit reached: a query may run for 0.05 s."), "{table}: {answer}");
        assert_eq!(site.admin(&format!("r.table('{table}').count()")), "0");
    }
}

#[test]
fn a_terminated_query_fails_instead_of_missing_a_row() {
    let site = site(Duration::from_secs(3600));
    for text in QUERIES_OF_ROW {
        let cancel = Cancel::default();
        let (query, principal) = (query_of(text, "{}"), user(ANN));
        let request = Request { query, principal, cancel: cancel.clone(), memory: Arc::default() };
        let answer = std::thread::scope(|scope| {
            scope.spawn(|| {
                std::thread::sleep(Duration::from_millis(50));
                cancel.terminate();
            });
            answer_text(site.executor.run(request))
        });
        assert!(answer.starts_with("Query terminated"), "{text}: {answer}");
    }
    assert_eq!(site.ask(ANN, "r.table('t').get(1)('n')"), "1");
}
