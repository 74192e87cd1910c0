//! The recorded answers of RethinkDB, over tables whose documents are elsewhere.
//!
//! Runs a sample of the files. `PHOTONDB_CONFORMANCE_ONLY=datum/,joins` selects others, and an empty text all
//! of them.

use std::io::Write;
use std::path::PathBuf;
use std::sync::atomic::Ordering;

use photondb::{Database, DatabaseOptions, ServerOptions};
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_conformance::{ExpectedFailures, VectorFile, run_on};

/// The files of the usual run.
const SAMPLE: &str =
    "aggregation,joins,transformation,mutation/replace,matrix/functions,regression,transform/";
const ONLY_VARIABLE: &str = "PHOTONDB_CONFORMANCE_ONLY";

#[test]
fn server_without_replicas_answers_as_recorded() {
    let (database, calls) = photondb_shards::open_evicted(&DatabaseOptions::in_memory()).expect("a database");
    replay(&database);
    assert!(calls.fetches.load(Ordering::Relaxed) > 0, "{calls:?}");
}

fn selection() -> String {
    std::env::var(ONLY_VARIABLE).unwrap_or_else(|_| {
        if photondb_sample::omits("most files") { SAMPLE.to_owned() } else { String::new() }
    })
}

/// Runs the selected files, and fails if an answer differs.
fn replay(database: &Database) {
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
    let mut wrong = 0;
    for file in &report.files {
        for check in file.checks.iter().filter(|check| !expected.contains(&file.name, check.n)) {
            if let Some(failure) = &check.failure {
                wrong += 1;
                println!("{}:{}  {}\n    {failure}", file.name, check.n, check.reql);
            }
        }
    }
    let ((messages_agree, messages), (backtraces_agree, backtraces)) =
        (report.messages(), report.backtraces());
    let text = format!(
        "evicted documents: {} of {} checks pass; the same to the letter: {messages_agree} of {messages} error messages, \
         {backtraces_agree} of {backtraces} backtraces\n",
        report.passes(),
        report.checks(),
    );
    // The test runner hides printed text of passed tests.
    std::io::stderr().write_all(text.as_bytes()).expect("standard error is open");
    assert_eq!(wrong, 0, "answers differ, see above");
}

fn suite() -> PathBuf {
    photondb_test_support::workspace_root().join("tests/conformance")
}
