//! Installed plugins.
//!
//! They have a tree of their own, with two records for each version: its manifest, which is part of the state, and its code,
//! which is read at first use. A key is a byte for the kind of record, followed by `name@version`.

mod manifest;
mod reference;

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_datum::{Datum, Text, packed};
use photondb_storage::{Direction, KeyRange, Snapshot};
use sha2::{Digest, Sha256};

pub use manifest::{Example, Export, Limits, Manifest, ValueType};
pub use reference::Reference;
pub use semver::Version;

use crate::catalog::{Applied, CatalogEditor};
use crate::codec::FORMAT_VERSION_PLUGINS;
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::model::Table;
use crate::record::{Fields, decode};
use crate::state::State;

const PLUGINS: TreeId = TreeId(8);
const MANIFEST: u8 = 0;
const CODE: u8 = 1;

/// Maximum size of a plugin's code in bytes.
pub const CODE_BYTES_MAX: usize = 8 << 20;
/// Maximum size of the code of all versions of all plugins in bytes.
const ALL_CODE_BYTES_MAX: u64 = 256 << 20;
/// Maximum number of versions of all plugins.
const VERSIONS_MAX: usize = 1024;

type Result<T> = std::result::Result<T, CatalogError>;

/// The kind of a plugin's code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CodeKind {
    /// A WebAssembly module.
    WebAssembly,
    /// A script.
    JavaScript,
}

impl CodeKind {
    /// The name in the system table.
    pub fn name(self) -> &'static str {
        match self {
            Self::WebAssembly => "wasm",
            Self::JavaScript => "javascript",
        }
    }

    fn parse(name: &str) -> Option<Self> {
        [Self::WebAssembly, Self::JavaScript].into_iter().find(|kind| kind.name() == name)
    }
}

/// A version of a plugin, without its code. Immutable.
#[derive(Clone, Debug, PartialEq)]
pub struct Plugin {
    /// The primary key of its row.
    pub id: Text,
    /// Its name, version, limits and functions.
    pub manifest: Arc<Manifest>,
    /// The kind of its code.
    pub kind: CodeKind,
    /// The SHA-256 hash of its code.
    pub hash: [u8; 32],
    /// The size of its code.
    pub code_bytes: u64,
}

/// An index or a write hook that depends on a plugin.
pub struct Dependent<'a> {
    /// The table.
    pub table: &'a Table,
    /// The name of the index. `None` for the write hook.
    pub index: Option<&'a Text>,
    /// What it calls.
    references: Vec<Reference<'a>>,
}

impl Dependent<'_> {
    /// Whether it is pinned to this version.
    pub fn uses(&self, manifest: &Manifest) -> bool {
        self.references
            .iter()
            .any(|used| used.version.is_some() && used.matches(&manifest.name, &manifest.version))
    }
}

impl Plugin {
    /// Reads a manifest with the further field `code`, and perhaps `id`. Also returns the code.
    pub fn parse(row: &Datum) -> Result<(Self, Bytes)> {
        let (kind, code) = match row.get("code") {
            Some(Datum::Binary(module)) => (CodeKind::WebAssembly, module),
            Some(Datum::String(script)) => (CodeKind::JavaScript, Bytes::copy_from_slice(script.as_bytes())),
            _ => {
                return Err(refused(
                    "`code` must be a WebAssembly module as binary data, or JavaScript as a string.",
                ));
            }
        };
        if code.len() > CODE_BYTES_MAX {
            return Err(refused(format!(
                "The code has {} bytes.  It can have at most {CODE_BYTES_MAX}.",
                code.len()
            )));
        }
        let fields = row.as_object().map(|row| Datum::Object(row.clone().without("code").without("id")));
        let manifest = Arc::new(Manifest::parse(&fields.unwrap_or(Datum::Null))?);
        let id = row
            .get("id")
            .and_then(|id| id.as_str().map(Text::from))
            .unwrap_or_else(|| manifest.label().into());
        let hash = Sha256::digest(&code).into();
        Ok((Self { id, manifest, kind, hash, code_bytes: code.len() as u64 }, code))
    }

    /// Reads the code, and verifies its hash.
    pub fn code(&self, snapshot: &dyn Snapshot) -> Result<Bytes> {
        let code =
            snapshot.get(PLUGINS, &self.key(CODE))?.filter(|code| Sha256::digest(code)[..] == self.hash);
        code.ok_or_else(|| {
            refused(format!("The code of plugin `{}` was removed or is damaged.", self.manifest.label()))
        })
    }

    fn key(&self, kind: u8) -> Vec<u8> {
        [&[kind], self.manifest.label().as_bytes()].concat()
    }

    fn record(&self) -> Datum {
        Datum::object([
            ("code_bytes", Datum::Number(self.code_bytes as f64)),
            ("hash", Datum::Binary(Bytes::copy_from_slice(&self.hash))),
            ("id", Datum::String(self.id.clone())),
            ("manifest", self.manifest.describe().clone()),
            ("runtime", Datum::from(self.kind.name())),
        ])
    }

    fn from_record(record: &Datum) -> Result<Self> {
        let fields = Fields::of(record.view());
        Ok(Self {
            code_bytes: fields.whole("code_bytes")?,
            hash: fields.exact("hash")?,
            id: fields.text("id")?,
            manifest: Arc::new(Manifest::parse(&record.get("manifest").unwrap_or(Datum::Null))?),
            kind: fields.read("runtime", |name| CodeKind::parse(name.as_str()?))?,
        })
    }
}

/// All versions of all plugins, ordered by name and version.
pub type PluginList = Arc<[Arc<Plugin>]>;

/// Reads the manifests of the installed plugins.
pub fn stored(snapshot: &dyn Snapshot) -> Result<PluginList> {
    let mut cursor = snapshot.range(PLUGINS, KeyRange::prefix(vec![MANIFEST]), Direction::Forward);
    let mut plugins = Vec::new();
    while let Some((_, record)) = cursor.next()? {
        plugins.push(Arc::new(Plugin::from_record(&decode(record)?)?));
    }
    Ok(sorted(plugins))
}

fn sorted(mut plugins: Vec<Arc<Plugin>>) -> PluginList {
    plugins.sort_by_cached_key(|plugin| (plugin.manifest.name.clone(), plugin.manifest.version.clone()));
    plugins.into()
}

fn refused(message: impl Into<String>) -> CatalogError {
    CatalogError::Plugin(message.into())
}

impl State {
    /// The installed plugins.
    pub fn plugins(&self) -> &PluginList {
        &self.plugins
    }

    /// The indexes and write hooks that use any plugin. Examines all tables.
    pub fn plugin_dependents(&self) -> impl Iterator<Item = Dependent<'_>> {
        self.tables().flat_map(|table| {
            let indexes = table.indexes.iter().map(|(name, index)| (Some(name), &index.function));
            let functions = indexes.chain(table.write_hook.as_ref().map(|hook| (None, &hook.function)));
            functions.filter_map(move |(index, function)| {
                let references: Vec<_> = Reference::in_stored_function(function).collect();
                (!references.is_empty()).then_some(Dependent { table, index, references })
            })
        })
    }
}

impl CatalogEditor<'_> {
    /// Adds a version of a plugin. The caller has validated its code.
    pub fn install_plugin(&self, plugin: Arc<Plugin>, code: Bytes) -> Result<Applied<()>> {
        Ok(self.execute(Command::InstallPlugin(plugin, code))?.map(|_, _| ()))
    }

    /// Removes the version with this id. Fails if an index or a write hook uses it.
    pub fn remove_plugin(&self, id: &str) -> Result<Applied<()>> {
        Ok(self.execute(Command::RemovePlugin(id.into()))?.map(|_, _| ()))
    }
}

pub(crate) fn install(edit: &mut Edit, plugin: Arc<Plugin>, code: &[u8]) -> Result<()> {
    edit.state.require_format(FORMAT_VERSION_PLUGINS);
    let installed = &edit.state.plugins;
    let label = plugin.manifest.label();
    if installed.contains(&plugin) {
        return Ok(());
    }
    if installed.iter().any(|other| other.id == plugin.id || other.manifest.label() == label) {
        return Err(refused(format!(
            "Plugin `{label}` is already installed.  Versions are immutable, so a change needs a new one."
        )));
    }
    if let Some(dependent) = edit.state.plugin_dependents().find(|dependent| dependent.uses(&plugin.manifest))
    {
        return Err(refused(format!(
            "Table `{}.{}` uses `{label}` from the registry of a program.  Choose another version.",
            edit.state.database_name(dependent.table),
            dependent.table.name
        )));
    }
    let bytes = installed.iter().map(|other| other.code_bytes).sum::<u64>() + plugin.code_bytes;
    if installed.len() >= VERSIONS_MAX || bytes > ALL_CODE_BYTES_MAX {
        return Err(refused(format!(
            "Plugins can have at most {VERSIONS_MAX} versions and {} MiB of code in total.  Remove unused versions.",
            ALL_CODE_BYTES_MAX >> 20
        )));
    }
    edit.batch.put(PLUGINS, plugin.key(MANIFEST), packed::encode(&plugin.record()));
    edit.batch.put(PLUGINS, plugin.key(CODE), code);
    edit.state.plugins = sorted(installed.iter().cloned().chain([plugin]).collect());
    Ok(())
}

pub(crate) fn remove(edit: &mut Edit, id: &Text) -> Result<()> {
    let state = &edit.state;
    let Some(plugin) = state.plugins.iter().find(|plugin| plugin.id == *id) else { return Ok(()) };
    if let Some(dependent) = state.plugin_dependents().find(|dependent| dependent.uses(&plugin.manifest)) {
        return Err(refused(format!(
            "Plugin `{}` cannot be removed, because {} of table `{}.{}` uses it.",
            plugin.manifest.label(),
            dependent.index.map_or_else(|| "the write hook".to_owned(), |name| format!("index `{name}`")),
            state.database_name(dependent.table),
            dependent.table.name
        )));
    }
    edit.batch.delete(PLUGINS, plugin.key(MANIFEST));
    edit.batch.delete(PLUGINS, plugin.key(CODE));
    edit.state.plugins = state.plugins.iter().filter(|plugin| plugin.id != *id).cloned().collect();
    Ok(())
}
