//! Parsing declarations (`const`, `let`, `var`) and sequences of queries.
//!
//! As with the JavaScript driver, a variable holds a part of a query and not its result: each use
//! inserts a copy of that part.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::scope_stack::{PARAMETERS_MAX, too_many_parameters};
use crate::text::literal::Elements;
use crate::text::parser::{NESTING_DEPTH_MAX, Parser, Part, Result};
use crate::text::span::{Span, TextError};
use crate::text::token::Token;
use crate::{Args, Node, Optargs, TermId, TermType};

/// The copies of variables may add this many bytes to a text, or twice its length if that is more.
/// Without a limit, each declaration could double the size of the query.
const COPIED_BYTES_MAX: usize = 1 << 20;

/// The variables that earlier texts of a session have declared.
#[derive(Clone, Default)]
pub struct Definitions(BTreeMap<String, Arc<Definition>>);

/// The meaning of a name.
#[derive(Clone)]
pub(super) enum Binding {
    /// The parameter of a function, with its number.
    Parameter(u32),
    Variable(Arc<Definition>),
}

/// The value of a variable.
pub(super) struct Definition {
    part: Part,
    /// The nodes of the part. They were in the tree from the position `first` on.
    nodes: Vec<Node>,
    spans: Vec<Span>,
    first: usize,
    /// The position of an `r.row` in it that does not belong to a function yet.
    row: Option<Span>,
    /// Length of its text in bytes, including the variables that it uses.
    bytes: usize,
    /// Upper bound for the length of its literal arrays.
    array_size_max: usize,
}

impl<'a> Parser<'a> {
    /// Parses the declarations before a query or a `return`.
    pub(super) fn declarations(&mut self) -> Result<()> {
        while matches!(self.token, Token::Name("const" | "let" | "var")) {
            self.advance()?;
            self.declaration()?;
            while self.take(&Token::Mark(','))? {
                self.declaration()?;
            }
            self.end_statement("`;`")?;
        }
        Ok(())
    }

    /// Reads the end of a statement: semicolons, a line break or the end of the text.
    pub(super) fn end_statement(&mut self, wanted: &str) -> Result<()> {
        let is_on_new_line = || self.text[self.end..self.span.start].contains(['\n', '\r']);
        if !matches!(self.token, Token::Mark(';') | Token::End) && !is_on_new_line() {
            return Err(self.unexpected(wanted));
        }
        while self.take(&Token::Mark(';'))? {}
        Ok(())
    }

    fn declaration(&mut self) -> Result<()> {
        let (name, span) = self.name("the name of a variable")?;
        if matches!(name, "r" | "true" | "false" | "null" | "function" | "new" | "return") {
            return Err(TextError::new(format!("`{name}` cannot be the name of a variable."), span));
        }
        self.expect('=')?;
        let (first, copied, outer) = (self.ast.len(), self.copied_bytes, self.row.take());
        let part = self.expression()?;
        let definition = Definition {
            part,
            nodes: self.ast.split_off(first),
            spans: self.spans.drain(first..).collect(),
            first,
            row: std::mem::replace(&mut self.row, outer),
            bytes: self.end - span.end + self.copied_bytes - copied,
            array_size_max: self.ast.array_size_max(),
        };
        self.depths.truncate(first);
        self.size.set_aside(definition.nodes.len());
        self.bind(name, Binding::Variable(Arc::new(definition)), span)
    }

    /// Makes a name visible.
    pub(super) fn bind(&mut self, name: &'a str, binding: Binding, span: Span) -> Result<()> {
        if self.names.len() == PARAMETERS_MAX {
            return Err(TextError::new(too_many_parameters(), span));
        }
        self.names.push(name, binding);
        Ok(())
    }

    /// The value of a parameter or variable, if there is one with this name.
    pub(super) fn bound(&mut self, name: &str, span: Span) -> Result<Option<Part>> {
        let binding = self.names.find(name).map(|(_, binding)| binding.clone());
        match binding {
            Some(Binding::Parameter(number)) => {
                let number = self.constant(number.into(), span)?;
                self.term(TermType::Var, Args::from_slice(&[number]), Optargs::new(), span).map(Some)
            }
            Some(Binding::Variable(definition)) => self.copy(&definition, span, true).map(Some),
            None => match self.earlier.and_then(|earlier| earlier.0.get(name)) {
                Some(definition) => self.copy(definition, span, false).map(Some),
                None => Ok(None),
            },
        }
    }

    /// Adds the variables of this text to those of a session.
    pub(super) fn definitions(&self) -> Definitions {
        let mut all = self.earlier.cloned().unwrap_or_default();
        for (name, binding) in self.names.iter() {
            if let Binding::Variable(definition) = binding {
                all.0.insert(name.to_owned(), Arc::clone(definition));
            }
        }
        all
    }

    /// Copies the value of a variable to its use at `span`. Errors in a variable of another text refer to that use.
    fn copy(&mut self, definition: &Definition, span: Span, is_of_this_text: bool) -> Result<Part> {
        self.copied_bytes += definition.bytes;
        let bytes_max =
            COPIED_BYTES_MAX.max(2 * self.text.len()).max(if is_of_this_text { 0 } else { definition.bytes });
        if self.copied_bytes > bytes_max {
            let message = format!(
                "Each use of a variable copies its text, and the copies take more than {bytes_max} bytes. Use r.do(value, name => ..) to evaluate a value once."
            );
            return Err(TextError::new(message, span));
        }
        let base = self.ast.len();
        let moved = |id: &mut TermId| *id = TermId::from_index((id.index() - definition.first + base) as u32);
        for (node, own) in definition.nodes.iter().zip(&definition.spans) {
            let span = if is_of_this_text { *own } else { span };
            match node.clone() {
                Node::Constant(value) => self.constant(value, span)?,
                Node::Term { term, mut args, mut optargs } => {
                    args.iter_mut().chain(optargs.iter_mut().map(|(_, id)| id)).for_each(moved);
                    self.term_node(term, args, optargs, span)?
                }
            };
        }
        self.ast.note_array_size(definition.array_size_max);
        if definition.row.is_some() {
            self.row.get_or_insert(span);
        }
        Ok(match definition.part.clone() {
            Part::Literal(value, _) if value.depth() > NESTING_DEPTH_MAX => return Err(self.too_deep(span)),
            Part::Literal(value, _) => Part::Literal(value, span),
            Part::Node(mut id) => {
                moved(&mut id);
                Part::Node(id)
            }
            Part::Object(mut fields, _) => {
                if fields.depth() > NESTING_DEPTH_MAX {
                    return Err(self.too_deep(span));
                }
                if let Elements::Nodes(nodes) = &mut fields {
                    nodes.fields.iter_mut().for_each(|(_, id)| moved(id));
                }
                if !is_of_this_text {
                    fields.move_to(span);
                }
                Part::Object(fields, span)
            }
        })
    }
}
