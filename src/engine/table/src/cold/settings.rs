//! The settings of the cold tier: storages, and the flush policies of tables.

use std::fmt;

use photondb_datum::{Datum, Text};

use super::{ColdError, template};

/// The storage that exists without being defined: a directory of this name below the storage root.
pub const LOCAL_STORAGE: &str = "local";

/// The service that keeps the files of a storage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageKind {
    /// A directory.
    Filesystem,
    /// Amazon S3, or a compatible service.
    S3,
    /// Google Cloud Storage.
    Gcs,
    /// Azure Blob Storage.
    Azure,
}

impl StorageKind {
    /// The kind with a name, in any case.
    pub fn parse(name: &str) -> Option<Self> {
        let name = if name.eq_ignore_ascii_case("azure_blob") { "azure" } else { name };
        [Self::Filesystem, Self::S3, Self::Gcs, Self::Azure]
            .into_iter()
            .find(|kind| kind.name().eq_ignore_ascii_case(name))
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Filesystem => "filesystem",
            Self::S3 => "s3",
            Self::Gcs => "gcs",
            Self::Azure => "azure",
        }
    }
}

/// A place for cold files.
#[derive(Clone, PartialEq, Eq)]
pub struct StorageDefinition {
    /// Its name.
    pub name: Text,
    /// Its service.
    pub kind: StorageKind,
    /// A directory or a URL. It may end in a template with `${namespace}`, `${table_name}` and `${user_id}`.
    pub path: String,
    /// `instance`, or a JSON object whose keys the store defines. Never shown.
    pub credentials: Option<String>,
    /// Any text.
    pub description: Option<String>,
    /// Replaces the template of the path for tables that are not divided by user.
    pub shared_template: Option<String>,
    /// Replaces the template of the path for tables that are divided by user.
    pub user_template: Option<String>,
    /// Whether new files are encrypted. By default, they are if the server is.
    pub is_encrypted: Option<bool>,
}

impl StorageDefinition {
    /// A storage without optional settings.
    pub fn new(name: &str, kind: StorageKind, path: &str) -> Self {
        Self {
            name: name.into(),
            kind,
            path: path.to_owned(),
            credentials: None,
            description: None,
            shared_template: None,
            user_template: None,
            is_encrypted: None,
        }
    }

    /// The path without its template: the directory or URL below which all files are.
    pub fn base(&self) -> &str {
        template::split(&self.path).0
    }

    /// Parses the form of [`StorageDefinition::describe`], with the credentials as a string or an object.
    pub fn parse(datum: &Datum) -> Result<Self, ColdError> {
        let keys = [
            "id",
            "type",
            "path",
            "credentials",
            "description",
            "shared_template",
            "user_template",
            "encrypted",
        ];
        check_keys(datum, "a storage", &keys)?;
        let required = |key| text(datum, key)?.ok_or_else(|| ColdError(format!("A storage needs `{key}`.")));
        let storage = Self {
            name: required("id")?.into(),
            kind: StorageKind::parse(&required("type")?)
                .ok_or_else(|| ColdError("`type` must be `filesystem`, `s3`, `gcs` or `azure`.".into()))?,
            path: required("path")?,
            credentials: match datum.get("credentials") {
                Some(object @ Datum::Object(_)) => photondb_datum::json::to_string(&object).ok(),
                _ => text(datum, "credentials")?,
            },
            description: text(datum, "description")?,
            shared_template: text(datum, "shared_template")?,
            user_template: text(datum, "user_template")?,
            is_encrypted: match datum.get("encrypted") {
                None | Some(Datum::Null) => None,
                Some(Datum::Bool(is_encrypted)) => Some(is_encrypted),
                Some(_) => return Err(ColdError("`encrypted` must be a boolean or null.".into())),
            },
        };
        Ok(storage)
    }

    /// The settings as a document. `credentials` only says whether there are any.
    pub fn describe(&self) -> Datum {
        self.document(Datum::Bool(self.credentials.is_some()))
    }

    /// The stored form, which contains the credentials.
    pub fn encode(&self) -> Datum {
        self.document(optional(&self.credentials))
    }

    fn document(&self, credentials: Datum) -> Datum {
        let fields = [
            ("id", Datum::String(self.name.clone())),
            ("type", Datum::from(self.kind.name())),
            ("path", Datum::from(self.path.as_str())),
            ("credentials", credentials),
            ("description", optional(&self.description)),
            ("shared_template", optional(&self.shared_template)),
            ("user_template", optional(&self.user_template)),
        ];
        // Earlier versions refuse unknown keys.
        let encrypted = self.is_encrypted.map(|is_encrypted| ("encrypted", Datum::Bool(is_encrypted)));
        Datum::object(fields.into_iter().chain(encrypted))
    }
}

impl fmt::Debug for StorageDefinition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.describe().fmt(f)
    }
}

/// The value of `cold` in a table's configuration. Without `rows` and `seconds`, the table is only flushed on request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FlushPolicy {
    /// The storage of new files.
    pub storage: Text,
    /// A flush begins when the table has so many hot documents. At least 1.
    pub rows: Option<u64>,
    /// A flush begins when so many seconds have passed since the last one. At least 1.
    pub seconds: Option<u64>,
}

impl FlushPolicy {
    /// Parses the value of `cold`. Returns `None` for null.
    pub fn parse(datum: &Datum) -> Result<Option<Self>, ColdError> {
        if datum.is_null() {
            return Ok(None);
        }
        check_keys(datum, "`cold`", &["storage", "rows", "seconds"])?;
        let count = |key| match datum.get(key) {
            None | Some(Datum::Null) => Ok(None),
            Some(Datum::Number(number)) if number >= 1.0 && number.fract() == 0.0 => Ok(Some(number as u64)),
            Some(_) => Err(ColdError(format!("`{key}` in `cold` must be a positive integer."))),
        };
        let storage = text(datum, "storage")?.as_deref().unwrap_or(LOCAL_STORAGE).into();
        Ok(Some(Self { storage, rows: count("rows")?, seconds: count("seconds")? }))
    }

    /// The value of `cold`.
    pub fn describe(&self) -> Datum {
        let counts = [("rows", self.rows), ("seconds", self.seconds)];
        let counts = counts.into_iter().filter_map(|(key, count)| Some((key, Datum::Number(count? as f64))));
        Datum::object(counts.chain([("storage", Datum::String(self.storage.clone()))]))
    }
}

fn check_keys(datum: &Datum, subject: &str, keys: &[&str]) -> Result<(), ColdError> {
    let known = || keys.join("`, `");
    let Datum::Object(object) = datum else {
        return Err(ColdError(format!(
            "Expected an object with `{}` as {subject} (got {}).",
            known(),
            datum.type_name()
        )));
    };
    match object.iter().find(|(key, _)| !keys.contains(&key.as_str())) {
        Some((key, _)) => {
            Err(ColdError(format!("Unexpected key `{key}` in {subject}; the keys are `{}`.", known())))
        }
        None => Ok(()),
    }
}

fn text(datum: &Datum, key: &str) -> Result<Option<String>, ColdError> {
    match datum.get(key) {
        None | Some(Datum::Null) => Ok(None),
        Some(Datum::String(text)) => Ok(Some(text.to_string())),
        Some(other) => Err(ColdError(format!("`{key}` must be a string (got {}).", other.type_name()))),
    }
}

fn optional(text: &Option<String>) -> Datum {
    text.as_deref().map_or(Datum::Null, Datum::from)
}
