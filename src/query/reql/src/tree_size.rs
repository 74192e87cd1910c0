//! Limiting the size of a syntax tree while a query is read.
//!
//! A node takes up to 50 times the memory of its text. So when a tree turns out to be large, the
//! nodes of the whole query are counted without building them. The query is then refused at once,
//! or their memory is taken from a budget. Small trees cost one comparison for each node.

use photondb_base::limits::QUERY_NESTING_DEPTH_MAX;

use crate::lexer::{Lexer, Malformed};
use crate::{Ast, ReqlError, TermType};

/// Maximum number of terms in a query, and of elements in a `MAKE_ARRAY` term.
pub(crate) const TERMS_MAX: usize = 4_000_000;
/// The memory of trees with fewer nodes is not counted.
pub const NODES_UNCOUNTED: usize = 16_384;

/// Grants the memory for syntax trees.
pub trait TreeBudget {
    /// Takes more bytes, or returns the error for the query.
    fn take(&self, bytes: usize) -> Result<(), ReqlError>;
}

pub(crate) fn too_many_terms() -> ReqlError {
    ReqlError::resource_limit(format!("Query too large: it has more than {TERMS_MAX} terms."))
}

/// Checks the size of a growing tree.
pub(crate) struct SizeCheck<'a> {
    budget: Option<&'a dyn TreeBudget>,
    /// Number of nodes that need no further check.
    granted: usize,
    /// Number of nodes in the query, once they were counted.
    estimate: Option<usize>,
    /// Number of nodes that are kept outside of the tree.
    aside: usize,
}

impl<'a> SizeCheck<'a> {
    pub(crate) const fn new(budget: Option<&'a dyn TreeBudget>) -> Self {
        Self { budget, granted: NODES_UNCOUNTED, estimate: None, aside: 0 }
    }

    /// Goes on counting nodes that were moved out of the tree.
    pub(crate) const fn set_aside(&mut self, nodes: usize) {
        self.aside += nodes;
    }

    /// Whether a tree with this many nodes needs no further check.
    #[inline]
    pub(crate) const fn is_granted(&self, nodes: usize) -> bool {
        nodes + self.aside <= self.granted
    }

    /// Whether a tree with this many nodes is larger than was expected.
    #[inline]
    pub(crate) const fn is_past_estimate(&self, nodes: usize) -> bool {
        nodes > self.granted && self.estimate.is_some()
    }

    /// Fails if the tree is too large, or will be. `measure` estimates its final number of nodes.
    #[inline]
    pub(crate) fn check(&mut self, ast: &mut Ast, measure: impl FnOnce() -> usize) -> Result<(), ReqlError> {
        if self.is_granted(ast.len()) {
            return Ok(());
        }
        let estimate = *self.estimate.get_or_insert_with(measure);
        self.grant(ast, estimate)
    }

    #[cold]
    fn grant(&mut self, ast: &mut Ast, estimate: usize) -> Result<(), ReqlError> {
        let used = ast.len() + self.aside;
        if estimate.max(used) > TERMS_MAX {
            return Err(too_many_terms());
        }
        // Beyond the estimate, the tree grows in steps of a quarter.
        let nodes = (estimate + NODES_UNCOUNTED).max(used + used / 4).min(TERMS_MAX);
        if let Some(budget) = self.budget {
            budget.take((nodes - self.granted) * Ast::NODE_BYTES)?;
        }
        self.granted = nodes;
        ast.reserve(nodes + 1 - self.aside);
        Ok(())
    }
}

/// Counts the nodes of a tree from the brackets and values of its query.
#[derive(Default)]
pub(crate) struct NodeCounter {
    nodes: usize,
    /// The open brackets, outermost first.
    open: Vec<List>,
}

/// The contents of a bracket.
struct List {
    literals: usize,
    /// Whether the list is a term or contains one. Then each of its literals is a node.
    has_terms: bool,
}

impl NodeCounter {
    pub(crate) fn depth(&self) -> usize {
        self.open.len()
    }

    /// Opens the arguments of a term, or an array or object that may be a literal.
    pub(crate) fn open(&mut self, is_term: bool) {
        self.open.push(List { literals: 0, has_terms: is_term });
    }

    pub(crate) fn literal(&mut self) {
        if let Some(list) = self.open.last_mut() {
            list.literals += 1;
        }
    }

    /// Counts an element that is not a literal.
    pub(crate) fn term(&mut self, nodes: usize) {
        self.nodes += nodes;
        if let Some(list) = self.open.last_mut() {
            list.has_terms = true;
        }
    }

    pub(crate) fn close(&mut self) {
        match self.open.pop() {
            Some(List { literals, has_terms: true }) => self.term(literals + 1),
            _ => self.literal(),
        }
    }

    /// The number of nodes. Lists that are still open count, too.
    pub(crate) fn finish(mut self) -> usize {
        while !self.open.is_empty() {
            self.close();
        }
        self.nodes
    }
}

/// Counts the nodes for the term at the start of a text in the wire format, up to its first error.
pub(crate) fn measure_wire(text: &[u8]) -> usize {
    let mut counter = NodeCounter::default();
    // The decoder reports errors.
    count_wire(&mut Lexer::new(text), &mut counter).ok();
    counter.finish()
}

/// The meaning of a bracket in the wire format.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Bracket {
    Term,
    /// The arguments or options of a term.
    Parts,
    Object,
}

fn count_wire(lexer: &mut Lexer<'_>, counter: &mut NodeCounter) -> Result<(), Malformed> {
    let mut brackets = Vec::new();
    while counter.depth() <= QUERY_NESTING_DEPTH_MAX {
        let is_in_term = brackets.last() == Some(&Bracket::Term);
        if is_in_term && (lexer.take(b'[') || lexer.take(b'{')) {
            brackets.push(Bracket::Parts);
        } else if lexer.take(b'{') {
            brackets.push(Bracket::Object);
            counter.open(false);
        } else if lexer.take(b'[') {
            let term = lexer.term_number().and_then(TermType::from_id);
            brackets.push(Bracket::Term);
            counter.open(!matches!(term, Some(TermType::Datum | TermType::MakeArray | TermType::MakeObj)));
            if term == Some(TermType::Datum) && lexer.take(b',') {
                lexer.value()?;
            }
        } else if lexer.take(b']') || lexer.take(b'}') {
            if brackets.pop() != Some(Bracket::Parts) {
                counter.close();
            }
        } else if !lexer.take(b',') {
            lexer.scalar()?;
            if !lexer.take(b':') {
                counter.literal();
            }
        }
        if brackets.is_empty() {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nodes_of_the_wire_form_are_counted() {
        for text in [
            r#"[24,[1,2,[2,[3,{"a":[2,[]]}]]]]"#,
            r#"[56,[[15,["t"]],[2,[{"a":1,"at":[103,[]]},{"a":[1,[5,[6]]]}]]],{"conflict":"update"}]"#,
            r#"[38,[[2,[1]],[69,[[2,[1]],[3,{"b":[10,[1]],"c":"]"}]]]]]"#,
        ] {
            let nodes = crate::decode_term(text.as_bytes()).expect(text).len();
            assert_eq!(measure_wire(format!("{text},[13]").as_bytes()), nodes, "{text}");
        }
    }
}
