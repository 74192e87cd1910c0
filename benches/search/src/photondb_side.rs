//! Searches of PhotonDB.

use std::path::Path;

use photondb::{CacheSize, Database, DatabaseOptions};
use photondb_datum::{Datum, json};

use crate::error::SearchError;

const TABLE: &str = r#"[15,["texts"]]"#;
/// The index function `d => ({text: d('text')})`.
const INDEX: &str = r#"[69,[[2,[1]],{"text":[170,[[10,[1]],"text"]]}]]"#;

/// A database with a table of texts.
pub struct PhotonDb(Database);

impl PhotonDb {
    /// Creates the table with its index in an empty folder.
    pub fn create(folder: &Path) -> Result<Self, SearchError> {
        let database = Self::without_index(folder, None)?;
        database.build_index()?;
        Ok(database)
    }

    /// Creates only the table. The cache has its default size unless one is given.
    pub fn without_index(folder: &Path, cache_bytes: Option<u64>) -> Result<Self, SearchError> {
        let defaults = DatabaseOptions::directory(folder);
        let cache_size = cache_bytes.map_or(defaults.cache_size, CacheSize::Bytes);
        let database = Database::open(&DatabaseOptions { cache_size, ..defaults })?;
        database.run(r#"[60,["texts"]]"#)?;
        Ok(Self(database))
    }

    /// Creates the index. Returns when it is ready.
    pub fn build_index(&self) -> Result<(), SearchError> {
        self.0.run(&format!(r#"[75,[{TABLE},"text",{INDEX}]]"#))?;
        self.0.run(&format!("[140,[{TABLE}]]"))?;
        Ok(())
    }

    /// Inserts texts with consecutive numbers as keys, from `first` on. Returns when they are durable.
    pub fn insert(&self, first: usize, texts: &[String]) -> Result<(), SearchError> {
        let document = |(number, text): (usize, &String)| {
            Datum::object([("id", Datum::Number((first + number) as f64)), ("text", Datum::string(text))])
        };
        let documents = texts.iter().enumerate().map(document);
        let documents: Vec<String> = documents.map(|document| text_of(&document)).collect();
        self.0.run(&format!("[56,[{TABLE},[2,[{}]]]]", documents.join(",")))?;
        Ok(())
    }

    /// The keys of all texts that contain everything in a query, in ascending order.
    pub fn all(&self, query: &str) -> Result<Vec<u64>, SearchError> {
        let query = text_of(&Datum::string(query));
        let rows = self.0.run(&format!(r#"[170,[[78,[{TABLE},{query}],{{"index":"text"}}],"id"]]"#))?;
        Ok(rows.iter().filter_map(Datum::as_number).map(|key| key as u64).collect())
    }

    /// The keys of the texts that match a query best, with their scores.
    pub fn best(&self, query: &str, count: usize) -> Result<Vec<(u64, f64)>, SearchError> {
        self.nearest(&Datum::string(query), count)
    }

    /// Like [`PhotonDb::best`], for a query that may have typos.
    pub fn best_with_typos(&self, query: &str, count: usize) -> Result<Vec<(u64, f64)>, SearchError> {
        self.nearest(&Datum::object([("text", Datum::string(query)), ("typos", Datum::Bool(true))]), count)
    }

    fn nearest(&self, query: &Datum, count: usize) -> Result<Vec<(u64, f64)>, SearchError> {
        let query = text_of(query);
        let options = format!(r#"{{"index":"text","max_results":{count}}}"#);
        let rows = self.0.run(&format!("[168,[{TABLE},{query}],{options}]"))?;
        let rows = rows.first().and_then(Datum::as_array).map(|rows| rows.to_vec()).unwrap_or_default();
        let pair = |row: Datum| {
            let key = row.get("doc")?.get("id")?.as_number()? as u64;
            Some((key, row.get("score")?.as_number()?))
        };
        Ok(rows.into_iter().filter_map(pair).collect())
    }
}

fn text_of(datum: &Datum) -> String {
    json::to_string(datum).unwrap_or_default()
}
