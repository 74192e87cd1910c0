//! The part of PL/pgSQL that `DO` and temporary functions can use.

use std::ops::Range;

use photondb_sql_value::SqlState;

pub use crate::parser::procedural::{Call, find_call};

/// `DECLARE … BEGIN … EXCEPTION … END`
#[derive(Debug, Default)]
pub struct Block {
    /// Its variables.
    pub variables: Vec<Variable>,
    /// Its statements.
    pub body: Vec<Instruction>,
    /// The errors that each handler catches, and its statements. No errors means `OTHERS`.
    pub handlers: Vec<(Vec<SqlState>, Vec<Instruction>)>,
}

/// A variable or a parameter.
#[derive(Debug)]
pub struct Variable {
    /// Its name.
    pub name: String,
    /// What it holds.
    pub shape: Shape,
    /// Its first value.
    pub default: Option<Query>,
}

/// What a variable holds.
#[derive(Debug)]
pub enum Shape {
    /// Any row.
    Record,
    /// A value with the type of this query's column.
    Value(String),
    /// A row with the columns of this query.
    Row(String),
    /// One of these two, for a name that may be a type or a table.
    Named(String, String),
}

/// A function of one session.
#[derive(Debug)]
pub struct Function {
    /// Its name, without the schema.
    pub name: String,
    /// Its parameters, with whether the caller gives each, and whether it is returned.
    pub parameters: Vec<(Variable, bool, bool)>,
    /// What `RETURN` gives, if no parameter is returned.
    pub result: Option<Shape>,
    /// Its body.
    pub body: Block,
    /// The size of its text.
    pub text_bytes: usize,
}

/// A statement of SQL. An expression is a `SELECT` of it.
#[derive(Debug)]
pub struct Query {
    /// Its text.
    pub text: String,
    /// The names in it that may be variables, with their places, in their order.
    pub names: Vec<(Range<usize>, Vec<String>)>,
    /// Whether such a name could also be a column.
    pub reads_tables: bool,
    /// Whether it is a query or a write.
    pub is_data: bool,
}

/// A statement that is given, or computed.
#[derive(Debug)]
pub enum Source {
    /// Plain SQL.
    Static(Query),
    /// `EXECUTE text USING arguments`
    Dynamic(Query, Vec<Query>),
}

/// A variable, and perhaps one of its fields.
pub type Target = Vec<String>;

/// A statement of PL/pgSQL.
#[derive(Debug)]
pub enum Instruction {
    /// A nested block.
    Block(Block),
    /// `target := value`
    Assign(Target, Query),
    /// A statement of SQL.
    Run {
        /// The statement.
        source: Source,
        /// Where its first row goes.
        into: Vec<Target>,
        /// Whether it must return exactly one row.
        is_strict: bool,
        /// Whether it is `PERFORM`.
        discards: bool,
    },
    /// Conditions with their statements, and those of `ELSE`.
    If(Vec<(Query, Vec<Instruction>)>, Vec<Instruction>),
    /// `LOOP`, with the condition of `WHILE`.
    Loop(Option<Query>, Vec<Instruction>),
    /// `FOR targets IN … LOOP`, and whether it declares its only target.
    For(Vec<Target>, Source, Vec<Instruction>, bool),
    /// `EXIT`, with the condition of `WHEN`.
    Exit(Option<Query>),
    /// `CONTINUE`, with the condition of `WHEN`.
    Continue(Option<Query>),
    /// `RETURN`
    Return(Option<Query>),
    /// `RAISE`
    Raise(Box<Raise>),
    /// `GET DIAGNOSTICS`, with the names of the items in lower case.
    Diagnostics(Vec<(Target, &'static str)>),
}

/// A notice or an error. Without any part, it raises the error of its handler again.
#[derive(Debug, Default)]
pub struct Raise {
    /// Its level in lower case.
    pub level: Option<&'static str>,
    /// The condition.
    pub state: Option<SqlState>,
    /// The pieces of the message, which has an argument between each two.
    pub pieces: Vec<String>,
    /// The arguments.
    pub arguments: Vec<Query>,
    /// The options of `USING`, with their names in lower case.
    pub options: Vec<(&'static str, Query)>,
}
