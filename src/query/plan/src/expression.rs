//! The data structures of plans: expressions whose variables are slots.

use std::sync::Arc;

use photondb_base::stack::{descend, is_shallow};
use photondb_datum::{Datum, Text};
use photondb_reql::{Ast, Determinism, Parameters, TermId, TermType};
use smallvec::SmallVec;

/// A query that is ready for evaluation.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The syntax tree of the query.
    pub ast: Arc<Ast>,
    /// The expression of the whole query.
    pub root: Expression,
    /// Whether the query contains a write or an administrative operation.
    pub writes: bool,
}

/// An expression, with facts that are known before evaluation.
#[derive(Clone, Debug)]
pub struct Expression {
    /// What is computed.
    pub operation: Operation,
    /// The term to which errors of this expression refer.
    pub site: TermId,
    /// Whether its value, or the result of its function, may be grouped data or a grouped stream.
    pub grouped: bool,
    /// Whether each evaluation returns the same value.
    pub determinism: Determinism,
    /// Whether this is the last use of a variable in a call of its function, so that the value may be taken
    /// out of it. Only determined for functions with several parameters.
    pub is_last_use: bool,
}

/// The operation of an expression.
#[derive(Clone, Debug)]
pub enum Operation {
    /// A value.
    Constant(Datum),
    /// A value that differs between runs of the same plan, with its number.
    Placeholder(u16),
    /// A variable of a function.
    Variable(Slot),
    /// A function literal.
    Function(Arc<FunctionTemplate>),
    /// A term with its arguments.
    Call(Box<Call>),
    /// `r.literal` outside of a merge. Evaluating it is an error. If it contains `r.args`, the
    /// number of its arguments is checked first.
    StrayLiteral(Option<Box<Call>>),
}

/// The arguments of a term. Most have at most two, which need no memory of their own.
pub type Arguments = SmallVec<[Expression; 2]>;

/// A term with its arguments.
#[derive(Debug)]
pub struct Call {
    /// The term.
    pub term: TermType,
    /// The arguments in order.
    pub arguments: Arguments,
    /// The optional arguments.
    pub options: Vec<(Text, Expression)>,
    /// Whether the arguments include `r.args`, so that their number is only known when the query
    /// runs.
    pub spliced: bool,
    /// Whether the value can be stored for later calls of the enclosing functions.
    pub constancy: Constancy,
    /// How its first argument is evaluated.
    pub input: Input,
    /// Number of nested terms, this one included.
    pub depth: u32,
}

/// Whether a term within a function has the same value in all calls of the enclosing functions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Constancy {
    /// Its value may differ, or it is not within a function.
    Varies,
    /// Its value is the same, and so is that of the enclosing term.
    Constant,
    /// Its value is the same. Each run of the plan evaluates the term once, and stores its value at this
    /// position.
    Kept(u8),
    /// Its value only depends on the variables that the innermost function captures. Each closure stores it at this
    /// position.
    KeptByClosure(u8),
    /// The same, except that it reads tables. It is only stored if the planner allows that.
    Subquery(u8),
}

/// How the first argument of a term is evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    /// On its own.
    Separate,
    /// It is `orderBy` without an index. If the term needs a limited number of rows, only these are kept.
    Sorted,
    /// It is `get`, and the term writes to the row. Usually, the write itself reads it.
    Row,
    /// It is `distinct` without an index, and the term only counts its rows. They need not be sorted.
    Distinct,
    /// It is the accumulator, and the term reads a field or an item for the last time. The accumulator may release it.
    LastOfField,
    /// The same for a field into which a new value is merged. That replaces any value except an object.
    MergedField,
    /// The same, provided that this is the field that the enclosing `r.object` replaces.
    ReplacedField,
    /// It is the last use of the accumulator, by `merge`. The other argument may be evaluated first.
    Merged,
    /// The term is `r.object`, and this is the name of the accumulator's field that it replaces.
    ReplacedName,
}

impl Call {
    /// The expression of an optional argument.
    pub fn option(&self, name: &str) -> Option<&Expression> {
        self.options.iter().find(|(key, _)| key.as_str() == name).map(|(_, value)| value)
    }
}

/// Queries may be so deeply nested that copying and dropping them needs more than a thread's stack.
impl Clone for Call {
    fn clone(&self) -> Self {
        descend(self.depth as usize, || Self {
            term: self.term,
            arguments: self.arguments.clone(),
            options: self.options.clone(),
            spliced: self.spliced,
            constancy: self.constancy,
            input: self.input,
            depth: self.depth,
        })
    }
}

impl Drop for Call {
    #[inline]
    fn drop(&mut self) {
        if !is_shallow(self.depth as usize) {
            let parts = (std::mem::take(&mut self.arguments), std::mem::take(&mut self.options));
            descend(self.depth as usize, || drop(parts));
        }
    }
}

impl Expression {
    /// A deterministic expression that is not grouped.
    pub fn new(operation: Operation, site: TermId) -> Self {
        Self { operation, site, grouped: false, determinism: Determinism::ALWAYS, is_last_use: false }
    }

    /// Number of nested terms.
    pub fn depth(&self) -> u32 {
        match &self.operation {
            Operation::Call(call) | Operation::StrayLiteral(Some(call)) => call.depth,
            Operation::Function(template) => template.body.depth() + 1,
            _ => 0,
        }
    }
}

/// Where to find the value of a variable while a function runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slot {
    /// An argument of the innermost function.
    Parameter(u16),
    /// A value that the innermost function captured when it was created.
    Capture(u16),
}

/// A function literal. It captures exactly the outside values that it uses.
#[derive(Debug)]
pub struct FunctionTemplate {
    /// The syntax tree of the query.
    pub ast: Arc<Ast>,
    /// The term to which errors of the function refer.
    pub site: TermId,
    /// The numbers of the variables in the query.
    pub parameters: Parameters,
    /// The variables of enclosing functions that it uses.
    pub captures: Vec<Capture>,
    /// The expression that each call evaluates.
    pub body: Expression,
    /// Where a run of the plan stores the function, if it is within another one but uses none of its
    /// variables.
    pub place: Option<u8>,
    /// The fields that the first argument must have before it releases any: the error for a missing one shows all
    /// others. See [`Input::LastOfField`].
    pub accumulator_fields: Vec<Text>,
}

/// A variable of an enclosing function that a function captures.
#[derive(Clone, Copy, Debug)]
pub struct Capture {
    /// The number of the variable in the query.
    pub name: i64,
    /// Its slot in the enclosing function.
    pub slot: Slot,
    /// Whether this is the last use there, provided that the function is called immediately and once.
    pub is_last_use: bool,
}

impl Drop for FunctionTemplate {
    fn drop(&mut self) {
        let depth = self.body.depth() as usize;
        if !is_shallow(depth) {
            let body = std::mem::replace(&mut self.body.operation, Operation::Constant(Datum::Null));
            descend(depth, || drop(body));
        }
    }
}
