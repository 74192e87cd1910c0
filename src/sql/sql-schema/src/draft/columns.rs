//! Adding, changing and removing columns.

use photondb_datum::Text;
use photondb_sql_plan::ast::{self, ColumnOption, SequenceOptions, TableConstraint};
use photondb_sql_plan::procedural::called_names;
use photondb_sql_plan::{
    COLUMNS_MAX, Expr, ExprKind, Table, TableColumn, bind_with_enums, identifier, may_be_routine,
    parse_expression, resolve_type_in, with_absolute_times,
};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value, stored};
use photondb_table::ids::IdKind;
use photondb_table::{Column, ColumnDefault};

use super::{
    Draft, Step, column_ident, mentions, normalized, repeated_column, reql_mentions, reql_query_mentions,
};
use crate::compile::Compiler;
use crate::describe::HIDDEN_KEY;
use crate::hidden_columns;
use crate::notes::{IdentityNote, Translation, TypeNote, default_as_reql};
use crate::types::{declared_type, is_widening, sql_type};

/// The names of the columns that every table has in hiding.
const RESERVED_NAMES: [&str; 3] = [HIDDEN_KEY, "_doc", photondb_datum::pseudo::REQL_TYPE];

impl Draft<'_> {
    fn check_new_column(&self, name: &str) -> Result<()> {
        if self.position(name).is_ok() && self.old.is_none() {
            return Err(repeated_column(name));
        }
        let is_hidden = self.declarations.table_type.is_some() && hidden_columns::NAMES.contains(&name);
        let problem = match self.position(name) {
            Ok(_) => "already exists",
            Err(_) if is_hidden || RESERVED_NAMES.contains(&name) || self.primary_key == *name => {
                "conflicts with a system column"
            }
            Err(_) => return Ok(()),
        };
        Err(Error::new(
            SqlState::DUPLICATE_COLUMN,
            format!("column \"{name}\" of relation \"{}\" {problem}", self.table.name),
        ))
    }

    /// Adds a column that is not declared.
    pub fn add_field(&mut self, name: &str, ty: Type) -> Result<()> {
        self.check_new_column(name)?;
        if self.table.columns.len() >= COLUMNS_MAX {
            return Err(Error::new(
                SqlState::TOO_MANY_COLUMNS,
                format!("tables can have at most {COLUMNS_MAX} columns"),
            ));
        }
        self.table.columns.push(TableColumn { name: name.to_owned(), ty, ..TableColumn::default() });
        self.note_enum(name, ty)
    }

    /// Gives a column the labels of its new type, if that has any.
    fn note_enum(&mut self, name: &str, ty: Type) -> Result<()> {
        let find = |oid| {
            crate::enums::with_oid(&self.state, self.database, oid).ok_or_else(|| {
                Error::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("the type of column \"{name}\" does not exist"),
                )
            })
        };
        let note = ty.enum_oid().map(find).transpose()?.map(|(_, note)| note);
        let position = self.position(name)?;
        self.table.columns[position].enumeration = note.as_ref().map(|note| note.describe());
        self.notes.column(name).enumeration = note;
        Ok(())
    }

    /// The declaration of a column. One that was only inferred is declared with that type.
    pub fn declare(&mut self, name: &str) -> Result<&mut Column> {
        let position = self.position(name)?;
        let ty = self.table.columns[position].ty;
        let column_type = declared_type(ty)?;
        self.table.columns[position].is_inferred = false;
        self.notes.column(name).ty = (sql_type(column_type) != ty).then(|| TypeNote::new(ty));
        let is_nullable = !self.key_columns().contains(&name.into());
        let columns = &mut self.declarations.columns;
        let position = columns.iter().position(|column| column.name == *name).unwrap_or_else(|| {
            columns.push(Column { is_nullable, ..Column::new(name, column_type) });
            columns.len() - 1
        });
        if !columns[position].holds_files() {
            columns[position].column_type = column_type;
        }
        Ok(&mut columns[position])
    }

    /// Adds a column, and returns the constraints in its definition.
    pub fn add_column(&mut self, definition: &ast::ColumnDef) -> Result<Vec<TableConstraint>> {
        let name = &identifier(&definition.name);
        let serial = serial_type(&definition.data_type);
        let files = self.file_type(&definition.data_type)?;
        let implied = serial.or(files.as_ref().map(|files| files.value_type));
        let ty = implied.map_or_else(|| resolve_type_in(&definition.data_type, self.host.schema()), Ok)?;
        self.add_field(name, ty)?;
        files.map_or(Ok(()), |files| self.declare_files(name, files))?;
        self.declare(name)?.default = serial.map(|_| ColumnDefault::Identity { start: 1 });
        self.set_required(name, serial.is_some())?;
        if serial.is_some() {
            self.name_sequence(name, None)?;
        }
        let mut constraints = Vec::new();
        let has_option = |wanted| definition.options.iter().any(|option| option.option == wanted);
        for option in &definition.options {
            let conflict =
                |what| Err(Error::new(SqlState::SYNTAX_ERROR, format!("{what} for column \"{name}\"")));
            match &option.option {
                ColumnOption::Null if has_option(ColumnOption::NotNull) => {
                    return conflict("conflicting NULL/NOT NULL declarations");
                }
                ColumnOption::Null => {}
                // The parser has put the `SEQUENCE NAME` of an identity here.
                ColumnOption::NotNull
                    if let Some(label) =
                        option.name.as_ref().filter(|label| label.quote_style == Some('`')) =>
                {
                    self.name_sequence(name, Some(&label.value))?
                }
                ColumnOption::NotNull => self.set_required(name, true)?,
                ColumnOption::Default(_) | ColumnOption::Generated { .. }
                    if self.declare(name)?.default.is_some()
                        || self.notes.column(name).generated.is_some() =>
                {
                    return conflict("multiple default values specified");
                }
                ColumnOption::Default(default) => {
                    if let Some(value) = self.set_new_default(name, default)? {
                        self.check_default_of_files(name)?;
                        self.rewrite(Some(Step::Complete(name.as_str().into(), ty, value)));
                    }
                }
                ColumnOption::Generated { generation_expr: Some(expr), generation_expr_mode, .. } => {
                    if *generation_expr_mode != Some(ast::GeneratedExpressionMode::Stored) {
                        return Err(Error::unsupported("a virtual generated column").with_hint("Add STORED."));
                    }
                    self.set_generated(name, expr)?;
                }
                ColumnOption::Generated { generated_as, sequence_options, .. } => {
                    self.set_required(name, true)?;
                    self.add_identity(name, *generated_as, sequence_options.as_deref().unwrap_or_default())?;
                }
                ColumnOption::Collation(collation) if is_byte_order(collation) => {}
                _ => constraints.push(table_constraint(&definition.name, option)?),
            }
        }
        if self.declare(name)?.is_identity() {
            self.rewrite(Some(Step::Number(name.as_str().into())));
        }
        Ok(constraints)
    }

    pub fn set_required(&mut self, name: &str, is_required: bool) -> Result<()> {
        if !is_required && self.key_columns().contains(&name.into()) {
            return Err(Error::new(
                SqlState::INVALID_TABLE_DEFINITION,
                format!("column \"{name}\" is in a primary key"),
            ));
        }
        let position = self.position(name)?;
        self.table.columns[position].is_required = is_required;
        self.declare(name)?.is_nullable = !is_required;
        Ok(())
    }

    /// Sets a default whose calls mean what they do in the session.
    pub fn set_new_default(&mut self, name: &str, default: &ast::Expr) -> Result<Option<Expr>> {
        self.set_default(name, Some(&self.with_bound_calls(default)?))
    }

    /// Sets or removes a default. Returns it, unless it is null.
    pub fn set_default(&mut self, name: &str, default: Option<&ast::Expr>) -> Result<Option<Expr>> {
        if self.declare(name)?.is_identity() && self.notes.column(name).identity.is_some() {
            return Err(Error::new(
                SqlState::SYNTAX_ERROR,
                format!("column \"{name}\" is an identity column"),
            ));
        }
        if self.notes.column(name).generated.is_some() {
            return Err(Error::new(
                SqlState::SYNTAX_ERROR,
                format!("column \"{name}\" is a generated column"),
            ));
        }
        self.declare(name)?.default = None;
        let note = self.notes.column(name);
        (note.default, note.sequence_name, note.used_sequences) = (None, None, Vec::new());
        let Some(default) = default else { return Ok(None) };
        let (sql, sequences) = self.with_sequences(default)?;
        let calls_routine = called_names(&sql).iter().any(|(_, called)| {
            may_be_routine(called)
                && !self.host.schema().routines(Some(&self.table.schema), called).is_empty()
        });
        if !sequences.is_empty() || calls_routine {
            return self.set_session_default(name, sql, sequences).map(Some);
        }
        let enumeration = self.table.columns[self.position(name)?].enumeration.clone();
        let ty = self.table.columns[self.position(name)?].ty;
        let absolute = with_absolute_times(
            default,
            &Table::default(),
            Some(ty),
            self.host.schema(),
            self.host.environment(),
        );
        let default = absolute.as_ref().unwrap_or(default);
        let bound =
            bind_with_enums(default, &Table::default(), Some(ty), enumeration.as_ref()).map_err(|error| {
                match error.state() {
                    SqlState::UNDEFINED_COLUMN => Error::unsupported("a column reference in DEFAULT"),
                    _ => error,
                }
            })?;
        let mut compiler = Compiler::new(self.host, "DEFAULT", &[]);
        let constant = compiler.constant(&bound)?;
        let compiled = match constant.clone() {
            Some(Value::Null) => return Ok(None),
            Some(value) => {
                let value = stored::to_written(&value, ty)?;
                ColumnDefault::Value(declared_type(ty)?.written_form(&value).unwrap_or(value))
            }
            None => match generator(&bound) {
                Some(generator) => generator,
                None => match compiler.term(&bound) {
                    Ok(term) => ColumnDefault::Function(format!("() => {}", term.text).into()),
                    Err(error)
                        if error.state() == SqlState::FEATURE_NOT_SUPPORTED
                            && enumeration.is_none()
                            && !has_effects(&bound) =>
                    {
                        self.host.notice(format!(
                            "only SQL can compute the default of \"{name}\", so other protocols have to give a value"
                        ));
                        return self.set_session_default(name, normalized(default).0, Vec::new()).map(Some);
                    }
                    Err(error) => return Err(error),
                },
            },
        };
        let sql = match default {
            // Without the name of the type, which can change.
            _ if let Some(value) = constant.filter(|_| ty.kind == Kind::Enum) => {
                photondb_sql_functions::quote_literal(&photondb_sql_value::to_text(
                    &value,
                    ty,
                    self.host.environment(),
                )?)
                .to_string()
            }
            ast::Expr::Value(literal)
                if matches!(literal.value, ast::Value::SingleQuotedString(_)) && ty.kind != Kind::Bpchar =>
            {
                format!("{default}::{}", ty.without_modifier())
            }
            _ => normalized(default).0,
        };
        self.notes.column(name).default = default_as_reql(&compiled).map(|reql| Translation { sql, reql });
        self.declare(name)?.default = Some(compiled);
        Ok(Some(bound))
    }

    pub fn add_identity(
        &mut self,
        name: &str,
        kind: ast::GeneratedAs,
        options: &[SequenceOptions],
    ) -> Result<()> {
        let ty = self.table.columns[self.position(name)?].ty;
        if ty.is_array || !ty.kind.is_integer() {
            return Err(Error::invalid_parameter(
                "identity column type must be smallint, integer, or bigint",
            ));
        }
        let start = identity_start(options)?.unwrap_or(1);
        let column = self.declare(name)?;
        if column.is_nullable || column.default.is_some() {
            let message = format!(
                "column \"{name}\" must be NOT NULL and have no default before an identity can be added"
            );
            return Err(Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message));
        }
        column.default = Some(ColumnDefault::Identity { start });
        self.notes.column(name).identity =
            Some(IdentityNote { is_always: kind == ast::GeneratedAs::Always, start });
        self.name_sequence(name, None)
    }

    /// Lets an identity continue with a number, or else with its first one.
    pub fn restart_identity(&mut self, name: &str, start: Option<u64>) -> Result<()> {
        let start = start.or(self.notes.column(name).identity.map(|identity| identity.start)).unwrap_or(1);
        self.identity(name)?.default = Some(ColumnDefault::Identity { start });
        self.restarted.push(name.into());
        self.rewrite(None);
        Ok(())
    }

    pub fn identity(&mut self, name: &str) -> Result<&mut Column> {
        Some(self.declare(name)?).filter(|column| column.is_identity()).ok_or_else(|| {
            Error::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("column \"{name}\" is not an identity column"),
            )
        })
    }

    pub(super) fn set_type(&mut self, name: &str, ty: Type, using: Option<&ast::Expr>) -> Result<()> {
        let position = self.position(name)?;
        let old = self.table.columns[position].clone();
        self.check_not_computed_from(name, SqlState::FEATURE_NOT_SUPPORTED)?;
        if old.generated.is_some() && using.is_some() {
            let message = "cannot specify USING when altering type of generated column";
            return Err(Error::new(SqlState::INVALID_COLUMN_DEFINITION, message));
        }
        self.note_enum(name, ty)?;
        if old.is_inferred && using.is_none() {
            self.rewrite(Some(Step::Convert(name.into(), ty)));
        } else if using.is_some() || !is_widening(old.ty, ty) {
            let own = ast::Expr::Identifier(column_ident(name));
            let before = Table { columns: self.old_columns.clone(), ..self.table.clone() };
            let value = bind_with_enums(
                using.unwrap_or(&own),
                &before,
                Some(ty),
                self.table.columns[position].enumeration.as_ref(),
            )
            .map_err(|error| match error.state() {
                SqlState::DATATYPE_MISMATCH => Error::new(
                    error.state(),
                    format!("column \"{name}\" cannot be cast automatically to type {ty}"),
                )
                .with_hint(format!("Add USING {own}::{ty}.")),
                _ => error,
            })?;
            self.rewrite(Some(Step::Compute(name.into(), ty, value)));
        }
        self.table.columns[position].ty = ty;
        let column = self.declare(name)?.clone();
        if let Some(text) = self.notes.default_text(&column).map(str::to_owned) {
            match self.notes.column(name).used_sequences.clone() {
                sequences if sequences.is_empty() => {
                    _ = self.set_default(name, Some(&parse_expression(&text)?))?
                }
                sequences => _ = self.set_session_default(name, text, sequences)?,
            }
        }
        self.recompile_checks(name, name)?;
        self.recompile_indexes(name, name)
    }

    pub fn rename_column(&mut self, old: &str, new: &str) -> Result<()> {
        let position = self.position(old)?;
        self.check_new_column(new)?;
        self.check_unused_by_reql(old)?;
        self.rename_graphql_field(old, Some(new));
        self.keep_sequence_names();
        let comment = self.notes.comments.remove(&format!("sequence {old}"));
        self.notes.comments.extend(comment.map(|comment| (format!("sequence {new}"), comment)));
        new.clone_into(&mut self.table.columns[position].name);
        let declarations = &mut self.declarations;
        let mut names: Vec<&mut Text> = vec![&mut self.primary_key];
        names.extend(declarations.columns.iter_mut().map(|column| &mut column.name));
        names.extend(&mut declarations.key_columns);
        names.extend(declarations.unique_keys.iter_mut().flat_map(|key| &mut key.columns));
        for key in &mut declarations.foreign_keys {
            names.extend(&mut key.columns);
            if key.table == self.id {
                names.extend(&mut key.references);
            }
        }
        names.into_iter().filter(|name| ***name == *old).for_each(|name| *name = new.into());
        *self.notes.column(new) = self.notes.columns.remove(old).unwrap_or_default();
        self.rewrite(Some(Step::Rename(old.into(), new.into())));
        self.rename_in_computed(old, new)?;
        self.recompile_checks(old, new)?;
        self.recompile_indexes(old, new)
    }

    /// Removes a column with its constraints and indexes.
    pub fn drop_column(&mut self, name: &str) -> Result<()> {
        let position = self.position(name)?;
        self.check_unused_by_reql(name)?;
        self.check_not_computed_from(name, SqlState::DEPENDENT_OBJECTS_STILL_EXIST)?;
        self.rename_graphql_field(name, None);
        let field = Text::from(name);
        if self.key_columns().contains(&field) {
            self.drop_primary_key();
        }
        self.table.columns.remove(position);
        self.notes.columns.remove(name);
        let declarations = &mut self.declarations;
        declarations.columns.retain(|column| column.name != field);
        declarations.unique_keys.retain(|key| !key.columns.contains(&field));
        declarations.foreign_keys.retain(|key| !key.columns.contains(&field));
        declarations
            .checks
            .retain(|check| !self.notes.check_text(check).is_some_and(|text| mentions(text, name)));
        self.drop_indexes_on(name);
        self.rewrite(Some(Step::Remove(field)));
        Ok(())
    }

    /// Fails if something that was defined in ReQL seems to read a field, because SQL cannot adapt that.
    fn check_unused_by_reql(&self, field: &str) -> Result<()> {
        let Some(old) = &self.old else { return Ok(()) };
        let checks = self.declarations.checks.iter().filter(|check| self.notes.check_text(check).is_none());
        let mut users: Vec<(String, String)> =
            checks.map(|check| (format!("check {}", check.name), check.function.to_string())).collect();
        users.extend(old.write_hook.iter().map(|hook| ("write hook".to_owned(), hook.query.to_string())));
        users.extend(old.sync.merge.fields().map(|field| ("merge".to_owned(), field.to_string())));
        users.extend(old.expiry.iter().map(|expiry| ("ttl".to_owned(), expiry.ttl.field.to_string())));
        if let Some(rule) = old.timers.rule.as_ref().filter(|rule| rule.reads(field)) {
            users.push((format!("setting {}", rule.describe().0), field.to_owned()));
        }
        let relations = old.graphql.iter().flat_map(|settings| &settings.relations);
        users.extend(relations.map(|(name, it)| (format!("GraphQL relation {name}"), it.field.to_string())));

        // A view can pass the field on to the views of its own rows.
        let mut sources = vec![old];
        while let Some(source) = sources.pop() {
            for view in &source.dependents {
                let target = self.state.table_by_id(view.target);
                if let Some(target) = target.filter(|target| crate::dependents::view_note(target).is_none()) {
                    users.push((format!("view {}", view.rule.into), view.rule.query.to_string()));
                    sources.push(target);
                }
            }
        }

        // The keys of an object in the function of an index are its options.
        let index = self.opaque_indexes().find(|index| reql_mentions(&index.query, field));
        let other =
            || users.into_iter().find(|(_, text)| reql_query_mentions(text, field)).map(|(user, _)| user);
        let Some(user) = index.map(|index| format!("index {}", index.name)).or_else(other) else {
            return Ok(());
        };
        let message = format!("column \"{field}\" is used by the {user} of table \"{}\"", self.table.name);
        Err(Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
            .with_hint("Change or remove that in ReQL first."))
    }
}

/// The default that the core has for a call of an id function or of `CURRENT_USER()`.
fn generator(default: &Expr) -> Option<ColumnDefault> {
    match &default.kind {
        ExprKind::Cast(inner, _) => generator(inner),
        ExprKind::Call(function, _) if function.name == "current_user_id" => Some(ColumnDefault::Caller),
        ExprKind::Call(function, _) => IdKind::parse(function.name).map(ColumnDefault::Id),
        _ => None,
    }
}

/// Whether an expression may use or change the state of a session. A default runs with the rights of the inserting user.
fn has_effects(expr: &Expr) -> bool {
    let is_stateful = |name: &str| {
        matches!(name, "setval" | "currval" | "lastval" | "set_config") || name.starts_with("pg_")
    };
    matches!(&expr.kind, ExprKind::Call(function, _) if is_stateful(function.name))
        || expr.operands().into_iter().any(has_effects)
}

fn serial_type(data_type: &ast::DataType) -> Option<Type> {
    Some(Type::new(match data_type.to_string().to_ascii_lowercase().as_str() {
        "smallserial" | "serial2" => Kind::Int2,
        "serial" | "serial4" => Kind::Int4,
        "bigserial" | "serial8" => Kind::Int8,
        _ => return None,
    }))
}

fn is_byte_order(collation: &ast::ObjectName) -> bool {
    let name = collation.0.last().and_then(|part| part.as_ident()).map(identifier);
    matches!(name.as_deref(), Some("C" | "POSIX" | "default"))
}

/// The start of a sequence, whose other options must be those that all identities have.
fn identity_start(options: &[SequenceOptions]) -> Result<Option<u64>> {
    let number = |expr: &ast::Expr| expr.to_string().parse::<u64>().ok();
    let maxima = [i16::MAX as u64, i32::MAX as u64, i64::MAX as u64].map(Some);
    let mut start = None;
    for option in options {
        match option {
            SequenceOptions::StartWith(value, _) if number(value).is_some() => start = number(value),
            SequenceOptions::IncrementBy(value, _) | SequenceOptions::MinValue(Some(value))
                if number(value) == Some(1) => {}
            SequenceOptions::MaxValue(Some(value)) if maxima.contains(&number(value)) => {}
            // The flag of `Cycle` stands for `NO`.
            SequenceOptions::MinValue(None)
            | SequenceOptions::MaxValue(None)
            | SequenceOptions::Cache(_)
            | SequenceOptions::Cycle(true) => {}
            other => return Err(Error::unsupported(format!("an identity with{other}"))),
        }
    }
    Ok(start)
}

/// A constraint of a column in the form of one of its table.
fn table_constraint(column: &ast::Ident, option: &ast::ColumnOptionDef) -> Result<TableConstraint> {
    let name = option.name.clone();
    let columns = vec![ast::IndexColumn::from(column.clone())];
    Ok(match option.option.clone() {
        ColumnOption::PrimaryKey(key) => ast::PrimaryKeyConstraint { name, columns, ..key }.into(),
        ColumnOption::Unique(key) => ast::UniqueConstraint { name, columns, ..key }.into(),
        ColumnOption::ForeignKey(key) => {
            ast::ForeignKeyConstraint { name, columns: vec![column.clone()], ..key }.into()
        }
        ColumnOption::Check(check) => ast::CheckConstraint { name, ..check }.into(),
        other => return Err(Error::unsupported(other)),
    })
}
