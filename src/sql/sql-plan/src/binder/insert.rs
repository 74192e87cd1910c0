//! `INSERT`, and the target of `COPY`.

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::ast::{self, ConflictTarget, InsertOverriding, OnConflictAction};

use super::coercion::shared_type;
use super::ordering::has_order_or_limit;
use super::queries::values_width;
use super::scope::{Clause, Namespace, Scope};
use super::tables::field_name;
use super::target::Target;
use super::writes::{BoundWrite, used_columns};
use super::{Binder, UNKNOWN, bind_row_expression, fail, refuse, unsupported};
use crate::expr::{Column, ColumnId, Expr};
use crate::names::{TableName, table_name};
use crate::parser::{embedded, parse_expression};
use crate::plan::{Field, Plan};
use crate::schema::{Index, Table};
use crate::statement::{Change, Insert, InsertSource, OnConflict, Write};

/// Values that are not yet converted. `None` stands for `DEFAULT`.
type Rows = Vec<Vec<Option<Expr>>>;

impl Binder<'_> {
    pub(super) fn copy(&mut self, table: &TableName, columns: &[String]) -> Result<Write> {
        let mut target = Target::new(self.table(table)?, None)?;
        let named = columns.iter().map(|name| target.field(name)).collect::<Result<_>>()?;
        let mut fields = named_or_all(&target, named)?;
        if !columns.is_empty() && fields.iter().any(|field| target.is_computed(*field)) {
            return fail(SqlState::INVALID_COLUMN_REFERENCE, "generated columns cannot be used in COPY");
        }
        fields.retain(|field| !target.is_computed(*field));
        for field in &fields {
            // A mixed field stays JSON, as `COPY TO` writes it.
            if !target.column(*field).is_some_and(|column| column.is_mixed) {
                target.adapt(*field, UNKNOWN);
            }
        }
        let insert = Insert { fields, source: InsertSource::Values(Vec::new()), on_conflict: None };
        Ok(self.returning(target, Change::Insert(insert), Namespace::default(), None)?.0)
    }

    pub(super) fn insert(&mut self, insert: &ast::Insert) -> Result<BoundWrite> {
        refuse(&[
            (
                insert.or.is_some() || insert.ignore || insert.replace_into || insert.overwrite,
                "a modifier of INSERT",
            ),
            (insert.by_name, "INSERT BY NAME"),
            (insert.partitioned.is_some(), "PARTITION"),
            (insert.overriding == Some(InsertOverriding::User), "OVERRIDING USER VALUE"),
        ])?;
        let ast::TableObject::TableName(name) = &insert.table else { return unsupported(&insert.table) };
        let mut target =
            Target::new(self.written_table(name)?, insert.table_alias.as_ref().map(|alias| &alias.alias))?;
        let named = insert.columns.iter().map(|name| target.written_field(name)).collect::<Result<_>>()?;
        let mut fields = named_or_all(&target, named)?;
        let (mut rows, plan) = self.inserted_rows(insert.source.as_deref())?;
        let width = rows.first().map_or(0, Vec::len);
        if width > fields.len() {
            return fail(SqlState::SYNTAX_ERROR, "INSERT has more expressions than target columns");
        }
        if width < insert.columns.len() {
            return fail(SqlState::SYNTAX_ERROR, "INSERT has more target columns than expressions");
        }
        fields.truncate(width);
        for (position, field) in fields.iter().enumerate() {
            let may_override = insert.overriding.is_some() && !target.is_computed(*field);
            if !may_override && rows.iter().any(|row| row[position].is_some()) {
                target.check_not_generated(*field)?;
            }
            self.convert_column(&mut target, *field, &mut rows, position)?;
        }
        self.add_session_defaults(&target, &mut fields, &mut rows)?;
        let source = match plan {
            Some(plan) => {
                InsertSource::Query(self.project(plan, rows.into_iter().flatten().flatten().collect()))
            }
            None => InsertSource::Values(rows),
        };
        let on_conflict = match &insert.on {
            Some(ast::OnInsert::OnConflict(clause)) => Some(Box::new(self.on_conflict(&mut target, clause)?)),
            Some(other) => return unsupported(other),
            None => None,
        };
        self.returning(
            target,
            Change::Insert(Insert { fields, source, on_conflict }),
            Namespace::default(),
            insert.returning.as_deref(),
        )
    }

    /// The rows of `VALUES`, or a plan and one row that reads its columns.
    fn inserted_rows(&mut self, source: Option<&ast::Query>) -> Result<(Rows, Option<Plan>)> {
        let Some(query) = source else { return Ok((vec![Vec::new()], None)) };
        if let ast::SetExpr::Values(values) = &*query.body
            && query.with.is_none()
            && !has_order_or_limit(query)
        {
            values_width(values)?;
            // As in PostgreSQL, a single row may call set-returning functions.
            let clause =
                if values.rows.len() == 1 { Clause::Expanded("VALUES") } else { Clause::Scalar("VALUES") };
            let (rows, scope): (Rows, _) =
                self.in_scope(Scope::new(Namespace::default(), clause), |binder| {
                    values
                        .rows
                        .iter()
                        .map(|row| row.content.iter().map(|value| binder.value_or_default(value)).collect())
                        .collect()
                })?;
            let has_sets = !scope.calls.sets.is_empty();
            refuse(&[(has_sets && rows[0].contains(&None), "DEFAULT beside a set-returning function")])?;
            return Ok((rows, has_sets.then(|| super::select::expand(Plan::single_row(), scope.calls.sets))));
        }
        let query = self.query(query)?;
        self.needs_all_fields |= self.has_open_wildcard;
        Ok((vec![query.values().into_iter().map(Some).collect()], Some(query.plan)))
    }

    fn convert_column(
        &mut self,
        target: &mut Target,
        field: Field,
        rows: &mut Rows,
        position: usize,
    ) -> Result<()> {
        if target.column(field).is_some_and(|column| column.is_inferred) {
            let types: Vec<_> = rows
                .iter()
                .flat_map(|row| &row[position])
                .map(|value| value.ty)
                .filter(|ty| *ty != UNKNOWN)
                .collect();
            target.adapt(field, if types.is_empty() { UNKNOWN } else { shared_type(&types, "VALUES")? });
        }
        for row in rows {
            row[position] = self.assign(target, field, row[position].take())?;
        }
        Ok(())
    }

    fn add_session_defaults(
        &mut self,
        target: &Target,
        fields: &mut Vec<Field>,
        rows: &mut Rows,
    ) -> Result<()> {
        for (position, column) in target.table.columns.iter().enumerate() {
            let field = Field::Column(position);
            if column.has_session_default
                && !fields.contains(&field)
                && !fields.contains(&Field::Document)
                && let Some(default) = self.assign(target, field, None)?
            {
                fields.push(field);
                for row in &mut *rows {
                    row.push(Some(self.copy_of(&default)?));
                }
            }
        }
        Ok(())
    }

    fn on_conflict(&mut self, target: &mut Target, clause: &ast::OnConflict) -> Result<OnConflict> {
        let indexes = arbiters(target, clause.conflict_target.as_ref())?;
        let OnConflictAction::DoUpdate(update) = &clause.action else {
            return Ok(OnConflict {
                indexes,
                existing: Vec::new(),
                excluded: Vec::new(),
                assignments: Vec::new(),
                condition: None,
            });
        };
        if clause.conflict_target.is_none() {
            return fail(
                SqlState::SYNTAX_ERROR,
                "ON CONFLICT DO UPDATE requires inference specification or constraint name",
            );
        }
        let (existing, mut namespace) = self.row_version(&target.table, &target.name);
        let (excluded, proposed) = self.row_version(&target.table, "excluded");
        namespace.append(proposed)?;
        let ((assignments, condition), _) =
            self.in_scope(Scope::new(namespace, Clause::Scalar("UPDATE")), |binder| {
                let assignments = binder.assignments(target, &update.assignments)?;
                Ok((
                    assignments,
                    update
                        .selection
                        .as_ref()
                        .map(|condition| binder.condition(condition, "WHERE"))
                        .transpose()?,
                ))
            })?;
        let exprs = assignments.iter().flat_map(|(_, value)| value).chain(&condition);
        Ok(OnConflict {
            indexes,
            existing: used_columns(existing, exprs.clone()),
            excluded: used_columns(excluded, exprs),
            assignments,
            condition,
        })
    }
}

fn named_or_all(target: &Target, named: Vec<Field>) -> Result<Vec<Field>> {
    if let Some((_, field)) =
        named.iter().enumerate().find(|(position, field)| named[..*position].contains(field))
    {
        let name = field_name(&target.table, *field).unwrap_or_default();
        return fail(SqlState::DUPLICATE_COLUMN, format!("column \"{name}\" specified more than once"));
    }
    let width = target.table.columns.partition_point(|column| !column.is_hidden);
    Ok(if named.is_empty() { (0..width).map(Field::Column).collect() } else { named })
}

/// The unique indexes that `ON CONFLICT` concerns.
fn arbiters(target: &Target, written: Option<&ConflictTarget>) -> Result<Vec<usize>> {
    let table = &*target.table;
    let unique = |test: &dyn Fn(&Index) -> bool| -> Vec<usize> {
        (0..table.indexes.len())
            .filter(|position| table.indexes[*position].is_unique && test(&table.indexes[*position]))
            .collect()
    };
    let (found, state, message) = match written {
        None => return Ok(unique(&|_| true)),
        Some(ConflictTarget::OnConstraint(name)) => {
            let name = table_name(name)?.name;
            let message = format!("constraint \"{name}\" for table \"{}\" does not exist", table.name);
            (unique(&|index| index.name == name), SqlState::UNDEFINED_OBJECT, message)
        }
        Some(ConflictTarget::Columns { columns, predicate }) => {
            let keys =
                columns.iter().map(|name| bind_row_expression(&embedded::expression(name)?, table, None));
            let keys: Vec<Expr> = keys.collect::<Result<_>>()?;
            let predicate = predicate
                .as_ref()
                .map(|predicate| bind_row_expression(predicate, table, None))
                .transpose()?;
            let is_implied = |text: &str| {
                parse_expression(text)
                    .and_then(|own| bind_row_expression(&own, table, None))
                    .is_ok_and(|own| Some(own) == predicate)
            };
            let matches = |index: &Index| {
                has_keys(table, index, &keys) && index.predicate.as_deref().is_none_or(is_implied)
            };
            let message = "there is no unique constraint matching the ON CONFLICT specification".to_owned();
            (unique(&matches), SqlState::INVALID_COLUMN_REFERENCE, message)
        }
    };
    if found.is_empty() { Err(Error::new(state, message)) } else { Ok(found) }
}

/// Whether the parts of an index are these expressions, in any order.
fn has_keys(table: &Table, index: &Index, keys: &[Expr]) -> bool {
    let column =
        |position: &usize| Column { id: ColumnId(*position as u32), ty: table.columns[*position].ty }.into();
    let parts: Result<Vec<Expr>> = if index.columns.is_empty() {
        index
            .expressions
            .iter()
            .map(|text| bind_row_expression(&parse_expression(text)?, table, None))
            .collect()
    } else {
        Ok(index.columns.iter().map(column).collect())
    };
    parts.is_ok_and(|parts| {
        parts.iter().all(|part| keys.contains(part)) && keys.iter().all(|key| parts.contains(key))
    })
}
