//! Functions that are evaluated for tables: index functions and write hooks, which are stored, and functions
//! of queries from other servers. The binary format of the first two is RethinkDB's, so that dumps can be
//! exchanged.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{Cancel, Clock, IndexKind, SystemRandom};
use photondb_catalog::RuleField;
use photondb_datum::{Datum, FieldLookup, ObjectBuilder, Text};
use photondb_plan::{FunctionTemplate, lower_function};
use photondb_reql::index_function::{
    IndexFunction as StoredIndexFunction, IndexFunctionError, decode_write_hook, encode_write_hook,
};
use photondb_reql::text::{TextLimits, TextQuery};
use photondb_reql::{Args, Ast, ErrorKind, Node, Optargs, ReqlError, TermId, TermType};
use photondb_table::{
    ByteFormError, ByteReader, CheckFunction, ConflictFunction, DefaultFunction, Evaluator, IndexDefinition,
    IndexFunction, IndexMethod, NamedInput, Omission, Program, ProgramError, RowError, ViewProgram,
    WriteFunction, WriteHook, WriteHookContext, no_index_kind,
};

use crate::compatibility;
use crate::declarations::{LoadedCheck, LoadedDefault};
use crate::encoding;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::function::Function;
use crate::named_index;
use crate::plugin::Plugins;
use crate::row_expression::Fallback;
use crate::rules::HiddenIndexFunction;
use crate::terms::geometry;
use crate::terms::write::{decode_conflict_function, decode_write_function};
use crate::view::ViewQuery;

/// Converts a closure to a separate tree. Captured variables become constants.
pub(crate) fn standalone(template: &FunctionTemplate, captures: &[Datum]) -> Ast {
    let mut copy = Copy { source: &template.ast, template, captures, target: Ast::new() };
    let root = copy.node(template.site);
    copy.target.set_root(root);
    copy.target
}

struct Copy<'a> {
    source: &'a Ast,
    template: &'a FunctionTemplate,
    captures: &'a [Datum],
    target: Ast,
}

impl Copy<'_> {
    fn node(&mut self, id: TermId) -> TermId {
        match self.source.node(id) {
            Node::Constant(datum) => self.target.add_constant(datum.clone()),
            Node::Term { term: TermType::Var, .. } if self.captured(id).is_some() => {
                let value = self.captured(id).unwrap_or(Datum::Null);
                self.target.add_constant(value)
            }
            Node::Term { term, args, optargs } => {
                let args: Args = args.iter().map(|arg| self.node(*arg)).collect();
                let optargs: Optargs =
                    optargs.iter().map(|(name, value)| (name.clone(), self.node(*value))).collect();
                self.target.add_term(*term, args, optargs)
            }
        }
    }

    fn captured(&self, id: TermId) -> Option<Datum> {
        let number = self.source.variable(id)?.0;
        let position = self.template.captures.iter().position(|capture| capture.name == number)?;
        self.captures.get(position).cloned()
    }
}

/// Loads the function of an index.
pub(crate) fn load(stored: &[u8]) -> std::result::Result<Function, RowError> {
    let decoded = StoredIndexFunction::decode(stored).map_err(|error| RowError::new(error.to_string()))?;
    lowered(decoded.function)
}

fn lowered(function: Ast) -> std::result::Result<Function, RowError> {
    let template = lower_function(Arc::new(function)).map_err(|error| RowError::new(error.message))?;
    Ok(Function::standalone(template))
}

/// The function of a write hook, in the binary form that `getWriteHook` returns. Dumps of earlier
/// versions contain it as an index function.
pub(crate) fn read_hook(blob: &[u8]) -> std::result::Result<Ast, IndexFunctionError> {
    match decode_write_hook(blob) {
        Err(IndexFunctionError::HookPrefix) => match StoredIndexFunction::decode(blob) {
            Ok(decoded) => Ok(decoded.function),
            Err(IndexFunctionError::Prefix) => Err(IndexFunctionError::HookPrefix),
            Err(error) => Err(error),
        },
        read => read,
    }
}

/// Whether a function may name time zones. Write hooks may, and indexes may not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZoneNames {
    /// They stand for their offsets.
    Accepted,
    /// They are an error, as in RethinkDB.
    Refused,
}

/// Evaluates stored functions for tables, and has the kinds of indexes that need the evaluator. Has
/// no access to tables, which prevents circular references.
#[derive(Clone)]
pub struct StoredFunctions {
    clock: Arc<dyn Clock>,
    plugins: Arc<Plugins>,
}

impl StoredFunctions {
    /// An evaluator without plugins that uses this clock for `r.now`.
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self::with_plugins(clock, Arc::default())
    }

    /// An evaluator with plugins, and with the kinds of indexes of their registry.
    pub fn with_plugins(clock: Arc<dyn Clock>, plugins: Arc<Plugins>) -> Self {
        Self { clock, plugins }
    }

    /// Adds a kind of index to an evaluator without plugins. See [`Registry::with_index_method`](crate::plugin::Registry::with_index_method).
    #[must_use]
    pub fn with_index_method(
        self,
        name: &str,
        open: impl Fn(&Datum) -> std::result::Result<Arc<dyn IndexMethod>, RowError> + Send + Sync + 'static,
    ) -> Self {
        let registry = self.plugins.registry.clone().with_index_method(name, open);
        Self::with_plugins(self.clock, Arc::new(Plugins::new(registry)))
    }

    /// Calls the function of an index or a write hook without a table, to see what it does.
    pub fn try_function(
        &self,
        function: &Ast,
        arguments: &[Datum],
        zones: ZoneNames,
    ) -> std::result::Result<Datum, ReqlError> {
        let env = match zones {
            ZoneNames::Accepted => self.environment(),
            ZoneNames::Refused => self.index_environment(),
        };
        let function = Function::standalone(lower_function(Arc::new(function.clone()))?);
        function.datum(&env, arguments).map_err(|error| error.without_location())
    }

    fn environment(&self) -> Arc<Environment> {
        Arc::new(Environment::detached(Arc::clone(&self.clock)).with_plugins(&self.plugins))
    }

    fn index_environment(&self) -> Arc<Environment> {
        let mut env = Environment::detached(Arc::clone(&self.clock)).with_plugins(&self.plugins);
        Arc::make_mut(&mut env.options).is_for_index = true;
        Arc::new(env)
    }

    /// Decodes the function of an index. If a plugin is missing, this fails, and the index becomes outdated. A unique index
    /// refuses writes instead, because it could not be built again after duplicates.
    fn decode(&self, stored: &[u8]) -> std::result::Result<Ast, RowError> {
        let decoded =
            StoredIndexFunction::decode(stored).map_err(|error| RowError::new(error.to_string()))?;
        if !decoded.kind.is_unique() {
            self.plugins.check(&decoded.function)?;
        }
        Ok(decoded.function)
    }
}

impl Evaluator for StoredFunctions {
    fn index_function(&self, stored: &[u8]) -> std::result::Result<Arc<dyn IndexFunction>, RowError> {
        if let Some(field) = RuleField::of_index_function(stored) {
            return Ok(Arc::new(HiddenIndexFunction(field)));
        }
        Ok(Arc::new(LoadedIndexFunction::new(self.index_environment(), lowered(self.decode(stored)?)?)))
    }

    fn has_index_changed(&self, stored: &[u8]) -> bool {
        StoredIndexFunction::decode(stored).is_ok_and(|index| compatibility::has_changed(&index.function))
    }

    fn has_view_changed(&self, query: &str) -> bool {
        TextQuery::parse_within(query, TextLimits::default())
            .is_ok_and(|query| compatibility::has_changed(&query.ast))
    }

    fn named_inputs(&self, text: &str) -> Vec<NamedInput> {
        let Ok(TextQuery { ast, .. }) = TextQuery::parse(text) else { return Vec::new() };
        let input_of = |(id, _)| {
            let (table, index) = match ast.named_index(id) {
                Some((table, index)) => (table, Some(index)),
                None => (ast.named_table(id)?, None),
            };
            Some(NamedInput { database: table.database, table: table.name, index })
        };
        ast.terms().filter_map(input_of).collect()
    }

    fn has_index_kind(&self, kind: &IndexKind) -> bool {
        match kind {
            IndexKind::Ordered { .. } | IndexKind::Geo { .. } => true,
            IndexKind::Named(name) => self.plugins.registry.index_methods.contains_key(name),
        }
    }

    fn index_definition(
        &self,
        kind: &IndexKind,
        stored: &[u8],
    ) -> std::result::Result<IndexDefinition, RowError> {
        match kind {
            IndexKind::Ordered { .. } => Err(no_index_kind(kind)),
            IndexKind::Geo { multi } => {
                let method = Arc::new(geometry::GeoMethod { multi: *multi });
                Ok(IndexDefinition { function: self.index_function(stored)?, method })
            }
            IndexKind::Named(name) => {
                let open =
                    self.plugins.registry.index_methods.get(name).ok_or_else(|| no_index_kind(kind))?;
                let (function, options) =
                    named_index::load(name, self.decode(stored)?, &self.index_environment())?;
                Ok(IndexDefinition { function, method: open(&options, &self.plugins)? })
            }
        }
    }

    fn write_hook(&self, stored: &[u8]) -> std::result::Result<Arc<dyn WriteHook>, RowError> {
        let function = read_hook(stored).map_err(|error| RowError::new(error.to_string()))?;
        Ok(Arc::new(LoadedWriteHook { evaluator: self.clone(), function: lowered(function)? }))
    }

    fn check_function(&self, text: &str) -> std::result::Result<Arc<dyn CheckFunction>, RowError> {
        Ok(Arc::new(LoadedCheck::parse(text).map_err(RowError::new)?))
    }

    fn default_function(&self, text: &str) -> std::result::Result<Arc<dyn DefaultFunction>, RowError> {
        Ok(Arc::new(LoadedDefault::parse(text, Arc::new(SystemRandom::default())).map_err(RowError::new)?))
    }

    fn view(&self, query: &str) -> std::result::Result<Arc<dyn ViewProgram>, RowError> {
        let query = ViewQuery::parse(query).map_err(|error| RowError::new(error.message))?;
        Ok(query.into_program(Arc::clone(&self.clock)))
    }

    fn program(&self, encoded: Bytes) -> std::result::Result<Arc<dyn Program>, RowError> {
        encoding::decode_program(ByteReader::new(encoded, self)).map_err(refused)
    }

    fn write_function(&self, encoded: Bytes) -> std::result::Result<Arc<dyn WriteFunction>, RowError> {
        decode_write_function(encoded, self).map_err(refused)
    }

    fn conflict_function(&self, encoded: Bytes) -> std::result::Result<Arc<dyn ConflictFunction>, RowError> {
        decode_conflict_function(encoded, self).map_err(refused)
    }

    fn encode_error(&self, error: &ProgramError) -> Vec<u8> {
        encoding::encode_error(error)
    }

    fn decode_error(&self, encoded: Bytes) -> ProgramError {
        encoding::decode_error(ByteReader::new(encoded, self))
    }
}

fn refused(error: ByteFormError) -> RowError {
    match error {
        ByteFormError::Function(error) => error,
        other => RowError::new(other.to_string()),
    }
}

pub(crate) struct LoadedIndexFunction {
    env: Arc<Environment>,
    function: Function,
}

impl LoadedIndexFunction {
    pub(crate) fn new(env: Arc<Environment>, function: Function) -> Self {
        Self { env, function }
    }
}

impl IndexFunction for LoadedIndexFunction {
    fn value(&self, document: &Datum) -> std::result::Result<Option<Datum>, RowError> {
        // Documents for which the function fails are not in the index.
        match self.function.answer(&self.env, &[document.view()]) {
            Ok(value) if !value.is_tree() => Ok(Some(value.to_datum_sharing(document.storage()))),
            Err(Fallback::Absent) => Ok(None),
            _ => match self.function.datum(&self.env, std::slice::from_ref(document)) {
                Err(error) if error.is_abort() => Err(RowError::new(error.message())),
                result => Ok(result.ok()),
            },
        }
    }

    fn position_of_field(&self, field: &str) -> Option<usize> {
        let (template, _) = self.function.as_closure()?;
        let photondb_plan::Operation::Call(array) = &template.body.operation else { return None };
        let is_field =
            |item| crate::sequence::field_of_parameter(item).is_some_and(|name| name.as_str() == field);
        let is_array = array.term == photondb_reql::TermType::MakeArray && !array.spliced;
        if is_array { array.arguments.iter().position(is_field) } else { None }
    }

    fn type_error(&self, document: &Datum) -> Option<RowError> {
        if matches!(self.function.answer(&self.env, &[document.view()]), Err(Fallback::Absent)) {
            return None;
        }
        let error = self.function.datum(&self.env, std::slice::from_ref(document)).err()?;
        let error = error.without_location();
        (error.kind == photondb_reql::ErrorKind::QueryLogic).then(|| RowError::new(error.message))
    }

    fn omission(&self, document: &Datum) -> Option<Omission> {
        let error = self.function.datum(&self.env, std::slice::from_ref(document)).err()?;
        Some(match error.kind() {
            _ if error.is_absent() || error.is_empty() => Omission::Missing,
            ErrorKind::User => Omission::Raised(error.message().to_owned()),
            _ => Omission::Failed(error.message().to_owned()),
        })
    }

    fn field(&self) -> Option<&FieldLookup> {
        self.function.only_field(&self.env)
    }

    fn may_read(&self, field: &str) -> bool {
        if let Some(only) = self.field() {
            return *only.name() == *field;
        }
        let Some((template, _)) = self.function.as_closure() else { return true };
        let ast = &template.ast;
        let is_document = |(id, term): &(TermId, TermType)| {
            *term == TermType::ImplicitVar
                || ast.variable(*id).is_some_and(|variable| template.parameters.contains(&variable))
        };
        let takes_other_field = |(id, _): (TermId, TermType)| {
            ast.parent(id).is_some_and(|parent| match (ast.term_type(parent), ast.args(parent)) {
                (TermType::Bracket | TermType::GetField | TermType::HasFields, [_, name]) => {
                    ast.constant(*name).and_then(Datum::as_str).is_some_and(|name| name != field)
                }
                _ => false,
            })
        };
        !ast.terms().filter(is_document).all(takes_other_field)
    }

    fn calls_plugin(&self) -> bool {
        self.function
            .as_closure()
            .is_some_and(|(template, _)| template.ast.plugin_references().next().is_some())
    }

    fn agree(&self, old: &Datum, new: &Datum) -> bool {
        let (old, new) = ([old.view()], [new.view()]);
        match (self.function.answer(&self.env, &old), self.function.answer(&self.env, &new)) {
            (Ok(old), Ok(new)) => old.is_identical(new),
            (Err(Fallback::Absent), Err(Fallback::Absent)) => true,
            _ => false,
        }
    }
}

struct LoadedWriteHook {
    evaluator: StoredFunctions,
    function: Function,
}

impl WriteHook for LoadedWriteHook {
    fn apply(
        &self,
        context: &WriteHookContext<'_>,
        old: &Datum,
        new: &Datum,
    ) -> std::result::Result<Datum, RowError> {
        // Each call needs its own environment, because `r.now` is constant within one.
        let mut env = self.evaluator.environment();
        // The time limit of the writer includes the hook.
        if let Some(env) = Arc::get_mut(&mut env) {
            env.cancel = Cancel::following_current();
        }
        let mut builder = ObjectBuilder::new();
        builder.insert(Text::from("primary_key"), context.primary_key.clone());
        builder.insert(Text::from("timestamp"), context.timestamp.clone());
        let context = Datum::Object(builder.build());
        self.function
            .datum(&env, &[context, old.clone(), new.clone()])
            .map_err(|error| RowError::new(error.message()))
    }
}

/// The stored form of an index function.
pub(crate) fn blob(index: &StoredIndexFunction) -> Result<Bytes> {
    index.encode().map(Bytes::from).map_err(|error| EvalError::logic(error.to_string()))
}

/// The stored form of a write hook.
pub(crate) fn hook_blob(function: &Ast) -> Result<Bytes> {
    encode_write_hook(function).map(Bytes::from).map_err(|error| EvalError::logic(error.to_string()))
}

#[cfg(test)]
mod tests {
    use photondb_base::ManualClock;
    use photondb_reql::print_write_hook;
    use photondb_table::Verb;

    use super::*;

    /// The result of `getWriteHook` in RethinkDB 2.4.4 after `setWriteHook((context, old, new) =>
    /// new.merge({by: context('primary_key')}))`.
    const OF_RETHINKDB: &[u8] = b"$reql_write_hook_function$\0\0\0\0\0\0\x03\
        \x03\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x5e\0\0\0\
        [35,[[10,[[1,5,12]],11],[3,{\"by\":[170,[[10,[[1,3,16]],15],[1,\"primary_key\",17]],14]},13]],10]\0\x0a\0\0\0";

    #[test]
    fn hooks_are_read_in_both_formats() {
        let function = read_hook(OF_RETHINKDB).expect("a hook");
        let printed = "setWriteHook(function(var3, var4, var5) { return var5.merge({\"by\": var3(\"primary_key\")}); })";
        assert_eq!(print_write_hook(&function, function.root()), printed);
        let written = hook_blob(&function).expect("a blob");
        assert_eq!(read_hook(&written), Ok(function.clone()));
        let index = StoredIndexFunction { function: function.clone(), kind: IndexKind::PLAIN };
        assert_eq!(read_hook(&blob(&index).expect("a blob")), Ok(function));
        assert_eq!(read_hook(b"anything"), Err(IndexFunctionError::HookPrefix));

        let clock: Arc<dyn Clock> = Arc::new(ManualClock::default());
        let hook = StoredFunctions::new(clock).write_hook(&written).expect("loads");
        let context =
            WriteHookContext { primary_key: &Datum::from(7), timestamp: &Datum::Null, verb: Verb::Insert };
        let row = hook.apply(&context, &Datum::Null, &Datum::object([("id", Datum::from(7))]));
        let expected = Datum::object([("by", Datum::from(7)), ("id", Datum::from(7))]);
        assert_eq!(row, Ok(expected));
    }
}
