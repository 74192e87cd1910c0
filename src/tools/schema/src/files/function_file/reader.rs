//! Reads the statements of a function's file into the note that they would make on a server.

use photondb_catalog::{ADMIN, FUNCTION_TABLE_PREFIX, SCHEDULE};
use photondb_datum::Datum;
use photondb_datum::json::{self, ParseLimits};
use photondb_sql_functions::name_parts;
use photondb_sql_plan::{
    Command, FunctionChange, FunctionOption, NewFunction, ObjectName, PUBLIC_ROLE, Parameter, Routine,
    RoutineStatement, RoutineType, Signature, Syntax, TableName, WrittenParameter, parse, parse_type,
    resolve_type,
};
use photondb_sql_value::{Kind, Type};

use super::SCHEDULE_COMMENT;
use crate::error::Mistake;
use crate::files::document::{Document, Source, normalized};
use crate::files::short::KIND;
use crate::files::sql_notes::portable;
use crate::files::type_names::Types;

const STATEMENTS: &str =
    "Expected CREATE FUNCTION, or for that function GRANT, REVOKE, COMMENT or ALTER FUNCTION … OWNER TO.";

struct Reader<'a> {
    types: &'a Types,
    name: Option<String>,
    overloads: Vec<Routine>,
}

/// Returns the name of the table that stands for the function, and the file that this table would have.
pub(in crate::files) fn read(path: &str, text: &str, types: &Types) -> Result<(String, Document), Mistake> {
    let text = normalized(path, text)?;
    let line_at = |characters: usize| text.chars().take(characters).filter(|it| *it == '\n').count() + 1;
    let statements = parse(&text).map_err(|error| {
        Mistake::new(
            path,
            line_at(error.position().unwrap_or(1).saturating_sub(1)),
            sentence(error.message()),
        )
    })?;

    let mut reader = Reader { types, name: None, overloads: Vec::new() };
    let mut source = Source::of_file(path);
    for statement in statements {
        let line = line_at(statement.offset + comments_before(&statement.text));
        let known = reader.overloads.len();
        let outcome = match statement.syntax {
            Syntax::Command(Command::Routine(statement)) => reader.run(&statement),
            _ => Err(STATEMENTS.to_owned()),
        };
        outcome.map_err(|message| Mistake::new(path, line, message))?;
        if reader.overloads.len() > known {
            source.set_line(&format!("sql.functions[{known}]"), line);
        }
    }

    let name = reader.name.ok_or_else(|| Mistake::new(path, 1, "Expected CREATE FUNCTION."))?;
    let bytes = serde_json::to_vec(&reader.overloads).unwrap_or_default();
    let functions = json::parse(&bytes, ParseLimits::default())
        .map_err(|error| Mistake::new(path, 1, error.to_string()))?;
    let notes = portable(&Datum::object([("functions", functions)]));
    let schedule = schedule(path, &text)?.map(|(line, schedule)| {
        source.set_line(SCHEDULE, line);
        (SCHEDULE, schedule)
    });
    let root = Datum::object([(KIND, "function".into()), ("sql", notes)].into_iter().chain(schedule));
    Ok((format!("{FUNCTION_TABLE_PREFIX}{name}"), Document { root, source }))
}

/// The setting `schedule` with its line. SQL has no statement for it, so it is among the comments that begin the file.
fn schedule(path: &str, text: &str) -> Result<Option<(usize, Datum)>, Mistake> {
    let mut found = None;
    let mut is_at_start = true;
    for (index, line) in text.lines().map(str::trim).enumerate() {
        is_at_start &= line.is_empty() || line.starts_with("--");
        if !looks_like_schedule(line) {
            continue;
        }
        match line.strip_prefix(SCHEDULE_COMMENT).and_then(|rest| rest.trim().rsplit_once(' ')) {
            Some((cron, zone)) if is_at_start && found.is_none() => {
                found =
                    Some((index + 1, Datum::object([("cron", cron.trim().into()), ("zone", zone.into())])));
            }
            _ => {
                let example = format!("`{SCHEDULE_COMMENT} 0 3 * * * Europe/Berlin`");
                return Err(Mistake::new(
                    path,
                    index + 1,
                    format!("Expected one line like {example}, before all statements."),
                ));
            }
        }
    }
    Ok(found)
}

/// A misspelled line would otherwise be a mere comment, and the function would never run.
fn looks_like_schedule(line: &str) -> bool {
    let Some(comment) = line.strip_prefix("--").or_else(|| line.strip_prefix("/*")) else { return false };
    let comment = comment.trim_start().to_ascii_lowercase();
    let rest = comment.strip_prefix(SCHEDULE).map(|rest| rest.trim_start_matches([' ', ':', '=']));
    line.starts_with(SCHEDULE_COMMENT)
        || rest.is_some_and(|rest| {
            rest.starts_with(|first: char| first.is_ascii_digit() || "*@".contains(first))
        })
}

/// The number of characters in the empty lines and comments with which a statement begins.
fn comments_before(statement: &str) -> usize {
    let lines = statement.split_inclusive('\n');
    lines
        .take_while(|line| line.trim().is_empty() || line.trim_start().starts_with("--"))
        .flat_map(str::chars)
        .count()
}

fn sentence(message: &str) -> String {
    format!("In SQL: {message}.")
}

impl Reader<'_> {
    fn run(&mut self, statement: &RoutineStatement) -> Result<(), String> {
        match statement {
            RoutineStatement::CreateFunction(function) => self.create(function)?,
            RoutineStatement::ChangeFunction(signature, FunctionChange::Comment(comment)) => {
                self.find(signature)?.comment.clone_from(comment);
            }
            RoutineStatement::ChangeFunction(signature, FunctionChange::SetOwner(Some(owner))) => {
                self.find(signature)?.owner.clone_from(owner);
            }
            RoutineStatement::Grant { functions, schemas, users, is_granted } if schemas.is_empty() => {
                for signature in functions {
                    let routine = self.find(signature)?;
                    for user in users {
                        if *is_granted || user == PUBLIC_ROLE || *user == routine.owner {
                            routine.grants.insert(user.clone(), *is_granted);
                        } else {
                            routine.grants.remove(user);
                        }
                    }
                }
            }
            _ => return Err(STATEMENTS.to_owned()),
        }
        Ok(())
    }

    fn check_name(&mut self, name: &TableName) -> Result<(), String> {
        if name.schema.is_some() {
            return Err(format!("Write `{name}` without a schema. The folder says where it belongs."));
        }
        match self.name.get_or_insert_with(|| name.name.clone()) {
            own if *own == name.name => Ok(()),
            own => Err(format!("This is the file of `{own}`. Give `{name}` its own.")),
        }
    }

    fn create(&mut self, function: &NewFunction) -> Result<(), String> {
        self.check_name(&function.name)?;
        let mut routine = Routine {
            parameters: self.parameters(&function.parameters)?,
            is_set: function.is_set,
            language: function.language,
            body: function.body.clone(),
            owner: ADMIN.to_owned(),
            ..Routine::default()
        };
        let implied = match &routine.outputs().collect::<Vec<_>>()[..] {
            [] => None,
            [only] => Some(only.ty.clone()),
            _ => Some(RoutineType::Record),
        };
        routine.result =
            match (function.result.as_deref().map(|text| self.resolve(text)).transpose()?, implied) {
                (Some(written), Some(implied)) if written != implied => {
                    return Err("The type after RETURNS differs from that of the OUT parameters.".to_owned());
                }
                (written, implied) => written.or(implied).ok_or("Expected RETURNS or OUT parameters.")?,
            };
        function.options.iter().try_for_each(|option| set_option(&mut routine, option))?;

        if self.overloads.iter().any(|other| other.has_same_inputs(&routine)) {
            return Err(format!("The file already has `{}` with these parameters.", function.name));
        }
        self.overloads.push(routine);
        Ok(())
    }

    fn find(&mut self, Signature { name, parameters }: &Signature) -> Result<&mut Routine, String> {
        self.check_name(name)?;
        let parameters = parameters.as_deref().map(|written| self.parameters(written)).transpose()?;
        let wanted = parameters.map(|parameters| Routine { parameters, ..Routine::default() });
        let mut found = self
            .overloads
            .iter_mut()
            .filter(|it| wanted.as_ref().is_none_or(|wanted| it.has_same_inputs(wanted)));
        match (found.next(), found.next()) {
            (Some(only), None) => Ok(only),
            (None, _) => Err(format!("No earlier statement creates `{name}` with these parameters.")),
            _ => Err(format!("`{name}` has several overloads. Add the types of its parameters.")),
        }
    }

    fn parameters(&self, written: &[WrittenParameter]) -> Result<Vec<Parameter>, String> {
        let parameter = |WrittenParameter { name, mode, ty, default }: &WrittenParameter| {
            Ok(Parameter { name: name.clone(), mode: *mode, ty: self.resolve(ty)?, default: default.clone() })
        };
        written.iter().map(parameter).collect()
    }

    fn resolve(&self, written: &str) -> Result<RoutineType, String> {
        let (parts, rest) = name_parts(written).unwrap_or_default();
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        let value = |ty: Type| RoutineType::Value(ty.oid());
        let row = |database: &str, name: &str| {
            RoutineType::Row(ObjectName { database: database.into(), name: name.into() })
        };
        let built_in = parse_type(written).and_then(|ty| resolve_type(&ty)).ok();
        let found = match (&parts[..], rest.trim()) {
            (["trigger"], "") => Some(RoutineType::Trigger),
            (["record"], "") => Some(RoutineType::Record),
            (["anyelement"], "") => Some(RoutineType::AnyElement),
            (["anyarray"], "") => Some(RoutineType::AnyArray),
            (["void"], "") => Some(value(Kind::Void.into())),
            _ if built_in.is_some() => built_in.map(value),
            ([name], rest @ ("" | "[]")) => match self.types.parse(&format!("{name}{rest}")) {
                None if rest.is_empty() && self.types.has_table(name) => Some(row("", name)),
                ty => ty.map(value),
            },
            ([schema, name], "") => Some(row(schema, name)),
            _ => None,
        };
        found.ok_or_else(|| format!("`{written}` is no built-in type, and no enum or table of this folder."))
    }
}

fn set_option(routine: &mut Routine, option: &FunctionOption) -> Result<(), String> {
    match option {
        FunctionOption::Stability(stability) => routine.stability = *stability,
        FunctionOption::Strict(is_strict) => routine.is_strict = *is_strict,
        FunctionOption::Definer(is_definer) => routine.is_definer = *is_definer,
        FunctionOption::Hint(name, value) => _ = routine.hints.insert((*name).to_owned(), value.clone()),
        FunctionOption::Set(name, values) if !values.is_empty() => {
            routine.settings.retain(|(known, _)| known != name);
            routine.settings.push((name.clone(), values.clone()));
        }
        FunctionOption::Set(..) | FunctionOption::Reset(_) => {
            return Err("A file has no session, so each setting needs a value.".to_owned());
        }
    }
    Ok(())
}
