//! Translates an example from the notation of the JavaScript driver to that of the Python driver.

use photondb_reql::TermInfo;

use crate::names::{self, python_name, snake_case};

/// Translates method chains, literals, and arrow functions whose body is an expression.
pub(crate) fn translate(query: &str) -> Result<String, String> {
    let mut reader = Reader { rest: query };
    let expression = reader.expression()?;
    if reader.rest.is_empty() { Ok(expression.text()) } else { Err(reader.unexpected()) }
}

/// A translated expression. An object keeps its fields, since they may become keyword arguments.
enum Expression {
    Object(Vec<(String, String)>),
    Other(String),
}

impl Expression {
    fn text(&self) -> String {
        match self {
            Self::Object(fields) => {
                let fields: Vec<String> =
                    fields.iter().map(|(name, value)| format!("'{name}': {value}")).collect();
                format!("{{{}}}", fields.join(", "))
            }
            Self::Other(text) => text.clone(),
        }
    }
}

fn joined(expressions: &[Expression]) -> String {
    expressions.iter().map(Expression::text).collect::<Vec<_>>().join(", ")
}

struct Reader<'a> {
    rest: &'a str,
}

impl<'a> Reader<'a> {
    fn unexpected(&self) -> String {
        format!("cannot be translated to Python at `{}`", self.rest)
    }

    /// Skips a token if it comes next.
    fn skip(&mut self, token: &str) -> bool {
        let Some(rest) = self.rest.trim_start().strip_prefix(token) else { return false };
        self.rest = rest;
        true
    }

    fn expect(&mut self, token: &str) -> Result<(), String> {
        if self.skip(token) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn take_while(&mut self, fits: impl Fn(char) -> bool) -> Result<&'a str, String> {
        let text = self.rest.trim_start();
        let (taken, rest) = text.split_at(text.find(|character| !fits(character)).unwrap_or(text.len()));
        self.rest = rest;
        if taken.is_empty() { Err(self.unexpected()) } else { Ok(taken) }
    }

    fn word(&mut self) -> Result<&'a str, String> {
        self.take_while(is_word)
    }

    /// Reads items with commas between them, and the token that follows the last one.
    fn list<T>(&mut self, end: &str, item: fn(&mut Self) -> Result<T, String>) -> Result<Vec<T>, String> {
        let mut items = Vec::new();
        while !self.skip(end) {
            if !items.is_empty() {
                self.expect(",")?;
            }
            items.push(item(self)?);
        }
        Ok(items)
    }

    fn expression(&mut self) -> Result<Expression, String> {
        if let Some(parameters) = self.parameters() {
            return Ok(Expression::Other(format!("lambda {parameters}: {}", self.expression()?.text())));
        }
        let mut expression = self.primary()?;
        loop {
            let receiver = expression.text();
            expression = Expression::Other(if self.skip(".") {
                self.method(&receiver)?
            } else if self.skip("(") {
                format!("{receiver}[{}]", joined(&self.list(")", Self::expression)?))
            } else {
                return Ok(expression);
            });
        }
    }

    /// Reads the parameters and the arrow of a function, if one comes next.
    fn parameters(&mut self) -> Option<&'a str> {
        let (head, body) = self.rest.trim_start().split_once(" => ")?;
        let parameters = match head.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')) {
            Some(list) if list.split(", ").all(|name| name.chars().all(is_word)) => list,
            None if head.chars().all(is_word) => head,
            _ => return None,
        };
        self.rest = body;
        Some(parameters)
    }

    fn primary(&mut self) -> Result<Expression, String> {
        if self.skip("{") {
            return Ok(Expression::Object(self.list("}", Self::field)?));
        }
        if self.skip("(") {
            let inner = self.expression()?;
            self.expect(")")?;
            return Ok(inner);
        }
        let starts_number = |character: char| character.is_ascii_digit() || character == '-';
        let text = if self.skip("[") {
            format!("[{}]", joined(&self.list("]", Self::expression)?))
        } else if self.skip("'") {
            format!("'{}'", self.string()?)
        } else if self.rest.trim_start().starts_with(starts_number) {
            self.take_while(|character| starts_number(character) || matches!(character, '.' | 'e'))?
                .to_owned()
        } else {
            match self.word()? {
                "true" => "True".to_owned(),
                "false" => "False".to_owned(),
                "null" => "None".to_owned(),
                name => name.to_owned(),
            }
        };
        Ok(Expression::Other(text))
    }

    /// Reads the rest of a string, which must not contain a single quote.
    fn string(&mut self) -> Result<&'a str, String> {
        let (text, rest) = self.rest.split_once('\'').ok_or_else(|| self.unexpected())?;
        self.rest = rest;
        Ok(text)
    }

    fn field(&mut self) -> Result<(String, String), String> {
        let name = if self.skip("'") { self.string()? } else { self.word()? };
        self.expect(":")?;
        Ok((name.to_owned(), self.expression()?.text()))
    }

    /// Reads what follows a dot.
    fn method(&mut self, receiver: &str) -> Result<String, String> {
        let name = self.word()?;
        let info = names::term(name);
        let method = info.map_or_else(|| name.to_owned(), python_name);
        if !self.rest.starts_with('(') || info.is_some_and(is_value) {
            return Ok(format!("{receiver}.{method}"));
        }
        self.expect("(")?;
        let mut arguments = self.list(")", Self::expression)?;

        let count = arguments.len() + usize::from(receiver != "r");
        let has_options =
            |info: &TermInfo| names::public(info.optargs).count() > 0 && count > info.arity.min();
        if name == "run" || info.is_some_and(has_options) {
            match arguments.pop() {
                Some(Expression::Object(options)) => arguments.extend(options.iter().map(keyword_argument)),
                other => arguments.extend(other),
            }
        }
        Ok(format!("{receiver}.{method}({})", joined(&arguments)))
    }
}

fn keyword_argument((name, value): &(String, String)) -> Expression {
    Expression::Other(format!("{}={value}", snake_case(name)))
}

/// Whether parentheses after a term select a field, as in `r.row('year')`.
fn is_value(info: &TermInfo) -> bool {
    !info.signature.contains('(')
}

fn is_word(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}
