//! The chosen databases and tables of one server, as they were last read.

use std::collections::{BTreeMap, BTreeSet};

use photondb_archive::TableDescription;
use photondb_catalog::{AUTH_DATABASE, SYSTEM_DATABASE, describes_plain_view};
use photondb_client::Term;
use photondb_datum::{Datum, Object};
use photondb_reql::TermType;
use photondb_restore::{Denials, Described, TableName, describe};

use super::endpoint::{Identity, unless_fatal};
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::output::plain_text;
use crate::session::Session;
use crate::transfer::dump::list_tables;
use crate::transfer::table_choice::{DATABASE_DEFAULT, NO_TABLE, TableChoice, is_chosen};

/// The field in the setting `data` that marks a table as a copy. A later run drops no table without it.
const MARK: &str = "migration";
/// The fields of `table_config` that are no settings, or that say where one server keeps a table.
const NOT_SETTINGS: [&str; 10] = [
    "id",
    "db",
    "name",
    "primary_key",
    "indexes",
    "write_hook",
    "shards",
    "partition",
    "cold",
    "flush_interval",
];
/// The settings whose rules write other tables.
const DERIVATIONS: [&str; 2] = ["views", "rollups"];

pub(super) struct Catalog {
    /// Also those that are not chosen.
    pub(super) all_databases: BTreeSet<String>,
    /// Those of them without any table, except for the ones that every server has.
    pub(super) empty_databases: BTreeSet<String>,
    pub(super) databases: BTreeSet<String>,
    pub(super) tables: BTreeMap<TableName, Table>,
    /// The tables that could not be described, with the reasons.
    pub(super) unreadable: BTreeMap<TableName, String>,
}

pub(super) struct Table {
    pub(super) description: TableDescription,
    /// A sentence for each part that the user may not read.
    pub(super) omissions: Vec<String>,
}

impl Catalog {
    pub(super) fn read(session: &mut Session, choices: &[TableChoice]) -> Result<Self, CommandError> {
        let mut choices = choices.to_vec();
        let mut names = list_tables(session, &mut choices)?;
        let empty_databases =
            names.iter().filter(|name| name.table == NO_TABLE).map(|name| name.database.clone()).collect();
        let all_databases: BTreeSet<String> = session.databases()?.into_iter().collect();
        if all_databases.contains(DATABASE_DEFAULT) {
            // Even without tables, it can have grants.
            names.push(TableName::new(DATABASE_DEFAULT, NO_TABLE));
        }
        names.retain(|name| is_chosen(&choices, &name.database, &name.table));

        let databases = names.iter().map(|name| name.database.clone()).collect();
        let mut catalog = Self {
            all_databases,
            empty_databases,
            databases,
            tables: BTreeMap::new(),
            unreadable: BTreeMap::new(),
        };
        for name in names.into_iter().filter(|name| name.table != NO_TABLE) {
            // Denials come with the other permissions of their users.
            match describe(session, &name, &Denials::default()) {
                Ok(Described { description, omissions }) => {
                    catalog.tables.insert(name, Table { description, omissions });
                }
                Err(error) => {
                    catalog.unreadable.insert(name, unless_fatal(error)?);
                }
            }
        }
        Ok(catalog)
    }

    /// Leaves out keys and accounts. RethinkDB would show them to every user with a global permission.
    pub(super) fn omit_credentials(&mut self) {
        self.databases.remove(AUTH_DATABASE);
        self.tables.retain(|name, _| name.database != AUTH_DATABASE);
        self.unreadable.retain(|name, _| name.database != AUTH_DATABASE);
    }

    pub(super) fn has(&self, name: &TableName) -> bool {
        self.tables.contains_key(name) || self.unreadable.contains_key(name)
    }

    /// Whether a permission with this scope concerns what is chosen.
    pub(super) fn covers(&self, database: Option<&str>, table: Option<&str>) -> bool {
        match (database, table) {
            (None | Some(SYSTEM_DATABASE), _) => true,
            (Some(database), None) => self.databases.contains(database),
            (Some(database), Some(table)) => self.has(&TableName::new(database, table)),
        }
    }

    /// A sentence for everything that could not be read.
    pub(super) fn gaps(&self) -> Vec<String> {
        let unreadable = self.unreadable.iter().map(|(name, reason)| format!("table {name}: {reason}"));
        unreadable.chain(self.tables.values().flat_map(|table| table.omissions.clone())).collect()
    }

    /// The tables that a view or a rollup writes, each with the table that has the rule.
    pub(super) fn derived(&self) -> BTreeMap<TableName, TableName> {
        let mut derived = BTreeMap::new();
        for (name, table) in &self.tables {
            for rule in DERIVATIONS.iter().flat_map(|setting| items(&table.config(&[setting]))) {
                derived.insert(table.result_of(&rule), name.clone());
            }
        }
        derived
    }

    /// The settings of one of its tables, in a form that is equal for a copy.
    pub(super) fn settings(&self, table: &Table) -> BTreeMap<String, Datum> {
        let config = table.config(&[]);
        let mut settings = BTreeMap::new();
        for (name, value) in config.as_object().into_iter().flat_map(Object::iter) {
            let value = match name.as_str() {
                name if NOT_SETTINGS.contains(&name) => continue,
                name if DERIVATIONS.contains(&name) => {
                    let rules = items(&value).into_iter().filter(|rule| self.has(&table.result_of(rule)));
                    Datum::array(rules.map(|rule| without(rule, "resume")))
                }
                "data" => without(value, MARK),
                _ => value,
            };

            let is_empty = value.as_array().is_some_and(|rules| rules.is_empty())
                || name.as_str() == "data" && value.as_object().is_some_and(Object::is_empty);
            if !is_empty && !value.is_null() {
                settings.insert(name.to_string(), value);
            }
        }
        settings
    }
}

impl Table {
    /// It survives a renaming, and changes when a table is created again.
    pub(super) fn id(&self) -> Datum {
        self.description.field("id").unwrap_or(Datum::Null)
    }

    /// A nested field of its row in `table_config`, or null.
    pub(super) fn config(&self, path: &[&str]) -> Datum {
        field(&self.description.field("config").unwrap_or(Datum::Null), path)
    }

    /// A plain view of SQL is only a definition.
    pub(super) fn stores_documents(&self) -> bool {
        !self.description.settings(&["sql"]).is_some_and(|settings| describes_plain_view(&settings))
    }

    /// The rows of `indexStatus` by their names.
    pub(super) fn indexes(&self) -> BTreeMap<String, Datum> {
        let rows = items(&self.description.field("indexes").unwrap_or(Datum::Null));
        rows.into_iter().map(|row| (plain_text(&field(&row, &["index"])), row)).collect()
    }

    pub(super) fn is_building_indexes(&self) -> bool {
        self.indexes().values().any(|row| !field(row, &["ready"]).is_truthy() && row.get("error").is_none())
    }

    /// Whether `migrate` has marked it. A table that a user has renamed, or restored under another name, is theirs.
    pub(super) fn is_copy_from(&self, source: &Identity) -> bool {
        let name = TableName::new(&self.description.database, &self.description.table);
        source.ids.contains(&self.config(&["data", MARK, "source"]))
            && self.config(&["data", MARK, "table"]) == Datum::from(name.to_string())
    }

    /// The description for a copy, which keeps the mark when the restorer sets `data` in its last step.
    pub(super) fn marked_description(&self, name: &TableName, source: &Identity) -> TableDescription {
        let object = |path| self.config(path).as_object().cloned().unwrap_or_else(Object::empty);
        let data = object(&["data"][..]).with(MARK.into(), mark_of(name, source));
        self.description.clone().with("config", object(&[]).with("data".into(), data.into()).into())
    }

    fn result_of(&self, rule: &Datum) -> TableName {
        TableName::new(&self.description.database, &plain_text(&field(rule, &["into"])))
    }
}

/// Marks a table of PhotonDB as a copy. If that is refused, a later run only deletes less.
pub(super) fn mark(
    destination: &mut Session,
    name: &TableName,
    source: &Identity,
) -> Result<(), CommandError> {
    let marked = Datum::object([("data", Datum::object([(MARK, mark_of(name, source))]))]);
    destination.run(&config_of(name).update(marked)).map(drop).or_else(|error| unless_fatal(error).map(drop))
}

fn mark_of(name: &TableName, source: &Identity) -> Datum {
    let id = source.ids.first().cloned().unwrap_or(Datum::Null);
    Datum::object([("source", id), ("table", name.to_string().into())])
}

pub(super) fn config_of(name: &TableName) -> Term {
    Term::call(TermType::Config, &[name.term()], &[])
}

/// The elements of an array. Other values have none.
pub(super) fn items(value: &Datum) -> Vec<Datum> {
    value.as_array().map(|items| items.to_vec()).unwrap_or_default()
}

/// An object without one field. Other values stay as they are.
pub(super) fn without(value: Datum, name: &str) -> Datum {
    match value {
        Datum::Object(object) => object.without(name).into(),
        other => other,
    }
}
