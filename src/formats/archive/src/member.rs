//! The paths of an archive's members: `DUMP/DATABASE/TABLE.json` and `DUMP/DATABASE/TABLE.info`. The
//! first folder may be missing. The files that its rows name are in `DUMP/DATABASE/TABLE.files`. A plugin is `DUMP/NAME@VERSION.plugin`, users are in `DUMP/server.access`, and databases
//! without tables in `DUMP/empty.databases`. RethinkDB's tools ignore these.

use crate::error::ArchiveError;

/// The folder in which macOS stores attributes of files.
const MAC_FOLDER: &str = "__MACOSX";

/// Ends the path of a plugin.
pub(crate) const PLUGIN_SUFFIX: &str = ".plugin";

/// The name of the member with users, grants and storages.
pub(crate) const ACCESS: &str = "server.access";

/// The name of the member with the databases that have no tables.
pub(crate) const EMPTY_DATABASES: &str = "empty.databases";

/// Whether a member contains the manifest and the code of a plugin.
pub(crate) fn is_plugin(path: &str) -> bool {
    path.ends_with(PLUGIN_SUFFIX)
        && path.rsplit('/').next().is_some_and(|name| name.contains('@') && !name.starts_with('.'))
}

/// The kind of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    Documents,
    Description,
    Files,
}

impl Content {
    fn extension(self) -> &'static str {
        match self {
            Self::Documents => "json",
            Self::Description => "info",
            Self::Files => "files",
        }
    }
}

/// A member that belongs to a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub database: String,
    pub table: String,
    pub content: Content,
}

impl Member {
    /// Parses a path. Other members are ignored, as by RethinkDB's tools, and so are the hidden files
    /// of operating systems.
    pub(crate) fn parse(path: &str) -> Result<Option<Self>, ArchiveError> {
        let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty() && *part != ".").collect();
        if parts.iter().any(|part| part.starts_with('.') || *part == MAC_FOLDER) {
            return Ok(None);
        }
        let Some((stem, extension)) = parts.last().and_then(|name| name.rsplit_once('.')) else {
            return Ok(None);
        };
        let content = match extension {
            "json" => Content::Documents,
            "info" => Content::Description,
            "files" => Content::Files,
            "csv" => return Err(ArchiveError::member(path, "dumps do not contain CSV files; use `import`")),
            _ => return Ok(None),
        };
        let ([_, database, _] | [database, _]) = parts[..] else {
            return Err(ArchiveError::member(path, "the path of a table must be DUMP/DATABASE/TABLE"));
        };
        check_name(database).map_err(|detail| ArchiveError::member(path, detail))?;
        // The tables of SQL can have other characters than those of ReQL.
        if stem.contains(|character: char| character.is_control() || character == '\\') {
            return Err(ArchiveError::member(
                path,
                "the name of a table has a backslash or a control character",
            ));
        }
        Ok(Some(Self { database: database.to_owned(), table: stem.to_owned(), content }))
    }

    /// The path inside of the folder `top`.
    pub(crate) fn path(&self, top: &str) -> String {
        format!("{top}/{}/{}.{}", self.database, self.table, self.content.extension())
    }
}

/// Checks the name of a database.
fn check_name(name: &str) -> Result<(), String> {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-';
    if name.is_empty() || !name.bytes().all(is_legal) {
        return Err(format!("`{name}` is not a valid name for a database (use A-Z, a-z, 0-9, _ and -)"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_paths_round_trip() {
        let member = Member { database: "test".into(), table: "a-b".into(), content: Content::Documents };
        assert_eq!(member.path("top"), "top/test/a-b.json");
        assert_eq!(Member::parse("./top//test/a-b.json").unwrap(), Some(member));
        assert_eq!(Member::parse("test/a-b.json").unwrap(), Member::parse("top/test/a-b.json").unwrap());
        for ignored in [
            "",
            "top",
            "top/test/",
            "top/test/readme.txt",
            "top/../test/a.json",
            "/",
            "top/test/._a.json",
            "__MACOSX/test/a.json",
        ] {
            assert_eq!(Member::parse(ignored).unwrap(), None, "{ignored}");
        }
        for refused in ["a.json", "x/y/z/a.json", "top/t est/a.json", "a/b/c.csv"] {
            assert!(Member::parse(refused).is_err(), "{refused}");
        }
    }
}
