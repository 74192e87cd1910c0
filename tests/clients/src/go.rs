//! Go's tools with Debian's libraries, and the output of Go's tests.

use std::process::Command;

use photondb_test_support::target_root;

use crate::Report;

/// Where Debian installs the sources of libraries.
const LIBRARIES: &str = "/usr/share/gocode";

/// Returns a command that runs `go` without downloads. It finds the driver's own tests, if `.ci/install.sh` has added them.
pub fn go() -> Command {
    let mut go = Command::new("go");
    go.env("GO111MODULE", "off").env("CGO_ENABLED", "0").env("GOCACHE", target_root().join("clients/go"));
    go.env("GOPATH", format!("{}:{LIBRARIES}", target_root().join("tools/rethinkdb-go").display()));
    go
}

/// Adds the verbose output of a test program to a report. Each failed assertion of testify counts by itself, so that a
/// known one hides no other.
pub fn read_go_results(output: &str, report: &mut Report) {
    let mut lines = Vec::new();
    for line in output.lines() {
        if line.starts_with("--- PASS: ") || line.starts_with("PASS: ") {
            report.passed += 1;
        } else if let Some(result) = line.strip_prefix("--- FAIL: ") {
            let log = lines.join("\n");
            let assertions: Vec<_> = log.split("Error Trace:").skip(1).map(failed_assertion).collect();
            if assertions.is_empty() || log.contains("test panicked") {
                report.failed.insert(result.split(' ').next().unwrap_or(result).to_owned(), log);
            }
            report.failed.extend(assertions);
        } else if line.starts_with("=== RUN") && !line.contains('/') {
            lines.clear();
        } else {
            lines.push(line);
        }
    }
}

/// The outermost caller in a trace, and the message after it.
fn failed_assertion(text: &str) -> (String, String) {
    let (trace, rest) = text.split_once("\tError:").unwrap_or((text, ""));
    let caller = trace.trim().rsplit(['/', '\t']).next().unwrap_or(trace);
    (caller.replace(':', ": line "), rest.split("\tTest:").next().unwrap_or(rest).trim().to_owned())
}
