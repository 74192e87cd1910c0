//! What a program adds to the evaluator: functions, analyzers, kinds of indexes, and the runtimes of installed plugins.

use std::collections::{BTreeMap, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use photondb_catalog::plugins::{Reference, Version};
use photondb_datum::Datum;
use photondb_table::{IndexMethod, RowError};
use photondb_text::{LexemeMethod, TextMethod, Word};
use photondb_vector::VectorMethod;

use super::{CodeKind, PluginError, Plugins, Runtime};

/// A function in Rust. Its result must depend on nothing but its arguments, or indexes become wrong. It must not run queries.
pub trait Function: Send + Sync {
    /// Checks the arguments, and computes the result.
    fn call(&self, arguments: &[Datum]) -> Result<Datum, PluginError>;

    /// Whether restricted users may call it.
    fn is_public(&self) -> bool {
        false
    }
}

/// An analyzer for text indexes in Rust. Its result must depend on nothing but the text.
pub trait Analyzer: Send + Sync {
    /// The words of a document's text, or of a part of a search.
    fn words(&self, text: &str) -> Result<Vec<Word>, PluginError>;
}

/// Returns the method of an index with some options.
type OpenIndexMethod = dyn Fn(&Datum, &Plugins) -> Result<Arc<dyn IndexMethod>, RowError> + Send + Sync;

/// A function or an analyzer in Rust.
#[derive(Clone)]
pub(super) enum Native {
    Function(Arc<dyn Function>),
    Analyzer(Arc<dyn Analyzer>),
}

/// Calls an extension. Its panic is an error that fails a write, so that no index omits the document.
pub(super) fn guarded<T>(call: impl FnOnce() -> Result<T, PluginError>) -> Result<T, PluginError> {
    catch_unwind(AssertUnwindSafe(call))
        .unwrap_or_else(|_| Err(PluginError::Unavailable("it has panicked".to_owned())))
}

/// The extensions of the evaluator. The default has text and vector indexes.
#[derive(Clone)]
pub struct Registry {
    /// The exports of each version of each plugin.
    pub(super) natives: BTreeMap<(String, Version), HashMap<String, Native>>,
    pub(crate) index_methods: HashMap<Arc<str>, Arc<OpenIndexMethod>>,
    pub(super) runtimes: HashMap<CodeKind, Arc<dyn Runtime>>,
}

impl Default for Registry {
    fn default() -> Self {
        let text: Arc<OpenIndexMethod> = Arc::new(|options, plugins| {
            Ok(Arc::new(TextMethod::with_analyzers(options, |name| Ok(plugins.analyzer(name)?))?))
        });
        let index_methods = HashMap::from([("text".into(), text)]);
        Self { natives: BTreeMap::new(), index_methods, runtimes: HashMap::new() }
            .with_index_method("lexemes", |options| Ok(Arc::new(LexemeMethod::new(options)?)))
            .with_index_method("vector", |options| Ok(Arc::new(VectorMethod::new(options)?)))
    }
}

impl Registry {
    /// Adds a function. Fails unless the reference is new, and has the form `plugin:NAME@VERSION.FUNCTION`.
    pub fn with_function(self, reference: &str, function: Arc<dyn Function>) -> Result<Self, PluginError> {
        self.with_native(reference, Native::Function(function))
    }

    /// Adds an analyzer. Fails unless the reference is new, and has the form `plugin:NAME@VERSION.ANALYZER`.
    pub fn with_analyzer(self, reference: &str, analyzer: Arc<dyn Analyzer>) -> Result<Self, PluginError> {
        self.with_native(reference, Native::Analyzer(analyzer))
    }

    /// Adds a kind of index. An index has it if its function returns an object literal with a field of this name, as in
    /// `indexCreate('i', row => ({name: row('a')}))`. `open` receives an object with the other fields, which are the options of
    /// the index, and checks them.
    #[must_use]
    pub fn with_index_method(
        mut self,
        name: &str,
        open: impl Fn(&Datum) -> Result<Arc<dyn IndexMethod>, RowError> + Send + Sync + 'static,
    ) -> Self {
        self.index_methods.insert(name.into(), Arc::new(move |options, _| open(options)));
        self
    }

    /// Whether a kind of index has this name.
    pub fn has_index_method(&self, name: &str) -> bool {
        self.index_methods.contains_key(name)
    }

    /// Sets what runs the installed plugins with a kind of code.
    #[must_use]
    pub fn with_runtime(mut self, kind: CodeKind, runtime: Arc<dyn Runtime>) -> Self {
        self.runtimes.insert(kind, runtime);
        self
    }

    fn with_native(mut self, text: &str, native: Native) -> Result<Self, PluginError> {
        let Some(Reference { plugin, version: Some(version), export }) = Reference::parse(text) else {
            return Err(PluginError::Failed(format!(
                "`{text}` does not have the form `plugin:slug@1.2.0.make`."
            )));
        };
        match self.natives.entry((plugin.to_owned(), version)).or_default().insert(export.to_owned(), native)
        {
            Some(_) => Err(PluginError::Failed(format!("`{text}` is already registered."))),
            None => Ok(self),
        }
    }
}
