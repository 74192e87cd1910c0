//! Rules for names.

use std::fmt;

use crate::error::CatalogError;

/// The kind of object that has a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameKind {
    /// A database.
    Database,
    /// A table.
    Table,
    /// A server.
    Server,
    /// A tag that groups servers.
    ServerTag,
    /// A place for cold files.
    Storage,
}

impl fmt::Display for NameKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Database => "Database",
            Self::Table => "Table",
            Self::Server => "Server",
            Self::ServerTag => "Server tag",
            Self::Storage => "Storage",
        })
    }
}

/// Checks the name of a database, table, server or tag.
pub fn check_name(kind: NameKind, name: &str) -> Result<(), CatalogError> {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-';
    if !name.is_empty() && name.bytes().all(fits) {
        return Ok(());
    }
    Err(CatalogError::InvalidName { kind, name: name.to_owned() })
}

/// Checks the name of a table that SQL defines. It must also serve as the name of a file in a dump, and within the quotes of a view.
pub fn check_sql_table_name(name: &str) -> Result<(), CatalogError> {
    let fits = |character: char| !character.is_control() && !matches!(character, '/' | '\\' | '"');
    if !name.is_empty() && !name.starts_with('.') && name.chars().all(fits) {
        return Ok(());
    }
    Err(CatalogError::InvalidSqlName(name.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names() {
        assert!(check_name(NameKind::Table, "a-Z_09").is_ok());
        for bad in ["", "a b", "a.b", "ä"] {
            let error = check_name(NameKind::Database, bad).unwrap_err();
            assert_eq!(
                error.to_string(),
                format!("Database name `{bad}` invalid (Use A-Z, a-z, 0-9, _ and - only).")
            );
        }
    }
}
