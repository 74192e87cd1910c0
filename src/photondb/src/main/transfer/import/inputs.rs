//! The files that `--file` names, and their tables.

use std::path::Path;

use photondb_files::Format;
use photondb_restore::Target;

use super::examination::columns_for_key;
use super::{ImportArguments, Input, directory, format_and_source};
use crate::command_error::CommandError;
use crate::transfer::table_choice::{TableArgument, TableName};

/// Opens the files. Without `--table`, each gets a table with its own name.
pub fn named_files(arguments: &ImportArguments) -> Result<Vec<Input>, CommandError> {
    if arguments.from_line.is_some() && arguments.file.len() > 1 {
        return Err(CommandError::Usage("--from-line can only be used with a single file".to_owned()));
    }
    let mut inputs: Vec<Input> = Vec::new();
    let mut paths_by_table = std::collections::HashMap::new();
    for path in &arguments.file {
        let table = table_for(arguments, path)?;
        if let Some(other) =
            paths_by_table.insert(table.to_string(), path).filter(|_| arguments.table.is_none())
        {
            let text = format!(
                "{} and {} would both become {table}; --table imports them into one table",
                other.display(),
                path.display()
            );
            return Err(CommandError::Usage(text));
        }
        let (format, source) = format_and_source(arguments, path)?;
        let mut target = Target::described(table, None);
        let (description, origin) = directory::description_next_to(path);
        if let Some(primary_key) = arguments.pkey.clone().or(description.map(|known| known.primary_key)) {
            target.primary_key = primary_key;
        }
        if let Some(columns) = origin.columns().filter(|_| arguments.follows_descriptions()) {
            target.columns = columns_for_key(columns, &target.primary_key);
        }
        inputs.push(Input { path: path.clone(), format, target, origin, source: Some(source) });
    }
    Ok(inputs)
}

/// The table that receives a file.
pub fn table_for(arguments: &ImportArguments, path: &Path) -> Result<TableName, CommandError> {
    let may_use_name = arguments.file.len() > 1 || arguments.db.is_given();
    match arguments.table.clone().or_else(|| table_named_after(path).filter(|_| may_use_name)) {
        Some(table) => arguments.db.table(&table),
        None => Err(CommandError::Usage(format!(
            "--table is needed for {}, such as --table people or --table shop.people",
            path.display()
        ))),
    }
}

/// The table `sales_2024` for `sales 2024.csv.gz`.
fn table_named_after(path: &Path) -> Option<TableArgument> {
    let name = path.file_name()?.to_str()?;
    let stem = Format::split_name(name).map(|(stem, _)| stem).or_else(|| path.file_stem()?.to_str())?;
    let words = stem.split(|character: char| !character.is_ascii_alphanumeric() && !"_-".contains(character));
    let table = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_");
    table.parse().ok().filter(|_| table.contains(char::is_alphanumeric))
}
