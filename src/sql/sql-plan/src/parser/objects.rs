//! Parses the statements about types, sequences, owners and comments, and the creation of schemas and databases.

use photondb_sql_value::{Error, Result, SqlState, Type};
use sqlparser::tokenizer::Token;

use super::cursor::Cursor;
use crate::{EnumChange, ObjectAction, ObjectKind, ObjectStatement, SequenceOptions, TableName};

const KINDS: [(&str, ObjectKind); 7] = [
    ("type", ObjectKind::Type),
    ("sequence", ObjectKind::Sequence),
    ("index", ObjectKind::Index),
    ("schema", ObjectKind::Schema),
    ("namespace", ObjectKind::Schema),
    ("database", ObjectKind::Database),
    ("extension", ObjectKind::Extension),
];

/// `None` for other statements.
pub(super) fn parse(mut cursor: Cursor<'_>) -> Result<Option<ObjectStatement>> {
    let cursor = &mut cursor;
    let Some(verb) = cursor.one_of(&["create", "alter", "comment on"]) else { return Ok(None) };
    let is_temporary = verb == "create" && cursor.one_of(&["temp", "temporary"]).is_some();
    let (word, kind) = match KINDS.into_iter().find(|(word, _)| cursor.words(word)) {
        Some(found) => found,
        None if verb == "comment on" && cursor.words("constraint") => {
            let name = cursor.name()?;
            cursor.expect("on")?;
            ("constraint", ObjectKind::Constraint(name))
        }
        None => return Ok(None),
    };
    if is_temporary || verb != "comment on" && matches!(kind, ObjectKind::Index | ObjectKind::Extension) {
        return Ok(None);
    }
    let mut may_skip = cursor.words(if verb == "create" { "if not exists" } else { "if exists" });
    // Such a schema has the name of its owner.
    let is_unnamed = word == "schema" && cursor.rest.len() == 2 && cursor.words("authorization");
    let name = cursor.table_name()?;
    let action = match (verb, word) {
        ("comment on", _) => {
            cursor.expect("is")?;
            ObjectAction::Comment(if cursor.words("null") { None } else { Some(cursor.string()?) })
        }
        ("create", "type") if cursor.words("as enum") => {
            let mut list = cursor.parenthesized().ok_or_else(|| cursor.error())?;
            let labels = if list.rest.is_empty() { Vec::new() } else { list.list(Cursor::string)? };
            list.expect_end().map(|()| ObjectAction::CreateEnum(labels))?
        }
        ("create", "type") => {
            return Err(Error::unsupported("CREATE TYPE for anything but an enum")
                .with_hint("Use separate columns, or one of the type jsonb."));
        }
        ("create", "sequence") => ObjectAction::CreateSequence(sequence_options(cursor)?),
        ("create", "database") => ObjectAction::CreateDatabase(database_options(cursor)?),
        ("create", "namespace") => ObjectAction::CreateNamespace,
        ("create", _) => {
            let named = if cursor.words("authorization") { owner(cursor)? } else { None };
            if let Some(next) = cursor.one_of(&["CREATE", "GRANT"]) {
                return Err(Error::unsupported(format!("CREATE SCHEMA … {next}")));
            }
            ObjectAction::CreateSchema(named.or_else(|| is_unnamed.then(|| name.name.clone())))
        }
        _ if cursor.words("owner to") => ObjectAction::SetOwner(owner(cursor)?),
        _ if cursor.words("rename to") => {
            ObjectAction::Rename(TableName { schema: None, name: cursor.name()? })
        }
        (_, "schema" | "namespace" | "database") if !cursor.rest.is_empty() => {
            return Err(Error::unsupported("any change of a schema or a database but RENAME and OWNER"));
        }
        _ if cursor.words("set schema") => {
            ObjectAction::Rename(TableName { schema: Some(cursor.name()?), name: name.name.clone() })
        }
        (_, "sequence") if !cursor.rest.is_empty() => ObjectAction::AlterSequence(sequence_options(cursor)?),
        (_, "type") if cursor.words("add value") => {
            may_skip = cursor.words("if not exists");
            let label = cursor.string()?;
            let side = cursor.one_of(&["before", "after"]);
            let neighbor = side.map(|side| cursor.string().map(|label| (label, side == "after")));
            ObjectAction::AlterEnum(EnumChange::Add(label, neighbor.transpose()?))
        }
        (_, "type") if cursor.words("rename value") => {
            let old = cursor.string()?;
            cursor.expect("to")?;
            ObjectAction::AlterEnum(EnumChange::Rename(old, cursor.string()?))
        }
        (_, "type") if !cursor.rest.is_empty() => return Err(Error::unsupported("this form of ALTER TYPE")),
        _ => return Err(cursor.error()),
    };
    cursor.expect_end().map(|()| Some(ObjectStatement { kind, name, may_skip, action }))
}

pub(super) fn owner(cursor: &mut Cursor<'_>) -> Result<Option<String>> {
    match cursor.one_of(&["current_user", "current_role", "session_user", "default"]) {
        Some(_) => Ok(None),
        None => cursor.value().map(Some),
    }
}

fn integer(cursor: &mut Cursor<'_>) -> Result<i64> {
    let start = *cursor;
    cursor.value()?.parse().map_err(|_| start.error())
}

fn sequence_options(cursor: &mut Cursor<'_>) -> Result<SequenceOptions> {
    const CLAUSES: [&str; 16] = [
        "as",
        "increment by",
        "increment",
        "minvalue",
        "maxvalue",
        "no minvalue",
        "no maxvalue",
        "start with",
        "start",
        "restart with",
        "restart",
        "cache",
        "no cycle",
        "cycle",
        "owned by none",
        "owned by",
    ];
    let mut options = SequenceOptions::default();
    while let Some(clause) = cursor.one_of(&CLAUSES) {
        match clause {
            "as" => options.ty = Some(Type::from_name(&cursor.table_name()?.name, &[])?),
            "increment by" | "increment" => options.increment = Some(integer(cursor)?),
            "minvalue" => options.minimum = Some(Some(integer(cursor)?)),
            "maxvalue" => options.maximum = Some(Some(integer(cursor)?)),
            "no minvalue" => options.minimum = Some(None),
            "no maxvalue" => options.maximum = Some(None),
            "start with" | "start" => options.start = Some(integer(cursor)?),
            "restart" if matches!(cursor.peek(), Token::Word(_) | Token::EOF) => options.restart = Some(None),
            "restart with" | "restart" => options.restart = Some(Some(integer(cursor)?)),
            // Numbers are always reserved in blocks.
            "cache" => _ = integer(cursor)?,
            "cycle" => {
                return Err(Error::unsupported("a sequence with CYCLE").with_hint("Use nextval(…) % n."));
            }
            "owned by none" => options.owner = Some(None),
            "owned by" => {
                let mut parts = cursor.name_parts()?;
                let Some((column, name)) = parts.pop().zip(parts.pop()) else {
                    return Err(Error::new(SqlState::SYNTAX_ERROR, "OWNED BY needs a table and a column"));
                };
                options.owner = Some(Some((TableName { schema: parts.pop(), name }, column)));
            }
            _ => {}
        }
    }
    Ok(options)
}

/// Accepts the options that describe what happens anyway, and returns the owner.
fn database_options(cursor: &mut Cursor<'_>) -> Result<Option<String>> {
    cursor.words("with");
    let mut owner = None;
    while !cursor.rest.is_empty() {
        let name =
            if cursor.words("connection limit") { "connection limit".to_owned() } else { cursor.name()? };
        cursor.symbol(&Token::Eq);
        let value = cursor.value()?;
        match (name.as_str(), value.to_ascii_lowercase().as_str()) {
            (_, "default")
            | ("encoding", "utf8" | "utf-8" | "unicode")
            | ("template", "template0" | "template1")
            | ("lc_collate" | "lc_ctype" | "locale", "c" | "posix")
            | ("locale_provider", "libc")
            | ("tablespace", "pg_default")
            | ("connection limit", "-1") => {}
            ("owner", _) => owner = Some(value),
            (name, value) => return Err(Error::unsupported(format!("a database with {name} {value}"))),
        }
    }
    Ok(owner)
}
