//! Compares the speed of vector searches with that of hnswlib, and with a PostgreSQL server with pgvector.

use std::process::ExitCode;

use clap::Parser;
use photondb_base::{Random, SeededRandom};
use photondb_search::vectors::{
    Measured, Postgres, SearchedDatabase, SearchedGraph, WordVectors, exact, measure_server, rate_at,
    write_times,
};
use photondb_search::{SearchError, exit_code, verdict};

/// The recall at which speeds are compared.
const RECALL: f64 = 0.95;
/// The goal for the speed of searches, relative to hnswlib.
const SPEED_MIN: f64 = 0.9;
/// The effort of searches in the graph.
const EFFORTS: [usize; 8] = [32, 48, 64, 100, 150, 220, 320, 450];
/// The dimensions of the vectors that are written one by one, as small language models return them.
const WRITTEN_DIMENSIONS: usize = 384;
const MEGABYTE: f64 = 1024.0 * 1024.0;

/// Compare vector searches with hnswlib, on vectors of words. Downloads both.
#[derive(Parser, Debug)]
#[command(version)]
struct Arguments {
    /// Number of vectors
    #[arg(long, default_value_t = 100_000)]
    vectors: usize,
    /// Number of queries
    #[arg(long, default_value_t = 500)]
    queries: usize,
    /// How often all queries are run; the fastest run counts
    #[arg(long, default_value_t = 3)]
    repetitions: usize,
    /// Size of the cache in megabytes
    #[arg(long, default_value_t = 64)]
    cache: u64,
    /// Number of vectors that are written one by one
    #[arg(long, default_value_t = 2000)]
    writes: usize,
    /// Compare servers, too: the connection of `psql` to a PostgreSQL server with pgvector
    #[arg(long, requires = "postgres_pid")]
    postgres: Option<String>,
    /// The first process of the PostgreSQL server, whose processor time counts
    #[arg(long, requires = "postgres")]
    postgres_pid: Option<u32>,
}

fn main() -> ExitCode {
    exit_code(run(&Arguments::parse()))
}

fn run(arguments: &Arguments) -> Result<(), SearchError> {
    let (count, repetitions) = (arguments.vectors, arguments.repetitions.max(1));
    let words = WordVectors::fetch()?;
    let peer = words.run_peer(count, arguments.queries, repetitions)?;
    let vectors = words.read(count + arguments.queries)?;
    let (vectors, queries) = vectors.split_at(count.min(vectors.len()));
    let expected: Vec<Vec<usize>> = queries.iter().map(|query| exact(vectors, query)).collect();

    if let (Some(connection), Some(process)) = (arguments.postgres.clone(), arguments.postgres_pid) {
        let theirs = Postgres { connection, process }.measure(vectors, queries, &expected)?;
        let ours = measure_server(vectors, queries, &expected)?;
        if let (Some(theirs), Some(ours)) = (rate_at(&theirs, RECALL), rate_at(&ours, RECALL)) {
            println!("{:<40}{:>12}{:>12}{:>8}", format!("{count} vectors"), "pgvector", "PhotonDB", "ratio");
            let searches = format!("searches per CPU second, recall {RECALL}");
            println!("{searches:<40}{theirs:>12.0}{ours:>12.0}{:>8.2}", ours / theirs);
        }
        return Ok(());
    }

    let folder = tempfile::tempdir()?;
    let cache_bytes = arguments.cache * MEGABYTE as u64;
    let mut database = SearchedDatabase::create(&folder.path().join("search"), vectors, cache_bytes)?;
    let found = database.measure(queries, &expected)?;

    let graph = SearchedGraph::build(vectors);
    let measure = |effort| graph.measure(queries, &expected, effort, repetitions);
    let searches = EFFORTS.into_iter().map(measure).collect::<Result<Vec<Measured>, _>>()?;

    println!("{:<40}{:>12}{:>12}{:>8}", format!("{count} vectors"), "hnswlib", "PhotonDB", "ratio");
    let (theirs, ours) = (peer.build_seconds, graph.build_seconds);
    println!("{:<40}{theirs:>12.1}{ours:>12.1}{:>8.2}", "seconds to build a graph", theirs / ours);
    if let (Some(theirs), Some(ours)) = (rate_at(&peer.searches, RECALL), rate_at(&searches, RECALL)) {
        println!(
            "{:<40}{theirs:>12.0}{ours:>12.0}{:>8.2}{}",
            format!("searches/s, recall {RECALL}"),
            ours / theirs,
            verdict(ours / theirs >= SPEED_MIN)
        );
    }
    println!();
    println!("{:<40}{:>24.1}", "seconds until the index was ready", database.index_seconds);
    println!("{:<40}{:>24.0}", "getNearest/s", found.rate);
    println!("{:<40}{:>24.3}", "recall of getNearest", found.recall);
    let beyond = database.memory_bytes as f64 / MEGABYTE - arguments.cache as f64;
    println!("{:<40}{beyond:>24.0}", "megabytes of memory beyond the cache");

    let random = SeededRandom::new(1);
    let component = || (random.next_u64() % 2_000_001) as f64 / 1e6 - 1.0;
    let written: Vec<Vec<f64>> =
        (0..arguments.writes).map(|_| (0..WRITTEN_DIMENSIONS).map(|_| component()).collect()).collect();
    let times = write_times(&folder.path().join("writes"), &written)?;
    println!("{:<40}{:>24.2}", "cost of a write / without the index", times.indexed / times.plain);
    Ok(())
}
