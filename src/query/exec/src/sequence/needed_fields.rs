//! The fields of documents that stages need, so that the entries of an index can take the place of the documents.

use photondb_datum::{Datum, Text};
use photondb_plan::{Expression, Operation, Slot};
use photondb_reql::TermType as T;

use crate::function::{Definition, Function};
use crate::path::Path;
use crate::planner::{Projection, Reshaping};
use crate::row_expression::reads;
use crate::sequence::{Stage, Terminal};

/// Deeper functions are assumed to need everything.
const DEPTH_MAX: u32 = 32;

/// Returns whether a field is available.
type Has<'h> = &'h dyn Fn(&Text) -> bool;

/// See [`Program::needs_only`](photondb_table::Program::needs_only).
pub(crate) fn needs_only(stages: &[Stage], terminal: Option<&Terminal>, has: Has<'_>) -> bool {
    // The stages before the one that replaces the document.
    let whole =
        stages.iter().take_while(|stage| matches!(stage, Stage::Filter { .. } | Stage::Group(_))).count();
    let is_replaced = match (stages.get(whole), terminal) {
        (Some(Stage::Map(function) | Stage::ConcatMap(function)), _) => function_needs_only(function, has),
        (Some(Stage::Apply(transform)), _) => match transform.reshaping() {
            Reshaping::Field(name) => has(name),
            Reshaping::Project(Projection::Pluck(path)) => path_needs_only(&path, has),
            _ => false,
        },
        (None, Some(Terminal::Count)) => true,
        (
            None,
            Some(
                Terminal::Sum(Some(by))
                | Terminal::Average(Some(by))
                | Terminal::Decimals { by: Some(by), .. },
            ),
        ) => function_needs_only(by, has),
        _ => false,
    };
    is_replaced
        && stages[..whole].iter().all(|stage| match stage {
            Stage::Filter { predicate, .. } => function_needs_only(predicate, has),
            Stage::Group(group) => group.functions.iter().all(|function| function_needs_only(function, has)),
            _ => false,
        })
}

/// The name of the field that an expression takes from the first parameter.
pub(crate) fn field_of_parameter(expression: &Expression) -> Option<&Text> {
    let Operation::Call(call) = &expression.operation else { return None };
    let (T::Bracket | T::GetField, [row, name]) = (call.term, &call.arguments[..]) else { return None };
    match (&row.operation, &name.operation) {
        (Operation::Variable(Slot::Parameter(0)), Operation::Constant(Datum::String(name))) => Some(name),
        _ => None,
    }
}

fn function_needs_only(function: &Function, has: Has<'_>) -> bool {
    match function.definition() {
        Definition::Field(name) => has(name),
        Definition::Pattern(Datum::Object(pattern)) => pattern.iter().all(|(name, _)| has(&name)),
        Definition::Closure(template, _) => expression_needs_only(&template.body, has),
        _ => false,
    }
}

fn expression_needs_only(expression: &Expression, has: Has<'_>) -> bool {
    if let Some(name) = field_of_parameter(expression) {
        return has(name);
    }
    match &expression.operation {
        Operation::Call(call) if call.depth <= DEPTH_MAX => {
            let mut parts = call.arguments.iter().chain(call.options.iter().map(|(_, option)| option));
            parts.all(|part| expression_needs_only(part, has))
        }
        _ => !reads(expression, Slot::Parameter(0)),
    }
}

fn path_needs_only(path: &Path, has: Has<'_>) -> bool {
    match path {
        Path::Field(field) => has(field.name()),
        Path::All(paths) => paths.iter().all(|path| path_needs_only(path, has)),
        Path::Below(_) => false,
    }
}
