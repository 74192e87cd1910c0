//! `ALTER TABLE`.

use std::sync::Arc;

use photondb_base::IndexId;
use photondb_catalog::{Command, Permission, Table, TableEdit, check_sql_table_name, is_temporary_database};
use photondb_sql_plan::ast::{
    self, AlterColumnOperation, AlterTableOperation as Operation, DropBehavior, TableConstraint,
};
use photondb_sql_plan::{TableName, identifier, sequence_call, table_name};
use photondb_sql_value::{Error, Result, SqlState};

use super::triggers;
use super::{indexes, options, owners, plain_name};
use crate::change::Change;
use crate::draft::Draft;
use crate::errors::catalog_error;
use crate::lookup::{RelationKind, skippable};

const ONLY_TUNING: &str = "options for PostgreSQL's storage, statistics and replication have no effect";

pub(super) fn alter(change: &mut Change<'_>, alter: &ast::AlterTable) -> Result<()> {
    if alter.location.is_some() || alter.table_type.is_some() {
        return Err(Error::unsupported("this form of ALTER TABLE"));
    }
    let name = table_name(&alter.name)?;
    let found = change.lookup().any_relation(&name);
    if found.is_err() && change.lookup().indexed_table(&name).is_ok() {
        let [Operation::RenameTable { table_name: ast::RenameTableNameKind::To(new) }] =
            &alter.operations[..]
        else {
            return Err(Error::unsupported("any change of an index but RENAME"));
        };
        return indexes::rename(change, &name, &plain_name(new)?);
    }
    let found = match (found, change.lookup().sequence(&name), &alter.operations[..]) {
        (Err(_), Ok(_), [Operation::RenameTable { table_name: ast::RenameTableNameKind::To(new) }]) => {
            return super::sequences::rename(change, &name, &table_name(new)?);
        }
        (Err(_), Ok(_), [Operation::OwnerTo { new_owner }]) => {
            return owners::set_of_sequence(change, &name, owners::name(new_owner).as_deref());
        }
        (found, ..) => found,
    };
    let Some(table) = &skippable(change.host, alter.if_exists, found)? else { return Ok(()) };
    if let [Operation::RenameTable { table_name: ast::RenameTableNameKind::To(new) }] = &alter.operations[..]
    {
        return rename(change, table, &table_name(new)?);
    }
    match &alter.operations[..] {
        operations if operations.iter().all(|operation| triggers::switched(operation).is_some()) => {
            let mut switches = operations.iter().filter_map(triggers::switched);
            return switches.try_for_each(|(name, state)| triggers::switch(change, table, name, state));
        }
        [Operation::OwnerTo { new_owner }] => {
            return owners::set_of_table(change, table, owners::name(new_owner).as_deref());
        }
        _ => {}
    }
    change.alter(table)?;
    if RelationKind::from_table(table) != RelationKind::Table && alter.operations.iter().all(suits_views) {
        return Err(Error::unsupported("changing the columns, the options or the owner of a view")
            .with_hint("Drop the view, and create it again."));
    }
    RelationKind::Table.check(table)?;
    if let [Operation::RenameColumn { old_column_name, new_column_name }] = &alter.operations[..] {
        return rename_column(change, table, &identifier(old_column_name), &identifier(new_column_name));
    }
    let mut operations: Vec<&Operation> = alter.operations.iter().collect();
    operations.sort_by_key(|operation| pass(operation));
    let mut constraints = Vec::new();
    let mut cascades = false;
    for operation in operations {
        constraints.extend(apply_with_sequences(change, table, operation)?);
        if let Operation::DropColumn { drop_behavior, .. } | Operation::DropConstraint { drop_behavior, .. } =
            operation
        {
            let is_cascade = *drop_behavior == Some(DropBehavior::Cascade);
            change.follow_keys(table, &format!("a key of table {}", table.name), is_cascade)?;
            cascades |= is_cascade;
        }
    }
    change.adapt(table).add_constraints(constraints)?;
    if alter.operations.iter().any(|operation| pass(operation) == Pass::Retype) {
        change.follow_types(table)?;
    }
    change.follow_columns(table, cascades)
}

/// Whether PostgreSQL allows a change of a view.
fn suits_views(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::RenameColumn { .. }
            | Operation::OwnerTo { .. }
            | Operation::SetOptionsParens { .. }
            | Operation::ResetOptions { .. }
            | Operation::AlterColumn {
                op: AlterColumnOperation::SetDefault { .. } | AlterColumnOperation::DropDefault,
                ..
            }
    )
}

/// Explains a violation by existing rows, which PostgreSQL would not have looked for because of `NOT VALID`.
pub(super) fn explain_violation(statement: &ast::Statement, error: Error) -> Error {
    let is_unverified =
        |operation: &Operation| matches!(operation, Operation::AddConstraint { not_valid: true, .. });
    if matches!(error.state(), SqlState::CHECK_VIOLATION | SqlState::FOREIGN_KEY_VIOLATION)
        && let ast::Statement::AlterTable(alter) = statement
        && alter.operations.iter().all(is_unverified)
    {
        return Error::unsupported("NOT VALID for a constraint that existing rows violate")
            .with_detail(error.message());
    }
    error
}

/// As in PostgreSQL, the parts of a statement take effect in this order. Constraints are added last.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Pass {
    Drop,
    Retype,
    AddColumn,
    Other,
}

fn pass(operation: &Operation) -> Pass {
    match operation {
        Operation::DropColumn { .. }
        | Operation::DropConstraint { .. }
        | Operation::AlterColumn {
            op: AlterColumnOperation::DropDefault | AlterColumnOperation::DropNotNull,
            ..
        } => Pass::Drop,
        Operation::AlterColumn { op: AlterColumnOperation::SetDataType { .. }, .. }
        | Operation::ModifyColumn { .. } => Pass::Retype,
        Operation::AddColumn { .. } => Pass::AddColumn,
        _ => Pass::Other,
    }
}

/// Applies one part of a statement, and keeps the ties between columns and sequences.
fn apply_with_sequences(
    change: &mut Change<'_>,
    table: &Arc<Table>,
    operation: &Operation,
) -> Result<Vec<TableConstraint>> {
    match operation {
        Operation::AlterColumn {
            column_name,
            op: op @ (AlterColumnOperation::SetDefault { .. } | AlterColumnOperation::DropDefault),
        } => {
            let column = &identifier(column_name);
            let draft = change.adapt(table);
            if let AlterColumnOperation::SetDefault { value } = op
                && draft.declare(column)?.is_identity()
                && draft.with_sequences(value)?.0 == sequence_call(None, &draft.sequence_name(column))
            {
                return Ok(Vec::new());
            }
            change.release_sequence(table, column)?;
            apply(change.adapt(table), operation)?;
            change.adopt_sequence(table, column).map(|()| Vec::new())
        }
        Operation::DropColumn { column_names, drop_behavior, .. } => {
            apply(change.adapt(table), operation)?;
            let cascades = *drop_behavior == Some(DropBehavior::Cascade);
            let mut names = column_names.iter().map(identifier);
            names
                .try_for_each(|name| change.drop_sequences_of(table, Some(&name), cascades))
                .map(|()| Vec::new())
        }
        _ => apply(change.adapt(table), operation),
    }
}

/// Applies one part of a statement, and returns the constraints that it adds.
fn apply(draft: &mut Draft<'_>, operation: &Operation) -> Result<Vec<TableConstraint>> {
    let host = draft.host;
    match operation {
        Operation::AddColumn { if_not_exists: true, column_def, .. }
            if draft.position(&identifier(&column_def.name)).is_ok() =>
        {
            host.notice(format!("column \"{}\" already exists, skipping", identifier(&column_def.name)));
        }
        Operation::AddColumn { column_def, column_position: None, .. } => {
            return draft.add_column(column_def);
        }
        Operation::AddConstraint { constraint, not_valid } => {
            if *not_valid {
                host.notice("the existing rows are verified at once, despite NOT VALID".to_owned());
            }
            return Ok(vec![constraint.clone()]);
        }
        Operation::DropColumn { column_names, if_exists, drop_behavior, .. } => {
            for name in column_names.iter().map(identifier) {
                if skippable(host, *if_exists, draft.position(&name))?.is_none() {
                    continue;
                }
                if *drop_behavior == Some(DropBehavior::Cascade) {
                    draft.drop_computed_from(&name)?;
                }
                draft.drop_column(&name)?;
            }
        }
        Operation::DropConstraint { if_exists, name, .. } => {
            skippable(host, *if_exists, draft.drop_constraint(&identifier(name)))?;
        }
        Operation::RenameConstraint { old_name, new_name } => {
            draft.rename_constraint(&identifier(old_name), &identifier(new_name))?
        }
        Operation::ValidateConstraint { name } => draft.validate_constraint(&identifier(name))?,
        Operation::AlterColumn { column_name, op } => alter_column(draft, &identifier(column_name), op)?,
        Operation::SetOptionsParens { options } => options::set(draft, options)?,
        Operation::ResetOptions { options } => options::reset(draft, options)?,
        Operation::ModifyColumn { col_name, data_type, options, column_position: None } => {
            modify_column(draft, &identifier(col_name), data_type, options)?;
        }
        Operation::SetLogged => {}
        Operation::SetUnlogged | Operation::ReplicaIdentity { .. } => host.notice(ONLY_TUNING.to_owned()),
        Operation::RenameColumn { .. } | Operation::RenameTable { .. } => {
            return Err(Error::new(SqlState::SYNTAX_ERROR, "RENAME cannot be combined with other changes"));
        }
        other => return Err(Error::unsupported(format!("ALTER TABLE ... {other}"))),
    }
    Ok(Vec::new())
}

/// `MODIFY COLUMN`. What it does not name stays as it is.
fn modify_column(
    draft: &mut Draft<'_>,
    name: &str,
    data_type: &ast::DataType,
    options: &[ast::ColumnOption],
) -> Result<()> {
    // The former default may not suit the new type.
    if options.iter().any(|option| matches!(option, ast::ColumnOption::Default(_))) {
        draft.set_default(name, None)?;
    }
    draft.set_data_type(name, data_type, None)?;
    options.iter().try_for_each(|option| match option {
        ast::ColumnOption::Null => draft.set_required(name, false),
        ast::ColumnOption::NotNull => draft.set_required(name, true),
        ast::ColumnOption::Default(value) => draft.set_new_default(name, value).map(drop),
        other => Err(Error::unsupported(format!("MODIFY COLUMN with {other}"))),
    })
}

fn alter_column(draft: &mut Draft<'_>, name: &str, operation: &AlterColumnOperation) -> Result<()> {
    match operation {
        AlterColumnOperation::SetNotNull => draft.set_required(name, true),
        AlterColumnOperation::DropNotNull => draft.set_required(name, false),
        AlterColumnOperation::SetDefault { value } => draft.set_new_default(name, value).map(drop),
        AlterColumnOperation::DropDefault => draft.set_default(name, None).map(drop),
        AlterColumnOperation::SetDataType { data_type, using, .. } => {
            draft.set_data_type(name, data_type, using.as_ref())
        }
        AlterColumnOperation::AddGenerated { generated_as: Some(kind), sequence_options } => {
            draft.add_identity(name, *kind, sequence_options.as_deref().unwrap_or_default())
        }
        AlterColumnOperation::GenericOptions { options } => match &options[..] {
            [ast::AlterGenericOption::Add { option, .. }] if option.key.value == "tuning" => {
                draft.position(name).map(|_| draft.host.notice(ONLY_TUNING.to_owned()))
            }
            [ast::AlterGenericOption::Add { option, .. }] if option.key.value == "drop_expression" => {
                let if_exists = !option.value.value.is_empty();
                match draft.drop_generated(name) {
                    Err(error)
                        if if_exists && error.state() == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE =>
                    {
                        draft.host.notice(format!("{}, skipping", error.message()));
                        Ok(())
                    }
                    result => result,
                }
            }
            [ast::AlterGenericOption::Add { option, .. }] => {
                alter_identity(draft, name, &option.key.value, &option.value.value)
            }
            _ => Err(Error::unsupported("OPTIONS")),
        },
        other => Err(Error::unsupported(format!("ALTER COLUMN ... {other}"))),
    }
}

/// `DROP IDENTITY [IF EXISTS]`, `SEQUENCE NAME` and `RESTART [WITH number]`, which the parser has respelled as options.
fn alter_identity(draft: &mut Draft<'_>, name: &str, action: &str, argument: &str) -> Result<()> {
    draft.position(name)?;
    match action {
        "drop_identity" => {
            // The numbers of `serial` are its default.
            if draft.notes.column(name).identity.take().is_some() || argument.is_empty() {
                draft.identity(name)?.default = None;
            }
            Ok(())
        }
        "sequence_name" => draft.name_sequence(name, Some(argument)),
        "restart" => {
            let start = Some(argument).filter(|number| !number.is_empty()).map(str::parse).transpose();
            draft.restart_identity(
                name,
                start.map_err(|_| {
                    Error::invalid_parameter(format!("an identity cannot restart with {argument}"))
                })?,
            )
        }
        _ => Err(Error::unsupported("OPTIONS")),
    }
}

fn rename_column(change: &mut Change<'_>, table: &Arc<Table>, old: &str, new: &str) -> Result<()> {
    change.adapt(table).rename_column(old, new)?;
    for referrer in change.referrers(table) {
        let keys =
            change.adapt(referrer).declarations.foreign_keys.iter_mut().filter(|key| key.table == table.id);
        keys.flat_map(|key| &mut key.references)
            .filter(|name| name.as_str() == old)
            .for_each(|name| *name = new.into());
    }
    change.follow_columns(table, false)
}

/// Renames a table or a view. With a schema in its new name, it moves there.
pub(super) fn rename(change: &mut Change<'_>, table: &Arc<Table>, new: &TableName) -> Result<()> {
    let lookup = change.lookup();
    lookup.require(table, &[Permission::Config])?;
    let own = || change.state.database_by_id(table.database).cloned().ok_or_else(crate::conflict);
    let database = new.schema.as_deref().map_or_else(own, |schema| lookup.schema(schema))?;
    if database.id != table.database {
        if is_temporary_database(&database.name) || is_temporary_database(&change.state.database_name(table))
        {
            return Err(Error::unsupported("moving a table into or out of the temporary schema"));
        }
        change.check_movable(table)?;
        lookup.require_create(&database)?;
        // Otherwise, the permissions on the new schema could open it.
        lookup.require(table, &[Permission::Read, Permission::Write])?;
        change.move_calls(table, &database.name)?;
    } else {
        lookup.require_new_name(table)?;
    }
    if new.schema.is_some() && database.id == table.database && table.name == *new.name {
        return Ok(());
    }
    check_sql_table_name(&new.name).map_err(catalog_error)?;
    lookup.check_unused(&database, &new.name)?;
    if table.view.is_some() || !table.dependents.is_empty() {
        return Err(Error::unsupported("renaming a live materialized view, or a table that one reads,"));
    }
    let edit = Box::new(TableEdit {
        name: Some(new.name.as_str().into()),
        database: Some(database.id),
        ..TableEdit::default()
    });
    change.commands.push(Command::ConfigureTable {
        id: table.id,
        edit,
        expiry: IndexId(0),
        rollups: Vec::new(),
        proposal: 0,
    });
    match RelationKind::from_table(table) {
        RelationKind::Sequence => change.follow_sequence(table, &table.name, &new.name),
        RelationKind::Type => change.follow_type(table, [&database.name, &new.name])?,
        _ if crate::Sequence::all(table).next().is_some() => change.adapt(table).keep_sequence_names(),
        _ => {}
    }
    change.follow_in_routines(table, [&database.name, &new.name]);
    change.follow_name(table, [&database.name, &new.name])
}
