//! A load generator for servers with the driver protocol: PhotonDB or RethinkDB.
//!
//! Each connection has its own thread and a constant number of pending queries. The report contains
//! latency percentiles and, if the server's process id is given, the processor time per operation.
//! The latter hardly depends on other processes of the machine.

mod cluster;
mod cost;
mod error;
mod feeds;
mod floor;
mod growth;
mod http;
mod idle;
mod keys;
mod picture;
mod postgres;
mod process;
mod redis;
mod report;
mod resp;
mod rules;
mod run;
mod server;
mod setup;
mod transactions;
mod tree;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use photondb_client::Options;
use photondb_workload::{WORKLOADS, Workload, workload};

use crate::error::LoadError;
use crate::postgres::Postgres;
use crate::process::Processes;
use crate::report::Report;

/// Measure a server with the driver protocol.
///
/// `--load` first drops and recreates the database `bench`. Without --run, every workload is run;
/// `feeds_100` means 100 changefeeds on one table.
#[derive(Parser, Debug)]
#[command(name = "photondb-load", version)]
struct Arguments {
    /// Host of the server
    #[arg(long, default_value = "localhost")]
    host: String,
    /// Driver port of the server
    #[arg(long, default_value_t = 28015)]
    port: u16,
    /// Process ids of the servers on this machine, separated by commas, to measure processor time and memory
    #[arg(long, value_delimiter = ',')]
    pid: Vec<u32>,
    /// Create the database `bench` again before the workloads
    #[arg(long)]
    load: bool,
    /// Number of documents to load, or that were loaded
    #[arg(long, default_value_t = 100_000)]
    documents: u64,
    /// Number of connections; scans use two of them
    #[arg(long, default_value_t = 16)]
    connections: usize,
    /// Number of pending queries on each connection
    #[arg(long, default_value_t = 1)]
    depth: usize,
    /// Duration of each workload in seconds
    #[arg(long, default_value_t = 4.0)]
    seconds: f64,
    /// Workloads to run, separated by commas
    #[arg(long, value_delimiter = ',')]
    run: Vec<String>,
    /// Print a line of JSON for each workload instead of a table
    #[arg(long)]
    json: bool,
    /// Write a diagram of the latencies to this SVG file
    #[arg(long, value_name = "FILE")]
    picture: Option<PathBuf>,
    /// Serve a constant response on this port until killed, to measure the minimum cost of a query
    #[arg(long, value_name = "PORT")]
    floor: Option<u16>,
    /// Start a server and a cluster of three, and run the workloads on both; `insert_hard` and `read_pk` by
    /// default. PHOTONDB_BIN is the program; otherwise it is built
    #[arg(long)]
    cluster: bool,
    /// Start clusters of three, six and nine, and measure what their busiest server needs to insert --documents rows, singly and
    /// in hundreds. The larger ones have a partition and --connections for each server
    #[arg(long, conflicts_with_all = ["cluster", "json"])]
    growth: bool,
    /// Start a cluster of three with so many replicated tables, and measure the processor time of each idle server
    #[arg(long, value_name = "TABLES", conflicts_with_all = ["cluster", "floor"])]
    idle: Option<u32>,
    /// Start a server and a cluster of three, and measure transfers, and updates under a live aggregate and a view
    #[arg(long, conflicts_with_all = ["cluster", "floor", "idle"], group = "beside_postgres")]
    transactions: bool,
    /// Start servers, and measure reads under row rules, and tokens
    #[arg(long, conflicts_with_all = ["cluster", "floor", "idle"], group = "beside_postgres")]
    rules: bool,
    /// Start servers, and measure writes under the changefeeds of many users, and under a reader that pauses
    #[arg(long, conflicts_with_all = ["cluster", "floor", "idle", "beside_postgres", "beside_redis"])]
    changefeeds: bool,
    /// Start servers, and measure the ports for Redis and FluxionDB clients with 50 connections. --run selects among get,
    /// pipeline, set, incr, script, publish, cluster, ins and qry; --documents is the number of keys
    #[arg(long, conflicts_with_all = ["cluster", "floor", "idle", "beside_postgres", "json"], group = "beside_redis")]
    keys: bool,
    /// Start servers, and measure the port for Firebase clients. --run selects among set, rule, push, listeners and window;
    /// the long list has ten times --documents children
    #[arg(long, conflicts_with_all = ["cluster", "floor", "idle", "beside_postgres", "json"], group = "beside_redis")]
    tree: bool,
    /// Compare these with Redis: the program, which is started with `appendfsync always` in a temporary folder
    #[arg(long, value_name = "PATH", requires = "beside_redis")]
    redis_server: Option<PathBuf>,
    /// Number of users with a changefeed, for --changefeeds; of idle listeners for --tree, which pushes to a hundredth as many
    #[arg(long, value_name = "USERS", default_value_t = 100_000)]
    feeds: u64,
    /// Compare these with a running PostgreSQL, through `psql` and `pgbench`: the parameters of a connection
    #[arg(long, value_name = "CONNECTION", requires_all = ["beside_postgres", "postgres_pid"])]
    postgres: Option<String>,
    /// The id of PostgreSQL's first process
    #[arg(long, value_name = "PID", requires = "postgres")]
    postgres_pid: Option<u32>,
    /// List the workloads and exit
    #[arg(long)]
    list: bool,
}

/// A workload to run.
enum Task {
    Queries(&'static Workload),
    Feeds(usize),
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    if arguments.list {
        for workload in WORKLOADS {
            println!("{:<24}{}", workload.name, workload.about);
        }
        println!("{:<24}that many changefeeds on one table", "feeds_NUMBER");
        return ExitCode::SUCCESS;
    }
    let outcome = match (arguments.floor, arguments.idle) {
        (Some(port), _) => floor::serve(port).map_err(LoadError::from),
        (None, Some(tables)) => idle::measure(tables, arguments.json),
        (None, None) => measure(&arguments),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("photondb-load: {error}");
            ExitCode::FAILURE
        }
    }
}

fn measure(arguments: &Arguments) -> Result<(), LoadError> {
    let plan = run::Plan {
        options: Options::new(arguments.host.clone(), arguments.port),
        process: Processes::new(arguments.pid.clone()),
        documents: arguments.documents,
        connections: arguments.connections.max(1),
        depth: arguments.depth.max(1),
        duration: Duration::from_secs_f64(arguments.seconds.max(0.1)),
    };
    let postgres = arguments.postgres.clone().zip(arguments.postgres_pid);
    let postgres = postgres.map(|(connection, process)| Postgres { connection, process });
    if arguments.growth {
        return growth::compare(&plan);
    }
    if arguments.transactions {
        return transactions::compare(&plan, postgres.as_ref());
    }
    if arguments.rules {
        return rules::compare(&plan, postgres.as_ref());
    }
    if arguments.changefeeds {
        return rules::compare_feeds(&plan, arguments.feeds.max(1));
    }
    if arguments.keys {
        return keys::compare(&plan, arguments.redis_server.as_deref(), &arguments.run);
    }
    if arguments.tree {
        return tree::compare(&plan, arguments.feeds, arguments.redis_server.as_deref(), &arguments.run);
    }
    let mut reports = Vec::new();
    let mut print = |report: Report| {
        if arguments.json {
            println!("{}", report.json());
        } else {
            if reports.is_empty() {
                println!("{}", Report::heading());
            }
            println!("{}", report.line());
        }
        reports.push(report);
    };
    let shared = run::Shared::new(arguments.documents);
    let chosen = |defaults: &[&str]| match arguments.run.is_empty() {
        true => tasks(&defaults.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>()),
        false => tasks(&arguments.run),
    };
    let mut work_at = |place: &str, plan: &run::Plan, loads: bool, tasks: &[Task]| {
        let mut print_place = |report: Report| {
            let name = format!("{} ({place})", report.name);
            print(Report { name, ..report });
        };
        work(plan, &shared, loads, tasks, &mut print_place)
    };
    if arguments.cluster {
        let tasks = chosen(&cluster::WORKLOADS)?;
        cluster::compare(&plan, |place, plan, loads| work_at(place, plan, loads, &tasks))?;
    } else {
        work(&plan, &shared, arguments.load, &tasks(&arguments.run)?, &mut print)?;
    }
    if let Some(file) = &arguments.picture {
        std::fs::write(file, picture::draw(&reports))?;
    }
    Ok(())
}

/// Runs workloads on a server.
fn work(
    plan: &run::Plan,
    shared: &run::Shared,
    loads: bool,
    tasks: &[Task],
    print: &mut dyn FnMut(Report),
) -> Result<(), LoadError> {
    if loads {
        print(setup::load(&plan.options, plan.documents, plan.process.clone())?);
    }
    for task in tasks {
        print(match task {
            Task::Queries(workload) => run::run(plan, shared, workload)?,
            Task::Feeds(count) => feeds::run(&plan.options, *count, plan.duration, plan.process.clone())?,
        });
    }
    Ok(())
}

fn tasks(names: &[String]) -> Result<Vec<Task>, LoadError> {
    if names.is_empty() {
        return Ok(WORKLOADS.iter().map(Task::Queries).collect());
    }
    let task = |name: &String| {
        let feeds = name.strip_prefix("feeds_").and_then(|count| count.parse().ok()).map(Task::Feeds);
        let known = feeds.or_else(|| workload(name).map(Task::Queries));
        known.ok_or_else(|| LoadError::UnknownWorkload(name.clone()))
    };
    names.iter().filter(|name| !name.is_empty()).map(task).collect()
}
