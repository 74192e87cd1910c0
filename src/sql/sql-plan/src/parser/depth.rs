//! Limits the depth of syntax trees, which are copied, compared and dropped by recursion.
//!
//! `sqlparser` limits nesting, but builds a chain of operators in a loop, as a tree that is as deep as the chain is long.
//! Programs generate long chains of `AND`, `OR` and `UNION`, so these are balanced instead of refused.

use std::mem;
use std::ops::ControlFlow;

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::ast::{self, BinaryOperator, Expr, SetExpr, SetOperator, VisitMut, VisitorMut};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::tokens::keyword;

/// Levels of expressions, subqueries, views and joins in a statement.
pub(crate) const DEPTH_MAX: usize = 300;
/// The stack that it takes to drop a tree that has not been checked, for each of its tokens.
const STACK_PER_TOKEN_BYTES: usize = 256;
const STACK_MIN_BYTES: usize = 256 << 10;
const JOINS_MAX: usize = 1_000;
/// `sqlparser` reads `a JOIN b JOIN c ON … ON …` by a recursion that does not check its stack. This is enough for all joins at
/// the deepest level. Only the pages that are used take memory.
const JOIN_STACK_BYTES: usize = 64 << 20;

pub(crate) fn too_deep() -> Error {
    Error::new(
        SqlState::STATEMENT_TOO_COMPLEX,
        format!("the statement has more than {DEPTH_MAX} levels of nesting"),
    )
}

/// Builds a tree from tokens, and refuses it if it is too deep.
pub(super) fn limited<T: VisitMut>(
    tokens: Vec<TokenWithSpan>,
    build: impl FnOnce(Vec<TokenWithSpan>) -> Result<T>,
) -> Result<T> {
    check_parentheses(&tokens)?;
    check_dimensions(&tokens)?;
    let token_count = tokens.len();
    let join_bytes = match tokens.iter().filter(|next| keyword(next) == Keyword::JOIN).count() {
        0..=2 => 0,
        3..=JOINS_MAX => JOIN_STACK_BYTES,
        _ => {
            return Err(Error::new(
                SqlState::STATEMENT_TOO_COMPLEX,
                format!("the statement has more than {JOINS_MAX} joins"),
            ));
        }
    };
    let stack_bytes = STACK_MIN_BYTES + token_count * STACK_PER_TOKEN_BYTES + join_bytes;
    stacker::maybe_grow(stack_bytes, 2 * stack_bytes, || {
        let mut tree = build(tokens)?;
        if token_count > DEPTH_MAX && tree.visit(&mut Balancer::default()).is_break() {
            return Err(too_deep());
        }
        Ok(tree)
    })
}

/// Refuses too many open parentheses. The parser would look ahead over all of them at each level, until it reaches its own limit.
fn check_parentheses(tokens: &[TokenWithSpan]) -> Result<()> {
    let mut depth = 0_usize;
    for next in tokens {
        match next.token {
            Token::LParen if depth == DEPTH_MAX => return Err(too_deep()),
            Token::LParen => depth += 1,
            Token::RParen => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    Ok(())
}

/// Refuses a type such as `int[][]…` with too many dimensions. Each is a level of the tree that no visitor sees.
fn check_dimensions(tokens: &[TokenWithSpan]) -> Result<()> {
    let is_dimension = |next: &TokenWithSpan| match &next.token {
        Token::Word(word) => word.keyword == Keyword::ARRAY,
        other => matches!(other, Token::LBracket | Token::RBracket | Token::Number(..)),
    };
    if tokens.split(|next| !is_dimension(next)).any(|run| run.len() > DEPTH_MAX) {
        Err(too_deep())
    } else {
        Ok(())
    }
}

#[derive(Default)]
struct Balancer {
    depth: usize,
    /// The depths at which the enclosing queries begin.
    query_depths: Vec<usize>,
}

impl Balancer {
    fn descend(&mut self, levels: usize) -> ControlFlow<()> {
        self.depth += levels;
        if self.depth > DEPTH_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    }
}

impl VisitorMut for Balancer {
    type Break = ();

    fn pre_visit_expr(&mut self, expr: &mut Expr) -> ControlFlow<()> {
        balance_logic(expr);
        self.descend(1)
    }

    fn post_visit_expr(&mut self, _expr: &mut Expr) -> ControlFlow<()> {
        self.depth -= 1;
        ControlFlow::Continue(())
    }

    fn pre_visit_query(&mut self, query: &mut ast::Query) -> ControlFlow<()> {
        balance_unions(&mut query.body);
        let mut levels = 0;
        let mut pending = vec![(&*query.body, 1)];
        while let Some((body, level)) = pending.pop() {
            levels = level.max(levels);
            if let SetExpr::SetOperation { left, right, .. } = body {
                pending.extend([(&**left, level + 1), (&**right, level + 1)]);
            }
        }
        self.query_depths.push(self.depth);
        self.descend(levels)
    }

    fn post_visit_query(&mut self, _query: &mut ast::Query) -> ControlFlow<()> {
        self.depth = self.query_depths.pop().unwrap_or_default();
        ControlFlow::Continue(())
    }
}

fn balance_logic(root: &mut Expr) {
    let Expr::BinaryOp { op: operator @ (BinaryOperator::And | BinaryOperator::Or), right, .. } = &*root
    else {
        return;
    };
    if matches!(&**right, Expr::BinaryOp { op, .. } if op == operator) {
        return; // It is balanced already.
    }
    let operator = operator.clone();
    let mut rest = mem::replace(root, Expr::Tuple(Vec::new()));
    let mut operands = Vec::new();
    loop {
        match rest {
            Expr::BinaryOp { left, op, right } if op == operator => {
                operands.push(*right);
                rest = *left;
            }
            first => break operands.push(first),
        }
    }
    *root = balanced(operands, &|left, right| Expr::BinaryOp { left, op: operator.clone(), right });
}

fn balance_unions(root: &mut SetExpr) {
    let SetExpr::SetOperation { op: SetOperator::Union, set_quantifier, left, .. } = root else { return };
    // The last operand stays where it is, because it may be the step of a recursion.
    let quantifier = *set_quantifier;
    let empty = SetExpr::Values(ast::Values { explicit_row: false, value_keyword: false, rows: Vec::new() });
    let mut rest = mem::replace(&mut **left, empty);
    let mut operands = Vec::new();
    loop {
        match rest {
            SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier, right }
                if set_quantifier == quantifier =>
            {
                operands.push(*right);
                rest = *left;
            }
            first => break operands.push(first),
        }
    }
    let union = |left, right| SetExpr::SetOperation {
        left,
        op: SetOperator::Union,
        set_quantifier: quantifier,
        right,
    };
    **left = balanced(operands, &union);
}

/// Combines operands, which are listed from the last to the first.
fn balanced<T>(mut operands: Vec<T>, combine: &impl Fn(Box<T>, Box<T>) -> T) -> T {
    if operands.len() == 1 {
        return operands.remove(0);
    }
    let earlier = operands.split_off(operands.len() / 2);
    combine(Box::new(balanced(earlier, combine)), Box::new(balanced(operands, combine)))
}
