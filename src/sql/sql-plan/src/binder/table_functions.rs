//! Functions in `FROM`, which see the items before them.

use photondb_sql_functions::Class;
use photondb_sql_value::{CastContext, Error, Kind, Result, SqlState, Type};
use sqlparser::ast::{self, FunctionArg};

use super::calls::class_of;
use super::literals::{self, integer, null};
use super::row_types::Populating;
use super::scope::{NamedValue, Relation};
use super::tables::Source;
use super::{Binder, INT8, fail, refuse};
use crate::expr::{Expr, ExprKind, SubqueryKind};
use crate::names::{identifier, resolve_type};
use crate::plan::{Plan, SetCall};

fn rows_of(sets: Vec<SetCall>) -> Plan {
    Plan::Expand(Box::new(Plan::single_row()), sets, None)
}

impl Binder<'_> {
    pub(super) fn function_source(
        &mut self,
        name: &str,
        arguments: &[FunctionArg],
        has_ordinality: bool,
        alias: Option<&ast::TableAlias>,
    ) -> Result<Source> {
        let bind = |binder: &mut Self| {
            if name == "search" {
                refuse(&[(has_ordinality, "search WITH ORDINALITY")])?;
                return binder.search_source(arguments, alias);
            }
            if name == crate::procedural::TABLE_FUNCTION {
                return binder.transition_table(arguments, alias);
            }
            let (mut plan, names) = binder.function_rows(name, arguments, alias)?;
            let columns = plan.columns();
            let is_scalar =
                columns.len() == 1 && !name.contains("_to_record") && Populating::named(name).is_none();
            let unnamed =
                alias.filter(|_| is_scalar).map_or_else(|| name.to_owned(), |alias| identifier(&alias.name));
            let names = names.iter().map(String::as_str).chain(std::iter::repeat(unnamed.as_str()));
            let mut columns: Vec<_> =
                names.zip(columns).map(|(name, column)| NamedValue::new(name, column.into())).collect();
            if has_ordinality {
                let number = binder.column(INT8);
                match &mut plan {
                    Plan::Expand(_, _, ordinality) => *ordinality = Some(number),
                    Plan::Project(input, values) if **input == Plan::single_row() => {
                        values.push((number, binder.implicitly(integer(1), INT8)?))
                    }
                    _ => return Err(Error::unsupported(format!("{name} WITH ORDINALITY"))),
                }
                columns.push(NamedValue::new("ordinality", number.into()));
            }
            Source::new(
                plan,
                Relation { name: name.to_owned(), columns, is_scalar, ..Relation::default() },
                alias,
            )
        };
        self.laterally(|binder| binder.without_columns("functions in FROM", bind))
    }

    /// The rows of a function, and the names of those columns that have one.
    fn function_rows(
        &mut self,
        name: &str,
        written: &[FunctionArg],
        alias: Option<&ast::TableAlias>,
    ) -> Result<(Plan, Vec<String>)> {
        let definitions = alias.map_or(&[][..], |alias| &alias.columns);
        if let Some((family @ ("json" | "jsonb"), shape @ ("record" | "recordset"))) = name.split_once("_to_")
        {
            let arguments = self.arguments(written)?;
            return Ok((
                self.json_records(family, shape == "recordset", arguments, definitions)?,
                Vec::new(),
            ));
        }
        if definitions.iter().any(|column| column.data_type.is_some()) {
            refuse(&[(
                name == "unnest" || name.contains("_populate_record"),
                &format!("{name} with a column definition list"),
            )])?;
            return fail(
                SqlState::SYNTAX_ERROR,
                "a column definition list is only allowed for functions returning \"record\"",
            );
        }
        match class_of(name) {
            _ if let Some(function) = Populating::named(name) => self.populated_rows(function, written),
            Some(Class::Set) if name == "unnest" && written.len() > 1 => {
                let sets =
                    self.arguments(written)?.into_iter().map(|array| Ok(self.set_call(name, vec![array])?.0));
                Ok((rows_of(sets.collect::<Result<_>>()?), Vec::new()))
            }
            Some(Class::Set) => {
                let arguments = self.arguments(written)?;
                let (set, names) = self.set_call(name, arguments)?;
                refuse(&[(
                    set.columns.iter().any(|column| column.ty.is(Kind::Record)),
                    "an array of records in FROM",
                )])?;
                Ok((rows_of(vec![set]), names.into_iter().map(str::to_owned).collect()))
            }
            None | Some(Class::Scalar) => {
                let value = self.scalar(name, written)?;
                Ok((*self.project_one(Plan::single_row(), value), Vec::new()))
            }
            Some(_) => {
                fail(SqlState::GROUPING_ERROR, "aggregate functions are not allowed in functions in FROM")
            }
        }
    }

    /// Binds `jsonb_to_record` and its relatives, which read the fields that the alias defines.
    fn json_records(
        &mut self,
        family: &str,
        is_set: bool,
        arguments: Vec<Expr>,
        definitions: &[ast::TableAliasColumnDef],
    ) -> Result<Plan> {
        let Ok([argument]) = <[Expr; 1]>::try_from(arguments) else {
            return fail(
                SqlState::UNDEFINED_FUNCTION,
                format!("{family}_to_record and {family}_to_recordset take one argument"),
            );
        };
        let argument = self.implicitly(argument, Type::from_name(family, &[])?)?;
        let objects = if is_set {
            rows_of(vec![self.set_call(&format!("{family}_array_elements"), vec![argument])?.0])
        } else {
            *self.project_one(Plan::single_row(), argument)
        };
        let object = self.call(&format!("{family}_record_source"), vec![objects.columns()[0].into()])?;
        let mut values = Vec::new();
        for definition in definitions {
            let Some(data_type) = &definition.data_type else { break };
            values.push(self.json_field(
                family,
                &object,
                &identifier(&definition.name),
                resolve_type(data_type)?,
            )?);
        }
        if values.is_empty() || values.len() < definitions.len() {
            return fail(
                SqlState::SYNTAX_ERROR,
                "a column definition list is required for functions returning \"record\"",
            );
        }
        Ok(self.project(objects, values))
    }

    pub(super) fn json_field(&mut self, family: &str, object: &Expr, name: &str, ty: Type) -> Result<Expr> {
        let text = self.operator("->>", vec![object.clone(), literals::text(name)])?;
        let is_json = matches!(ty.kind, Kind::Json | Kind::Jsonb);
        let mut value = text.clone();
        if is_json || ty.is_array {
            value = self.operator("->", vec![object.clone(), literals::text(name)])?;
        }
        if ty.is_array {
            let function = format!("{family}_array_elements{}", if is_json { "" } else { "_text" });
            let (elements, _) = self.set_call(&function, vec![value])?;
            let ty = elements.columns[0].ty.array();
            value =
                Expr { kind: ExprKind::Subquery(SubqueryKind::Array, Box::new(rows_of(vec![elements]))), ty };
        }
        let value = self.coerce(value, ty.without_modifier(), CastContext::Explicit)?;
        let value = self.coerce(value, ty, CastContext::Assignment)?;
        let is_null = Expr::predicate(ExprKind::IsNull(Box::new(text)));
        Ok(Expr { kind: ExprKind::Case(vec![(is_null, null(ty))], Box::new(value)), ty })
    }
}
