//! `tsvector`, `tsquery` and `regconfig`. A value of these types is a [`Value::Text`] with its canonical text.

pub use photondb_words::search::{
    Configuration, Error as SearchError, Lexeme, Matcher, Node, Operand, Operator, POSITION_MAX, Piece,
    PieceKind, Position, TsQuery, TsVector, Weight, pieces,
};

use crate::binary::{invalid, take};
use crate::budget::check_room;
use crate::{Error, Kind, Result, SqlState, Value};

/// In the binary form of a position, the weight is above so many bits.
const POSITION_BITS: u32 = 14;
// The kinds of nodes in the binary form of a query, and the kinds of operators.
const OPERAND: u8 = 1;
const OPERATOR: u8 = 2;
const NOT: u8 = 1;
const AND: u8 = 2;
const OR: u8 = 3;
const FOLLOWED_BY: u8 = 4;

/// The error about a text from which no value of a type can be made.
pub fn search_error(error: SearchError, kind: Kind, text: &str) -> Error {
    match error {
        SearchError::Syntax => {
            Error::new(SqlState::SYNTAX_ERROR, format!("syntax error in {kind}: \"{text:.200}\""))
        }
        SearchError::Distance => Error::invalid_parameter(
            "distance in phrase operator must be an integer value between zero and 16384 inclusive",
        ),
        SearchError::TooLarge(message) => Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message),
    }
}

/// Reads the text of a vector.
pub fn vector(text: &str) -> Result<TsVector<'_>> {
    check_room(text.len())?;
    TsVector::parse(text).map_err(|error| search_error(error, Kind::Tsvector, text))
}

/// Reads the text of a query.
pub fn query(text: &str) -> Result<TsQuery> {
    check_room(text.len())?;
    TsQuery::parse(text).map_err(|error| search_error(error, Kind::Tsquery, text))
}

/// The configuration with a name or an OID.
pub fn configuration(name: &str) -> Result<Configuration> {
    name.parse().map_or_else(|_| Configuration::named(name), Configuration::with_oid).ok_or_else(|| {
        let known: Vec<_> = Configuration::all().map(Configuration::name).collect();
        Error::new(
            SqlState::UNDEFINED_OBJECT,
            format!("text search configuration \"{name:.200}\" does not exist"),
        )
        .with_hint(format!("There are: {}.", known.join(", ")))
    })
}

pub(crate) fn parse(text: &str, kind: Kind) -> Result<Value> {
    Ok(match kind {
        Kind::Tsvector => vector(text)?.to_string().into(),
        Kind::Tsquery => query(text)?.to_string().into(),
        _ => configuration(text)?.name().into(),
    })
}

pub(crate) fn write_binary(text: &str, kind: Kind, out: &mut Vec<u8>) -> Result<()> {
    match kind {
        Kind::Tsvector => write_vector(&vector(text)?, out),
        Kind::Tsquery => write_query(&query(text)?, out),
        _ => out.extend(configuration(text)?.oid().to_be_bytes()),
    }
    Ok(())
}

pub(crate) fn read_binary(input: &mut &[u8], kind: Kind) -> Result<Value> {
    let number = u32::from_be_bytes(take(input)?);
    Ok(match kind {
        Kind::Tsvector => {
            let lexemes = (0..number).map(|_| read_lexeme(input)).collect::<Result<_>>()?;
            TsVector::new(lexemes).map_err(|_| invalid())?.to_string().into()
        }
        Kind::Tsquery => {
            let mut nodes = (0..number).map(|_| read_node(input)).collect::<Result<Vec<_>>>()?;
            nodes.reverse();
            TsQuery::new(nodes).map_err(|_| invalid())?.to_string().into()
        }
        _ => configuration(&number.to_string())?.name().into(),
    })
}

fn write_vector(vector: &TsVector<'_>, out: &mut Vec<u8>) {
    out.extend((vector.lexemes().len() as u32).to_be_bytes());
    for Lexeme { text, positions } in vector.lexemes() {
        out.extend(text.bytes().chain([0]));
        out.extend((positions.len() as u16).to_be_bytes());
        for position in positions {
            out.extend(((position.weight as u16) << POSITION_BITS | position.number).to_be_bytes());
        }
    }
}

fn read_lexeme<'a>(input: &mut &'a [u8]) -> Result<Lexeme<'a>> {
    let text = read_string(input)?.into();
    let count = u16::from_be_bytes(take(input)?);
    let position = |bits: u16| Position {
        number: bits & POSITION_MAX,
        weight: Weight::ALL[usize::from(bits >> POSITION_BITS)],
    };
    let positions = (0..count).map(|_| take(input).map(u16::from_be_bytes).map(position));
    Ok(Lexeme { text, positions: positions.collect::<Result<_>>()? })
}

/// An operator precedes its right operand, and that precedes the left one.
fn write_query(query: &TsQuery, out: &mut Vec<u8>) {
    out.extend((query.nodes().len() as u32).to_be_bytes());
    for node in query.nodes().iter().rev() {
        match node {
            Node::Operand(operand) => {
                out.extend([OPERAND, operand.weights, operand.is_prefix.into()]);
                out.extend(operand.text.bytes().chain([0]));
            }
            Node::Not => out.extend([OPERATOR, NOT]),
            Node::Binary(Operator::And) => out.extend([OPERATOR, AND]),
            Node::Binary(Operator::Or) => out.extend([OPERATOR, OR]),
            Node::Binary(Operator::FollowedBy(distance)) => {
                out.extend([OPERATOR, FOLLOWED_BY].into_iter().chain(distance.to_be_bytes()));
            }
        }
    }
}

fn read_node(input: &mut &[u8]) -> Result<Node> {
    Ok(match take(input)? {
        [OPERAND, weights @ ..16] => {
            let is_prefix = take(input)? != [0];
            Node::Operand(Operand { text: read_string(input)?.to_owned(), is_prefix, weights })
        }
        [OPERATOR, NOT] => Node::Not,
        [OPERATOR, AND] => Node::Binary(Operator::And),
        [OPERATOR, OR] => Node::Binary(Operator::Or),
        [OPERATOR, FOLLOWED_BY] => {
            let distance = u16::from_be_bytes(take(input)?);
            Node::Binary(Operator::followed_by(distance.into()).map_err(|_| invalid())?)
        }
        _ => return Err(invalid()),
    })
}

fn read_string<'a>(input: &mut &'a [u8]) -> Result<&'a str> {
    let bytes: &'a [u8] = input;
    let end = bytes.iter().position(|byte| *byte == 0).ok_or_else(invalid)?;
    *input = &bytes[end + 1..];
    str::from_utf8(&bytes[..end]).map_err(|_| invalid())
}
