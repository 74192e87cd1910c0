//! A recursive descent parser that turns tokens into a syntax tree.

use photondb_datum::{Datum, packed};

use crate::scope_stack::ScopeStack;
use crate::text::literal::{EXPANSION_MAX, Elements, Nodes};
use crate::text::span::{Span, TextError};
use crate::text::statement::{Binding, Definitions};
use crate::text::suggestion::did_you_mean;
use crate::text::token::{Token, Tokens, operator_message};
use crate::text::{TextLimits, TextQuery, call, size};
use crate::tree_size::SizeCheck;
use crate::{Args, Ast, Optargs, TermId, TermType};

/// The first words of SQL statements. No query begins with such a word and a space.
const SQL_VERBS: [&str; 9] =
    ["select", "insert", "update", "delete", "create", "drop", "alter", "show", "describe"];
/// Maximum nesting of a query in text form.
pub(super) const NESTING_DEPTH_MAX: usize = 500;
/// Texts of at most this many bytes keep their small literals as trees.
const SHORT_BYTES_MAX: usize = 64 * 1024;

pub(super) type Result<T> = std::result::Result<T, TextError>;

/// Parses a text with one query.
pub(super) fn parse(text: &str, limits: TextLimits<'_>) -> Result<TextQuery> {
    let mut parser = Parser::new(text, limits, None)?;
    parser.declarations()?;
    let query = parser.query()?;
    if parser.token != Token::End {
        let message = "Only one query can be sent at a time. `photondb query` and the shell run several, one after the other.";
        return Err(TextError::new(message, parser.span));
    }
    Ok(query)
}

/// Parses a text with any number of queries. If it is valid, its variables are added to `definitions`.
pub(super) fn parse_all(text: &str, definitions: &mut Definitions) -> Result<Vec<TextQuery>> {
    let mut parser = Parser::new(text, TextLimits::default(), Some(definitions))?;
    let mut queries = Vec::new();
    while parser.take(&Token::Mark(';'))? {}
    parser.declarations()?;
    while parser.token != Token::End {
        queries.push(parser.query()?);
        (parser.size, parser.copied_bytes) = (SizeCheck::new(None), 0);
        parser.declarations()?;
    }
    *definitions = parser.definitions();
    Ok(queries)
}

/// Returns an error if the text is a statement of SQL.
fn sql(text: &str) -> Option<TextError> {
    let start = text.len() - text.trim_start().len();
    let (verb, _) = text[start..].split_once(char::is_whitespace)?;
    SQL_VERBS.iter().any(|known| known.eq_ignore_ascii_case(verb)).then(|| {
        let message =
            "This looks like SQL, but queries are ReQL: r.table('people').filter({city: 'Oslo'}).limit(10)";
        TextError::new(message, Span { start, end: start + verb.len() })
    })
}

/// A parsed expression. Literals become nodes only if a node is needed, so that a document of
/// literals is a single value.
#[derive(Clone)]
pub(super) enum Part {
    Literal(Datum, Span),
    Node(TermId),
    /// An object that may turn out to contain options.
    Object(Elements, Span),
}

pub(super) struct Parser<'a> {
    pub(super) text: &'a str,
    pub(super) tokens: Tokens<'a>,
    pub(super) token: Token<'a>,
    pub(super) span: Span,
    /// End of the last token that was read.
    pub(super) end: usize,
    pub(super) ast: Ast,
    /// The text range and the nesting depth of each node.
    pub(super) spans: Vec<Span>,
    pub(super) depths: Vec<u16>,
    /// The visible parameters and variables.
    pub(super) names: ScopeStack<&'a str, Binding>,
    /// The variables of earlier texts.
    pub(super) earlier: Option<&'a Definitions>,
    /// Total length of the variables that were used, in bytes.
    pub(super) copied_bytes: usize,
    pub(super) variables: u32,
    /// The first `r.row` that does not belong to a function yet.
    pub(super) row: Option<Span>,
    /// Number of expressions whose end has not been reached.
    nesting: usize,
    pub(super) size: SizeCheck<'a>,
    pub(super) array_size_max: usize,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str, limits: TextLimits<'a>, earlier: Option<&'a Definitions>) -> Result<Self> {
        if let Some(error) = sql(text) {
            return Err(error);
        }
        let mut tokens = Tokens::new(text);
        let (token, span) = tokens.next()?;
        Ok(Self {
            text,
            tokens,
            token,
            span,
            end: 0,
            ast: Ast::new(),
            spans: Vec::new(),
            depths: Vec::new(),
            names: ScopeStack::new(),
            earlier,
            copied_bytes: 0,
            variables: 0,
            row: None,
            nesting: 0,
            size: SizeCheck::new(limits.budget),
            array_size_max: limits.array_size_max,
        })
    }

    /// Parses and checks an expression that is a statement.
    fn query(&mut self) -> Result<TextQuery> {
        let part = self.expression()?;
        self.end_statement("the end of the query")?;
        if let Some(span) = self.row {
            let message = "`r.row` can only be used in an argument of a term that takes a function, such as filter or update. In other functions, use a named parameter.";
            return Err(TextError::new(message, span));
        }
        let root = self.node(part)?;
        self.ast.set_root(root);
        self.depths.clear();
        TextQuery::checked(std::mem::take(&mut self.ast), std::mem::take(&mut self.spans))
    }

    pub(super) fn expression(&mut self) -> Result<Part> {
        if self.nesting == NESTING_DEPTH_MAX {
            return Err(self.too_deep(self.span));
        }
        self.nesting += 1;
        let start = self.span;
        let mut part = self.primary()?;
        loop {
            part = match self.token {
                Token::Mark('.') => {
                    self.advance()?;
                    let (name, span) = self.name("the name of a term")?;
                    self.method(part, name, span)?
                }
                Token::Mark('(') => self.bracket(part, ')')?,
                Token::Mark('[') => self.bracket(part, ']')?,
                Token::Mark(sign @ ('+' | '-')) => {
                    let method = if sign == '+' { "add" } else { "sub" };
                    let message = format!("Operators are methods in ReQL: write .{method}(..).");
                    return Err(TextError::new(message, self.span));
                }
                Token::Mark('=') => return Err(TextError::new(operator_message("=", "eq"), self.span)),
                Token::Arrow => {
                    let message =
                        "The parameters of a function must be names: write row => .. or (a, b) => ..";
                    return Err(TextError::new(message, start.to(self.span)));
                }
                _ => break,
            };
        }
        self.nesting -= 1;
        Ok(part)
    }

    fn primary(&mut self) -> Result<Part> {
        let span = self.span;
        match self.token {
            Token::Number(number) => {
                self.advance()?;
                Ok(Part::Literal(Datum::Number(number), span))
            }
            Token::String(ref mut text) => {
                let text = Datum::string(std::mem::take(text));
                self.advance()?;
                Ok(Part::Literal(text, span))
            }
            Token::Mark('-' | '+') => self.signed(),
            Token::Mark('[') => self.array(),
            Token::Mark('{') => self.object(),
            Token::Mark('(') => match self.arrow_parameters()? {
                Some(names) => self.arrow(&names),
                None => {
                    self.advance()?;
                    let part = self.expression()?;
                    self.expect(')')?;
                    // An object in parentheses is a value and never contains options.
                    self.fold_literals(part)
                }
            },
            Token::Name(name) => self.named(name),
            _ => Err(self.unexpected("a term or a value")),
        }
    }

    /// Parses a number after its sign.
    fn signed(&mut self) -> Result<Part> {
        let (sign, start) = (self.token.clone(), self.span);
        self.advance()?;
        let Token::Number(number) = self.token else {
            let message = "A sign can only be used before a number. For other values, write .mul(-1).";
            return Err(TextError::new(message, start));
        };
        let span = start.to(self.span);
        self.advance()?;
        let number = if sign == Token::Mark('-') { 0.0 - number } else { number };
        Ok(Part::Literal(Datum::Number(number), span))
    }

    fn named(&mut self, name: &'a str) -> Result<Part> {
        let span = self.span;
        self.advance()?;
        if self.token == Token::Arrow {
            return self.arrow_body(&[name], span);
        }
        if let Some(part) = self.bound(name, span)? {
            let is_called = self.token == Token::Mark('(') && self.is_function(&part);
            return if is_called { self.apply(part) } else { Ok(part) };
        }
        match name {
            "r" => self.root(span),
            "true" => Ok(Part::Literal(Datum::Bool(true), span)),
            "false" => Ok(Part::Literal(Datum::Bool(false), span)),
            "null" => Ok(Part::Literal(Datum::Null, span)),
            "function" => self.function(span),
            "new" => self.new_date(span),
            "Date" => self.date_function(span),
            _ => Err(self.unknown_name(name, span)),
        }
    }

    fn unknown_name(&self, name: &str, span: Span) -> TextError {
        let message = match name {
            "undefined" | "NaN" | "Infinity" => format!("ReQL has no `{name}`; use null."),
            "Buffer" => "Create binary data with r.binary('text').".to_owned(),
            "var" | "let" | "const" => format!("`{name}` can only be used before a query or a `return`."),
            "return" => "`return` can only be used in the braces of a function.".to_owned(),
            "if" | "switch" | "for" | "while" => {
                format!("`{name}` cannot be used in a query. Use r.branch(..), map or forEach.")
            }
            "await" | "async" => format!("Omit `{name}`: the query runs when it is sent."),
            _ if self.token == Token::Mark('(') && call::term_of(name, span).is_ok() => {
                format!("Terms start with r or a value: write r.{name}(..).")
            }
            _ if self.token == Token::Mark('.') && self.names.len() == 0 => {
                format!("`{name}` is unknown. Queries start with r, as in r.table('people').")
            }
            _ => {
                let names = self.names.iter().map(|(known, _)| known);
                let near = did_you_mean(name, names);
                format!("`{name}` is unknown.{near} Strings need quotes.")
            }
        };
        TextError::new(message, span)
    }

    /// Parses the text after `r`.
    fn root(&mut self, span: Span) -> Result<Part> {
        if self.take(&Token::Mark('('))? {
            return self.value_of_expr();
        }
        if !self.take(&Token::Mark('.'))? {
            let message = "`r` must be followed by a term, as in r.table('..').";
            return Err(TextError::new(message, span));
        }
        let (name, span) = self.name("the name of a term")?;
        if name == "expr" {
            self.expect('(')?;
            return self.value_of_expr();
        }
        let term = call::term_of(name, span)?;
        match self.token {
            _ if call::is_property(term) => self.property(term, span),
            Token::Mark('(') => self.call(term, None, span),
            _ => Err(TextError::new(format!("Parentheses are missing: {name}(..)."), span)),
        }
    }

    fn property(&mut self, term: TermType, span: Span) -> Result<Part> {
        if term == TermType::ImplicitVar {
            self.row.get_or_insert(span);
        }
        self.term(term, Args::new(), Optargs::new(), span)
    }

    /// Parses the argument of `r.expr`, after the opening parenthesis.
    fn value_of_expr(&mut self) -> Result<Part> {
        let part = self.expression()?;
        // The driver takes the maximum depth of the value as a second argument.
        if self.take(&Token::Mark(','))? && matches!(self.token, Token::Number(_)) {
            self.advance()?;
        }
        self.expect(')')?;
        self.fold_literals(part)
    }

    /// Parses a method call. The receiver is its first argument.
    fn method(&mut self, receiver: Part, name: &str, span: Span) -> Result<Part> {
        if self.token != Token::Mark('(') {
            let message = match call::term_of(name, span) {
                Ok(_) => format!("Parentheses are missing: .{name}(..). The field is ('{name}')."),
                Err(_) => format!("Read a field with ('{name}') instead of .{name}."),
            };
            return Err(TextError::new(message, span));
        }
        let term = call::term_of(name, span)?;
        self.call(term, Some(receiver), span)
    }

    /// Parses `value(field)` or `value[field]`.
    fn bracket(&mut self, receiver: Part, close: char) -> Result<Part> {
        let start = self.span;
        self.advance()?;
        let key = self.expression()?;
        self.expect(close)?;
        let span = Span { start: start.start, end: self.end };
        let args = Args::from_slice(&[self.node(receiver)?, self.node(key)?]);
        self.term(TermType::Bracket, args, Optargs::new(), span)
    }

    fn is_function(&self, part: &Part) -> bool {
        matches!(part, Part::Node(id) if self.ast.term_type(*id) == TermType::Func)
    }

    /// Parses the call of a variable that holds a function, from the opening parenthesis to the closing one.
    fn apply(&mut self, function: Part) -> Result<Part> {
        let start = self.span;
        let mut args = Args::from_slice(&[self.node(function)?]);
        self.advance()?;
        while self.token != Token::Mark(')') {
            let part = self.expression()?;
            args.push(self.node(part)?);
            self.separator(')')?;
        }
        self.advance()?;
        self.term(TermType::Funcall, args, Optargs::new(), self.since(start))
    }

    /// Parses the arguments of a term, from the opening parenthesis to the closing one.
    fn call(&mut self, term: TermType, receiver: Option<Part>, name: Span) -> Result<Part> {
        let mut args = Args::new();
        let mut optargs = Optargs::new();
        if let Some(receiver) = receiver {
            args.push(self.node(receiver)?);
        }
        self.advance()?;
        while self.token != Token::Mark(')') {
            let outer = self.row.take();
            let part = self.expression()?;
            self.separator(')')?;
            let is_last = self.token == Token::Mark(')');
            match part {
                Part::Object(fields, span) if is_last && call::has_options(term, args.len() + 1) => {
                    optargs = self.options(term, fields, span)?;
                }
                part => {
                    let id = self.node(part)?;
                    let is_function = self.row.take_if(|_| call::wraps_row(term)).is_some();
                    args.push(if is_function { self.function_of_row(id)? } else { id });
                }
            }
            self.row = outer.or(self.row);
        }
        self.advance()?;
        if term == TermType::Funcall && !args.is_empty() {
            // The function is the last argument in the text, and the first one in the tree.
            args.rotate_right(1);
        }
        self.term(term, args, optargs, self.since(name))
    }

    /// Converts the object at the end of a call to options.
    fn options(&mut self, term: TermType, fields: Elements, span: Span) -> Result<Optargs> {
        let Nodes { mut fields, names, .. } = self.unfold(fields, span)?;
        for (position, span) in names.into_iter().enumerate() {
            let name = &fields[position].0;
            let option = call::option_of(term, name, span)?;
            if fields[..position].iter().any(|(known, _)| *known == option) {
                return Err(TextError::new(format!("The option `{name}` is duplicated."), span));
            }
            fields[position].0 = option;
        }
        Ok(fields)
    }

    pub(super) fn node(&mut self, part: Part) -> Result<TermId> {
        match self.fold_literals(part)? {
            Part::Literal(datum, span) => self.constant(datum, span),
            Part::Node(id) => Ok(id),
            Part::Object(_, span) => Err(TextError::new("An object was left unread.", span)),
        }
    }

    pub(super) fn constant(&mut self, mut datum: Datum, span: Span) -> Result<TermId> {
        // A long query can have many small literals between its terms.
        if self.text.len() > SHORT_BYTES_MAX
            && datum.storage().is_none()
            && datum.memory_bytes() > EXPANSION_MAX * (span.end - span.start)
        {
            datum = packed::decode(packed::encode(&datum)).unwrap_or(datum);
        }
        let id = self.ast.add_constant(datum);
        self.added(1, span).map(|()| id)
    }

    /// Records the depth and the position of a new node, and checks the size of the tree.
    fn added(&mut self, depth: u16, span: Span) -> Result<()> {
        self.spans.push(span);
        self.depths.push(depth);
        // A text with several queries is not measured, because the limit applies to each of them.
        let measure = || if self.earlier.is_some() { 0 } else { size::measure(self.text) };
        self.size.check(&mut self.ast, measure).map_err(|error| TextError::of_query(error, span))
    }

    pub(super) fn term(&mut self, term: TermType, args: Args, optargs: Optargs, span: Span) -> Result<Part> {
        self.term_node(term, args, optargs, span).map(Part::Node)
    }

    /// Adds a term. Checks the depth here, too, because a long chain nests without any brackets.
    pub(super) fn term_node(
        &mut self,
        term: TermType,
        args: Args,
        optargs: Optargs,
        span: Span,
    ) -> Result<TermId> {
        let children = args.iter().chain(optargs.iter().map(|(_, value)| value));
        let depth = 1 + children.map(|child| self.depths[child.index()]).max().unwrap_or(0);
        if usize::from(depth) > NESTING_DEPTH_MAX {
            return Err(self.too_deep(span));
        }
        let id = self.ast.add_term(term, args, optargs);
        self.added(depth, span).map(|()| id)
    }

    pub(super) fn too_deep(&self, span: Span) -> TextError {
        TextError::new(format!("The query is nested more than {NESTING_DEPTH_MAX} deep."), span)
    }

    pub(super) fn advance(&mut self) -> Result<()> {
        self.end = self.span.end;
        (self.token, self.span) = self.tokens.next()?;
        Ok(())
    }

    pub(super) fn take(&mut self, token: &Token<'_>) -> Result<bool> {
        let found = self.token == *token;
        if found {
            self.advance()?;
        }
        Ok(found)
    }

    /// Reads the comma after an element, unless the list ends with `close`.
    pub(super) fn separator(&mut self, close: char) -> Result<()> {
        if self.take(&Token::Mark(','))? || self.token == Token::Mark(close) {
            return Ok(());
        }
        Err(self.unexpected(&format!("`,` or `{close}`")))
    }

    /// The range from the start of a token to the end of the last one that was read.
    pub(super) const fn since(&self, start: Span) -> Span {
        Span { start: start.start, end: self.end }
    }

    pub(super) fn expect(&mut self, mark: char) -> Result<()> {
        if self.take(&Token::Mark(mark))? { Ok(()) } else { Err(self.unexpected(&format!("`{mark}`"))) }
    }

    pub(super) fn name(&mut self, wanted: &str) -> Result<(&'a str, Span)> {
        let Token::Name(name) = self.token else { return Err(self.unexpected(wanted)) };
        let span = self.span;
        self.advance()?;
        Ok((name, span))
    }

    pub(super) fn unexpected(&self, wanted: &str) -> TextError {
        TextError::new(format!("Expected {wanted} but found {}.", self.token.describe()), self.span)
    }
}
