//! The schema that a server has.

use photondb_archive::TableDescription;
use photondb_catalog::{
    AUTH_DATABASE, FILES_DATABASE, SYSTEM_DATABASE, TREE_DATABASE, is_temporary_database,
};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_datum::pseudo::keeping_microseconds;
use photondb_reql::index_function::{IndexFunction, decode_write_hook};
use photondb_reql::text::TextQuery;
use photondb_reql::{Ast, TermType};
use photondb_restore::{
    BUCKETS_DATABASE, Denials, Server, TableName, UNFINISHED, deleted_rows_of, describe, items, method,
    names, saved_config, text,
};

use crate::error::SchemaError;
use crate::files::sql_notes;
use crate::model::{Database, Index, SETTINGS, Schema, Table, fields, with_field};
use crate::{function_text, times};

/// The fields of `table_config` that belong to one server, or that the description has in another place.
const OTHER_FIELDS: [&str; 9] =
    ["timers_paused", "db", "id", "indexes", "name", "partition", "primary_key", "shards", "write_hook"];

/// The databases of a server, without those that the server and its protocols define.
pub fn default_databases<S: Server>(server: &mut S) -> Result<Vec<String>, SchemaError<S::Error>> {
    let mut databases =
        names(server, &Term::call(TermType::DbList, &[], &[])).map_err(SchemaError::Server)?;
    databases
        .retain(|name| !is_reserved(name) && ![TREE_DATABASE, BUCKETS_DATABASE].contains(&name.as_str()));
    Ok(databases.into_iter().collect())
}

/// Some databases, and those that SQL knows as their schemas.
pub fn with_sql_schemas<S: Server>(
    server: &mut S,
    databases: &[String],
) -> Result<Vec<String>, SchemaError<S::Error>> {
    let is_schema = |row: &&Datum| {
        row.get("sql").and_then(|kind| text(&kind, "db")).is_some_and(|parent| databases.contains(&parent))
    };
    let rows = system_rows(server, "db_config")?;
    let schemas = rows.iter().filter(is_schema).filter_map(|row| text(row, "name"));
    Ok(databases.iter().cloned().chain(schemas.filter(|name| !is_reserved(name))).collect())
}

/// Whether no files can describe a database.
pub(crate) fn is_reserved(database: &str) -> bool {
    [SYSTEM_DATABASE, AUTH_DATABASE, FILES_DATABASE].contains(&database) || is_temporary_database(database)
}

impl Schema {
    /// Asks a server for those of some databases that it has. Fails unless the user may see all their settings.
    pub fn describe<S: Server>(server: &mut S, databases: &[String]) -> Result<Self, SchemaError<S::Error>> {
        if let Some(name) = databases.iter().find(|name| is_reserved(name)) {
            return Err(SchemaError::Indescribable(format!(
                "the server itself defines the database `{name}`"
            )));
        }

        let mut schema = Self::default();
        for row in system_rows(server, "db_config")? {
            if let Some(name) = text(&row, "name").filter(|name| databases.contains(name)) {
                schema.databases.insert(name, Database { kind: row.get("sql"), ..Database::default() });
            }
        }
        for database in schema.databases() {
            for table in names(server, &Term::db(&database).table_list()).map_err(SchemaError::Server)? {
                let description = schema.add_table(server, TableName::new(&database, &table))?;
                if let Some(hidden) = deleted_rows_of(server, &description).map_err(SchemaError::Server)? {
                    schema.add_table(server, hidden)?;
                }
            }
        }

        schema.find_incomplete(server).map_err(SchemaError::Server)?;
        schema.find_outside(server).map_err(SchemaError::Server)?;
        schema.users = system_rows(server, "users")?.iter().filter_map(|row| text(row, "id")).collect();
        system_rows(server, "permissions")?.iter().for_each(|row| schema.add_grant(row));
        Ok(schema)
    }

    fn add_table<S: Server>(
        &mut self,
        server: &mut S,
        name: TableName,
    ) -> Result<TableDescription, SchemaError<S::Error>> {
        // All grants are read later, and the denials are among them.
        let described = keeping_microseconds(|| describe(server, &name, &Denials::default()));
        let described = described.map_err(SchemaError::Server)?;
        if let Some(omission) = described.omissions.into_iter().next() {
            return Err(SchemaError::Indescribable(omission));
        }

        let table = table_of(&described.description)
            .map_err(|problem| SchemaError::Indescribable(format!("table {name}: {problem}")))?;
        self.tables.insert(name, table);
        Ok(described.description)
    }

    fn find_incomplete<S: Server>(&mut self, server: &mut S) -> Result<(), S::Error> {
        let mut status = |name: &TableName| server.run(&method(TermType::Status, &name.term()));
        let mut states = Vec::new();
        for view in self.derived("views").into_keys() {
            states.push((status(&view)?.get("view"), view));
        }
        for (target, (source, _)) in self.derived("rollups") {
            let mut rollups = items(status(&source)?.get("rollups")).into_iter();
            states.push((rollups.find(|it| text(it, "into").as_ref() == Some(&target.table)), target));
        }

        for (state, name) in states {
            if let Some(table) = self.tables.get_mut(&name) {
                table.facts.is_incomplete = state.and_then(|it| it.get("ready")) == Some(Datum::Bool(false));
            }
        }
        Ok(())
    }

    fn find_outside<S: Server>(&mut self, server: &mut S) -> Result<(), S::Error> {
        let configs = Term::db(SYSTEM_DATABASE).table_of("table_config").has_fields("sql");
        for row in items(Some(server.run(&configs.pluck(vec!["db", "name", "sql"]).coerce_to("array"))?)) {
            let (Some(database), Some(table)) = (text(&row, "db"), text(&row, "name")) else { continue };
            if !self.databases.contains_key(&database) && !is_reserved(&database) {
                self.outside.entry(TableName { database, table }).or_default().set("sql", row.get("sql"));
            }
        }
        Ok(())
    }

    /// Notes a row of `permissions`, if it is about a part of the schema.
    fn add_grant(&mut self, row: &Datum) {
        let (Some(user), Some(database)) = (text(row, "user"), text(row, "database")) else { return };
        let grants = match text(row, "table") {
            Some(table) => self.tables.get_mut(&TableName { database, table }).map(|table| &mut table.grants),
            None => self.databases.get_mut(&database).map(|database| &mut database.grants),
        };
        let Some(grants) = grants else { return };
        for (permission, value) in fields(row.get("permissions")) {
            grants.entry(user.clone()).or_default().insert(permission.to_string(), value.is_truthy());
        }
    }
}

fn system_rows<S: Server>(server: &mut S, table: &str) -> Result<Vec<Datum>, SchemaError<S::Error>> {
    let rows = Term::db(SYSTEM_DATABASE).table_of(table).coerce_to("array");
    Ok(items(Some(server.run(&rows).map_err(SchemaError::Server)?)))
}

fn table_of(description: &TableDescription) -> Result<Table, String> {
    let mut table = Table { primary_key: description.primary_key.clone(), ..Table::default() };
    for (name, value) in fields(saved_config(description)) {
        match SETTINGS.into_iter().find(|setting| *setting == name.as_str()) {
            Some(setting) => table.set(setting, Some(value)),
            None if OTHER_FIELDS.contains(&name.as_str()) => {}
            None => return Err(format!("this version of the program does not know the setting `{name}`")),
        }
    }
    if table.get("data").is_some_and(|data| data.get(UNFINISHED).is_some()) {
        return Err("its restore is unfinished; repeat that first".to_owned());
    }
    times::spell_defaults(&mut table);
    table.facts.local_notes = sql_notes::local(table.get("sql"));
    table.set("sql", table.get("sql").map(|notes| sql_notes::portable(&notes)));
    if table.note("comment") == Some(sql_notes::UNREFRESHED.into()) {
        table.facts.is_incomplete = true;
        table.set("sql", table.get("sql").map(|notes| with_field(&notes, "comment", None)));
    }

    for index in &description.indexes {
        let invalid = |problem: String| format!("index `{}`: {problem}", index.name);
        let stored =
            IndexFunction::decode(bytes(&index.function)).map_err(|error| invalid(error.to_string()))?;
        let function = readable(&stored.function).map_err(invalid)?;
        table.indexes.insert(index.name.clone(), Index { function, flags: stored.kind.flags() });
    }
    if let Some(hook) = &description.write_hook {
        let function = decode_write_hook(bytes(hook)).map_err(|error| error.to_string());
        let function = function.and_then(|function| readable(&function));
        table.write_hook = Some(function.map_err(|problem| format!("the write hook: {problem}"))?);
    }

    let statuses = items(description.field("indexes"));
    let unready = statuses.iter().filter(|status| status.get("ready") != Some(Datum::Bool(true)));
    table.facts.unready_indexes = unready.filter_map(|status| text(status, "index")).collect();
    table.facts.rows = description.documents_estimate().unwrap_or_default();
    Ok(table)
}

fn bytes(function: &Datum) -> &[u8] {
    function.as_binary().map_or(&[], |bytes| bytes)
}

/// The text of a stored function, as it is after reading it from a file.
fn readable(function: &Ast) -> Result<String, String> {
    let parsed = TextQuery::parse(&function_text::print(function))
        .map_err(|error| format!("its function has no text form: {}", error.message))?;
    Ok(function_text::print(&parsed.ast))
}
