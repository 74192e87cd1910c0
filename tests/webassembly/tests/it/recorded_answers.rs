//! Replays RethinkDB's recorded answers on the module in Chromium.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use photondb_conformance::{ExpectedFailures, Report, VectorFile, run_on};
use photondb_test_support::workspace_root;

use crate::package::{Package, assert_passes};

#[test]
#[ignore = "long run; needs Chromium"]
fn chromium_answers_as_recorded() {
    let load = |path| ExpectedFailures::load(&workspace_root().join(path)).expect("the list can be read");
    let of_server = load("tests/conformance/expected_failures.txt");
    let of_module = load("tests/webassembly/expected_failures.txt");
    let report = replay();
    println!("{} of {} checks pass", report.passes(), report.checks());
    let mut unexpected = Vec::new();
    for file in &report.files {
        for check in file.checks.iter().filter(|check| !of_server.contains(&file.name, check.n)) {
            if check.failure.is_some() != of_module.contains(&file.name, check.n) {
                let outcome = check.failure.as_deref().unwrap_or("passes, but is listed");
                unexpected.push(format!("{}:{}  {}\n    {outcome}", file.name, check.n, check.reql));
            }
        }
    }
    assert!(report.passes() > 0 && unexpected.is_empty(), "{}", unexpected.join("\n"));
}

fn replay() -> Report {
    let files = VectorFile::load_all(&workspace_root().join("tests/conformance/vectors"))
        .expect("the vectors can be read");
    let package = Package::open();
    let mut command = package.command_with_browser("node", &["test/bridge.js"]);
    assert_passes(package.command("npm", &["run", "build"]));
    let mut bridge = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("Node starts");
    let mut port = String::new();
    BufReader::new(bridge.stdout.take().expect("a pipe")).read_line(&mut port).expect("a line");
    let report = run_on(port.trim().parse().expect("the bridge prints its port"), &files);
    // This closes its input first.
    assert!(bridge.wait().expect("the bridge ends").success());
    report
}
