//! The recorded answers of RethinkDB, over tables whose documents are elsewhere.
//!
//! Runs a sample of the files. `PHOTONDB_CONFORMANCE_ONLY=datum/,joins` selects others, and an empty text all
//! of them.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use photondb::{Database, DatabaseOptions, ServerOptions};
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_conformance::{ExpectedFailures, VectorFile, run_on};
use photondb_shards::Bounds;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Metadata, Subscriber};

/// The files of the usual run.
const SAMPLE: &str =
    "aggregation,joins,transformation,mutation/replace,matrix/functions,regression,transform/";
/// The terms for which a part of a query runs on fetched rows, because they need the server of the query.
/// Remove those that can be sent.
const LOCAL_TERMS: [&str; 4] = ["args", "db", "js", "table"];
const ONLY_VARIABLE: &str = "PHOTONDB_CONFORMANCE_ONLY";

/// Collects the reasons why parts of queries were not sent.
#[derive(Clone, Default)]
struct Reasons(Arc<Mutex<BTreeSet<String>>>);

impl Subscriber for Reasons {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target() == "photondb_exec::encoding"
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        event.record(&mut self.clone());
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

impl Visit for Reasons {
    fn record_str(&mut self, field: &Field, value: &str) {
        if field.name() == "what" {
            self.0.lock().expect("no thread panics").insert(value.to_owned());
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn Debug) {}
}

#[test]
fn shards_answer_as_recorded() {
    let reasons = Reasons::default();
    tracing::subscriber::set_global_default(reasons.clone()).expect("there is no other subscriber");
    let (database, tables) =
        photondb_shards::open(&DatabaseOptions::in_memory(), Bounds::default()).expect("a database");
    replay("shards", &database);
    let reasons = reasons.0.lock().expect("no thread panics").clone();
    let unexpected: Vec<_> = reasons.iter().filter(|term| !LOCAL_TERMS.contains(&term.as_str())).collect();
    assert!(unexpected.is_empty(), "these should be sent to the shards: {unexpected:?}");
    if selection().is_empty() {
        assert_eq!(reasons.len(), LOCAL_TERMS.len(), "take the terms off the list that are sent now");
    }
    assert!(tables.traffic().functions_sent > 0, "no function was sent");
}

#[test]
fn server_without_replicas_answers_as_recorded() {
    let (database, calls) = photondb_shards::open_evicted(&DatabaseOptions::in_memory()).expect("a database");
    replay("evicted documents", &database);
    assert!(
        calls.fetches.load(Ordering::Relaxed) > 0 && calls.scans.load(Ordering::Relaxed) > 0,
        "{calls:?}"
    );
}

fn selection() -> String {
    std::env::var(ONLY_VARIABLE).unwrap_or_else(|_| SAMPLE.to_owned())
}

/// Runs the selected files, and fails if an answer differs.
fn replay(name: &str, database: &Database) {
    let words = selection();
    let mut files = VectorFile::load_all(&suite().join("vectors")).expect("the vectors can be read");
    files.retain(|file| words.split(',').any(|word| file.name.contains(word.trim())));
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_stack_size(THREAD_STACK_BYTES)
        .enable_all()
        .build()
        .expect("a runtime");
    let options = ServerOptions { driver_port: 0, http_port: None, ..ServerOptions::default() };
    let server = runtime.block_on(database.serve(&options)).expect("a server");
    let report = run_on(server.driver_port(), &files);
    runtime.block_on(server.stop());

    let expected = ExpectedFailures::load(&suite().join("expected_failures.txt")).expect("a list");
    let own = ExpectedFailures::load(&folder().join("expected_differences.txt")).expect("a list");
    let mut wrong = 0;
    for file in &report.files {
        for check in file.checks.iter().filter(|check| !expected.contains(&file.name, check.n)) {
            match &check.failure {
                Some(failure) if !own.contains(&file.name, check.n) => {
                    wrong += 1;
                    println!("{}:{}  {}\n    {failure}", file.name, check.n, check.reql);
                }
                None if own.contains(&file.name, check.n) => {
                    wrong += 1;
                    println!("{}:{} passes now: take it off the list", file.name, check.n);
                }
                _ => {}
            }
        }
    }
    let ((messages_agree, messages), (backtraces_agree, backtraces)) =
        (report.messages(), report.backtraces());
    let text = format!(
        "{name}: {} of {} checks pass; the same to the letter: {messages_agree} of {messages} error messages, \
         {backtraces_agree} of {backtraces} backtraces\n",
        report.passes(),
        report.checks(),
    );
    // The test runner hides printed text of passed tests.
    std::io::stderr().write_all(text.as_bytes()).expect("standard error is open");
    assert_eq!(wrong, 0, "answers differ, see above");
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).to_path_buf()
}

fn suite() -> PathBuf {
    folder().join("../conformance")
}
