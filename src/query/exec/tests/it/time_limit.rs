//! The run option `query_timeout`, and the time limit of the server.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::{Cancel, ManualClock, SystemClock};
use photondb_exec::{
    Answer, Executor, Failure, PreparedQuery, Principal, Request, ServerTimeout, Services, StoredFunctions,
};
use photondb_reql::ErrorKind;
use photondb_storage::MemoryEngine;

use crate::support::{answer_text, query_of, services};

const ENDLESS: &str = "r.range(1e15).count(x => x.lt(0))";
const LIMIT: &str = r#"{"query_timeout":0.02}"#;
const NO_LIMIT: &str = r#"{"query_timeout":0}"#;

fn executor(limit: Duration) -> Executor {
    let functions = StoredFunctions::new(Arc::new(ManualClock::default()));
    let services = services(Arc::new(MemoryEngine::new()), functions);
    let timeout = Arc::<ServerTimeout>::default();
    timeout.set(limit);
    let clock = Arc::new(SystemClock::default());
    let executor = Executor::new(Arc::new(Services { clock, ..services })).with_timeout(timeout);
    assert!(run(&executor, "r.tableCreate('t')", "{}").is_ok());
    executor
}

fn run(executor: &Executor, text: &str, options: &str) -> Result<Answer, Failure> {
    let query = query_of(text, options);
    executor.run(Request {
        query,
        principal: Principal::embedded_admin(),
        cancel: Cancel::default(),
        memory: Arc::default(),
    })
}

#[track_caller]
fn assert_stopped(answer: Result<Answer, Failure>) {
    let answer = answer_text(answer);
    assert!(answer.contains("query may run for 0.02 s."), "{answer}");
}

#[test]
fn values_cursors_and_cached_plans_are_stopped() {
    for (server_ms, options) in [(0, LIMIT), (3_600_000, LIMIT), (20, "{}")] {
        let executor = executor(Duration::from_millis(server_ms));
        for text in [ENDLESS, "r.range()", "r.range(1e15).filter(x => x.lt(0))"] {
            assert_stopped(run(&executor, text, options));
        }

        let (plan, bindings) = PreparedQuery::new(&query_of(ENDLESS, options), &[]).unwrap();
        let admin = Principal::embedded_admin();
        assert_stopped(executor.run_prepared(&plan, bindings, admin, Cancel::default(), Arc::default()));
    }
}

#[test]
fn the_error_says_whether_something_may_be_written() {
    let executor = executor(Duration::ZERO);
    let kind = |text, options| run(&executor, text, options).err().unwrap().error.kind;
    let write = format!("[r.table('t').insert({{}}), {ENDLESS}]");

    assert_eq!(kind(ENDLESS, LIMIT), ErrorKind::ResourceLimit);
    assert_eq!(
        kind(&write, r#"{"query_timeout":0.02,"read_mode":"serializable"}"#),
        ErrorKind::ResourceLimit
    );
    assert_eq!(answer_text(run(&executor, "r.table('t').count()", "{}")), "0");
    assert_eq!(kind(&write, LIMIT), ErrorKind::OpIndeterminate);
}

#[test]
fn the_limit_of_the_server_can_be_lifted() {
    let executor = executor(Duration::from_nanos(1));
    let is_stopped = |text, options| answer_text(run(&executor, text, options)).starts_with("Limit reached");
    assert!(is_stopped("r.range(20000)", "{}"));
    assert!(!is_stopped("r.range(20000)", NO_LIMIT));
    assert!(!is_stopped("r.range(20000)", r#"{"query_timeout":1e300}"#));
    assert!(!is_stopped("r.table('t').indexWait().do(_ => r.range(20000))", "{}"));
}

#[test]
fn restricted_users_can_only_lower_it() {
    for (server_ms, seconds) in [(0, "0.02"), (20, "0"), (20, "3600")] {
        let options = format!(r#"{{"auth":{{"uid":"ann"}},"query_timeout":{seconds}}}"#);
        assert_stopped(run(&executor(Duration::from_millis(server_ms)), ENDLESS, &options));
    }
}

#[test]
fn invalid_values_are_refused() {
    let executor = executor(Duration::ZERO);
    for value in ["-1", r#""1""#, "true", "[24,[1,1]]"] {
        let answer = answer_text(run(&executor, "1", &format!(r#"{{"query_timeout":{value}}}"#)));
        assert!(answer.starts_with("The run option `query_timeout` must be"), "{answer}");
    }
}
