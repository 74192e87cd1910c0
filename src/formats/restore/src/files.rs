//! The [files](photondb_table::files) that the rows of a table name. They travel as one sequence of rows: the record of each
//! file, followed by its parts. A restore stores them before the rows, whose commits then claim them.

use std::time::{Duration, SystemTime};

use photondb_archive::TableDescription;
use photondb_catalog::{FILE_PARTS, FILE_RECORDS, FILES_DATABASE};
use photondb_client::Term;
use photondb_datum::{Datum, pseudo};
use photondb_reql::TermType;
use photondb_table::files::{self, DATA, EXPIRES_AT};
use photondb_table::{ColumnType, ScalarType};
use sha2::{Digest, Sha256};

use crate::databases::create_database;
use crate::server::{Server, items, method, text, write};
use crate::target::TableName;

/// Time for which restored files wait for their rows.
const WAIT: Duration = Duration::from_secs(3 * 24 * 3600);
/// Size from which rows are written.
const BATCH_BYTES_MAX: usize = 2 << 20;

/// The saved columns of files, with nothing but their names and types.
pub(crate) fn columns(table: &TableDescription) -> Vec<Datum> {
    let bare = |column: Datum| {
        let column_type = ColumnType::parse(&text(&column, "type")?).ok()?;
        let fields = [("name", column.get("name")?), ("type", column.get("type")?)];
        (column_type.scalar == ScalarType::File).then(|| Datum::object(fields))
    };
    items(table.field("columns")).into_iter().filter_map(bare).collect()
}

/// The query for the files that some rows of a table name, each once. `None` if the table has no column of files.
pub fn select(table: &TableDescription, rows: &Term) -> Option<Term> {
    let names: Vec<_> = columns(table).iter().filter_map(|column| text(column, "name")).collect();
    if names.is_empty() {
        return None;
    }

    let empty = Term::array(&[]);
    let files_in = |row: &Term, name: &str| {
        let value = row.field(name).default(empty.clone());
        let is_list = value.type_of().eq("ARRAY");
        Term::call(TermType::Branch, &[is_list, value.clone(), Term::array(&[value])], &[])
    };
    let named = rows.concat_map(Term::function(|row| {
        names.iter().fold(empty.clone(), |all, it| all.add(files_in(&row, it)))
    }));
    let ids = named.filter(Term::function(|file| file.ne(Datum::Null))).field("id");

    // Unlike `distinct`, a sort has no limit on its rows. It returns an array, from which all bytes would become one, too.
    let sorted = ids.order_by(Term::function(|id| id));
    let stream = Term::call(TermType::Range, &[1.into()], &[]).concat_map(Term::function(|_| sorted.clone()));
    let unless_repeated = Term::function3(|previous, id, _| {
        Term::call(TermType::Branch, &[id.eq(previous), empty.clone(), Term::array(&[id])], &[])
    });
    let fold = [stream, Datum::Null.into(), Term::function2(|_, id| id)];
    let ids = Term::call(TermType::Fold, &fold, &[("emit", unless_repeated)]);

    let stored = Term::function(|id| {
        let [first, end] = [0.into(), Term::maxval()].map(|number| Term::array(&[id.clone(), number]));
        let parts = store(FILE_PARTS).between(first, end);
        let parts = Term::call(TermType::OrderBy, &[parts], &[("index", "id".into())]);
        Term::call(
            TermType::Union,
            &[store(FILE_RECORDS).get_all(id), parts],
            &[("interleave", false.into())],
        )
    });
    Some(ids.concat_map(stored))
}

/// Stores the rows that [`select`] has returned. Fails if a file lacks its hash.
pub fn load<S: Server>(
    server: &mut S,
    mut rows: impl Iterator<Item = Result<Datum, S::Error>>,
) -> Result<(), S::Error> {
    let Some(first) = rows.next() else { return Ok(()) };
    create_store(server)?;

    let expiry = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default() + WAIT;
    let expiry = pseudo::time(expiry.as_secs() as f64, pseudo::TIME_ZONE_UTC);
    let mut batch = Batch::default();
    let mut current: Option<Arriving> = None;
    for row in [first].into_iter().chain(rows) {
        let row = row?;
        batch.bytes += row.packed_bytes();
        match (files::value_of(&row), &mut current) {
            (Some(Datum::Object(value)), _) => {
                current.replace(Arriving::new(row)).map_or(Ok(()), Arriving::finish::<S>)?;
                batch.records.push(Datum::Object(value.with(EXPIRES_AT.into(), expiry.clone())));
            }
            (_, Some(file)) => {
                file.add::<S>(&row)?;
                batch.parts.push(row);
            }
            (_, None) => return Err(S::refusal("the saved files begin with no record".to_owned())),
        }
        if batch.bytes >= BATCH_BYTES_MAX {
            std::mem::take(&mut batch).write(server)?;
        }
    }
    current.map_or(Ok(()), Arriving::finish::<S>)?;
    batch.write(server)
}

/// A file whose parts are being read.
struct Arriving {
    record: Datum,
    parts: i64,
    hash: Sha256,
}

impl Arriving {
    fn new(record: Datum) -> Self {
        Self { record, parts: 0, hash: Sha256::new() }
    }

    fn add<S: Server>(&mut self, part: &Datum) -> Result<(), S::Error> {
        let key = files::part_key(&files::id_of(&self.record), self.parts);
        match part.get(DATA) {
            Some(Datum::Binary(data)) if part.get("id") == Some(key) => self.hash.update(data),
            _ => return Err(self.damaged::<S>()),
        }
        self.parts += 1;
        Ok(())
    }

    fn finish<S: Server>(mut self) -> Result<(), S::Error> {
        let hash = hex::encode(self.hash.finalize_reset());
        if text(&self.record, "sha256") == Some(hash) { Ok(()) } else { Err(self.damaged::<S>()) }
    }

    fn damaged<S: Server>(&self) -> S::Error {
        S::refusal(format!("the saved file {} is damaged", files::id_of(&self.record)))
    }
}

#[derive(Default)]
struct Batch {
    records: Vec<Datum>,
    parts: Vec<Datum>,
    bytes: usize,
}

impl Batch {
    /// A record precedes its parts, so that none is left without one. It also stops the removal of a file that the server still has.
    fn write<S: Server>(self, server: &mut S) -> Result<(), S::Error> {
        // The bytes under an id never change, so a damaged copy must not replace those that rows still name.
        let keep = Term::function3(|_, stored, _| stored);
        let tables = [(FILE_RECORDS, self.records, "replace".into()), (FILE_PARTS, self.parts, keep)];
        for (table, rows, conflict) in tables.into_iter().filter(|(_, rows, _)| !rows.is_empty()) {
            write(server, &store(table).insert(Datum::array(rows)).option("conflict", conflict))?;
        }
        Ok(())
    }
}

fn create_store<S: Server>(server: &mut S) -> Result<(), S::Error> {
    create_database(server, FILES_DATABASE)?;
    for table in [FILE_RECORDS, FILE_PARTS] {
        let name = TableName::new(FILES_DATABASE, table);
        // An upload may create it at the same time.
        if !name.exists(server)?
            && let Err(error) = server.run(&Term::db(FILES_DATABASE).table_create(table))
            && !name.exists(server)?
        {
            return Err(error);
        }
        server.run(&method(TermType::Wait, &name.term()))?;
    }
    Ok(())
}

fn store(table: &str) -> Term {
    Term::db(FILES_DATABASE).table_of(table)
}
