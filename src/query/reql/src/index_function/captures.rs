//! The values of outer variables, which RethinkDB stores beside a function. They become constants of its body.
//!
//! A scope is a count, that many variables with their values, the number of enclosing functions that bind `r.row`, and,
//! if that is one, an optional value for it. A value is one of the tags below and its content. Counts and lengths are
//! varints.

use std::collections::BTreeMap;

use photondb_datum::pseudo::sanitize;
use photondb_datum::{Datum, ObjectBuilder, Text};

use super::IndexFunctionError::{self, Malformed};
use super::{BODY_DEPTH_MAX, Input, wire_body, write_body};
use crate::{Args, Ast, Node, Optargs, TermId, TermType, Variable, decode_term, encode};

const ARRAY: u8 = 1;
const BOOL: u8 = 2;
const NULL: u8 = 3;
const DOUBLE: u8 = 4;
const OBJECT: u8 = 5;
const STRING: u8 = 6;
const NEGATIVE_INTEGER: u8 = 7;
const POSITIVE_INTEGER: u8 = 8;
const BINARY: u8 = 9;
/// These have their length before the count, and after it an offset for each element but the first.
const INDEXED_ARRAY: u8 = 10;
const INDEXED_OBJECT: u8 = 11;
const MINVAL: u8 = 13;
const MAXVAL: u8 = 14;

/// Maximum size of the values, in bytes. Each use counts, so that a short blob cannot become a huge function.
const BYTES_MAX: usize = 16 * 1024 * 1024;
const TOO_LARGE: IndexFunctionError = Malformed("The captured values are too large.");
const INVALID: IndexFunctionError = Malformed("A captured value is invalid.");

type Result<T> = std::result::Result<T, IndexFunctionError>;

#[derive(Default)]
pub(super) struct Captures {
    variables: BTreeMap<Variable, Capture>,
    row: Option<Capture>,
}

struct Capture {
    value: Datum,
    bytes: usize,
}

impl Captures {
    pub(super) fn read(input: &mut Input<'_>) -> Result<Self> {
        // Tiny values take far more memory than bytes, so a longer scope is not read to its end.
        let available = input.0.len().min(BYTES_MAX);
        let mut scope = Input(&input.0[..available]);

        let mut captures = Self::default();
        for _ in 0..scope.varint()? {
            let variable = Variable(i64::from_le_bytes(scope.array()?));
            captures.variables.insert(variable, Capture::read(&mut scope)?);
        }
        if u32::from_le_bytes(scope.array()?) == 1 && scope.byte()? != 0 {
            captures.row = Some(Capture::read(&mut scope)?);
        }

        input.take(available - scope.0.len())?;
        Ok(captures)
    }

    /// The body with the values in place of their variables.
    pub(super) fn apply(&self, body: Ast) -> Result<Ast> {
        if self.variables.is_empty() && self.row.is_none() {
            return Ok(body);
        }
        let bytes: u64 =
            body.terms().filter_map(|(id, _)| self.find(&body, id)).map(|capture| capture.bytes as u64).sum();
        if bytes > BYTES_MAX as u64 {
            return Err(TOO_LARGE);
        }

        let mut closed = Ast::new();
        let root = self.copy(&body, body.root(), &mut closed);

        // Decoding joins arrays and objects of constants, so the result equals what is read after it was stored.
        let closed = decode_term(&encode(&closed, root))?;
        let mut stored = Vec::new();
        write_body(&closed, closed.root(), &mut stored)?;
        Ok(decode_term(&wire_body(&stored)?)?)
    }

    /// In RethinkDB, a parameter does not hide a captured variable with its number.
    fn find(&self, body: &Ast, id: TermId) -> Option<&Capture> {
        match body.term_type(id) {
            TermType::ImplicitVar => self.row.as_ref(),
            _ => self.variables.get(&body.variable(id)?),
        }
    }

    fn copy(&self, body: &Ast, id: TermId, target: &mut Ast) -> TermId {
        match (self.find(body, id), body.node(id)) {
            (Some(Capture { value, .. }), _) | (None, Node::Constant(value)) => {
                target.add_constant(value.clone())
            }
            (None, Node::Term { term, args, optargs }) => {
                let args: Args = args.iter().map(|arg| self.copy(body, *arg, target)).collect();
                let optargs: Optargs = optargs
                    .iter()
                    .map(|(name, value)| (name.clone(), self.copy(body, *value, target)))
                    .collect();
                target.add_term(*term, args, optargs)
            }
        }
    }
}

impl Capture {
    fn read(input: &mut Input<'_>) -> Result<Self> {
        let before = input.0.len();
        let value = read_value(input, 0)?;
        Ok(Self { value, bytes: before - input.0.len() })
    }
}

fn read_value(input: &mut Input<'_>, depth: usize) -> Result<Datum> {
    if depth > BODY_DEPTH_MAX {
        return Err(Malformed("A captured value is too deep."));
    }
    match input.byte()? {
        tag @ (ARRAY | OBJECT) => {
            let count = input.varint()?;
            read_elements(input, tag, count, depth)
        }
        tag @ (INDEXED_ARRAY | INDEXED_OBJECT) => {
            let mut content = Input(read_bytes(input)?);
            let count = read_count_and_offsets(&mut content)?;
            let value = read_elements(&mut content, tag, count, depth)?;
            content.end().map(|()| value)
        }
        tag => read_scalar(input, tag),
    }
}

fn read_scalar(input: &mut Input<'_>, tag: u8) -> Result<Datum> {
    Ok(match tag {
        NULL => Datum::Null,
        BOOL => Datum::Bool(input.byte()? != 0),
        DOUBLE => Datum::number(f64::from_le_bytes(input.array()?)).or(Err(INVALID))?,
        NEGATIVE_INTEGER => Datum::Number(-(input.varint()? as f64)),
        POSITIVE_INTEGER => Datum::Number(input.varint()? as f64),
        STRING => Datum::String(read_text(input)?),
        BINARY => Datum::Binary(read_bytes(input)?.to_vec().into()),
        MINVAL => Datum::MinVal,
        MAXVAL => Datum::MaxVal,
        _ => return Err(INVALID),
    })
}

/// Returns the count. The offsets are as wide as the length of the whole content needs.
fn read_count_and_offsets(content: &mut Input<'_>) -> Result<u64> {
    let offset_bytes = match content.0.len() {
        0..=0xff => 1,
        0x100..=0xffff => 2,
        _ => 4,
    };
    let count = content.varint()?;
    for _ in 1..count {
        content.take(offset_bytes)?;
    }
    Ok(count)
}

fn read_elements(input: &mut Input<'_>, tag: u8, count: u64, depth: usize) -> Result<Datum> {
    if matches!(tag, ARRAY | INDEXED_ARRAY) {
        let mut items = Vec::new();
        for _ in 0..count {
            items.push(read_value(input, depth + 1)?);
        }
        return Ok(Datum::array(items));
    }

    let mut fields = ObjectBuilder::new();
    let mut previous = None;
    for _ in 0..count {
        // RethinkDB sorts the names. In any other order, inserting them would take quadratic time.
        let name = read_text(input)?;
        if previous.replace(name.clone()).is_some_and(|previous| previous >= name) {
            return Err(INVALID);
        }
        fields.insert(name, read_value(input, depth + 1)?);
    }
    // Times and geometries are objects here.
    sanitize(fields.build()).or(Err(INVALID))
}

fn read_bytes<'a>(input: &mut Input<'a>) -> Result<&'a [u8]> {
    let length = input.varint()?;
    input.take(usize::try_from(length).or(Err(TOO_LARGE))?)
}

fn read_text(input: &mut Input<'_>) -> Result<Text> {
    std::str::from_utf8(read_bytes(input)?).map(Text::from).or(Err(INVALID))
}
