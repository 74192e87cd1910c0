//! Parsing arrays and objects. Those that contain only literals become a single literal.
//!
//! Literals are collected as trees, which can take many times the memory of their text. When they
//! do, they are packed. That copies them, but only after they have grown by a share of their size,
//! so the time stays linear at any depth.

use photondb_datum::packed::{Duplicates, Writer};
use photondb_datum::pseudo::Literals;
use photondb_datum::{Datum, DatumError, ObjectBuilder, Text, limits};

use crate::ast::first_duplicate;
use crate::text::parser::{Parser, Part, Result};
use crate::text::span::{Span, TextError};
use crate::text::token::Token;
use crate::{Args, Optargs, TermId, TermType};

/// Literals may take this many times the memory of their text before they are packed.
pub(super) const EXPANSION_MAX: usize = 4;
/// The elements of an array or object may take this many bytes in addition.
const SLACK_BYTES: usize = 8 * 1024;

/// The elements of an array or object.
#[derive(Clone)]
pub(super) enum Elements {
    Literals(Vec<Element>),
    /// The whole array or object, as a literal without the positions of its elements.
    Packed(Datum),
    Nodes(Box<Nodes>),
}

impl Elements {
    /// Nesting depth of the deepest literal.
    pub(super) fn depth(&self) -> usize {
        match self {
            Self::Literals(elements) => {
                elements.iter().map(|element| element.value.depth()).max().unwrap_or(0)
            }
            Self::Packed(whole) => whole.depth(),
            Self::Nodes(_) => 0,
        }
    }

    /// Gives all names and literals another position.
    pub(super) fn move_to(&mut self, span: Span) {
        match self {
            Self::Literals(elements) => {
                for element in elements {
                    element.span = span;
                    element.name.iter_mut().for_each(|(_, own)| *own = span);
                }
            }
            Self::Packed(_) => {}
            Self::Nodes(nodes) => nodes.names.fill(span),
        }
    }
}

/// An element of an array, or a field of an object.
#[derive(Clone)]
pub(super) struct Element {
    /// The name of a field and its position.
    name: Option<(Text, Span)>,
    value: Datum,
    span: Span,
}

/// Elements that are nodes of the tree.
#[derive(Clone, Default)]
pub(super) struct Nodes {
    pub(super) items: Args,
    pub(super) fields: Optargs,
    /// The positions of the names of the fields.
    pub(super) names: Vec<Span>,
}

impl Nodes {
    fn push(&mut self, name: Option<(Text, Span)>, id: TermId) {
        match name {
            None => self.items.push(id),
            Some((name, span)) => {
                self.fields.push((name, id));
                self.names.push(span);
            }
        }
    }
}

/// An array or object whose end has not been read.
struct Collector {
    start: Span,
    is_object: bool,
    state: State,
}

enum State {
    /// Literals, and their memory in bytes.
    Literals(Vec<Element>, usize),
    Packing(Box<Writer>),
    Nodes(Box<Nodes>),
}

impl Parser<'_> {
    pub(super) fn array(&mut self) -> Result<Part> {
        let mut collector = self.open(false)?;
        let mut count = 0;
        while self.token != Token::Mark(']') {
            let part = self.expression()?;
            self.collect(&mut collector, None, part)?;
            count += 1;
            if !matches!(collector.state, State::Nodes(_)) {
                limits::check_array_size(count, self.array_size_max)
                    .map_err(|error| TextError::of_query(error.into(), self.since(collector.start)))?;
            }
            self.separator(']')?;
        }
        let (elements, span) = self.close(collector)?;
        self.ast.note_array_size(count);
        match elements {
            Elements::Literals(items) => {
                Ok(Part::Literal(Datum::array(items.into_iter().map(|item| item.value)), span))
            }
            Elements::Packed(array) => Ok(Part::Literal(array, span)),
            Elements::Nodes(nodes) => self.term(TermType::MakeArray, nodes.items, Optargs::new(), span),
        }
    }

    pub(super) fn object(&mut self) -> Result<Part> {
        let mut collector = self.open(true)?;
        while self.token != Token::Mark('}') {
            let span = self.span;
            let (name, variable) = match &self.token {
                Token::Name(name) => (Text::from(*name), Some(*name)),
                Token::String(name) => (Text::from(name.as_ref()), None),
                Token::Number(number) => (Text::from(number.to_string()), None),
                _ => return Err(self.unexpected("the name of a field")),
            };
            self.advance()?;
            // `{a}` stands for `{a: a}`.
            let shorthand = match variable.filter(|_| matches!(self.token, Token::Mark(',' | '}'))) {
                Some(variable) => self.bound(variable, span)?,
                None => None,
            };
            let value = match shorthand {
                Some(value) => value,
                None => {
                    self.expect(':')?;
                    self.expression()?
                }
            };
            self.collect(&mut collector, Some((name, span)), value)?;
            self.separator('}')?;
        }
        self.close(collector).map(|(fields, span)| Part::Object(fields, span))
    }

    /// Converts an object to a value. It is a literal if all its fields are.
    pub(super) fn fold_literals(&mut self, part: Part) -> Result<Part> {
        match part {
            Part::Object(Elements::Literals(fields), span) => {
                Ok(Part::Literal(object_of(fields, span)?, span))
            }
            Part::Object(Elements::Packed(object), span) => Ok(Part::Literal(object, span)),
            Part::Object(Elements::Nodes(nodes), span) => match first_duplicate(&nodes.fields) {
                Some(position) => Err(duplicate(&nodes.fields[position].0, nodes.names[position])),
                None => self.term(TermType::MakeObj, Args::new(), nodes.fields, span),
            },
            part => Ok(part),
        }
    }

    /// Makes a node of each element. Those without a position of their own get `span`.
    pub(super) fn unfold(&mut self, elements: Elements, span: Span) -> Result<Nodes> {
        let mut nodes = Nodes::default();
        match elements {
            Elements::Nodes(nodes) => return Ok(*nodes),
            Elements::Literals(elements) => {
                for Element { name, value, span } in elements {
                    nodes.push(name, self.constant(value, span)?);
                }
            }
            Elements::Packed(whole) => {
                for item in whole.as_array().into_iter().flatten() {
                    nodes.push(None, self.constant(item, span)?);
                }
                for (name, value) in whole.as_object().into_iter().flatten() {
                    nodes.push(Some((name, span)), self.constant(value, span)?);
                }
            }
        }
        Ok(nodes)
    }

    /// Reads the opening bracket.
    fn open(&mut self, is_object: bool) -> Result<Collector> {
        let start = self.span;
        self.advance()?;
        Ok(Collector { start, is_object, state: State::Literals(Vec::new(), 0) })
    }

    /// Reads the closing bracket.
    fn close(&mut self, collector: Collector) -> Result<(Elements, Span)> {
        self.advance()?;
        let span = self.since(collector.start);
        let elements = collector.finish(true).map_err(|error| invalid(error, span))?;
        Ok((elements, span))
    }

    fn collect(&mut self, collector: &mut Collector, name: Option<(Text, Span)>, part: Part) -> Result<()> {
        let so_far = self.since(collector.start);
        match self.fold_literals(part)? {
            Part::Literal(value, span) if !matches!(collector.state, State::Nodes(_)) => {
                collector.add(Element { name, value, span }, so_far).map_err(|error| invalid(error, so_far))
            }
            part => {
                let id = self.node(part)?;
                if !matches!(collector.state, State::Nodes(_)) {
                    let state = std::mem::replace(&mut collector.state, State::Literals(Vec::new(), 0));
                    let literals = Collector { state, ..*collector }.finish(false);
                    let literals = literals.map_err(|error| invalid(error, so_far))?;
                    collector.state = State::Nodes(Box::new(self.unfold(literals, so_far)?));
                }
                if let State::Nodes(nodes) = &mut collector.state {
                    nodes.push(name, id);
                }
                Ok(())
            }
        }
    }
}

impl Collector {
    /// Adds a literal to other literals, which together have the text `so_far`.
    fn add(&mut self, element: Element, so_far: Span) -> std::result::Result<(), DatumError> {
        match &mut self.state {
            State::Literals(elements, bytes) => {
                *bytes += size_of_val(&element) + element.value.memory_bytes();
                elements.push(element);
                if *bytes > EXPANSION_MAX * (so_far.end - so_far.start) + SLACK_BYTES {
                    let mut writer = Box::new(Writer::new());
                    if self.is_object {
                        writer.begin_object()
                    } else {
                        writer.begin_array()
                    }
                    elements.drain(..).try_for_each(|element| pack(&element, &mut writer))?;
                    self.state = State::Packing(writer);
                }
                Ok(())
            }
            State::Packing(writer) => pack(&element, writer),
            State::Nodes(_) => Ok(()),
        }
    }

    /// Returns the elements so far. The pseudo-type of an object is checked only if it is whole.
    fn finish(self, is_whole: bool) -> std::result::Result<Elements, DatumError> {
        let mut writer = match self.state {
            State::Literals(elements, _) => return Ok(Elements::Literals(elements)),
            State::Nodes(nodes) => return Ok(Elements::Nodes(nodes)),
            State::Packing(writer) => writer,
        };
        if !self.is_object {
            writer.end_array();
        } else if is_whole {
            writer.end_object(Duplicates::Reject, Literals::Refused)?;
        } else {
            writer.check_names()?;
            writer.end_object_as_is();
        }
        writer.take_datum().map(Elements::Packed)
    }
}

fn pack(element: &Element, writer: &mut Writer) -> std::result::Result<(), DatumError> {
    if let Some((name, _)) = &element.name {
        writer.unique_key(name)?;
    }
    writer.value(element.value.view());
    Ok(())
}

fn object_of(mut fields: Vec<Element>, span: Span) -> Result<Datum> {
    // The builder takes constant time for each field only if they are in order.
    fields.sort_by(|left, right| {
        left.name.as_ref().map(|(name, _)| name).cmp(&right.name.as_ref().map(|(name, _)| name))
    });
    let mut object = ObjectBuilder::with_capacity(fields.len());
    for Element { name, value, .. } in fields {
        let (name, span) = name.unwrap_or_default();
        if object.get(&name).is_some() {
            return Err(duplicate(&name, span));
        }
        object.insert(name, value);
    }
    object.into_datum().map_err(|error| invalid(error, span))
}

fn invalid(error: DatumError, span: Span) -> TextError {
    match error {
        DatumError::DuplicateKey(name) => duplicate(&name, span),
        other => TextError::new(other.to_string(), span),
    }
}

fn duplicate(name: &str, span: Span) -> TextError {
    TextError::new(format!("The field `{name}` is duplicated."), span)
}
