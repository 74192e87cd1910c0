//! The functions of plugins as values of a query or a stored function.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::RwLock;
use photondb_catalog::plugins::PluginList;
use photondb_datum::{Datum, Text};
use photondb_plan::Determinism;
use photondb_reql::{TermId, TermType};
use smallvec::SmallVec;

use super::host::{Body, Callee};
use super::loaded::{Caller, InstancePool};
use super::registry::{Native, guarded};
use super::{PluginError, Plugins, values};
use crate::encoding::Encoder;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::function::{Function, NativeFunction, plural};
use crate::restricted::allow_list::refused;
use crate::value::text;

/// The plugins as one evaluation sees them. Versions that are installed after its first call do not affect it.
pub(crate) struct PluginScope {
    plugins: Arc<Plugins>,
    installed: PluginList,
    /// Indexes, hooks and changefeeds evaluate a document again later, and rely on getting the same result.
    shares_instances: bool,
    /// The function of each term. The terms can be those of several trees.
    terms: RwLock<BTreeMap<TermId, (Text, Arc<Function>)>>,
    functions: RwLock<BTreeMap<Text, Arc<PluginFunction>>>,
}

impl PluginScope {
    fn get(env: &Environment) -> Result<&Self> {
        let plugins = env.plugins()?;
        Ok(env.plugin_scope.get_or_init(|| {
            Box::new(Self {
                plugins: Arc::clone(plugins),
                installed: plugins.installed(),
                shares_instances: env.is_query() && !env.ast.has(TermType::Changes),
                terms: RwLock::default(),
                functions: RwLock::default(),
            })
        }))
    }

    fn find(&self, reference: &Text) -> Result<Arc<PluginFunction>> {
        if let Some(function) = self.functions.read().get(reference) {
            return Ok(Arc::clone(function));
        }
        // The environment of an index outlives the installation of a plugin that it has missed.
        let callee = self.plugins.find(&self.installed, reference);
        let callee = match callee {
            Err(_) if !self.shares_instances => self.plugins.find(&self.plugins.installed(), reference)?,
            other => other?,
        };
        let function =
            Arc::new(PluginFunction { callee, pool: self.shares_instances.then(InstancePool::default) });
        Ok(Arc::clone(self.functions.write().entry(reference.clone()).or_insert(function)))
    }
}

/// The function that a term names.
pub(crate) fn function(env: &Environment, reference: &Text, site: TermId) -> Result<Arc<Function>> {
    let scope = PluginScope::get(env)?;
    if let Some((_, function)) = scope.terms.read().get(&site).filter(|(known, _)| known == reference) {
        return Ok(Arc::clone(function));
    }
    let function = Arc::new(Function::native(scope.find(reference)?, site));
    scope.terms.write().insert(site, (reference.clone(), Arc::clone(&function)));
    Ok(function)
}

/// Fails unless restricted users may call a function. The error does not reveal whether it exists.
pub(crate) fn check_public(env: &Environment, reference: &Text) -> Result<()> {
    match PluginScope::get(env)?.find(reference) {
        Ok(function) if function.callee.is_public() => Ok(()),
        _ => Err(refused("A function of a plugin that is not marked `public`")),
    }
}

struct PluginFunction {
    callee: Callee,
    pool: Option<InstancePool>,
}

impl PluginFunction {
    fn check_count(&self, expected: usize, arguments: &[Datum]) -> Result<()> {
        if arguments.len() == expected {
            return Ok(());
        }
        let expected = plural(expected, "argument");
        Err(EvalError::logic(format!(
            "`{}` expects {expected} but found {}.",
            self.callee.pinned,
            arguments.len()
        )))
    }
}

impl NativeFunction for PluginFunction {
    fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        let caller = Caller { query: env.is_query().then_some(env), pool: self.pool.as_ref() };
        let failed = |error: PluginError| match env.check_cancelled() {
            Ok(()) => error.within(&self.callee.pinned).into(),
            Err(cancelled) => cancelled.into_abort(),
        };
        let result = match &self.callee.body {
            Body::Native(Native::Function(function)) => {
                guarded(|| function.call(arguments)).and_then(values::check).map_err(failed)?
            }
            Body::Installed(loaded, export) if !self.callee.is_analyzer() => {
                let parameters = &loaded.plugin.manifest.exports[*export].parameters;
                self.check_count(parameters.len(), arguments)?;
                let mut encoded = SmallVec::<[Datum; 4]>::new();
                for (kind, argument) in parameters.iter().zip(arguments) {
                    encoded.push(values::encode(*kind, argument)?);
                }
                loaded.call(*export, &encoded, caller).map_err(failed)?
            }
            _ => {
                self.check_count(1, arguments)?;
                let words = self.callee.analyze(&text(&arguments[0])?, caller).map_err(failed)?;
                env.check_array_size(words.len())?;
                Datum::array(words.into_iter().map(values::describe))
            }
        };
        env.memory.charge_new(result).map_err(EvalError::into_abort)
    }

    fn determinism(&self) -> Determinism {
        Determinism::ALWAYS
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.obstacle(TermType::Javascript.info().method)
    }
}
