//! `CREATE`, `ALTER` and `DROP` of sequences.

use std::sync::Arc;

use photondb_catalog::{Permission, Table};
use photondb_sql_plan::ast::{self, AlterColumnOperation, AlterGenericOption, AlterTableOperation};
use photondb_sql_plan::{SequenceFacts, SequenceOptions, TableName, identifier, table_name};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type};

use super::alter_table;
use crate::change::Change;
use crate::lookup::{Lookup, RelationKind, skippable};
use crate::notes::Notes;
use crate::sequence::{NUMBER_MAX, Sequence, check_number, type_maximum};

/// The facts after the clauses of a statement.
fn with_options(old: &SequenceFacts, options: &SequenceOptions) -> Result<SequenceFacts> {
    let ty = options.ty.unwrap_or(old.ty);
    let kept = Some(old.maximum).filter(|maximum| *maximum != type_maximum(old.ty));
    let facts = SequenceFacts {
        name: old.name.clone(),
        ty,
        start: options.start.unwrap_or(old.start),
        increment: options.increment.unwrap_or(old.increment),
        minimum: options.minimum.map_or(old.minimum, |given| given.unwrap_or(1)),
        maximum: options.maximum.unwrap_or(kept).unwrap_or(type_maximum(ty)),
    };
    let problem = match facts {
        _ if !ty.kind.is_integer() || ty.is_array => "sequence type must be smallint, integer, or bigint",
        SequenceFacts { increment: 0, .. } => "INCREMENT must not be zero",
        SequenceFacts { increment: ..0, .. } | SequenceFacts { minimum: ..0, .. } => {
            return Err(Error::unsupported("a sequence that descends or has negative numbers")
                .with_hint("Use -nextval(…)."));
        }
        _ if facts.increment > NUMBER_MAX / 2 => "INCREMENT is too large",
        _ if facts.maximum > type_maximum(ty) => "MAXVALUE is out of range for the type of the sequence",
        _ if facts.minimum >= facts.maximum => "MINVALUE must be less than MAXVALUE",
        _ => {
            let mut numbers = [facts.start].into_iter().chain(options.restart.flatten());
            return numbers
                .try_for_each(|number| check_number(&facts, number, SqlState::INVALID_PARAMETER_VALUE))
                .map(|()| facts);
        }
    };
    Err(Error::invalid_parameter(problem))
}

/// The table of `OWNED BY`.
fn owner(lookup: Lookup<'_>, name: &TableName, database: photondb_base::DatabaseId) -> Result<Arc<Table>> {
    Some(lookup.relation(name, RelationKind::Table)?).filter(|table| table.database == database).ok_or_else(
        || {
            Error::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                "sequence must be in same schema as table it is linked to",
            )
        },
    )
}

pub(super) fn create(
    change: &mut Change<'_>,
    name: &TableName,
    options: &SequenceOptions,
    may_skip: bool,
) -> Result<()> {
    let start = options.minimum.flatten().unwrap_or(1);
    let plain = SequenceFacts {
        name: name.name.clone(),
        ty: Type::new(Kind::Int8),
        start,
        increment: 1,
        minimum: 1,
        maximum: i64::MAX,
    };
    let facts = with_options(&plain, options)?;
    let Some(draft) = change.create(name, may_skip)? else { return Ok(()) };
    draft.set_sequence(&facts, options.restart.flatten().unwrap_or(facts.start))?;
    let database = draft.database;
    let Some(Some((table, column))) = &options.owner else { return Ok(()) };
    let table = owner(change.lookup(), table, database)?;
    change.set_owner(&table, &name.name, Some((&table, column)))
}

/// Runs `ALTER SEQUENCE`, including the commit of its change.
pub(super) fn alter(mut change: Change<'_>, name: &TableName, options: &SequenceOptions) -> Result<()> {
    let (host, lookup) = (change.host, change.lookup());
    let (table, sequence) = lookup.sequence(name)?;
    lookup.require(table, &[Permission::Config])?;
    let old = sequence.facts(&Notes::read(table));
    let facts = with_options(&old, options)?;
    let mut restart = options.restart;
    if facts != old && sequence.is_free() {
        let fork = host.open_work().map(|work| work.fork());
        let last = sequence.within(fork.as_deref()).last(host.catalog())?;
        let next = last.map_or_else(
            || sequence.within(fork.as_deref()).peek(host.catalog()),
            |last| Ok(last + facts.increment),
        )?;
        if restart.is_none() {
            check_number(&facts, last.unwrap_or(next), SqlState::INVALID_PARAMETER_VALUE)?;
            restart = Some(Some(next)).filter(|_| facts.increment != old.increment);
        }
        change.alter(table)?.set_sequence(&facts, next)?;
    } else if facts.start != old.start
        && let Some(identity) = &mut change.alter(table)?.notes.column(sequence.column()).identity
    {
        identity.start = facts.start as u64;
    } else if facts.start != old.start
        || facts.increment != 1 && !sequence.is_free()
        || facts.minimum > old.minimum
        || facts.maximum < old.maximum
    {
        return Err(Error::unsupported(
            "changing the start, the step or the range of a column's own sequence",
        )
        .with_hint("Use RESTART, or give the column a default with another sequence."));
    }
    if let Some(new) = &options.owner {
        let new = new
            .as_ref()
            .map(|(other, column)| Ok::<_, Error>((owner(lookup, other, table.database)?, column)))
            .transpose()?;
        if sequence.is_free() {
            change.set_owner(
                table,
                &name.name,
                new.as_ref().map(|(other, column)| (other, column.as_str())),
            )?;
            new.filter(|_| facts == old)
                .map_or(Ok(()), |(other, column)| change.adopt_sequence(&other, column))?;
        } else if new.is_none_or(|(other, column)| other.id != table.id || column != sequence.column()) {
            return Err(Error::unsupported("another owner for a column's own sequence")
                .with_hint("Drop the default of the column first."));
        }
    }
    change.commit()?;
    let Some(number) = restart else { return Ok(()) };
    Lookup { host, state: &host.state() }.sequence(name)?.1.restart(host, number)
}

pub(super) fn rename(change: &mut Change<'_>, name: &TableName, new: &TableName) -> Result<()> {
    let (table, sequence) = change.lookup().sequence(name)?;
    if sequence.is_free() {
        return alter_table::rename(change, table, new);
    }
    if new.schema.is_some() {
        return Err(Error::unsupported("moving a sequence without its table"));
    }
    change.alter(table)?.name_sequence(sequence.column(), Some(&new.name))?;
    change.follow_sequence(table, &name.name, &new.name);
    Ok(())
}

pub(super) fn drop(
    change: &mut Change<'_>,
    names: &[ast::ObjectName],
    if_exists: bool,
    cascades: bool,
) -> Result<()> {
    for name in names {
        let name = table_name(name)?;
        let Some((table, sequence)) = skippable(change.host, if_exists, change.lookup().sequence(&name))?
        else {
            continue;
        };
        if sequence.is_free() {
            change.drop_tables(vec![Arc::clone(table)], cascades)?;
            continue;
        }
        let column = sequence.column();
        let is_identity = change.alter(table)?.notes.column(column).identity.is_some();
        let dependent = format!(
            "{} column {column} of table {}",
            if is_identity { "identity" } else { "default value for" },
            table.name
        );
        change.cascade(cascades && !is_identity, &format!("sequence {}", name.name), &dependent)?;
        change.alter(table)?.set_default(column, None)?;
        change.untie(table, &name.name, cascades)?;
    }
    Ok(())
}

/// Runs a lone `ALTER COLUMN ... RESTART`, which the parser has respelled as an option. It keeps the table. Returns
/// whether the statement is one.
pub(super) fn restart_column(lookup: Lookup<'_>, alter: &ast::AlterTable) -> Result<bool> {
    let [AlterTableOperation::AlterColumn { column_name, op }] = &alter.operations[..] else {
        return Ok(false);
    };
    let AlterColumnOperation::GenericOptions { options } = op else { return Ok(false) };
    let [AlterGenericOption::Add { option, .. }] = &options[..] else { return Ok(false) };
    let Ok(table) = lookup.any_relation(&table_name(&alter.name)?) else { return Ok(false) };
    let sequence =
        Sequence::of_column(&table, &identifier(column_name)).filter(|_| option.key.value == "restart");
    let Some(sequence) = sequence else { return Ok(false) };
    lookup.require(&table, &[Permission::Config])?;
    let text = &option.value.value;
    let number = (!text.is_empty()).then(|| text.parse()).transpose();
    let number =
        number.map_err(|_| Error::invalid_parameter(format!("a sequence cannot restart with {text}")))?;
    sequence.restart(lookup.host, number).map(|()| true)
}
