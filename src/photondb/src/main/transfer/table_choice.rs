//! Selects the tables of a command.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use clap::Args;
use photondb_archive::TableDescription;
use photondb_catalog::DELETED_ROWS_SUFFIX;
use photondb_client::Term;
pub use photondb_restore::TableName;

use crate::command_error::CommandError;

/// The default database of tables.
pub const DATABASE_DEFAULT: &str = "test";

/// Stands for the tables of an empty database. Only the choice of a whole database covers it.
pub const NO_TABLE: &str = "";

/// The option `--db` of commands that name tables.
#[derive(Clone, Debug, Default, Args)]
pub struct DatabaseOption {
    /// Database of the tables, which can then be named without `DB.`
    #[arg(long, visible_alias = "database", value_name = "DB", value_parser = database_name, global = true)]
    db: Option<String>,
}

/// A table as it is written on the command line: `TABLE` or `DB.TABLE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableArgument(TableChoice);

impl TableArgument {
    /// The full name, with this database unless another one was written.
    pub fn or_in(&self, database: &str) -> TableName {
        match &self.0.table {
            Some(table) => TableName::new(&self.0.database, table),
            None => TableName::new(database, &self.0.database),
        }
    }
}

impl DatabaseOption {
    /// Whether the option is set.
    pub fn is_given(&self) -> bool {
        self.db.is_some()
    }

    /// The full name of a table. Its database is `test` by default.
    pub fn table(&self, TableArgument(written): &TableArgument) -> Result<TableName, CommandError> {
        Ok(TableArgument(self.choice(written)?).or_in(DATABASE_DEFAULT))
    }

    /// The database of a command that also takes one as an argument; `test` by default.
    pub fn database<'a>(&'a self, written: Option<&'a str>) -> Result<&'a str, CommandError> {
        match (self.db.as_deref(), written) {
            (Some(option), Some(written)) if option != written => Err(CommandError::Usage(format!(
                "the command names two databases: `{written}`, and `{option}` with --db"
            ))),
            (option, written) => Ok(option.or(written).unwrap_or(DATABASE_DEFAULT)),
        }
    }

    /// The selected databases and tables. With `--db`, a single name is one of its tables, and no
    /// name selects all of them.
    pub fn choices(&self, written: &[TableChoice]) -> Result<Vec<TableChoice>, CommandError> {
        match &self.db {
            Some(database) if written.is_empty() => Ok(vec![TableChoice::new(database, None)]),
            _ => written.iter().map(|choice| self.choice(choice)).collect(),
        }
    }

    fn choice(&self, written: &TableChoice) -> Result<TableChoice, CommandError> {
        let Some(database) = &self.db else { return Ok(written.clone()) };
        match &written.table {
            None => Ok(TableChoice::new(database, Some(&written.database))),
            Some(_) if written.database == *database => Ok(written.clone()),
            Some(_) => Err(CommandError::Usage(format!(
                "the command names two databases: `{}` in `{written}`, and `{database}` with --db",
                written.database
            ))),
        }
    }
}

fn database_name(text: &str) -> Result<String, String> {
    match text.parse() {
        Ok(TableChoice { database, table: None, .. }) => Ok(database),
        _ => Err(format!("`{text}` is not the name of a database")),
    }
}

/// A database, or one table of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableChoice {
    database: String,
    table: Option<String>,
    /// The databases that are schemas of a whole database, as far as they are known.
    schemas: BTreeSet<String>,
}

impl TableChoice {
    pub(super) fn new(database: &str, table: Option<&str>) -> Self {
        Self { database: database.to_owned(), table: table.map(str::to_owned), schemas: BTreeSet::new() }
    }

    /// Returns the term for the database or the table.
    pub fn term(&self) -> Term {
        let database = Term::db(&self.database);
        match &self.table {
            Some(table) => database.table_of(table),
            None => database,
        }
    }

    /// Whether a single table is selected.
    pub fn is_table(&self) -> bool {
        self.table.is_some()
    }

    fn covers(&self, database: &str, table: &str) -> bool {
        (self.database == database || self.schemas.contains(database))
            && self
                .table
                .as_deref()
                .is_none_or(|chosen| matches!(table.strip_prefix(chosen), Some("" | DELETED_ROWS_SUFFIX)))
    }
}

/// Makes the choices of a whole database include one of its schemas.
pub fn add_schema(choices: &mut [TableChoice], database: &str, schema: &str) {
    for choice in choices.iter_mut().filter(|choice| !choice.is_table() && choice.database == database) {
        choice.schemas.insert(schema.to_owned());
    }
}

/// The choices with the schemas that saved tables belong to.
pub fn with_saved_schemas<'a>(
    choices: &[TableChoice],
    tables: impl Iterator<Item = &'a TableDescription>,
) -> Vec<TableChoice> {
    let mut choices = choices.to_vec();
    for table in tables {
        if let Some(parent) = photondb_restore::saved_parent_database(table) {
            add_schema(&mut choices, &parent, &table.database);
        }
    }
    choices
}

/// Whether a table is selected. Without any choice, all tables are.
pub fn is_chosen(choices: &[TableChoice], database: &str, table: &str) -> bool {
    choices.is_empty() || choices.iter().any(|choice| choice.covers(database, table))
}

/// Returns the first choice that matches no table.
pub fn unmatched<'a>(choices: &'a [TableChoice], tables: &[(&str, &str)]) -> Option<&'a TableChoice> {
    choices.iter().find(|choice| !tables.iter().any(|(database, table)| choice.covers(database, table)))
}

impl FromStr for TableChoice {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (database, table) = match text.split_once('.') {
            Some((database, table)) => (database, Some(table)),
            None => (text, None),
        };
        let is_name = |name: &str| {
            !name.is_empty() && name.chars().all(|char| char.is_ascii_alphanumeric() || "_-".contains(char))
        };
        if !is_name(database)
            || table.is_some_and(|table| photondb_catalog::check_sql_table_name(table).is_err())
        {
            return Err(format!(
                "names consist of A-Z, a-z, 0-9, _ and -, so `{text}` is neither a DATABASE nor a DATABASE.TABLE"
            ));
        }
        Ok(Self::new(database, table))
    }
}

impl FromStr for TableArgument {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self)
    }
}

impl fmt::Display for TableChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.table {
            Some(table) => write!(f, "{}.{table}", self.database),
            None => f.write_str(&self.database),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choices(texts: &[&str]) -> Vec<TableChoice> {
        texts.iter().map(|text| text.parse().expect("a choice")).collect()
    }

    #[test]
    fn choices_cover_databases_and_tables() {
        let some = choices(&["shop", "test.a-b"]);
        assert!(is_chosen(&some, "shop", "anything"));
        assert!(is_chosen(&some, "test", "a-b"));
        assert!(!is_chosen(&some, "test", "other"));
        assert!(is_chosen(&[], "test", "other"));
        assert!(is_chosen(&choices(&["a.b.c d"]), "a", "b.c d"), "a table of SQL can have this name");
        assert_eq!(unmatched(&some, &[("shop", "x")]).map(ToString::to_string), Some("test.a-b".into()));
        assert_eq!(unmatched(&some, &[("shop", "x"), ("test", "a-b")]), None);
        for text in ["", ".", "shop.", ".orders", "a.b/c", "sh op", "a/b"] {
            assert!(text.parse::<TableChoice>().is_err(), "{text}");
        }
    }

    #[test]
    fn the_option_names_the_database() {
        let (none, shop) = (DatabaseOption::default(), DatabaseOption { db: Some("shop".into()) });
        let table = |option: &DatabaseOption, text: &str| {
            option.table(&text.parse().expect("a table")).ok().map(|name| name.to_string())
        };
        assert_eq!(table(&none, "people").as_deref(), Some("test.people"));
        for (option, text) in [(&none, "shop.people"), (&shop, "people"), (&shop, "shop.people")] {
            assert_eq!(table(option, text).as_deref(), Some("shop.people"));
        }
        assert_eq!(table(&shop, "test.people"), None);
        assert!("a b".parse::<TableArgument>().is_err());
        assert_eq!(shop.choices(&[]).ok(), Some(choices(&["shop"])));
        assert_eq!(shop.choices(&choices(&["a", "shop.b"])).ok(), Some(choices(&["shop.a", "shop.b"])));
        assert_eq!(none.choices(&choices(&["a"])).ok(), Some(choices(&["a"])));
    }
}
