//! `CREATE TYPE … AS ENUM` and `ALTER TYPE`.

use photondb_sql_plan::{EnumChange, TableName};
use photondb_sql_value::{ENUM_OIDS, Error, Result, SqlState};

use crate::change::Change;
use crate::enums::{enum_note, with_oid};
use crate::lookup::skippable;
use crate::notes::EnumNote;

/// Maximum length of a label in bytes, as in PostgreSQL.
const LABEL_BYTES_MAX: usize = 63;

/// Maximum number of labels. Each column has a copy of them.
const LABELS_MAX: usize = 10_000;

fn check_new_label(labels: &[String], label: &str) -> Result<()> {
    if label.len() > LABEL_BYTES_MAX {
        return Err(Error::new(SqlState::INVALID_NAME, format!("invalid enum label \"{label:.100}\""))
            .with_detail(format!("Labels must be {LABEL_BYTES_MAX} bytes or less.")));
    }
    if labels.len() >= LABELS_MAX {
        return Err(Error::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("an enum can have {LABELS_MAX} labels"),
        ));
    }
    check_unused_label(labels, label)
}

fn check_unused_label(labels: &[String], label: &str) -> Result<()> {
    match labels.iter().any(|known| known == label) {
        true => Err(Error::new(SqlState::DUPLICATE_OBJECT, format!("enum label \"{label}\" already exists"))),
        false => Ok(()),
    }
}

/// A type and a table cannot have the same name.
pub(super) fn as_duplicate_type(error: Error, name: &str) -> Error {
    match error.state() {
        SqlState::DUPLICATE_TABLE => {
            Error::new(SqlState::DUPLICATE_OBJECT, format!("type \"{name}\" already exists"))
        }
        _ => error,
    }
}

pub(super) fn create(change: &mut Change<'_>, name: &TableName, labels: &[String]) -> Result<()> {
    labels
        .iter()
        .enumerate()
        .try_for_each(|(position, label)| check_new_label(&labels[..position], label))?;
    let (host, state) = (change.host, change.state);
    let Some(draft) = change.create(name, false).map_err(|error| as_duplicate_type(error, &name.name))?
    else {
        return Ok(());
    };
    let oid = loop {
        let oid = ENUM_OIDS.start + host.catalog().new_table_id().0 as u32 % ENUM_OIDS.len() as u32 / 2 * 2;
        if with_oid(state, draft.database, oid).is_none() {
            break oid;
        }
    };
    draft.notes.enumeration = Some(EnumNote { oid, name: name.name.clone(), labels: labels.to_vec() });
    draft.refuse_rows("a type");
    Ok(())
}

pub(super) fn alter(
    change: &mut Change<'_>,
    name: &TableName,
    edit: &EnumChange,
    may_skip: bool,
) -> Result<()> {
    let table = change.lookup().enum_type(name)?;
    let mut note = enum_note(&table).ok_or_else(|| Error::internal("the labels of a type are missing"))?;
    let position = |label: &String| {
        let missing = || Error::invalid_parameter(format!("\"{label}\" is not an existing enum label"));
        note.labels.iter().position(|known| known == label).ok_or_else(missing)
    };
    match edit {
        EnumChange::Add(label, neighbor) => {
            if skippable(change.host, may_skip, check_unused_label(&note.labels, label))?.is_none() {
                return Ok(());
            }
            check_new_label(&note.labels, label)?;
            let place = neighbor
                .as_ref()
                .map(|(other, is_after)| Ok::<_, Error>(position(other)? + usize::from(*is_after)));
            let place = place.transpose()?.unwrap_or(note.labels.len());
            note.labels.insert(place, label.clone());
            change.set_enum(&table, &note)
        }
        EnumChange::Rename(old, new) => {
            let place = position(old)?;
            check_new_label(&note.labels, new)?;
            note.labels[place].clone_from(new);
            change.set_enum(&table, &note)?;
            change.follow_label(&table, old, new)
        }
    }
}
