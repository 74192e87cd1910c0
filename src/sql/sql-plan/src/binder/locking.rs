//! `FOR UPDATE` and its relatives: which rows of which tables a query locks.

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::ast::{self, LockType, NonBlock};

use super::fail;
use super::tables::Source;
use crate::expr::{Column, Expr, ExprKind};
use crate::names::identifier;
use crate::parser::embedded::is_expression;
use crate::plan::{Field, LockStrength, LockWait, Plan, RowLocking};

/// The locks for the clauses of a query. Afterwards, the plan of its `FROM` returns their keys.
pub(super) fn row_locks(source: &mut Source, clauses: &[ast::LockClause]) -> Result<Vec<RowLocking>> {
    let mut locks: Vec<RowLocking> = Vec::new();
    for clause in clauses {
        let parts = clause.of.iter().flat_map(|name| &name.0).filter_map(ast::ObjectNamePart::as_ident);
        let (markers, names): (Vec<_>, Vec<_>) = parts.partition(|name| is_expression(name));
        let strength = match (clause.lock_type, markers.is_empty()) {
            (LockType::Update, true) => LockStrength::Update,
            (LockType::Update, false) => LockStrength::NoKeyUpdate,
            (LockType::Share, true) => LockStrength::Share,
            (LockType::Share, false) => LockStrength::KeyShare,
        };
        let wait = match clause.nonblock {
            None => LockWait::Wait,
            Some(NonBlock::SkipLocked) => LockWait::Skip,
            Some(NonBlock::Nowait) => LockWait::Fail,
        };
        let mut named = Vec::new();
        for name in names.into_iter().map(identifier) {
            let Some(relation) = source.namespace.relations.iter().find(|relation| relation.name == name)
            else {
                return fail(
                    SqlState::UNDEFINED_TABLE,
                    format!("relation \"{name}\" in FOR UPDATE clause not found in FROM clause"),
                );
            };
            named.extend(relation.columns.iter().map(|column| column.expr.clone()));
        }
        for (table, key) in keys(&mut source.plan, &named)? {
            match locks.iter_mut().find(|known| known.key == key.into()) {
                Some(known) => {
                    known.strength = known.strength.max(strength);
                    known.wait = known.wait.max(wait);
                }
                None => locks.push(RowLocking { table, key: key.into(), strength, wait }),
            }
        }
    }
    Ok(locks)
}

/// The tables of a plan with the columns of their keys. If values are `named`, only the tables that they come from count.
fn keys(plan: &mut Plan, named: &[Expr]) -> Result<Vec<(u128, Column)>> {
    let is_named = |column: &Column| {
        named.iter().any(|value| value.contains(&|part| part.kind == ExprKind::Column(column.id)))
    };
    if !named.is_empty() && !plan.columns().iter().any(is_named) {
        return Ok(Vec::new());
    }
    match plan {
        Plan::Scan(scan) => {
            let keys = scan.columns.iter().filter(|(_, field)| *field == Field::Key);
            Ok(keys.map(|(column, _)| (scan.table.id, *column)).collect())
        }
        Plan::Project(input, columns) => {
            let is_passed = |(column, value): &(Column, Expr)| *value == (*column).into();
            let is_subquery = columns.iter().any(|pair| is_named(&pair.0) && !is_passed(pair));
            let found = keys(input, if is_subquery { &[] } else { named })?;
            for (_, key) in &found {
                if columns.iter().all(|(column, _)| column != key) {
                    columns.push((*key, (*key).into()));
                }
            }
            Ok(found)
        }
        Plan::Join(join) => Ok([keys(&mut join.left, named)?, keys(&mut join.right, named)?].concat()),
        Plan::Filter(input, _)
        | Plan::Expand(input, ..)
        | Plan::Sort(input, _)
        | Plan::Limit(input, _)
        | Plan::Lock(input, _)
        | Plan::With(_, _, input) => keys(input, named),
        Plan::Values(..) | Plan::CommonTable(..) => Ok(Vec::new()),
        Plan::Aggregate(..) | Plan::Window(..) | Plan::Distinct(..) | Plan::Set(..) | Plan::Recursive(_) => {
            Err(Error::unsupported("FOR UPDATE or FOR SHARE of a subquery that groups or combines rows")
                .with_hint("Name the tables to lock with OF."))
        }
    }
}
