//! `tsquery`: lexemes that are combined by operators.

use std::fmt;

use super::scanner::{Scanner, write_quoted};
use super::{DISTANCE_MAX, Error, Weight, check_lexeme};

/// Maximum number of operands and operators of a query.
const NODES_MAX: usize = 32_768;
/// The characters with which operators begin, and parentheses.
pub(super) const SYMBOLS: [char; 6] = ['!', '&', '|', '(', ')', '<'];
/// How tightly `!` binds.
const NOT_PRECEDENCE: u8 = 4;

/// A lexeme to search for.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Operand {
    /// Its spelling.
    pub text: String,
    /// Whether it stands for all lexemes that begin so.
    pub is_prefix: bool,
    /// A bit for each [`Weight`] that its occurrences may have. Without any, they may have all.
    pub weights: u8,
}

impl Operand {
    /// Whether a lexeme is spelled as it demands.
    pub fn fits(&self, lexeme: &str) -> bool {
        if self.is_prefix { lexeme.starts_with(&self.text) } else { lexeme == self.text }
    }

    /// Whether its occurrences may have a weight.
    pub fn allows(&self, weight: Weight) -> bool {
        self.weights == 0 || self.weights & 1 << weight as u8 != 0
    }
}

/// What combines two queries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operator {
    /// `|`
    Or,
    /// `&`
    And,
    /// `<->` or `<N>`, with the distance.
    FollowedBy(u16),
}

impl Operator {
    /// The operator for a phrase, unless the distance is out of range.
    pub fn followed_by(distance: i64) -> Result<Self, Error> {
        let distance = u16::try_from(distance).ok().filter(|distance| *distance <= DISTANCE_MAX);
        distance.map(Self::FollowedBy).ok_or(Error::Distance)
    }

    fn precedence(self) -> u8 {
        match self {
            Self::Or => 1,
            Self::And => 2,
            Self::FollowedBy(_) => 3,
        }
    }
}

/// A part of a query. Operators follow what they apply to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Node {
    /// A lexeme.
    Operand(Operand),
    /// `!`
    Not,
    /// An operator with two operands.
    Binary(Operator),
}

impl Node {
    fn precedence(&self) -> u8 {
        match self {
            Self::Operand(_) => u8::MAX,
            Self::Not => NOT_PRECEDENCE,
            Self::Binary(operator) => operator.precedence(),
        }
    }
}

/// One expression in postfix order, or nothing. An empty query matches no text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TsQuery(Vec<Node>);

impl TsQuery {
    /// Checks that some nodes are a query.
    pub fn new(nodes: Vec<Node>) -> Result<Self, Error> {
        let mut depth = 0;
        for node in &nodes {
            depth = match node {
                Node::Operand(operand) => check_lexeme(&operand.text).map(|()| depth + 1)?,
                Node::Not if depth >= 1 => depth,
                Node::Binary(_) if depth >= 2 => depth - 1,
                _ => return Err(Error::Syntax),
            };
        }
        check_size(nodes.len())?;
        if depth > 1 { Err(Error::Syntax) } else { Ok(Self(nodes)) }
    }

    /// Reads a text such as `fat & !(rat | cat:*)`.
    pub fn parse(text: &str) -> Result<Self, Error> {
        Self::parse_with(text, |operand| Self::new(vec![Node::Operand(operand)]))
    }

    /// The same, with a query in the place of each operand.
    pub(super) fn parse_with(
        text: &str,
        expand: impl Fn(Operand) -> Result<Self, Error>,
    ) -> Result<Self, Error> {
        let mut scanner = Scanner { rest: text };
        if scanner.peek_visible().is_none() {
            return Ok(Self::default());
        }

        let mut builder = Builder::default();
        loop {
            scanner.peek_visible();
            if scanner.eat('!') {
                builder.negate()?;
                continue;
            }
            if scanner.eat('(') {
                builder.open()?;
                continue;
            }
            builder.operand(expand(read_operand(&mut scanner)?)?)?;

            while scanner.peek_visible() == Some(')') {
                scanner.eat(')');
                builder.close()?;
            }
            if scanner.rest.is_empty() {
                return builder.finish();
            }
            builder.operator(read_operator(&mut scanner)?)?;
        }
    }

    /// Its parts.
    pub fn nodes(&self) -> &[Node] {
        &self.0
    }

    /// Its lexemes, from left to right.
    pub fn operands(&self) -> impl Iterator<Item = &Operand> {
        self.0.iter().filter_map(|node| if let Node::Operand(operand) = node { Some(operand) } else { None })
    }

    /// Combines two queries. If one is empty, the result is the other.
    pub fn join(mut self, operator: Operator, mut other: Self) -> Result<Self, Error> {
        let has_both = !self.0.is_empty() && !other.0.is_empty();
        self.0.append(&mut other.0);
        self.0.extend(has_both.then_some(Node::Binary(operator)));
        check_size(self.0.len()).map(|()| self)
    }

    /// Negates it, unless it is empty.
    pub fn negated(mut self) -> Result<Self, Error> {
        if !self.0.is_empty() {
            self.0.push(Node::Not);
        }
        check_size(self.0.len()).map(|()| self)
    }

    /// For each node, the index at which the expression begins that ends with it.
    pub fn starts(&self) -> Vec<usize> {
        let mut starts: Vec<usize> = Vec::with_capacity(self.0.len());
        for (index, node) in self.0.iter().enumerate() {
            starts.push(match node {
                Node::Operand(_) => index,
                Node::Not => starts[index - 1],
                Node::Binary(_) => starts[starts[index - 1] - 1],
            });
        }
        starts
    }

    /// What all its matches contain: the query without its negations. Empty if they need not contain anything.
    pub fn without_negations(&self) -> Self {
        let mut stack: Vec<Vec<Node>> = Vec::new();
        for node in &self.0 {
            let required = match node {
                Node::Operand(_) => vec![node.clone()],
                Node::Not => {
                    stack.pop();
                    Vec::new()
                }
                Node::Binary(operator) => {
                    let right = stack.pop().unwrap_or_default();
                    let mut left = stack.pop().unwrap_or_default();
                    match (operator, left.is_empty() || right.is_empty()) {
                        (Operator::Or, true) => left.clear(),
                        (_, true) => left.extend(right),
                        (_, false) => left.extend(right.into_iter().chain([node.clone()])),
                    }
                    left
                }
            };
            stack.push(required);
        }
        Self(stack.pop().unwrap_or_default())
    }
}

fn check_size(nodes: usize) -> Result<(), Error> {
    if nodes <= NODES_MAX {
        return Ok(());
    }
    Err(Error::TooLarge(format!("tsquery is too large (max {NODES_MAX} operands and operators)")))
}

fn read_operand(scanner: &mut Scanner<'_>) -> Result<Operand, Error> {
    if scanner.rest.starts_with(':') {
        return Err(Error::Syntax);
    }

    let mut operand = Operand { text: scanner.word(&SYMBOLS)?.into_owned(), ..Operand::default() };
    if scanner.eat(':') {
        loop {
            if scanner.eat('*') {
                operand.is_prefix = true;
            } else if let Some(weight) = scanner.take(Weight::from_letter) {
                operand.weights |= 1 << weight as u8;
            } else {
                break;
            }
        }
    }
    Ok(operand)
}

fn read_operator(scanner: &mut Scanner<'_>) -> Result<Operator, Error> {
    match scanner.take(Some) {
        Some('&') => Ok(Operator::And),
        Some('|') => Ok(Operator::Or),
        Some('<') => {
            let distance = if scanner.eat('-') { 1 } else { scanner.number().ok_or(Error::Syntax)? };
            let operator = Operator::followed_by(distance.into())?;
            if scanner.eat('>') { Ok(operator) } else { Err(Error::Syntax) }
        }
        _ => Err(Error::Syntax),
    }
}

/// Makes a query of parts that arrive in the order in which they are written. An empty operand is a stop word.
#[derive(Default)]
pub(super) struct Builder {
    operands: Vec<Spaced>,
    waiting: Vec<Waiting>,
    /// The number of nodes and parentheses so far.
    size: usize,
}

/// What waits for the end of its last operand.
#[derive(Clone, Copy, PartialEq)]
enum Waiting {
    Parenthesis,
    Not,
    Binary(Operator),
}

/// A query that has lost stop words at its ends. A phrase around it must leave room for them.
#[derive(Default)]
struct Spaced {
    query: TsQuery,
    before: u32,
    after: u32,
}

impl Builder {
    pub fn operand(&mut self, query: TsQuery) -> Result<(), Error> {
        self.size += query.0.len();
        self.operands.push(Spaced { query, before: 0, after: 0 });
        check_size(self.size)
    }

    pub fn negate(&mut self) -> Result<(), Error> {
        self.wait(Waiting::Not)
    }

    pub fn operator(&mut self, operator: Operator) -> Result<(), Error> {
        self.apply_waiting(operator.precedence())?;
        self.wait(Waiting::Binary(operator))
    }

    fn open(&mut self) -> Result<(), Error> {
        self.waiting.push(Waiting::Parenthesis);
        check_size(self.waiting.len())
    }

    fn close(&mut self) -> Result<(), Error> {
        self.apply_waiting(0)?;
        self.waiting.pop().map(drop).ok_or(Error::Syntax)
    }

    pub fn finish(mut self) -> Result<TsQuery, Error> {
        self.apply_waiting(0)?;
        if self.waiting.is_empty() {
            Ok(self.operands.pop().unwrap_or_default().query)
        } else {
            Err(Error::Syntax)
        }
    }

    fn wait(&mut self, waiting: Waiting) -> Result<(), Error> {
        self.size += 1;
        self.waiting.push(waiting);
        check_size(self.size)
    }

    /// Applies the operators since the last open parenthesis that bind at least so tightly.
    fn apply_waiting(&mut self, precedence: u8) -> Result<(), Error> {
        let is_due = |waiting: &mut Waiting| match waiting {
            Waiting::Parenthesis => false,
            Waiting::Not => true,
            Waiting::Binary(operator) => operator.precedence() >= precedence,
        };
        while let Some(waiting) = self.waiting.pop_if(is_due) {
            let last = self.operands.pop().unwrap_or_default();
            let result = match waiting {
                Waiting::Binary(operator) => self.operands.pop().unwrap_or_default().join(operator, last)?,
                _ => Spaced { query: last.query.negated()?, ..last },
            };
            self.operands.push(result);
        }
        Ok(())
    }
}

impl Spaced {
    fn join(self, operator: Operator, right: Self) -> Result<Self, Error> {
        let emptiness = (self.query.0.is_empty(), right.query.0.is_empty());
        let Operator::FollowedBy(distance) = operator else {
            let (before, after) = match emptiness {
                (true, true) => (self.before.max(right.before), self.after.max(right.after)),
                (true, false) => (right.before, right.after),
                (false, true) => (self.before, self.after),
                (false, false) => (0, 0),
            };
            return Ok(Self { query: self.query.join(operator, right.query)?, before, after });
        };

        let gap = self.after + u32::from(distance) + right.before;
        let (before, after) = match emptiness {
            (true, true) => (gap, gap),
            (true, false) => (gap, right.after),
            (false, true) => (self.before, gap),
            (false, false) => (self.before, right.after),
        };
        let query = self.query.join(Operator::followed_by(gap.into())?, right.query)?;
        Ok(Self { query, before, after })
    }
}

impl fmt::Display for Operand {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_quoted(&self.text, out)?;
        if !self.is_prefix && self.weights == 0 {
            return Ok(());
        }

        out.write_str(if self.is_prefix { ":*" } else { ":" })?;
        let mut named =
            Weight::ALL.into_iter().rev().filter(|weight| self.weights != 0 && self.allows(*weight));
        named.try_for_each(|weight| write!(out, "{}", weight.letter()))
    }
}

impl fmt::Display for TsQuery {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        enum Step {
            /// The expression that ends at an index. It needs parentheses unless it has this precedence.
            Expression(usize, u8),
            Operator(Operator),
            Close,
        }

        let starts = self.starts();
        let mut steps = Vec::from_iter(self.0.len().checked_sub(1).map(|root| Step::Expression(root, 0)));
        while let Some(step) = steps.pop() {
            match step {
                Step::Close => out.write_str(" )")?,
                Step::Operator(Operator::Or) => out.write_str(" | ")?,
                Step::Operator(Operator::And) => out.write_str(" & ")?,
                Step::Operator(Operator::FollowedBy(1)) => out.write_str(" <-> ")?,
                Step::Operator(Operator::FollowedBy(distance)) => write!(out, " <{distance}> ")?,
                Step::Expression(index, needed) if self.0[index].precedence() < needed => {
                    out.write_str("( ")?;
                    steps.extend([Step::Close, Step::Expression(index, 0)]);
                }
                Step::Expression(index, _) => match &self.0[index] {
                    Node::Operand(operand) => write!(out, "{operand}")?,
                    Node::Not => {
                        out.write_str("!")?;
                        steps.push(Step::Expression(index - 1, NOT_PRECEDENCE));
                    }
                    Node::Binary(operator) => {
                        // Phrases are not associative.
                        let of_right =
                            operator.precedence() + u8::from(matches!(operator, Operator::FollowedBy(_)));
                        steps.extend([
                            Step::Expression(index - 1, of_right),
                            Step::Operator(*operator),
                            Step::Expression(starts[index - 1] - 1, operator.precedence()),
                        ]);
                    }
                },
            }
        }
        Ok(())
    }
}
