//! Checks that need no evaluation: where writes and orders are allowed, numbers of arguments, names
//! of options, and whether variables are bound.

use photondb_base::stack::descend;
use photondb_datum::Text;

use crate::scope_stack::{PARAMETERS_MAX, ScopeStack, too_many_parameters};
use crate::{Ast, Node, ReqlError, TermId, TermType, Variable};

type Checked = Result<(), ReqlError>;

/// Checks a subtree, which may use variables from outside. Returns the error that RethinkDB reports
/// first.
pub fn check(ast: &Ast, root: TermId) -> Checked {
    check_placement(ast, root, Above::default(), true)?;
    Signatures { ast, bound: ScopeStack::new(), rows: 0, is_whole: false }.check(root)
}

/// Checks a whole query, in which all variables must be bound.
pub(crate) fn check_query(ast: &Ast, root: TermId) -> Checked {
    check_placement(ast, root, Above::default(), true)?;
    Signatures { ast, bound: ScopeStack::new(), rows: 0, is_whole: true }.check(root)
}

/// Whether a new term certainly passes all checks wherever it is placed, except those for writes
/// and variables.
pub(crate) fn is_certainly_valid(
    ast: &Ast,
    term: TermType,
    args: &[TermId],
    optargs: &[(Text, TermId)],
) -> bool {
    !matches!(term, TermType::Asc | TermType::Desc)
        && term.info().arity.contains(args.len())
        && args.iter().all(|arg| ast.term_type(*arg) != TermType::Args)
        && optargs.iter().all(|(name, _)| term.accepts_optarg(name.as_str()))
}

/// The parent and the grandparent of a term, if there are any.
#[derive(Clone, Copy, Default)]
struct Above {
    parent: Option<TermType>,
    grandparent: Option<TermType>,
}

impl Above {
    /// Whether `r.asc` and `r.desc` are allowed here.
    fn takes_orders(self) -> bool {
        match self.parent {
            Some(TermType::OrderBy | TermType::Union) => true,
            Some(TermType::MakeArray) => self.grandparent == Some(TermType::Union),
            _ => false,
        }
    }
}

/// Checks from the root to the leaves: orders are only allowed as arguments of certain terms, and
/// writes are not allowed where they would run once per element.
fn check_placement(ast: &Ast, id: TermId, above: Above, writes_allowed: bool) -> Checked {
    let Node::Term { term, args, optargs } = ast.node(id) else { return Ok(()) };
    if matches!(term, TermType::Asc | TermType::Desc) && !above.takes_orders() {
        let message = format!("{} may only be used as an argument to ORDER_BY or UNION.", term.name());
        return Err(ReqlError::compile(message).at(ast.backtrace(id)));
    }
    // RethinkDB treats it like a write, although it changes nothing.
    let writes = term.info().effect.is_write() || *term == TermType::GetWriteHook;
    if writes && !writes_allowed {
        let message = "Cannot nest writes or meta ops in stream operations.  Use FOR_EACH instead.";
        return Err(ReqlError::compile(message).at(ast.backtrace(id)));
    }
    let above = Above { parent: Some(*term), grandparent: above.parent };
    let allowed_after_first = writes_allowed && !term.forbids_nested_writes();
    descend(ast.len(), || {
        for (position, arg) in args.iter().enumerate() {
            let allowed = if position == 0 { writes_allowed } else { allowed_after_first };
            check_placement(ast, *arg, above, allowed)?;
        }
        optargs.iter().try_for_each(|(_, value)| check_placement(ast, *value, above, allowed_after_first))
    })
}

/// Checks from the leaves to the root: numbers of arguments, names of options, variables.
struct Signatures<'a> {
    ast: &'a Ast,
    /// The parameters of the enclosing functions.
    bound: ScopeStack<Variable, ()>,
    /// Number of enclosing functions to whose argument `r.row` could refer.
    rows: usize,
    /// Whether the tree is a whole query, so that no variable can be bound outside.
    is_whole: bool,
}

impl Signatures<'_> {
    fn check(&mut self, id: TermId) -> Checked {
        let ast = self.ast;
        let Node::Term { term, args, optargs } = ast.node(id) else { return Ok(()) };
        descend(ast.len(), || match term {
            TermType::Func => self.function(id, args, optargs),
            TermType::Var => self.variable(id, args),
            TermType::ImplicitVar => self.row(id, args, optargs),
            TermType::MakeObj if !args.is_empty() => self.refuse(id, "MAKE_OBJ term must not have any args."),
            term => self.call(id, *term, args, optargs),
        })
    }

    fn refuse(&self, id: TermId, message: impl Into<String>) -> Checked {
        Err(ReqlError::compile(message).at(self.ast.backtrace(id)))
    }

    fn call(&mut self, id: TermId, term: TermType, args: &[TermId], optargs: &[(Text, TermId)]) -> Checked {
        let arity = term.info().arity;
        let is_counted = arity.contains(args.len());
        // RethinkDB checks the number of arguments of rewritten terms before the arguments
        // themselves.
        if term.is_rewritten() && !is_counted {
            return self.refuse(id, arity.mismatch(args.len()));
        }
        args.iter().try_for_each(|arg| self.check(*arg))?;
        // `r.args` has an unknown number of arguments, so evaluation checks the number again.
        let countable = args.iter().all(|arg| self.ast.term_type(*arg) != TermType::Args);
        if countable && !is_counted {
            return self.refuse(id, arity.mismatch(args.len()));
        }
        for (name, value) in optargs {
            if !term.accepts_optarg(name.as_str()) {
                return self.refuse(*value, format!("Unrecognized optional argument `{}`.", name.as_str()));
            }
            self.check(*value)?;
        }
        Ok(())
    }

    fn function(&mut self, id: TermId, args: &[TermId], optargs: &[(Text, TermId)]) -> Checked {
        if !optargs.is_empty() {
            return self.refuse(id, "FUNC takes no optional arguments.");
        }
        let [names, body] = args else {
            return self.refuse(id, format!("FUNC takes exactly two arguments (got {})", args.len()));
        };
        let parameters = match self.ast.parameter_names(*names) {
            Ok(parameters) => parameters,
            Err(message) => return self.refuse(id, message),
        };
        let outer = self.bound.len();
        if outer + parameters.len() > PARAMETERS_MAX {
            return self.refuse(id, too_many_parameters());
        }
        let row = usize::from(binds_row(&parameters));
        parameters.iter().for_each(|parameter| self.bound.push(*parameter, ()));
        self.rows += row;
        let checked = self.check(*body);
        self.rows -= row;
        self.bound.truncate(outer);
        checked
    }

    fn variable(&self, id: TermId, args: &[TermId]) -> Checked {
        match self.ast.variable_name(args) {
            Err(message) => self.refuse(id, message),
            Ok(name) if self.is_whole && self.bound.find(&name).is_none() => {
                self.refuse(id, VARIABLE_NOT_FOUND)
            }
            Ok(_) => Ok(()),
        }
    }

    fn row(&self, id: TermId, args: &[TermId], optargs: &[(Text, TermId)]) -> Checked {
        if !args.is_empty() || !optargs.is_empty() {
            return self.refuse(id, "Expected no arguments or optional arguments on implicit variable term.");
        }
        match row_mistake(self.rows) {
            Some(message) if self.is_whole => self.refuse(id, message),
            _ => Ok(()),
        }
    }
}

/// The error for a variable that no enclosing function binds.
pub const VARIABLE_NOT_FOUND: &str = "Variable name not found.";

/// Whether `r.row` refers to the argument of a function with these parameters.
pub fn binds_row(parameters: &[Variable]) -> bool {
    matches!(parameters, [only] if only.is_row())
}

/// The error for `r.row` inside of `functions` functions to whose arguments it could refer.
pub fn row_mistake(functions: usize) -> Option<&'static str> {
    match functions {
        0 => Some("r.row is not defined in this context."),
        1 => None,
        _ => Some("Cannot use r.row in nested queries.  Use functions instead."),
    }
}
