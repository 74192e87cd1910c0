//! `CREATE`, `ALTER` and `DROP STORAGE`.

use std::sync::Arc;

use photondb_cold::Credentials;
use photondb_sql_plan::StorageOption;
use photondb_sql_schema::Host;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::cold::{ColdError, StorageDefinition, StorageKind};

use super::{Administrator, invalid, tier_error};

const OPTIONS: [&str; 13] = [
    "type",
    "path",
    "base_directory",
    "bucket",
    "credentials",
    "config",
    "region",
    "endpoint",
    "name",
    "description",
    "shared_tables_template",
    "user_tables_template",
    "encrypted",
];

pub(super) fn find(administrator: &Administrator<'_>, name: &str) -> Result<Arc<StorageDefinition>> {
    let found = administrator.definer.catalog().state().storage(name).cloned();
    found.ok_or_else(|| Error::new(SqlState::UNDEFINED_OBJECT, format!("storage \"{name}\" does not exist")))
}

pub(super) fn create(
    administrator: &Administrator<'_>,
    name: &str,
    if_not_exists: bool,
    options: &[StorageOption],
) -> Result<()> {
    // The built-in storage can be replaced.
    if administrator.names().state.defines_storage(name) || if_not_exists && find(administrator, name).is_ok()
    {
        let error = Error::new(SqlState::DUPLICATE_OBJECT, format!("storage \"{name}\" already exists"));
        return skip_if(if_not_exists, administrator, error);
    }
    let options = Options::new(options)?;
    let (Some(kind), Some(path)) = (options.kind()?, options.path()?) else {
        return Err(invalid("a storage needs a TYPE and a PATH"));
    };
    let storage = options.apply(administrator, StorageDefinition::new(name, kind, path))?;
    let created = administrator.database.cold.create_storage(administrator.definer.principal(), storage);
    created.map_err(|error| tier_error(error, SqlState::INVALID_PARAMETER_VALUE))
}

pub(super) fn alter(administrator: &Administrator<'_>, name: &str, options: &[StorageOption]) -> Result<()> {
    let storage =
        Options::new(options)?.apply(administrator, Arc::unwrap_or_clone(find(administrator, name)?))?;
    let altered = administrator.database.cold.alter_storage(administrator.definer.principal(), storage);
    altered.map_err(|error| tier_error(error, SqlState::INVALID_PARAMETER_VALUE))
}

pub(super) fn remove(administrator: &Administrator<'_>, name: &str, if_exists: bool) -> Result<()> {
    if let Err(error) = find(administrator, name) {
        return skip_if(if_exists, administrator, error);
    }
    let dropped = administrator.database.cold.drop_storage(administrator.definer.principal(), name);
    dropped.map_err(|error| tier_error(error, SqlState::DEPENDENT_OBJECTS_STILL_EXIST))
}

fn skip_if(skips: bool, administrator: &Administrator<'_>, error: Error) -> Result<()> {
    if !skips {
        return Err(error);
    }
    administrator.definer.notice(format!("{}, skipping", error.message()));
    Ok(())
}

/// Options whose names are known.
struct Options<'a>(&'a [StorageOption]);

impl<'a> Options<'a> {
    fn new(options: &'a [StorageOption]) -> Result<Self> {
        match options.iter().find(|option| !OPTIONS.contains(&option.name.as_str())) {
            Some(option) => Err(invalid(format!("unrecognized storage option \"{}\"", option.name))
                .with_hint(format!("The options are {}.", OPTIONS.join(", ").to_uppercase()))),
            None => Ok(Self(options)),
        }
    }

    /// `Some(None)` for NULL.
    fn get(&self, name: &str) -> Option<Option<&'a str>> {
        let option = self.0.iter().find(|option| option.name == name)?;
        Some(option.value.as_ref().map(|value| value.0.as_str()))
    }

    fn kind(&self) -> Result<Option<StorageKind>> {
        let parse = |name: Option<&str>| {
            name.and_then(StorageKind::parse)
                .ok_or_else(|| invalid("TYPE must be filesystem, s3, gcs or azure"))
        };
        self.get("type").map(parse).transpose()
    }

    fn path(&self) -> Result<Option<&'a str>> {
        let paths: Vec<_> =
            ["path", "base_directory", "bucket"].into_iter().filter_map(|name| self.get(name)).collect();
        match paths[..] {
            [] => Ok(None),
            [Some(path)] => Ok(Some(path)),
            _ => Err(invalid("a storage needs exactly one of PATH, BASE_DIRECTORY and BUCKET")),
        }
    }

    fn apply(
        &self,
        administrator: &Administrator<'_>,
        mut storage: StorageDefinition,
    ) -> Result<StorageDefinition> {
        if let Some(kind) = self.kind()?.filter(|kind| *kind != storage.kind) {
            storage.kind = kind;
            storage.credentials = None;
        }
        if let Some(path) = self.path()? {
            path.clone_into(&mut storage.path);
        }
        // `NAME` is a label for people, and does not rename the storage.
        let labels = ["name", "description"].map(|name| self.get(name));
        if labels.iter().any(Option::is_some) {
            let texts: Vec<_> = labels.into_iter().flatten().flatten().collect();
            storage.description = (!texts.is_empty()).then(|| texts.join(": "));
        }
        for (name, template) in [
            ("shared_tables_template", &mut storage.shared_template),
            ("user_tables_template", &mut storage.user_template),
        ] {
            if let Some(value) = self.get(name) {
                *template = value.map(str::to_owned);
            }
        }
        if let Some(value) = self.get("encrypted") {
            let parsed = value.map(|text| text.to_ascii_lowercase().parse()).transpose();
            storage.is_encrypted = parsed.map_err(|_| invalid("ENCRYPTED must be true, false or NULL"))?;
        }
        let credentials = self.credentials(&storage).map_err(invalid)?;
        if storage.kind != StorageKind::Filesystem && !credentials.has_identity() {
            administrator
                .definer
                .notice(format!("storage \"{}\" cannot be used until it has CREDENTIALS", storage.name));
        }
        Ok(StorageDefinition { credentials: credentials.encode(), ..storage })
    }

    fn credentials(&self, storage: &StorageDefinition) -> Result<Credentials, ColdError> {
        let mut credentials = Credentials::new(storage.kind);
        if let Some(current) = storage.credentials.as_ref().filter(|_| self.get("config") != Some(None)) {
            credentials.add(current)?;
        }
        if self.get("credentials").is_some() {
            credentials.clear_identity();
        }
        for text in ["config", "credentials"].into_iter().filter_map(|name| self.get(name)?) {
            credentials.add(text)?;
        }
        for name in ["region", "endpoint"] {
            if let Some(value) = self.get(name) {
                credentials.set(name, value)?;
            }
        }
        Ok(credentials)
    }
}
