//! `photondb table orphans`: finds the documents whose foreign keys refer to missing ones.
//!
//! It sends plain queries, so it covers cold, sharded and partitioned tables, and servers of earlier versions.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use crate::command_error::CommandError;
use crate::output::{OutputArguments, OutputFormat, counted, plain_text, write_all};
use crate::session::Session;
use crate::transfer::table_choice::TableName;

/// Number of documents that one transaction examines again.
const CONFIRMED_ROWS_MAX: usize = 256;

/// A foreign key, and how its parents are found.
struct Reference {
    columns: Vec<Datum>,
    parent: TableName,
    /// The index of the referenced columns.
    index: String,
}

/// Prints the orphans of some tables. Fails if there are any.
pub(super) fn report(
    session: &mut Session,
    tables: &[TableName],
    output: OutputArguments,
) -> Result<(), CommandError> {
    let mut orphans = Vec::new();
    let mut key_count = 0;
    for table in tables {
        let info = session.run(&table.term().info())?;
        for key in items(&info, "foreign_keys") {
            key_count += 1;
            let reference = Reference::read(session, table, &key)?;
            for found in reference.orphans(session, &table.term(), &text(&info, "primary_key"))? {
                orphans.push(Datum::object([
                    ("table", table.to_string().into()),
                    ("key", found.get("key").unwrap_or(Datum::Null)),
                    ("foreign_key", text(&key, "name").into()),
                    ("parent", reference.parent.to_string().into()),
                    ("missing", found.get("missing").unwrap_or(Datum::Null)),
                ]));
            }
        }
    }

    let count = orphans.len() as u64;
    if count == 0 && output.format() == OutputFormat::Table {
        return write_all(&format!("No orphans in {}.\n", counted(key_count, "foreign key")));
    }
    output.list(&["table", "key", "foreign_key", "parent", "missing"], orphans)?;
    if count > 0 {
        return Err(CommandError::Refused(format!("{} found", counted(count, "broken reference"))));
    }
    Ok(())
}

impl Reference {
    fn read(session: &mut Session, child: &TableName, key: &Datum) -> Result<Self, CommandError> {
        let database = key.get("db").map_or_else(|| child.database.clone(), |name| plain_text(&name));
        let parent = TableName { database, table: text(key, "table") };

        let info = session.run(&parent.term().info())?;
        let unique_key = items(&info, "unique_keys")
            .into_iter()
            .find(|unique| unique.get("columns") == key.get("references"));
        let index = unique_key.map_or_else(|| text(&info, "primary_key"), |unique| text(&unique, "name"));
        Ok(Self { columns: items(key, "columns"), parent, index })
    }

    /// The primary `key` of each orphan, and the value that is `missing`.
    fn orphans(
        &self,
        session: &mut Session,
        table: &Term,
        primary_key: &str,
    ) -> Result<Vec<Datum>, CommandError> {
        let suspects = session.run(&self.without_parent(table).field(primary_key))?;
        let suspects: Vec<Term> =
            suspects.as_array().into_iter().flatten().map(|key| Term::from(&key)).collect();

        // The scan reads parents later than their children, and both may have been deleted in between.
        let mut orphans = Vec::new();
        for keys in suspects.chunks(CONFIRMED_ROWS_MAX) {
            let rows = Term::call(TermType::GetAll, &[std::slice::from_ref(table), keys].concat(), &[]);
            let describe = Term::function(|row| {
                Term::object(&[("key", row.field(primary_key)), ("missing", self.value(&row))])
            });
            let query = self.without_parent(&rows).map(describe);
            let confirmed = session.value(&query.start_with(&[("read_mode", "serializable".into())]))?;
            orphans.extend(confirmed.as_array().into_iter().flatten());
        }
        Ok(orphans)
    }

    fn without_parent(&self, rows: &Term) -> Term {
        rows.filter(Term::function(|row| {
            let parents = self.parent.term().get_all(self.value(&row)).option("index", self.index.as_str());
            // A document is exempt if one of its columns is null.
            row.has_fields(Datum::from(self.columns.clone())).and(parents.count().eq(0))
        }))
    }

    fn value(&self, row: &Term) -> Term {
        match self.columns.as_slice() {
            [column] => row.field(column),
            columns => Term::array(&columns.iter().map(|column| row.field(column)).collect::<Vec<_>>()),
        }
    }
}

fn items(object: &Datum, field: &str) -> Vec<Datum> {
    object.get(field).as_ref().and_then(Datum::as_array).into_iter().flatten().collect()
}

fn text(object: &Datum, field: &str) -> String {
    object.get(field).as_ref().map(plain_text).unwrap_or_default()
}
