//! `photondb plugin test`: runs the examples of a manifest in a database in memory.

use std::sync::Arc;

use photondb::{Database, DatabaseOptions};
use photondb_catalog::plugins::{Example, Export, ValueType};
use photondb_client::Term;
use photondb_datum::{Datum, json};
use photondb_reql::TermType;

use super::project::Project;
use crate::command_error::CommandError;
use crate::output::{OutputArguments, counted, number};
use crate::printable::printable;
use crate::session::Session;

pub fn run(project: &Project, output: OutputArguments) -> Result<(), CommandError> {
    let database = Database::open(&DatabaseOptions::in_memory())
        .map_err(|error| CommandError::Refused(error.to_string()))?;
    let session = &mut Session::Embedded(Arc::new(database));
    project.install(session)?;
    let label = project.manifest.label();
    let mut count = 0;
    let mut failures = 0;
    for export in &project.manifest.exports {
        if export.examples.is_empty() {
            eprintln!("photondb: `{}` has no examples", export.name);
        }
        for example in &export.examples {
            count += 1;
            if let Err(problem) = check(session, &label, export, example) {
                failures += 1;
                let arguments: Vec<String> = example.arguments.iter().map(shown).collect();
                eprintln!("{}", printable(&format!("{}({}): {problem}", export.name, arguments.join(", "))));
            }
        }
    }
    let examples = counted(count, "example");
    if failures > 0 {
        return Err(CommandError::Refused(format!("{label}: {failures} of {examples} failed")));
    }
    output.report(
        &format!("{label}: {examples} passed"),
        &[("plugin", label.as_str().into()), ("passed", number(count))],
    )
}

/// Calls a function twice in one query, so that the second call finds the state that the first one has left.
fn check(session: &mut Session, label: &str, export: &Export, example: &Example) -> Result<(), String> {
    let function = Term::call(TermType::Javascript, &[format!("plugin:{label}.{}", export.name).into()], &[]);
    let arguments: Vec<Term> =
        std::iter::once(function).chain(example.arguments.iter().map(Term::from)).collect();
    let mut call = Term::call(TermType::Funcall, &arguments, &[]);
    // The example of an analyzer can leave out the ranges.
    let first_item = example.expected.as_ref().ok().and_then(|result| result.as_array()?.get(0));
    if export.result == ValueType::Words && matches!(first_item, Some(Datum::String(_))) {
        call = call.field("word");
    }
    let results = session.run(&Term::array(&[call.clone(), call]));
    let results: Vec<Datum> = match (results, &example.expected) {
        (Ok(results), _) => results.as_array().into_iter().flatten().collect(),
        (Err(error), Err(expected)) if error.to_string().contains(expected.as_str()) => return Ok(()),
        (Err(error), _) => return Err(error.to_string()),
    };
    match (&results[..], &example.expected) {
        ([first, ..], Err(expected)) => {
            Err(format!("expected the error \"{expected}\", but found {}", shown(first)))
        }
        ([first, ..], Ok(expected)) if *first != rounded(export.result, expected) => {
            Err(format!("expected {}, but found {}", shown(expected), shown(first)))
        }
        ([first, second], _) if first != second => {
            Err(format!("it is not pure: a second call returns {}", shown(second)))
        }
        _ => Ok(()),
    }
}

/// An expected result with the precision of its type.
fn rounded(kind: ValueType, expected: &Datum) -> Datum {
    let round = |item: Datum| item.as_number().map_or(item, |number| Datum::Number(f64::from(number as f32)));
    match (kind, expected) {
        (ValueType::Vector, Datum::Array(items)) => Datum::array(items.iter().map(round)),
        _ => expected.clone(),
    }
}

fn shown(value: &Datum) -> String {
    json::to_string(value).unwrap_or_else(|_| value.print_truncated())
}
