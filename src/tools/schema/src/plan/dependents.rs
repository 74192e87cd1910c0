//! Refusing the plans that would leave a trigger, a view, a column or a rule without something that it needs.

use photondb_catalog::Rules;
use photondb_catalog::sql_text::{ColumnsRead, has_name};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::{TableName, items, text};

use super::Planner;
use super::columns::{pending_renames, place_of};
use super::snapshots::snapshots;
use super::tables::only_defines;
use super::values::{added_columns, emptied_columns, removed_columns};
use crate::error::Mistake;
use crate::function_text::{fields_of_rows_in, strings_in, tables_in, tables_in_rules};
use crate::model::{Table, fields, name_of};
use crate::sql_text::{called_functions, function_table, qualified_names, selects_all_of};

/// A table that something in another one needs. It may stand for a function, a type or a sequence.
struct Need {
    table: TableName,
    /// Where the file of the other table names it.
    place: String,
    /// Such as ``The trigger `audit` ``.
    user: String,
    /// Whether it is surely the name of a table. Otherwise it only counts if the server has such a table.
    is_certain: bool,
}

impl Planner {
    pub(super) fn check_dependents(&self) -> Result<(), Mistake> {
        for (name, table) in &self.wanted.tables {
            for need in self.needs(name, table) {
                let is_known = need.is_certain || self.present.tables.contains_key(&need.table);
                if is_known && self.will_lack(&need.table) {
                    let message = format!(
                        "{} needs {}, which has no file. Restore that file, or change both.",
                        need.user, need.table
                    );
                    return Err(table.source.mistake(&need.place, message));
                }
            }
        }

        for (name, table) in &self.present.outside {
            for need in self.needs(name, table) {
                if self.present.tables.contains_key(&need.table) && self.will_lack(&need.table) {
                    let message = format!(
                        "{} of {name} needs {}, which has no file. Restore that file, or change {name} first.",
                        need.user, need.table
                    );
                    let file = self.wanted.paths_of(&need.table.database).into_iter().next();
                    return Err(Mistake::new(&file.unwrap_or_default(), 1, message));
                }
            }
        }

        for (name, present, wanted) in self.kept_tables() {
            self.check_column_readers(&name, &present, &wanted)?;
            self.check_types_of_readers(&name, &present, &wanted)?;
            self.check_snapshots_of_all_columns(&name, &present, &wanted)?;
            check_own_users(&present, &wanted)?;
            self.check_former_names(&name, &present, &wanted)?;
        }
        for (name, table) in &self.wanted.tables {
            check_columns_of_triggers(table)?;
            self.check_functions_of_triggers(name, table)?;
        }
        Ok(())
    }

    /// Fails if a trigger names a function that is not made for triggers. Each write to its table would fail.
    fn check_functions_of_triggers(&self, name: &TableName, table: &Table) -> Result<(), Mistake> {
        for (position, trigger) in items(table.note("triggers")).iter().enumerate() {
            let called = function_of_trigger(trigger, &name.database);
            let known = self.wanted.tables.get(&called).or_else(|| self.present.outside.get(&called));
            let Some(known) = known else { continue };

            if !items(known.note("functions")).iter().any(is_trigger_function) {
                let place = format!("sql.triggers[{position}].function");
                let message = format!(
                    "In `{place}`: {called} has no function without parameters whose result is `trigger`."
                );
                return Err(table.source.mistake(&place, message));
            }
        }
        Ok(())
    }

    /// The present tables whose definitions of SQL need one. The server refuses to drop or rename it while they do.
    pub(super) fn users_of(&self, needed: &TableName) -> Vec<TableName> {
        let is_user = |(name, table): &(&TableName, &Table)| {
            let is_need = |need: &Need| need.table == *needed && need.place.starts_with("sql");
            *name != needed && self.needs(name, table).iter().any(is_need)
        };
        self.present.tables.iter().filter(is_user).map(|(name, _)| name.clone()).collect()
    }

    /// Whether the files decide about a table, and do not have it.
    fn will_lack(&self, name: &TableName) -> bool {
        self.wanted.databases.contains_key(&name.database)
            && !self.wanted.tables.contains_key(name)
            && ["views", "rollups"]
                .into_iter()
                .all(|setting| !self.wanted.derived(setting).contains_key(name))
    }

    fn needs(&self, name: &TableName, table: &Table) -> Vec<Need> {
        let home = name.database.as_str();
        let mut needs = Vec::new();
        let mut need = |table, place: &str, user: &str, is_certain| {
            needs.push(Need { table, place: place.to_owned(), user: user.to_owned(), is_certain });
        };

        for (position, trigger) in items(table.note("triggers")).iter().enumerate() {
            let user = format!("The trigger `{}`", text(trigger, "name").unwrap_or_default());
            let function = function_of_trigger(trigger, home);
            // The functions of this schema are built in.
            if function.database != "pg_catalog" {
                need(function, &format!("sql.triggers[{position}]"), &user, true);
            }
        }
        for named in qualified_names(&view_query(table).unwrap_or_default()) {
            need(named.name, "sql.view.query", "The view", named.is_relation);
        }
        for (place, user, sql) in expressions(table) {
            called_functions(&sql, home)
                .into_iter()
                .for_each(|function| need(function, &place, &user, false));
        }
        for function in items(table.note("functions")) {
            let parameters = items(function.get("parameters"));
            for ty in parameters.iter().filter_map(|it| it.get("ty")).chain(function.get("result")) {
                if let Some(row) = ty.get("row") {
                    let database = text(&row, "database").filter(|it| !it.is_empty() && it != "public");
                    let name = text(&row, "name").unwrap_or_default();
                    need(
                        TableName::new(database.as_deref().unwrap_or(home), &name),
                        "sql.functions",
                        "The function",
                        false,
                    );
                }
            }
        }
        for (column, note) in fields(table.note("columns")) {
            let place = format!("sql.columns.{column}");
            let user = format!("The column `{column}`");
            for sequence in items(note.get("used_sequences")).iter().filter_map(Datum::as_str) {
                need(TableName::new(home, sequence), &place, &user, false);
            }
            if let Some(enumeration) = note.get("enumeration")
                && self.wanted.enum_type(home, &enumeration).is_none()
                && let Some((type_name, _)) = self.present.enum_type(home, &enumeration)
            {
                need(type_name.clone(), &place, &user, true);
            }
        }
        for (position, view) in table.list("views").iter().enumerate() {
            for read in tables_in(&text(view, "query").unwrap_or_default()) {
                need(TableName::new(home, &read), &format!("views[{position}].query"), "The view", false);
            }
        }
        if let Some(Ok(Some(rules))) =
            table.get("rules").map(|rules| Rules::parse(&rules, &table.primary_key))
        {
            for read in tables_in_rules(&rules) {
                need(
                    TableName::new(read.database.as_deref().unwrap_or(home), &read.name),
                    "rules",
                    "A rule",
                    false,
                );
            }
        }
        needs
    }

    /// Fails if a view of SQL may still read a column that a table loses.
    fn check_column_readers(&self, name: &TableName, present: &Table, wanted: &Table) -> Result<(), Mistake> {
        let renames = pending_renames(present, wanted).into_iter().map(|(former, new)| (former, Some(new)));
        let removals = removed_columns(present, wanted).into_iter().map(|former| (former, None));
        for (former, new) in renames.chain(removals) {
            for (view_name, view) in self.wanted.tables.iter().chain(&self.present.outside) {
                let Some(query) = view_query(view) else { continue };
                if qualified_names(&query).iter().all(|named| named.name != *self.final_name(name)) {
                    continue;
                }

                // After a rename, SQL keeps the former name in the query as an alias of the new one.
                let before = self.present.tables.get(view_name).or(self.present.outside.get(view_name));
                let is_unchanged = before.and_then(|before| before.note("view")) == view.note("view");
                let is_broken = match &new {
                    Some(new) if !is_unchanged => has_name(&query, &former) && !has_name(&query, new),
                    None if !is_unchanged => {
                        has_name(&query, &former) && !self.has_other_source(&query, &former)
                    }
                    _ => columns_read(view, self.final_name(name)).contains(&former),
                };
                if is_broken {
                    let message = format!(
                        "The SQL view {view_name} reads the column `{former}`, to judge by its text. Change the view, \
                         too, or change the column on this server with `ALTER TABLE`, which makes views follow."
                    );
                    let place = new.map_or_else(|| "columns".to_owned(), |new| place_of(wanted, &new));
                    return Err(wanted.source.mistake(&place, message));
                }
            }
        }
        Ok(())
    }

    /// Fails if a view of SQL stays as it is, and reads a column that gets another type.
    fn check_types_of_readers(
        &self,
        name: &TableName,
        present: &Table,
        wanted: &Table,
    ) -> Result<(), Mistake> {
        for column in retyped_columns(present, wanted) {
            for (view_name, view) in self.present.tables.iter().chain(&self.present.outside) {
                let stays = self.present.outside.contains_key(view_name)
                    || self.wanted_for(view_name).is_some_and(|file| file.note("view") == view.note("view"));
                if stays && columns_read(view, name).contains(&column) {
                    let message = format!(
                        "The SQL view {view_name} reads the column `{column}`, which gets another type. Change the \
                         view, too, or remove it first."
                    );
                    return Err(wanted.source.mistake(&place_of(wanted, &column), message));
                }
            }
        }
        Ok(())
    }

    /// Changes or drops the views of SQL that read a column which changes. The server would refuse that before.
    pub(super) fn release_columns(&mut self) {
        for (name, present, wanted) in self.kept_tables() {
            let renamed = pending_renames(&present, &wanted).into_iter().map(|(former, _)| former);
            let mut lost = removed_columns(&present, &wanted);
            lost.extend(renamed.chain(retyped_columns(&present, &wanted)));

            for user in self.users_of(&name) {
                // It may have gone together with an earlier one.
                let Some(view) = self.present.tables.get(&user) else { continue };
                let reads_lost =
                    |view: &Table| lost.iter().any(|column| columns_read(view, &name).contains(column));
                if !reads_lost(view) {
                    continue;
                }
                let is_plain = only_defines(view) && !self.replaced.contains(&user);
                match self.wanted_for(&user).cloned() {
                    None => self.drop_unwanted_table(&user),
                    // It is dropped with the replaced tables.
                    Some(_) if !is_plain => {}
                    Some(file) if reads_lost(&file) => {
                        self.drop_table(
                            &user,
                            "drop the view of SQL, because it reads a column that changes",
                        );
                    }
                    Some(file) => {
                        self.configure(&user, "change the query of the view", vec![("sql", file.get("sql"))]);
                    }
                }
            }
        }
    }

    /// Fails if a new column would give the query of a snapshot more columns than it stores, so that `REFRESH` fails.
    fn check_snapshots_of_all_columns(
        &self,
        name: &TableName,
        present: &Table,
        wanted: &Table,
    ) -> Result<(), Mistake> {
        let Some(column) = added_columns(present, wanted).into_iter().next() else { return Ok(()) };
        for view_name in snapshots(&self.wanted) {
            let view = &self.wanted.tables[&view_name];
            let query = view_query(view).unwrap_or_default();
            let is_unchanged =
                self.present.tables.get(&view_name).is_some_and(|it| it.note("view") == view.note("view"));
            if is_unchanged && selects_all_of(&query, self.final_name(name)) {
                let message = format!(
                    "The materialized view {view_name} selects `*`, and could not be refreshed with the column \
                     `{column}`. Add the column with `ALTER TABLE`, which makes views follow, and pull."
                );
                return Err(wanted.source.mistake(&place_of(wanted, &column), message));
            }
        }
        Ok(())
    }

    /// Whether a name in a query can also be an alias, or a column of one of its tables.
    fn has_other_source(&self, query: &str, column: &str) -> bool {
        let mut tables = qualified_names(query).into_iter().map(|named| self.wanted.tables.get(&named.name));
        let lower = query.to_ascii_lowercase().replace('"', "");
        tables.any(|table| table.is_none_or(|table| table.entry("columns", column).is_some()))
            || lower.contains(&format!(" as {}", column.to_ascii_lowercase()))
    }

    /// Makes sure, before anything has changed, that no row has a label that its enum loses.
    pub(super) fn look_for_removed_labels(&mut self) {
        for (name, present, wanted) in self.kept_tables() {
            if present.note("view").is_some() {
                continue;
            }
            for (column, note) in fields(wanted.note("columns")) {
                let stored = wanted.hints.former_columns.get(column.as_str());
                let stored = stored.filter(|former| present.entry("columns", former).is_some());
                let stored = stored.map_or(column.as_str(), String::as_str);
                let before = present.note("columns").and_then(|notes| notes.get(stored)?.get("enumeration"));
                if let (Some(before), Some(after)) = (before, note.get("enumeration")) {
                    self.look_for_labels(&name, stored, &before, &after);
                }
            }
        }
    }

    fn look_for_labels(&mut self, name: &TableName, column: &str, before: &Datum, after: &Datum) {
        let old_labels = items(before.get("labels"));
        let new_labels = items(after.get("labels"));
        let type_name = text(before, "name").unwrap_or_default();
        let successor = new_labels.iter().find(|label| !old_labels.contains(label)).and_then(Datum::as_str);
        for label in old_labels.iter().filter(|label| !new_labels.contains(label)).filter_map(Datum::as_str) {
            let rows = name.term().filter(Term::function(|row| {
                let value = row.field(column).default(Datum::Null);
                let cases = [value.type_of().eq("ARRAY"), value.contains(label), value.eq(label)];
                Term::call(TermType::Branch, &cases, &[])
            }));
            let message = format!(
                "Rows have the label '{label}', which the type `{type_name}` loses. If it was renamed, run \
                 `ALTER TYPE {type_name} RENAME VALUE '{label}' TO '{}'` on this server; otherwise give these rows \
                 another label. Then apply the files again.",
                successor.unwrap_or("…")
            );
            let action = format!("check that no row has '{label}' in `{column}`");
            self.check_empty(name, &format!("sql.columns.{column}"), action, &rows, &message);
        }
    }
}

fn view_query(table: &Table) -> Option<String> {
    text(&table.note("view")?, "query")
}

/// What a table reads of another one, if it is a view of SQL.
fn columns_read(view: &Table, table: &TableName) -> ColumnsRead {
    ColumnsRead::of(&view_query(view).unwrap_or_default(), &table.database, &table.table)
}

fn retyped_columns(present: &Table, wanted: &Table) -> Vec<String> {
    let is_retyped = |column: &&Datum| {
        wanted.entry("columns", &name_of(column)).is_some_and(|new| new.get("type") != column.get("type"))
    };
    present.list("columns").iter().filter(is_retyped).map(name_of).collect()
}

/// The SQL in the notes of a table that can call functions, each with its place and what it belongs to.
fn expressions(table: &Table) -> Vec<(String, String, String)> {
    let mut found = Vec::new();
    found.extend(view_query(table).map(|sql| ("sql.view.query".to_owned(), "The view".to_owned(), sql)));
    for (column, note) in fields(table.note("columns")) {
        let default = note.get("default").and_then(|default| text(&default, "sql"));
        for sql in default.into_iter().chain(text(&note, "generated")) {
            found.push((format!("sql.columns.{column}"), format!("The column `{column}`"), sql));
        }
    }
    for (check, note) in fields(table.note("checks")) {
        let sql = text(&note, "sql").unwrap_or_default();
        found.push((format!("sql.checks.{check}"), format!("The check `{check}`"), sql));
    }
    for (index, note) in fields(table.note("indexes")) {
        let parts =
            items(note.get("parts")).into_iter().filter_map(|part| items(Some(part)).into_iter().next());
        for sql in parts.chain(note.get("predicate")) {
            let sql = sql.as_str().unwrap_or_default().to_owned();
            found.push((format!("sql.indexes.{index}"), format!("The index `{index}`"), sql));
        }
    }
    for (position, trigger) in items(table.note("triggers")).iter().enumerate() {
        let user = format!("The trigger `{}`", text(trigger, "name").unwrap_or_default());
        found.extend(text(trigger, "condition").map(|sql| (format!("sql.triggers[{position}]"), user, sql)));
    }
    found
}

/// Fails if the rules, the views or the notes in the file of a table still use a column whose values move or go.
fn check_own_users(present: &Table, wanted: &Table) -> Result<(), Mistake> {
    let renames = pending_renames(present, wanted).into_iter();
    let renames = renames.map(|(former, new)| (former, format!("is renamed to `{new}`")));
    let removals =
        emptied_columns(present, wanted).into_iter().map(|former| (former, "is removed".to_owned()));
    for (column, fate) in renames.chain(removals) {
        let mut uses = fields_in_rules(wanted).into_iter().chain(columns_in_notes(wanted));
        let mut place = uses.find(|(_, used)| *used == column).map(|(place, _)| place);

        // The names in the query of a view are those of other tables' columns.
        if place.is_none() && view_query(wanted).is_none() {
            let in_sql = expressions(wanted).into_iter().find(|(.., sql)| has_name(sql, &column));
            place = in_sql.map(|(place, ..)| place);
        }
        // A view that joins may mean a field of another table, and a changed one may give that name to a result.
        let reads_column = |view: &Datum| {
            let query = text(view, "query").unwrap_or_default();
            present.list("views").contains(view)
                && tables_in(&query).len() == 1
                && strings_in(&query).contains(&column)
        };
        let in_view =
            || Some(format!("views[{}].query", wanted.list("views").iter().position(reads_column)?));
        if let Some(place) = place.or_else(in_view) {
            let message = format!("In `{place}`: The column `{column}` {fate}. Change this, too.");
            return Err(wanted.source.mistake(&place, message));
        }
    }
    Ok(())
}

/// The table that stands for the function of a trigger, whose own table is in the database `home`.
pub(super) fn function_of_trigger(trigger: &Datum, home: &str) -> TableName {
    let function = trigger.get("function").unwrap_or(Datum::Null);

    // SQL leaves the database empty if it is that of the table.
    let database = text(&function, "database").filter(|database| !database.is_empty());
    function_table(database.as_deref().unwrap_or(home), &text(&function, "name").unwrap_or_default())
}

fn is_trigger_function(function: &Datum) -> bool {
    text(function, "result").as_deref() == Some("trigger") && items(function.get("parameters")).is_empty()
}

/// Fails if a trigger waits for the update of a column that its table cannot have. It would never fire.
fn check_columns_of_triggers(table: &Table) -> Result<(), Mistake> {
    if table.note("infers_columns") != Some(Datum::Bool(false)) {
        return Ok(());
    }
    for (position, trigger) in items(table.note("triggers")).iter().enumerate() {
        let columns = items(trigger.get("columns"));
        let mut names = columns.iter().filter_map(Datum::as_str);
        if let Some(unknown) = names.find(|name| table.entry("columns", name).is_none()) {
            let place = format!("sql.triggers[{position}].columns");
            let message = format!("In `{place}`: The table has no column `{unknown}`.");
            return Err(table.source.mistake(&place, message));
        }
    }
    Ok(())
}

/// The fields of its own rows that the rules of a table read, each after its place.
fn fields_in_rules(table: &Table) -> Vec<(String, String)> {
    let rules = table.get("rules").unwrap_or(Datum::Null);
    let top_field = |path: String| path.split(['.', '[']).next().unwrap_or_default().to_owned();
    let mut found = Vec::new();
    found.extend(text(&rules, "owner").map(|path| ("rules.owner".to_owned(), top_field(path))));

    let mut functions = Vec::new();
    for (position, clause) in items(rules.get("read")).iter().enumerate() {
        found.extend(
            text(clause, "field").map(|path| (format!("rules.read[{position}].field"), top_field(path))),
        );
        functions.push((format!("rules.read[{position}].where"), text(clause, "where")));
    }
    functions.extend(["insert", "update", "delete"].map(|key| (format!("rules.{key}"), text(&rules, key))));
    for (field, rule) in fields(rules.get("fields")) {
        let place = format!("rules.fields.{field}");
        let clauses = ["read", "write"].into_iter().flat_map(|key| items(rule.get(key)));
        let compared = clauses.filter_map(|clause| text(&clause, "field")).map(top_field);
        found.extend(compared.chain([field.to_string()]).map(|used| (place.clone(), used)));
    }
    for (place, function) in functions {
        let read = fields_of_rows_in(&function.unwrap_or_default());
        found.extend(read.into_iter().map(|field| (place.clone(), field)));
    }
    found
}

/// The columns that the notes of a table name outside of expressions, each after its place.
fn columns_in_notes(table: &Table) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for (column, _) in fields(table.note("columns")) {
        found.push((format!("sql.columns.{column}"), column.to_string()));
    }
    for (position, trigger) in items(table.note("triggers")).iter().enumerate() {
        for column in items(trigger.get("columns")).iter().filter_map(Datum::as_str) {
            found.push((format!("sql.triggers[{position}].columns"), column.to_owned()));
        }
    }
    found
}
