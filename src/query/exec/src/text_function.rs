//! Functions that the settings of tables contain as ReQL text.

use std::sync::Arc;

use photondb_plan::{FunctionTemplate, lower_function};
use photondb_reql::text::{TextLimits, TextQuery};
use photondb_reql::{Ast, TermId, TermType};

use crate::view::{SmallTree, term_name};

/// Parses and checks a function with these parameters. `objection` returns why a term cannot be used in it. The error says
/// what is wrong.
pub(crate) fn parse(
    text: &str,
    parameters: &[&str],
    objection: impl Fn(&Ast, TermId, TermType) -> Option<&'static str>,
) -> Result<Arc<FunctionTemplate>, String> {
    let limits = TextLimits { budget: Some(&SmallTree), ..TextLimits::default() };
    let ast = TextQuery::parse_within(text, limits).map_err(|error| error.message)?.ast;
    let root = ast.root();
    let is_function = ast.term_type(root) == TermType::Func;
    if !is_function || ast.parameters(root).is_none_or(|found| found.len() != parameters.len()) {
        return Err(format!("Expected a function of the form `({}) => ...`.", parameters.join(", ")));
    }
    if ast.terms().any(|(id, _)| ast.plugin_call(id).is_some()) {
        return Err("Plugins cannot be called here.".to_owned());
    }
    if let Some((term, reason)) = ast.terms().find_map(|(id, term)| Some((term, objection(&ast, id, term)?)))
    {
        return Err(format!("`{}` cannot be used here, because {reason}.", term_name(term)));
    }
    lower_function(Arc::new(ast)).map_err(|error| error.message)
}
