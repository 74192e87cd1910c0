//! Lists and describes tables for an assistant. It uses no system table, because keys cannot read those.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use photondb_catalog::{AUTH_DATABASE, FILES_DATABASE, describes_plain_view};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_mcp::{Deadline, Failure, Output};
use photondb_reql::{ErrorKind, TermType};

use super::{PooledDatabase, hide_credentials, json, sql};
use crate::command_error::CommandError;
use crate::session::{Session, SessionPool};
use crate::suggestion::with_suggestion;

/// Number of documents from which the fields of a table are inferred.
const SAMPLE_DOCUMENTS: u32 = 100;
/// Values within more arrays and objects than this are not described.
const FIELD_DEPTH_MAX: usize = 4;
/// The parts of a table's `info` that tell nothing about its queries, or that have a better form elsewhere.
const OMITTED_INFO: [&str; 6] = ["db", "id", "indexes", "long_keys", "name", "type"];

/// The types that were seen at each path, such as `lines[].price`.
type Fields = BTreeMap<String, BTreeSet<&'static str>>;

/// Writes a line for each database.
pub(super) fn list_tables(
    source: &PooledDatabase,
    only: Option<&str>,
    deadline: &Deadline,
    output: &mut Output,
) -> Result<(), Failure> {
    let mut session = open(&source.pool, deadline)?;
    let all = match session.databases() {
        // ReQL lists nothing for a restricted user, but SQL shows the tables that are open to it.
        Err(error) if is_denied(&error) => {
            let text = if only.is_some() { "SHOW TABLES" } else { "SHOW DATABASES; SHOW TABLES" };
            return sql::read(&source.pool, only.unwrap_or(&source.default_database), text, deadline, output);
        }
        all => all?,
    };

    for database in only.map_or(all, |name| vec![name.to_owned()]) {
        // No tool can use its tables.
        if database == AUTH_DATABASE || database == FILES_DATABASE {
            continue;
        }
        let tables = match session.run(&Term::db(&database).table_list()) {
            Err(error) if only.is_none() && is_denied(&error) => continue,
            tables => tables.map_err(|error| with_suggestion(&mut session, error))?,
        };
        output.push_line(&json(&Datum::object([("database", database.into()), ("tables", tables)]))?);
    }
    Ok(())
}

/// Writes a line for the table's declarations, and one each for its indexes, its rules and its sampled fields.
pub(super) fn describe_table(
    pool: &Arc<SessionPool>,
    database: &str,
    name: &str,
    deadline: &Deadline,
    output: &mut Output,
) -> Result<(), Failure> {
    let mut session = open(pool, deadline)?;
    let table = Term::db(database).table_of(name);
    let describe_in_sql = |output: &mut Output| {
        sql::read(pool, database, &format!("DESCRIBE \"{}\"", name.replace('"', "\"\"")), deadline, output)
    };

    let info = match run(&mut session, &table.info()) {
        // As above. SQL refuses too, unless the user is a restricted one to whom the table is open.
        Err(error) if is_denied(&error) => return describe_in_sql(output),
        info => info.map_err(|error| with_suggestion(&mut session, error))?,
    };
    if describes_plain_view(&info) {
        output.remark("This is a view, whose rows only SQL can read.");
        return describe_in_sql(output);
    }

    let settings = info.as_object().into_iter().flat_map(|fields| fields.iter());
    let settings = settings.filter(|(name, _)| !OMITTED_INFO.contains(&name.as_str()));
    let mut parts = vec![("table", Datum::object(settings))];

    // The field `function` is binary, and `query` has the same as text.
    let indexes = Term::call(TermType::Without, &[table.index_status(), "function".into()], &[]);
    parts.extend(if_permitted(run(&mut session, &indexes))?.map(|indexes| ("indexes", indexes)));

    let config =
        if_permitted(run(&mut session, &Term::call(TermType::Config, std::slice::from_ref(&table), &[])))?;
    parts.extend(config.and_then(|config| config.get("rules")).map(|rules| ("rules", rules)));

    let fields = if_permitted(sample_fields(&mut session, &table))?;
    parts.extend(fields.map(|fields| ("sampled_fields", fields)));

    for part in parts {
        output.push_line(&json(&Datum::object([part]))?);
    }
    Ok(())
}

fn open(pool: &SessionPool, deadline: &Deadline) -> Result<Session, CommandError> {
    let mut session = pool.open()?;
    session.set_timeout(Some(deadline.limit()))?;
    Ok(session)
}

fn run(session: &mut Session, term: &Term) -> Result<Datum, CommandError> {
    session.value(&term.start_with(&[hide_credentials()]))
}

fn is_denied(error: &CommandError) -> bool {
    error.query().is_some_and(|error| error.kind == ErrorKind::Permission)
}

/// `None` if the user may not see this part of a description.
fn if_permitted(part: Result<Datum, CommandError>) -> Result<Option<Datum>, CommandError> {
    match part {
        Err(error) if is_denied(&error) => Ok(None),
        part => part.map(Some),
    }
}

fn sample_fields(session: &mut Session, table: &Term) -> Result<Datum, CommandError> {
    let mut fields = Fields::new();
    for document in session.rows(&table.limit(SAMPLE_DOCUMENTS).start_with(&[hide_credentials()]))? {
        add_contents(&mut fields, "", &document?, 0);
    }

    let describe = |(path, types): (String, BTreeSet<&str>)| (path, Vec::from_iter(types).join(" | ").into());
    Ok(Datum::object(fields.into_iter().map(describe)))
}

/// Records the types of what an array or an object contains.
fn add_contents(fields: &mut Fields, path: &str, value: &Datum, depth: usize) {
    if depth == FIELD_DEPTH_MAX {
        return;
    }

    let mut add = |path: String, inner: &Datum| {
        add_contents(fields, &path, inner, depth + 1);
        fields.entry(path).or_default().insert(inner.type_name());
    };
    match value {
        Datum::Array(items) => items.iter().for_each(|item| add(format!("{path}[]"), &item)),
        Datum::Object(object) if value.is_plain_object() => {
            let separator = if depth == 0 { "" } else { "." };
            object.iter().for_each(|(name, field)| add(format!("{path}{separator}{name}"), &field));
        }
        _ => {}
    }
}
