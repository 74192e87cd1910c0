//! Decoding terms from the JSON wire format.
//!
//! The decoder has its own stack, so the nesting depth of a query uses heap memory instead of the
//! caller's stack. Literals remain JSON until the decoder reaches something else or the end, and
//! are then packed together. The usual forms of terms are decoded faster, in [`crate::usual`].

use photondb_base::limits::QUERY_NESTING_DEPTH_MAX;
use photondb_datum::{Datum, DatumError, Text};

use crate::ast::first_duplicate;
use crate::check::is_certainly_valid;
use crate::lexer::{Kind, Lexer, Malformed};
use crate::literal::pack;
use crate::tree_size::{SizeCheck, TERMS_MAX, measure_wire, too_many_terms};
use crate::{Args, Ast, ErrorKind, Frame, Optargs, ReqlError, TermId, TermType, TreeBudget};

/// Initial capacity, which is enough for most queries.
const NODES_USUAL: usize = 24;
/// Numbers with at most this many digits are certainly less than 2^32.
const WHOLE_DIGITS_MAX: usize = 9;
/// Maximum number of elements in a term: its number, arguments and options.
const ELEMENTS_MAX: usize = 3;
const MALFORMED: &str = "Client is buggy (failed to deserialize query).";

impl From<Malformed> for ReqlError {
    fn from(_: Malformed) -> Self {
        Self::client(MALFORMED)
    }
}

/// A decoded part of a query.
#[derive(Clone, Copy)]
enum Part {
    /// A literal, with its range in `TermDecoder::plain`.
    Literal { start: usize, end: usize },
    /// A node of the tree.
    Node(TermId),
}

/// The part of a term that is read next.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// A positional argument, or the end of these.
    Args,
    /// An optional argument, or the end of these.
    Optargs,
    /// A field of a JSON object, or the end of the object.
    Fields,
}

/// A term or object whose end has not been read.
struct Level<'a> {
    term: TermType,
    stage: Stage,
    /// Whether no element of this stage has been read.
    first: bool,
    /// Whether all parts so far are literals, so that the whole may become one literal.
    literal: bool,
    /// The start of its JSON in `TermDecoder::plain`, while it is a literal.
    start: usize,
    /// Index of its first argument in `TermDecoder::args`.
    first_arg: usize,
    /// Index of its first option in `TermDecoder::optargs`.
    first_optarg: usize,
    /// Number of its parts so far.
    parts: usize,
    /// Number of elements read: number, arguments, options.
    elements: usize,
    /// The name of the current child.
    key: &'a [u8],
}

/// Decodes terms into a tree.
pub(crate) struct TermDecoder<'a> {
    pub(crate) lexer: Lexer<'a>,
    /// The whole query, if it is valid UTF-8.
    pub(crate) text: Option<&'a str>,
    pub(crate) ast: Ast,
    /// JSON of the literals that are not in the tree yet, without the markers of the wire format.
    plain: Vec<u8>,
    levels: Vec<Level<'a>>,
    /// The arguments of all levels that are not literals.
    args: Vec<TermId>,
    /// The options and fields of all levels that are not literals.
    optargs: Vec<(Text, TermId)>,
    /// The query from the start of the current outermost term.
    term_text: &'a [u8],
    pub(crate) size: SizeCheck<'a>,
    /// Whether everything so far has passed its checks: see [`crate::check`].
    pub(crate) is_checked: bool,
    /// Whether there was a write. It certainly is in an allowed place only if it is the last term.
    pub(crate) has_write: bool,
}

impl<'a> TermDecoder<'a> {
    pub(crate) fn new(text: &'a [u8], budget: Option<&'a dyn TreeBudget>) -> Self {
        Self {
            lexer: Lexer::new(text),
            text: std::str::from_utf8(text).ok(),
            ast: Ast::with_capacity(NODES_USUAL),
            plain: Vec::new(),
            levels: Vec::new(),
            args: Vec::new(),
            optargs: Vec::new(),
            term_text: text,
            size: SizeCheck::new(budget),
            is_checked: true,
            has_write: false,
        }
    }

    /// Decodes a term. It becomes a node without a parent.
    pub(crate) fn node(&mut self) -> Result<TermId, ReqlError> {
        self.term_text = self.lexer.rest();
        if let Some(term) = self.usual() {
            return Ok(term);
        }
        self.any_node()
    }

    /// Fails if the tree may not grow further.
    #[inline]
    pub(crate) fn check_size(&mut self) -> Result<(), ReqlError> {
        self.size.check(&mut self.ast, || measure_wire(self.term_text))
    }

    /// Decodes a term that may be written in any way.
    pub(crate) fn any_node(&mut self) -> Result<TermId, ReqlError> {
        loop {
            let mut finished = self.begin().map_err(|error| self.place(error, self.levels.len()))?;
            loop {
                if let Some(part) = finished {
                    if self.levels.is_empty() {
                        return self.add_part(part);
                    }
                    self.accept(part).map_err(|error| self.place(error, self.levels.len() - 1))?;
                }
                finished = self.advance().map_err(|error| self.place(error, self.levels.len() - 1))?;
                if finished.is_none() {
                    break;
                }
            }
        }
    }

    /// Begins a value. Returns it if it is complete. Otherwise a new level waits for its parts.
    fn begin(&mut self) -> Result<Option<Part>, ReqlError> {
        match self.lexer.kind()? {
            Kind::Array => self.begin_term(),
            Kind::Object => {
                self.lexer.expect(b'{')?;
                self.open(TermType::MakeObj, Stage::Fields)?;
                Ok(None)
            }
            _ => {
                let text = self.lexer.scalar()?;
                Ok(Some(if self.is_in_literal() {
                    self.literal(text)
                } else {
                    Part::Node(self.ast.add_constant(parse_literal(text)?))
                }))
            }
        }
    }

    /// Whether the next value may become part of a larger literal.
    fn is_in_literal(&self) -> bool {
        self.levels.last().is_some_and(|level| level.literal)
    }

    /// Begins `[number, arguments, options]`.
    fn begin_term(&mut self) -> Result<Option<Part>, ReqlError> {
        let mut first = true;
        self.lexer.expect(b'[')?;
        if !self.lexer.element(&mut first, b']')? {
            return Err(size_error(0));
        }
        let kind = self.lexer.kind()?;
        if kind != Kind::Number {
            let message = format!("Expected a TermType as a NUMBER but found {}.", kind.name());
            return Err(ReqlError::compile(message));
        }
        let (number, text) = self.number()?;
        let term = number.and_then(TermType::from_id).ok_or_else(|| {
            ReqlError::compile(format!("Unrecognized TermType: {}.", String::from_utf8_lossy(text)))
        })?;
        let more = self.lexer.element(&mut first, b']')?;
        if term == TermType::Datum {
            return self.raw_datum(more).map(Some);
        }
        if !more {
            return Ok(Some(match term {
                TermType::MakeArray => self.literal(b"[]"),
                TermType::MakeObj => self.literal(b"{}"),
                term => Part::Node(self.add_term(term, Args::new(), Optargs::new())),
            }));
        }
        let stage = match self.lexer.kind()? {
            Kind::Array => Stage::Args,
            Kind::Object => Stage::Optargs,
            _ => {
                self.lexer.value()?;
                self.count_elements(2)?;
                let message = "Second element in a Term is neither arguments nor optional arguments.";
                return Err(ReqlError::compile(message));
            }
        };
        self.lexer.expect(if stage == Stage::Args { b'[' } else { b'{' })?;
        self.open(term, stage)?;
        Ok(None)
    }

    /// Reads `[1, value]`. The value is never treated as a term.
    fn raw_datum(&mut self, present: bool) -> Result<Part, ReqlError> {
        // RethinkDB counts the term number among the items.
        let count_error =
            |count| ReqlError::compile(format!("Expected 3 items in array, but found {}.", count + 1));
        if !present {
            return Err(count_error(1));
        }
        let (text, depth) = self.lexer.value()?;
        if self.levels.len() + depth > QUERY_NESTING_DEPTH_MAX {
            return Err(depth_error());
        }
        if self.lexer.element(&mut false, b']')? {
            let is_object = self.lexer.kind()? == Kind::Object;
            self.lexer.value()?;
            self.count_elements(3)?;
            return Err(if is_object { count_error(3) } else { third_element_error() });
        }
        // An upper bound: an element and its comma take at least two bytes.
        self.ast.note_array_size(text.len() / 2);
        Ok(self.literal(text))
    }

    fn open(&mut self, term: TermType, stage: Stage) -> Result<(), ReqlError> {
        if self.levels.len() == QUERY_NESTING_DEPTH_MAX {
            return Err(depth_error());
        }
        let bracket = match (term, stage) {
            (TermType::MakeArray, Stage::Args) => Some(b'['),
            (TermType::MakeObj, Stage::Fields | Stage::Optargs) => Some(b'{'),
            _ => None,
        };
        self.levels.push(Level {
            term,
            stage,
            first: true,
            literal: bracket.is_some(),
            start: self.plain.len(),
            first_arg: self.args.len(),
            first_optarg: self.optargs.len(),
            parts: 0,
            elements: 2,
            key: b"",
        });
        self.plain.extend(bracket);
        Ok(())
    }

    /// Adds a part to the current level.
    fn accept(&mut self, part: Part) -> Result<(), ReqlError> {
        let Some(&Level { key, literal, parts, .. }) = self.levels.last() else { return Ok(()) };
        if parts >= TERMS_MAX {
            return Err(too_many_terms());
        }
        match part {
            Part::Literal { .. } if literal => self.plain.push(b','),
            part => {
                let id = self.add_part(part).map_err(|error| self.below(error, parts, key))?;
                if literal {
                    self.unfold()?;
                }
                self.add_child(key, id)?;
            }
        }
        if let Some(level) = self.levels.last_mut() {
            level.parts += 1;
        }
        Ok(())
    }

    /// Makes a node a child of the current level. `key` is empty for a positional argument.
    fn add_child(&mut self, key: &[u8], id: TermId) -> Result<(), ReqlError> {
        match key {
            [] => self.args.push(id),
            key => self.optargs.push((text_of(key)?, id)),
        }
        self.check_size()
    }

    /// Called for the first part that is not a literal. Converts its older siblings to nodes.
    fn unfold(&mut self) -> Result<(), ReqlError> {
        let Some(level) = self.levels.last_mut() else { return Ok(()) };
        level.literal = false;
        let Level { term, start, parts, .. } = *level;
        let mut plain = std::mem::take(&mut self.plain);
        // The siblings follow the bracket, each with a comma after it.
        let mut siblings = Lexer::new(&plain[start + 1..]);
        for position in 0..parts {
            let mut key = &[][..];
            if term == TermType::MakeObj {
                key = siblings.scalar()?;
                siblings.expect(b':')?;
            }
            let value =
                parse_literal(siblings.value()?.0).map_err(|error| self.below(error, position, key))?;
            siblings.expect(b',')?;
            let id = self.ast.add_constant(value);
            self.add_child(key, id)?;
        }
        plain.truncate(start);
        self.plain = plain;
        Ok(())
    }

    /// Moves to the next part of the current level. Returns `None` if a value follows, and the
    /// finished part if the level has ended.
    fn advance(&mut self) -> Result<Option<Part>, ReqlError> {
        loop {
            let Some(level) = self.levels.last_mut() else { return Ok(None) };
            let close = if level.stage == Stage::Args { b']' } else { b'}' };
            if self.lexer.element(&mut level.first, close)? {
                // An array with options is not a literal.
                if level.stage == Stage::Optargs && level.literal && level.term == TermType::MakeArray {
                    self.unfold()?;
                }
                let Some(level) = self.levels.last_mut() else { return Ok(None) };
                if level.stage != Stage::Args {
                    if self.lexer.kind()? != Kind::String {
                        return Err(Malformed.into());
                    }
                    level.key = self.lexer.scalar()?;
                    self.lexer.expect(b':')?;
                    if level.literal {
                        self.plain.extend_from_slice(level.key);
                        self.plain.push(b':');
                    }
                }
                return Ok(None);
            }
            match level.stage {
                Stage::Fields => return self.finish().map(Some),
                Stage::Optargs => {
                    let elements = level.elements;
                    self.end_term(elements)?;
                    return self.finish().map(Some);
                }
                Stage::Args => {
                    if !self.lexer.element(&mut false, b']')? {
                        return self.finish().map(Some);
                    }
                    if self.lexer.kind()? != Kind::Object {
                        self.lexer.value()?;
                        self.count_elements(3)?;
                        return Err(third_element_error());
                    }
                    self.lexer.expect(b'{')?;
                    level.stage = Stage::Optargs;
                    level.first = true;
                    level.elements = 3;
                    if level.term == TermType::MakeObj && level.parts == 0 {
                        level.literal = true;
                        level.start = self.plain.len();
                        self.plain.push(b'{');
                    }
                }
            }
        }
    }

    /// Ends the current level.
    fn finish(&mut self) -> Result<Part, ReqlError> {
        let Some(&Level { term, literal, start, first_arg, first_optarg, parts, .. }) = self.levels.last()
        else {
            return Err(Malformed.into());
        };
        if literal {
            if term == TermType::MakeArray {
                self.ast.note_array_size(parts);
            }
            close(&mut self.plain, if term == TermType::MakeArray { b']' } else { b'}' });
            self.levels.pop();
            return Ok(Part::Literal { start, end: self.plain.len() });
        }
        if parts == 0 && matches!(term, TermType::MakeArray | TermType::MakeObj) {
            self.levels.pop();
            return Ok(self.literal(if term == TermType::MakeArray { b"[]" } else { b"{}" }));
        }
        let args: Args = self.args.drain(first_arg..).collect();
        let optargs: Optargs = self.optargs.drain(first_optarg..).collect();
        if let Some(position) = first_duplicate(&optargs) {
            return Err(duplicate_error(term, &optargs[position].0));
        }
        self.levels.pop();
        Ok(Part::Node(self.add_term(term, args, optargs)))
    }

    /// Adds a term, and updates whether the tree still needs checks.
    pub(crate) fn add_term(&mut self, term: TermType, args: Args, optargs: Optargs) -> TermId {
        self.is_checked &= !self.has_write && is_certainly_valid(&self.ast, term, &args, &optargs);
        self.has_write |= term.info().effect.is_write();
        self.ast.add_term(term, args, optargs)
    }

    /// Fails if a term has elements after its options. `size` is the number of elements read.
    fn end_term(&mut self, size: usize) -> Result<(), ReqlError> {
        if !self.lexer.element(&mut false, b']')? {
            return Ok(());
        }
        self.lexer.value()?;
        self.count_elements(size + 1)?;
        Err(ReqlError::compile("Second and third element in a term are both optional arguments."))
    }

    /// Reads the rest of a term of which `size` elements were read. Fails if there are too many.
    fn count_elements(&mut self, mut size: usize) -> Result<(), ReqlError> {
        while self.lexer.element(&mut false, b']')? {
            self.lexer.value()?;
            size += 1;
        }
        if size > ELEMENTS_MAX { Err(size_error(size)) } else { Ok(()) }
    }

    /// Converts the part at the end of the buffer to a node.
    fn add_part(&mut self, part: Part) -> Result<TermId, ReqlError> {
        match part {
            Part::Node(id) => Ok(id),
            Part::Literal { start, end } => {
                let value = parse_literal(&self.plain[start..end])?;
                self.plain.truncate(start);
                Ok(self.ast.add_constant(value))
            }
        }
    }

    fn literal(&mut self, text: &[u8]) -> Part {
        let start = self.plain.len();
        self.plain.extend_from_slice(text);
        Part::Literal { start, end: self.plain.len() }
    }

    /// Reads the name of an option and the colon after it.
    pub(crate) fn key(&mut self) -> Result<Text, ReqlError> {
        if self.lexer.kind()? != Kind::String {
            return Err(Malformed.into());
        }
        let key = text_of(self.lexer.scalar()?)?;
        self.lexer.expect(b':')?;
        Ok(key)
    }

    /// Reads the number of a term or a query type, and its text. The number is `None` if it is not
    /// a whole one, and then stands for no term.
    pub(crate) fn number(&mut self) -> Result<(Option<u64>, &'a [u8]), ReqlError> {
        let bytes = self.lexer.scalar()?;
        // The usual case.
        if bytes.len() <= WHOLE_DIGITS_MAX && bytes.iter().all(u8::is_ascii_digit) {
            return Ok((Some(bytes.iter().fold(0, |n, digit| n * 10 + u64::from(digit - b'0'))), bytes));
        }
        let text = std::str::from_utf8(bytes).map_err(|_| Malformed)?;
        let number: f64 = text.parse().map_err(|_| Malformed)?;
        let whole = number >= 0.0 && number <= f64::from(u32::MAX) && number.fract() == 0.0;
        Ok((whole.then_some(number as u64), bytes))
    }

    /// Adds the path through the first `count` levels to an error.
    fn place(&self, mut error: ReqlError, count: usize) -> ReqlError {
        for level in self.levels[..count].iter().rev() {
            error = below(error, level, level.parts);
        }
        error
    }

    /// Adds the step to a child of the current level to an error.
    fn below(&self, error: ReqlError, position: usize, key: &[u8]) -> ReqlError {
        match self.levels.last() {
            Some(level) => below(error, &Level { key, ..*level }, position),
            None => error,
        }
    }
}

/// Adds the step to a child of a level to an error. Errors of the driver have no location.
fn below(error: ReqlError, level: &Level<'_>, position: usize) -> ReqlError {
    if error.kind == ErrorKind::Client {
        return error;
    }
    if level.stage == Stage::Args {
        return error.below(Frame::Position(position as u32));
    }
    match text_of(level.key) {
        Ok(name) => error.below(Frame::Optarg(name)),
        Err(_) => error,
    }
}

/// Closes a literal array or object. The bracket replaces the comma after the last element.
fn close(plain: &mut Vec<u8>, bracket: u8) {
    match plain.last_mut() {
        Some(last @ b',') => *last = bracket,
        _ => plain.push(bracket),
    }
}

/// The content of a JSON string.
fn text_of(literal: &[u8]) -> Result<Text, ReqlError> {
    match parse_literal(literal)? {
        Datum::String(text) => Ok(text),
        _ => Err(Malformed.into()),
    }
}

fn third_element_error() -> ReqlError {
    ReqlError::compile("Third element in a Term is not optional arguments.")
}

fn size_error(size: usize) -> ReqlError {
    ReqlError::compile(format!("Expected between 1 and 3 elements in a raw term, but found {size}."))
}

fn depth_error() -> ReqlError {
    DatumError::NestingTooDeep { max: QUERY_NESTING_DEPTH_MAX }.into()
}

fn duplicate_field_error(name: &str) -> ReqlError {
    ReqlError::compile(format!("Duplicate object key: {name}."))
}

fn duplicate_error(term: TermType, name: &Text) -> ReqlError {
    match term {
        TermType::MakeObj => duplicate_field_error(name.as_str()),
        _ => ReqlError::compile(format!("Duplicate optional argument: {}", name.as_str())),
    }
}

/// Packs a literal. Malformed JSON is an error of the driver. An invalid value is an error of the
/// query.
fn parse_literal(text: &[u8]) -> Result<Datum, ReqlError> {
    pack(text).map_err(|error| match error {
        DatumError::Json { kind, offset, .. } => {
            crate::literal::string_error(text, kind, offset).unwrap_or_else(|| Malformed.into())
        }
        DatumError::DuplicateKey(name) => duplicate_field_error(&name),
        other => other.into(),
    })
}
