//! Checks the settings in a file with the server's own parsers, and gives them the form that `table_config` shows.

use std::collections::BTreeMap;

use photondb_base::TableId;
use photondb_catalog::graphql::GraphqlSettings;
use photondb_catalog::{
    DELIVER, DUE, NameKind, Rules, SCHEDULE, TimeToLive, TimerRule, ViewRule, check_name,
};
use photondb_datum::{Datum, Text};
use photondb_restore::{PRIMARY_KEY_DEFAULT, TableName, items, text};
use photondb_table::cold::FlushPolicy;
use photondb_table::{Declarations, DeclaringTable, MergeRules, ReferencedTable, Retention, RollupRule};

use super::document::Document;
use super::sql_notes;
use crate::error::Mistake;
use crate::model::{Table, fields, referenced_table, with_field};

/// The tables that foreign keys can refer to. The position of each is its id.
pub(super) struct Neighbours<'a> {
    databases: &'a [String],
    /// With the columns of their primary keys.
    tables: Vec<(TableName, Vec<Text>)>,
}

impl<'a> Neighbours<'a> {
    pub fn new(databases: &'a [String], documents: &BTreeMap<TableName, Document>) -> Self {
        let mut tables = Vec::new();
        for (name, Document { root, .. }) in documents {
            let mut columns: Vec<Text> =
                items(root.get("key_columns")).iter().filter_map(Datum::as_text).cloned().collect();
            if columns.is_empty() {
                columns.push(text(root, "primary_key").as_deref().unwrap_or(PRIMARY_KEY_DEFAULT).into());
            }
            tables.push((name.clone(), columns));
        }

        // Of the tables in other databases, only the names are known.
        for (name, document) in documents {
            let keys = items(document.root.get("foreign_keys"));
            let targets = keys.iter().map(|key| referenced_table(key, &name.database));
            let outside = targets.filter(|target| !databases.contains(&target.database));
            tables.extend(outside.map(|target| (target, Vec::new())));
        }
        Self { databases, tables }
    }

    fn find(&self, name: &TableName) -> Result<ReferencedTable, String> {
        let position = self.tables.iter().position(|(known, _)| known == name);
        let position = position.ok_or_else(|| format!("The table `{name}` has no file."))?;
        Ok(ReferencedTable {
            id: TableId(position as u128),
            primary_columns: self.tables[position].1.clone(),
        })
    }
}

/// Sets all `settings` of a table that has its primary key.
pub(super) fn read(
    name: &TableName,
    document: &Document,
    settings: &Datum,
    neighbours: &Neighbours<'_>,
    table: &mut Table,
) -> Result<(), Mistake> {
    let notes = settings.get("sql").map(|notes| sql_notes::read(document, &notes)).transpose()?;
    for (setting, value) in
        declarations(name, document, &with_field(settings, "sql", notes), neighbours, table)?
    {
        table.set(setting, Some(value));
    }

    for (setting, words) in [("durability", ["hard", "soft"]), ("write_acks", ["majority", "single"])] {
        let word = document.text(setting, settings.get(setting))?;
        if word.as_ref().is_some_and(|word| !words.contains(&word.as_str())) {
            return Err(document.expected(setting, &format!("\"{}\" or \"{}\"", words[0], words[1])));
        }
        table.set(setting, word.map(Datum::from));
    }
    table.set("long_keys", document.flag("long_keys", settings.get("long_keys"))?.map(Datum::Bool));
    table.set("data", settings.get("data"));

    for setting in
        ["ttl", DUE, SCHEDULE, DELIVER, "views", "rollups", "rules", "graphql", "change_log", "merge", "cold"]
    {
        if let Some(value) = settings.get(setting) {
            let value = normal_form(setting, &value, &table.primary_key)
                .map_err(|message| document.source.locate(setting, &message))?;
            table.set(setting, value);
        }
    }
    for setting in ["views", "rollups"] {
        for (position, entry) in table.list(setting).iter().enumerate() {
            let into = text(entry, "into").unwrap_or_default();

            // Only a table of SQL can have a name that ReQL would refuse, and that has a file.
            if neighbours.find(&TableName::new(&name.database, &into)).is_err() {
                let place = format!("{setting}[{position}].into");
                check_name(NameKind::Table, &into)
                    .map_err(|error| document.source.mistake(&place, error.to_string()))?;
            }
        }
    }
    check_queries(document, table)
}

fn declarations(
    name: &TableName,
    document: &Document,
    settings: &Datum,
    neighbours: &Neighbours<'_>,
    table: &Table,
) -> Result<Vec<(&'static str, Datum)>, Mistake> {
    for (position, key) in items(settings.get("foreign_keys")).iter().enumerate() {
        let is_outside = !neighbours.databases.contains(&referenced_table(key, &name.database).database);
        if is_outside && key.get("references").is_none() {
            let place = format!("foreign_keys[{position}]");
            return Err(document.expected(&place, "`references`, because the other database has no files"));
        }
    }

    let find = |target: &photondb_table::TableName| {
        let database = target.database.as_deref().unwrap_or(&name.database);
        neighbours.find(&TableName::new(database, &target.table))
    };
    let id = neighbours.find(name).map_err(|message| document.source.mistake("", message))?.id;
    let declaring = DeclaringTable { id, primary_key: table.primary_key.as_str().into(), find: &find };
    let parsed =
        Declarations::parse(settings, &declaring).map_err(|error| document.source.locate("", &error))?;

    Ok(parsed.describe(&|id| {
        let (target, _) = &neighbours.tables[id.0 as usize];
        let database = (target.database != name.database).then(|| target.database.as_str().into());
        photondb_table::TableName { database, table: target.table.as_str().into() }
    }))
}

fn normal_form(setting: &str, value: &Datum, primary_key: &str) -> Result<Option<Datum>, String> {
    fn message(error: impl ToString) -> String {
        error.to_string()
    }
    Ok(match setting {
        "ttl" => TimeToLive::parse(value).map_err(message)?.map(|ttl| ttl.describe()),
        DUE | SCHEDULE | DELIVER => TimerRule::parse(setting, value)?.map(|rule| rule.describe().1),
        "views" => {
            Some(Datum::array(ViewRule::parse_all(value).map_err(message)?.iter().map(ViewRule::describe)))
        }
        "rollups" => Some(Datum::array(
            RollupRule::parse_all(value).map_err(message)?.iter().map(RollupRule::describe),
        )),
        "rules" => Rules::parse(value, primary_key).map_err(message)?.map(|rules| rules.describe()),
        "graphql" => GraphqlSettings::parse(value).map_err(message)?.map(|graphql| graphql.describe()),
        "change_log" => Retention::parse(value).map_err(|error| error.message)?.map(|kept| kept.describe()),
        "merge" => Some(MergeRules::parse(value).map_err(|error| error.message)?.describe()),
        _ => FlushPolicy::parse(value).map_err(|error| error.0)?.map(|policy| policy.describe()),
    })
}

/// Parses the ReQL that the server stores as text, so that a mistake is found before the first step.
fn check_queries(document: &Document, table: &Table) -> Result<(), Mistake> {
    let mut queries = Vec::new();
    let rules = table.get("rules").unwrap_or(Datum::Null);
    let lists = [
        ("columns", table.list("columns"), "default_function"),
        ("checks", table.list("checks"), "function"),
        ("views", table.list("views"), "query"),
        ("rules.read", items(rules.get("read")), "where"),
    ];
    for (place, entries, key) in lists {
        let entries = entries.iter().enumerate();
        queries
            .extend(entries.map(|(position, entry)| (format!("{place}[{position}].{key}"), entry.get(key))));
    }
    queries.extend(["insert", "update", "delete"].map(|key| (format!("rules.{key}"), rules.get(key))));
    for (key, function) in fields(rules.get("with")) {
        queries.push((format!("rules.with.{key}"), Some(function)));
    }

    for (place, query) in queries {
        if let Some(Datum::String(query)) = query {
            document.query(&place, &query)?;
        }
    }
    Ok(())
}
