//! Parses the statements of PL/pgSQL.

use std::sync::Arc;

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::ast;

use super::activities::activity;
use super::queries::query;
use super::words::Words;
use crate::parser::{DATA_WORDS, parse_expression};
use crate::procedural::{
    Block, BoundCursor, Instruction, NameConflict, Position, Query, Raise, Repetition, Shape, Source, Target,
    Variable,
};

/// Maximum number of blocks, conditions and loops within each other.
const DEPTH_MAX: usize = 32;

const LEVELS: [&str; 6] = ["debug", "log", "info", "notice", "warning", "exception"];

const DIAGNOSTICS: [&str; 11] = [
    "row_count",
    "pg_context",
    "pg_exception_context",
    "returned_sqlstate",
    "message_text",
    "pg_exception_detail",
    "pg_exception_hint",
    "constraint_name",
    "table_name",
    "schema_name",
    "column_name",
];

const REFUSED: [&str; 3] = ["COMMIT", "ROLLBACK", "CALL"];

/// The variable for the operand of `CASE`.
const CASE_OPERAND: &str = "case operand";

pub(super) fn parse(text: &str) -> Result<Block> {
    let mut parser = Parser {
        words: Words::new(text),
        depth: 0,
        enclosing: Vec::new(),
        declared: Vec::new(),
        uncounted: text,
        line: 1,
    };
    let conflicts = parser.directives()?;
    let label = parser.label()?;
    let block = parser.block(label)?;
    parser.words.take(";");
    if parser.words.is_empty() { Ok(Block { conflicts, ..block }) } else { Err(parser.words.error()) }
}

/// What a variable with this type holds.
pub(super) fn shape(text: &str) -> Result<Shape> {
    let value = || format!("SELECT NULL::{text}");
    let row = |table: &str| format!("SELECT * FROM {table}");
    let Some((parts, rest)) = photondb_sql_functions::name_parts(text) else {
        return Err(Words::new(text).error());
    };
    let name = text[..text.len() - rest.len()].trim();
    Ok(match rest.to_ascii_lowercase().replace(' ', "").as_str() {
        "" if parts == ["record"] => Shape::Record,
        "" => Shape::Named(value(), row(name)),
        "%rowtype" => Shape::Row(row(name)),
        "%type" => {
            let of_column =
                name.rsplit_once('.').map(|(table, column)| format!("SELECT {column} FROM {table}"));
            Shape::Like(parts, of_column)
        }
        rest if rest.contains('%') => {
            return Err(Error::unsupported(format!("a variable of the type {text}")));
        }
        _ => Shape::Value(value()),
    })
}

pub(super) struct Parser<'a> {
    pub words: Words<'a>,
    depth: usize,
    /// The blocks and loops around the position: their labels, and whether they are loops.
    enclosing: Vec<(Option<String>, bool)>,
    /// The variables of those blocks, with the declarations of the cursors among them.
    pub declared: Vec<(String, Option<Arc<BoundCursor>>)>,
    /// The text from the place on whose number `line` is.
    uncounted: &'a str,
    line: usize,
}

impl<'a> Parser<'a> {
    /// The line of the next token.
    fn line(&mut self) -> usize {
        let rest = self.words.rest();
        self.line += self.uncounted[..self.uncounted.len() - rest.len()].matches('\n').count();
        self.uncounted = rest;
        self.line
    }

    fn directives(&mut self) -> Result<NameConflict> {
        let mut conflicts = NameConflict::default();
        while self.words.take("#") {
            if !self.words.take("variable_conflict") {
                return Err(Error::unsupported(format!("the directive #{:.100}", self.words.peek())));
            }
            conflicts = match self.words.one_of(&["error", "use_variable", "use_column"]) {
                Some("error") => NameConflict::Error,
                Some("use_variable") => NameConflict::UseVariable,
                Some(_) => NameConflict::UseColumn,
                None => return Err(self.words.error()),
            };
        }
        Ok(conflicts)
    }

    fn label(&mut self) -> Result<Option<String>> {
        if !self.words.take("<<") {
            return Ok(None);
        }
        let label = self.words.name()?;
        self.words.expect(">>").map(|()| Some(label))
    }

    /// Reads the label after `END`, if there is one.
    fn end_label(&mut self) -> Result<()> {
        let label = self.enclosing.pop().and_then(|(label, _)| label);
        let start = self.words;
        let is_absent = self.words.is_empty() || self.words.peek() == ";";
        if is_absent || Some(self.words.name()?) == label { Ok(()) } else { Err(start.error()) }
    }

    pub fn text(&mut self, ends: &[&'static str]) -> Result<&'a str> {
        Some(self.words.until(ends)).filter(|text| !text.is_empty()).ok_or_else(|| self.words.error())
    }

    pub fn expression(&mut self, ends: &[&'static str]) -> Result<Query> {
        query(format!("SELECT {}", self.text(ends)?))
    }

    pub fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.words.take(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    pub fn target(&mut self) -> Result<Target> {
        let mut target = vec![self.words.parameter().map_or_else(|| self.words.name(), Ok)?];
        while self.words.take(".") {
            target.push(self.words.name()?);
        }
        Ok(target)
    }

    fn variable(&mut self) -> Result<Variable> {
        const DEFAULTS: [&str; 3] = [":=", "=", "default"];
        let name = self.words.name()?;
        if self.words.take("alias for") {
            return Ok(Variable::new(name, Shape::Alias(self.target()?)));
        }

        if let Some(cursor) = self.cursor_declaration()? {
            return Ok(Variable::new(name, Shape::Cursor(Some(Arc::new(cursor)))));
        }

        let is_constant = self.words.take("constant");
        let shape = match self.text(&[":=", "=", "default", "not null"])? {
            written if written.eq_ignore_ascii_case("refcursor") => Shape::Cursor(None),
            written => shape(written)?,
        };
        let is_required = self.words.take("not null");
        let default = self.words.one_of(&DEFAULTS).map(|_| self.expression(&[])).transpose()?;
        if is_required && default.is_none() {
            let message =
                format!("variable \"{name}\" must have a default value, since it's declared NOT NULL");
            return Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, message));
        }
        Ok(Variable { default, is_constant, is_required, ..Variable::new(name, shape) })
    }

    fn block(&mut self, label: Option<String>) -> Result<Block> {
        self.enclosing.push((label.clone(), false));
        let mut block = Block { label, ..Block::default() };
        let outer = self.declared.len();
        let has_variables = self.words.take("declare");
        while !self.words.take("begin") {
            if !has_variables {
                return Err(self.words.error());
            }
            if self.words.take("declare") {
                continue;
            }
            let start = self.words;
            let variable = Variable { line: self.line(), ..self.variable()? };
            if block.variables.iter().any(|known| known.name == variable.name) {
                return Err(start.error().with_detail("The block has a variable with this name already."));
            }
            self.words.expect(";")?;
            let cursor = match &variable.shape {
                Shape::Cursor(declaration) => declaration.clone(),
                Shape::Alias(other) => self.bound_cursor(other),
                _ => None,
            };
            self.declared.push((variable.name.clone(), cursor));
            block.variables.push(variable);
        }
        block.body = self.instructions()?;
        if self.words.take("exception") {
            while self.words.take("when") {
                let mut states = vec![self.state()?];
                while self.words.take("or") {
                    states.push(self.state()?);
                }
                self.words.expect("then")?;
                block.handlers.push((
                    states.into_iter().collect::<Option<_>>().unwrap_or_default(),
                    self.instructions()?,
                ));
            }
        }
        self.declared.truncate(outer);
        self.words.expect("end")?;
        self.end_label().map(|()| block)
    }

    /// `None` for `OTHERS`.
    fn state(&mut self) -> Result<Option<SqlState>> {
        let (name, state) = match self.words.name()?.as_str() {
            "others" => return Ok(None),
            "sqlstate" => self.string().map(|code| (code.clone(), SqlState::from_code(&code)))?,
            name => (name.to_owned(), SqlState::from_name(name)),
        };
        let unknown =
            || Error::new(SqlState::UNDEFINED_OBJECT, format!("unrecognized exception condition \"{name}\""));
        state.map(Some).ok_or_else(unknown)
    }

    fn string(&mut self) -> Result<String> {
        let start = self.words;
        match parse_expression(self.words.advance()) {
            Ok(ast::Expr::Value(value)) => value.into_string().ok_or_else(|| start.error()),
            _ => Err(start.error()),
        }
    }

    fn instructions(&mut self) -> Result<Vec<Instruction>> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(Error::new(
                SqlState::STATEMENT_TOO_COMPLEX,
                format!("blocks can be nested {DEPTH_MAX} levels deep"),
            ));
        }
        let mut instructions = Vec::new();
        while { self.words }.one_of(&["end", "exception", "when", "else", "elsif", "elseif"]).is_none() {
            if !self.words.take("null") {
                let line = self.line();
                let keyword = self.words.peek();
                let instruction = self.instruction()?;
                let position = Position { line, activity: activity(keyword, &instruction) };
                instructions.extend([Instruction::At(position), instruction]);
            }
            self.words.expect(";")?;
        }
        self.depth -= 1;
        Ok(instructions)
    }

    fn repeated(&mut self, label: Option<String>, repetition: Repetition) -> Result<Instruction> {
        self.words.expect("loop")?;
        self.enclosing.push((label.clone(), true));
        let body = self.instructions()?;
        self.words.expect("end loop")?;
        self.end_label().map(|()| Instruction::Loop(label, repetition, body))
    }

    /// The statements that can have a label. `None` for others.
    fn labelled(&mut self, label: Option<String>) -> Result<Option<Instruction>> {
        let repetition = match self.words.peek().to_ascii_lowercase().as_str() {
            "declare" | "begin" => return self.block(label).map(|block| Some(Instruction::Block(block))),
            "loop" => Repetition::While(None),
            _ if self.words.take("while") => Repetition::While(Some(self.expression(&["loop"])?)),
            _ if self.words.take("for") => self.for_loop()?,
            _ if self.words.take("foreach") => {
                let targets = self.list(Self::target)?;
                if self.words.take("slice") {
                    return Err(Error::unsupported("FOREACH with SLICE"));
                }
                self.words.expect("in array")?;
                Repetition::Elements(targets, self.expression(&["loop"])?)
            }
            _ if label.is_some() => return Err(self.words.error()),
            _ => return Ok(None),
        };
        self.repeated(label, repetition).map(Some)
    }

    /// `None` for other statements.
    fn assignment(&mut self) -> Result<Option<Instruction>> {
        let start = self.words;
        if let Ok(target) = self.target() {
            if self.words.one_of(&[":=", "="]).is_some() {
                return Ok(Some(Instruction::Assign(target, self.expression(&[])?)));
            }
            if self.words.take("[") {
                let mut after = self.words;
                after.until(&["]", ":"]);
                while after.take(": :") {
                    after.until(&["]", ":"]);
                }
                if after.take(":") {
                    return Err(Error::unsupported("assigning to a slice of an array"));
                }
                let position = self.expression(&["]"])?;
                self.words.expect("]")?;
                if self.words.one_of(&[":=", "="]).is_none() {
                    return Err(Error::unsupported("assigning to a part of an element"));
                }
                return Ok(Some(Instruction::AssignElement(target, position, self.expression(&[])?)));
            }
        }
        self.words = start;
        Ok(None)
    }

    /// Reads the rest of `EXIT` or `CONTINUE`. Only the first can leave a block.
    fn jump(&mut self, keyword: &str, start: Words<'_>) -> Result<Instruction> {
        let label =
            if { self.words }.one_of(&[";", "when"]).is_some() { None } else { Some(self.words.name()?) };
        let target = self
            .enclosing
            .iter()
            .rfind(|(known, is_loop)| if label.is_some() { *known == label } else { *is_loop });
        if !target.is_some_and(|(_, is_loop)| *is_loop || keyword == "exit") {
            return Err(start.error().with_detail("No enclosing loop matches it."));
        }
        let condition = self.words.take("when").then(|| self.expression(&[])).transpose()?;
        Ok(if keyword == "exit" {
            Instruction::Exit(label, condition)
        } else {
            Instruction::Continue(label, condition)
        })
    }

    fn optional_expression(&mut self) -> Result<Option<Query>> {
        (self.words.peek() != ";").then(|| self.expression(&[])).transpose()
    }

    /// A query, or `EXECUTE` with its arguments.
    pub fn source(&mut self) -> Result<Source> {
        if self.words.take("execute") {
            return Ok(Source::Dynamic(self.expression(&["using", "loop"])?, self.using()?));
        }
        query(self.text(&[])?.to_owned()).map(Source::Static)
    }

    fn instruction(&mut self) -> Result<Instruction> {
        if let Some(assignment) = self.assignment()? {
            return Ok(assignment);
        }
        let label = self.label()?;
        if let Some(instruction) = self.labelled(label)? {
            return Ok(instruction);
        }
        if let Some(word) = self.words.one_of(&REFUSED) {
            return Err(Error::unsupported(format!("{word} in PL/pgSQL")));
        }

        let start = self.words;
        let keyword = self.words.advance().to_ascii_lowercase();
        Ok(match keyword.as_str() {
            "if" => self.branches()?,
            "case" => self.cases()?,
            "open" => self.open()?,
            "fetch" => self.fetch()?,
            "move" => self.move_cursor()?,
            "close" => Instruction::Close(self.target()?),
            "exit" | "continue" => self.jump(&keyword, start)?,
            "return" if self.words.take("next") => Instruction::ReturnNext(self.optional_expression()?),
            "return" if self.words.take("query") => Instruction::ReturnQuery(self.source()?),
            "return" => Instruction::Return(self.optional_expression()?),
            "raise" => Instruction::Raise(Box::new(self.raise()?)),
            "assert" => {
                let failed = query(format!("SELECT ({}) IS NOT TRUE", self.text(&[","])?))?;
                let mut raise = Raise {
                    state: Some(SqlState::ASSERT_FAILURE),
                    pieces: vec!["assertion failed".to_owned()],
                    ..Raise::default()
                };
                if self.words.take(",") {
                    raise.options.push(("message", self.expression(&[])?));
                }
                Instruction::If(vec![(failed, vec![Instruction::Raise(Box::new(raise))])], Vec::new())
            }
            "get" => {
                self.words.one_of(&["current", "stacked"]);
                self.words.expect("diagnostics")?;
                Instruction::Diagnostics(self.list(|parser| {
                    let target = parser.target()?;
                    parser.words.one_of(&[":=", "="]);
                    let missing = |words: Words<'_>| {
                        Error::unsupported(format!("the diagnostics item {}", words.peek()))
                    };
                    Ok((target, parser.words.one_of(&DIAGNOSTICS).ok_or_else(|| missing(parser.words))?))
                })?)
            }
            "perform" => Instruction::Run {
                source: Source::Static(self.expression(&[])?),
                into: Vec::new(),
                is_strict: false,
                discards: true,
            },
            "execute" => {
                let text = self.expression(&["into", "using"])?;
                let early = self.targets()?;
                let source = Source::Dynamic(text, self.using()?);
                let (into, is_strict) = if early.0.is_empty() { self.targets()? } else { early };
                Instruction::Run { source, into, is_strict, discards: true }
            }
            _ => {
                self.words = start;
                self.sql(DATA_WORDS.contains(&keyword.as_str()))?
            }
        })
    }

    fn targets(&mut self) -> Result<(Vec<Target>, bool)> {
        if !self.words.take("into") {
            return Ok((Vec::new(), false));
        }
        let is_strict = self.words.take("strict");
        Ok((self.list(Self::target)?, is_strict))
    }

    fn using(&mut self) -> Result<Vec<Query>> {
        if self.words.take("using") {
            self.list(|parser| parser.expression(&[",", "into", "loop"]))
        } else {
            Ok(Vec::new())
        }
    }

    fn sql(&mut self, is_data: bool) -> Result<Instruction> {
        let mut text = self.text(if is_data { &["into"] } else { &[] })?.to_owned();
        while text
            .rsplit(|next: char| !next.is_alphanumeric() && next != '_')
            .next()
            .is_some_and(|last| last.eq_ignore_ascii_case("insert"))
            && self.words.take("into")
        {
            text = format!("{text} INTO {}", self.words.until(&["into"]));
        }
        let (into, is_strict) = self.targets()?;
        let source = Source::Static(query(format!("{text} {}", self.words.until(&[])))?);
        Ok(Instruction::Run { source, into, is_strict, discards: false })
    }

    fn branches(&mut self) -> Result<Instruction> {
        let mut branches = Vec::new();
        while branches.is_empty() || self.words.one_of(&["elsif", "elseif"]).is_some() {
            let condition = self.expression(&["then"])?;
            self.words.expect("then")?;
            branches.push((condition, self.instructions()?));
        }
        let otherwise = if self.words.take("else") { self.instructions()? } else { Vec::new() };
        self.words.expect("end if").map(|()| Instruction::If(branches, otherwise))
    }

    /// `CASE` becomes `IF`, in a block with its operand.
    fn cases(&mut self) -> Result<Instruction> {
        let operand = (!{ self.words }.take("when")).then(|| self.expression(&["when"])).transpose()?;
        let mut branches = Vec::new();
        while self.words.take("when") {
            let condition = match operand {
                Some(_) => query(format!("SELECT \"{CASE_OPERAND}\" IN ({})", self.text(&["then"])?))?,
                None => self.expression(&["then"])?,
            };
            self.words.expect("then")?;
            branches.push((condition, self.instructions()?));
        }

        let otherwise = if self.words.take("else") {
            self.instructions()?
        } else {
            let pieces = vec!["case not found".to_owned()];
            vec![Instruction::Raise(Box::new(Raise {
                state: Some(SqlState::CASE_NOT_FOUND),
                pieces,
                ..Raise::default()
            }))]
        };
        self.words.expect("end case")?;
        let variable = |default| Variable {
            default: Some(default),
            ..Variable::new(CASE_OPERAND.to_owned(), Shape::Inferred)
        };
        Ok(Instruction::Block(Block {
            variables: operand.into_iter().map(variable).collect(),
            body: vec![Instruction::If(branches, otherwise)],
            ..Block::default()
        }))
    }

    fn for_loop(&mut self) -> Result<Repetition> {
        let start = self.words;
        let targets = self.list(Self::target)?;
        self.words.expect("in")?;
        if { self.words }.take("execute") {
            return Ok(Repetition::Rows(targets, self.source()?));
        }
        if let Some(repetition) = self.cursor_loop(&targets)? {
            return Ok(repetition);
        }
        let is_reverse = self.words.take("reverse");
        let first = self.text(&["..", "loop"])?;
        if !self.words.take("..") {
            return Ok(Repetition::Rows(targets, Source::Static(query(first.to_owned())?)));
        }

        let last = self.text(&["by", "loop"])?;
        let step = if self.words.take("by") { self.text(&["loop"])? } else { "1" };
        let [name] = <[String; 1]>::try_from(targets.concat()).map_err(|_| start.error())?;
        let [first, last, step] = [first, last, step].map(|text| query(format!("SELECT {text}")));
        Ok(Repetition::Count { name, bounds: Box::new([first?, last?, step?]), is_reverse })
    }

    fn raise(&mut self) -> Result<Raise> {
        let mut raise = Raise { level: self.words.one_of(&LEVELS), ..Raise::default() };
        if self.words.peek().ends_with(['\'', '$']) {
            raise.pieces.push(String::new());
            for (position, part) in self.string()?.split("%%").enumerate() {
                let mut pieces = part.split('%').map(str::to_owned);
                if let Some((last, first)) = raise.pieces.last_mut().zip(pieces.next()) {
                    last.extend([if position > 0 { "%" } else { "" }, &first]);
                }
                raise.pieces.extend(pieces);
            }
            if self.words.take(",") {
                raise.arguments = self.list(|parser| parser.expression(&[",", "using"]))?;
            }
            if raise.arguments.len() + 1 != raise.pieces.len() {
                return Err(Error::new(SqlState::SYNTAX_ERROR, "RAISE needs one parameter for each %"));
            }
        } else if { self.words }.one_of(&[";", "using"]).is_none() {
            let condition = { self.words }.name().ok().filter(|name| name != "sqlstate");
            raise.state = self.state()?;
            raise.pieces.extend(condition);
        }
        if self.words.take("using") {
            raise.options = self.list(|parser| {
                let name = parser.words.one_of(&[
                    "errcode",
                    "message",
                    "detail",
                    "hint",
                    "constraint",
                    "table",
                    "column",
                    "schema",
                    "datatype",
                ]);
                if name == Some("datatype") {
                    return Err(Error::unsupported("the option DATATYPE of RAISE"));
                }
                let name = name
                    .filter(|_| parser.words.one_of(&[":=", "="]).is_some())
                    .ok_or_else(|| parser.words.error())?;
                Ok((name, parser.expression(&[","])?))
            })?;
        }

        let mut given: Vec<_> = raise.options.iter().map(|(name, _)| *name).collect();
        // The name of a condition is only the default of the message.
        given.extend((raise.state.is_none() && !raise.pieces.is_empty()).then_some("message"));
        given.extend(raise.state.map(|_| "errcode"));
        given.sort_unstable();
        if let Some([name, _]) = given.windows(2).find(|pair| pair[0] == pair[1]) {
            let message = format!("RAISE option already specified: {}", name.to_uppercase());
            return Err(Error::new(SqlState::SYNTAX_ERROR, message));
        }
        Ok(raise)
    }
}
