//! A schema as the files of a folder: `DATABASE.toml`, and `DATABASE/TABLE.toml` for each table.
//! A function is in `DATABASE/FUNCTION.sql`, and the settings of accounts are in `photondb_auth.toml`.

mod accounts_file;
mod database_file;
mod document;
mod enum_oids;
mod enums;
mod function_file;
mod names;
mod settings;
mod short;
pub(crate) mod sql_notes;
mod table_reader;
mod table_writer;
pub(crate) mod toml_text;
mod type_names;
mod writing;

use std::collections::BTreeMap;

use photondb_catalog::NameKind;
use photondb_restore::TableName;

use self::document::Document;
pub(crate) use self::document::Source;
pub use self::document::{FILE_BYTES_MAX, text_of_file};
use self::type_names::{Types, enum_note};
use crate::error::Mistake;
use crate::live::is_reserved;
use crate::model::Schema;

/// The texts of files, by their paths within the folder. These have `/` on every system.
pub type Files = BTreeMap<String, String>;

/// Whether a file of the folder belongs to the schema. Hidden ones do not, such as the locks of editors.
pub fn is_schema_file(path: &str) -> bool {
    (stem(path).is_some() || folder_of_function(path).is_some())
        && !path.split('/').any(|part| part.starts_with('.'))
}

fn stem(path: &str) -> Option<&str> {
    path.rsplit_once('.')
        .filter(|(_, extension)| extension.eq_ignore_ascii_case("toml"))
        .map(|(stem, _)| stem)
}

/// The folder of a file that may have a function.
fn folder_of_function(path: &str) -> Option<&str> {
    let (folder, file) = path.split_once('/')?;
    let (_, extension) = file.rsplit_once('.')?;
    (extension.eq_ignore_ascii_case("sql") && !file.contains('/')).then_some(folder)
}

impl Schema {
    /// Reads and checks files. Those that are no [schema files](is_schema_file) are ignored.
    pub fn read(files: &Files) -> Result<Self, Mistake> {
        let mut schema = Self::default();
        let mut databases_by_folder = BTreeMap::new();
        let mut table_files = Vec::new();
        let mut function_files = Vec::new();
        for (path, text) in files.iter().filter(|(path, _)| is_schema_file(path)) {
            if let Some(folder) = folder_of_function(path) {
                function_files.push((folder, path, text));
                continue;
            }
            let document = Document::parse(path, text)?;
            match stem(path).unwrap_or_default().split('/').collect::<Vec<_>>()[..] {
                _ if path == accounts_file::PATH => schema.accounts = Some(accounts_file::read(&document)?),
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
            if document.root.get("sql").or(document.root.get(short::KIND)).is_none() {
                let checked = photondb_catalog::check_name(NameKind::Table, &name.table);
                checked.map_err(|error| document.source.mistake("name", error.to_string()))?;
            }
            if let Some(other) = documents.get(&name) {
                return Err(document.repeats(&name.table, &other.source));
            }
            schema.databases.entry(name.database.clone()).or_default();
            documents.insert(name, document);
        }

        let mut types = Types::of(documents.iter().map(|(name, it)| (name, enum_note(name, &it.root))));
        for (folder, path, text) in function_files {
            let database = databases_by_folder.get(folder).map_or(folder, String::as_str);
            // A folder with nothing but SQL is no database. It may have seeds or migrations.
            if !schema.databases.contains_key(database) {
                continue;
            }
            let (table, document) =
                function_file::read(path, text, types.entry(database.to_owned()).or_default())?;
            document.check_name(NameKind::Table, &table, "")?;
            let name = TableName::new(database, &table);
            if let Some(other) = documents.get(&name) {
                return Err(document.repeats(&table, &other.source));
            }
            documents.insert(name, document);
        }
        for (name, document) in &mut documents {
            short::expand(name, document, types.entry(name.database.clone()).or_default())?;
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

    /// The paths of the files from which a database was read.
    pub fn paths_of(&self, database: &str) -> Vec<String> {
        let own = self.databases.get(database).and_then(|database| database.source.as_ref());
        let tables = self.tables.iter().filter(|(name, _)| name.database == database);
        own.into_iter()
            .chain(tables.map(|(_, table)| &table.source))
            .map(|source| source.file.clone())
            .collect()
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
