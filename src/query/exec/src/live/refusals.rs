//! Queries whose feeds would differ from their results without saying so.

use photondb_reql::{Ast, TermId, TermType as T};

use crate::error::{EvalError, Result};

const AS_A_VALUE: &str = "To use its current value, compute it first: `value.do(v => query.changes())`.";

/// Refuses the time and reads of tables in the arguments of a query, except in those that are `followed`. They would be
/// evaluated only once.
pub(super) fn check_all_followed(ast: &Ast, query: TermId, followed: &[TermId]) -> Result<()> {
    // With each term: whether its rows are the input of the result, and whether it is inside a followed argument.
    let mut left = vec![(query, true, false)];
    while let Some((node, is_input, is_followed)) = left.pop() {
        let (term, is_followed) = (ast.term_type(node), is_followed || followed.contains(&node));
        let what = match term {
            T::Now => Some("`r.now`"),
            T::Table if !is_input && !is_followed => Some("this subquery"),
            _ => None,
        };
        if let Some(what) = what {
            let message =
                format!("A changefeed on an aggregate or a join cannot follow {what}.  {AS_A_VALUE}");
            return Err(EvalError::logic(message).at(node));
        }
        let passes_rows = |position| is_input && term != T::Table && (position == 0 || term == T::Union);
        let arguments = ast.args(node).iter().enumerate();
        left.extend(arguments.map(|(position, argument)| (*argument, passes_rows(position), is_followed)));
        left.extend(ast.optargs(node).iter().map(|(_, option)| (*option, false, is_followed)));
    }
    Ok(())
}

/// The error for terms between an aggregate and `changes`.
pub(super) fn after_aggregate() -> EvalError {
    EvalError::logic(
        "Cannot call `changes` after terms that change the result of an aggregate or of groups.  Call it right after \
         `count`, `sum`, `avg`, `min` or `max`, and apply them to the changes, or create a view.",
    )
}
