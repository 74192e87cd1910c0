//! Finds what the conditions of a scan demand of its indexed columns.

use photondb_sql_plan::{Column, Comparison, Expr, ExprKind, Field, Index, IndexFormula, Plan, Scan};
use photondb_sql_value::{Kind, Result, Value};

use super::analysis::{ColumnSet, as_column, has_subquery, is_volatile, reads};
use super::conditions::conjuncts;
use super::formulas::{computed_part, implied_indexes, index_of_lexemes};

/// How a column relates to a value. All tests but `Null` exclude null.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Test {
    Equal,
    /// The value is an array.
    Member,
    Above,
    AtLeast,
    Below,
    AtMost,
    /// The value is ignored.
    NotNull,
    /// The value is ignored.
    Null,
    /// The value is a `tsquery`, and the part is a [`lexeme_part`].
    Matches,
}

/// The number that stands for the vectors of an index among the parts of all indexes.
pub(crate) fn lexeme_part(index: usize) -> usize {
    usize::MAX - index
}

pub(crate) const LOWER_BOUNDS: [Test; 2] = [Test::Above, Test::AtLeast];
pub(crate) const UPPER_BOUNDS: [Test; 2] = [Test::Below, Test::AtMost];

/// Tests of the parts of indexes against values that are known before the scan starts.
pub(crate) struct Constraints<T> {
    tests: Vec<(usize, Test, T)>,
    /// The partial indexes that have all matching rows, some only if a condition on the parameters is true: their guard.
    partial_indexes: Vec<(usize, Option<T>)>,
}

impl<T> Constraints<T> {
    pub fn all(&self, column: usize, test: Test) -> impl Iterator<Item = &T> {
        self.tests
            .iter()
            .filter(move |constraint| constraint.0 == column && constraint.1 == test)
            .map(|(.., value)| value)
    }

    pub fn get(&self, column: usize, test: Test) -> Option<&T> {
        self.all(column, test).next()
    }

    pub fn has_any(&self, column: usize, tests: &[Test]) -> bool {
        tests.iter().any(|test| self.get(column, *test).is_some())
    }

    /// Whether all matching rows have the same entry for this column in an index.
    pub fn fixes(&self, index: &Index, column: usize) -> bool {
        self.has_any(column, &[Test::Equal])
            || index.wrapped_columns.contains(&column) && self.has_any(column, &[Test::Null])
    }

    pub fn excludes_null(&self, column: usize) -> bool {
        self.tests.iter().any(|constraint| constraint.0 == column && constraint.1 != Test::Null)
    }

    /// Whether a partial index has all matching rows, provided that its guard is true.
    pub fn implies_condition_of(&self, index: usize) -> bool {
        self.partial_indexes.iter().any(|(other, _)| *other == index)
    }

    pub fn guard(&self, index: usize) -> Option<&T> {
        self.partial_indexes.iter().find(|(other, _)| *other == index)?.1.as_ref()
    }

    pub fn try_map<U>(&self, mut convert: impl FnMut(&T) -> Result<U>) -> Result<Constraints<U>> {
        let tests = self.tests.iter().map(|(column, test, value)| Ok((*column, *test, convert(value)?)));
        let tests = tests.collect::<Result<_>>()?;
        let guards = self
            .partial_indexes
            .iter()
            .map(|(index, guard)| Ok((*index, guard.as_ref().map(&mut convert).transpose()?)));
        Ok(Constraints { tests, partial_indexes: guards.collect::<Result<_>>()? })
    }
}

impl Constraints<Expr> {
    pub fn new(scan: &Scan, conditions: &[&Expr]) -> Self {
        let own: ColumnSet = scan.columns.iter().map(|(column, _)| column.id).collect();
        let tests = conditions.iter().flat_map(|condition| tests(condition, scan));
        let tests = tests.filter(|(.., value)| !reads(value, &own) && !is_volatile(value)).collect();
        let mut constraints = Self { tests, partial_indexes: Vec::new() };
        constraints.partial_indexes = implied_indexes(scan, conditions, &constraints);
        constraints
    }
}

/// The part of an index that an expression is, or a column that the condition of one reads.
pub(super) fn indexed_column(expr: &Expr, scan: &Scan) -> Option<usize> {
    let Some(id) = as_column(expr) else { return computed_part(expr, scan) };
    let (_, Field::Column(position)) = scan.columns.iter().find(|(column, _)| column.id == id)? else {
        return None;
    };
    let is_in_formula = |formula: &IndexFormula| {
        formula.parts.contains(position) || formula.tested_columns.contains(position)
    };
    let reads =
        |index: &Index| index.columns.contains(position) || index.formula.as_ref().is_some_and(is_in_formula);
    scan.table.indexes.iter().any(reads).then_some(*position)
}

fn tests(condition: &Expr, scan: &Scan) -> Vec<(usize, Test, Expr)> {
    let on =
        |column: &Expr, test: Test, value: &Expr| Some((indexed_column(column, scan)?, test, value.clone()));
    let compared = |comparison, column, value: &Expr| match comparison {
        Comparison::NotDistinct if matches!(&value.kind, ExprKind::Literal(value) if !value.is_null()) => {
            on(column, Test::Equal, value)
        }
        Comparison::Equal => on(column, Test::Equal, value),
        Comparison::Less => on(column, Test::Below, value),
        Comparison::LessOrEqual => on(column, Test::AtMost, value),
        Comparison::Greater => on(column, Test::Above, value),
        Comparison::GreaterOrEqual => on(column, Test::AtLeast, value),
        _ => None,
    };
    let found = match &condition.kind {
        ExprKind::Compare(comparison, left, right) => {
            [compared(*comparison, left, right), compared(comparison.swapped(), right, left)]
        }
        ExprKind::Any(Comparison::Equal, column, array) => [on(column, Test::Member, array), None],
        ExprKind::Not(negated) if let ExprKind::IsNull(column) = &negated.kind => {
            [on(column, Test::NotNull, &Expr::boolean(true)), None]
        }
        ExprKind::Not(column) => [on(column, Test::Equal, &Expr::boolean(false)), None],
        ExprKind::Column(_) => [on(condition, Test::Equal, &Expr::boolean(true)), None],
        ExprKind::IsNull(column) => [on(column, Test::Null, &Expr::boolean(true)), None],
        ExprKind::Call(function, arguments)
            if function.name == "~~"
                && arguments[0].ty.kind != Kind::Bpchar
                && let Some([lower, upper]) = prefix_range(&arguments[1]) =>
        {
            [on(&arguments[0], Test::AtLeast, &lower), on(&arguments[0], Test::Below, &upper)]
        }
        ExprKind::Call(function, arguments)
            if function.name == "@@"
                && let [left, right] = &arguments[..] =>
        {
            [(left, right), (right, left)].map(|(vector, query)| {
                Some((lexeme_part(index_of_lexemes(vector, scan)?), Test::Matches, query.clone()))
            })
        }
        ExprKind::Or(branches) => return alternatives(branches, scan),
        _ => [None, None],
    };
    found.into_iter().flatten().collect()
}

/// What all branches of an `OR` demand of one column: one of several values, or a common bound.
fn alternatives(branches: &[Expr], scan: &Scan) -> Vec<(usize, Test, Expr)> {
    let branches: Vec<_> = branches.iter().map(|branch| Constraints::new(scan, &conjuncts(branch))).collect();
    let generalize = |(column, test, value): &(usize, Test, Expr)| {
        if *test == Test::Equal
            && let Some(values) =
                branches.iter().map(|branch| branch.get(*column, Test::Equal).cloned()).collect()
        {
            return Some((
                *column,
                Test::Member,
                Expr { kind: ExprKind::Array(values), ty: value.ty.array() },
            ));
        }
        let is_common = |tests: &[Test; 3]| {
            branches.iter().all(|branch| tests.iter().any(|test| branch.get(*column, *test) == Some(value)))
        };
        let [bound, ..] =
            [[Test::AtLeast, Test::Above, Test::Equal], [Test::AtMost, Test::Below, Test::Equal]]
                .into_iter()
                .find(is_common)?;
        Some((*column, bound, value.clone()))
    };
    branches.iter().take(1).flat_map(|first| &first.tests).filter_map(generalize).collect()
}

/// The bounds of the strings that begin like a constant pattern.
fn prefix_range(pattern: &Expr) -> Option<[Expr; 2]> {
    let ExprKind::Literal(Value::Text(text)) = &pattern.kind else { return None };
    let prefix = text.split(['%', '_', '\\']).next()?;
    let mut end = prefix.to_owned();
    let successor = char::from_u32(u32::from(end.pop()?) + 1)?;
    end.push(successor);
    Some([prefix, &end].map(|bound| Expr::literal(Value::text(bound), pattern.ty)))
}

/// A plan that reads at most one row, by the key under which documents are stored.
#[derive(Clone, Debug)]
pub struct SingleRow {
    /// All columns of the scan.
    pub columns: Vec<(Column, Field)>,
    /// The position of the key among the table's indexes.
    pub index: usize,
    /// A value for each column of the key. If one is null or cannot be stored, there is no such row.
    pub key: Vec<Expr>,
    /// The whole condition, which has no subqueries.
    pub condition: Expr,
}

/// Recognizes a filtered scan whose condition fixes the whole primary key.
pub fn single_row(plan: &Plan) -> Option<SingleRow> {
    let Plan::Filter(input, condition) = plan else { return None };
    let Plan::Scan(scan @ Scan { search: None, .. }) = &**input else { return None };
    let table = &scan.table;
    let index = table
        .indexes
        .iter()
        .position(|index| index.stored_name.is_none() && super::is_usable(table, index, |_| true))?;
    let constraints = Constraints::new(scan, &conjuncts(condition));
    let key = table.indexes[index]
        .columns
        .iter()
        .map(|column| constraints.get(*column, Test::Equal).cloned())
        .collect::<Option<_>>()?;
    (!has_subquery(condition)).then(|| SingleRow {
        columns: scan.columns.clone(),
        index,
        key,
        condition: condition.clone(),
    })
}
