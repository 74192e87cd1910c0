//! A schema as the files of a folder: `DATABASE.toml`, and `DATABASE/TABLE.toml` for each table.

mod database_file;
mod document;
mod enums;
mod names;
mod settings;
pub(crate) mod sql_notes;
mod table_reader;
mod table_writer;
pub(crate) mod toml_text;

use std::collections::{BTreeMap, BTreeSet};

use photondb_catalog::NameKind;
use photondb_restore::TableName;

use self::document::Document;
pub(crate) use self::document::Source;
pub use self::document::{FILE_BYTES_MAX, text_of_file};
use crate::error::Mistake;
use crate::live::is_reserved;
use crate::model::{Hints, Schema};

/// The texts of files, by their paths within the folder. These have `/` on every system.
pub type Files = BTreeMap<String, String>;

/// Whether a file of the folder belongs to the schema. Hidden ones do not, such as the locks of editors.
pub fn is_schema_file(path: &str) -> bool {
    stem(path).is_some() && !path.split('/').any(|part| part.starts_with('.'))
}

fn stem(path: &str) -> Option<&str> {
    path.rsplit_once('.')
        .filter(|(_, extension)| extension.eq_ignore_ascii_case("toml"))
        .map(|(stem, _)| stem)
}

impl Schema {
    /// Reads and checks files. Those that are no [schema files](is_schema_file) are ignored.
    pub fn read(files: &Files) -> Result<Self, Mistake> {
        let mut schema = Self::default();
        let mut databases_by_folder = BTreeMap::new();
        let mut table_files = Vec::new();
        for (path, text) in files.iter().filter(|(path, _)| is_schema_file(path)) {
            let document = Document::parse(path, text)?;
            match stem(path).unwrap_or_default().split('/').collect::<Vec<_>>()[..] {
                [folder] => {
                    let name = document.name(NameKind::Database, folder)?;
                    let database = database_file::read(&document)?;
                    if let Some(other) = schema.databases.insert(name.clone(), database) {
                        return Err(document.repeats(&name, &other.source.unwrap_or_default()));
                    }
                    databases_by_folder.insert(folder, name);
                }
                [folder, file] => table_files.push((folder, file, document)),
                _ => return Err(Mistake::new(path, 1, "Expected DATABASE.toml or DATABASE/TABLE.toml.")),
            }
        }

        let mut documents = BTreeMap::<TableName, Document>::new();
        for (folder, file, document) in table_files {
            let database = databases_by_folder.get(folder).map_or(folder, String::as_str);
            document.check_name(NameKind::Database, database, "")?;
            let name = TableName::new(database, &document.name(NameKind::Table, file)?);
            // Only a table of SQL can have a name that ReQL would refuse.
            if document.root.get("sql").is_none() {
                let checked = photondb_catalog::check_name(NameKind::Table, &name.table);
                checked.map_err(|error| document.source.mistake("name", error.to_string()))?;
            }
            if let Some(other) = documents.get(&name) {
                return Err(document.repeats(&name.table, &other.source));
            }
            schema.databases.entry(name.database.clone()).or_default();
            documents.insert(name, document);
        }

        let databases = schema.databases();
        let neighbours = settings::Neighbours::new(&databases, &documents);
        for (name, document) in &documents {
            schema.tables.insert(name.clone(), table_reader::read(name, document, &neighbours)?);
        }
        schema.check_reserved()?;
        schema.check_former_names()?;
        schema.check_enums()?;
        Ok(schema)
    }

    /// Writes it in the one form that each schema has.
    pub fn write(&self) -> Files {
        self.write_over(&Self::default(), &Files::new())
    }

    /// Like [`Schema::write`], for a folder that has `files`, from which `earlier` was read. A file that already says the
    /// same stays, with its path and its comments. Declared renames stay, too: other servers may not have seen them.
    pub fn write_over(&self, earlier: &Self, files: &Files) -> Files {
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

            let tables = || self.tables.iter().filter(|(table, _)| table.database == *name);
            let stems = names::file_names(tables().map(|(table, _)| table.table.as_str()));
            for (table_name, table) in tables() {
                let file = &stems[table_name.table.as_str()];
                let path = format!("{folder}/{file}.toml");
                let known = earlier.tables.get(table_name);
                let hints = known.map(|known| self.valid_hints(table_name, &known.hints)).unwrap_or_default();
                let mut text = table_writer::write(&table_name.table, file, table, &hints);
                if let Some(known) = known
                    && known.source.file == path
                    && table_writer::write(&table_name.table, file, known, &known.hints) == text
                {
                    text = files.get(&path).cloned().unwrap_or(text);
                }
                written.insert(path, text);
            }
        }
        written
    }

    /// The paths of the files from which a database was read.
    pub fn paths_of(&self, database: &str) -> Vec<String> {
        let own = self.databases.get(database).and_then(|database| database.source.as_ref());
        let tables = self.tables.iter().filter(|(name, _)| name.database == database);
        own.into_iter()
            .chain(tables.map(|(_, table)| &table.source))
            .map(|source| source.file.clone())
            .collect()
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

    fn check_reserved(&self) -> Result<(), Mistake> {
        let Some(name) = self.databases.keys().find(|name| is_reserved(name)) else { return Ok(()) };
        let file = self.paths_of(name).into_iter().next().unwrap_or_default();
        Err(Mistake::new(&file, 1, format!("The server itself defines the database `{name}`.")))
    }

    /// If a former name were in use, nothing would tell whether a server has seen the rename.
    fn check_former_names(&self) -> Result<(), Mistake> {
        let mut claimed = BTreeMap::new();
        for (name, table) in &self.tables {
            let Some(former) = &table.hints.former_name else { continue };
            let former = TableName::new(&name.database, former);
            let other = self.tables.get(&former).or_else(|| claimed.insert(former.clone(), table));
            if let Some(other) = other {
                let message = format!("{} uses the name `{}`, too.", other.source.file, former.table);
                return Err(table.source.mistake("renamed_from", message));
            }
        }
        Ok(())
    }
}
