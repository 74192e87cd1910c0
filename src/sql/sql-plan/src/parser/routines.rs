//! Parses the statements about stored functions and triggers.

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::tokenizer::Token;

use super::cursor::Cursor;
use super::definitions::passed;
use super::parse_expression;
use crate::{
    FunctionChange, FunctionOption, Language, NewFunction, ParameterMode, RoutineStatement, Signature,
    Stability, TableName, Timing, Trigger, TriggerChange, TriggerEvent, WrittenParameter,
};

/// Maximum number of parameters, as in PostgreSQL.
const PARAMETERS_MAX: usize = 100;

/// The words that end the type after `RETURNS`.
const CLAUSES: [&str; 20] = [
    "as",
    "language",
    "immutable",
    "stable",
    "volatile",
    "strict",
    "called",
    "returns",
    "security",
    "external",
    "set",
    "parallel",
    "cost",
    "rows",
    "leakproof",
    "not",
    "window",
    "support",
    "return",
    "begin",
];

/// The beginnings of the types whose first word could be taken for the name of a parameter.
const LONG_TYPES: [&str; 9] = [
    "double precision",
    "character varying",
    "char varying",
    "bit varying",
    "time with",
    "time without",
    "timestamp with",
    "timestamp without",
    "national character",
];

/// `None` for other statements, and for those about the functions of the temporary schema.
pub(super) fn parse(mut cursor: Cursor<'_>) -> Result<Option<RoutineStatement>> {
    let cursor = &mut cursor;
    let verbs = ["create or replace", "create", "drop", "alter", "comment on", "grant", "revoke"];
    let Some(verb) = cursor.one_of(&verbs) else { return Ok(None) };
    let replaces = verb == "create or replace";

    let statement = match (verb, cursor.one_of(&["function", "routine", "trigger"])) {
        ("grant" | "revoke", None) => match grant(cursor, verb)? {
            Some(statement) => statement,
            None => return Ok(None),
        },
        ("grant" | "revoke", Some(_)) | (_, None) => return Ok(None),
        ("create" | "create or replace", Some("trigger")) => trigger(cursor, replaces)?,
        (_, Some("trigger")) => trigger_change(cursor, verb)?,
        _ if is_temporary(*cursor) => return Ok(None),
        ("create" | "create or replace", _) => RoutineStatement::CreateFunction(function(cursor, replaces)?),
        ("drop", _) => RoutineStatement::DropFunctions {
            if_exists: cursor.words("if exists"),
            functions: cursor.list(signature)?,
            cascades: cursor.one_of(&["cascade", "restrict"]) == Some("cascade"),
        },
        _ => {
            let function = signature(cursor)?;
            let change = function_change(cursor, verb, &function.name)?;
            RoutineStatement::ChangeFunction(function, change)
        }
    };
    cursor.expect_end().map(|()| Some(statement))
}

fn is_temporary(mut cursor: Cursor<'_>) -> bool {
    cursor.words("if exists");
    cursor.table_name().is_ok_and(|name| name.schema.as_deref() == Some("pg_temp"))
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(SqlState::INVALID_FUNCTION_DEFINITION, message)
}

/// The text of the tokens that a cursor has left.
pub(super) fn text_of(part: Cursor<'_>) -> String {
    match part.rest.first().zip(part.rest.last()) {
        Some((first, last)) => part.source.part(first, last).text.to_owned(),
        None => String::new(),
    }
}

/// Reads at least one token, and then up to an end that is not within brackets.
fn text_until<'a>(cursor: &mut Cursor<'a>, is_end: impl Fn(Cursor<'a>) -> bool) -> Result<String> {
    let start = *cursor;
    let mut depth = 0;
    while !cursor.rest.is_empty() && (depth > 0 || !is_end(*cursor)) {
        match cursor.peek() {
            Token::LParen | Token::LBracket => depth += 1,
            Token::RParen | Token::RBracket => depth -= 1,
            _ => {}
        }
        cursor.rest.split_off_first();
    }
    let text = text_of(Cursor { rest: passed(start, *cursor), ..start });
    if text.is_empty() { Err(cursor.error()) } else { Ok(text) }
}

fn mode(cursor: &mut Cursor<'_>) -> Option<ParameterMode> {
    Some(match cursor.one_of(&["in out", "inout", "in", "out", "variadic"])? {
        "in" => ParameterMode::In,
        "out" => ParameterMode::Out,
        "variadic" => ParameterMode::Variadic,
        _ => ParameterMode::InOut,
    })
}

fn parameter(cursor: &mut Cursor<'_>) -> Result<WrittenParameter> {
    let ends_type = |mut at: Cursor<'_>| matches!(at.peek(), Token::Comma | Token::Eq) || at.words("default");
    let early_mode = mode(cursor);
    let mut after_name = *cursor;
    let has_name = after_name.name().is_ok()
        && matches!(after_name.peek(), Token::Word(_))
        && !ends_type(after_name)
        && { *cursor }.one_of(&LONG_TYPES).is_none();
    let name = if has_name { cursor.name()? } else { String::new() };
    let mode = early_mode.or_else(|| mode(cursor)).unwrap_or_default();

    let ty = text_until(cursor, ends_type)?;
    let has_default = cursor.words("default") || cursor.symbol(&Token::Eq);
    let default = has_default.then(|| text_until(cursor, |at| *at.peek() == Token::Comma)).transpose()?;
    Ok(WrittenParameter { name, mode, ty, default })
}

fn parameters(cursor: &mut Cursor<'_>) -> Result<Vec<WrittenParameter>> {
    let mut list = cursor.parenthesized().ok_or_else(|| cursor.error())?;
    let parameters = if list.rest.is_empty() { Vec::new() } else { list.list(parameter)? };
    if parameters.iter().filter(|parameter| parameter.mode.is_input()).count() > PARAMETERS_MAX {
        let message = format!("functions cannot have more than {PARAMETERS_MAX} arguments");
        return Err(Error::new(SqlState::TOO_MANY_ARGUMENTS, message));
    }
    list.expect_end().map(|()| parameters)
}

fn signature(cursor: &mut Cursor<'_>) -> Result<Signature> {
    let name = cursor.table_name()?;
    Ok(Signature {
        name,
        parameters: (*cursor.peek() == Token::LParen).then(|| parameters(cursor)).transpose()?,
    })
}

fn function(cursor: &mut Cursor<'_>, replaces: bool) -> Result<NewFunction> {
    let name = cursor.table_name()?;
    let mut parameters = parameters(cursor)?;
    let mut result = None;
    let mut is_set = false;
    if cursor.words("returns table") {
        let columns = self::parameters(cursor)?.into_iter();
        parameters.extend(columns.map(|column| WrittenParameter { mode: ParameterMode::Table, ..column }));
        is_set = true;
    } else if !{ *cursor }.words("returns null") && cursor.words("returns") {
        is_set = cursor.words("setof");
        result = Some(text_until(cursor, |mut at| at.one_of(&CLAUSES).is_some())?);
    }

    let mut language = None;
    let mut body = None;
    let mut options = Vec::new();
    while !cursor.rest.is_empty() {
        match cursor.one_of(&["language", "as", "return", "begin atomic", "window", "support", "transform"]) {
            Some("language") => language = Some(self::language(&cursor.value()?)?),
            Some("as") if body.is_none() => body = Some(cursor.string()?),
            Some("return") if body.is_none() => {
                body = Some(format!("SELECT {}", text_until(cursor, |_| false)?));
                language.get_or_insert(Language::Sql);
            }
            Some("as" | "return") => return Err(invalid("duplicate function body specified")),
            Some(clause) => {
                return Err(Error::unsupported(format!("a function with {}", clause.to_uppercase())));
            }
            None => options.push(option(cursor)?),
        }
    }
    let language = language.ok_or_else(|| invalid("no language specified"))?;
    let body = body.ok_or_else(|| invalid("no function body specified"))?;
    Ok(NewFunction { name, replaces, parameters, result, is_set, language, body, options })
}

fn language(name: &str) -> Result<Language> {
    let known =
        [Language::Sql, Language::Plpgsql].into_iter().find(|known| known.name().eq_ignore_ascii_case(name));
    known.ok_or_else(|| {
        Error::unsupported(format!("the language {name}"))
            .with_hint("Write the function in SQL or PL/pgSQL, or as a plugin in WebAssembly.")
    })
}

fn option(cursor: &mut Cursor<'_>) -> Result<FunctionOption> {
    const OPTIONS: [&str; 15] = [
        "immutable",
        "stable",
        "volatile",
        "strict",
        "returns null on null input",
        "called on null input",
        "security definer",
        "security invoker",
        "set",
        "reset",
        "parallel",
        "cost",
        "rows",
        "leakproof",
        "not leakproof",
    ];
    cursor.words("external");
    let setting =
        |cursor: &mut Cursor<'_>| Ok::<_, Error>(cursor.name_parts()?.join(".").to_ascii_lowercase());
    Ok(match cursor.one_of(&OPTIONS).ok_or_else(|| cursor.error())? {
        "immutable" => FunctionOption::Stability(Stability::Immutable),
        "stable" => FunctionOption::Stability(Stability::Stable),
        "volatile" => FunctionOption::Stability(Stability::Volatile),
        "strict" | "returns null on null input" => FunctionOption::Strict(true),
        "called on null input" => FunctionOption::Strict(false),
        "security definer" => FunctionOption::Definer(true),
        "security invoker" => FunctionOption::Definer(false),
        "set" => {
            let name = setting(cursor)?;
            if cursor.words("from current") {
                FunctionOption::Set(name, Vec::new())
            } else if !cursor.words("to") && !cursor.symbol(&Token::Eq) {
                return Err(cursor.error());
            } else if cursor.words("default") {
                FunctionOption::Reset(Some(name))
            } else {
                FunctionOption::Set(name, cursor.list(Cursor::value)?)
            }
        }
        "reset" if cursor.words("all") => FunctionOption::Reset(None),
        "reset" => FunctionOption::Reset(Some(setting(cursor)?)),
        "leakproof" => FunctionOption::Hint("leakproof", true.to_string()),
        "not leakproof" => FunctionOption::Hint("leakproof", false.to_string()),
        hint => {
            let start = *cursor;
            let value = cursor.value()?;
            let is_valid = match hint {
                "parallel" => matches!(value.as_str(), "safe" | "restricted" | "unsafe"),
                _ => value.parse::<f32>().is_ok_and(|number| number > 0.0 && number.is_finite()),
            };
            is_valid.then_some(FunctionOption::Hint(hint, value)).ok_or_else(|| start.error())?
        }
    })
}

fn comment(cursor: &mut Cursor<'_>) -> Result<Option<String>> {
    cursor.expect("is")?;
    Ok(if cursor.words("null") { None } else { Some(cursor.string()?).filter(|text| !text.is_empty()) })
}

fn function_change(cursor: &mut Cursor<'_>, verb: &str, name: &TableName) -> Result<FunctionChange> {
    if verb == "comment on" {
        return comment(cursor).map(FunctionChange::Comment);
    }
    Ok(match cursor.one_of(&["rename to", "set schema", "owner to"]) {
        Some("rename to") => FunctionChange::Rename(TableName { schema: None, name: cursor.name()? }),
        Some("set schema") => {
            FunctionChange::Rename(TableName { schema: Some(cursor.name()?), name: name.name.clone() })
        }
        Some(_) => FunctionChange::SetOwner(super::objects::owner(cursor)?),
        None => {
            let mut options = vec![option(cursor)?];
            while !cursor.words("restrict") && !cursor.rest.is_empty() {
                options.push(option(cursor)?);
            }
            FunctionChange::Options(options)
        }
    })
}

/// `None` for the grants on other objects.
fn grant(cursor: &mut Cursor<'_>, verb: &str) -> Result<Option<RoutineStatement>> {
    if cursor.one_of(&["execute on", "all privileges on", "all on"]).is_none() {
        return Ok(None);
    }
    let targets = ["function", "routine", "all functions in schema", "all routines in schema"];
    let (functions, schemas) = match cursor.one_of(&targets) {
        None => return Ok(None),
        // That is a table with such a name.
        Some(_) if { *cursor }.one_of(&["to", "from"]).is_some() => return Ok(None),
        Some("function" | "routine") => (cursor.list(signature)?, Vec::new()),
        Some(_) => (Vec::new(), cursor.list(Cursor::name)?),
    };

    let is_granted = verb == "grant";
    cursor.expect(if is_granted { "to" } else { "from" })?;
    let users = cursor.list(Cursor::name)?;
    if cursor.words("with grant option") {
        return Err(Error::unsupported("WITH GRANT OPTION"));
    }
    cursor.one_of(&["cascade", "restrict"]);
    Ok(Some(RoutineStatement::Grant { functions, schemas, users, is_granted }))
}

fn trigger(cursor: &mut Cursor<'_>, replaces: bool) -> Result<RoutineStatement> {
    let mut trigger = Trigger { name: cursor.name()?, ..Trigger::default() };
    trigger.timing = match cursor.one_of(&["before", "after", "instead of"]).ok_or_else(|| cursor.error())? {
        "before" => Timing::Before,
        "after" => Timing::After,
        _ => {
            return Err(
                Error::unsupported("INSTEAD OF").with_hint("Call a function that writes to the tables.")
            );
        }
    };
    while trigger.events.is_empty() || cursor.words("or") {
        let start = *cursor;
        let event =
            match cursor.one_of(&["insert", "delete", "update", "truncate"]).ok_or_else(|| start.error())? {
                "insert" => TriggerEvent::Insert,
                "delete" => TriggerEvent::Delete,
                "update" => TriggerEvent::Update,
                _ => {
                    return Err(Error::unsupported("a trigger for TRUNCATE")
                        .with_hint("Use DELETE, which fires triggers."));
                }
            };
        if event == TriggerEvent::Update && cursor.words("of") {
            trigger.columns = cursor.list(Cursor::name)?;
        }
        if trigger.events.contains(&event) {
            return Err(start.error());
        }
        trigger.events.push(event);
    }
    trigger.events.sort_unstable();

    cursor.expect("on")?;
    let table = cursor.table_name()?;
    if cursor.words("referencing") {
        transition_tables(cursor, &mut trigger)?;
    }
    let level = cursor.one_of(&["for each row", "for row", "for each statement", "for statement"]);
    trigger.is_for_rows = level.is_some_and(|level| level.ends_with("row"));
    if cursor.words("when") {
        trigger.condition = Some(text_of(cursor.parenthesized().ok_or_else(|| cursor.error())?));
    }

    cursor.one_of(&["execute function", "execute procedure"]).ok_or_else(|| cursor.error())?;
    let function = cursor.table_name()?;
    let mut arguments = cursor.parenthesized().ok_or_else(|| cursor.error())?;
    if !arguments.rest.is_empty() {
        trigger.arguments = arguments.list(Cursor::value)?;
    }
    arguments.expect_end()?;
    Ok(RoutineStatement::CreateTrigger { table, function, trigger: Box::new(trigger), replaces })
}

/// Reads what follows `REFERENCING`.
fn transition_tables(cursor: &mut Cursor<'_>, trigger: &mut Trigger) -> Result<()> {
    let invalid = |message: &str| Err(Error::new(SqlState::INVALID_OBJECT_DEFINITION, message));
    while let Some(clause) = cursor.one_of(&["OLD TABLE", "NEW TABLE", "OLD ROW", "NEW ROW"]) {
        cursor.words("as");
        let name = cursor.name()?;
        let (table, impossible, other) = match clause {
            "OLD TABLE" => (&mut trigger.old_table, TriggerEvent::Insert, "a DELETE"),
            "NEW TABLE" => (&mut trigger.new_table, TriggerEvent::Delete, "an INSERT"),
            _ => return Err(Error::unsupported("ROW variable naming in the REFERENCING clause")),
        };
        if trigger.timing != Timing::After {
            return invalid("transition table name can only be specified for an AFTER trigger");
        }
        if trigger.events.len() > 1 {
            return Err(Error::unsupported("a trigger with transition tables and more than one event"));
        }
        if !trigger.columns.is_empty() {
            return Err(Error::unsupported("a trigger with transition tables and a column list"));
        }
        if trigger.events == [impossible] {
            return invalid(&format!("{clause} can only be specified for {other} or UPDATE trigger"));
        }
        if table.replace(name).is_some() {
            return invalid(&format!("{clause} cannot be specified multiple times"));
        }
    }

    match (&trigger.old_table, &trigger.new_table) {
        (None, None) => Err(cursor.error()),
        (old, new) if old == new => invalid("OLD TABLE name and NEW TABLE name cannot be the same"),
        _ => Ok(()),
    }
}

fn trigger_change(cursor: &mut Cursor<'_>, verb: &str) -> Result<RoutineStatement> {
    let if_exists = verb == "drop" && cursor.words("if exists");
    let name = cursor.name()?;
    cursor.expect("on")?;
    let table = cursor.table_name()?;
    let change = match verb {
        "drop" => {
            cursor.one_of(&["cascade", "restrict"]);
            TriggerChange::Drop { if_exists }
        }
        "alter" => TriggerChange::Rename(cursor.expect("rename to").and_then(|()| cursor.name())?),
        _ => TriggerChange::Comment(comment(cursor)?),
    };
    Ok(RoutineStatement::ChangeTrigger(table, name, change))
}

/// Parses the name of a type.
pub fn parse_type(text: &str) -> Result<sqlparser::ast::DataType> {
    let malformed = || Error::new(SqlState::SYNTAX_ERROR, format!("invalid type name \"{text:.100}\""));
    match parse_expression(&format!("CAST(NULL AS {text})")).map_err(|_| malformed())? {
        sqlparser::ast::Expr::Cast { data_type, .. } => Ok(data_type),
        _ => Err(malformed()),
    }
}
