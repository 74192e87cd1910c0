//! Binary format of stored functions. Index statuses and write hooks contain it as `function`, in
//! the format of RethinkDB 2.4, and dumps do, too.
//!
//! The format is a prefix, followed by these fields, with little-endian integers: a format version,
//! three versions of the language, the kind of function, its captured scope, its parameters, the
//! length of its body and the body as JSON, a number for backtraces, and whether the index is
//! `multi` and `geo`. Unique indexes, which RethinkDB does not have, add one byte. A term of the
//! body is `[number, arguments, options, backtrace number]`, and a value is `[1, value, backtrace
//! number]`.

mod captures;

use photondb_base::varint::{self, VarintError};
use photondb_base::{IndexFlags, IndexKind};
use photondb_datum::{Datum, Text, json};
use smallvec::smallvec;

use crate::lexer::{Kind, Lexer, Malformed};
use crate::{Args, Ast, Node, Optargs, ReqlError, TermId, TermType, Variable, decode_term};
use captures::Captures;

/// Maximum nesting of terms in an index function.
const BODY_DEPTH_MAX: usize = 500;

const PREFIX: &[u8] = b"$reql_index_function$";
const HOOK_PREFIX: &[u8] = b"$reql_write_hook_function$";
/// The format version of RethinkDB 2.4.
const FORMAT: u8 = 9;
/// Bodies are JSON since this version, of RethinkDB 2.2. Earlier ones are Protocol Buffers.
const FORMAT_JSON_MIN: u8 = 7;
/// The language version of RethinkDB 2.4.
const LANGUAGE: u8 = 7;
const KIND_REQL: u8 = 0;
/// The last byte for a unique index.
const UNIQUE: u8 = 1;

/// The variable in functions that RethinkDB creates for an index on a field.
pub const FIELD_VARIABLE: Variable = Variable(-19);

/// An index function with the kind of its index. The binary format has no names of kinds: an index
/// of a named kind is recognized by its function.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexFunction {
    /// A tree whose root is a `FUNC`.
    pub function: Ast,
    /// The kind of the index.
    pub kind: IndexKind,
}

/// Why a blob is not a valid index function.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IndexFunctionError {
    /// It does not have the prefix of an index function.
    #[error(
        "Cannot create an sindex except from a reql_index_function returned from `index_status` in the \
         field `function`."
    )]
    Prefix,
    /// It does not have the prefix of a write hook.
    #[error(
        "Cannot create a write hook except from a reql_write_hook_function returned from `get_write_hook`."
    )]
    HookPrefix,
    /// Its version is not supported.
    #[error("Unrecognized secondary index version, secondary index not created.")]
    Version,
    /// It is too short, too long, or has invalid content.
    #[error("Binary blob passed to index create could not be interpreted as a reql_index_function ({0}).")]
    Malformed(&'static str),
    /// Its body is not a valid term.
    #[error("Binary blob passed to index create could not be interpreted as a reql_index_function ({0}).")]
    Body(#[from] ReqlError),
}

impl From<Malformed> for IndexFunctionError {
    fn from(_: Malformed) -> Self {
        Self::Malformed("The body is not JSON.")
    }
}

impl IndexFunction {
    /// The function of an index that was created without one: it returns the field with the index's
    /// name.
    pub fn of_field(name: &str, kind: IndexKind) -> Self {
        Self::of_fields(&[Text::from(name)], kind)
    }

    /// A function that returns the only one of some fields, or an array with several.
    pub fn of_fields(names: &[Text], kind: IndexKind) -> Self {
        let mut function = Ast::new();
        let field = |name: &Text| {
            let variable = function.add_constant(Datum::Number(FIELD_VARIABLE.0 as f64));
            let variable = function.add_term(TermType::Var, smallvec![variable], Optargs::new());
            let name = function.add_constant(Datum::String(name.clone()));
            function.add_term(TermType::GetField, smallvec![variable, name], Optargs::new())
        };
        let fields: Args = names.iter().map(field).collect();
        let body = match fields[..] {
            [field] => field,
            _ => function.add_term(TermType::MakeArray, fields, Optargs::new()),
        };
        let parameters = function.add_constant(Datum::array([Datum::Number(FIELD_VARIABLE.0 as f64)]));
        let root = function.add_term(TermType::Func, smallvec![parameters, body], Optargs::new());
        function.set_root(root);
        Self { function, kind }
    }

    /// The name of the field, if the function only returns a field.
    pub fn field(&self) -> Option<Text> {
        self.field_at(*self.function.args(self.function.root()).get(1)?)
    }

    /// The names of the fields, if the function does the same as one of [`IndexFunction::of_fields`].
    pub fn fields(&self) -> Option<Vec<Text>> {
        let tree = &self.function;
        let body = *tree.args(tree.root()).get(1)?;
        match tree.args(body) {
            fields @ [_, _, ..] if tree.term_type(body) == TermType::MakeArray => {
                fields.iter().map(|field| self.field_at(*field)).collect()
            }
            _ => Some(vec![self.field_at(body)?]),
        }
    }

    /// The name of the field of the document that a term returns.
    fn field_at(&self, term: TermId) -> Option<Text> {
        let tree = &self.function;
        let [row, name] = *tree.args(term) else { return None };
        let reads_field = matches!(tree.term_type(term), TermType::GetField | TermType::Bracket);
        let parameters = tree.parameters(tree.root())?;
        let is_document = tree.term_type(row) == TermType::ImplicitVar || parameters == [tree.variable(row)?];
        tree.constant(name)?.as_text().filter(|_| reads_field && is_document).cloned()
    }

    /// Encodes the function. Fails if the tree is not a function without outside variables.
    pub fn encode(&self) -> Result<Vec<u8>, IndexFunctionError> {
        let mut out = PREFIX.to_vec();
        out.extend_from_slice(&[FORMAT, LANGUAGE, LANGUAGE, LANGUAGE]);
        write_function(&self.function, &mut out)?;
        let flags = self.kind.flags();
        out.extend_from_slice(&[u8::from(flags.multi), u8::from(flags.geo)]);
        if flags.unique {
            out.push(UNIQUE);
        }
        Ok(out)
    }

    /// Decodes a blob from RethinkDB 2.2 or later.
    pub fn decode(blob: &[u8]) -> Result<Self, IndexFunctionError> {
        let mut input = Input(blob.strip_prefix(PREFIX).ok_or(IndexFunctionError::Prefix)?);
        let format = input.byte()?;
        if !(FORMAT_JSON_MIN..=FORMAT + 1).contains(&format) {
            return Err(IndexFunctionError::Version);
        }
        input.array::<3>()?;
        let function = read_function(&mut input)?;
        let (multi, geo) = (input.byte()? != 0, input.byte()? != 0);
        let unique = !input.0.is_empty() && input.byte()? == UNIQUE;
        input.end()?;
        let kind = IndexFlags { multi, geo, unique }.kind();
        let kind = kind.ok_or(IndexFunctionError::Malformed("A geospatial index can't be unique."))?;
        Ok(Self { function, kind })
    }
}

/// The `function` of a write hook: a prefix and the function, without versions.
pub fn encode_write_hook(function: &Ast) -> Result<Vec<u8>, IndexFunctionError> {
    let mut out = HOOK_PREFIX.to_vec();
    write_function(function, &mut out)?;
    Ok(out)
}

/// Decodes the `function` of a write hook.
pub fn decode_write_hook(blob: &[u8]) -> Result<Ast, IndexFunctionError> {
    let mut input = Input(blob.strip_prefix(HOOK_PREFIX).ok_or(IndexFunctionError::HookPrefix)?);
    let function = read_function(&mut input)?;
    input.end()?;
    Ok(function)
}

fn write_function(function: &Ast, out: &mut Vec<u8>) -> Result<(), IndexFunctionError> {
    let root = function.root();
    let parameters =
        function.parameters(root).ok_or(IndexFunctionError::Malformed("The function has no parameters."))?;
    let body =
        *function.args(root).get(1).ok_or(IndexFunctionError::Malformed("The function has no body."))?;
    // There are no captured variables, and `r.row` is not bound.
    out.extend_from_slice(&[KIND_REQL, 0]);
    out.extend_from_slice(&0u32.to_le_bytes());
    varint::write(parameters.len() as u64, out);
    for parameter in parameters {
        out.extend_from_slice(&parameter.0.to_le_bytes());
    }
    let mut text = Vec::new();
    write_body(function, body, &mut text)?;
    text.push(0);
    let length =
        i32::try_from(text.len()).map_err(|_| IndexFunctionError::Malformed("The function is too large."))?;
    out.extend_from_slice(&length.to_le_bytes());
    out.extend_from_slice(&text);
    out.extend_from_slice(&0u32.to_le_bytes());
    Ok(())
}

fn read_function(input: &mut Input<'_>) -> Result<Ast, IndexFunctionError> {
    if input.byte()? != KIND_REQL {
        return Err(IndexFunctionError::Malformed("It is written in JavaScript."));
    }
    let captures = Captures::read(input)?;
    let count = input.varint()?;
    let mut parameters = Vec::new();
    for _ in 0..count {
        // Each parameter takes eight bytes, so the length of the blob limits the loop for any
        // count.
        parameters.push(Datum::Number(i64::from_le_bytes(input.array()?) as f64));
    }
    let length = usize::try_from(i32::from_le_bytes(input.array()?))
        .map_err(|_| IndexFunctionError::Malformed("The length is negative."))?;
    let text = input.take(length)?;
    input.array::<4>()?;
    let text = text.strip_suffix(&[0]).unwrap_or(text);
    let body = captures.apply(decode_term(&wire_body(text)?)?)?;
    let mut function = Ast::new();
    let parameters = function.add_constant(Datum::array(parameters));
    let body = function.copy_subtree(&body, body.root());
    let root = function.add_term(TermType::Func, smallvec![parameters, body], Optargs::new());
    function.set_root(root);
    if function.parameters(root).is_none() {
        return Err(IndexFunctionError::Malformed("A parameter is too large."));
    }
    Ok(function)
}

fn write_body(ast: &Ast, id: TermId, out: &mut Vec<u8>) -> Result<(), IndexFunctionError> {
    match ast.node(id) {
        Node::Constant(Datum::MinVal) => out.extend_from_slice(b"[180,[],0]"),
        Node::Constant(Datum::MaxVal) => out.extend_from_slice(b"[181,[],0]"),
        Node::Constant(value) => {
            out.extend_from_slice(b"[1,");
            json::write(value, out)
                .map_err(|_| IndexFunctionError::Malformed("A captured value holds a bound."))?;
            out.extend_from_slice(b",0]");
        }
        Node::Term { term, args, optargs } => {
            out.push(b'[');
            out.extend_from_slice(term.id().to_string().as_bytes());
            if !args.is_empty() || optargs.is_empty() {
                out.extend_from_slice(b",[");
                for (position, arg) in args.iter().enumerate() {
                    if position > 0 {
                        out.push(b',');
                    }
                    write_body(ast, *arg, out)?;
                }
                out.push(b']');
            }
            if !optargs.is_empty() {
                out.extend_from_slice(b",{");
                for (position, (name, value)) in optargs.iter().enumerate() {
                    if position > 0 {
                        out.push(b',');
                    }
                    json::write_string(name.as_str(), out);
                    out.push(b':');
                    write_body(ast, *value, out)?;
                }
                out.push(b'}');
            }
            out.extend_from_slice(b",0]");
        }
    }
    Ok(())
}

/// Removes the backtrace numbers, which results in the usual wire format.
fn wire_body(text: &[u8]) -> Result<Vec<u8>, IndexFunctionError> {
    let mut lexer = Lexer::new(text);
    let mut out = Vec::with_capacity(text.len());
    strip_term(&mut lexer, 0, &mut out)?;
    lexer.end()?;
    Ok(out)
}

fn strip_term(lexer: &mut Lexer<'_>, depth: usize, out: &mut Vec<u8>) -> Result<(), IndexFunctionError> {
    if depth > BODY_DEPTH_MAX {
        return Err(IndexFunctionError::Malformed("The body is too deep."));
    }
    let mut first = true;
    lexer.expect(b'[')?;
    out.push(b'[');
    if !lexer.element(&mut first, b']')? {
        return Err(Malformed.into());
    }
    let number = lexer.scalar()?;
    out.extend_from_slice(number);
    let is_datum = number == b"1";
    let mut value_seen = false;
    while lexer.element(&mut first, b']')? {
        match lexer.kind()? {
            _ if is_datum && !value_seen => {
                out.push(b',');
                out.extend_from_slice(lexer.value()?.0);
                value_seen = true;
            }
            Kind::Array => strip_args(lexer, depth, out)?,
            Kind::Object => strip_optargs(lexer, depth, out)?,
            _ => {
                lexer.scalar()?;
            }
        }
    }
    out.push(b']');
    Ok(())
}

fn strip_args(lexer: &mut Lexer<'_>, depth: usize, out: &mut Vec<u8>) -> Result<(), IndexFunctionError> {
    lexer.expect(b'[')?;
    out.extend_from_slice(b",[");
    let mut first = true;
    while lexer.element(&mut first, b']')? {
        strip_term(lexer, depth + 1, out)?;
        out.push(b',');
    }
    if out.last() == Some(&b',') {
        out.pop();
    }
    out.push(b']');
    Ok(())
}

fn strip_optargs(lexer: &mut Lexer<'_>, depth: usize, out: &mut Vec<u8>) -> Result<(), IndexFunctionError> {
    lexer.expect(b'{')?;
    out.extend_from_slice(b",{");
    let mut first = true;
    while lexer.element(&mut first, b'}')? {
        if lexer.kind()? != Kind::String {
            return Err(Malformed.into());
        }
        out.extend_from_slice(lexer.scalar()?);
        lexer.expect(b':')?;
        out.push(b':');
        strip_term(lexer, depth + 1, out)?;
        out.push(b',');
    }
    if out.last() == Some(&b',') {
        out.pop();
    }
    out.push(b'}');
    Ok(())
}

struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn end(&self) -> Result<(), IndexFunctionError> {
        if self.0.is_empty() {
            Ok(())
        } else {
            Err(IndexFunctionError::Malformed("An sindex description was incompletely deserialized."))
        }
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], IndexFunctionError> {
        let (taken, rest) =
            self.0.split_at_checked(length).ok_or(IndexFunctionError::Malformed("It ends early."))?;
        self.0 = rest;
        Ok(taken)
    }

    fn byte(&mut self) -> Result<u8, IndexFunctionError> {
        Ok(self.array::<1>()?[0])
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], IndexFunctionError> {
        let (taken, rest) =
            self.0.split_first_chunk::<N>().ok_or(IndexFunctionError::Malformed("It ends early."))?;
        self.0 = rest;
        Ok(*taken)
    }

    fn varint(&mut self) -> Result<u64, IndexFunctionError> {
        let (number, length) = varint::read(self.0).map_err(|error| match error {
            VarintError::Truncated => IndexFunctionError::Malformed("It ends early."),
            VarintError::TooLarge => IndexFunctionError::Malformed("A number does not end."),
        })?;
        self.take(length)?;
        Ok(number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn write_hooks_survive() {
        let text =
            br#"[69,[[2,[1,2,3]],[35,[[10,[3]],{"at":[31,[[10,[1]],"timestamp"]],"n":[2,[1,"x"]]}]]]]"#;
        let function = decode_term(text).expect("valid");
        let blob = encode_write_hook(&function).expect("a function");
        assert_eq!(decode_write_hook(&blob), Ok(function.clone()));
        assert_eq!(decode_write_hook(&blob[1..]), Err(IndexFunctionError::HookPrefix));
        for end in HOOK_PREFIX.len()..blob.len() {
            assert!(decode_write_hook(&blob[..end]).is_err());
        }
        let printed = crate::print_write_hook(&function, function.root());
        assert!(
            printed.starts_with("setWriteHook(function(var1, var2, var3) { return var3.merge("),
            "{printed}"
        );
    }

    #[test]
    fn index_functions_of_any_terms_survive() {
        let terms = [
            "[69,[[2,[1]],[13]]]",
            "[69,[[2,[1]],[180,[]]]]",
            r#"[69,[[2,[7]],[2,[[170,[[10,[7]],"a"]],[2,[1,[2,[]]]],{"k":[2,[]]}]]]]"#,
            r#"[69,[[2,[7]],[30,[[31,[[10,[7]],"a"]],1,2],{"right_bound":"closed"}]]]"#,
        ];
        for text in terms {
            let function = decode_term(text.as_bytes()).expect(text);
            let index = IndexFunction { function, kind: IndexKind::Ordered { multi: true, unique: false } };
            let blob = index.encode().expect(text);
            assert_eq!(IndexFunction::decode(&blob), Ok(index.clone()));
            for end in 0..blob.len() {
                assert!(IndexFunction::decode(&blob[..end]).is_err());
            }
            let unique = IndexFunction { kind: IndexKind::Ordered { multi: true, unique: true }, ..index };
            let longer = unique.encode().expect(text);
            assert_eq!(longer[..blob.len()], blob);
            assert_eq!(IndexFunction::decode(&longer), Ok(unique));
        }
    }

    #[test]
    fn functions_that_return_a_field_are_recognized() {
        let field = |text: &str| {
            let function = decode_term(text.as_bytes()).expect(text);
            let index = IndexFunction { function, kind: IndexKind::PLAIN };
            IndexFunction::decode(&index.encode().expect(text)).expect(text).field()
        };
        assert_eq!(IndexFunction::of_field("a", IndexKind::PLAIN).field(), Some("a".into()));
        assert_eq!(field(r#"[69,[[2,[7]],[31,[[10,[7]],"a"]]]]"#), Some("a".into()));
        assert_eq!(field(r#"[69,[[2,[7]],[170,[[10,[7]],"b"]]]]"#), Some("b".into()));
        for other in [
            r#"[69,[[2,[7]],[170,[[10,[7]],0]]]]"#,
            r#"[69,[[2,[7]],[31,[[31,[[10,[7]],"a"]],"b"]]]]"#,
            r#"[69,[[2,[7]],[33,[[10,[7]],"a"]]]]"#,
            r#"[69,[[2,[7,8]],[31,[[10,[8]],"a"]]]]"#,
            r#"[69,[[2,[7]],[31,[{"a":1},"a"]]]]"#,
            r#"[69,[[2,[7]],[10,[7]]]]"#,
        ] {
            assert_eq!(field(other), None, "{other}");
        }
    }
}
