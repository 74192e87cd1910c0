//! The plans that subscriptions can follow: filters and projections of one table.

use std::collections::HashSet;
use std::sync::Arc;

use photondb_datum::Text;
use photondb_sql_exec::{Context, Evaluator, PreparedExpressions, Row, Statistics};
use photondb_sql_plan::{
    Column, Expr, ExprKind, Field, Limit, Plan, RowSet, Scan, SortKey, Table, TableKind,
};
use photondb_sql_value::{Error, Kind, Result, Type, Value};
use photondb_table::UPDATED_COLUMN;

/// Computes the result for one row of a table.
pub(super) struct Pipeline {
    pub(super) table: Arc<Table>,
    /// The fields of the rows that it takes.
    pub(super) fields: Vec<Field>,
    stages: Vec<Stage<PreparedExpressions>>,
}

enum Stage<T> {
    Filter(T),
    Project(T),
}

/// A pipeline within one execution.
pub(super) struct RunningPipeline(Vec<Stage<Evaluator>>);

impl Pipeline {
    /// Fails unless each row of the result depends only on one row of one table.
    pub(super) fn new(plan: &Plan, statistics: &dyn Statistics) -> Result<Self> {
        let (scan, operators) = split(plan)?;
        let mut used: HashSet<_> = plan.columns().iter().map(|column| column.id).collect();
        plan.visit_expressions(&mut |expr| {
            if let ExprKind::Column(id) = expr.kind {
                used.insert(id);
            }
        });
        let (mut input, fields): (Vec<_>, _) =
            scan.columns.iter().filter(|(column, _)| used.contains(&column.id)).copied().unzip();
        let mut stages = Vec::new();
        for operator in operators {
            let expressions = operator.expressions().into_iter().cloned().collect();
            let prepared = PreparedExpressions::new(expressions, &input, statistics)?;
            if prepared.has_subqueries() {
                return Err(refusal("a subquery or a text search"));
            }
            if prepared.is_volatile() {
                return Err(refusal("a volatile function"));
            }
            if let Plan::Filter(..) = operator {
                stages.push(Stage::Filter(prepared));
            } else {
                stages.push(Stage::Project(prepared));
                input = operator.columns();
            }
        }
        Ok(Self { table: Arc::clone(&scan.table), fields, stages })
    }

    /// The names of the columns that it reads.
    pub(super) fn column_names(&self) -> Vec<Text> {
        let name = |field: &Field| match field {
            Field::Column(position) => Some(self.table.columns[*position].name.as_str().into()),
            _ => None,
        };
        self.fields.iter().filter_map(name).collect()
    }

    pub(super) fn start(&self, context: &Context) -> RunningPipeline {
        let start = |stage: &Stage<PreparedExpressions>| match stage {
            Stage::Filter(condition) => Stage::Filter(condition.start(context)),
            Stage::Project(values) => Stage::Project(values.start(context)),
        };
        RunningPipeline(self.stages.iter().map(start).collect())
    }
}

impl RunningPipeline {
    /// `None` if a filter rejects the row.
    pub(super) fn apply(&self, mut row: Row) -> Result<Option<Row>> {
        for stage in &self.0 {
            match stage {
                Stage::Filter(condition) if !condition.is_true(0, &row)? => return Ok(None),
                Stage::Filter(_) => {}
                Stage::Project(values) => row = values.evaluate_all(&row)?,
            }
        }
        Ok(Some(row))
    }
}

/// The scan of a plan, and the operators above it, beginning with the lowest.
pub(super) fn split(mut plan: &Plan) -> Result<(&Scan, Vec<&Plan>)> {
    let mut operators = Vec::new();
    while let Plan::Filter(input, _) | Plan::Project(input, _) = plan {
        operators.push(plan);
        plan = input;
    }
    operators.reverse();
    Err(match plan {
        Plan::Scan(Scan { search: Some(_), .. }) => refusal("a text search"),
        Plan::Scan(scan) if scan.table.kind == TableKind::System => refusal("a system table"),
        Plan::Scan(scan) if scan.table.rows != RowSet::Live => refusal("reading deleted rows"),
        Plan::Scan(scan) => return Ok((scan, operators)),
        Plan::Sort(..) | Plan::Limit(..) => refusal("ORDER BY or LIMIT")
            .with_hint("The option last_rows limits the initial rows to the newest ones."),
        Plan::Join(_) | Plan::Aggregate(..) => {
            refusal("a join or an aggregate").with_hint("Create a materialized view, and subscribe to that.")
        }
        _ => refusal("this kind of query"),
    })
}

fn refusal(what: &str) -> Error {
    Error::unsupported(format!("{what} in a subscription"))
        .with_hint("A subscription has the form SELECT columns FROM table WHERE condition.")
}

/// The plan for the newest rows of another one, beginning with the oldest of them. Without `_updated`, the primary key
/// gives the order.
pub(super) fn last_rows(plan: Plan, count: u64) -> Result<Plan> {
    let keys = age_columns(split(&plan)?.0).ok_or_else(|| {
        Error::unsupported("last_rows for a table without a primary key or the column _updated")
    })?;
    let order = |is_descending| {
        let key =
            |column: &Column| SortKey { expr: (*column).into(), is_descending, nulls_first: is_descending };
        keys.iter().map(key).collect()
    };
    let unchanged = plan.columns().into_iter().map(|column| (column, column.into())).collect();
    let (mut input, outputs) = match plan {
        Plan::Project(input, outputs) => (input, outputs),
        plan => (Box::new(plan), unchanged),
    };
    pass_through(&mut input, &keys);
    let count = Expr::literal(Value::Int(count.try_into().unwrap_or(i64::MAX)), Type::new(Kind::Int8));
    let newest = Plan::Limit(
        Box::new(Plan::Sort(input, order(true))),
        Box::new(Limit { offset: None, count: Some(count) }),
    );
    Ok(Plan::Project(Box::new(Plan::Sort(Box::new(newest), order(false))), outputs))
}

fn age_columns(scan: &Scan) -> Option<Vec<Column>> {
    let table = &scan.table;
    let positions = match table.columns.iter().position(|column| column.name == UPDATED_COLUMN) {
        Some(position) => vec![position],
        None => table.indexes.iter().find(|index| index.is_primary)?.columns.clone(),
    };
    let column = |position| scan.columns.iter().find(|(_, field)| *field == Field::Column(position));
    positions.into_iter().map(|position| Some(column(position)?.0)).collect()
}

/// Makes the projections of views keep some columns of the scan.
fn pass_through(plan: &mut Plan, columns: &[Column]) {
    if let Plan::Project(_, outputs) = plan {
        outputs.retain(|(column, _)| !columns.contains(column));
        outputs.extend(columns.iter().map(|column| (*column, (*column).into())));
    }
    plan.inputs_mut().into_iter().for_each(|input| pass_through(input, columns));
}
