//! What keys ask of the server: tables, pages of documents, and the end of a query.

use photondb_client::{ClientError, Term};
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_reql::TermType;

use crate::listing::Column::Text;
use crate::listing::{Entry, Listing};
use crate::session::Session;
use crate::snapshot::system_table;
use crate::text::{element, field, plain, pretty};

/// The database whose tables are the buckets of Redis's clients.
const BUCKETS: &str = "keys";
const PAGE_ROWS: u32 = 100;
/// The server cuts the JSON of a document after so many characters: in a list, and when it is opened.
const PREVIEW_CHARACTERS: u32 = 300;
const DOCUMENT_CHARACTERS: u32 = 65_536;

#[derive(Clone)]
pub(crate) struct TableName {
    database: String,
    name: String,
}

impl TableName {
    /// The table with this id in the list of tables.
    pub fn of(id: &Datum) -> Self {
        Self { database: plain(&element(id, 0)), name: plain(&element(id, 1)) }
    }

    /// The key that a user has typed: JSON, or else a string. In buckets, always a string.
    pub fn key(&self, text: &str) -> Datum {
        parse(text).filter(|_| !self.is_bucket()).unwrap_or_else(|| Datum::from(text))
    }

    /// A key as a user would type it: a string has quotes if it would otherwise be taken for JSON.
    fn key_text(&self, key: &Datum) -> String {
        match key.as_str() {
            Some(text) if self.key(text) != *key => json::to_string(key).unwrap_or_default(),
            _ => plain(key),
        }
    }

    fn is_bucket(&self) -> bool {
        self.database == BUCKETS
    }

    fn title(&self) -> String {
        format!("{}.{}", self.database, self.name)
    }

    fn term(&self) -> Term {
        Term::db(&self.database).table_of(&self.name)
    }
}

/// Where a page is in the order of primary keys.
pub(crate) enum Position {
    First,
    Last,
    From(Datum),
    After(Datum),
    Before(Datum),
}

pub(crate) enum Request {
    Tables,
    Page(TableName, Position),
    Document(TableName, Datum),
    EndJob(Datum),
}

pub(crate) enum Reply {
    Tables(Listing),
    Page(TableName, Listing),
    Detail(String),
    Message(String),
}

impl Request {
    pub fn run(self, session: &mut Session) -> Reply {
        let reply = match self {
            Self::Tables => tables(session),
            Self::Page(table, position) => page(session, table, &position),
            Self::Document(table, key) => document(session, &table, key),
            Self::EndJob(id) => end_job(session, id),
        };
        reply.unwrap_or_else(|error| Reply::Message(error.to_string()))
    }
}

fn parse(text: &str) -> Option<Datum> {
    json::parse(text.as_bytes(), ParseLimits::default()).ok()
}

fn tables(session: &mut Session) -> Result<Reply, ClientError> {
    let of_database = Term::function(|database| {
        let names = Term::call(TermType::Db, std::slice::from_ref(&database), &[]).table_list();
        names.map(Term::function(|name| Term::array(&[database, name])))
    });
    let databases =
        Term::call(TermType::DbList, &[], &[]).filter(Term::function(|name| name.ne("rethinkdb")));
    let ids = session.value(&databases.concat_map(of_database))?;
    let entries = ids.as_array().into_iter().flatten().map(|id| {
        let table = TableName::of(&id);
        let kind = if table.is_bucket() { "bucket" } else { "table" };
        Entry::new(id, vec![kind.to_owned(), table.title()])
    });
    Ok(Reply::Tables(Listing::new(
        "Tables and buckets",
        &[Text("KIND"), Text("NAME")],
        Ok(entries.collect()),
    )))
}

fn page(session: &mut Session, table: TableName, position: &Position) -> Result<Reply, ClientError> {
    let primary_key = Term::from(session.value(&table.term().info().field("primary_key"))?);
    // The members of a bucket's large collections have arrays as their keys, which sort before all others.
    let first = if table.is_bucket() { Term::from(false) } else { Term::minval() };
    let range = match position {
        Position::First | Position::Last => table.term().between(first, Term::maxval()),
        Position::From(key) => table.term().between(key, Term::maxval()),
        Position::After(key) => table.term().between(key, Term::maxval()).option("left_bound", "open"),
        Position::Before(key) => table.term().between(first, key),
    };
    let is_backward = matches!(position, Position::Last | Position::Before(_));
    let direction = if is_backward { TermType::Desc } else { TermType::Asc };
    let index = Term::call(direction, std::slice::from_ref(&primary_key), &[]);
    let preview = Term::function(|row| {
        Term::array(&[row.field(&primary_key), shortened(row.without(&primary_key), PREVIEW_CHARACTERS)])
    });
    let sorted = Term::call(TermType::OrderBy, &[range], &[("index", index)]);
    let rows = session.rows(&sorted.limit(PAGE_ROWS).map(preview))?;
    if rows.is_empty() && !matches!(position, Position::First | Position::Last) {
        return Ok(Reply::Message("There are no more keys.".to_owned()));
    }
    let entry =
        |row| Entry::new(element(row, 0), vec![table.key_text(&element(row, 0)), plain(&element(row, 1))]);
    let entries = rows.iter().map(entry).collect();
    let mut listing = Listing::new(&table.title(), &[Text("KEY"), Text("DOCUMENT")], Ok(entries));
    if is_backward {
        listing.entries.reverse();
        listing.move_by(isize::MAX);
    }
    Ok(Reply::Page(table, listing))
}

fn shortened(value: Term, characters: u32) -> Term {
    let text = Term::call(TermType::ToJsonString, &[value], &[]);
    Term::call(TermType::Slice, &[text, 0.into(), characters.into()], &[])
}

fn document(session: &mut Session, table: &TableName, key: Datum) -> Result<Reply, ClientError> {
    let text = plain(&session.value(&shortened(table.term().get(key), DOCUMENT_CHARACTERS))?);
    Ok(match parse(&text) {
        Some(Datum::Null) => Reply::Message("The document has been deleted.".to_owned()),
        Some(document) => Reply::Detail(pretty(&document)),
        None => Reply::Detail(format!("The first {DOCUMENT_CHARACTERS} characters:\n{text}")),
    })
}

fn end_job(session: &mut Session, id: Datum) -> Result<Reply, ClientError> {
    let summary = session.value(&system_table("jobs").get(id).delete())?;
    Ok(Reply::Message(match summary.get("first_error") {
        Some(error) => plain(&error),
        None if field(&summary, &["skipped"]).as_number() == Some(1.0) => "It had already ended.".to_owned(),
        None => "Ended.".to_owned(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_shown_as_they_are_typed() {
        for database in ["test", BUCKETS] {
            let table = TableName { database: database.to_owned(), name: "t".to_owned() };
            for text in ["7", r#""7""#, "true", r#""true""#, "seven"] {
                assert_eq!(table.key_text(&table.key(text)), text);
            }
        }
    }
}
