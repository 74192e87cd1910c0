//! Reading a path.

use std::cmp::Ordering;

use photondb_sql_value::budget::check_time;
use photondb_sql_value::{Error, Json, Numeric, Result, SqlState};

/// Maximum number of parts within and after each other.
const DEPTH_MAX: usize = 100;
/// Longer texts are refused, which bounds the memory of a path.
const TEXT_BYTES_MAX: usize = 1 << 20;

/// The comparisons, with the orders for which they hold. Longer symbols precede their beginnings.
const COMPARISONS: [(&str, &[Ordering]); 7] = [
    ("==", &[Ordering::Equal]),
    ("!=", &[Ordering::Less, Ordering::Greater]),
    ("<>", &[Ordering::Less, Ordering::Greater]),
    ("<=", &[Ordering::Less, Ordering::Equal]),
    (">=", &[Ordering::Greater, Ordering::Equal]),
    ("<", &[Ordering::Less]),
    (">", &[Ordering::Greater]),
];

const METHODS: [&str; 6] = ["type", "size", "double", "ceiling", "floor", "abs"];

pub(super) struct Path {
    pub is_strict: bool,
    pub root: Node,
}

/// A part that yields items.
pub(super) enum Node {
    Literal(Json),
    Root,
    Current,
    /// The last position of the array whose subscript this is.
    Last,
    Variable(String),
    Access(Box<Node>, Vec<Step>),
    /// A sign, and whether it is minus.
    Sign(Box<Node>, bool),
    Arithmetic(Box<Node>, char, Box<Node>),
    Test(Box<Test>),
}

pub(super) enum Step {
    Field(String),
    AllFields,
    /// `.**`, with the first and the last level.
    Descendants(usize, usize),
    /// Positions, and ranges of them.
    Elements(Vec<(Node, Option<Node>)>),
    AllElements,
    Filter(Test),
    Method(&'static str),
}

/// A part that is true, false or unknown.
pub(super) enum Test {
    Compare(Node, &'static [Ordering], Node),
    StartsWith(Node, Node),
    /// With the pattern and its flags.
    LikeRegex(Node, String, String),
    Exists(Node),
    /// Operands, and the value that decides: true for `||`.
    Connected(Vec<Test>, bool),
    Not(Box<Test>),
    IsUnknown(Box<Test>),
}

impl Path {
    pub fn parse(text: &str) -> Result<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "a JSON path can have at most 1 MiB"));
        }
        if text.trim().is_empty() {
            return Err(Error::invalid_input("jsonpath", text));
        }
        let mut parser = Parser { rest: text, depth: 0, filters: 0, subscripts: 0 };
        let is_strict = !parser.word("lax") && parser.word("strict");
        let root = parser.connected(true)?;
        if parser.rest.trim().is_empty() { Ok(Self { is_strict, root }) } else { Err(parser.error()) }
    }
}

struct Parser<'a> {
    rest: &'a str,
    depth: usize,
    /// How many filters and subscripts enclose the position.
    filters: usize,
    subscripts: usize,
}

fn syntax_error(message: impl Into<String>) -> Error {
    Error::new(SqlState::SYNTAX_ERROR, message)
}

impl<'a> Parser<'a> {
    fn error(&self) -> Error {
        syntax_error(match self.rest.trim_start() {
            "" => "syntax error at end of jsonpath input".to_owned(),
            rest => format!("syntax error at or near \"{rest:.20}\" of jsonpath input"),
        })
    }

    fn symbol(&mut self, symbol: &str) -> bool {
        self.rest.trim_start().strip_prefix(symbol).map(|rest| self.rest = rest).is_some()
    }

    fn expect(&mut self, symbol: &str) -> Result<()> {
        if self.symbol(symbol) { Ok(()) } else { Err(self.error()) }
    }

    /// The unquoted name that follows, which may be empty, and the text after it.
    fn peek_name(&self) -> (&'a str, &'a str) {
        let text = self.rest.trim_start();
        let ends = |next: char| next.is_ascii_whitespace() || "?%$.[]{}()|&!=<>@#,*:-+/\\\"".contains(next);
        text.split_at(text.find(ends).unwrap_or(text.len()))
    }

    fn word(&mut self, word: &str) -> bool {
        let (name, rest) = self.peek_name();
        name.eq_ignore_ascii_case(word).then(|| self.rest = rest).is_some()
    }

    fn string(&mut self) -> Result<String> {
        let text = self.rest.trim_start();
        let mut is_escaped = false;
        let ends = |next: char| {
            let ends = next == '"' && !is_escaped;
            is_escaped = next == '\\' && !is_escaped;
            ends
        };
        let end = text.strip_prefix('"').and_then(|rest| rest.find(ends)).ok_or_else(|| self.error())?;
        let mut result = String::new();
        let mut inside = &text[1..=end];
        while let Some((plain, rest)) = inside.split_once('\\') {
            result.push_str(plain);
            let letter = rest.chars().next().unwrap_or_default();
            let length = match letter {
                // The first half of a surrogate pair.
                'u' if matches!(
                    rest.as_bytes(),
                    [_, b'd' | b'D', b'8' | b'9' | b'a' | b'b' | b'A' | b'B', ..]
                ) =>
                {
                    11
                }
                'u' => 5,
                'x' => 3,
                other => other.len_utf8(),
            };
            let escape;
            (escape, inside) = rest.split_at_checked(length).ok_or_else(|| self.error())?;
            let json = match letter {
                'v' => "u000b".to_owned(),
                'x' => escape.replacen('x', "u00", 1),
                'b' | 'f' | 'n' | 'r' | 't' | 'u' => escape.to_owned(),
                other => {
                    result.push(other);
                    continue;
                }
            };
            let Ok(Json::String(character)) = Json::parse(&format!("\"\\{json}\"")) else {
                return Err(self.error());
            };
            result.push_str(&character);
        }
        self.rest = &text[end + 2..];
        Ok(result + inside)
    }

    fn name(&mut self) -> Result<String> {
        match self.peek_name() {
            ("", _) => self.string(),
            (name, _) if name.starts_with(|first: char| first.is_ascii_digit()) => Err(self.error()),
            (name, rest) => {
                self.rest = rest;
                Ok(name.to_owned())
            }
        }
    }

    fn descend(&mut self) -> Result<()> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(Error::new(SqlState::STATEMENT_TOO_COMPLEX, "the JSON path is nested too deeply"));
        }
        check_time(1)
    }

    fn as_test(&self, node: Node) -> Result<Test> {
        if let Node::Test(test) = node { Ok(*test) } else { Err(self.error()) }
    }

    /// Reads `||` if `is_or`, and otherwise `&&`.
    fn connected(&mut self, is_or: bool) -> Result<Node> {
        let depth = self.depth;
        self.descend()?;
        let mut operands = Vec::new();
        while operands.is_empty() || self.symbol(if is_or { "||" } else { "&&" }) {
            operands.push(if is_or { self.connected(false)? } else { self.predicate()? });
            self.depth = depth + 1;
        }
        self.depth = depth;
        if operands.len() == 1 {
            return Ok(operands.remove(0));
        }
        let tests = operands.into_iter().map(|operand| self.as_test(operand)).collect::<Result<_>>()?;
        Ok(Node::Test(Box::new(Test::Connected(tests, is_or))))
    }

    fn predicate(&mut self) -> Result<Node> {
        let test = |test| Ok(Node::Test(Box::new(test)));
        if self.symbol("!") {
            let operand = self.primary()?;
            return test(Test::Not(Box::new(self.as_test(operand)?)));
        }
        let left = self.arithmetic(&['+', '-'])?;
        if let Some((_, orders)) = COMPARISONS.into_iter().find(|(symbol, _)| self.symbol(symbol)) {
            test(Test::Compare(left, orders, self.arithmetic(&['+', '-'])?))
        } else if self.word("starts") && self.word("with") {
            test(Test::StartsWith(left, self.primary()?))
        } else if self.word("is") && self.word("unknown") {
            test(Test::IsUnknown(Box::new(self.as_test(left)?)))
        } else if self.word("like_regex") {
            let pattern = self.string()?;
            let flags = if self.word("flag") { self.string()? } else { String::new() };
            if flags.contains(|letter| !"ismq".contains(letter)) {
                return Err(syntax_error("the flags of like_regex are i, s, m and q"));
            }
            crate::patterns::matches_with_flags("", &pattern, &flags)?;
            test(Test::LikeRegex(left, pattern, flags))
        } else {
            Ok(left)
        }
    }

    fn arithmetic(&mut self, operators: &[char]) -> Result<Node> {
        let operand = |parser: &mut Self| match operators {
            ['+', ..] => parser.arithmetic(&['*', '/', '%']),
            _ => parser.signed(),
        };
        let mut left = operand(self)?;
        while let Some(operator) = operators.iter().find(|operator| self.symbol(&operator.to_string())) {
            self.descend()?;
            left = Node::Arithmetic(Box::new(left), *operator, Box::new(operand(self)?));
        }
        Ok(left)
    }

    fn signed(&mut self) -> Result<Node> {
        if let Some(sign) = ["+", "-"].into_iter().find(|sign| self.symbol(sign)) {
            self.descend()?;
            return Ok(Node::Sign(Box::new(self.signed()?), sign == "-"));
        }
        let start = self.primary()?;
        let mut steps = Vec::new();
        while let Some(step) = self.step()? {
            self.descend()?;
            steps.push(step);
        }
        Ok(if steps.is_empty() { start } else { Node::Access(Box::new(start), steps) })
    }

    fn parenthesized(&mut self) -> Result<Node> {
        self.expect("(")?;
        let inner = self.connected(true)?;
        self.expect(")").map(|()| inner)
    }

    fn primary(&mut self) -> Result<Node> {
        self.rest = self.rest.trim_start();
        let literals = [("true", Json::Bool(true)), ("false", Json::Bool(false)), ("null", Json::Null)];
        if let Some((_, value)) = literals.into_iter().find(|(word, _)| self.word(word)) {
            return Ok(Node::Literal(value));
        }
        match self.rest.chars().next() {
            Some('(') => self.parenthesized(),
            Some('"') => Ok(Node::Literal(Json::String(self.string()?.into()))),
            Some('0'..='9' | '.') => Ok(Node::Literal(Json::Number(self.number()?))),
            _ if self.symbol("$") => {
                let is_named =
                    self.rest.starts_with(|next: char| next.is_alphabetic() || next == '_' || next == '"');
                if is_named { self.name().map(Node::Variable) } else { Ok(Node::Root) }
            }
            Some('@') if self.filters == 0 => Err(syntax_error("@ is not allowed in root expressions")),
            _ if self.symbol("@") => Ok(Node::Current),
            _ if self.subscripts > 0 && self.word("last") => Ok(Node::Last),
            _ if self.word("exists") => Ok(Node::Test(Box::new(Test::Exists(self.parenthesized()?)))),
            _ => Err(self.error()),
        }
    }

    fn number(&mut self) -> Result<Numeric> {
        let digits = |text: &'a str| text.trim_start_matches(|next: char| next.is_ascii_digit());
        let mut rest = digits(self.rest);
        rest = rest.strip_prefix('.').map_or(rest, digits);
        if let Some(exponent) = rest.strip_prefix(['e', 'E']) {
            rest = digits(exponent.strip_prefix(['+', '-']).unwrap_or(exponent));
        }
        let number = Numeric::parse(&self.rest[..self.rest.len() - rest.len()]).map_err(|_| self.error())?;
        self.rest = rest;
        Ok(number)
    }

    fn step(&mut self) -> Result<Option<Step>> {
        if self.symbol("?") {
            self.filters += 1;
            let condition = self.parenthesized()?;
            self.filters -= 1;
            return Ok(Some(Step::Filter(self.as_test(condition)?)));
        }
        if self.symbol("[") {
            let step = if self.symbol("*") { Step::AllElements } else { self.subscripts()? };
            return self.expect("]").map(|()| Some(step));
        }
        if !self.symbol(".") {
            return Ok(None);
        }
        if self.symbol("**") {
            return self.levels().map(Some);
        }
        if self.symbol("*") {
            return Ok(Some(Step::AllFields));
        }
        let name = self.name()?;
        if !self.symbol("(") {
            return Ok(Some(Step::Field(name)));
        }
        match METHODS.into_iter().find(|method| method.eq_ignore_ascii_case(&name)) {
            Some(method) => self.expect(")").map(|()| Some(Step::Method(method))),
            None => Err(Error::unsupported(format!("the method {name:.50}() of a JSON path"))),
        }
    }

    fn subscripts(&mut self) -> Result<Step> {
        self.descend()?;
        self.subscripts += 1;
        let mut ranges = Vec::new();
        while ranges.is_empty() || self.symbol(",") {
            let first = self.arithmetic(&['+', '-'])?;
            ranges.push((first, self.word("to").then(|| self.arithmetic(&['+', '-'])).transpose()?));
        }
        self.subscripts -= 1;
        Ok(Step::Elements(ranges))
    }

    fn levels(&mut self) -> Result<Step> {
        if !self.symbol("{") {
            return Ok(Step::Descendants(0, usize::MAX));
        }
        let level = |parser: &mut Self| {
            let (name, rest) = parser.peek_name();
            let level = if name == "last" { usize::MAX } else { name.parse().map_err(|_| parser.error())? };
            parser.rest = rest;
            Ok::<_, Error>(level)
        };
        let first = level(self)?;
        let last = if self.word("to") { level(self)? } else { first };
        self.expect("}").map(|()| Step::Descendants(first, last))
    }
}
