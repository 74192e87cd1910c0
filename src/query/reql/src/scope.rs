//! Variables: those that a function binds, and those that a subtree uses from outside.

use photondb_base::stack::descend;
use photondb_datum::json::exact_number;
use photondb_datum::{Datum, DatumRef};
use smallvec::SmallVec;

use crate::{Ast, Node, TermId, TermType};

/// The largest variable number. They are doubles in the wire format.
const NUMBER_MAX: f64 = 9_007_199_254_740_992.0;

/// The number of a variable. Drivers use positive numbers, the server negative ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Variable(pub i64);

impl Variable {
    /// Whether `r.row` refers to this variable, if it is the only parameter of a function. This is
    /// not the case for functions that the server creates.
    pub const fn is_row(self) -> bool {
        self.0 >= 0
    }
}

impl std::fmt::Display for Variable {
    /// Formats it like RethinkDB: variables of the server have an underscore.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.0 < 0 { write!(f, "_var{}", self.0.unsigned_abs()) } else { write!(f, "var{}", self.0) }
    }
}

/// The variables that a subtree uses from outside.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FreeVariables {
    /// The variables, in ascending order without repetitions.
    pub variables: Vec<Variable>,
    /// Whether it uses `r.row` of an enclosing function.
    pub implicit: bool,
}

impl FreeVariables {
    /// Whether the subtree uses nothing from outside.
    pub fn is_empty(&self) -> bool {
        self.variables.is_empty() && !self.implicit
    }
}

/// The parameters of a function. Most have at most two, which need no allocation.
pub type Parameters = SmallVec<[Variable; 2]>;

impl Ast {
    /// The parameters of a `FUNC` node, in order. `None` if the node is not a function, or if its
    /// parameters are not a literal list of numbers.
    pub fn parameters(&self, id: TermId) -> Option<Vec<Variable>> {
        if self.term_type(id) != TermType::Func {
            return None;
        }
        self.parameter_names(*self.args(id).first()?).ok().map(Parameters::into_vec)
    }

    /// The parameters in the first argument of a function, or the error about it.
    pub fn parameter_names(&self, names: TermId) -> Result<Parameters, &'static str> {
        const NO_ARRAY: &str = "CLIENT ERROR: FUNC variables must be a literal *array* of numbers.";
        const NO_NUMBERS: &str = "CLIENT ERROR: FUNC variables must be a literal array of *numbers*.";
        const NO_LITERALS: &str = "CLIENT ERROR: FUNC variables must be a *literal* array of numbers.";
        const NEITHER: &str = "CLIENT ERROR: FUNC variables must be a *literal array of numbers*.";
        let number = |value: DatumRef<'_>| match value {
            DatumRef::Number(number) => Ok(Variable(number as i64)),
            _ => Err(NO_NUMBERS),
        };
        match self.node(names) {
            Node::Constant(value) => match value.view() {
                DatumRef::Array(items) => {
                    let mut variables = Parameters::new();
                    for item in items.iter() {
                        variables.push(number(item)?);
                    }
                    Ok(variables)
                }
                DatumRef::Object(_) => Err(NEITHER),
                _ => Err(NO_ARRAY),
            },
            Node::Term { term: TermType::MakeArray, args, .. } => {
                args.iter().map(|arg| number(self.constant(*arg).ok_or(NO_LITERALS)?.view())).collect()
            }
            Node::Term { .. } => Err(NEITHER),
        }
    }

    /// The variable that a `VAR` node reads.
    pub fn variable(&self, id: TermId) -> Option<Variable> {
        if self.term_type(id) != TermType::Var { None } else { self.variable_name(self.args(id)).ok() }
    }

    /// The variable in the arguments of a `VAR` node, or the error about them.
    pub fn variable_name(&self, args: &[TermId]) -> Result<Variable, String> {
        let [name] = args else {
            return Err("A variable term has the wrong number of arguments.".to_owned());
        };
        match self.node(*name) {
            Node::Constant(Datum::Number(number)) if number.fract() == 0.0 && number.abs() <= NUMBER_MAX => {
                Ok(Variable(*number as i64))
            }
            Node::Constant(Datum::Number(number)) => {
                Err(format!("Number not an integer: {}", exact_number(*number)))
            }
            Node::Constant(Datum::Array(_) | Datum::Object(_)) | Node::Term { .. } => {
                Err("A variable term has a non-datum argument.".to_owned())
            }
            Node::Constant(_) => Err("A variable term has a non-numeric name datum.".to_owned()),
        }
    }

    /// The variables that a subtree uses from outside.
    pub fn free_variables(&self, id: TermId) -> FreeVariables {
        let mut walk =
            Walk { ast: self, bound: Vec::new(), implicit_depth: 0, free: FreeVariables::default() };
        walk.visit(id);
        walk.free.variables.sort_unstable();
        walk.free.variables.dedup();
        walk.free
    }
}

struct Walk<'a> {
    ast: &'a Ast,
    bound: Vec<Variable>,
    implicit_depth: usize,
    free: FreeVariables,
}

impl Walk<'_> {
    fn visit(&mut self, id: TermId) {
        let Node::Term { term, args, optargs } = self.ast.node(id) else { return };
        let bound_before = self.bound.len();
        let mut implicit = 0;
        match term {
            TermType::Var => {
                if let Some(variable) = self.ast.variable(id)
                    && !self.bound.contains(&variable)
                {
                    self.free.variables.push(variable);
                }
            }
            TermType::ImplicitVar => self.free.implicit |= self.implicit_depth == 0,
            TermType::Func => {
                let parameters = self.ast.parameters(id).unwrap_or_default();
                implicit = usize::from(crate::check::binds_row(&parameters));
                self.bound.extend(parameters);
            }
            _ => {}
        }
        self.implicit_depth += implicit;
        descend(self.ast.len(), || {
            args.iter().for_each(|arg| self.visit(*arg));
            optargs.iter().for_each(|(_, value)| self.visit(*value));
        });
        self.implicit_depth -= implicit;
        self.bound.truncate(bound_before);
    }
}
