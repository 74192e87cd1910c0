//! The names for completion, which are requested when they are needed and cached for a while.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use photondb_client::Term;
use photondb_reql::TermType;

use crate::command_error::CommandError;
use crate::session::Session;
use crate::shell::sql::SqlClient;

/// Time for which names are cached.
const AGE_MAX: Duration = Duration::from_secs(5);
/// Number of documents whose fields are offered for a table.
const SAMPLE_ROWS: u32 = 100;

/// A group of names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum NamesOf {
    /// All databases.
    Databases,
    /// The tables of a database.
    Tables(String),
    /// The fields and indexes of a table.
    Fields(String, String),
    /// The indexes of a table.
    Indexes(String, String),
    /// The result of a query in SQL.
    Sql(String),
}

/// The names of databases, tables, fields and indexes, requested in a separate session.
pub struct SchemaNames {
    session: Session,
    sql: SqlClient,
    database: String,
    known: HashMap<NamesOf, (Instant, Vec<String>)>,
}

impl SchemaNames {
    /// Creates the cache with a default database.
    pub fn new(session: Session, sql: SqlClient, database: &str) -> Self {
        Self { session, sql, database: database.to_owned(), known: HashMap::new() }
    }

    /// The default database of tables.
    pub fn database(&self) -> &str {
        &self.database
    }

    /// Changes the default database.
    pub fn use_database(&mut self, name: &str) {
        self.database = name.to_owned();
        self.known.clear();
        self.sql.close();
    }

    /// Returns the names of a group. Empty after an error, because completion cannot report it.
    pub fn get(&mut self, of: &NamesOf) -> Vec<String> {
        if let Some((since, names)) = self.known.get(of)
            && since.elapsed() < AGE_MAX
        {
            return names.clone();
        }
        let names = self.ask(of).unwrap_or_default();
        self.known.insert(of.clone(), (Instant::now(), names.clone()));
        names
    }

    fn ask(&mut self, of: &NamesOf) -> Result<Vec<String>, CommandError> {
        match of {
            NamesOf::Databases => self.session.databases(),
            NamesOf::Sql(query) => self.sql.names(query, &self.database),
            NamesOf::Tables(database) => self.session.names(&Term::db(database).table_list()),
            NamesOf::Indexes(database, table) => {
                self.session.names(&Term::db(database).table_of(table).index_list())
            }
            NamesOf::Fields(database, table) => {
                let table = Term::db(database).table_of(table);
                let keys = Term::function(|row| Term::call(TermType::Keys, &[row], &[]));
                let fields = table.limit(SAMPLE_ROWS).concat_map(keys).distinct();
                let mut names = self.session.names(&fields)?;
                names.extend(self.session.names(&table.index_list())?);
                names.sort();
                names.dedup();
                Ok(names)
            }
        }
    }
}
