//! Built-in functions in a syntax tree. Drivers cannot send new terms, so such a function is `r.js('builtin:trim')`.

use crate::{Ast, TermId, TermType};

/// The name of the built-in function, if the argument of `r.js` is one instead of a script.
pub fn builtin_name(source: &str) -> Option<&str> {
    source.strip_prefix("builtin:")
}

impl Ast {
    /// The name, if a node is `r.js` with a literal that names a built-in function.
    pub fn builtin_call(&self, id: TermId) -> Option<&str> {
        match (self.term_type(id), self.args(id)) {
            (TermType::Javascript, [source]) => builtin_name(self.constant(*source)?.as_str()?),
            _ => None,
        }
    }
}
