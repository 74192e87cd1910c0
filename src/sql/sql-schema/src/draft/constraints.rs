//! Adding, renaming and removing constraints.

use photondb_catalog::is_temporary_database;
use photondb_datum::Text;
use photondb_sql_plan::ast::{self, TableConstraint};
use photondb_sql_plan::{identifier, parse_expression, table_name};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, common_type};
use photondb_table::{CHECK_OF_SQL, Check, Declarations, Deferral, ForeignKey, ReferentialAction};

use super::Step;
use super::computed::calls_routine;
use super::{Draft, column_ident, mentions, normalized, repeated_column, with_renamed_column};
use crate::compile::Compiler;
use crate::describe::{HIDDEN_KEY, foreign_key_name, key_columns};
use crate::described_indexes::primary_key_name;
use crate::lookup::{Lookup, RelationKind};
use crate::notes::{IndexNote, Translation};
use crate::types::{are_stored_alike, sql_type};

/// A constraint, by its position in the declarations or the stored name of its index.
pub(crate) enum Constraint {
    Primary,
    Check(usize),
    Foreign(usize),
    Unique(String),
}

impl Draft<'_> {
    pub fn constraint(&self, name: &str) -> Option<Constraint> {
        if !self.key_columns().is_empty() && primary_key_name(&self.table.name, &self.notes) == name {
            return Some(Constraint::Primary);
        }
        let is_named = |key: &ForeignKey| foreign_key_name(&self.table.name, &self.notes, &key.name) == name;
        let check =
            self.declarations.checks.iter().position(|check| check.name == *name).map(Constraint::Check);
        check
            .or_else(|| self.declarations.foreign_keys.iter().position(is_named).map(Constraint::Foreign))
            .or_else(|| {
                self.stored_index(name)
                    .filter(|stored| self.is_constraint_index(stored))
                    .map(Constraint::Unique)
            })
    }

    pub fn existing_constraint(&self, name: &str) -> Result<Constraint> {
        self.constraint(name).ok_or_else(|| {
            Error::new(
                SqlState::UNDEFINED_OBJECT,
                format!("constraint \"{name}\" of relation \"{}\" does not exist", self.table.name),
            )
        })
    }

    fn check_constraint_name(&self, name: &str) -> Result<()> {
        let message = || format!("constraint \"{name}\" for relation \"{}\" already exists", self.table.name);
        self.constraint(name).map_or(Ok(()), |_| Err(Error::new(SqlState::DUPLICATE_OBJECT, message())))
    }

    fn constraint_name(&self, given: Option<&ast::Ident>, columns: &[Text], label: &str) -> Result<String> {
        let Some(name) = given.map(identifier) else { return Ok(self.generated_name(columns, label)) };
        if matches!(label, "pkey" | "key") {
            self.check_relation_name(&name)?;
        }
        self.check_constraint_name(&name).map(|()| name)
    }

    /// Adds constraints. Foreign keys are last, because they may refer to the other keys.
    pub fn add_constraints(&mut self, mut constraints: Vec<TableConstraint>) -> Result<()> {
        self.check_generated()?;
        constraints.sort_by_key(|constraint| match constraint {
            TableConstraint::PrimaryKey(_) => 0,
            TableConstraint::ForeignKey(_) => 2,
            _ => 1,
        });
        constraints.iter().try_for_each(|constraint| self.add_constraint(constraint))
    }

    fn add_constraint(&mut self, constraint: &TableConstraint) -> Result<()> {
        match constraint {
            TableConstraint::PrimaryKey(key) if key.index_name.is_none() && key.index_options.is_empty() => {
                check_immediate(key.characteristics)?;
                self.columns(&key.include)?;
                self.add_primary_key(key.name.as_ref(), self.key_parts(&key.columns)?)
            }
            TableConstraint::Unique(key) if key.index_name.is_none() && key.index_options.is_empty() => {
                self.add_unique_key(key)
            }
            TableConstraint::ForeignKey(key) => self.add_foreign_key(key),
            TableConstraint::Check(check) if check.enforced != Some(false) => {
                let (_, columns) = normalized(&check.expr);
                let name = self.constraint_name(
                    check.name.as_ref(),
                    if columns.len() == 1 { &columns } else { &[] },
                    "check",
                )?;
                self.set_check(&name, &self.with_bound_calls(&self.absolute(&check.expr))?)
            }
            TableConstraint::UniqueUsingIndex(using) | TableConstraint::PrimaryKeyUsingIndex(using) => {
                check_immediate(using.characteristics)?;
                let index = identifier(&using.index_name);
                let name = using.name.as_ref().unwrap_or(&using.index_name);
                let stored = self.stored_index(&index).unwrap_or_default();
                let key = self.declarations.unique_keys.iter().find(|key| key.name == *stored).cloned();
                let missing = || {
                    Error::new(
                        SqlState::UNDEFINED_OBJECT,
                        format!("there is no unique index \"{index}\" on plain columns"),
                    )
                };
                let columns = key.ok_or_else(missing)?.columns;
                self.drop_index(&stored);
                if matches!(constraint, TableConstraint::PrimaryKeyUsingIndex(_)) {
                    return self.add_primary_key(Some(name), columns);
                }
                self.add_index(&self.constraint_name(Some(name), &[], "key")?, unique_constraint(&columns))
            }
            other => Err(Error::unsupported(format!("the constraint {other}"))),
        }
    }

    /// The names of distinct, existing columns.
    pub fn columns(&self, names: &[ast::Ident]) -> Result<Vec<Text>> {
        let mut columns: Vec<Text> = Vec::new();
        for name in names.iter().map(identifier).map(Text::from) {
            self.position(&name)?;
            if columns.contains(&name) {
                return Err(repeated_column(&name));
            }
            columns.push(name);
        }
        Ok(columns)
    }

    fn key_parts(&self, parts: &[ast::IndexColumn]) -> Result<Vec<Text>> {
        let name = |part: &ast::IndexColumn| match &part.column.expr {
            ast::Expr::Identifier(name) => Ok(name.clone()),
            other => Err(Error::new(
                SqlState::SYNTAX_ERROR,
                format!("a key consists of columns, and {other} is none"),
            )),
        };
        self.columns(&parts.iter().map(name).collect::<Result<Vec<_>>>()?)
    }

    pub(super) fn add_primary_key(&mut self, name: Option<&ast::Ident>, columns: Vec<Text>) -> Result<()> {
        if !self.key_columns().is_empty() {
            let message = format!("multiple primary keys for table \"{}\" are not allowed", self.table.name);
            return Err(Error::new(SqlState::INVALID_TABLE_DEFINITION, message));
        }
        self.notes.primary_key = Some(self.constraint_name(name, &[], "pkey")?);
        for column in &columns {
            super::indexes::check_unique_type(self.table.columns[self.position(column)?].ty)?;
            self.set_required(column, true)?;
        }
        match &columns[..] {
            [column] => self.primary_key = column.clone(),
            _ => self.declarations.key_columns.clone_from(&columns),
        }
        // These cannot stay declared beside the primary key, and become plain unique indexes.
        let covered: Vec<_> =
            self.declarations.unique_keys.extract_if(.., |key| key.columns == columns).collect();
        for key in covered {
            let is_constraint = self.notes.unique_keys.remove(key.name.as_str()).unwrap_or(true);
            self.add_index(&key.name, IndexNote { is_constraint, ..unique_constraint(&columns) })?;
        }
        self.rewrite(None);
        Ok(())
    }

    pub(super) fn drop_primary_key(&mut self) {
        self.primary_key = HIDDEN_KEY.into();
        self.declarations.key_columns.clear();
        self.notes.primary_key = None;
        self.rewrite(None);
    }

    fn add_unique_key(&mut self, key: &ast::UniqueConstraint) -> Result<()> {
        check_immediate(key.characteristics)?;
        self.columns(&key.include)?;
        let columns = self.key_parts(&key.columns)?;
        let are_nulls_equal = key.nulls_distinct == ast::NullsDistinctOption::NotDistinct;
        // `CREATE TABLE` merges equal keys.
        if self.old.is_none()
            && key.name.is_none()
            && !are_nulls_equal
            && self.declarations.is_key(&self.primary_key, &columns)
        {
            return Ok(());
        }
        let name = self.constraint_name(key.name.as_ref(), &columns, "key")?;
        self.add_index(&name, IndexNote { are_nulls_equal, ..unique_constraint(&columns) })
    }

    /// Adds or replaces a check.
    fn set_check(&mut self, name: &str, condition: &ast::Expr) -> Result<()> {
        let bound = self.bind(condition, Some(Type::new(Kind::Bool)))?;
        let compiled = (!calls_routine(&bound))
            .then(|| Compiler::new(self.host, crate::compile::CHECK, &self.table.columns).term(&bound));
        let reql = match compiled {
            Some(Ok(term)) => format!("(_, row) => {}.ne(false)", term.text),
            Some(Err(error)) if error.state() != SqlState::FEATURE_NOT_SUPPORTED => return Err(error),
            // The rows have passed it under the former name of a column.
            _ if self.steps().iter().any(|step| matches!(step, Step::Rename(..))) => CHECK_OF_SQL.to_owned(),
            _ => {
                self.host
                    .notice(format!("only SQL can evaluate the check \"{name}\", so only servers with SQL can write to the table"));
                self.verify_with_sql(name, condition).map(|()| CHECK_OF_SQL.to_owned())?
            }
        };
        let (sql, columns) = normalized(condition);
        // The function relies on their types.
        for column in columns {
            self.declare(&column)?;
        }
        let checks = &mut self.declarations.checks;
        checks.retain(|check| check.name != *name);
        // PostgreSQL tests them in the order of their names.
        let position = checks.partition_point(|check| check.name.as_str() < name);
        checks.insert(position, Check { name: name.into(), function: reql.as_str().into() });
        self.notes.checks.insert(name.to_owned(), Translation { sql, reql });
        Ok(())
    }

    /// Adapts the checks to a column that has a new name or type.
    pub(super) fn recompile_checks(&mut self, old: &str, new: &str) -> Result<()> {
        for check in self.declarations.checks.clone() {
            if let Some(text) = self.notes.check_text(&check).filter(|text| mentions(text, old)) {
                self.set_check(&check.name, &parse_expression(&with_renamed_column(text, old, new)?)?)?;
            }
        }
        Ok(())
    }

    fn add_foreign_key(&mut self, key: &ast::ForeignKeyConstraint) -> Result<()> {
        let given = key.characteristics.unwrap_or_default();
        check_immediate(Some(ast::ConstraintCharacteristics { deferrable: None, initially: None, ..given }))?;
        let is_initial = given.initially == Some(ast::DeferrableInitial::Deferred);
        if is_initial && given.deferrable == Some(false) {
            return Err(Error::new(
                SqlState::SYNTAX_ERROR,
                "a constraint that is INITIALLY DEFERRED must be DEFERRABLE",
            ));
        }
        let restricts =
            [key.on_delete, key.on_update].map(|action| action == Some(ast::ReferentialAction::Restrict));
        let deferral =
            Deferral { is_initial, restricts_delete: restricts[0], restricts_update: restricts[1] };
        let deferral = Some(deferral).filter(|_| is_initial || given.deferrable == Some(true));
        let columns = self.columns(&key.columns)?;
        if columns.len() > 1
            && key.match_kind.is_some_and(|kind| kind != ast::ConstraintReferenceMatchKind::Simple)
        {
            return Err(Error::unsupported("MATCH FULL or MATCH PARTIAL on several columns"));
        }
        let name = self.constraint_name(key.name.as_ref(), &columns, "fkey")?;
        let target = table_name(&key.foreign_table)?;
        let lookup = Lookup { host: self.host, state: &self.state };
        let is_own = target.name == self.table.name && lookup.schemas(&target).contains(&self.table.schema);
        let mut other = None;
        if !is_own {
            other
                .insert(Self::from_table(
                    self.host,
                    &self.state,
                    &lookup.relation(&target, RelationKind::Table)?,
                ))
                .infer_columns()?;
        }
        let referenced = other.as_ref().unwrap_or(self);
        if referenced.is_per_user && !self.is_per_user {
            return Err(Error::new(
                SqlState::INVALID_FOREIGN_KEY,
                "only a user table can refer to a user table",
            ));
        }
        if is_temporary_database(&referenced.table.schema) != is_temporary_database(&self.table.schema) {
            return Err(Error::new(
                SqlState::INVALID_TABLE_DEFINITION,
                "a foreign key cannot link a temporary and a permanent table",
            ));
        }
        let (references, columns) = referenced.referenced_key(&key.referred_columns, &columns)?;
        let [on_delete, on_update] = [action(key.on_delete)?, action(key.on_update)?];
        let declared = ForeignKey {
            deferral,
            name: name.as_str().into(),
            columns,
            table: referenced.id,
            references,
            on_delete,
            on_update,
        };
        check_reference_types(&declared, &self.declarations, &referenced.declarations)?;
        self.declarations.foreign_keys.push(declared);
        self.notes.foreign_keys.insert(name, restricts);
        Ok(())
    }

    /// Finds the key with these columns in any order. Returns its columns, and the referring ones in the same order.
    fn referenced_key(&self, names: &[ast::Ident], referring: &[Text]) -> Result<(Vec<Text>, Vec<Text>)> {
        let table = &self.table.name;
        let primary = key_columns(&self.declarations, &self.primary_key);
        let named = if names.is_empty() { primary.to_vec() } else { self.columns(names)? };
        if named.is_empty() {
            return Err(Error::new(
                SqlState::UNDEFINED_OBJECT,
                format!("there is no primary key for referenced table \"{table}\""),
            ));
        }
        let invalid = |message| Error::new(SqlState::INVALID_FOREIGN_KEY, message);
        if named.len() != referring.len() {
            return Err(invalid(
                "the foreign key and the referenced key have different numbers of columns".to_owned(),
            ));
        }
        let keys =
            [primary].into_iter().chain(self.declarations.unique_keys.iter().map(|key| &key.columns[..]));
        let partner = |column: &Text| Some(referring[named.iter().position(|name| name == column)?].clone());
        let mut keys = keys.filter(|key| key.len() == named.len());
        keys.find_map(|key| Some((key.to_vec(), key.iter().map(partner).collect::<Option<_>>()?))).ok_or_else(
            || {
                invalid(format!(
                    "there is no unique constraint matching given keys for referenced table \"{table}\""
                ))
            },
        )
    }

    pub fn drop_constraint(&mut self, name: &str) -> Result<()> {
        match self.existing_constraint(name)? {
            Constraint::Primary => self.drop_primary_key(),
            Constraint::Check(position) => drop(self.declarations.checks.remove(position)),
            Constraint::Foreign(position) => drop(self.declarations.foreign_keys.remove(position)),
            Constraint::Unique(stored) => self.drop_index(&stored),
        }
        Ok(())
    }

    pub fn rename_constraint(&mut self, old: &str, new: &str) -> Result<()> {
        let constraint = self.existing_constraint(old)?;
        self.check_constraint_name(new)?;
        self.notes.move_comment(old, new);
        match constraint {
            Constraint::Primary | Constraint::Unique(_) => self.rename_index(old, new)?,
            Constraint::Check(position) => {
                self.declarations.checks[position].name = new.into();
                let note = self.notes.checks.remove(old);
                self.notes.checks.extend(note.map(|note| (new.to_owned(), note)));
            }
            Constraint::Foreign(position) => {
                self.declarations.foreign_keys[position].name = new.into();
                let note = self.notes.foreign_keys.remove(old).unwrap_or_default();
                self.notes.foreign_keys.insert(new.to_owned(), note);
            }
        }
        Ok(())
    }
}

pub(super) fn unique_constraint(columns: &[Text]) -> IndexNote {
    let parts = columns.iter().map(|column| (column_ident(column).to_string(), String::new())).collect();
    IndexNote { parts, is_unique: true, is_constraint: true, ..IndexNote::default() }
}

fn check_immediate(characteristics: Option<ast::ConstraintCharacteristics>) -> Result<()> {
    let is_deferred = |given: &ast::ConstraintCharacteristics| {
        given.deferrable == Some(true)
            || given.initially == Some(ast::DeferrableInitial::Deferred)
            || given.enforced == Some(false)
    };
    characteristics.filter(is_deferred).map_or(Ok(()), |given| {
        Err(Error::unsupported(format!("a constraint that is {given}"))
            .with_hint("Only foreign keys can be deferred."))
    })
}

fn action(action: Option<ast::ReferentialAction>) -> Result<ReferentialAction> {
    match action {
        None | Some(ast::ReferentialAction::NoAction | ast::ReferentialAction::Restrict) => {
            Ok(ReferentialAction::Restrict)
        }
        Some(ast::ReferentialAction::Cascade) => Ok(ReferentialAction::Cascade),
        Some(ast::ReferentialAction::SetNull) => Ok(ReferentialAction::SetNull),
        Some(ast::ReferentialAction::SetDefault) => Err(Error::unsupported("a foreign key with SET DEFAULT")),
    }
}

/// Fails unless the columns on both sides of a foreign key can be compared by their stored forms.
pub(crate) fn check_reference_types(
    key: &ForeignKey,
    own: &Declarations,
    referenced: &Declarations,
) -> Result<()> {
    let pairs = key.columns.iter().zip(&key.references);
    let mut types = pairs
        .filter_map(|(from, to)| Some([own.column(from)?.column_type, referenced.column(to)?.column_type]));
    let Some([from, to]) =
        types.find(|[from, to]| !are_stored_alike(*from, *to)).map(|types| types.map(sql_type))
    else {
        return Ok(());
    };
    let state = if common_type(&[from, to]).is_some() {
        SqlState::FEATURE_NOT_SUPPORTED
    } else {
        SqlState::DATATYPE_MISMATCH
    };
    Err(Error::new(
        state,
        format!("foreign key constraint \"{}\" cannot refer from {from} to {to}", key.name),
    ))
}
