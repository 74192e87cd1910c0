//! Compares the server of this workspace with all recorded responses.
//!
//! `PHOTONDB_CONFORMANCE_ONLY=datum/,joins` runs only files whose names contain one of the words,
//! and shows every failure. `PHOTONDB_BLESS=1` rewrites the list of known failures.

use std::io::Write;
use std::path::{Path, PathBuf};

use photondb_conformance::{ExpectedFailures, Report, VectorFile, run_all};

/// Number of checks, so that a lost vector is noticed.
const CHECKS: usize = 7_818;
/// Maximum number of responses that differ from RethinkDB's. Lower it when there are fewer.
const DIFFERENCES_MAX: usize = 27;
/// Minimum number of error messages that are identical to the recorded ones. Raise it when there
/// are more.
const MESSAGES_MIN: usize = 3_680;
/// Minimum number of backtraces that are identical to the recorded ones. Raise it when there are
/// more.
const BACKTRACES_MIN: usize = 3_730;

pub const ONLY_VARIABLE: &str = "PHOTONDB_CONFORMANCE_ONLY";
const BLESS_VARIABLE: &str = "PHOTONDB_BLESS";
const BINARY_VARIABLE: &str = "PHOTONDB_BIN";

#[test]
fn the_server_answers_as_recorded() {
    let mut files = VectorFile::load_all(&folder().join("vectors")).expect("the vectors can be read");
    assert_eq!(files.iter().map(VectorFile::checks).sum::<usize>(), CHECKS, "vectors were lost or added");
    let only = std::env::var(ONLY_VARIABLE).ok();
    if let Some(words) = &only {
        files.retain(|file| words.split(',').any(|word| file.name.contains(word.trim())));
    }
    let report = run_all(&files).expect("the servers can be started");
    show_counts(&report);
    if only.is_some() {
        return show_failures(&report, &ExpectedFailures::default());
    }
    let list = folder().join("expected_failures.txt");
    if std::env::var_os(BLESS_VARIABLE).is_some() {
        let earlier = ExpectedFailures::load(&list).expect("the list can be read");
        let failures = ExpectedFailures::of(&report).with_reasons_from(&earlier);
        failures.save(&list).expect("the list can be written");
    }
    judge(&report, &ExpectedFailures::load(&list).expect("the list can be read"));
}

fn judge(report: &Report, expected: &ExpectedFailures) {
    show_failures(report, expected);
    let checks = || report.files.iter().flat_map(|file| file.checks.iter().map(move |check| (file, check)));
    let unexpected = checks().filter(|(file, c)| c.failure.is_some() && !expected.contains(&file.name, c.n));
    let fixed: Vec<_> = checks()
        .filter(|(file, c)| c.failure.is_none() && expected.contains(&file.name, c.n))
        .map(|(file, c)| format!("{}:{}", file.name, c.n))
        .collect();
    assert_eq!(unexpected.count(), 0, "checks failed that are not on the list, see above");
    // Another server may agree with RethinkDB where this one does not.
    let is_own = std::env::var_os(BINARY_VARIABLE).is_none();
    assert!(
        fixed.is_empty() || !is_own,
        "these pass now, take them off the list (PHOTONDB_BLESS=1): {fixed:?}"
    );
    let differences = expected.len();
    assert!(differences <= DIFFERENCES_MAX, "{differences} answers differ, {DIFFERENCES_MAX} may");
    let (agree, _) = report.messages();
    assert!(agree >= MESSAGES_MIN, "only {agree} error messages agree, of at least {MESSAGES_MIN}");
    let (agree, _) = report.backtraces();
    assert!(agree >= BACKTRACES_MIN, "only {agree} backtraces agree, of at least {BACKTRACES_MIN}");
}

/// Writes the counts directly to stderr, because the test runner hides printed text of passed tests.
pub fn show_counts(report: &Report) {
    let mut text = String::new();
    for file in &report.files {
        let (passes, checks) = (file.passes(), file.checks.len());
        let mark = if passes == checks { "" } else { "  -" };
        let seconds = file.elapsed.as_secs_f64();
        text.push_str(&format!("  {:<28} {passes:>4} of {checks:<4} {seconds:>5.1} s{mark}\n", file.name));
    }
    let (messages_agree, messages) = report.messages();
    let (backtraces_agree, backtraces) = report.backtraces();
    text.push_str(&format!(
        "conformance: {} of {} checks pass; the same to the letter: {messages_agree} of {messages} error \
         messages, {backtraces_agree} of {backtraces} backtraces\n",
        report.passes(),
        report.checks()
    ));
    std::io::stderr().write_all(text.as_bytes()).expect("standard error is open");
}

fn show_failures(report: &Report, expected: &ExpectedFailures) {
    for file in &report.files {
        for check in file.checks.iter().filter(|check| !expected.contains(&file.name, check.n)) {
            if let Some(failure) = &check.failure {
                println!("{}:{}  {}\n    {failure}", file.name, check.n, check.reql);
            }
        }
    }
}

pub fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).to_path_buf()
}
