//! PhotonDB and SQLite's FTS5 find the same documents.

use std::path::Path;

use photondb_search::{PhotonDb, Query, Sqlite, paragraphs};

const BATCH: usize = 200;

#[test]
fn matches_equal_those_of_fts5() {
    let pages = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let texts = paragraphs(&pages).expect("the pages of this project");
    assert!(texts.len() > 500, "{} paragraphs", texts.len());
    let queries = [
        Query::new(&["index"]),
        Query::new(&["Server"]),
        Query::new(&["the", "log", "documents"]),
        Query::new(&["data*"]),
        Query::new(&["a*", "b*"]),
        Query::new(&["the server"]),
        Query::new(&["of the", "documents"]),
        Query::new(&["in the dat*"]),
        Query::new(&["index"]).without("table"),
        Query::new(&["index"]).without("the table").without("a*"),
        Query::new(&["photondb serve"]),
        Query::new(&["r.table", "insert"]),
        Query::new(&["don't"]),
        Query::new(&["0.5"]),
        Query::new(&["unheard-of"]),
        Query::new(&["café"]),
    ];
    let folder = tempfile::tempdir().expect("a folder");
    let sqlite = Sqlite {
        folder: folder.path(),
        texts: &texts,
        singles: 0,
        repetitions: 1,
        all: queries.iter().map(|query| query.fts5(false)).collect(),
        best: Vec::new(),
    };
    let report = sqlite.run().expect("python3 with SQLite");
    let database = PhotonDb::create(&folder.path().join("photondb")).expect("opens");
    for (number, batch) in texts.chunks(BATCH).enumerate() {
        database.insert(number * BATCH, batch).expect("inserts");
    }
    let mut found = 0;
    for (query, (expected, _)) in queries.iter().zip(&report.all) {
        let query = query.photondb();
        assert_eq!(database.all(&query).expect("searches"), *expected, "{query}");
        found += expected.len();
    }
    assert!(found > 500, "only {found} matches");
}
