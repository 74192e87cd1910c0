//! The traces that real servers export, as a collector on OpenTelemetry's protocol package receives them.

mod clients;
mod cluster;
mod collector;
mod outages;
mod single_server;

use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_test_support::{Server, ServerOptions};
use tempfile::TempDir;

/// Only a test that fails waits so long.
const PATIENCE: Duration = Duration::from_secs(60);
const POLL_PAUSE: Duration = Duration::from_millis(10);

/// Opens all ports, and exports at once. The names of further variables lack `OTEL_`.
fn exporting(endpoint: &str, variables: &[(&str, &str)]) -> ServerOptions {
    let usual = [("EXPORTER_OTLP_ENDPOINT", endpoint), ("BSP_SCHEDULE_DELAY", "20")];
    let variables = usual.iter().chain(variables);
    ServerOptions {
        arguments: ["--postgres-port=0", "--resp-port=0"].map(str::to_owned).into(),
        environment: variables.map(|(name, value)| (format!("OTEL_{name}"), (*value).to_owned())).collect(),
        http: true,
        program: None,
    }
}

/// Starts a single server named `ann`.
fn start(mut options: ServerOptions) -> (Server, TempDir) {
    let folder = tempfile::tempdir().expect("a folder");
    options.arguments.push("--server-name=ann".to_owned());
    (Server::start_with(&folder.path().join("data"), &options).expect("a server"), folder)
}

/// Waits until there is a result. The error describes the state until then.
#[track_caller]
fn eventually<T>(mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let end = Instant::now() + PATIENCE;
    loop {
        match attempt() {
            Ok(result) => return result,
            Err(state) => assert!(Instant::now() < end, "{state}"),
        }
        sleep(POLL_PAUSE);
    }
}

#[track_caller]
fn wait_for_log(server: &Server, words: &str) {
    eventually(|| {
        let log = server.output();
        if log.contains(words) { Ok(()) } else { Err(format!("no `{words}` in:\n{log}")) }
    });
}
