//! Measures what the busiest server needs for the same rows, in a plain cluster of three and in larger ones with partitions.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fs, io, thread};

use photondb_base::{Random, SeededRandom};
use photondb_client::{Connection, Options};
use photondb_datum::Datum;
use photondb_test_support::{Server, ServerOptions};

use crate::error::LoadError;
use crate::process::Processes;
use crate::run::Plan;

const TABLE: &str = r#"[15,["rows"]]"#;
const REPLICAS: usize = 3;
/// Each row has so many random numbers of 16 digits, which makes about a kilobyte.
const WORDS: usize = 60;

pub fn compare(plan: &Plan) -> Result<(), LoadError> {
    println!("servers  µs a row: single     in hundreds   MB: data files       directory");
    let mut base = None;
    for servers in [REPLICAS, 6, 9] {
        let figures = measure(plan, servers)?;
        let columns = figures
            .iter()
            .zip(*base.get_or_insert(figures))
            .map(|(own, base)| format!("{own:>9.0} ({:.2})", own / base));
        println!("{servers:>7}  {}", columns.collect::<String>());
    }
    Ok(())
}

fn connect(server: &Server) -> Result<Connection, LoadError> {
    Ok(Connection::open(&Options::new("127.0.0.1", server.port()))?)
}

fn run(connection: &mut Connection, term: &str) -> Result<Vec<Datum>, LoadError> {
    Ok(connection.run(format!("[1,{term},{{}}]").as_bytes())?)
}

fn start(folder: &Path, count: usize) -> Result<Vec<Server>, LoadError> {
    let mut options = ServerOptions {
        arguments: vec!["--cluster-timeout-factor=10".to_owned(), "--cache-size=400".to_owned()],
        ..ServerOptions::default()
    };
    let mut servers = Vec::new();
    for number in 0..count {
        let (server, address) = Server::found_cluster(&folder.join(number.to_string()), &options)?;
        options.arguments.extend((number == 0).then(|| format!("--join={address}")));
        servers.push(server);
    }
    let mut connection = connect(&servers[0])?;
    let ready = r#"[39,[[15,[[14,["rethinkdb"]],"replication"]],{"state":"ready"}]]"#;
    while run(&mut connection, ready)?.len() < count - 1 {
        thread::sleep(Duration::from_millis(100));
    }
    // The catalog learns of the last server a little later.
    thread::sleep(Duration::from_secs(3));
    let placement = if count == REPLICAS {
        String::new()
    } else {
        format!(r#""shards":{count},"replicas":{REPLICAS},"partition":"key""#)
    };
    for term in [
        format!(r#"[60,["rows"],{{{placement}}}]"#),
        format!(r#"[75,[{TABLE},"n"]]"#),
        format!("[140,[{TABLE}]]"),
    ] {
        run(&mut connection, &term)?;
    }
    Ok(servers)
}

/// The figures of one line.
fn measure(plan: &Plan, count: usize) -> Result<[f64; 4], LoadError> {
    let folder = tempfile::tempdir()?;
    let servers = start(folder.path(), count)?;
    let times = || -> Vec<Duration> {
        servers.iter().filter_map(|server| Processes::new(vec![server.process_id()])?.cpu_time()).collect()
    };
    // Every cluster has the same number of clients, which are spread over its servers.
    let mut connections = (0..plan.connections)
        .zip(servers.iter().cycle())
        .map(|(_, server)| connect(server))
        .collect::<Result<Vec<_>, _>>()?;
    let mut figures = [0.0; 4];
    for (figure, batch) in figures.iter_mut().zip([1, 100]) {
        let before = times();
        insert(&mut connections, plan.documents, batch)?;
        let busiest =
            times().into_iter().zip(before).map(|(after, before)| after - before).max().unwrap_or_default();
        *figure = busiest.as_secs_f64() * 1e6 / plan.documents as f64;
    }
    // A server that stops writes all rows to its data files.
    servers.iter().try_for_each(|server| server.signal("TERM"))?;
    for (number, mut server) in servers.into_iter().enumerate() {
        server.wait_for_exit(Duration::from_secs(120))?;
        for (figure, with_logs) in figures[2..].iter_mut().zip([false, true]) {
            *figure = figure.max(bytes_in(&folder.path().join(number.to_string()), with_logs)? as f64 / 1e6);
        }
    }
    Ok(figures)
}

fn insert(connections: &mut [Connection], rows: u64, batch: u64) -> Result<(), LoadError> {
    let next = AtomicU64::new(0);
    let write = |connection: &mut Connection| loop {
        let first = next.fetch_add(batch, Ordering::Relaxed);
        if first >= rows {
            return Ok(());
        }
        let documents: Vec<_> =
            (first..rows.min(first + batch)).map(|number| row(batch * rows + number)).collect();
        run(connection, &format!("[56,[{TABLE},[2,[{}]]]]", documents.join(",")))?;
    };
    thread::scope(|scope| {
        let writers: Vec<_> =
            connections.iter_mut().map(|connection| scope.spawn(|| write(connection))).collect();
        writers
            .into_iter()
            .try_for_each(|writer| writer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

fn row(id: u64) -> String {
    let random = SeededRandom::new(id);
    let text: String = (0..WORDS).map(|_| format!("{:016x}", random.below(u64::MAX))).collect();
    format!(r#"{{"id":{id},"n":{},"text":"{text}"}}"#, random.below(1000))
}

/// The space that a file or folder takes on the disk.
fn bytes_in(path: &Path, with_logs: bool) -> io::Result<u64> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    if !with_logs && (name.starts_with("log") || name.starts_with("spare")) {
        Ok(0)
    } else if path.is_dir() {
        fs::read_dir(path)?.map(|entry| bytes_in(&entry?.path(), with_logs)).sum()
    } else {
        Ok(path.metadata()?.blocks() * 512)
    }
}
