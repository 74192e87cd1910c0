//! Writes a schema over the files that a folder already has.

use std::collections::{BTreeMap, BTreeSet};

use photondb_catalog::{FUNCTION_TABLE_PREFIX, SCHEDULE};
use photondb_datum::Datum;
use photondb_restore::TableName;

use super::type_names::Types;
use super::{Files, accounts_file, database_file, function_file, names, short, stem, table_writer};
use crate::model::{Hints, Schema, Table};

/// The folder of one database, as it was read.
struct Earlier<'a> {
    schema: &'a Schema,
    files: &'a Files,
    types: &'a Types,
}

impl Schema {
    /// Writes it in the one form that each schema has.
    pub fn write(&self) -> Files {
        self.write_over(&Self::default(), &Files::new())
    }

    /// Like [`Schema::write`], for a folder that has `files`, from which `earlier` was read. A file that already says the
    /// same stays, with its path and its comments. Declared renames stay, too: other servers may not have seen them.
    pub fn write_over(&self, earlier: &Self, files: &Files) -> Files {
        let schema = self.with_provisional_oids(earlier);
        let types = schema.types();
        let earlier_types = earlier.types();
        let no_types = Types::default();
        let mut written = Files::new();

        // The files of other databases stay in the folder.
        let all: BTreeSet<&String> = self.databases.keys().chain(earlier.databases.keys()).collect();
        let folders = names::file_names(all.into_iter().map(String::as_str));
        for (name, database) in &self.databases {
            let folder = &folders[name.as_str()];
            let mut text = database_file::write(name, folder, database);
            if let Some(known) = earlier.databases.get(name)
                && let Some(source) = &known.source
                && stem(&source.file) == Some(folder)
                && database_file::write(name, folder, known) == text
            {
                text = files.get(&source.file).cloned().unwrap_or(text);
            }
            written.insert(format!("{folder}.toml"), text);

            let earlier =
                Earlier { schema: earlier, files, types: earlier_types.get(name).unwrap_or(&no_types) };
            written.extend(schema.write_tables(name, folder, types.get(name).unwrap_or(&no_types), &earlier));
        }

        let known = earlier.accounts.as_ref();
        if let Some(mut text) = self.accounts.as_ref().and_then(|it| accounts_file::write(it, known)) {
            if known.and_then(|it| accounts_file::write(it, None)).as_ref() == Some(&text) {
                text = files.get(accounts_file::PATH).cloned().unwrap_or(text);
            }
            written.insert(accounts_file::PATH.to_owned(), text);
        }
        written
    }

    fn types(&self) -> BTreeMap<String, Types> {
        Types::of(self.tables.iter().map(|(name, table)| (name, table.note("enumeration"))))
    }

    fn write_tables(&self, database: &str, folder: &str, types: &Types, earlier: &Earlier<'_>) -> Files {
        let tables = || self.tables.iter().filter(|(name, _)| name.database == database);
        let stems = names::file_names(tables().map(|(name, _)| name.table.as_str()));
        let functions = names::file_names(tables().filter_map(|(name, _)| function_name(name)));

        let mut written = Files::new();
        for (name, table) in tables() {
            let file = &stems[name.table.as_str()];
            let toml_path = format!("{folder}/{file}.toml");
            let sql_path =
                function_name(name).map(|function| format!("{folder}/{}.sql", functions[function]));
            let shortest = |table: &Table, hints: &Hints, types: &Types| {
                let as_sql = sql_path.clone().zip(function_text(name, table, hints, types));
                as_sql.unwrap_or_else(|| {
                    (toml_path.clone(), table_writer::write(name, file, table, hints, types))
                })
            };

            let known = earlier.schema.tables.get(name);
            let hints = known.map(|known| self.valid_hints(name, &known.hints)).unwrap_or_default();
            let (mut path, mut text) = shortest(table, &hints, types);
            if let Some(known) = known
                && let Some(kept) = earlier.files.get(&known.source.file)
                && (known.source.file == toml_path || known.source.file == path)
            {
                let long =
                    |table: &Table, hints: &Hints| table_writer::long_form(&name.table, file, table, hints);
                // A file that only names an enum does not change with it.
                if long(known, &known.hints) == long(table, &hints)
                    || !earlier.types.is_numbered_in(kept)
                        && shortest(known, &known.hints, earlier.types).1 == text
                {
                    (path, text) = (known.source.file.clone(), kept.clone());
                }
            }
            written.insert(path, text);
        }
        written
    }

    /// Those hints of an earlier file whose former names are not in use again.
    fn valid_hints(&self, name: &TableName, earlier: &Hints) -> Hints {
        let table = &self.tables[name];
        let mut hints = earlier.clone();
        hints.former_name.take_if(|former| self.tables.contains_key(&TableName::new(&name.database, former)));
        hints.former_columns.retain(|_, former| table.entry("columns", former).is_none());
        hints.former_indexes.retain(|_, former| !table.indexes.contains_key(former));
        hints
    }
}

fn function_name(table: &TableName) -> Option<&str> {
    table.table.strip_prefix(FUNCTION_TABLE_PREFIX)
}

/// The statements for a table that stands for a function, if they say all about it.
fn function_text(name: &TableName, table: &Table, hints: &Hints, types: &Types) -> Option<String> {
    let mut text = function_file::write(function_name(name)?, &table.note("functions")?, types)?;
    if let Some(schedule) = table.get(SCHEDULE) {
        let [cron, zone] = ["cron", "zone"].map(|field| photondb_restore::text(&schedule, field));
        text = format!("{} {} {}\n{text}", function_file::SCHEDULE_COMMENT, cron?, zone?);
    }

    let (read_name, mut document) = function_file::read("", &text, types).ok()?;
    short::expand(name, &mut document, types).ok()?;
    let long: Datum = table_writer::long_form(&name.table, &name.table, table, hints);
    (read_name == name.table && document.root == long).then_some(text)
}
