//! Finding the functions and analyzers that references name.

use std::sync::{Arc, OnceLock, Weak};

use parking_lot::RwLock;
use photondb_base::Cancel;
use photondb_catalog::plugins::{self, Plugin, PluginList, Reference};
use photondb_catalog::{Catalog, CatalogError};
use photondb_datum::{Datum, Text};
use photondb_reql::Ast;
use photondb_storage::Engine;
use photondb_text::{AnalyzerError, CustomAnalyzer, Word};

use super::loaded::{CallStatistics, Caller, LoadedPlugin};
use super::registry::{Native, guarded};
use super::{Fuel, MemoryMeter, PluginError, Registry, Runtime, ValueType, values};

type Result<T> = std::result::Result<T, PluginError>;

/// The plugins of an open database. The default has none.
#[derive(Default)]
pub struct Plugins {
    pub(crate) registry: Registry,
    engine: Option<Weak<dyn Engine>>,
    /// Tables are opened, and build their indexes, before there is a catalog.
    initial: PluginList,
    catalog: OnceLock<Weak<Catalog>>,
    loaded: RwLock<Vec<Arc<LoadedPlugin>>>,
}

/// A function or an analyzer of a certain version.
pub(super) struct Callee {
    /// Its reference with the version.
    pub(super) pinned: Text,
    pub(super) body: Body,
}

pub(super) enum Body {
    /// The position of an export in the manifest.
    Installed(Arc<LoadedPlugin>, usize),
    Native(Native),
}

impl Plugins {
    /// Only the plugins of a registry.
    pub(crate) fn new(registry: Registry) -> Self {
        Self { registry, ..Self::default() }
    }

    /// The plugins of a registry, and those that are installed in an engine now.
    pub fn open(registry: Registry, engine: &Arc<dyn Engine>) -> std::result::Result<Self, CatalogError> {
        let initial = plugins::stored(engine.snapshot().as_ref())?;
        Ok(Self { engine: Some(Arc::downgrade(engine)), initial, ..Self::new(registry) })
    }

    /// Takes the installed plugins from a catalog from now on.
    pub fn follow(&self, catalog: &Arc<Catalog>) {
        self.catalog.get_or_init(|| Arc::downgrade(catalog));
    }

    /// Fails unless the code of a new plugin has what its manifest declares, and starts within its limits.
    pub fn validate(&self, plugin: &Plugin, code: &[u8]) -> Result<()> {
        let manifest = &plugin.manifest;
        if self.registry.natives.keys().any(|(name, _)| name == manifest.name.as_str()) {
            return Err(PluginError::Failed("the program has registered a plugin with this name".to_owned()));
        }
        let module = self.runtime(plugin)?.compile(manifest, code)?;
        let memory = MemoryMeter::new(manifest.limits.memory_bytes as usize);
        module.instantiate(memory, &mut Fuel::new(manifest.limits.fuel, Cancel::current())).map(drop)
    }

    /// The counters of an installed version.
    pub fn statistics(&self, plugin: &Arc<Plugin>) -> CallStatistics {
        find_loaded(&self.loaded.read(), plugin).map(|loaded| loaded.statistics()).unwrap_or_default()
    }

    /// Adds the highest version to each reference without one. Fails if a reference names nothing.
    pub(crate) fn pin(&self, ast: &mut Ast) -> Result<()> {
        let installed = self.installed();
        ast.map_plugin_references(|reference| Ok(self.find(&installed, reference)?.pinned))
    }

    /// Fails if a reference names nothing. Reads no code, so it never fails for a passing reason.
    pub(crate) fn check(&self, ast: &Ast) -> Result<()> {
        ast.plugin_references()
            .try_for_each(|(_, reference)| self.find(&self.installed(), reference).map(drop))
    }

    pub(super) fn analyzer(&self, reference: &str) -> Result<Arc<dyn CustomAnalyzer>> {
        let callee = self.find(&self.installed(), reference)?;
        if callee.pinned.as_str() != reference {
            return Err(PluginError::Failed(
                "`analyzer` must be a literal in a function with one parameter.".to_owned(),
            ));
        }
        if callee.is_analyzer() { Ok(Arc::new(callee)) } else { Err(callee.no_analyzer()) }
    }

    pub(super) fn installed(&self) -> PluginList {
        match self.catalog.get().and_then(Weak::upgrade) {
            Some(catalog) => Arc::clone(catalog.state().plugins()),
            None => Arc::clone(&self.initial),
        }
    }

    /// Installed plugins precede those of the registry, so that a program cannot change the entries of their indexes.
    pub(super) fn find(&self, installed: &[Arc<Plugin>], text: &str) -> Result<Callee> {
        let reference = Reference::parse(text).ok_or_else(|| {
            let found = Datum::string(text).print_truncated();
            PluginError::Unavailable(format!(
                "Expected `plugin:NAME.FUNCTION` or `plugin:NAME@VERSION.FUNCTION`, but found {found}."
            ))
        })?;
        let plugin = installed
            .iter()
            .rfind(|plugin| reference.matches(&plugin.manifest.name, &plugin.manifest.version));
        let native =
            || self.registry.natives.iter().rfind(|((name, version), _)| reference.matches(name, version));
        let (version, body) = if let Some((plugin, engine)) = plugin.zip(self.engine.as_ref()) {
            let loaded = self.load(plugin, engine)?;
            let position =
                plugin.manifest.exports.iter().position(|export| export.name.as_str() == reference.export);
            (&plugin.manifest.version, position.map(|position| Body::Installed(loaded, position)))
        } else if let Some(((_, version), exports)) = native() {
            (version, exports.get(reference.export).cloned().map(Body::Native))
        } else {
            return Err(PluginError::Unavailable(format!(
                "Plugin `{}` is not installed.",
                reference.label()
            )));
        };
        let Reference { plugin, export, .. } = reference;
        let absent =
            || PluginError::Unavailable(format!("Plugin `{plugin}@{version}` has no function `{export}`."));
        Ok(Callee { body: body.ok_or_else(absent)?, pinned: reference.pinned(version).into() })
    }

    fn runtime(&self, plugin: &Plugin) -> Result<&Arc<dyn Runtime>> {
        let absent =
            || PluginError::Unavailable(format!("This server has no runtime `{}`.", plugin.kind.name()));
        self.registry.runtimes.get(&plugin.kind).ok_or_else(absent)
    }

    fn load(&self, plugin: &Arc<Plugin>, engine: &Weak<dyn Engine>) -> Result<Arc<LoadedPlugin>> {
        if let Some(loaded) = find_loaded(&self.loaded.read(), plugin) {
            return Ok(loaded);
        }
        let runtime = Arc::clone(self.runtime(plugin)?);
        let mut all = self.loaded.write();
        let installed = self.installed();
        all.retain(|loaded| installed.contains(&loaded.plugin));
        Ok(find_loaded(&all, plugin).unwrap_or_else(|| {
            let loaded = Arc::new(LoadedPlugin::new(Arc::clone(plugin), runtime, Weak::clone(engine)));
            all.push(Arc::clone(&loaded));
            loaded
        }))
    }
}

fn find_loaded(all: &[Arc<LoadedPlugin>], plugin: &Arc<Plugin>) -> Option<Arc<LoadedPlugin>> {
    all.iter().find(|loaded| Arc::ptr_eq(&loaded.plugin, plugin) || loaded.plugin == *plugin).cloned()
}

impl Callee {
    pub(super) fn is_public(&self) -> bool {
        match &self.body {
            Body::Installed(loaded, export) => loaded.plugin.manifest.exports[*export].is_public,
            Body::Native(native) => matches!(native, Native::Function(function) if function.is_public()),
        }
    }

    pub(super) fn is_analyzer(&self) -> bool {
        match &self.body {
            Body::Installed(loaded, export) => {
                loaded.plugin.manifest.exports[*export].result == ValueType::Words
            }
            Body::Native(native) => matches!(native, Native::Analyzer(_)),
        }
    }

    /// Calls an analyzer.
    pub(super) fn analyze(&self, text: &str, caller: Caller<'_>) -> Result<Vec<Word>> {
        match &self.body {
            Body::Installed(loaded, export) => {
                let records = loaded.call(*export, &[Datum::string(text)], caller)?;
                values::read_words(records.as_binary().ok_or_else(|| self.no_analyzer())?, text)
            }
            Body::Native(Native::Analyzer(analyzer)) => guarded(|| analyzer.words(text)),
            Body::Native(Native::Function(_)) => Err(self.no_analyzer()),
        }
    }

    fn no_analyzer(&self) -> PluginError {
        PluginError::Failed(format!("`{}` is a function, and not an analyzer.", self.pinned))
    }
}

impl CustomAnalyzer for Callee {
    fn words(&self, text: &str) -> std::result::Result<Vec<Word>, AnalyzerError> {
        self.analyze(text, Caller::default()).map_err(|error| error.within(&self.pinned).into())
    }
}
