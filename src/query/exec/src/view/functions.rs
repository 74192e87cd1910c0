//! Making separate functions from parts of a view's query.

use std::sync::Arc;

use photondb_base::stack::descend;
use photondb_datum::Datum;
use photondb_plan::lower_function;
use photondb_reql::{Args, Ast, Effect, Node, Optargs, ReqlError, TermId, TermType};

use super::{Parsed, term_name};
use crate::function::Function;

/// The parameters of the functions. `r.row` does not refer to negative ones.
const PARAMETERS: [f64; 2] = [-1001.0, -1002.0];

/// Returns a node of the new function that takes the place of a node of the query, or `None` to copy that.
pub(super) type Replace<'r> = dyn FnMut(&mut FunctionBuilder<'_>, TermId) -> Parsed<Option<TermId>> + 'r;

/// Builds a function of two arguments: a value, and an array of results that were computed in advance.
pub(super) struct FunctionBuilder<'a> {
    query: &'a Ast,
    ast: Ast,
}

impl<'a> FunctionBuilder<'a> {
    pub(super) fn new(query: &'a Ast) -> Self {
        Self { query, ast: Ast::new() }
    }

    /// The first argument.
    pub(super) fn value(&mut self) -> TermId {
        self.parameter(0)
    }

    /// An element of the second argument.
    pub(super) fn result(&mut self, position: usize) -> TermId {
        let results = self.parameter(1);
        self.element(results, position)
    }

    pub(super) fn element(&mut self, array: TermId, position: usize) -> TermId {
        let position = self.ast.add_constant(Datum::Number(position as f64));
        self.term(TermType::Nth, [array, position])
    }

    pub(super) fn term(&mut self, term: TermType, args: impl IntoIterator<Item = TermId>) -> TermId {
        self.ast.add_term(term, args.into_iter().collect(), Optargs::new())
    }

    /// Copies a part of the query.
    pub(super) fn copy(&mut self, id: TermId, replace: &mut Replace<'_>) -> Parsed<TermId> {
        let query = self.query;
        if let Some(replacement) = descend(query.len(), || replace(self, id))? {
            return Ok(replacement);
        }
        match query.node(id) {
            Node::Constant(datum) => Ok(self.ast.add_constant(datum.clone())),
            Node::Term { term, args, optargs } => descend(query.len(), || {
                let args = args.iter().map(|arg| self.copy(*arg, replace)).collect::<Parsed<Args>>()?;
                let options =
                    optargs.iter().map(|(name, value)| Ok((name.clone(), self.copy(*value, replace)?)));
                let options = options.collect::<Parsed<Optargs>>()?;
                Ok(self.ast.add_term(*term, args, options))
            }),
        }
    }

    /// Completes the function. Fails with the message `unbound` if it uses variables of the query around it.
    pub(super) fn finish(mut self, body: TermId, unbound: &str) -> Parsed<Function> {
        let parameters = self.ast.add_constant(Datum::array(PARAMETERS.map(Datum::Number)));
        let root = self.term(TermType::Func, [parameters, body]);
        self.ast.set_root(root);
        standalone(self.ast, unbound)
    }

    fn parameter(&mut self, position: usize) -> TermId {
        let name = self.ast.add_constant(Datum::Number(PARAMETERS[position]));
        self.term(TermType::Var, [name])
    }
}

/// The message for a part of a query that is evaluated by itself, but uses variables from outside.
pub(super) const UNBOUND: &str = "The arguments of an aggregate can't use variables from outside.";

/// The function for an argument that selects a value of a row: the name of a field, or a function.
pub(super) fn selector(query: &Ast, id: TermId) -> Parsed<Function> {
    match (query.constant(id).and_then(Datum::as_text), query.parameters(id)) {
        (Some(name), _) => Ok(Function::field(name.clone(), id)),
        (_, Some(parameters)) if parameters.len() <= 1 => standalone(query.extract(id), UNBOUND),
        _ => Err(ReqlError::logic(
            "Groups, aggregates and joins need the name of a field, or a function of the row.",
        )),
    }
}

/// Lowers a function whose result must depend on nothing but its arguments.
fn standalone(function: Ast, unbound: &str) -> Parsed<Function> {
    for (id, term) in function.terms() {
        if matches!(term, TermType::Table | TermType::Db) {
            return Err(ReqlError::logic(
                "Other tables can only be read by `eqJoin`, or by `get` and `getAll` in the functions of `merge`, `map`, \
                 `concatMap` and `filter`, before any `group` or aggregate.",
            ));
        }
        if function.plugin_call(id).is_some() {
            return Err(ReqlError::logic("A view cannot call plugins."));
        }
        if !function.own_determinism(id).allows_sharing() || term.info().effect != Effect::Read {
            return Err(ReqlError::logic(format!("`{}` is not deterministic.", term_name(term))));
        }
    }
    if !function.free_variables(function.root()).is_empty() {
        return Err(ReqlError::logic(unbound));
    }
    Ok(Function::standalone(lower_function(Arc::new(function))?))
}
