//! Scalar expressions.

use photondb_sql_value::{CastContext, Error, Result, SqlState, Type};
use sqlparser::ast::{self, BinaryOperator, UnaryOperator};

use super::comparisons::{Candidates, negate_if, symbol};
use super::literals::{self, integer, null};
use super::{Binder, UNKNOWN, fail, refuse, unsupported};
use crate::expr::{Comparison, Expr, ExprKind, SubqueryKind};
use crate::names::{identifier, table_name};

/// Words that `sqlparser` accepts as the names of columns, where PostgreSQL reports the mistake in the syntax.
const RESERVED_WORDS: [&str; 14] = [
    "and", "as", "default", "else", "end", "from", "group", "limit", "or", "order", "select", "then", "when",
    "where",
];
/// The names of the order by bytes.
const COLLATIONS: [&str; 4] = ["default", "C", "POSIX", "ucs_basic"];

pub(super) fn without_parentheses(mut expr: &ast::Expr) -> &ast::Expr {
    while let ast::Expr::Nested(inner) = expr {
        expr = inner;
    }
    expr
}

impl Binder<'_> {
    /// Binds an expression. Strings, `NULL` and parameters can have the type `unknown`, which the caller resolves.
    pub(super) fn expr(&mut self, expr: &ast::Expr) -> Result<Expr> {
        self.nested(1, |binder| binder.value_expression(without_parentheses(expr)))
    }

    pub(super) fn exprs<'e>(&mut self, exprs: impl IntoIterator<Item = &'e ast::Expr>) -> Result<Vec<Expr>> {
        exprs.into_iter().map(|expr| self.expr(expr)).collect()
    }

    fn value_expression(&mut self, syntax: &ast::Expr) -> Result<Expr> {
        match syntax {
            ast::Expr::Identifier(name) => self.word(name),
            ast::Expr::CompoundIdentifier(path) => self.column_reference(path),
            ast::Expr::CompoundFieldAccess { root, access_chain } => self.access(root, access_chain),
            ast::Expr::QualifiedWildcard(name, _) => self.whole_row(&super::records::idents(name)),
            ast::Expr::Value(value) => self.literal(value),
            ast::Expr::Interval(interval) => self.interval(interval),
            ast::Expr::TypedString(typed) => {
                let literal = self.literal(&typed.value)?;
                let is_bare_char =
                    matches!(typed.data_type, ast::DataType::Char(None) | ast::DataType::Character(None));
                let ty = self.data_type(&typed.data_type)?;
                self.coerce(
                    literal,
                    if is_bare_char { ty.without_modifier() } else { ty },
                    CastContext::Explicit,
                )
            }
            ast::Expr::Cast {
                kind: ast::CastKind::Cast | ast::CastKind::DoubleColon,
                expr,
                data_type,
                format: None,
            } => match self.row_cast(expr, data_type)? {
                Some(row) => Ok(row),
                None => self.data_type(data_type).and_then(|ty| self.cast(expr, ty)),
            },
            ast::Expr::Collate { expr, collation } => {
                refuse(&[(
                    !COLLATIONS.contains(&table_name(collation)?.name.as_str()),
                    "a collation other than \"C\"",
                )])?;
                self.expr(expr)
            }
            ast::Expr::UnaryOp { op, expr } => self.unary(*op, expr),
            ast::Expr::BinaryOp { left, op, right } => self.binary(left, op, right),
            ast::Expr::Case { operand, conditions, else_result, .. } => {
                let sets = self.scope().calls.sets.len();
                let case = self.case(operand.as_deref(), conditions, else_result.as_deref())?;
                refuse(&[(self.scope().calls.sets.len() > sets, "a set-returning function in CASE")])
                    .map(|()| case)
            }
            ast::Expr::Array(array) => self.array(&array.elem, None),
            ast::Expr::Tuple(fields) => self.record(&fields.iter().collect::<Vec<_>>()),
            ast::Expr::Function(function) => match super::variables::mention(function) {
                Some(mention) => self.variable_or_column(&mention),
                None => self.function(function),
            },
            ast::Expr::Subquery(query) => self.value_subquery(query, SubqueryKind::Scalar),
            _ => self.predicate_expression(syntax),
        }
    }

    fn predicate_expression(&mut self, syntax: &ast::Expr) -> Result<Expr> {
        match syntax {
            ast::Expr::IsNull(expr) => self.null_test(expr, false),
            ast::Expr::IsNotNull(expr) => self.null_test(expr, true),
            ast::Expr::IsTrue(expr) => self.truth_test(expr, Comparison::NotDistinct, true),
            ast::Expr::IsNotTrue(expr) => self.truth_test(expr, Comparison::Distinct, true),
            ast::Expr::IsFalse(expr) => self.truth_test(expr, Comparison::NotDistinct, false),
            ast::Expr::IsNotFalse(expr) => self.truth_test(expr, Comparison::Distinct, false),
            ast::Expr::IsUnknown(expr) | ast::Expr::IsNotUnknown(expr) => {
                let test = Expr::predicate(ExprKind::IsNull(Box::new(self.condition(expr, "IS UNKNOWN")?)));
                Ok(negate_if(matches!(syntax, ast::Expr::IsNotUnknown(_)), test))
            }
            ast::Expr::IsDistinctFrom(left, right) => self.comparison(Comparison::Distinct, left, right),
            ast::Expr::IsNotDistinctFrom(left, right) => {
                self.comparison(Comparison::NotDistinct, left, right)
            }
            ast::Expr::Between { expr, negated, low, high } => {
                let above = self.comparison(Comparison::GreaterOrEqual, expr, low)?;
                let below = self.comparison(Comparison::LessOrEqual, expr, high)?;
                Ok(negate_if(*negated, Expr::predicate(ExprKind::And(vec![above, below]))))
            }
            ast::Expr::In { expr, target: ast::InTarget::List(list), negated, .. } => {
                Ok(negate_if(*negated, self.in_list(expr, list)?))
            }
            ast::Expr::In { expr, target: ast::InTarget::Subquery(query), negated, .. } => {
                Ok(negate_if(*negated, self.quantified(expr, "=", false, Candidates::Rows(query))?))
            }
            ast::Expr::AnyOp { left, compare_op, right, .. }
            | ast::Expr::AllOp { left, compare_op, right } => self.quantified(
                left,
                &symbol(compare_op),
                matches!(syntax, ast::Expr::AllOp { .. }),
                Candidates::new(right),
            ),
            ast::Expr::Exists { subquery, negated } => {
                let plan = Box::new(self.typed_query(subquery)?.plan);
                Ok(negate_if(*negated, Expr::predicate(ExprKind::Subquery(SubqueryKind::Exists, plan))))
            }
            ast::Expr::Like { negated, any: false, expr, pattern, escape_char } => {
                self.pattern_test(if *negated { "!~~" } else { "~~" }, expr, pattern, escape_char.as_deref())
            }
            ast::Expr::ILike { negated, any: false, expr, pattern, escape_char } => self.pattern_test(
                if *negated { "!~~*" } else { "~~*" },
                expr,
                pattern,
                escape_char.as_deref(),
            ),
            ast::Expr::SimilarTo { negated, expr, pattern, escape_char } => {
                let pattern =
                    self.call_with("similar_to_escape", [Some(&**pattern), escape_char.as_deref()])?;
                let operands = vec![self.expr(expr)?, pattern];
                self.operator(if *negated { "!~" } else { "~" }, operands)
            }
            _ => self.keyword_call(syntax),
        }
    }

    /// Binds the functions whose arguments are separated by keywords.
    fn keyword_call(&mut self, syntax: &ast::Expr) -> Result<Expr> {
        match syntax {
            ast::Expr::AtTimeZone { timestamp, time_zone } => {
                self.call_with("timezone", [Some(time_zone), Some(timestamp)])
            }
            ast::Expr::Position { expr, r#in } => self.call_with("strpos", [Some(r#in), Some(expr)]),
            ast::Expr::Extract { field, expr, .. } => {
                let field = field.to_string().to_ascii_lowercase();
                let arguments = vec![literals::text(field.trim_matches(['\'', '"'])), self.expr(expr)?];
                self.call("extract", arguments)
            }
            ast::Expr::Substring { expr, substring_from: None, substring_for: Some(length), .. } => {
                let arguments = vec![self.expr(expr)?, integer(1), self.cast(length, super::INT4)?];
                self.call("substring", arguments)
            }
            ast::Expr::Substring { expr, substring_from, substring_for, .. } => {
                self.call_with("substring", [Some(expr), substring_from.as_deref(), substring_for.as_deref()])
            }
            ast::Expr::Overlay { expr, overlay_what, overlay_from, overlay_for } => self.call_with(
                "overlay",
                [Some(expr), Some(overlay_what), Some(overlay_from), overlay_for.as_deref()],
            ),
            ast::Expr::Trim { trim_where, trim_what, expr, trim_characters } => {
                let characters = trim_what.as_deref().into_iter().chain(trim_characters.iter().flatten());
                let arguments = self.exprs([&**expr].into_iter().chain(characters))?;
                self.call(trim_function(*trim_where), arguments)
            }
            other => unsupported(other),
        }
    }

    fn call_with<const N: usize>(&mut self, name: &str, arguments: [Option<&ast::Expr>; N]) -> Result<Expr> {
        let arguments = self.exprs(arguments.into_iter().flatten())?;
        self.call(name, arguments)
    }

    fn word(&mut self, word: &ast::Ident) -> Result<Expr> {
        let is = |keyword: &&str| word.quote_style.is_none() && word.value.eq_ignore_ascii_case(keyword);
        if RESERVED_WORDS.iter().any(is) {
            let error = Error::new(SqlState::SYNTAX_ERROR, format!("syntax error at or near \"{word}\""));
            return Err(crate::names::at(word, error));
        }
        if ["current_schema", "current_role"].iter().any(is) {
            return self.call(super::calls::canonical_name(&identifier(word)), Vec::new());
        }
        self.column_reference(std::slice::from_ref(word))
    }

    pub(super) fn cast(&mut self, expr: &ast::Expr, ty: Type) -> Result<Expr> {
        let expr = match without_parentheses(expr) {
            ast::Expr::Array(array) if ty.is_array => self.array(&array.elem, Some(ty.element()))?,
            other => self.expr(other)?,
        };
        if expr.ty == ty && self.is_undeclared_integer(&expr) {
            // It changes nothing, but lets `/` truncate.
            return Ok(Expr { kind: ExprKind::Cast(Box::new(expr), CastContext::Explicit), ty });
        }
        self.coerce(expr, ty, CastContext::Explicit)
    }

    fn unary(&mut self, operator: UnaryOperator, operand: &ast::Expr) -> Result<Expr> {
        match (operator, operand) {
            (UnaryOperator::Not, _) => Ok(negate_if(true, self.condition(operand, "NOT")?)),
            (
                UnaryOperator::Minus,
                ast::Expr::Value(ast::ValueWithSpan { value: ast::Value::Number(digits, _), .. }),
            ) => literals::number(&format!("-{digits}")),
            // In PostgreSQL, the sign binds more tightly than the power: `-2 ^ 2` is 4.
            (UnaryOperator::Minus, ast::Expr::BinaryOp { left, op: BinaryOperator::PGExp, right }) => {
                let operands =
                    vec![self.nested(1, |binder| binder.unary(operator, left))?, self.expr(right)?];
                self.operator("^", operands)
            }
            _ => {
                let operands = vec![self.expr(operand)?];
                self.operator(&operator.to_string(), operands)
            }
        }
    }

    fn binary(&mut self, left: &ast::Expr, operator: &BinaryOperator, right: &ast::Expr) -> Result<Expr> {
        let symbol = symbol(operator);
        match operator {
            BinaryOperator::And | BinaryOperator::Or => {
                let mut operands = Vec::new();
                for side in [left, right] {
                    match (operator, self.condition(side, &symbol)?) {
                        (BinaryOperator::And, Expr { kind: ExprKind::And(list), .. })
                        | (BinaryOperator::Or, Expr { kind: ExprKind::Or(list), .. }) => {
                            operands.extend(list)
                        }
                        (_, operand) => operands.push(operand),
                    }
                }
                let combine = if *operator == BinaryOperator::And { ExprKind::And } else { ExprKind::Or };
                Ok(Expr::predicate(combine(operands)))
            }
            // PostgreSQL would apply the prefix to the whole sum, and `sqlparser` to its first term.
            BinaryOperator::Plus | BinaryOperator::Minus if ends_with_loose_prefix(left) => {
                Err(Error::unsupported("a sum after the prefix operator ~, @ or |/")
                    .with_hint("Add parentheses."))
            }
            // PostgreSQL would match first, and append to the result.
            _ if symbol.contains('~')
                && matches!(right, ast::Expr::BinaryOp { op: BinaryOperator::StringConcat, .. }) =>
            {
                Err(Error::unsupported(format!("|| after {symbol}"))
                    .with_hint("Put the pattern in parentheses."))
            }
            BinaryOperator::AtAt => self.text_match(left, right),
            BinaryOperator::Overlaps => {
                let arguments = [self.row(left)?, self.row(right)?].concat();
                self.call("overlaps", arguments)
            }
            _ => match super::comparisons::from_symbol(&symbol) {
                Some(comparison) => self.comparison(comparison, left, right),
                None => {
                    let operands = self.exprs([left, right])?;
                    self.operator(&symbol, operands)
                }
            },
        }
    }

    fn truth_test(&mut self, expr: &ast::Expr, comparison: Comparison, value: bool) -> Result<Expr> {
        let operand = self.condition(expr, if value { "IS TRUE" } else { "IS FALSE" })?;
        self.compare(comparison, operand, Expr::boolean(value))
    }

    fn pattern_test(
        &mut self,
        symbol: &str,
        text: &ast::Expr,
        pattern: &ast::Expr,
        escape: Option<&ast::Expr>,
    ) -> Result<Expr> {
        let text = self.expr(text)?;
        let text = self.unquoted(text)?;
        let pattern = if escape.is_some() {
            self.call_with("like_escape", [Some(pattern), escape])?
        } else {
            self.expr(pattern)?
        };
        self.operator(symbol, vec![text, pattern])
    }

    fn case(
        &mut self,
        mut operand: Option<&ast::Expr>,
        branches: &[ast::CaseWhen],
        otherwise: Option<&ast::Expr>,
    ) -> Result<Expr> {
        let written_tests = branches.iter().map(|branch| &branch.condition);
        let mut tests = match operand {
            Some(written) => {
                let mut values = self.exprs([written].into_iter().chain(written_tests))?;
                if self.undeclared_json(&values[0]).is_some() {
                    operand = None;
                    let field = values.remove(0);
                    values
                        .into_iter()
                        .map(|value| self.compare(Comparison::Equal, field.clone(), value))
                        .collect::<Result<_>>()?
                } else {
                    self.comparable_together(values)?
                }
            }
            None => written_tests.map(|test| self.condition(test, "CASE/WHEN")).collect::<Result<_>>()?,
        };
        // `ELSE` has the first say in the type of the result.
        let mut results = vec![otherwise.map_or(Ok(null(UNKNOWN)), |otherwise| self.expr(otherwise))?];
        results.extend(self.exprs(branches.iter().map(|branch| &branch.result))?);
        let (mut results, ty) = self.unify(results, "CASE")?;
        let otherwise = Box::new(results.remove(0));
        let operand = operand.map(|_| Box::new(tests.remove(0)));
        let branches = tests.into_iter().zip(results).collect();
        let kind = match operand {
            Some(operand) => ExprKind::Switch(operand, branches, otherwise),
            None => ExprKind::Case(branches, otherwise),
        };
        Ok(Expr { kind, ty })
    }

    fn array(&mut self, elements: &[ast::Expr], cast_to: Option<Type>) -> Result<Expr> {
        let elements = self.exprs(elements)?;
        refuse(&[(elements.iter().any(|element| element.ty.is_array), "an array with several dimensions")])?;
        let (elements, ty) = match cast_to {
            Some(ty) => {
                let elements =
                    elements.into_iter().map(|element| self.coerce(element, ty, CastContext::Explicit));
                (elements.collect::<Result<_>>()?, ty)
            }
            None if elements.is_empty() => {
                return fail(SqlState::INDETERMINATE_DATATYPE, "cannot determine type of empty array");
            }
            None => self.unify(elements, "ARRAY")?,
        };
        Ok(Expr { kind: ExprKind::Array(elements), ty: ty.array() })
    }

    pub(super) fn value_subquery(&mut self, query: &ast::Query, kind: SubqueryKind) -> Result<Expr> {
        let query = self.typed_query(query)?;
        let [output] = &query.outputs[..] else {
            return fail(SqlState::SYNTAX_ERROR, "subquery must return only one column");
        };
        let mut ty = output.column.ty;
        if kind == SubqueryKind::Array {
            refuse(&[(ty.is_array, "an array with several dimensions")])?;
            ty = ty.array();
        }
        Ok(Expr { kind: ExprKind::Subquery(kind, Box::new(query.plan)), ty })
    }
}

pub(super) fn trim_function(side: Option<ast::TrimWhereField>) -> &'static str {
    match side {
        Some(ast::TrimWhereField::Leading) => "ltrim",
        Some(ast::TrimWhereField::Trailing) => "rtrim",
        _ => "btrim",
    }
}

fn ends_with_loose_prefix(expr: &ast::Expr) -> bool {
    match expr {
        ast::Expr::BinaryOp { right: last, .. }
        | ast::Expr::UnaryOp { op: UnaryOperator::Plus | UnaryOperator::Minus, expr: last } => {
            ends_with_loose_prefix(last)
        }
        other => matches!(other, ast::Expr::UnaryOp { .. }),
    }
}
