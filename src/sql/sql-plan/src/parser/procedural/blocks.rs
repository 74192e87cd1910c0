//! Parses the statements of PL/pgSQL.

use std::convert::Infallible;
use std::ops::ControlFlow;

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::ast;

use super::words::Words;
use crate::parser::{DATA_WORDS, parse_expression};
use crate::procedural::{Block, Instruction, Query, Raise, Shape, Source, Target, Variable};
use crate::{Syntax, identifier};

/// Maximum number of blocks, conditions and loops within each other.
const DEPTH_MAX: usize = 32;

const LEVELS: [&str; 6] = ["debug", "log", "info", "notice", "warning", "exception"];

const DIAGNOSTICS: [&str; 9] = [
    "row_count",
    "returned_sqlstate",
    "message_text",
    "pg_exception_detail",
    "pg_exception_hint",
    "constraint_name",
    "table_name",
    "schema_name",
    "column_name",
];

const REFUSED: [&str; 11] = [
    "<<",
    "CASE",
    "OPEN",
    "FETCH",
    "MOVE",
    "CLOSE",
    "COMMIT",
    "ROLLBACK",
    "RETURN NEXT",
    "RETURN QUERY",
    "#",
];

pub(super) fn parse(text: &str) -> Result<Block> {
    let mut parser = Parser { words: Words::new(text), depth: 0, loops: 0 };
    parser.refuse_missing()?;
    let block = parser.block()?;
    parser.words.take(";");
    if parser.words.is_empty() { Ok(block) } else { Err(parser.words.error()) }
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
        "%type" if let Some((table, column)) = name.rsplit_once('.') => {
            Shape::Value(format!("SELECT {column} FROM {table}"))
        }
        rest if rest.contains("cursor") || rest.contains('%') || rest.contains("notnull") => {
            return Err(Error::unsupported(format!("a variable of the type {text}")));
        }
        _ => Shape::Value(value()),
    })
}

fn query(text: String) -> Result<Query> {
    let mut words = Words::new(&text);
    while words.take("(") {}
    if words.one_of(&DATA_WORDS).is_none() {
        return Ok(Query { text, names: Vec::new(), reads_tables: false, is_data: false });
    }
    // A position in this text would mean nothing to the client.
    let parsed = crate::parse(&text).map_err(|error| Error::new(error.state(), error.message()))?.pop();
    let bytes: Vec<usize> = text.char_indices().map(|(byte, _)| byte).chain([text.len()]).collect();
    let byte = |column: u64| bytes.get((column as usize).checked_sub(1)?).copied();
    let mut names = Vec::new();
    let mut reads_tables = false;
    if let Some(Syntax::Data(tree)) = parsed.map(|statement| statement.syntax) {
        let mut note = |path: &[&ast::Ident]| {
            let place = path
                .first()
                .zip(path.last())
                .and_then(|(first, last)| byte(first.span.start.column).zip(byte(last.span.end.column)));
            names.extend(
                place.map(|(start, end)| (start..end, path.iter().copied().map(identifier).collect())),
            );
        };
        let ControlFlow::<Infallible>::Continue(()) = ast::visit_expressions(&tree, |expr| {
            match expr {
                ast::Expr::Identifier(name) => note(&[name]),
                ast::Expr::CompoundIdentifier(path) => note(&Vec::from_iter(path)),
                _ => {}
            }
            ControlFlow::Continue(())
        });
        reads_tables = ast::visit_relations(&tree, |_| ControlFlow::Break(())).is_break();
    }
    names.sort_by_key(|(place, _): &(std::ops::Range<usize>, _)| place.start);
    names.dedup_by(|(next, _), (previous, _)| next.start < previous.end);
    Ok(Query { text, names, reads_tables, is_data: true })
}

struct Parser<'a> {
    words: Words<'a>,
    depth: usize,
    /// How many loops enclose the position.
    loops: usize,
}

impl<'a> Parser<'a> {
    fn refuse_missing(&mut self) -> Result<()> {
        match self.words.one_of(&REFUSED) {
            Some("<<") => Err(Error::unsupported("a label in PL/pgSQL")),
            Some(word) => Err(Error::unsupported(format!("{word} in PL/pgSQL"))),
            None => Ok(()),
        }
    }

    fn text(&mut self, ends: &[&'static str]) -> Result<&'a str> {
        Some(self.words.until(ends)).filter(|text| !text.is_empty()).ok_or_else(|| self.words.error())
    }

    fn expression(&mut self, ends: &[&'static str]) -> Result<Query> {
        query(format!("SELECT {}", self.text(ends)?))
    }

    fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.words.take(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    fn target(&mut self) -> Result<Target> {
        let mut target = vec![self.words.name()?];
        if self.words.take(".") {
            target.push(self.words.name()?);
        }
        Ok(target)
    }

    fn block(&mut self) -> Result<Block> {
        let mut block = Block::default();
        let has_variables = self.words.take("declare");
        while !self.words.take("begin") {
            self.words.take("declare");
            let name = if has_variables { self.words.name()? } else { return Err(self.words.error()) };
            self.words.take("constant");
            let shape = shape(self.text(&[":=", "=", "default"])?)?;
            let default =
                self.words.one_of(&[":=", "=", "default"]).map(|_| self.expression(&[])).transpose()?;
            self.words.expect(";")?;
            block.variables.push(Variable { name, shape, default });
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
        self.words.expect("end").map(|()| block)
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
                instructions.push(self.instruction()?);
            }
            self.words.expect(";")?;
        }
        self.depth -= 1;
        Ok(instructions)
    }

    fn loop_body(&mut self) -> Result<Vec<Instruction>> {
        self.words.expect("loop")?;
        self.loops += 1;
        let body = self.instructions()?;
        self.loops -= 1;
        self.words.expect("end loop").map(|()| body)
    }

    fn instruction(&mut self) -> Result<Instruction> {
        let start = self.words;
        if let Ok(target) = self.target() {
            if self.words.one_of(&[":=", "="]).is_some() {
                return Ok(Instruction::Assign(target, self.expression(&[])?));
            }
            if self.words.one_of(&["["]).is_some() {
                return Err(Error::unsupported("assigning to an element of an array"));
            }
        }
        self.words = start;
        self.refuse_missing()?;
        let keyword = self.words.advance().to_ascii_lowercase();
        Ok(match keyword.as_str() {
            "if" => self.branches()?,
            "while" => Instruction::Loop(Some(self.expression(&["loop"])?), self.loop_body()?),
            "for" => self.for_loop()?,
            "foreach" => {
                let target = self.target()?;
                self.words.expect("in array")?;
                let elements = query(format!("SELECT unnest({})", self.text(&["loop"])?))?;
                Instruction::For(vec![target], Source::Static(elements), self.loop_body()?, false)
            }
            "exit" | "continue" if self.loops == 0 => return Err(start.error()),
            "exit" | "continue" => {
                let condition = self.words.take("when").then(|| self.expression(&[])).transpose()?;
                if keyword == "exit" {
                    Instruction::Exit(condition)
                } else {
                    Instruction::Continue(condition)
                }
            }
            "return" => {
                Instruction::Return((self.words.peek() != ";").then(|| self.expression(&[])).transpose()?)
            }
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
                match keyword.as_str() {
                    "declare" | "begin" => Instruction::Block(self.block()?),
                    "loop" => Instruction::Loop(None, self.loop_body()?),
                    _ => self.sql(DATA_WORDS.contains(&keyword.as_str()))?,
                }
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

    fn for_loop(&mut self) -> Result<Instruction> {
        let targets = self.list(Self::target)?;
        self.words.expect("in")?;
        if self.words.take("execute") {
            let source = Source::Dynamic(self.expression(&["using", "loop"])?, self.using()?);
            return Ok(Instruction::For(targets, source, self.loop_body()?, false));
        }
        let sign = if self.words.take("reverse") { "-" } else { "" };
        let mut text = self.text(&["..", "loop"])?.to_owned();
        let counts = self.words.take("..");
        if counts {
            let last = self.text(&["by", "loop"])?;
            let step = if self.words.take("by") { self.text(&["loop"])? } else { "1" };
            text = format!("SELECT generate_series(({text})::int, ({last})::int, {sign}({step})::int)");
        }
        Ok(Instruction::For(targets, Source::Static(query(text)?), self.loop_body()?, counts))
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
            raise.state = self.state()?;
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
                ]);
                let name = name
                    .filter(|_| parser.words.one_of(&[":=", "="]).is_some())
                    .ok_or_else(|| parser.words.error())?;
                Ok((name, parser.expression(&[","])?))
            })?;
        }
        Ok(raise)
    }
}
