//! Serves a database that has only stubs of its documents, with the options of `photondb serve` that the
//! test suites use. All data is in memory. Other commands are passed on to `photondb`, which must be in the
//! same folder.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

use photondb::{DatabaseOptions, ServerOptions};
use photondb_base::limits::THREAD_STACK_BYTES;
use tokio::signal::unix::{SignalKind, signal};

const USAGE: &str = "usage: photondb-shards serve [--driver-port PORT] [--http-port PORT] [--no-http-admin]";

fn main() -> ExitCode {
    if std::env::args().nth(1).is_some_and(|command| command != "serve") {
        return run_photondb();
    }
    let Some(options) = server_options(std::env::args().skip(1)) else {
        eprintln!("{USAGE}");
        return ExitCode::FAILURE;
    };
    let (database, _) = photondb_shards::open_evicted(&DatabaseOptions::in_memory()).expect("a database");
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_stack_size(THREAD_STACK_BYTES)
        .enable_all()
        .build()
        .expect("a runtime");
    runtime.block_on(async {
        let mut terminate = signal(SignalKind::terminate()).expect("signals can be received");
        let server = database.serve(&options).await.expect("the ports are free");
        println!("Listening for client driver connections on port {}", server.driver_port());
        terminate.recv().await;
        server.stop().await;
    });
    runtime.shutdown_background();
    database.close().expect("the database is closed");
    ExitCode::SUCCESS
}

/// Replaces this process by `photondb` with the same arguments.
fn run_photondb() -> ExitCode {
    let program = std::env::current_exe().expect("a path").with_file_name("photondb");
    let error = Command::new(&program).args(std::env::args_os().skip(1)).exec();
    eprintln!("photondb-shards: cannot run {}: {error}", program.display());
    ExitCode::FAILURE
}

/// Options that have no meaning in memory are accepted and ignored.
fn server_options(mut arguments: impl Iterator<Item = String>) -> Option<ServerOptions> {
    if arguments.next()? != "serve" {
        return None;
    }
    let mut options = ServerOptions::default();
    while let Some(name) = arguments.next() {
        match name.as_str() {
            "--no-http-admin" => options.http_port = None,
            "--driver-port" => options.driver_port = arguments.next()?.parse().ok()?,
            "--http-port" => options.http_port = Some(arguments.next()?.parse().ok()?),
            "--directory" | "--bind" | "--cache-size" => drop(arguments.next()?),
            _ => return None,
        }
    }
    Some(options)
}
