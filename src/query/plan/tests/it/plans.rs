//! Compares the plans of queries with golden files.
//!
//! `PHOTONDB_BLESS=1 cargo test -p photondb-plan` updates the files.

use std::path::Path;
use std::sync::Arc;

use photondb_datum::{Datum, json};
use photondb_plan::{Expression, Operation, explain, lower};
use photondb_reql::text::TextQuery;
use photondb_reql::{Ast, Frame, ReqlError, TermType, decode_term, print_term};

fn parse(query: &str) -> Ast {
    TextQuery::parse(query).unwrap_or_else(|error| panic!("{}", error.render(query))).ast
}

/// Checks the plan of a query.
fn check(name: &str, query: &str) {
    let ast = parse(query);
    let text = print_term(&ast, ast.root());
    let plan = lower(Arc::new(ast)).unwrap_or_else(|error| panic!("{name}: {}", error.message));
    let mut found = format!("{text}\n\n{}\n", explain(&plan, &|_| None).print());
    found = found.replace('\t', "  ");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(format!("{name}.txt"));
    if std::env::var_os("PHOTONDB_BLESS").is_some() {
        std::fs::write(&path, &found).expect("the golden file can be written");
    }
    let expected = std::fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(found, expected, "the plan of {name} has changed");
}

/// Checks the error of an invalid query in the wire form, because text is checked by its parser.
fn refused(query: &str, message: &str) {
    let ast = match decode_term(query.as_bytes()) {
        Ok(ast) => ast,
        Err(error) => return assert_eq!(error.message, message),
    };
    match lower(Arc::new(ast)) {
        Ok(plan) => {
            panic!("{query} became {}", json::to_string(&explain(&plan, &|_| None)).unwrap_or_default())
        }
        Err(error) => assert_eq!(error.message, message),
    }
}

#[test]
fn constants_are_single_expressions() {
    check("constant", "[1, {a: [true, null]}]");
}

#[test]
fn variables_become_parameters() {
    check("filter", "r.table('t').filter(row => row('a').gt(5))");
}

#[test]
fn inner_functions_capture_the_variables_that_they_use() {
    check("capture", "r.table('t').map(x => r.table('u').map(y => z => x.add(y, x)))");
}

#[test]
fn the_implicit_variable_is_the_innermost_lone_parameter() {
    check("implicit", "r.table('t').map(r.row('a'))");
}

#[test]
fn grouped_results_are_recognized() {
    check("grouped", "r.table('t').group('a').count().mul(2)");
}

#[test]
fn scopes_are_checked() {
    refused(r"[10,[7]]", "Variable name not found.");
    refused(r"[13,[]]", "r.row is not defined in this context.");
    refused(
        r#"[38,[[15,["t"]],[69,[[2,[1]],[38,[[15,["u"]],[69,[[2,[2]],[13,[]]]]]]]]]]"#,
        "Cannot use r.row in nested queries.  Use functions instead.",
    );
}

#[test]
fn invalid_queries_have_no_plan() {
    refused(r#"[39,[[2,[1]]]]"#, "Expected 2 arguments but found 1.");
    refused(r#"[15,["t"],{"foo":1}]"#, "Unrecognized optional argument `foo`.");
    refused(
        r#"[38,[[15,["t"]],[69,[[2,[1]],[56,[[15,["t"]],{"a":1}]]]]]]"#,
        "Cannot nest writes or meta ops in stream operations.  Use FOR_EACH instead.",
    );
}

#[test]
fn stages_are_described_by_the_evaluator_or_their_documentation() {
    let plan = lower(Arc::new(parse("r.table('t').orderBy('a').limit(5)"))).expect("a plan");
    let note = |expression: &Expression| match &expression.operation {
        Operation::Call(call) if call.term == TermType::OrderBy => Some("sorts all rows".to_owned()),
        _ => None,
    };
    let stages = explain(&plan, &note).get("stages").expect("stages");
    let stage = |term: &str, does: &str| Datum::object([("term", Datum::from(term)), ("does", does.into())]);
    let expected = [
        stage("TABLE", "a table by name"),
        stage("ORDER_BY", "sorts all rows"),
        stage("LIMIT", "the first elements of a sequence"),
    ];
    assert_eq!(stages, Datum::array(expected));
}

#[test]
fn variables_and_rows_are_bound_where_they_are_used() {
    let at = |frames: &[u32]| -> Vec<Frame> { frames.iter().map(|frame| Frame::Position(*frame)).collect() };
    const NOT_FOUND: &str = "Variable name not found.";
    // In the wire form, because the parser of text never writes such terms.
    let cases = [
        ("[10,[1]]", NOT_FOUND, at(&[])),
        ("[38,[[2,[1]],[69,[[2,[1]],[24,[[10,[1]],[10,[2]]]]]]]]", NOT_FOUND, at(&[1, 1, 1])),
        ("[24,[[69,[[2,[1]],[10,[1]]]],[10,[1]]]]", NOT_FOUND, at(&[1])),
        ("[24,[1,[13]]]", "r.row is not defined in this context.", at(&[1])),
        (
            "[38,[[2,[1]],[69,[[2,[1]],[38,[[2,[1]],[69,[[2,[2]],[13]]]]]]]]]",
            "Cannot use r.row in nested queries.  Use functions instead.",
            at(&[1, 1, 1, 1]),
        ),
        ("[69,[[2,[1]]]]", "FUNC takes exactly two arguments (got 1)", at(&[])),
        ("[10,[1,2]]", "A variable term has the wrong number of arguments.", at(&[])),
        ("[10,[1.5]]", "Number not an integer: 1.5", at(&[])),
    ];
    for (text, message, backtrace) in cases {
        let error = decode_term(text.as_bytes()).and_then(|ast| lower(Arc::new(ast))).expect_err(text);
        assert_eq!(error, ReqlError::compile(message).at(backtrace), "{text}");
    }
    for text in ["[69,[[2,[1]],[13]]]", "[69,[[2,[1]],[69,[[2,[2,3]],[24,[[13],[10,[1]],[10,[3]]]]]]]]"] {
        let ast = decode_term(text.as_bytes()).expect("right");
        lower(Arc::new(ast)).unwrap_or_else(|error| panic!("{text}: {error}"));
    }
}
