//! Compiling the query of a materialized view to one that the server keeps up to date.
//!
//! Between stages, a row is an object. The compiler knows the term that reads each column from it.

use photondb_sql_plan::{
    AggregateCall, Column, Comparison, Expr, ExprKind, Field, Join, JoinKind, Plan, Scan, TableKind,
};
use photondb_sql_value::{Kind, Result, Type};

use super::numbers::Digits;
use super::{Compiler, Failure, Term, has_stored_equality, has_stored_order, is_immutable, quoted};
use crate::describe::HIDDEN_KEY;
use crate::host::Host;
use crate::types::NUMBER_DIGITS_MAX;

/// The primary key of a view with groups.
const GROUP_KEY: &str = "id";

/// The ReQL form of a materialized view.
pub(crate) struct LiveView {
    pub query: String,
    pub primary_key: &'static str,
    /// The types of its columns. Computed decimals get the scale that their stored form lacks.
    pub types: Vec<Type>,
}

struct Builder<'a> {
    compiler: Compiler<'a>,
    schema: &'a str,
    view: LiveView,
}

impl LiveView {
    /// Compiles a query whose columns get these names. Fails with 0A000 if the result could differ from SQL's.
    pub fn compile(host: &dyn Host, schema: &str, plan: &Plan, names: &[String]) -> Result<Self> {
        let view = Self { query: String::new(), primary_key: HIDDEN_KEY, types: Vec::new() };
        let mut builder = Builder { compiler: Compiler::new(host, "a live view", &[]), schema, view };
        builder.plan(plan)?;
        let Builder { mut compiler, mut view, .. } = builder;
        let mut fields = Vec::new();
        for (name, column) in names.iter().zip(plan.columns()) {
            let term = compiler.term(&column.into())?;
            view.types.push(match term.digits {
                _ if name == view.primary_key => {
                    return Err(compiler.refusal(format!("a column named {name} beside groups")));
                }
                _ if column.ty != Type::new(Kind::Numeric) => column.ty,
                Some(digits) if digits.is_uniform && !digits.is_wide() => {
                    Type::numeric(NUMBER_DIGITS_MAX, digits.scale)
                }
                _ => return Err(compiler.refusal("a decimal without a fixed scale")),
            });
            fields.push(format!("{}: {}", quoted(name), term.text));
        }
        let mut is_constant = true;
        plan.visit_expressions(&mut |expr| is_constant &= is_immutable(expr));
        if compiler.can_fail || !is_constant {
            return Err(compiler.refusal("an expression that can fail or depends on the session"));
        }
        view.map(&fields);
        Ok(view)
    }

    fn stage(&mut self, method: &str, body: &str) {
        self.query += &format!(".{method}(row => {body})");
    }

    fn map(&mut self, fields: &[String]) {
        self.stage("map", &format!("({{{}}})", fields.join(", ")));
    }
}

impl Builder<'_> {
    fn plan(&mut self, plan: &Plan) -> Result<()> {
        match plan {
            Plan::Scan(scan) => {
                self.view.query = format!("r.table({})", quoted(&scan.table.name));
                self.add_columns(scan, "row")
            }
            Plan::Filter(input, condition) => {
                self.plan(input)?;
                self.filter(condition)
            }
            Plan::Project(input, columns) => {
                self.plan(input)?;
                let terms = columns
                    .iter()
                    .map(|(column, expr)| Ok((*column, self.compiler.term(expr)?)))
                    .collect::<Result<_>>()?;
                self.project(terms);
                Ok(())
            }
            Plan::Join(join) => self.join(join),
            Plan::Aggregate(input, keys, aggregates) if !keys.is_empty() => {
                self.plan(input)?;
                self.group(keys, aggregates)
            }
            _ => Err(self.compiler.refusal("anything but filters, joins and GROUP BY")),
        }
    }

    /// Makes the declared columns of a table known, whose document is the value of `document`.
    fn add_columns(&mut self, scan: &Scan, document: &str) -> Result<()> {
        let table = &scan.table;
        if table.kind != TableKind::Stored || table.schema != self.schema || scan.search.is_some() {
            return Err(self.compiler.refusal("a source that is no table of the same schema"));
        }
        for (column, field) in &scan.columns {
            if let Field::Column(position) = field
                && let Some(declared) = table.columns.get(*position).filter(|column| !column.is_inferred)
            {
                self.compiler.columns.insert(column.id, Term::column(document, declared));
            }
        }
        Ok(())
    }

    fn filter(&mut self, condition: &Expr) -> Result<()> {
        let condition = self.compiler.term(condition)?;
        self.view.stage("filter", &format!("{}.eq(true)", condition.text));
        Ok(())
    }

    /// Makes the terms fields of the next stage, and returns their definitions.
    fn fields(&mut self, terms: Vec<(Column, Term)>, object: &str) -> Vec<String> {
        let field = |(column, term): (Column, Term)| {
            let field = format!("c{}: {}", column.id.0, term.text);
            self.compiler
                .columns
                .insert(column.id, Term { text: format!("{object}(\"c{}\")", column.id.0), ..term });
            field
        };
        terms.into_iter().map(field).collect()
    }

    fn project(&mut self, terms: Vec<(Column, Term)>) {
        let fields = self.fields(terms, "row");
        self.view.map(&fields);
    }

    fn join(&mut self, join: &Join) -> Result<()> {
        let forward = lookup(&join.right, &join.condition).map(|found| (&join.left, found));
        let backward = lookup(&join.left, &join.condition).map(|found| (&join.right, found));
        let chosen = match join.kind {
            JoinKind::Inner => forward.or(backward),
            JoinKind::Left if matches!(join.condition.kind, ExprKind::Compare(..)) => forward,
            _ => None,
        };
        let (input, (scan, key)) =
            chosen.ok_or_else(|| self.compiler.refusal("a join that is not on a primary key"))?;
        self.plan(input)?;
        self.check_ungrouped()?;
        let key = self.compiler.term(key)?.text;
        let known = |column: Column| Some((column, self.compiler.columns.get(&column.id)?.clone()));
        let kept = input.columns().into_iter().filter_map(known).collect();
        let mut fields = self.fields(kept, "row");
        fields.push(format!(
            "joined: r.branch({key}.eq(null), null, r.table({}).get({key}))",
            quoted(&scan.table.name)
        ));
        self.view.map(&fields);
        self.add_columns(scan, "row(\"joined\")")?;
        if join.kind == JoinKind::Inner { self.filter(&join.condition) } else { Ok(()) }
    }

    fn check_ungrouped(&self) -> Result<()> {
        if self.view.primary_key == GROUP_KEY {
            Err(self.compiler.refusal("joining or grouping groups"))
        } else {
            Ok(())
        }
    }

    fn group(&mut self, keys: &[(Column, Expr)], aggregates: &[(Column, AggregateCall)]) -> Result<()> {
        self.check_ungrouped()?;
        self.view.primary_key = GROUP_KEY;
        let results = aggregates
            .iter()
            .map(|(column, call)| Ok((*column, self.aggregate(call)?)))
            .collect::<Result<_>>()?;
        let terms: Vec<Term> = keys.iter().map(|(_, key)| self.compiler.term(key)).collect::<Result<_>>()?;
        let mut values = Vec::new();
        for ((column, _), term) in keys.iter().zip(terms) {
            if !has_stored_equality(column.ty) || column.ty.kind == Kind::Numeric && term.is_wide() {
                return Err(self.compiler.refusal(format!("grouping by {}", column.ty)));
            }
            let text = format!("row(\"group\")({})", values.len());
            values.push(term.text.clone());
            self.compiler.columns.insert(column.id, Term { text, ..term });
        }
        self.view.stage("group", &format!("[{}]", values.join(", ")));
        let fields = self.fields(results, "row(\"reduction\")").join(", ");
        self.view.query += &format!(".do(rows => ({{{fields}}})).ungroup()");
        Ok(())
    }

    fn aggregate(&mut self, call: &AggregateCall) -> Result<Term> {
        let refusal = self.compiler.refusal(format!("this use of {}", call.function.name));
        let mut rows = "rows".to_owned();
        if let Some(condition) = &call.filter {
            rows += &format!(".filter(row => {}.eq(true))", self.compiler.term(condition)?.text);
        }
        let value = call.arguments.first().map(|argument| self.compiler.term(argument)).transpose()?;
        if let Some(value) = &value {
            rows += &format!(".map(row => {}).filter(value => value.ne(null))", value.text);
        }
        let ty = call.arguments.first().map_or_else(Type::default, |argument| argument.ty);
        let mut digits = value.and_then(|value| value.digits);
        let result = match (call.function.name, digits) {
            _ if call.is_distinct => return Err(refusal),
            ("count", _) => {
                return Ok(Term::required(format!("{rows}.count()")).with_digits(Digits::integer(12)));
            }
            (_, Some(digits)) if digits.is_wide() => return Err(refusal),
            (name @ ("min" | "max"), _) if digits.is_some() || has_stored_order(ty) => {
                format!("{rows}.{name}()")
            }
            ("bool_and" | "every", _) => format!("{rows}.min()"),
            ("bool_or", _) => format!("{rows}.max()"),
            (name @ ("sum" | "avg"), _) if ty.is(Kind::Float8) => super::non_finite::aggregate(name, &rows),
            ("sum", Some(known @ Digits { scale, .. })) if known.whole + scale <= SUMMED_DIGITS_MAX => {
                digits = Some(Digits { whole: NUMBER_DIGITS_MAX - scale, ..known });
                let failure = quoted(Failure::OutOfRange.description().1);
                format!(
                    "{rows}.sum(value => value.mul(1e{scale}).round()).do(sum => r.branch(sum.gt(-1e{NUMBER_DIGITS_MAX})\
                     .and(sum.lt(1e{NUMBER_DIGITS_MAX})), sum.div(1e{scale}), r.error({failure})))"
                )
            }
            _ => return Err(refusal),
        };
        Ok(Term {
            text: format!("r.branch({rows}.count().eq(0), null, {result})"),
            is_nullable: true,
            digits,
        })
    }
}

/// Maximum number of digits of the values in a sum. A sum of more than 15 digits makes its view incomplete.
const SUMMED_DIGITS_MAX: u32 = 12;

/// If a side of a join is a table whose primary key the condition fixes: its scan, and the value of that key.
fn lookup<'a>(side: &'a Plan, condition: &'a Expr) -> Option<(&'a Scan, &'a Expr)> {
    let Plan::Scan(scan) = side else { return None };
    let [position] = scan.table.indexes.iter().find(|index| index.stored_name.is_none())?.columns[..] else {
        return None;
    };
    let (key, _) = scan.columns.iter().find(|(_, field)| *field == Field::Column(position))?;
    if key.ty.is_array
        || !(key.ty.kind.is_integer()
            || key.ty.kind.is_string()
            || matches!(key.ty.kind, Kind::Uuid | Kind::Enum))
    {
        return None;
    }
    match &condition.kind {
        ExprKind::And(parts) => parts.iter().find_map(|part| lookup(side, part)),
        ExprKind::Compare(Comparison::Equal, left, right) if left.kind == ExprKind::Column(key.id) => {
            Some((scan, right))
        }
        ExprKind::Compare(Comparison::Equal, left, right) if right.kind == ExprKind::Column(key.id) => {
            Some((scan, left))
        }
        _ => None,
    }
}
