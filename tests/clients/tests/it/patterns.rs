//! Compares `match` with RE2 itself, on generated patterns and texts.

use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{PythonClient, Script, Server};

const TIMEOUT: Duration = Duration::from_secs(900);
const PACKAGES: [&str; 2] = ["rethinkdb==2.4.10.post1", "google-re2==1.1.20261208"];
const PATTERNS: usize = 10_000;

#[test]
#[ignore = "long run"]
fn generated_patterns_match_as_in_re2() {
    let packages = PythonClient::fetch_packages("python-2.4.10.post1-re2-1.1.20261208", &PACKAGES);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = Server::start(&folder.path().join("data")).expect("the server starts");

    let mut python = packages.expect("the packages can be fetched").command();
    python.arg(file("scripts/patterns.py")).arg(PATTERNS.to_string());
    python.env("PHOTONDB_PORT", server.port().to_string());
    python.envs(std::env::var_os("PROPTEST_RNG_SEED").map(|seed| ("PROPTEST_RNG_SEED", seed)));
    let output = Script::new(python, TIMEOUT).run().expect("the script starts");
    assert!(output.success, "{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    assert_eq!(output.stdout.trim(), format!("{PATTERNS} patterns are equal"));
}
