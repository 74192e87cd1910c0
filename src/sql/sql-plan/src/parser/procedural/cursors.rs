//! Parses the declarations and the statements of cursors.

use std::sync::Arc;

use photondb_sql_value::{Error, Result, SqlState};

use super::blocks::{Parser, shape};
use super::queries::query;
use crate::procedural::{
    BoundCursor, Direction, Distance, Instruction, Opening, Query, Repetition, Target, Variable,
};

fn misused(message: String) -> Error {
    Error::new(SqlState::SYNTAX_ERROR, message)
}

impl Parser<'_> {
    /// The declaration that a name has here, if that is `CURSOR FOR`.
    pub(super) fn bound_cursor(&self, target: &[String]) -> Option<Arc<BoundCursor>> {
        self.declared.iter().rfind(|(name, _)| Some(name) == target.last())?.1.clone()
    }

    /// Reads what follows the name in the declaration of a cursor. `None` for other declarations.
    pub(super) fn cursor_declaration(&mut self) -> Result<Option<BoundCursor>> {
        let Some(form) = self.words.one_of(&["cursor", "scroll cursor", "no scroll cursor"]) else {
            return Ok(None);
        };
        let mut parameters = Vec::new();
        if self.words.take("(") {
            parameters = self
                .list(|parser| Ok(Variable::new(parser.words.name()?, shape(parser.text(&[",", ")"])?)?)))?;
            self.words.expect(")")?;
        }

        self.words.one_of(&["for", "is"]).ok_or_else(|| self.words.error())?;
        let query = query(self.text(&[])?.to_owned())?;
        Ok(Some(BoundCursor { parameters, query, scrolls: form != "no scroll cursor" }))
    }

    /// Reads the arguments of a cursor, and returns them in the order of its parameters.
    fn cursor_arguments(&mut self, target: &[String], cursor: &BoundCursor) -> Result<Vec<Query>> {
        let name = target.join(".");
        match (self.words.take("("), cursor.parameters.is_empty()) {
            (false, true) => return Ok(Vec::new()),
            (false, false) => return Err(misused(format!("cursor \"{name}\" has arguments"))),
            (true, true) => return Err(misused(format!("cursor \"{name}\" has no arguments"))),
            (true, false) => {}
        }
        let given = self.list(|parser| {
            let mut after = parser.words;
            let label = match after.name() {
                Ok(name) if after.one_of(&[":=", "= >"]).is_some() => Some(name),
                _ => None,
            };
            if label.is_some() {
                parser.words = after;
            }
            Ok((label, parser.expression(&[",", ")"])?))
        })?;
        self.words.expect(")")?;

        let mut arguments: Vec<Option<Query>> = cursor.parameters.iter().map(|_| None).collect();
        for (mut position, (label, value)) in given.into_iter().enumerate() {
            if let Some(label) = label {
                let named = cursor.parameters.iter().position(|parameter| parameter.name == label);
                position = named
                    .ok_or_else(|| misused(format!("cursor \"{name}\" has no argument named \"{label}\"")))?;
            }
            let too_many = || misused(format!("too many arguments for cursor \"{name}\""));
            if arguments.get_mut(position).ok_or_else(too_many)?.replace(value).is_some() {
                let parameter = &cursor.parameters[position].name;
                return Err(misused(format!(
                    "value for parameter \"{parameter}\" of cursor \"{name}\" specified more than once"
                )));
            }
        }
        let too_few = || misused(format!("not enough arguments for cursor \"{name}\""));
        arguments.into_iter().collect::<Option<_>>().ok_or_else(too_few)
    }

    /// Reads the rest of `OPEN`.
    pub(super) fn open(&mut self) -> Result<Instruction> {
        let target = self.target()?;
        let opening = match self.bound_cursor(&target) {
            Some(cursor) => Opening::Bound(self.cursor_arguments(&target, &cursor)?),
            None => {
                let scrolls = self.words.one_of(&["scroll", "no scroll"]) != Some("no scroll");
                self.words.expect("for")?;
                Opening::Given { source: self.source()?, scrolls }
            }
        };
        Ok(Instruction::Open(target, opening))
    }

    /// Reads what follows `FOR targets IN`, if that is a cursor.
    pub(super) fn cursor_loop(&mut self, targets: &[Target]) -> Result<Option<Repetition>> {
        let start = self.words;
        let cursor = self.target().unwrap_or_default();
        let Some(declaration) = self.bound_cursor(&cursor) else {
            if self.words.take("loop") && self.declared.iter().any(|(name, _)| Some(name) == cursor.last()) {
                return Err(misused("cursor FOR loop must use a bound cursor variable".to_owned()));
            }
            self.words = start;
            return Ok(None);
        };

        let [name] = <[String; 1]>::try_from(targets.concat())
            .map_err(|_| misused("cursor FOR loop must have only one target variable".to_owned()))?;
        let arguments = self.cursor_arguments(&cursor, &declaration)?;
        Ok(Some(Repetition::Cursor { name, cursor, opening: Opening::Bound(arguments) }))
    }

    fn distance(&mut self) -> Result<Distance> {
        if self.words.take("all") {
            return Ok(Distance::Fixed(i64::MAX));
        }
        self.expression(&["from", "in"]).map(Distance::Given)
    }

    fn movement(&mut self) -> Result<(Direction, Distance)> {
        const WORDS: [&str; 8] =
            ["next", "prior", "first", "last", "absolute", "relative", "forward", "backward"];
        let word = self.words.one_of(&WORDS);
        let direction = match word {
            Some("prior" | "backward") => Direction::Backward,
            Some("first" | "last" | "absolute") => Direction::Absolute,
            Some("relative") => Direction::Relative,
            _ => Direction::Forward,
        };

        // A count is followed by `FROM` or `IN`, and the name of the cursor is not.
        let mut after = self.words;
        let has_count =
            !after.until(&["from", "in", "into"]).is_empty() && after.one_of(&["from", "in"]).is_some();
        let distance = match word {
            Some("last") => Distance::Fixed(-1),
            Some("absolute" | "relative") => self.distance()?,
            None | Some("forward" | "backward") if has_count => self.distance()?,
            _ => Distance::Fixed(1),
        };
        self.words.one_of(&["from", "in"]);
        Ok((direction, distance))
    }

    /// Reads the rest of `MOVE`.
    pub(super) fn move_cursor(&mut self) -> Result<Instruction> {
        let (direction, distance) = self.movement()?;
        Ok(Instruction::Fetch { cursor: self.target()?, direction, distance, into: Vec::new() })
    }

    /// Reads the rest of `FETCH`.
    pub(super) fn fetch(&mut self) -> Result<Instruction> {
        let (direction, distance) = self.movement()?;
        if matches!(direction, Direction::Forward | Direction::Backward)
            && !matches!(distance, Distance::Fixed(1))
        {
            return Err(Error::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "FETCH statement cannot return multiple rows",
            ));
        }
        let cursor = self.target()?;
        self.words.expect("into")?;
        Ok(Instruction::Fetch { cursor, direction, distance, into: self.list(Self::target)? })
    }
}
