//! Lists the paths among which a scan chooses when it runs, and can count their rows.

use photondb_sql_plan::{Expr, ExprKind, Scan, Table};
use photondb_sql_value::Result;

use super::Optimizer;
use super::analysis::has_subquery;
use super::conditions::{conjuncts, disjuncts};
use super::constraints::{Constraints, LOWER_BOUNDS, Test, UPPER_BOUNDS, lexeme_part};
use super::paths::Path;

/// So many `OR`s of one scan are considered.
const UNIONS_MAX: usize = 4;
/// An `OR` with more branches is not read by several indexes.
const BRANCHES_MAX: usize = 64;

/// Ways to find at least the rows that meet some conditions.
pub(crate) struct Candidates<T> {
    pub constraints: Constraints<T>,
    pub paths: Vec<Path>,
    /// For some `OR`s, the candidates of each branch.
    pub unions: Vec<Vec<Self>>,
}

impl<T> Candidates<T> {
    pub fn is_empty(&self) -> bool {
        self.paths.is_empty() && self.unions.is_empty()
    }

    pub fn try_map<U>(&self, convert: &mut dyn FnMut(&T) -> Result<U>) -> Result<Candidates<U>> {
        let unions =
            self.unions.iter().map(|union| union.iter().map(|branch| branch.try_map(convert)).collect());
        let unions = unions.collect::<Result<_>>()?;
        Ok(Candidates { constraints: self.constraints.try_map(convert)?, paths: self.paths.clone(), unions })
    }

    /// The positions of all their indexes, with repetitions.
    pub fn indexes(&self) -> Vec<usize> {
        self.paths
            .iter()
            .filter_map(Path::index)
            .chain(self.unions.iter().flatten().flat_map(Self::indexes))
            .collect()
    }
}

impl Optimizer<'_> {
    /// The candidates that may read fewer rows than the planned path.
    pub fn candidates(
        &self,
        scan: &Scan,
        conditions: &[&Expr],
        constraints: Constraints<Expr>,
        planned: &Path,
    ) -> Candidates<Expr> {
        let table = &scan.table;
        if planned.is_single_row(table, &constraints)
            || matches!(planned, Path::Search { .. } | Path::Nearest { .. })
        {
            return Candidates { constraints, paths: Vec::new(), unions: Vec::new() };
        }
        let mut paths = self.index_paths(table, &constraints);
        let applied = applied_tests(planned, table, &constraints);
        let is_exact = planned.index().is_none_or(|index| !table.indexes[index].may_omit_rows());
        paths.retain(|path| {
            path.index() != planned.index() && (path.is_partial(table) || !is_exact)
                || applied_tests(path, table, &constraints).iter().any(|test| !applied.contains(test))
        });
        let (alternatives, mut others): (Vec<&Expr>, Vec<&Expr>) =
            conditions.iter().partition(|condition| matches!(condition.kind, ExprKind::Or(_)));
        others.retain(|condition| !has_subquery(condition));
        let unions = alternatives
            .into_iter()
            .take(UNIONS_MAX)
            .filter_map(|condition| self.union(scan, condition, &others));
        Candidates { unions: unions.collect(), constraints, paths }
    }

    /// The candidates for the branches of an `OR`, if an index serves each of them.
    fn union(&self, scan: &Scan, condition: &Expr, others: &[&Expr]) -> Option<Vec<Candidates<Expr>>> {
        let branches = Some(disjuncts(condition)).filter(|branches| branches.len() <= BRANCHES_MAX)?;
        let branch = |branch| {
            let terms = conjuncts(branch);
            let own = Constraints::new(scan, &terms);
            let constraints = Constraints::new(scan, &[&terms, others].concat());
            let mut paths = self.index_paths(&scan.table, &constraints);
            paths.retain(|path| {
                let mut tests = applied_tests(path, &scan.table, &constraints).into_iter();
                path.is_partial(&scan.table) || tests.any(|(column, test)| own.has_any(column, &[test]))
            });
            (!paths.is_empty()).then_some(Candidates { constraints, paths, unions: Vec::new() })
        };
        branches.into_iter().map(branch).collect()
    }
}

/// The tests by which a path narrows its read.
fn applied_tests(path: &Path, table: &Table, constraints: &Constraints<Expr>) -> Vec<(usize, Test)> {
    let parts = path.index().map_or(&[][..], |index| table.indexes[index].parts());
    let (length, next_tests) = match *path {
        Path::Keys { length, .. } => (length, Vec::new()),
        Path::Range { length, .. } => (length, [&LOWER_BOUNDS[..], &UPPER_BOUNDS, &[Test::NotNull]].concat()),
        Path::Nulls { .. } => (0, vec![Test::Null]),
        Path::Lexemes { index } => return vec![(lexeme_part(index), Test::Matches)],
        Path::All | Path::Search { .. } | Path::Nearest { .. } => return Vec::new(),
    };
    let listed = parts[..length]
        .iter()
        .flat_map(|column| [Test::Equal, Test::Member, Test::Null].map(|test| (*column, test)));
    let tests = listed.chain(next_tests.into_iter().map(|test| (parts[length], test)));
    tests.filter(|(column, test)| constraints.has_any(*column, &[*test])).collect()
}
