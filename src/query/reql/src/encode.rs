//! Encoding trees in the JSON wire format.

use std::collections::HashMap;

use photondb_base::stack::descend;
use photondb_datum::{Datum, Text, json};

use crate::decode::{EXPLAIN_QUERY_TYPE, START_QUERY_TYPE};
use crate::shape::{BLANKS_MAX, TEXT_BYTES_MAX, takes_value};
use crate::{Ast, Node, StartQuery, TermId, TermType};

/// Encodes a subtree as drivers do. Decoding it returns the same tree.
pub fn encode(ast: &Ast, id: TermId) -> Vec<u8> {
    let mut out = Vec::new();
    write_node(ast, id, &mut Form::plain(), &mut out);
    out
}

/// Encodes a query with its options. Decoding it returns the same query.
pub fn encode_start(query: &StartQuery) -> Vec<u8> {
    let kind = if query.explain { EXPLAIN_QUERY_TYPE } else { START_QUERY_TYPE };
    encode_as(kind, &query.ast, query.ast.root(), &query.optargs)
}

/// Encodes a START query: `[1, term, options]`.
pub fn encode_query(ast: &Ast, root: TermId, optargs: &[(Text, TermId)]) -> Vec<u8> {
    encode_as(START_QUERY_TYPE, ast, root, optargs)
}

fn encode_as(kind: u64, ast: &Ast, root: TermId, optargs: &[(Text, TermId)]) -> Vec<u8> {
    let mut out = format!("[{kind},").into_bytes();
    write_node(ast, root, &mut Form::plain(), &mut out);
    if !optargs.is_empty() {
        out.push(b',');
        write_optargs(ast, optargs, &mut Form::plain(), &mut out);
    }
    out.push(b']');
    out
}

/// Like [`encode`], with variables numbered in the order of their occurrence. Drivers number
/// variables across queries, so only this form is the same each time a query is sent.
pub fn encode_canonical(ast: &Ast, id: TermId) -> Vec<u8> {
    let mut out = Vec::new();
    write_node(ast, id, &mut Form::canonical(), &mut out);
    out
}

/// Like [`encode_canonical`], with blanks for the values that are not used before evaluation. Also
/// returns the nodes of these values, in the order of the text. Trees with the same text differ
/// only in these values. Returns `None` if the text is so long that it is unlikely to occur again.
pub fn encode_canonical_shape(ast: &Ast, id: TermId) -> Option<(Vec<u8>, Vec<TermId>)> {
    let mut form = Form { blanks: Some(Vec::new()), ..Form::canonical() };
    let mut out = Vec::new();
    write_node(ast, id, &mut form, &mut out);
    let blanks = form.blanks.unwrap_or_default();
    (blanks.len() <= BLANKS_MAX && out.len() <= TEXT_BYTES_MAX).then_some((out, blanks))
}

/// Appends a value as in a query.
pub fn encode_value(value: &Datum, out: &mut Vec<u8>) {
    write_literal(value, out);
}

/// How a tree is written.
struct Form {
    names: Names,
    /// The values replaced by blanks, if there are blanks.
    blanks: Option<Vec<TermId>>,
}

impl Form {
    fn plain() -> Self {
        Self { names: Names::Kept, blanks: None }
    }

    fn canonical() -> Self {
        Self { names: Names::Counted(HashMap::new()), blanks: None }
    }
}

/// How variables are numbered.
enum Names {
    Kept,
    /// In the order of their occurrence. Maps the original numbers to the new ones.
    Counted(HashMap<u64, usize>),
}

impl Names {
    /// Writes the number of a variable. Other values are written unchanged.
    fn write(&mut self, number: &Datum, out: &mut Vec<u8>) {
        match (self, number) {
            (Self::Counted(names), Datum::Number(number)) => {
                let next = names.len();
                let count = *names.entry(number.to_bits()).or_insert(next);
                out.extend_from_slice(count.to_string().as_bytes());
            }
            (_, other) => write_literal(other, out),
        }
    }
}

fn write_node(ast: &Ast, id: TermId, form: &mut Form, out: &mut Vec<u8>) {
    descend(ast.len(), || write_node_here(ast, id, form, out));
}

fn write_node_here(ast: &Ast, id: TermId, form: &mut Form, out: &mut Vec<u8>) {
    match ast.node(id) {
        Node::Constant(value) => write_literal(value, out),
        Node::Term { term: term @ (TermType::Var | TermType::Func), args, .. }
            if matches!(form.names, Names::Counted(_)) =>
        {
            write_function(ast, *term, args, form, out);
        }
        Node::Term { term: TermType::MakeObj, args, optargs } if args.is_empty() => {
            write_fields(ast, optargs, true, form, out);
        }
        Node::Term { term, args, optargs } => {
            out.push(b'[');
            out.extend_from_slice(term.id().to_string().as_bytes());
            if !args.is_empty() || !optargs.is_empty() || *term == TermType::MakeArray {
                out.extend_from_slice(b",[");
                for (position, arg) in args.iter().enumerate() {
                    if position > 0 {
                        out.push(b',');
                    }
                    write_part(ast, *arg, takes_value(*term, position), form, out);
                }
                out.push(b']');
            }
            if !optargs.is_empty() {
                out.push(b',');
                write_optargs(ast, optargs, form, out);
            }
            out.push(b']');
        }
    }
}

/// Writes an argument of a term. Literals are replaced by a blank if allowed. The blank shows
/// whether the value is an object, an array or a scalar.
fn write_part(ast: &Ast, id: TermId, may_be_blank: bool, form: &mut Form, out: &mut Vec<u8>) {
    match (ast.constant(id), &mut form.blanks) {
        (Some(value), Some(blanks)) if may_be_blank => {
            blanks.push(id);
            // These are not valid JSON, so they cannot be confused with other text.
            out.extend_from_slice(match value {
                Datum::Object(_) => b"?{",
                Datum::Array(_) => b"?[",
                _ => b"?",
            });
        }
        _ => write_node(ast, id, form, out),
    }
}

/// Writes a variable or a function, whose first argument contains variable numbers.
fn write_function(ast: &Ast, term: TermType, args: &[TermId], form: &mut Form, out: &mut Vec<u8>) {
    out.push(b'[');
    out.extend_from_slice(term.id().to_string().as_bytes());
    for (position, arg) in args.iter().enumerate() {
        out.extend_from_slice(if position == 0 { b",[" } else { b"," });
        match ast.node(*arg) {
            Node::Constant(Datum::Array(numbers)) if position == 0 => {
                for number in numbers.iter() {
                    form.names.write(&number, out);
                    out.push(b' ');
                }
            }
            Node::Constant(number) if position == 0 => form.names.write(number, out),
            Node::Term { term: TermType::MakeArray, args: numbers, .. } if position == 0 => {
                for number in numbers {
                    match ast.constant(*number) {
                        Some(number) => form.names.write(number, out),
                        None => write_node(ast, *number, form, out),
                    }
                    out.push(b' ');
                }
            }
            _ => write_node(ast, *arg, form, out),
        }
    }
    out.extend_from_slice(b"]]");
}

fn write_optargs(ast: &Ast, optargs: &[(Text, TermId)], form: &mut Form, out: &mut Vec<u8>) {
    write_fields(ast, optargs, false, form, out);
}

/// Writes optional arguments or the fields of an object. Their values may be blank.
fn write_fields(
    ast: &Ast,
    fields: &[(Text, TermId)],
    may_be_blank: bool,
    form: &mut Form,
    out: &mut Vec<u8>,
) {
    out.push(b'{');
    for (position, (name, value)) in fields.iter().enumerate() {
        if position > 0 {
            out.push(b',');
        }
        json::write_string(name.as_str(), out);
        out.push(b':');
        write_part(ast, *value, may_be_blank, form, out);
    }
    out.push(b'}');
}

/// Scalars are written directly. An array would be read as a term, so values that may contain one
/// are marked as data.
fn write_literal(value: &Datum, out: &mut Vec<u8>) {
    let marked = matches!(value, Datum::Array(_) | Datum::Object(_));
    let start = out.len();
    if marked {
        out.extend_from_slice(b"[1,");
    }
    if json::write(value, out).is_err() {
        out.truncate(start);
        write_extremes(value, out);
    } else if marked {
        out.push(b']');
    }
}

/// Writes a value that contains `r.minval` or `r.maxval`, for which JSON needs terms.
fn write_extremes(value: &Datum, out: &mut Vec<u8>) {
    descend(value.depth(), || write_extremes_here(value, out));
}

fn write_extremes_here(value: &Datum, out: &mut Vec<u8>) {
    match value {
        Datum::MinVal => out.extend_from_slice(b"[180]"),
        Datum::MaxVal => out.extend_from_slice(b"[181]"),
        Datum::Array(items) => {
            out.extend_from_slice(b"[2,[");
            for (position, item) in items.iter().enumerate() {
                if position > 0 {
                    out.push(b',');
                }
                write_literal(&item, out);
            }
            out.extend_from_slice(b"]]");
        }
        Datum::Object(fields) => {
            out.push(b'{');
            for (position, (name, field)) in fields.iter().enumerate() {
                if position > 0 {
                    out.push(b',');
                }
                json::write_string(name.as_str(), out);
                out.push(b':');
                write_literal(&field, out);
            }
            out.push(b'}');
        }
        // All other values can be written as JSON.
        _ => out.extend_from_slice(b"null"),
    }
}
