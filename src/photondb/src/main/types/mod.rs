//! `photondb types`: writes the `Schema` of the TypeScript SDK, or classes for Python, from declarations, rows and indexes.

mod declared;
mod python;
mod shape;

use std::process::ExitCode;

use clap::{Args, ValueEnum};
use photondb_catalog::describes_plain_view;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_files::DeclaredColumns;
use photondb_reql::TermType;

use self::shape::{Shape, block, literal, property};
use crate::admin::index::parse_function;
use crate::admin::status::field;
use crate::command_error::{self, CommandError};
use crate::output::{counted, write_all};
use crate::session::{Session, SessionArguments};
use crate::transfer::dump::chosen_tables;
use crate::transfer::table_choice::{DatabaseOption, TableChoice, TableName};

pub const EXAMPLES: &str = "\
Examples:
  photondb types > src/schema.ts
      Write the types of all tables, for `createClient<Schema>(…)`.
  photondb types --db shop orders people
      Only two tables, for a client whose default database is `shop`.
  photondb types --language python > schema.py
      Write a TypedDict for the rows of each table, and one for new rows. They need Python 3.11.

Declared columns get their types. Those of other fields are inferred from the first and the last rows of each
table, in the order of their primary keys. A field that some of them lack is optional. Other rows may
differ, so check the result.";

/// The databases in which the server keeps its own data.
const INTERNAL_DATABASES: [&str; 2] = ["photondb", "photondb_auth"];

/// Arguments of `photondb types`.
#[derive(Debug, Args)]
pub struct TypesArguments {
    /// Only these databases and tables; all by default
    #[arg(value_name = "DB|DB.TABLE")]
    tables: Vec<TableChoice>,
    /// The language of the types
    #[arg(long, value_enum, default_value_t = Language::Typescript)]
    language: Language,
    /// Number of rows of each table to read
    #[arg(long, value_name = "ROWS", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    sample: u32,
    #[command(flatten)]
    db: DatabaseOption,
    #[command(flatten)]
    session: SessionArguments,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Language {
    Typescript,
    Python,
}

/// What is known about the rows of a table.
struct Description {
    /// The result of `info`.
    info: Datum,
    columns: DeclaredColumns,
    key: String,
    sample: Shape,
    /// The field that the rule `owner` fills.
    owner: Option<String>,
}

impl Description {
    /// Whether the server sets a field that a new row lacks.
    fn is_filled(&self, name: &str) -> bool {
        let column = self.columns.get(name);
        let is_generated = !field(&self.info, &["sql", "columns", name, "generated"]).is_null();
        let holds_uuid = column.is_none_or(|column| {
            column.column_type.stored_form(&"00000000-0000-0000-0000-000000000000".into()).is_ok()
        });

        column.is_some_and(|column| column.has_default)
            || is_generated
            || (name == self.key && holds_uuid)
            || self.owner.as_deref() == Some(name)
    }
}

/// Runs the command.
pub fn run(arguments: &TypesArguments) -> ExitCode {
    command_error::run(|| {
        let choices = arguments.db.choices(&arguments.tables)?;
        let default_database = arguments.db.database(None)?;
        let mut session = arguments.session.open()?;
        let mut members = Vec::new();
        let mut descriptions = Vec::new();
        for table in chosen_tables(&mut session, &choices, "types")? {
            if choices.is_empty() && INTERNAL_DATABASES.contains(&table.database.as_str()) {
                continue;
            }
            let info = session.run(&table.term().info())?;
            if describes_plain_view(&info) {
                eprintln!("photondb: {table} is left out: it is a view, whose rows only SQL can read");
                continue;
            }
            if matches!(arguments.language, Language::Python) && is_placeholder(&info) {
                continue;
            }

            let name =
                if table.database == default_database { table.table.clone() } else { table.to_string() };
            let description = describe(&mut session, &table, info, arguments.sample)?;
            match arguments.language {
                Language::Typescript => {
                    let text = table_type(&mut session, &table, &description, arguments.sample)?;
                    members.push(format!("{}: {text}", property(&name)));
                }
                Language::Python => descriptions.push((name, description)),
            }
        }

        let origin = format!(
            "Written by `photondb types` from up to {} of each table. The default database is `{default_database}`.",
            counted(arguments.sample.into(), "row")
        );
        write_all(&match arguments.language {
            Language::Typescript => format!("// {origin}\nexport interface Schema {}\n", block(members, 0)),
            Language::Python => format!("# {origin}\n{}", python::Module::write(&descriptions)),
        })
    })
}

/// Whether a table only stands for a type, a sequence or functions of SQL.
fn is_placeholder(info: &Datum) -> bool {
    ["enumeration", "sequence", "functions"].iter().any(|kind| !field(info, &["sql", kind]).is_null())
}

/// Reads a sample of a table.
fn describe(
    session: &mut Session,
    table: &TableName,
    info: Datum,
    rows: u32,
) -> Result<Description, CommandError> {
    let columns = DeclaredColumns::from_info(&info);
    let key = field(&info, &["primary_key"]).as_str().unwrap_or("id").to_owned();

    let mut sample = Shape::default();
    for document in session.rows(&sample_of(table, &key, rows).start())? {
        sample.add(&document?);
    }
    if columns.is_empty() && sample.is_unknown() {
        eprintln!("photondb: table {table} is empty, so its fields are unknown");
    }

    Ok(Description { info, columns, key, sample, owner: owner_of(session, table)? })
}

/// The first and the last rows. Fields that were introduced late are often only in those with the largest keys.
fn sample_of(table: &TableName, key: &str, rows: u32) -> Term {
    let end = |direction, count: u32| {
        let index = Term::call(direction, &[key.into()], &[]);
        Term::call(TermType::OrderBy, &[table.term()], &[("index", index)]).limit(count)
    };
    Term::call(TermType::Union, &[end(TermType::Asc, rows / 2), end(TermType::Desc, rows.div_ceil(2))], &[])
}

/// Writes the type of a table in TypeScript.
fn table_type(
    session: &mut Session,
    table: &TableName,
    description: &Description,
    rows: u32,
) -> Result<String, CommandError> {
    let Description { columns, key, sample: row, owner, .. } = description;
    let sample = sample_of(table, key, rows);
    let row = match row.text(2) {
        _ if !columns.is_empty() => declared_row(columns, row, key),
        text if text == "unknown" => "Record<string, unknown>".to_owned(),
        text => text,
    };
    let mut indexes = Vec::new();
    for index in session.run(&table.term().index_status())?.as_array().into_iter().flatten() {
        let name = field(&index, &["index"]);
        let name = name.as_str().unwrap_or_default();
        indexes.push(format!("{}: {}", property(name), keys_of(session, &sample, name, &index)?.text(3)));
    }
    let mut members = vec![
        format!("row: {row}"),
        format!("key: {}", literal(key)),
        format!("indexes: {}", block(indexes, 2)),
    ];
    let defaults = columns.iter().filter(|column| column.has_default).map(|column| literal(&column.name));
    let mut filled: Vec<String> = defaults.collect();
    filled.extend(owner.as_deref().map(literal).filter(|owner| !filled.contains(owner)));
    if !filled.is_empty() {
        members.push(format!("filled: {}", filled.join(" | ")));
    }
    Ok(block(members, 1))
}

/// Writes the type of a row: the declared columns in their order, and the other fields of the sample.
fn declared_row(columns: &DeclaredColumns, sample: &Shape, key: &str) -> String {
    let mut members = Vec::new();
    if columns.get(key).is_none() && sample.field_text(key, 3).is_none() {
        let key_type = if columns.formed_key().is_some() { "unknown[]" } else { "string" };
        members.push(format!("{}: {key_type}", property(key)));
    }
    for column in columns.iter() {
        let mark = if column.is_nullable { "?" } else { "" };
        let text = declared::column_type(column, sample.field_text(&column.name, 3));
        members.push(format!("{}{mark}: {text}", property(&column.name)));
    }
    members.extend(sample.members(2, |name| columns.get(name).is_none()));
    block(members, 2)
}

/// Evaluates the function of an index for the sample. The type stays unknown for indexes that are not searched by
/// the values of their function, and for functions that fail.
fn keys_of(session: &mut Session, sample: &Term, name: &str, index: &Datum) -> Result<Shape, CommandError> {
    let is_set = |option: &str| field(index, &[option]).is_truthy();
    let mut keys = Shape::default();
    let Some(function) = function_of(name, index).filter(|_| !is_set("geo") && !is_set("kind")) else {
        return Ok(keys);
    };
    let value_of = |row| Term::call(TermType::Funcall, &[function, row], &[]).default(Datum::Null);
    let values = match session.run(&sample.map(Term::function(value_of))) {
        Err(error) if error.query().is_some() => return Ok(keys),
        values => values?,
    };
    for value in values.as_array().into_iter().flatten() {
        let each = match value {
            Datum::Array(items) if is_set("multi") => items.to_vec(),
            value => vec![value],
        };
        // Indexes have no entries for null and objects.
        each.iter().filter(|key| !key.is_null() && !key.is_plain_object()).for_each(|key| keys.add(key));
    }
    Ok(keys)
}

/// Takes the function out of the text `indexCreate('name', function(row) { return …; }, {options})`.
fn function_of(name: &str, index: &Datum) -> Option<Term> {
    let query = index.get("query")?;
    let arguments = query.as_str()?.strip_prefix(&format!("indexCreate('{name}', "))?;
    let (body, _) = arguments.rsplit_once("; }")?;
    parse_function(&format!("{body}; }}")).ok()
}

/// The field that the rule `owner` fills on insert, if it is at the top of a row.
fn owner_of(session: &mut Session, table: &TableName) -> Result<Option<String>, CommandError> {
    let config = match session.run(&Term::call(TermType::Config, &[table.term()], &[])) {
        Err(error) if error.query().is_some() => {
            eprintln!(
                "photondb: the rules of table {table} cannot be read, so `filled` is left out: {error}"
            );
            return Ok(None);
        }
        config => config?,
    };
    let owner = field(&config, &["rules", "owner"]);
    Ok(owner.as_str().filter(|owner| !owner.contains(['.', '['])).map(str::to_owned))
}
