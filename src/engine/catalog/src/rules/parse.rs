//! Reading the value of `rules`.

use photondb_datum::{Datum, Object, Text};
use thiserror::Error;

use super::{ClauseTest, LookedUpTable, ReadClause, RuleField, Rules, WriteRule, field_rules};
use crate::{AUTH_DATABASE, FILES_DATABASE, SYSTEM_DATABASE};

/// Maximum number of clauses in `read`, and of functions in `with`.
const PARTS_MAX: usize = 16;
const KEYS: [&str; 9] =
    ["owner", "rows_max", "with", "read", "insert", "update", "delete", "fields", "undeclared"];
const CLAUSE_KEYS: [&str; 5] = ["field", "auth", "value", "references", "where"];
/// The only key of paused rules.
pub(super) const PAUSED: &str = "paused";
/// The field of `auth` that identifies the user.
const UID: &str = "uid";
/// The fields of `auth` that `with` cannot replace.
const IDENTITY: [&str; 2] = [UID, "provider"];

/// Why rules are invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("In `{place}`: {problem}")]
pub struct RulesError {
    place: String,
    problem: String,
}

impl RulesError {
    /// An error in a part of the rules, such as `read[0].where`. An empty place means all of them.
    pub fn new(place: &str, problem: impl Into<String>) -> Self {
        let separator = if place.is_empty() { "" } else { "." };
        Self { place: format!("rules{separator}{place}"), problem: problem.into() }
    }
}

type Result<T> = std::result::Result<T, RulesError>;

fn expected(place: &str, what: &str, found: &Datum) -> RulesError {
    RulesError::new(place, format!("Expected {what}, but found {}.", found.type_name()))
}

impl Rules {
    /// Parses the value of `rules` for a table with this primary key. Returns `None` for null. Does not check the text
    /// of functions.
    pub fn parse(datum: &Datum, primary_key: &str) -> Result<Option<Self>> {
        if datum.is_null() {
            return Ok(None);
        }
        let given = object("", datum, &[])?;
        let mut fields = without_nulls(given);
        let is_paused = fields.get(PAUSED).is_some();
        if !is_paused {
            object("", &Datum::Object(given.clone().without(PAUSED)), &KEYS)?;
        } else if Datum::Object(fields.clone()) != Self::paused() {
            return Err(RulesError::new(PAUSED, "Paused rules are exactly `{paused: true}`."));
        }

        let owner = fields.get("owner").map(|owner| field("owner", &owner, primary_key)).transpose()?;
        let mut with = Vec::new();
        if let Some(functions) = fields.get("with") {
            let functions = without_nulls(object("with", &functions, &[])?);
            with = with_functions(&functions)?;
            fields = fields.with(Text::from("with"), Datum::Object(functions));
        }
        let mut read: Vec<_> = owner.iter().map(owner_clause).collect();
        read.extend(clauses("read", fields.get("read"), primary_key)?);
        let field_rules = fields.get("fields").map(|rules| field_rules::parse(&rules, primary_key, &read));
        let undeclared = fields.get("undeclared").unwrap_or(Datum::Bool(false));
        let write = |name| write_rule(name, fields.get(name), owner.is_some());
        Ok(Some(Self {
            rows_max: fields.get("rows_max").map(|rows| rows_max(&rows, owner.is_some())).transpose()?,
            insert: write("insert")?,
            update: write("update")?,
            delete: write("delete")?,
            field_rules: field_rules.transpose()?.unwrap_or_default(),
            allows_undeclared: undeclared
                .as_bool()
                .ok_or_else(|| expected("undeclared", "a boolean", &undeclared))?,
            owner,
            with,
            read,
            is_paused,
            described: Datum::Object(fields),
        }))
    }
}

/// An object with some of the `known` keys, or with any if there are none.
pub(super) fn object<'a>(place: &str, datum: &'a Datum, known: &[&str]) -> Result<&'a Object> {
    let object = datum.as_object().filter(|object| !object.is_pseudo());
    let object = object.ok_or_else(|| expected(place, "an object", datum))?;
    match object.keys().find(|key| !known.is_empty() && !known.contains(&key.as_str())) {
        Some(key) => Err(RulesError::new(
            place,
            format!("Unexpected key `{key}`. The keys are `{}`.", known.join("`, `")),
        )),
        None => Ok(object),
    }
}

/// A key that is null counts as missing.
pub(super) fn without_nulls(object: &Object) -> Object {
    let nulls = object.iter().filter(|(_, value)| value.is_null());
    nulls.fold(object.clone(), |rest, (key, _)| rest.without(&key))
}

fn text(place: &str, what: &str, datum: &Datum) -> Result<Text> {
    match datum {
        Datum::String(text) if text.is_empty() => Err(RulesError::new(place, "It must not be empty.")),
        // A copy, because the rules outlive the page or the query that they are from.
        Datum::String(text) => Ok(Text::from(text.as_str())),
        other => Err(expected(place, what, other)),
    }
}

fn function(place: &str, datum: &Datum) -> Result<Text> {
    text(place, "a string with a ReQL function", datum)
}

fn field(place: &str, datum: &Datum, primary_key: &str) -> Result<RuleField> {
    let name = text(place, "the name of a field", datum)?;
    RuleField::parse(&name, primary_key).ok_or_else(|| {
        RulesError::new(
            place,
            format!(
                "`{name}` is not a field. Use a name, names that are separated by dots, or `{primary_key}[0]` for the \
                 first element of the primary key."
            ),
        )
    })
}

fn rows_max(datum: &Datum, has_owner: bool) -> Result<u64> {
    const PLACE: &str = "rows_max";
    if !has_owner {
        return Err(RulesError::new(
            PLACE,
            "It limits the rows of each owner, so the rules need an `owner`.",
        ));
    }
    match datum.as_number() {
        Some(rows) if (0.0..=1e15).contains(&rows) && rows.fract() == 0.0 => Ok(rows as u64),
        _ => Err(RulesError::new(PLACE, "Expected a whole number that is not negative.")),
    }
}

fn with_functions(functions: &Object) -> Result<Vec<(Text, Text)>> {
    if functions.len() > PARTS_MAX {
        return Err(RulesError::new("with", format!("It can have at most {PARTS_MAX} functions.")));
    }
    let named = |(name, value): (Text, Datum)| {
        let place = format!("with.{name}");
        if IDENTITY.contains(&name.as_str()) {
            return Err(RulesError::new(&place, "This field of `auth` cannot be replaced."));
        }
        Ok((name, function(&place, &value)?))
    };
    functions.iter().map(named).collect()
}

fn owner_clause(field: &RuleField) -> ReadClause {
    ReadClause {
        name: Text::from("owner"),
        described: Datum::String(field.text().clone()),
        test: ClauseTest::FieldAndAuth(field.clone(), Text::from(UID)),
        condition: None,
    }
}

pub(super) fn clauses(place: &str, read: Option<Datum>, primary_key: &str) -> Result<Vec<ReadClause>> {
    match read {
        None | Some(Datum::Bool(false)) => Ok(Vec::new()),
        Some(described @ Datum::Bool(true)) => Ok(vec![ReadClause {
            name: Text::from(place),
            described,
            test: ClauseTest::None,
            condition: None,
        }]),
        Some(Datum::Array(items)) if items.len() > PARTS_MAX => {
            Err(RulesError::new(place, format!("It can have at most {PARTS_MAX} clauses.")))
        }
        Some(Datum::Array(items)) => {
            let parse = |(position, item)| clause(&format!("{place}[{position}]"), item, primary_key);
            items.iter().enumerate().map(parse).collect()
        }
        Some(other) => Err(expected(place, "an array of clauses or a boolean", &other)),
    }
}

fn clause(place: &str, described: Datum, primary_key: &str) -> Result<ReadClause> {
    let fields = object(place, &described, &CLAUSE_KEYS)?;
    let part = |name: &str| fields.get(name).map(|value| (format!("{place}.{name}"), value));
    let field = part("field").map(|(place, name)| field(&place, &name, primary_key)).transpose()?;
    let auth = part("auth").map(|(place, name)| text(&place, "the name of a field of `auth`", &name));
    let value = part("value").map(|(place, value)| constant(&place, value));
    let condition = part("where").map(|(place, text)| function(&place, &text)).transpose()?;
    let table = part("references").map(|(place, name)| referenced_table(&place, &name)).transpose()?;

    let test = match (field, auth.transpose()?, value.transpose()?, table) {
        (Some(field), Some(auth), None, None) => ClauseTest::FieldAndAuth(field, auth),
        (Some(field), None, Some(value), None) => ClauseTest::FieldAndValue(field, value),
        (None, Some(auth), Some(value), None) => ClauseTest::AuthAndValue(auth, value),
        (None, None, None, None) if condition.is_some() => ClauseTest::None,
        (Some(field), None, None, Some(table)) => ClauseTest::Reference(field, table),
        (.., Some(_)) => {
            let problem = "A clause with `references` needs a `field`, and has neither `auth` nor `value`.";
            return Err(RulesError::new(place, problem));
        }
        _ => {
            let problem = "A clause compares two of `field`, `auth` and `value`, or has only `where`.";
            return Err(RulesError::new(place, problem));
        }
    };
    Ok(ReadClause { name: Text::from(place), described, test, condition })
}

fn referenced_table(place: &str, datum: &Datum) -> Result<LookedUpTable> {
    let name = text(place, "the name of a table", datum)?;
    let Some((database, table)) = name.split_once('.') else {
        return Ok(LookedUpTable { database: None, name });
    };

    if database.is_empty() || table.is_empty() {
        return Err(RulesError::new(place, "Expected `TABLE` or `DATABASE.TABLE`."));
    }
    if [SYSTEM_DATABASE, AUTH_DATABASE, FILES_DATABASE].contains(&database) {
        return Err(RulesError::new(place, format!("Rules cannot read the database `{database}`.")));
    }
    Ok(LookedUpTable { database: Some(database.into()), name: table.into() })
}

fn constant(place: &str, value: Datum) -> Result<Datum> {
    let never = match &value {
        Datum::Array(items) => items.iter().find(|item| !RuleField::is_comparable(item)),
        other => Some(other.clone()).filter(|other| !RuleField::is_comparable(other)),
    };
    match never {
        Some(never) => Err(RulesError::new(
            place,
            format!(
                "This {} would match nothing, because it cannot be a key. Use `where`.",
                never.type_name()
            ),
        )),
        None => Ok(value),
    }
}

fn write_rule(place: &str, rule: Option<Datum>, has_owner: bool) -> Result<WriteRule> {
    match rule {
        None if has_owner => Ok(WriteRule::Owned),
        None | Some(Datum::Bool(false)) => Ok(WriteRule::Deny),
        Some(Datum::Bool(true)) => Ok(WriteRule::Visible),
        Some(other) => {
            text(place, "a string with a ReQL function or a boolean", &other).map(WriteRule::Function)
        }
    }
}
