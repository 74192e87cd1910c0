//! The bodies of `DO` and of functions. One in the language SQL takes the same form as one in PL/pgSQL.

use std::ops::Range;
use std::sync::Arc;

use photondb_sql_value::{Error, SqlState};

pub use crate::parser::procedural::{
    Call, called_names, find_call, parse_body, parse_condition, parse_dynamic,
};

/// The function that stands for a row variable in the text of a query.
pub const ROW_FUNCTION: &str = "row of variable";
/// The function that stands for the name of a variable. It takes the number of a [`NameConflict`], the name and the value.
pub const VARIABLE_FUNCTION: &str = "$v";
/// The function that stands for a transition table. It takes the name of that, and for each column its name, a null of its
/// type, and a parameter with its values.
pub const TABLE_FUNCTION: &str = "transition table";

/// What a name means that is both a variable and a column.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NameConflict {
    /// It is an error.
    #[default]
    Error,
    /// The variable.
    UseVariable,
    /// The column.
    UseColumn,
}

impl NameConflict {
    /// All of them, in the order of their numbers.
    pub const ALL: [Self; 3] = [Self::Error, Self::UseVariable, Self::UseColumn];

    /// The error for such a name.
    pub fn error(name: &str) -> Error {
        Error::new(SqlState::AMBIGUOUS_COLUMN, format!("column reference \"{name}\" is ambiguous"))
            .with_detail("It could refer to either a PL/pgSQL variable or a table column.")
    }
}

/// A place in a body, as the context of an error names it.
#[derive(Clone, Copy, Debug)]
pub struct Position {
    /// Its line, or in the language SQL the number of its statement. It is 0 before and after the body.
    pub line: usize,
    /// What happens there, such as `at assignment`.
    pub activity: &'static str,
}

/// `DECLARE … BEGIN … EXCEPTION … END`
#[derive(Debug, Default)]
pub struct Block {
    /// Its label.
    pub label: Option<String>,
    /// The directive `#variable_conflict`, which only the outermost block has.
    pub conflicts: NameConflict,
    /// Its variables.
    pub variables: Vec<Variable>,
    /// Its statements.
    pub body: Vec<Instruction>,
    /// The errors that each handler catches, and its statements. No errors means `OTHERS`.
    pub handlers: Vec<(Vec<SqlState>, Vec<Instruction>)>,
}

impl Block {
    /// Calls `visit` for all its statements, at any depth.
    pub fn visit<'a>(&'a self, visit: &mut impl FnMut(&'a Instruction)) {
        let mut waiting = vec![&self.body];
        waiting.extend(self.handlers.iter().map(|(_, body)| body));
        while let Some(body) = waiting.pop() {
            for instruction in body {
                visit(instruction);
                match instruction {
                    Instruction::Block(block) => {
                        waiting.push(&block.body);
                        waiting.extend(block.handlers.iter().map(|(_, body)| body));
                    }
                    Instruction::If(branches, otherwise) => {
                        waiting.extend(branches.iter().map(|(_, body)| body).chain([otherwise]));
                    }
                    Instruction::Loop(_, _, body) => waiting.push(body),
                    _ => {}
                }
            }
        }
    }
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
    /// Whether it has `CONSTANT`.
    pub is_constant: bool,
    /// Whether it has `NOT NULL`.
    pub is_required: bool,
    /// The line of its declaration.
    pub line: usize,
}

impl Variable {
    /// A variable that can change, and is null at first.
    pub fn new(name: String, shape: Shape) -> Self {
        Self { name, shape, default: None, is_constant: false, is_required: false, line: 0 }
    }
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
    /// The same as another variable or field, or else as the column of this query.
    Like(Target, Option<String>),
    /// It is another name for a variable.
    Alias(Target),
    /// A value with the type of its default.
    Inferred,
    /// The name of an open cursor. With a declaration, only that can be opened.
    Cursor(Option<Arc<BoundCursor>>),
}

/// `CURSOR (parameters) FOR query`
#[derive(Debug)]
pub struct BoundCursor {
    /// The variables that only its query sees.
    pub parameters: Vec<Variable>,
    /// Its query.
    pub query: Query,
    /// Whether it can move backwards.
    pub scrolls: bool,
}

/// Where a cursor gets its rows from.
#[derive(Debug)]
pub enum Opening {
    /// The query of its declaration, with an argument for each parameter.
    Bound(Vec<Query>),
    /// `OPEN … FOR`
    Given {
        /// The query.
        source: Source,
        /// Whether it can move backwards.
        scrolls: bool,
    },
}

/// What the distance of `FETCH` or `MOVE` means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// So many rows after the current one.
    Forward,
    /// So many rows before it.
    Backward,
    /// The row with this number. Negative ones count from the end.
    Absolute,
    /// The one row at this distance.
    Relative,
}

/// A number of rows.
#[derive(Debug)]
pub enum Distance {
    /// What a keyword implies.
    Fixed(i64),
    /// An expression.
    Given(Query),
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
    /// The names in it that may be variables or transition tables, in their order.
    pub names: Vec<Name>,
    /// Whether such a name could also be a column.
    pub reads_tables: bool,
    /// Whether it is a query or a write.
    pub is_data: bool,
}

/// Names with dots between them. Those at the beginning may be a label, a variable and a field.
#[derive(Debug)]
pub struct Name {
    /// Where it begins in the text.
    pub start: usize,
    /// Its parts.
    pub path: Vec<String>,
    /// Where each part ends.
    pub ends: Vec<usize>,
    /// What its place needs.
    pub usage: Usage,
}

/// What the place of a name needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Usage {
    /// A value.
    Value,
    /// A row, because `.*` follows.
    Wildcard {
        /// The name with its `.*`.
        place: Range<usize>,
        /// The form that the row needs.
        expansion: Expansion,
        /// Whether an item of `FROM` has the name, too.
        is_relation: bool,
    },
    /// One element of an array. This is the place between the brackets.
    Element(Range<usize>),
    /// Only a bound of an array. This is the place of the call that asks for it.
    Bound(Bound, Range<usize>),
    /// An array whose subscripts matter in another way, as for a slice.
    Shape,
    /// A value to which the query only appends.
    Appended,
    /// A table that is read.
    Table,
    /// A table that is written.
    Target,
}

/// What `row.*` stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expansion {
    /// The row as one value.
    Whole,
    /// Its fields, in a row constructor or in `VALUES`.
    Values,
    /// Its fields with their names, in a select list.
    Columns,
}

/// What a function asks about the first dimension of an array.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    /// `array_lower`
    Lower,
    /// `array_upper`
    Upper,
    /// `array_length`
    Length,
    /// `cardinality`
    Cardinality,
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
    /// Says where the next statement is.
    At(Position),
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
    /// `target[position] := value`
    AssignElement(Target, Query, Query),
    /// A loop, with its label.
    Loop(Option<String>, Repetition, Vec<Instruction>),
    /// `EXIT`, with its label and the condition of `WHEN`.
    Exit(Option<String>, Option<Query>),
    /// `CONTINUE`, with the same.
    Continue(Option<String>, Option<Query>),
    /// `RETURN NEXT`
    ReturnNext(Option<Query>),
    /// `RETURN QUERY`, or the last statement of a function in the language SQL.
    ReturnQuery(Source),
    /// `RETURN`
    Return(Option<Query>),
    /// `RAISE`
    Raise(Box<Raise>),
    /// `GET DIAGNOSTICS`, with the names of the items in lower case.
    Diagnostics(Vec<(Target, &'static str)>),
    /// `OPEN`
    Open(Target, Opening),
    /// `FETCH` or `MOVE`
    Fetch {
        /// The variable of the cursor.
        cursor: Target,
        /// What the distance means.
        direction: Direction,
        /// How far it moves.
        distance: Distance,
        /// Where the row goes. `MOVE` has no targets.
        into: Vec<Target>,
    },
    /// `CLOSE`
    Close(Target),
}

impl Instruction {
    /// The statement of SQL that it has as plain text.
    pub fn statement(&self) -> Option<&Query> {
        match self {
            Self::Run { source: Source::Static(query), .. }
            | Self::ReturnQuery(Source::Static(query))
            | Self::Loop(_, Repetition::Rows(_, Source::Static(query)), _)
            | Self::Open(_, Opening::Given { source: Source::Static(query), .. }) => Some(query),
            _ => None,
        }
    }
}

/// How often a loop runs.
#[derive(Debug)]
pub enum Repetition {
    /// While a condition holds, or forever.
    While(Option<Query>),
    /// For each number of a range.
    Count {
        /// The variable that it declares.
        name: String,
        /// The first number, the last one and the step.
        bounds: Box<[Query; 3]>,
        /// Whether it counts down.
        is_reverse: bool,
    },
    /// For each row of a statement.
    Rows(Vec<Target>, Source),
    /// For each row of a cursor, which it opens and closes.
    Cursor {
        /// The record that it declares.
        name: String,
        /// The variable of the cursor.
        cursor: Target,
        /// Its arguments.
        opening: Opening,
    },
    /// For each element of an array.
    Elements(Vec<Target>, Query),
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
