//! Converting a plan to a value that users can read as JSON.

use photondb_base::stack::descend;
use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_reql::{Determinism, TermType, print_term};

use crate::expression::{Expression, Operation, Plan, Slot};

/// Describes what the evaluator does for a term, if its documentation does not say it all.
pub type TermNotes<'a> = &'a dyn Fn(&Expression) -> Option<String>;

/// The plan of a query: its text, the stages through which rows pass, and the tree of expressions.
pub fn explain(plan: &Plan, notes: TermNotes<'_>) -> Datum {
    let mut stages = Vec::new();
    add_stages(&plan.root, notes, &mut stages);
    object([
        ("query", text(&print_term(&plan.ast, plan.ast.root()))),
        ("writes", Datum::Bool(plan.writes)),
        ("determinism", determinism(plan.root.determinism)),
        ("stages", list(stages.into_iter())),
        ("plan", expression(&plan.root)),
    ])
}

/// Adds the stages through which rows pass, by following the first arguments, innermost first.
fn add_stages(e: &Expression, notes: TermNotes<'_>, stages: &mut Vec<Datum>) {
    let Operation::Call(call) = &e.operation else { return };
    // The first argument of `do` is its function.
    let input = if call.term == TermType::Funcall { call.arguments.get(1) } else { call.arguments.first() };
    if let Some(input) = input {
        descend(usize::MAX, || add_stages(input, notes, stages));
    }
    let documentation = || call.term.info().doc.trim_end_matches('.').to_lowercase();
    let does = notes(e).unwrap_or_else(documentation);
    stages.push(object([("term", text(call.term.name())), ("does", text(&does))]));
}

fn expression(e: &Expression) -> Datum {
    descend(usize::MAX, || operation(&e.operation))
}

fn operation(operation: &Operation) -> Datum {
    match operation {
        Operation::Constant(datum) => object([("constant", datum.clone())]),
        Operation::Placeholder(n) => object([("placeholder", Datum::Number(f64::from(*n)))]),
        Operation::Variable(Slot::Parameter(n)) => object([("parameter", Datum::Number(f64::from(*n)))]),
        Operation::Variable(Slot::Capture(n)) => object([("capture", Datum::Number(f64::from(*n)))]),
        Operation::Function(template) => object([
            ("parameters", Datum::Number(template.parameters.len() as f64)),
            ("captures", Datum::Number(template.captures.len() as f64)),
            ("determinism", determinism(template.body.determinism)),
            ("body", expression(&template.body)),
        ]),
        Operation::Call(call) => {
            let mut builder = ObjectBuilder::new();
            builder.insert(Text::from("term"), text(call.term.info().name));
            if !call.arguments.is_empty() {
                builder.insert(Text::from("arguments"), list(call.arguments.iter().map(expression)));
            }
            if !call.options.is_empty() {
                let mut options = ObjectBuilder::new();
                for (name, option) in &call.options {
                    options.insert(name.clone(), expression(option));
                }
                builder.insert(Text::from("options"), Datum::Object(options.build()));
            }
            Datum::Object(builder.build())
        }
        Operation::StrayLiteral(_) => object([("term", text(TermType::Literal.name()))]),
    }
}

/// Describes the determinism of a function.
fn determinism(determinism: Determinism) -> Datum {
    text(if determinism == Determinism::ALWAYS {
        "always the same"
    } else if determinism.allows_atomic_write() {
        "the same within one query"
    } else if determinism.allows_folding() {
        "the same on one server"
    } else {
        "depends on the data"
    })
}

fn object<const N: usize>(fields: [(&str, Datum); N]) -> Datum {
    let mut builder = ObjectBuilder::new();
    for (name, value) in fields {
        builder.insert(Text::from(name), value);
    }
    Datum::Object(builder.build())
}

fn list(items: impl Iterator<Item = Datum>) -> Datum {
    Datum::Array(items.collect())
}

fn text(text: &str) -> Datum {
    Datum::String(Text::from(text))
}
