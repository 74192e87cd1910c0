//! Compares the speed of full-text searches with that of SQLite's FTS5, and measures the cost of typos and of builds.

use std::process::ExitCode;
use std::time::Instant;

use clap::Parser;
use photondb_search::{
    PhotonDb, Query, Reference, SearchError, Sqlite, exit_code, generated, processor_seconds, verdict,
};

/// The server's allocator.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Number of documents in each batch insert.
const BATCH: usize = 500;
/// Number of best matches.
const BEST: usize = 10;
/// The goals: how many times faster than FTS5 a search is at least, how many times slower with a typo at most, and how
/// many times longer the build for ten times the documents takes at most.
const SPEED_MIN: f64 = 8.0;
const TYPO_COST_MAX: f64 = 5.0;
const GROWTH_MAX: f64 = 15.0;
const MEGABYTE: u64 = 1024 * 1024;
/// Searches from frequent to rare words, each also with a typo. `kilme` is as close to the frequent `kime` as to the
/// rare word.
const TYPOS: [(&str, &str); 4] =
    [("baba", "bbaa"), ("saba tedo", "saba tedoo"), ("kilume", "kilme"), ("poponado", "popnoado")];

/// Compare full-text searches with SQLite's FTS5, which Python 3 contains.
#[derive(Parser, Debug)]
#[command(name = "photondb-search", version)]
struct Arguments {
    /// Number of documents
    #[arg(long, default_value_t = 20_000)]
    documents: usize,
    /// Number of documents that are inserted one by one
    #[arg(long, default_value_t = 500)]
    singles: usize,
    /// How often each query is run; the fastest run counts
    #[arg(long, default_value_t = 20)]
    repetitions: usize,
    /// Number of documents for which an index is built, after one for a tenth of them
    #[arg(long, default_value_t = 50_000)]
    built: usize,
    /// Size of a cache in megabytes that the larger of these indexes outgrows
    #[arg(long, default_value_t = 16)]
    small_cache: u64,
}

fn main() -> ExitCode {
    exit_code(run(&Arguments::parse()))
}

fn queries() -> Vec<Query> {
    // From frequent to rare words of the generated texts.
    let words: [&[&str]; 7] =
        [&["gro"], &["baba"], &["meme"], &["saba", "tedo"], &["ba", "meme"], &["gro", "wo"], &["poponado"]];
    words.into_iter().map(Query::new).collect()
}

fn seconds<T>(work: impl FnOnce() -> Result<T, SearchError>) -> Result<(f64, T), SearchError> {
    let start = Instant::now();
    let result = work()?;
    Ok((start.elapsed().as_secs_f64(), result))
}

fn run(arguments: &Arguments) -> Result<(), SearchError> {
    let texts = generated(arguments.documents);
    let (queries, folder) = (queries(), tempfile::tempdir()?);
    let sqlite = Sqlite {
        folder: folder.path(),
        texts: &texts,
        singles: arguments.singles.min(texts.len()),
        repetitions: arguments.repetitions.max(1),
        all: Vec::new(),
        best: queries.iter().map(|query| query.fts5(true)).collect(),
    };
    let report = sqlite.run()?;

    let database = PhotonDb::create(&folder.path().join("photondb"))?;
    let (bulk_seconds, ()) = seconds(|| insert_in_bulk(&database, &texts))?;
    println!("{:<28}{:>12}{:>12}{:>8}", "", "FTS5", "PhotonDB", "ratio");
    print_rate("documents/s, in bulk", texts.len(), report.bulk_seconds, bulk_seconds);

    let reference = Reference::new(&texts);
    for (query, (_, sqlite_seconds)) in queries.iter().zip(&report.best) {
        let text = query.photondb();
        let (fastest, found) = fastest_run(arguments, || database.best(&text, BEST))?;
        let (matches, expected) = reference.best(&query.wanted, BEST);
        let is_equal = found.len() == expected.len()
            && found.iter().zip(&expected).all(|((_, found), expected)| (found - expected).abs() < 1e-6);
        let label = format!("ms, best {BEST} of {matches}");
        let note = if is_equal {
            verdict(sqlite_seconds / fastest >= SPEED_MIN)
        } else {
            "  other results than BM25"
        };
        let (sqlite_ms, own_ms) = (sqlite_seconds * 1e3, fastest * 1e3);
        println!("{label:<28}{sqlite_ms:>12.3}{own_ms:>12.3}{:>8.1}{note}", sqlite_ms / own_ms);
    }

    let singles = &texts[..sqlite.singles];
    let (single_seconds, ()) = seconds(|| {
        let mut numbers = (0..singles.len()).map(|number| (texts.len() + number, &singles[number..=number]));
        numbers.try_for_each(|(key, text)| database.insert(key, text))
    })?;
    print_rate("documents/s, one by one", singles.len(), report.single_seconds, single_seconds);
    compare_typos(arguments, &database)?;
    drop(database);
    compare_builds(arguments)
}

fn insert_in_bulk(database: &PhotonDb, texts: &[String]) -> Result<(), SearchError> {
    texts.chunks(BATCH).enumerate().try_for_each(|(number, batch)| database.insert(number * BATCH, batch))
}

/// The seconds of the fastest repetition of a search, and its result.
fn fastest_run<T>(
    arguments: &Arguments,
    search: impl Fn() -> Result<T, SearchError>,
) -> Result<(f64, T), SearchError> {
    let (mut fastest, found) = seconds(&search)?;
    for _ in 1..arguments.repetitions {
        fastest = fastest.min(seconds(&search)?.0);
    }
    Ok((fastest, found))
}

/// Compares exact searches with those that have a typo.
fn compare_typos(arguments: &Arguments, database: &PhotonDb) -> Result<(), SearchError> {
    println!("\n{:<28}{:>12}{:>12}{:>8}", "", "exact", "one typo", "cost");
    for (right, typed) in TYPOS {
        let (exact_seconds, _) = fastest_run(arguments, || database.best(right, BEST))?;
        let (typo_seconds, found) = fastest_run(arguments, || database.best_with_typos(typed, BEST))?;
        let label = format!("ms, {typed}");
        let note = if found.is_empty() {
            "  nothing found"
        } else {
            verdict(typo_seconds / exact_seconds <= TYPO_COST_MAX)
        };
        let (exact_ms, typo_ms) = (exact_seconds * 1e3, typo_seconds * 1e3);
        println!("{label:<28}{exact_ms:>12.3}{typo_ms:>12.3}{:>8.1}{note}", typo_ms / exact_ms);
    }
    Ok(())
}

/// Compares the build of an index with that for ten times the documents, within the cache and beyond it.
fn compare_builds(arguments: &Arguments) -> Result<(), SearchError> {
    let texts = generated(arguments.built);
    let tenth = &texts[..texts.len() / 10];
    println!("\n{:<28}{:>12}{:>12}{:>8}", "documents of a build", tenth.len(), texts.len(), "growth");
    for megabytes in [1024, arguments.small_cache] {
        let build_seconds = |texts: &[String]| {
            let folder = tempfile::tempdir()?;
            let database = PhotonDb::without_index(folder.path(), Some(megabytes * MEGABYTE))?;
            insert_in_bulk(&database, texts)?;
            let before = processor_seconds(std::process::id())?;
            database.build_index()?;
            Ok::<_, SearchError>(processor_seconds(std::process::id())? - before)
        };
        let (small, large) = (build_seconds(tenth)?, build_seconds(&texts)?);
        let label = format!("CPU s, cache of {megabytes} MB");
        let note = verdict(large / small <= GROWTH_MAX);
        println!("{label:<28}{small:>12.2}{large:>12.2}{:>8.1}{note}", large / small);
    }
    Ok(())
}

fn print_rate(label: &str, documents: usize, sqlite_seconds: f64, own_seconds: f64) {
    let rate = |seconds: f64| documents as f64 / seconds;
    let ratio = sqlite_seconds / own_seconds;
    println!("{label:<28}{:>12.0}{:>12.0}{ratio:>8.2}", rate(sqlite_seconds), rate(own_seconds));
}
