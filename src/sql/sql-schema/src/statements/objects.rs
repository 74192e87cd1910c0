//! Passing the statements about types, sequences, schemas, owners and comments to their modules.

use photondb_sql_plan::{ObjectAction, ObjectKind, ObjectStatement, TableName};
use photondb_sql_value::{Error, Result, SqlState};

use super::schemas::Container;
use super::{alter_table, enums, owners, sequences, unqualified};
use crate::change::Change;
use crate::lookup::{RelationKind, skippable};

pub(super) fn tag(statement: &ObjectStatement) -> String {
    let verb = match statement.action {
        ObjectAction::Comment(_) => return "COMMENT".to_owned(),
        ObjectAction::AlterEnum(_)
        | ObjectAction::AlterSequence(_)
        | ObjectAction::Rename(_)
        | ObjectAction::SetOwner(_) => "ALTER",
        _ => "CREATE",
    };
    format!("{verb} {:?}", statement.kind).to_uppercase()
}

pub(super) fn run(mut change: Change<'_>, statement: &ObjectStatement) -> Result<()> {
    let ObjectStatement { kind, name, may_skip, action } = statement;
    let lookup = change.lookup();
    let is_missing = || skippable(lookup.host, *may_skip, lookup.sequence(name)).map(|found| found.is_none());
    if *kind == ObjectKind::Sequence && !matches!(action, ObjectAction::CreateSequence(_)) && is_missing()? {
        return Ok(());
    }
    let container = if *kind == ObjectKind::Database { Container::Database } else { Container::Schema };
    match (action, kind) {
        (ObjectAction::CreateEnum(labels), _) => enums::create(&mut change, name, labels)?,
        (ObjectAction::AlterEnum(edit), _) => enums::alter(&mut change, name, edit, *may_skip)?,
        (ObjectAction::CreateSequence(options), _) => {
            sequences::create(&mut change, name, options, *may_skip)?
        }
        (ObjectAction::AlterSequence(options), _) => return sequences::alter(change, name, options),
        (ObjectAction::CreateDatabase(owner) | ObjectAction::CreateSchema(owner), _) => {
            let created = container.create(&mut change, unqualified(name)?, *may_skip)?;
            if let (Some(database), Some(owner)) = (created, owner) {
                owners::set_of_database(&mut change, database, Some(owner))?;
            }
        }
        (ObjectAction::CreateNamespace, _) => {
            Container::Namespace.create(&mut change, unqualified(name)?, *may_skip)?;
        }
        (ObjectAction::Rename(new), ObjectKind::Type) => {
            alter_table::rename(&mut change, &lookup.enum_type(name)?, new)
                .map_err(|error| enums::as_duplicate_type(error, &new.name))?
        }
        (ObjectAction::Rename(new), ObjectKind::Sequence) => sequences::rename(&mut change, name, new)?,
        (ObjectAction::Rename(new), _) => {
            container.rename(&mut change, unqualified(name)?, unqualified(new)?)?
        }
        (ObjectAction::SetOwner(owner), ObjectKind::Type) => {
            owners::set_of_table(&mut change, &*lookup.enum_type(name)?, owner.as_deref())?
        }
        (ObjectAction::SetOwner(owner), ObjectKind::Sequence) => {
            owners::set_of_sequence(&mut change, name, owner.as_deref())?
        }
        (ObjectAction::SetOwner(owner), _) => {
            let database = container.find(lookup, unqualified(name)?)?;
            lookup.require_schema(&database)?;
            owners::set_of_database(&mut change, database.id, owner.as_deref())?
        }
        (ObjectAction::Comment(text), _) => {
            comment(&mut change, kind, name, text.clone().filter(|text| !text.is_empty()))?
        }
    }
    change.commit().map(drop)
}

fn comment(change: &mut Change<'_>, kind: &ObjectKind, name: &TableName, text: Option<String>) -> Result<()> {
    let lookup = change.lookup();
    let (table, part) = match kind {
        ObjectKind::Type => (lookup.enum_type(name)?, None),
        ObjectKind::Sequence => {
            let (table, sequence) = lookup.sequence(name)?;
            (table.clone(), (!sequence.is_free()).then(|| format!("sequence {}", sequence.column())))
        }
        ObjectKind::Index => (lookup.indexed_table(name)?, Some(format!("index {}", name.name))),
        ObjectKind::Constraint(constraint) => {
            let table = lookup.relation(name, RelationKind::Table)?;
            change.alter(&table)?.existing_constraint(constraint)?;
            (table, Some(format!("constraint {constraint}")))
        }
        ObjectKind::Schema | ObjectKind::Database | ObjectKind::Extension => {
            match kind {
                ObjectKind::Schema => _ = Container::Schema.find(lookup, unqualified(name)?)?,
                ObjectKind::Database => _ = Container::Database.find(lookup, unqualified(name)?)?,
                _ if super::EXTENSIONS.iter().any(|(known, _)| *known == name.name) => {}
                _ => {
                    return Err(Error::new(
                        SqlState::UNDEFINED_OBJECT,
                        format!("extension \"{name}\" does not exist"),
                    ));
                }
            }
            change.host.notice("comments on schemas, databases and extensions are not stored".to_owned());
            return Ok(());
        }
    };
    let notes = &mut change.alter(&table)?.notes;
    match (part, text) {
        (None, text) => notes.comment = text,
        (Some(part), Some(text)) => _ = notes.comments.insert(part, text),
        (Some(part), None) => _ = notes.comments.remove(&part),
    }
    Ok(())
}
