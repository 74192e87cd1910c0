//! `photondb types`: writes the `Schema` of the TypeScript SDK, or classes for Python, from declarations, rows and indexes.

mod declared;
mod functions;
mod index_keys;
mod python;
mod shape;
mod typescript;

use std::process::ExitCode;

use clap::{Args, ValueEnum};
use photondb_catalog::signatures::{Signature, function_name};
use photondb_catalog::sql_text::has_name;
use photondb_catalog::{Rules, describes_plain_view};
use photondb_client::Term;
use photondb_datum::{Datum, Text};
use photondb_files::DeclaredColumns;
use photondb_reql::TermType;

use self::functions::{Calls, Enumerations};
use self::shape::{Shape, block, property};
use self::typescript::table_type;
use crate::admin::status::field;
use crate::command_error::{self, CommandError};
use crate::output::{counted, write_all};
use crate::session::{Session, SessionArguments};
use crate::transfer::dump::chosen_tables;
use crate::transfer::table_choice::{DatabaseOption, TableChoice, TableName};

pub const EXAMPLES: &str = "\
Examples:
  photondb types > src/schema.ts
      Write the types of all tables and stored functions, for `createClient<Schema>(…)`.
  photondb types --db shop orders people
      Only two tables, for a client whose default database is `shop`.
  photondb types --language python > schema.py
      Write a TypedDict for the rows of each table, and one for new rows. They need Python 3.11.

Declared columns get their types. Those of other fields are inferred from the first and the last rows of each
table, in the order of their primary keys. A field that some of them lack is optional. Other rows may
differ, so check the result.";

/// The databases in which the server keeps its own data.
const INTERNAL_DATABASES: [&str; 3] = ["photondb", "photondb_auth", "photondb_files"];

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
    rules: Option<Rules>,
}

impl Description {
    /// Whether the server sets a field that a new row lacks.
    fn is_filled(&self, name: &str) -> bool {
        let column = self.columns.get(name);
        let holds_uuid = column.is_none_or(|column| {
            column.column_type.stored_form(&"00000000-0000-0000-0000-000000000000".into()).is_ok()
        });

        column.is_some_and(|column| column.has_default)
            || (name == self.key && holds_uuid)
            || self.owner.as_deref() == Some(name)
    }

    /// Whether the server computes a column from the others.
    fn is_generated(&self, name: &str) -> bool {
        !self.expression(name).is_null()
    }

    fn expression(&self, name: &str) -> Datum {
        field(&self.info, &["sql", "columns", name, "generated"])
    }

    /// Whether a user may see a row without this field. A generated column without a rule follows its inputs.
    fn may_hide(&self, name: &str) -> bool {
        let rules = || self.rules.iter().flat_map(|rules| &rules.field_rules);
        match (rules().find(|rule| rule.name.as_str() == name), self.expression(name).as_str()) {
            (Some(own), _) => own.may_hide(),
            (None, Some(text)) => rules().any(|rule| rule.may_hide() && has_name(text, &rule.name)),
            (None, None) => false,
        }
    }

    /// The labels of a column's enum, if it has one.
    fn labels(&self, name: &str) -> Vec<Text> {
        declared::labels_of(&field(&self.info, &["sql", "columns", name, "enumeration"]))
    }
}

/// Runs the command.
pub fn run(arguments: &TypesArguments) -> ExitCode {
    command_error::run(|| {
        let choices = arguments.db.choices(&arguments.tables)?;
        let default_database = arguments.db.database(None)?;
        let mut session = arguments.session.open()?;
        let mut found = Found::default();
        for table in chosen_tables(&mut session, &choices, "types")? {
            if !choices.is_empty() || !INTERNAL_DATABASES.contains(&table.database.as_str()) {
                found.add(&mut session, table, arguments.sample)?;
            }
        }

        let origin = format!(
            "Written by `photondb types` from up to {} of each table. The default database is `{default_database}`.",
            counted(arguments.sample.into(), "row")
        );
        let name_of = |table: &TableName| {
            if table.database == default_database { table.table.clone() } else { table.to_string() }
        };
        write_all(&match arguments.language {
            Language::Typescript => {
                let members = found.members(&mut session, &name_of, arguments.sample)?;
                format!("// {origin}\nexport interface Schema {}\n", block(members, 0))
            }
            Language::Python => {
                let tables: Vec<_> =
                    found.tables.into_iter().map(|(name, it)| (name_of(&name), it)).collect();
                format!("# {origin}\n{}", python::Module::write(&tables))
            }
        })
    })
}

/// What the chosen tables stand for.
#[derive(Default)]
struct Found {
    tables: Vec<(TableName, Description)>,
    /// The database and the name of each function, with its overloads.
    functions: Vec<(TableName, Vec<Signature>)>,
    enumerations: Enumerations,
}

impl Found {
    fn add(&mut self, session: &mut Session, table: TableName, rows: u32) -> Result<(), CommandError> {
        let info = session.run(&table.term().info())?;
        if describes_plain_view(&info) {
            eprintln!("photondb: {table} is left out: it is a view, whose rows only SQL can read");
        } else if is_placeholder(&info) {
            self.enumerations.add(&info);
            let overloads = Signature::all_of(&field(&info, &["sql"]));
            if let Some(name) = function_name(&table.table).filter(|_| !overloads.is_empty()) {
                self.functions.push((TableName::new(&table.database, name), overloads));
            }
        } else {
            let description = describe(session, &table, info, rows)?;
            self.tables.push((table, description));
        }
        Ok(())
    }

    /// The members of `Schema`: the tables, and then the functions.
    fn members(
        &self,
        session: &mut Session,
        name_of: &dyn Fn(&TableName) -> String,
        rows: u32,
    ) -> Result<Vec<String>, CommandError> {
        let mut members = Vec::new();
        for (table, description) in &self.tables {
            members.push(format!(
                "{}: {}",
                property(&name_of(table)),
                table_type(session, table, description, rows)?
            ));
        }

        for (function, overloads) in &self.functions {
            let schema_name = |name: &str| {
                let mut tables = self.tables.iter().map(|(table, _)| table);
                tables.find(|table| table.database == function.database && table.table == name).map(name_of)
            };
            let calls = Calls { enumerations: &self.enumerations, schema_name: &schema_name };
            members.push(format!(
                "{}: {}",
                property(&format!("{}()", name_of(function))),
                calls.text(overloads)
            ));
        }
        Ok(members)
    }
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

    let rules = rules_of(session, table, &key)?;
    let owner = rules.as_ref().map(|rules| field(&rules.describe(), &["owner"]));
    let owner =
        owner.as_ref().and_then(Datum::as_str).filter(|owner| !owner.contains(['.', '['])).map(str::to_owned);
    Ok(Description { info, columns, key, sample, owner, rules })
}

/// The first and the last rows. Fields that were introduced late are often only in those with the largest keys.
fn sample_of(table: &TableName, key: &str, rows: u32) -> Term {
    let end = |direction, count: u32| {
        let index = Term::call(direction, &[key.into()], &[]);
        Term::call(TermType::OrderBy, &[table.term()], &[("index", index)]).limit(count)
    };
    Term::call(TermType::Union, &[end(TermType::Asc, rows / 2), end(TermType::Desc, rows.div_ceil(2))], &[])
}

/// The rules of a table, if it has some and the user may read them.
fn rules_of(session: &mut Session, table: &TableName, key: &str) -> Result<Option<Rules>, CommandError> {
    let config = match session.run(&Term::call(TermType::Config, &[table.term()], &[])) {
        Err(error) if error.query().is_some() => {
            eprintln!(
                "photondb: the rules of table {table} cannot be read, so its types ignore them: {error}"
            );
            return Ok(None);
        }
        config => config?,
    };
    Ok(Rules::parse(&field(&config, &["rules"]), key).ok().flatten())
}
