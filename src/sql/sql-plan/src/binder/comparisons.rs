//! Comparisons of values and rows, with `IN`, `ANY` and `ALL`.

use photondb_sql_value::{Error, Kind, Result, SqlState, Type, common_type};
use sqlparser::ast::{self, BinaryOperator};

use super::expressions::without_parentheses;
use super::literals::null;
use super::ordering::is_volatile;
use super::records::row_constructor;
use super::{BOOL, Binder, TEXT, UNKNOWN, fail};
use crate::expr::{Comparison, Expr, ExprKind, SubqueryKind};
use crate::plan::Plan;

const SYMBOLS: [(&str, Comparison); 6] = [
    ("=", Comparison::Equal),
    ("<>", Comparison::NotEqual),
    ("<", Comparison::Less),
    ("<=", Comparison::LessOrEqual),
    (">", Comparison::Greater),
    (">=", Comparison::GreaterOrEqual),
];

/// The right side of `ANY` or `ALL`.
#[derive(Clone, Copy)]
pub(super) enum Candidates<'a> {
    Rows(&'a ast::Query),
    Elements(&'a ast::Expr),
}

impl<'a> Candidates<'a> {
    pub fn new(expr: &'a ast::Expr) -> Self {
        match without_parentheses(expr) {
            ast::Expr::Subquery(query) => Self::Rows(query),
            array => Self::Elements(array),
        }
    }
}

pub(super) fn symbol(operator: &BinaryOperator) -> String {
    match operator {
        BinaryOperator::PGCustomBinaryOperator(path) => path.last().cloned().unwrap_or_default(),
        _ => operator.to_string(),
    }
}

pub(super) fn from_symbol(symbol: &str) -> Option<Comparison> {
    SYMBOLS.iter().find(|(known, _)| *known == symbol).map(|(_, comparison)| *comparison)
}

pub(super) fn negate_if(is_negated: bool, expr: Expr) -> Expr {
    if is_negated { Expr::predicate(ExprKind::Not(Box::new(expr))) } else { expr }
}

/// Keeps the rows for which a condition is true. False and null are the same here, so that `IN` of rows need not
/// distinguish them and can become a join.
pub(super) fn filter(plan: Plan, mut condition: Expr) -> Plan {
    let terms = match &mut condition.kind {
        ExprKind::And(terms) => &mut terms[..],
        _ => std::slice::from_mut(&mut condition),
    };
    for term in terms {
        if let ExprKind::Case(branches, otherwise) = &mut term.kind
            && let [(_, first), (_, second)] = &branches[..]
            && [first, second, otherwise] == [&Expr::boolean(true), &null(BOOL), &Expr::boolean(false)]
        {
            *term = branches.swap_remove(0).0;
        }
    }
    Plan::Filter(Box::new(plan), condition)
}

fn exists(plan: Plan, condition: Expr) -> Expr {
    Expr::predicate(ExprKind::Subquery(SubqueryKind::Exists, Box::new(filter(plan, condition))))
}

fn is_null(value: Expr) -> Expr {
    Expr::predicate(ExprKind::IsNull(Box::new(value)))
}

fn has_null(values: Vec<Expr>) -> Expr {
    Expr::predicate(ExprKind::Or(values.into_iter().map(is_null).collect()))
}

/// True if the first condition holds, null if only the second does, and otherwise false.
fn three_valued(is_true: Expr, is_unknown: Expr) -> Expr {
    let branches = vec![(is_true, Expr::boolean(true)), (is_unknown, null(BOOL))];
    Expr::predicate(ExprKind::Case(branches, Box::new(Expr::boolean(false))))
}

/// The left and the right fields in an equality of rows.
fn sides(equality: &Expr) -> [Vec<Expr>; 2] {
    [0, 1].map(|side| equality.operands().into_iter().map(|pair| pair.operands()[side].clone()).collect())
}

fn unnamed_record(fields: Vec<Expr>) -> Expr {
    let fields = fields.into_iter().map(|field| (String::new(), field)).collect();
    Expr { kind: ExprKind::Record(fields), ty: Type::new(Kind::Record) }
}

fn is_about_order(comparison: Comparison) -> bool {
    matches!(
        comparison,
        Comparison::Less | Comparison::LessOrEqual | Comparison::Greater | Comparison::GreaterOrEqual
    )
}

/// Whether values of two types are compared without a cast.
fn are_alike(left: Type, right: Type) -> bool {
    let is_text = |ty: Type| matches!(ty.kind, Kind::Text | Kind::Varchar | Kind::Name);
    !left.is_array
        && !right.is_array
        && (is_text(left) && is_text(right) || left.kind.is_integer() && right.kind.is_integer())
}

/// The type as which PostgreSQL compares two values.
fn comparison_type(comparison: Comparison, left: Type, right: Type) -> Result<Type> {
    let types = [left.without_modifier(), right.without_modifier()];
    let has = |kind| types.contains(&Type::new(kind));
    let all = |test: fn(Kind) -> bool| types.iter().all(|ty| !ty.is_array && test(ty.kind));
    let ty = match types {
        [UNKNOWN, ty] | [ty, UNKNOWN] => Some(if ty == UNKNOWN || ty.is(Kind::Varchar) { TEXT } else { ty }),
        [left, right] if left == right => Some(left),
        _ if has(Kind::Bpchar) && has(Kind::Varchar) => Some(Type::new(Kind::Bpchar)),
        _ if all(|kind| kind.is_string() || kind == Kind::Char) => Some(TEXT),
        _ if has(Kind::Float4) && all(Kind::is_number) => Some(Type::new(Kind::Float8)),
        _ if has(Kind::Time) && has(Kind::Interval) => Some(Type::new(Kind::Interval)),
        _ if all(|kind| kind.is_oid() || kind.is_integer()) && !all(Kind::is_integer) => {
            Some(Type::new(Kind::Oid))
        }
        _ => common_type(&types),
    };
    ty.filter(|ty| !matches!(ty.kind, Kind::Json | Kind::Void)).ok_or_else(|| {
        let symbol = SYMBOLS.iter().find(|(_, known)| *known == comparison).map_or("=", |(symbol, _)| symbol);
        Error::new(
            SqlState::UNDEFINED_FUNCTION,
            format!("operator does not exist: {} {symbol} {}", types[0], types[1]),
        )
        .with_hint("Cast one side to the type of the other.")
    })
}

impl Binder<'_> {
    fn operand(&mut self, expr: Expr, ty: Type) -> Result<Expr> {
        if are_alike(expr.ty, ty) { Ok(expr) } else { self.implicitly(expr, ty) }
    }

    pub(super) fn compare(&mut self, comparison: Comparison, left: Expr, right: Expr) -> Result<Expr> {
        for (field, value) in [(&left, &right), (&right, &left)] {
            if comparison == Comparison::Equal
                && let Some(test) = self.equals_untyped(field, std::slice::from_ref(value))?
            {
                return Ok(test);
            }
        }
        let right = self.beside(comparison, &left, right)?;
        let left = self.beside(comparison, &right, left)?;
        let ty = comparison_type(comparison, left.ty, right.ty)?;
        let left = self.compared(comparison, left, ty)?;
        Ok(Expr::predicate(ExprKind::Compare(
            comparison,
            Box::new(left),
            Box::new(self.compared(comparison, right, ty)?),
        )))
    }

    /// Converts one side of a comparison.
    fn compared(&mut self, comparison: Comparison, expr: Expr, ty: Type) -> Result<Expr> {
        let operand = self.operand(expr, ty)?;
        if is_about_order(comparison) { self.rank(operand) } else { Ok(operand) }
    }

    /// Converts values so that any two of them can be compared.
    pub(super) fn comparable_together(&mut self, values: Vec<Expr>) -> Result<Vec<Expr>> {
        let mut known = values.iter().map(|value| value.ty).filter(|ty| *ty != UNKNOWN);
        let ty = known.try_fold(UNKNOWN, |ty, next| comparison_type(Comparison::Equal, ty, next))?;
        values.into_iter().map(|value| self.operand(value, if ty == UNKNOWN { TEXT } else { ty })).collect()
    }

    pub(super) fn comparison(
        &mut self,
        comparison: Comparison,
        left: &ast::Expr,
        right: &ast::Expr,
    ) -> Result<Expr> {
        let is_row = row_constructor(left).is_some();
        if is_row && row_constructor(right).is_some() {
            let left = self.row(left)?;
            let right = self.row(right)?;
            return self.compare_rows(comparison, left, right);
        }
        if is_row && let Candidates::Rows(query) = Candidates::new(right) {
            let left = self.row(left)?;
            let query = self.typed_query(query)?;
            let test = self.compare_rows(comparison, left, query.values())?;
            let plan = self.project_one(query.plan, test);
            return Ok(Expr::predicate(ExprKind::Subquery(SubqueryKind::Scalar, plan)));
        }
        let left = self.expr(left)?;
        let right = self.expr(right)?;
        self.compare(comparison, left, right)
    }

    fn compare_rows(&mut self, comparison: Comparison, left: Vec<Expr>, right: Vec<Expr>) -> Result<Expr> {
        if left.len() != right.len() || left.is_empty() {
            return fail(SqlState::SYNTAX_ERROR, "unequal number of entries in row expressions");
        }
        let pairs = left.into_iter().zip(right);
        let mut tests: Vec<Expr> =
            pairs.map(|(left, right)| self.compare(comparison, left, right)).collect::<Result<_>>()?;
        let (strict, inclusive) = match comparison {
            Comparison::Equal | Comparison::NotDistinct => return Ok(Expr::predicate(ExprKind::And(tests))),
            Comparison::NotEqual | Comparison::Distinct => return Ok(Expr::predicate(ExprKind::Or(tests))),
            Comparison::Less | Comparison::LessOrEqual => (Comparison::Less, Comparison::LessOrEqual),
            Comparison::Greater | Comparison::GreaterOrEqual => {
                (Comparison::Greater, Comparison::GreaterOrEqual)
            }
        };
        // `(a, b) < (x, y)` becomes `a <= x AND CASE WHEN a = x THEN b < y ELSE a < x END`, which can use an index.
        let variant = |binder: &mut Self, test: &Expr, other| {
            let mut copy = binder.copy_of(test)?;
            if let ExprKind::Compare(comparison, ..) = &mut copy.kind {
                *comparison = other;
            }
            Ok::<_, Error>(copy)
        };
        self.nested(tests.len(), |binder| {
            let bound = variant(binder, &tests[0], inclusive)?;
            let mut result = tests.remove(tests.len() - 1);
            for test in tests.iter().rev() {
                let branch = (variant(binder, test, Comparison::Equal)?, result);
                result =
                    Expr::predicate(ExprKind::Case(vec![branch], Box::new(variant(binder, test, strict)?)));
            }
            Ok(Expr::predicate(ExprKind::And(vec![bound, result])))
        })
    }

    pub(super) fn in_list(&mut self, value: &ast::Expr, list: &[ast::Expr]) -> Result<Expr> {
        if let [only] = list {
            return match Candidates::new(only) {
                rows @ Candidates::Rows(_) => self.quantified(value, "=", false, rows),
                Candidates::Elements(_) => self.comparison(Comparison::Equal, value, only),
            };
        }
        if row_constructor(value).is_none() {
            let values = self.exprs([value].into_iter().chain(list))?;
            if let Some(test) = self.equals_untyped(&values[0], &values[1..])? {
                return Ok(test);
            }
            let ty = common_type(&values.iter().map(|value| value.ty).collect::<Vec<_>>());
            if let Some(ty) = ty.filter(|ty| {
                !ty.is_array
                    && ty.kind != Kind::Record
                    && values.iter().all(|value| self.undeclared_json(value).is_none())
            }) {
                return self.in_values(values, ty);
            }
        }
        let tests = list.iter().map(|item| self.comparison(Comparison::Equal, value, item));
        Ok(Expr::predicate(ExprKind::Or(tests.collect::<Result<_>>()?)))
    }

    /// Whether the first value equals one of the others.
    fn in_values(&mut self, mut values: Vec<Expr>, shared: Type) -> Result<Expr> {
        let value = values.remove(0);
        let ty = comparison_type(Comparison::Equal, value.ty, shared)?;
        let elements =
            values.into_iter().map(|element| self.implicitly(element, ty)).collect::<Result<_>>()?;
        self.any_element(Comparison::Equal, value, Expr { kind: ExprKind::Array(elements), ty: ty.array() })
    }

    fn any_element(&mut self, comparison: Comparison, value: Expr, array: Expr) -> Result<Expr> {
        let array = self.elements_beside(comparison, &value, array)?;
        let element = match array.ty.kind {
            Kind::Int2Vector => Type::new(Kind::Int2),
            Kind::OidVector => Type::new(Kind::Oid),
            _ if array.ty.is_array || array.ty == UNKNOWN => array.ty.element(),
            _ => return fail(SqlState::WRONG_OBJECT_TYPE, "op ANY/ALL (array) requires array on right side"),
        };
        let ty = comparison_type(comparison, value.ty, element)?;
        if ty.is_array {
            return Err(Error::unsupported("an array with several dimensions"));
        }
        super::refuse(&[(
            ty.kind == Kind::Enum && is_about_order(comparison),
            "ordering an enum against an array",
        )])?;
        let array = self.implicitly(array, if are_alike(element, ty) { element } else { ty }.array())?;
        Ok(Expr::predicate(ExprKind::Any(comparison, Box::new(self.operand(value, ty)?), Box::new(array))))
    }

    /// Binds `value op ANY (…)`. `ALL` holds if the opposite test holds for none.
    pub(super) fn quantified(
        &mut self,
        value: &ast::Expr,
        symbol: &str,
        is_all: bool,
        candidates: Candidates<'_>,
    ) -> Result<Expr> {
        let comparison =
            from_symbol(symbol).map(|comparison| if is_all { comparison.negated() } else { comparison });
        let is_row = row_constructor(value).is_some();
        let any = match (comparison, candidates) {
            (Some(comparison), Candidates::Elements(array)) => {
                let value = self.expr(value)?;
                let array = self.expr(array)?;
                self.any_element(comparison, value, array)?
            }
            (Some(comparison), Candidates::Rows(query))
                if !is_row && let Some(any) = self.any_row(comparison, value, query)? =>
            {
                any
            }
            (Some(Comparison::Equal), Candidates::Rows(_)) if is_row => {
                self.row_in_query(value, candidates)?
            }
            _ => {
                let (plan, test) = self.candidate_test(value, symbol, candidates)?;
                let is_true = exists(plan, negate_if(is_all, test));
                let (plan, test) = self.candidate_test(value, symbol, candidates)?;
                three_valued(is_true, exists(plan, is_null(test)))
            }
        };
        Ok(negate_if(is_all, any))
    }

    /// Binds `(a, b) IN (SELECT …)`.
    fn row_in_query(&mut self, row: &ast::Expr, candidates: Candidates<'_>) -> Result<Expr> {
        let (plan, test) = self.candidate_test(row, "=", candidates)?;
        let mut is_true = exists(plan, test);
        if is_volatile(&is_true) {
            // `EXISTS` would evaluate each side again for each row of the other.
            let (plan, test) = self.candidate_test(row, "=", candidates)?;
            let [fields, columns] = sides(&test);
            let complete = filter(plan, negate_if(true, has_null(columns.clone())));
            let kind = SubqueryKind::Any(Comparison::Equal, Box::new(unnamed_record(fields)));
            is_true = Expr::predicate(ExprKind::Subquery(
                kind,
                self.project_one(complete, unnamed_record(columns)),
            ));
        }
        // The search for an unknown result reads all candidates, so it only runs if either side has a null.
        let (plan, test) = self.candidate_test(row, "=", candidates)?;
        let [in_row, in_candidate] = sides(&test).map(has_null);
        let can_be_unknown = Expr::predicate(ExprKind::Or(vec![in_row, exists(plan, in_candidate)]));
        let (plan, test) = self.candidate_test(row, "=", candidates)?;
        let is_unknown = Expr::predicate(ExprKind::And(vec![can_be_unknown, exists(plan, is_null(test))]));
        Ok(three_valued(is_true, is_unknown))
    }

    /// `None` if the value takes its type from each candidate, so that they must be tested one by one.
    fn any_row(
        &mut self,
        comparison: Comparison,
        value: &ast::Expr,
        query: &ast::Query,
    ) -> Result<Option<Expr>> {
        let mut value = self.expr(value)?;
        let query = self.typed_query(query)?;
        let [output] = &query.outputs[..] else {
            return fail(SqlState::SYNTAX_ERROR, "subquery must return only one column");
        };
        let mut candidate = output.column.into();
        let has_json_field = self.undeclared_json(&value).or(self.undeclared_json(&candidate)).is_some();
        if has_json_field && self.depends_on_field(comparison, &value) {
            return Ok(None);
        }
        candidate = self.beside(comparison, &value, candidate)?;
        value = self.beside(comparison, &candidate, value)?;
        let ty = comparison_type(comparison, value.ty, candidate.ty)?;
        let candidate = self.compared(comparison, candidate, ty)?;
        let plan = if candidate == output.column.into() {
            Box::new(query.plan)
        } else {
            self.project_one(query.plan, candidate)
        };
        let kind = SubqueryKind::Any(comparison, Box::new(self.compared(comparison, value, ty)?));
        Ok(Some(Expr::predicate(ExprKind::Subquery(kind, plan))))
    }

    /// The candidates as rows, and the test of one of them.
    fn candidate_test(
        &mut self,
        value: &ast::Expr,
        symbol: &str,
        candidates: Candidates<'_>,
    ) -> Result<(Plan, Expr)> {
        let left = self.row(value)?;
        let (plan, right) = match candidates {
            Candidates::Rows(query) => {
                let query = self.typed_query(query)?;
                let values = query.values();
                (query.plan, values)
            }
            Candidates::Elements(array) => {
                // Only patterns get here. A null array has the same effect as a null pattern.
                let ty = TEXT.array();
                let choices = vec![
                    self.argument(array, ty, "ANY")?,
                    Expr { kind: ExprKind::Array(vec![null(TEXT)]), ty },
                ];
                let (set, _) =
                    self.set_call("unnest", vec![Expr { kind: ExprKind::Coalesce(choices), ty }])?;
                let values = set.columns.iter().copied().map(Expr::from).collect();
                (Plan::Expand(Box::new(Plan::single_row()), vec![set], None), values)
            }
        };
        let test = match from_symbol(symbol) {
            Some(comparison) => self.compare_rows(comparison, left, right)?,
            None => self.operator(symbol, [left, right].concat())?,
        };
        Ok((plan, self.implicitly(test, BOOL)?))
    }

    pub(super) fn project_one(&mut self, plan: Plan, expr: Expr) -> Box<Plan> {
        Box::new(Plan::Project(Box::new(plan), vec![(self.column_for(&expr), expr)]))
    }
}
