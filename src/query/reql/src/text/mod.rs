//! ReQL as text, in the syntax of the JavaScript driver.
//!
//! `r.table('users').filter(row => row('age').gt(21)).limit(10)`: method chains, arrow functions
//! and `function (x) { return .. }`, object and array literals, strings with any of the three
//! quotes, `r.row`, comments, and options as a last object in either spelling (`returnChanges`,
//! `return_changes`). Terms can also have their Python names (`order_by`). Variables (`const`,
//! `let`, `var`) name parts of a query, and `new Date(..)` is a time. This is not JavaScript:
//! operators are methods, and there are no loops or conditions.
//!
//! Errors refer to a position in the text, even those found later, because every node of the tree
//! has a position: see [`TextQuery::span`].

mod call;
mod date;
mod function;
mod literal;
mod parser;
mod size;
mod span;
mod statement;
mod suggestion;
mod token;

use crate::{Ast, Frame, ReqlError, TreeBudget, check};

pub use call::{method_name, methods, option_names};
pub use span::{Span, TextError, excerpt};
pub use statement::Definitions;

/// Limits that are checked while a text is read.
#[derive(Clone, Copy)]
pub struct TextLimits<'a> {
    /// Maximum length of a literal array: the `array_limit` of the query, if it is known.
    pub array_size_max: usize,
    /// Grants the memory of a large tree before it is built.
    pub budget: Option<&'a dyn TreeBudget>,
}

impl Default for TextLimits<'_> {
    fn default() -> Self {
        Self { array_size_max: usize::MAX, budget: None }
    }
}

/// A query that was parsed from text.
#[derive(Clone, Debug)]
pub struct TextQuery {
    /// The same tree as for a query in the wire format.
    pub ast: Ast,
    spans: Vec<Span>,
}

impl TextQuery {
    /// Parses and checks one query. Declarations may precede it, and a semicolon may follow it.
    pub fn parse(text: &str) -> Result<Self, TextError> {
        Self::parse_within(text, TextLimits::default())
    }

    /// Like [`TextQuery::parse`], but stops as soon as the query exceeds a limit.
    pub fn parse_within(text: &str, limits: TextLimits<'_>) -> Result<Self, TextError> {
        parser::parse(text, limits)
    }

    /// Parses and checks queries and declarations that are separated by semicolons or line breaks.
    /// They can use the variables in `definitions`. If the text is valid, its own are added.
    pub fn parse_all(text: &str, definitions: &mut Definitions) -> Result<Vec<Self>, TextError> {
        parser::parse_all(text, definitions)
    }

    fn checked(ast: Ast, spans: Vec<Span>) -> Result<Self, TextError> {
        let query = Self { ast, spans };
        check(&query.ast, query.ast.root()).map_err(|error| query.locate(&error))?;
        Ok(query)
    }

    /// The part of the text from which the term at the end of a backtrace was parsed.
    pub fn span(&self, backtrace: &[Frame]) -> Span {
        let mut id = self.ast.root();
        for frame in backtrace {
            let next = match frame {
                Frame::Position(position) => self.ast.args(id).get(*position as usize).copied(),
                Frame::Optarg(name) => self.ast.optarg(id, name.as_str()),
            };
            // Parts of a literal do not have their own nodes.
            let Some(next) = next else { break };
            id = next;
        }
        self.spans.get(id.index()).copied().unwrap_or_default()
    }

    /// Adds the position in the text to an error.
    pub fn locate(&self, error: &ReqlError) -> TextError {
        TextError::new(error.message.clone(), self.span(&error.backtrace))
    }
}
