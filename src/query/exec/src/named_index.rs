//! Functions of indexes that name their kind: they return an object literal with a field of that name.
//! The field is what is indexed. The other fields are options of the index.
//!
//! `r.object` with constant names is a literal, too, because functions are printed with it.

use std::sync::Arc;

use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_plan::{Call, Expression, FunctionTemplate, Operation, lower_function};
use photondb_reql::{Ast, Node, TermType};
use photondb_table::{IndexFunction, RowError};

use crate::environment::Environment;
use crate::function::Function;
use crate::stored_function::LoadedIndexFunction;

/// The names of the fields in the object literal that a function returns. Empty for other functions.
pub(crate) fn fields(function: &Ast) -> Vec<Text> {
    let [_, body] = *function.args(function.root()) else { return Vec::new() };
    match function.node(body) {
        Node::Term { term: TermType::MakeObj, optargs, .. } => {
            optargs.iter().map(|(name, _)| name.clone()).collect()
        }
        Node::Term { term: TermType::Object, args, .. } => {
            let names = args.iter().step_by(2).map(|name| function.constant(*name));
            names.map_while(|name| name?.as_str().map(Text::from)).collect()
        }
        Node::Constant(Datum::Object(object)) => object.keys().collect(),
        _ => Vec::new(),
    }
}

/// The fields of an object literal with their names.
fn literal_fields(object: &Call) -> Vec<(Text, &Expression)> {
    fn pair(pair: &[Expression]) -> Option<(Text, &Expression)> {
        match pair {
            [Expression { operation: Operation::Constant(Datum::String(name)), .. }, value] => {
                Some((name.clone(), value))
            }
            _ => None,
        }
    }
    match object.term {
        TermType::MakeObj => object.options.iter().map(|(name, value)| (name.clone(), value)).collect(),
        TermType::Object => object.arguments.chunks(2).filter_map(pair).collect(),
        _ => Vec::new(),
    }
}

/// Loads the function of an index of the kind `name`. Returns the options of the index, too.
pub(crate) fn load(
    name: &str,
    function: Ast,
    env: &Arc<Environment>,
) -> Result<(Arc<dyn IndexFunction>, Datum), RowError> {
    let template = lower_function(Arc::new(function)).map_err(|error| RowError::new(error.message))?;
    let (mut indexed, mut options) = (None, ObjectBuilder::new());
    if let Operation::Call(object) = &template.body.operation {
        for (field, value) in literal_fields(object) {
            match &value.operation {
                _ if field.as_str() == name => indexed = Some(value),
                Operation::Constant(datum) => {
                    options.insert(field.clone(), datum.clone());
                }
                _ => {
                    let message = format!("The option `{field}` of a {name} index must be a constant.");
                    return Err(RowError::new(message));
                }
            }
        }
    }
    let unused = || RowError::new(format!("The field `{name}` of the index function must use the document."));
    let indexed = indexed.filter(|value| !matches!(value.operation, Operation::Constant(_)));
    let value = indexed.ok_or_else(unused)?;
    let part = |body: &Expression| {
        let template = FunctionTemplate {
            ast: Arc::clone(&template.ast),
            site: body.site,
            parameters: template.parameters.clone(),
            captures: Vec::new(),
            body: body.clone(),
            place: None,
            accumulator_fields: Vec::new(),
        };
        LoadedIndexFunction::new(Arc::clone(env), Function::standalone(Arc::new(template)))
    };
    let function: Arc<dyn IndexFunction> = match &value.operation {
        Operation::Call(array) if array.term == TermType::MakeArray && !array.spliced => {
            Arc::new(ArrayFunction(array.arguments.iter().map(part).collect()))
        }
        _ => Arc::new(ValueFunction(part(value))),
    };
    Ok((function, Datum::Object(options.build())))
}

fn has_same_value(function: &LoadedIndexFunction, old: &Datum, new: &Datum) -> bool {
    function.agree(old, new) || function.value(old).is_ok_and(|old| function.value(new) == Ok(old))
}

/// Returns a single value.
struct ValueFunction(LoadedIndexFunction);

impl IndexFunction for ValueFunction {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        self.0.value(document)
    }

    fn calls_plugin(&self) -> bool {
        self.0.calls_plugin()
    }

    fn may_read(&self, field: &str) -> bool {
        self.0.may_read(field)
    }

    /// Computing the entries of these kinds takes much longer than comparing the values.
    fn agree(&self, old: &Datum, new: &Datum) -> bool {
        has_same_value(&self.0, old, new)
    }
}

/// Returns an array literal. Elements that a document lacks are null, so that the others are indexed
/// nevertheless.
struct ArrayFunction(Vec<LoadedIndexFunction>);

impl IndexFunction for ArrayFunction {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        let parts = self.0.iter().map(|part| Ok(part.value(document)?.unwrap_or(Datum::Null)));
        Ok(Some(Datum::array(parts.collect::<Result<Vec<_>, RowError>>()?)))
    }

    fn calls_plugin(&self) -> bool {
        self.0.iter().any(IndexFunction::calls_plugin)
    }

    fn may_read(&self, field: &str) -> bool {
        self.0.iter().any(|part| part.may_read(field))
    }

    fn agree(&self, old: &Datum, new: &Datum) -> bool {
        self.0.iter().all(|part| has_same_value(part, old, new))
    }
}
