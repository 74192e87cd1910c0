//! Creating, renaming and dropping databases and tables.

use photondb_catalog::{AUTH_DATABASE, DELETED_ROWS_SUFFIX};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::{TableName, configuration, method, text};

use super::access::Exposure;
use super::grants::{denials, grant};
use super::step::rows;
use super::values::bare_column;
use super::{Planner, Step, differences, guarded, then};
use crate::error::Mistake;
use crate::model::{Database, Table, name_of, referenced_table, with_field};

const ACCOUNTS_TABLE: &str = "accounts";

/// The settings that a table has from its first moment.
const INITIAL_SETTINGS: [&str; 8] =
    ["long_keys", "durability", "key_columns", "columns", "checks", "unique_keys", "table_type", "ttl"];

impl Planner {
    /// Gives deleted rows the columns of their table, whatever their own file says, so that they can be recovered.
    pub(super) fn mirror_deleted_rows(&mut self) {
        for (name, origin) in self.wanted.tables.clone() {
            let deleted =
                self.wanted.tables.get_mut(&deleted_rows(&name)).filter(|it| holds_deleted_rows(it));
            let Some(deleted) = deleted else { continue };
            let key_columns = origin.list("key_columns");
            let mirrored = |column: Datum| {
                let name = name_of(&column);
                let is_in_key = name == origin.primary_key || key_columns.contains(&name.as_str().into());
                let own = deleted.entry("columns", &name).filter(|own| own.get("type") == column.get("type"));
                own.unwrap_or_else(|| {
                    with_field(&bare_column(&column), "nullable", Some(Datum::Bool(!is_in_key)))
                })
            };
            let columns = Datum::array(origin.list("columns").into_iter().map(mirrored));
            deleted.set("columns", Some(columns));
            deleted.set("key_columns", origin.get("key_columns"));
            deleted.primary_key = origin.primary_key;
            deleted.hints.former_columns = origin.hints.former_columns;
        }
    }

    /// The present table with the deleted rows of another one.
    pub(super) fn deleted_rows_mut(&mut self, name: &TableName) -> Option<&mut Table> {
        self.present.tables.get_mut(&deleted_rows(name)).filter(|table| holds_deleted_rows(table))
    }

    /// Creates the table of accounts for a foreign key. A server only does that by itself for its first account.
    pub(super) fn create_accounts_for_keys(&mut self) {
        let accounts = TableName::new(AUTH_DATABASE, ACCOUNTS_TABLE);
        let refers = |(name, table): (&TableName, &Table)| {
            table.list("foreign_keys").iter().any(|key| referenced_table(key, &name.database) == accounts)
        };
        if self.present.tables.iter().any(refers) || !self.wanted.tables.iter().any(refers) {
            return;
        }

        let unless = |list: Term, name: &str, creation: Term| {
            Term::call(TermType::Branch, &[list.contains(name), Term::object(&[]), creation], &[])
        };
        let database = Term::db(AUTH_DATABASE);
        let databases = Term::call(TermType::DbList, &[], &[]);
        let first = unless(databases, AUTH_DATABASE, method(TermType::DbCreate, &AUTH_DATABASE.into()));
        let second = unless(database.table_list(), ACCOUNTS_TABLE, database.table_create(ACCOUNTS_TABLE));
        self.push(Step::new(&accounts, "create the table, unless the server has it", first))
            .queries
            .push(second);
    }

    /// Finds out which table of the server each file is about, and whether that can stay.
    pub(super) fn match_tables(&mut self) -> Result<(), Mistake> {
        self.find_renames()?;

        // The server creates these by itself, so they need no files.
        for name in self.wanted.derived("views").into_keys().chain(self.wanted.derived("rollups").into_keys())
        {
            if let Some(table) = self.present.tables.get(&name)
                && !self.renames.contains_key(&name)
            {
                self.wanted.tables.entry(name).or_insert_with(|| table.clone());
            }
        }

        let present_views = self.present.derived("views");
        let wanted_views = self.wanted.derived("views");
        for (name, table) in &self.present.tables {
            let Some(wanted) = self.wanted_for(name) else { continue };
            let final_name = self.final_name(name).clone();
            let becomes_view = wanted_views.contains_key(&final_name) && !present_views.contains_key(name);
            let changes_place = is_in_memory(table) != is_in_memory(wanted);
            if becomes_view || changes_place || table.primary_key != wanted.primary_key {
                self.replaced.insert(deleted_rows(&final_name));
                self.replaced.insert(final_name);
            } else if table.get("long_keys").is_some() && wanted.get("long_keys").is_none() {
                let message =
                    "The server's table allows long keys, which cannot be undone. Add `long_keys = true`.";
                return Err(wanted.source.mistake("long_keys", message));
            }
        }
        Ok(())
    }

    fn find_renames(&mut self) -> Result<(), Mistake> {
        for (name, table) in &self.wanted.tables {
            let Some(former) = &table.hints.former_name else { continue };
            let former = TableName::new(&name.database, former);
            if !self.present.tables.contains_key(&former) {
                continue;
            }
            if self.present.tables.contains_key(name) {
                let message = format!("The server has both {former} and {name}, so neither can be renamed.");
                return Err(table.source.mistake("renamed_from", message));
            }

            if self.present.tables.get(&deleted_rows(&former)).is_some_and(holds_deleted_rows) {
                self.renames.insert(deleted_rows(&former), deleted_rows(name));
            }
            self.renames.insert(former, name.clone());
        }
        Ok(())
    }

    pub(super) fn create_databases(&mut self) {
        for name in self.wanted.databases() {
            if !self.present.databases.contains_key(&name) {
                self.push(Step::new(
                    &name,
                    "create the database",
                    method(TermType::DbCreate, &name.as_str().into()),
                ));
                self.present.databases.insert(name.clone(), Database::default());
            }

            let wanted = self.wanted.databases.entry(name.clone()).or_default();
            if wanted.source.is_none() {
                wanted.clone_from(&self.present.databases[&name]);
            }
        }

        // A schema of SQL names its database.
        let mut databases: Vec<_> = self.wanted.databases.clone().into_iter().collect();
        databases
            .sort_by_key(|(_, database)| database.kind.as_ref().is_some_and(|kind| kind.get("db").is_some()));
        for (name, wanted) in databases {
            let present = self.present.databases[&name].kind.clone();
            if present != wanted.kind {
                let setting = Datum::object([("sql", wanted.kind.clone().unwrap_or(Datum::Null))]);
                let query = configuration(&Term::db(&name), &setting);
                let step = self.push(Step::new(&name, "set what the database is to SQL", query));
                step.details = differences("sql", present, wanted.kind);
                step.place = wanted.source.map(|source| format!("{}:{}", source.file, source.line("sql")));
            }
        }
    }

    pub(super) fn rename_tables(&mut self) {
        for (former, name) in self.renames.clone() {
            // A view has been dropped instead.
            let Some(table) = self.present.tables.remove(&former) else { continue };

            // Deleted rows follow their table by themselves.
            if !holds_deleted_rows(&table) {
                let query =
                    configuration(&former.term(), &Datum::object([("name", name.table.as_str().into())]));
                self.add(&former, "renamed_from", format!("rename the table to `{}`", name.table), query);
            }
            self.present.tables.insert(name.clone(), table);
            self.exposures.push(Exposure::Lookup(former.table.clone()));
            self.exposures.push(Exposure::Lookup(name.table.clone()));

            for (referrer, table) in &mut self.present.tables {
                let follow = |key: Datum| {
                    if referenced_table(&key, &referrer.database) != former {
                        return key;
                    }
                    with_field(&key, "table", Some(name.table.as_str().into()))
                };
                table.set(
                    "foreign_keys",
                    Some(Datum::array(table.list("foreign_keys").into_iter().map(follow))),
                );
            }
        }
    }

    pub(super) fn drop_replaced_tables(&mut self) {
        // In this order, deleted rows precede their table, which would take them along.
        for name in self.replaced.clone().iter().rev() {
            self.drop_replaced_table(name);
        }
    }

    fn drop_replaced_table(&mut self, name: &TableName) {
        let Some(table) = self.present.tables.get(name) else { return };
        if name.table.ends_with(DELETED_ROWS_SUFFIX) && !holds_deleted_rows(table) {
            return;
        }

        // A rollup writes in the background, so its table may only seem to be empty.
        let has_results = self.former_rollups.iter().any(|target| self.final_name(target) == name);
        let count = table.facts.rows;
        let can_have_rows = !only_defines(table);
        let step = self.drop_table(name, "drop the table, because its key or the source of its rows changes");
        if has_results {
            step.loss = Some("the results of the former rollup".to_owned());
        } else if count > 0 {
            step.loss = Some(rows(count));
        } else if can_have_rows {
            let is_empty = method(TermType::IsEmpty, &name.term());
            step.queries = vec![guarded(is_empty, table_drop(name), "The table has got rows meanwhile.")];
        }
    }

    pub(super) fn drop_unwanted_tables(&mut self) {
        for name in self.present.tables.clone().keys().rev() {
            if !self.wanted.tables.contains_key(name) {
                self.drop_unwanted_table(name);
            }
        }
    }

    pub(super) fn drop_unwanted_table(&mut self, name: &TableName) {
        let Some(table) = self.present.tables.get(name).cloned() else { return };
        let step = self.drop_table(name, "drop the table");
        if table.note("sequence").is_some() {
            step.loss = Some("the counter of the sequence".to_owned());
        } else if !only_defines(&table) {
            step.loss = Some(format!("the table with {}", rows(table.facts.rows)));
        }

        // Deleted rows may have gone together with the type of their table.
        if holds_deleted_rows(&table) {
            let configs = Term::db(photondb_catalog::SYSTEM_DATABASE).table_of("table_config");
            let own =
                Term::object(&[("db", name.database.as_str().into()), ("name", name.table.as_str().into())]);
            step.queries = vec![configs.filter(own).delete()];
        }
    }

    /// Drops a table after those that need it, as far as these go anyway or can be created again.
    pub(super) fn drop_table(&mut self, name: &TableName, action: &str) -> &mut Step {
        let users = self.users_of(name);
        self.present.tables.remove(name);
        for user in users {
            let Some(table) = self.present.tables.get(&user) else { continue };
            if self.wanted_for(&user).is_none() {
                self.drop_unwanted_table(&user);
            } else if self.replaced.contains(&user) {
                self.drop_replaced_table(&user);
            } else if table.note("view").is_some() && only_defines(table) {
                self.drop_table(&user, "drop the view of SQL, because it reads a table that is dropped");
            }
        }
        self.exposures.push(Exposure::Lookup(name.table.clone()));
        self.add(name, "primary_key", action, table_drop(name))
    }

    pub(super) fn create_table(&mut self, name: &TableName, wanted: &Table) {
        if self.present.tables.contains_key(name) {
            return;
        }

        let mut table = Table { primary_key: wanted.primary_key.clone(), ..Table::default() };
        let mut query = Term::db(&name.database).table_create(name.table.as_str());
        query = query.option("primary_key", wanted.primary_key.as_str());
        let mut details = Vec::new();
        for setting in INITIAL_SETTINGS {
            let Some(value) = wanted.get(setting) else { continue };
            query = query.option(setting, &value);
            details.extend(differences(setting, None, Some(value.clone())));
            table.set(setting, Some(value));
        }
        table.indexes = table.key_indexes();

        // Only a table of SQL can have such a name. Its real notes follow with its other settings.
        if photondb_catalog::check_name(photondb_catalog::NameKind::Table, &name.table).is_err() {
            let notes = Datum::object([("comment", Datum::from("unfinished"))]);
            query = query.option("sql", &notes);
            table.set("sql", Some(notes));
        }

        // Without its denials, the table is open to the users who have a permission for its database.
        table.grants = denials(&wanted.grants);
        for (user, permissions) in &table.grants {
            let permissions =
                permissions.keys().map(|permission| (permission.clone(), Some(false))).collect();
            let (denial, lines) = grant(name.term(), user, &permissions);
            query = then(query, denial);
            details.extend(lines);
        }

        self.present.tables.insert(name.clone(), table);
        self.exposures.push(Exposure::Lookup(name.table.clone()));
        self.add(name, "", "create the table", query).details = details;
    }
}

fn table_drop(name: &TableName) -> Term {
    Term::db(&name.database).table_drop(name.table.as_str())
}

fn deleted_rows(name: &TableName) -> TableName {
    TableName::new(&name.database, &format!("{}{DELETED_ROWS_SUFFIX}", name.table))
}

pub(super) fn holds_deleted_rows(table: &Table) -> bool {
    table.get("table_type").is_some_and(|it| text(&it, "kind").as_deref() == Some("deleted_rows"))
}

fn is_in_memory(table: &Table) -> bool {
    table.get("table_type").is_some_and(|it| it.get("memory_mb").is_some())
}

/// Whether a table only stands for a function, a type or a plain view of SQL.
pub(super) fn only_defines(table: &Table) -> bool {
    let is_plain_view =
        table.note("view").is_some_and(|it| it.get("is_materialized") == Some(Datum::Bool(false)));
    table.facts.rows == 0
        && (is_plain_view || table.note("functions").or(table.note("enumeration")).is_some())
}
