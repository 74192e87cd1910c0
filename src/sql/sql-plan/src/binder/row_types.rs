//! `jsonb_populate_record` and its relatives, and the casts to the row types of tables that give them their fields.

use photondb_sql_value::{CastContext, Error, Kind, Result, SqlState, Type, Value};
use sqlparser::ast::{self, FunctionArg};

use super::expressions::without_parentheses;
use super::literals::{self, null};
use super::records::record;
use super::{Binder, fail, refuse};
use crate::expr::{Expr, ExprKind, SubqueryKind};
use crate::names::{custom_type, table_name};
use crate::plan::Plan;

const RECORD: Type = Type::new(Kind::Record);

type Fields = Vec<(String, Expr)>;

/// One of these functions.
#[derive(Clone, Copy)]
pub(super) struct Populating<'a> {
    /// `json` or `jsonb`.
    family: &'a str,
    is_set: bool,
}

impl<'a> Populating<'a> {
    pub fn named(name: &'a str) -> Option<Self> {
        let (family @ ("json" | "jsonb"), shape @ ("record" | "recordset")) =
            name.split_once("_populate_")?
        else {
            return None;
        };
        Some(Self { family, is_set: shape == "recordset" })
    }
}

fn is_null(value: Expr) -> Expr {
    Expr::predicate(ExprKind::IsNull(Box::new(value)))
}

fn null_if(condition: Expr, row: Expr) -> Expr {
    Expr { kind: ExprKind::Case(vec![(condition, null(RECORD))], Box::new(row)), ty: RECORD }
}

impl Binder<'_> {
    /// Binds a cast whose type is the name of a table. `None` for other types.
    pub(super) fn row_cast(
        &mut self,
        operand: &ast::Expr,
        data_type: &ast::DataType,
    ) -> Result<Option<Expr>> {
        let (Some((written, false)), Some(schema)) = (custom_type(data_type), self.schema) else {
            return Ok(None);
        };
        let name = table_name(written)?;
        if crate::names::resolve_type(data_type).is_ok()
            || !matches!(schema.table(name.schema.as_deref(), &name.name), Ok(Some(_)))
        {
            return Ok(None);
        }
        let table = self.written_table(written)?;
        refuse(&[(table.is_sampled, "the row type of a table with inferred columns")])?;
        let columns: Vec<_> = table.columns.iter().filter(|column| !column.is_hidden).collect();

        // A constructor leaves its strings and nulls without a type.
        let value = match super::records::row_constructor(without_parentheses(operand)) {
            Some(fields) => {
                record(self.exprs(fields)?.into_iter().map(|field| (String::new(), field)).collect())
            }
            None => self.expr(operand)?,
        };
        if value.kind == ExprKind::Literal(Value::Null) {
            let fields = columns.iter().map(|column| (column.name.clone(), null(column.ty)));
            return Ok(Some(null_if(Expr::boolean(true), record(fields.collect()))));
        }
        refuse(&[(
            value.ty != RECORD,
            &format!("casting anything but a row to the type of table \"{name}\""),
        )])?;

        let absence = match value.kind {
            ExprKind::Record(_) => None,
            _ => Some(is_null(self.copy_of(&value)?)),
        };
        let given = self.fields(value)?;
        if given.len() != columns.len() {
            let problem = if given.len() < columns.len() { "few" } else { "many" };
            return Err(Error::new(SqlState::CANNOT_COERCE, format!("cannot cast type record to {name}"))
                .with_detail(format!("Input has too {problem} columns.")));
        }
        let mut fields = Vec::new();
        for (column, (_, field)) in columns.into_iter().zip(given) {
            fields.push((column.name.clone(), self.coerce(field, column.ty, CastContext::Explicit)?));
        }
        Ok(Some(match absence {
            Some(absence) => null_if(absence, record(fields)),
            None => record(fields),
        }))
    }

    /// Binds a call in an expression. It is a subquery, so that its arguments are evaluated once for all fields.
    pub(super) fn populated_value(
        &mut self,
        function: Populating<'_>,
        written: &[FunctionArg],
    ) -> Result<Expr> {
        refuse(&[(self.schema.is_none(), "populating a record in this place")])?;
        let (base, mut object) = self.base_and_json(function, written)?;
        if function.is_set {
            self.check_set_allowed()?;
            let (elements, names) =
                self.set_call(&format!("{}_array_elements", function.family), vec![object])?;
            object = self.expand_set(elements, names)?;
        }

        let (plan, fields, absence) = self.populated(function, Plan::single_row(), base, object)?;
        let plan = self.project(plan, vec![null_if(absence, record(fields))]);
        Ok(Expr { kind: ExprKind::Subquery(SubqueryKind::Scalar, Box::new(plan)), ty: RECORD })
    }

    /// Binds a call in `FROM`, and returns its rows with the names of their columns.
    pub(super) fn populated_rows(
        &mut self,
        function: Populating<'_>,
        written: &[FunctionArg],
    ) -> Result<(Plan, Vec<String>)> {
        let (base, mut object) = self.base_and_json(function, written)?;
        let mut source = Plan::single_row();
        if function.is_set {
            let (elements, _) =
                self.set_call(&format!("{}_array_elements", function.family), vec![object])?;
            object = elements.columns[0].into();
            source = Plan::Expand(Box::new(source), vec![elements], None);
        }

        let (plan, fields, _) = self.populated(function, source, base, object)?;
        let (names, values) = fields.into_iter().unzip();
        Ok((self.project(plan, values), names))
    }

    fn base_and_json(&mut self, function: Populating<'_>, written: &[FunctionArg]) -> Result<(Expr, Expr)> {
        let family = function.family;
        let Ok([base, json]) = <[Expr; 2]>::try_from(self.arguments(written)?) else {
            let message =
                format!("{family}_populate_record and {family}_populate_recordset take two arguments");
            return fail(SqlState::UNDEFINED_FUNCTION, message);
        };
        if base.ty != RECORD {
            return fail(
                SqlState::DATATYPE_MISMATCH,
                format!("first argument of {family}_populate_record must be a row type"),
            );
        }
        Ok((base, self.implicitly(json, Type::from_name(family, &[])?)?))
    }

    /// A plan that computes both arguments, the fields of the result, and whether that is null as a whole.
    fn populated(
        &mut self,
        Populating { family, .. }: Populating<'_>,
        source: Plan,
        base: Expr,
        object: Expr,
    ) -> Result<(Plan, Fields, Expr)> {
        let object = self.call(&format!("{family}_record_source"), vec![object])?;
        let computed = [base, object].map(|value| (self.column_for(&value), value));
        let [base, object] = [0, 1].map(|position| Expr::from(computed[position].0));

        let mut fields = Vec::new();
        for (name, kept) in self.fields(base.clone())? {
            let ty = kept.ty;
            let is_missing = is_null(self.operator("->", vec![object.clone(), literals::text(&name)])?);
            let given = self.json_field(family, &object, &name, ty)?;
            fields.push((name, Expr { kind: ExprKind::Case(vec![(is_missing, kept)], Box::new(given)), ty }));
        }
        let absence = Expr::predicate(ExprKind::And(vec![is_null(base), is_null(object)]));
        Ok((Plan::Project(Box::new(source), computed.into()), fields, absence))
    }
}
