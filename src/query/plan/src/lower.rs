//! Lowering: converts the syntax tree to expressions, and variables to slots.

use std::sync::Arc;

use photondb_base::stack::descend;
use photondb_datum::{Datum, Text};
use photondb_reql::{
    Ast, Backtrace, Grouping, Node, Parameters, ReqlError, TermId, TermInfo, TermType, VARIABLE_NOT_FOUND,
    Variable, binds_row, row_mistake,
};
use smallvec::SmallVec;

use crate::expression::{
    Arguments, Call, Capture, Constancy, Expression, FunctionTemplate, Input, Operation, Plan, Slot,
};
use crate::{captured_parts, last_uses};

/// Maximum number of constant terms and functions that a run of a plan stores.
pub const KEPT_MAX: u8 = 32;
/// The outermost scope of an expression without variables.
const NO_SCOPE: usize = usize::MAX;

/// Lowers a query that was checked when it was decoded.
pub fn lower(ast: Arc<Ast>) -> Result<Plan, ReqlError> {
    lower_with_placeholders(ast, &[])
}

/// Lowers a query in which the values of some nodes are replaced in each run, in this order. None
/// of its functions may be used after a run.
pub fn lower_with_placeholders(ast: Arc<Ast>, placeholders: &[TermId]) -> Result<Plan, ReqlError> {
    let mut lowering = Lowering { kept: 0, ..Lowering::new(&ast, placeholders) };
    let root = lowering.expression(ast.root(), false)?;
    let writes = lowering.writes;
    Ok(Plan { root, writes, ast })
}

/// Lowers the value of a query's global option, which is in the same tree. Backtraces lead into the
/// query itself, so an error has an empty one.
pub fn lower_expression(ast: &Arc<Ast>, id: TermId) -> Result<Expression, ReqlError> {
    Lowering::new(ast, &[]).expression(id, false).map_err(|error| error.at(Backtrace::new()))
}

/// Lowers a part of a query on its own. `variables` are the variables of enclosing functions that it uses.
/// They become the parameters of its frame. `literals` is the result of [`allows_literal`] for the query.
pub fn lower_part(
    ast: &Arc<Ast>,
    id: TermId,
    variables: &[i64],
    literals: bool,
) -> Result<Expression, ReqlError> {
    let parameters = variables.iter().map(|name| Variable(*name)).collect();
    let mut lowering = Lowering::new(ast, &[]);
    lowering.scopes.push(Scope { parameters, captures: Vec::new() });
    lowering.expression(id, literals)
}

/// Whether `r.literal` is allowed in the place of a term.
pub fn allows_literal(ast: &Ast, id: TermId) -> bool {
    let Some(parent) = ast.parent(id) else { return false };
    let Node::Term { term, args, .. } = ast.node(parent) else { return false };
    let here = descend(ast.len(), || allows_literal(ast, parent));
    match args.iter().position(|arg| *arg == id) {
        _ if *term == TermType::Func => here,
        Some(position) => allows_literal_as_argument(ast, *term, position, id, here),
        None => here && *term == TermType::MakeObj,
    }
}

/// The same for an argument, if it is known for the term. Functions may only return literals if their
/// results are merged.
fn allows_literal_as_argument(ast: &Ast, term: TermType, position: usize, arg: TermId, here: bool) -> bool {
    term.allows_literal(position, here)
        && (matches!(term, TermType::Merge | TermType::Update) || ast.term_type(arg) != TermType::Func)
}

/// Lowers a tree whose root is a function without outside variables, as stored for an index or a
/// write hook.
pub fn lower_function(ast: Arc<Ast>) -> Result<Arc<FunctionTemplate>, ReqlError> {
    match lower_expression(&ast, ast.root())?.operation {
        Operation::Function(template) => Ok(template),
        _ => Err(ReqlError::logic("Expected type FUNCTION but found DATUM.")),
    }
}

/// A function that is being lowered.
#[derive(Default)]
struct Scope {
    parameters: Parameters,
    /// The captured variables with their slots, and the scopes whose parameters they are.
    captures: Vec<(Variable, Slot, usize)>,
}

struct Lowering<'a> {
    ast: &'a Arc<Ast>,
    placeholders: &'a [TermId],
    /// Most functions are within at most one other.
    scopes: SmallVec<[Scope; 2]>,
    writes: bool,
    /// The outermost scope whose parameters are used by the current expression.
    reach: usize,
    /// Number of constant terms and functions that are stored. Maximal for expressions outside of a plan.
    kept: u8,
}

impl<'a> Lowering<'a> {
    /// For an expression outside of a plan, which must not use the plan's stored values.
    fn new(ast: &'a Arc<Ast>, placeholders: &'a [TermId]) -> Self {
        Self { ast, placeholders, scopes: SmallVec::new(), writes: false, reach: NO_SCOPE, kept: KEPT_MAX }
    }

    /// Lowers a subtree. `literals` is whether `r.literal` is allowed in its place.
    fn expression(&mut self, id: TermId, literals: bool) -> Result<Expression, ReqlError> {
        let ast = self.ast;
        match ast.node(id) {
            Node::Constant(datum) => Ok(self.constant(id, datum)),
            Node::Term { term, args, optargs } => descend(ast.len(), || match term {
                TermType::Func => self.function(id, args, literals),
                TermType::Var => self.variable(id, args),
                TermType::ImplicitVar => self.row(id),
                TermType::Literal if !literals => {
                    // Lower it nevertheless, to find errors in its arguments.
                    let literal = self.call(id, *term, args, optargs, literals)?;
                    let spliced = match literal.operation {
                        Operation::Call(call) if call.spliced => Some(call),
                        _ => None,
                    };
                    Ok(Expression { operation: Operation::StrayLiteral(spliced), ..literal })
                }
                _ => self.call(id, *term, args, optargs, literals),
            }),
        }
    }

    #[inline]
    fn constant(&self, id: TermId, datum: &Datum) -> Expression {
        Expression::new(self.placeholder(id).unwrap_or_else(|| Operation::Constant(datum.clone())), id)
    }

    fn placeholder(&self, id: TermId) -> Option<Operation> {
        let position = self.placeholders.iter().position(|placeholder| *placeholder == id)?;
        u16::try_from(position).ok().map(Operation::Placeholder)
    }

    fn call(
        &mut self,
        id: TermId,
        term: TermType,
        args: &[TermId],
        optargs: &[(Text, TermId)],
        literals: bool,
    ) -> Result<Expression, ReqlError> {
        let info = term.info();
        // Only those of `uuid` and `js` depend on their arguments.
        let mut determinism = match term {
            TermType::Uuid | TermType::Javascript => self.ast.own_determinism(id),
            _ => info.determinism,
        };
        let may_contain_literals = literals || term.takes_literals();
        let (mut spliced, mut depth) = (false, 0);
        let reach_before = std::mem::replace(&mut self.reach, NO_SCOPE);
        let mut arguments = Arguments::new();
        if args.len() > arguments.inline_size() {
            arguments.reserve_exact(args.len());
        }
        // Whether a part may be worth storing. Options are not examined, because they are rare.
        let mut has_constant_call = !optargs.is_empty();
        for (position, arg) in args.iter().enumerate() {
            if let Node::Constant(datum) = self.ast.node(*arg) {
                // Constants affect no property of the call.
                arguments.push(self.constant(*arg, datum));
                continue;
            }
            let allowed =
                may_contain_literals && allows_literal_as_argument(self.ast, term, position, *arg, literals);
            let argument = self.expression(*arg, allowed)?;
            determinism = determinism.join(argument.determinism);
            match &argument.operation {
                Operation::Call(inner) => {
                    depth = depth.max(inner.depth);
                    spliced |= inner.term == TermType::Args;
                    has_constant_call |= inner.constancy == Constancy::Constant;
                }
                _ => depth = depth.max(argument.depth()),
            }
            arguments.push(argument);
        }
        let mut options = Vec::new();
        if !optargs.is_empty() {
            options = self.options(term, optargs, literals)?;
            for (_, option) in &options {
                determinism = determinism.join(option.determinism);
                depth = depth.max(option.depth());
            }
        }
        self.writes |= info.effect.is_write();
        let grouped = may_return_groups(info, &arguments);
        let mut constancy = Constancy::Varies;
        if !self.scopes.is_empty() {
            if self.reach >= self.scopes.len() && determinism.allows_folding() && !grouped {
                constancy = Constancy::Constant;
            } else if has_constant_call {
                let parts = arguments.iter_mut().chain(options.iter_mut().map(|(_, option)| option));
                parts.for_each(|part| self.keep(part));
            }
        }
        self.reach = self.reach.min(reach_before);
        let input = input(term, &arguments);
        let call = Call { term, arguments, options, spliced, constancy, input, depth: depth + 1 };
        let operation = Operation::Call(Box::new(call));
        Ok(Expression { grouped, determinism, ..Expression::new(operation, id) })
    }

    /// Lowers the options of a term, or the fields of an object.
    #[inline(never)]
    fn options(
        &mut self,
        term: TermType,
        optargs: &[(Text, TermId)],
        literals: bool,
    ) -> Result<Vec<(Text, Expression)>, ReqlError> {
        let mut options = Vec::with_capacity(optargs.len());
        for (name, arg) in optargs {
            options.push((name.clone(), self.expression(*arg, literals && term == TermType::MakeObj)?));
        }
        if term == TermType::MakeObj {
            // Fields are evaluated in the order of their names, which matters if they write.
            options.sort_by(|(left, _), (right, _)| left.cmp(right));
        }
        Ok(options)
    }

    /// Assigns a position to a constant part of an expression that varies, if there is one left.
    fn keep(&mut self, part: &mut Expression) {
        if let Operation::Call(call) = &mut part.operation
            && call.constancy == Constancy::Constant
            && let Some(place) = self.take_place()
        {
            call.constancy = Constancy::Kept(place);
        }
    }

    /// A position at which a run of the plan can store something, if there is one left.
    fn take_place(&mut self) -> Option<u8> {
        let place = self.kept;
        (place < KEPT_MAX).then(|| {
            self.kept += 1;
            place
        })
    }

    fn function(&mut self, id: TermId, args: &[TermId], literals: bool) -> Result<Expression, ReqlError> {
        let [names, body] = args else {
            return Err(self.error(id, TermType::Func.info().arity.mismatch(args.len())));
        };
        let parameters = self.ast.parameter_names(*names).map_err(|message| self.error(id, message))?;
        self.scopes.push(Scope { parameters, captures: Vec::new() });
        let body = self.expression(*body, literals);
        let scope = self.scopes.pop().unwrap_or_default();
        let mut body = body?;
        self.keep(&mut body);
        let mut places = 0..KEPT_MAX;
        if !scope.captures.is_empty() {
            captured_parts::mark(&mut body, &mut places);
        }
        if !body.determinism.allows_folding() {
            captured_parts::mark_subqueries(&mut body, &mut places);
        }
        let (determinism, grouped) = (body.determinism, body.grouped);
        let is_same = !self.scopes.is_empty() && scope.captures.is_empty();
        let place = if is_same { self.take_place() } else { None };
        let capture = |(name, slot, _): (Variable, _, _)| Capture { name: name.0, slot, is_last_use: false };
        let captures = match scope.captures.is_empty() {
            true => Vec::new(),
            false => scope.captures.into_iter().map(capture).collect(),
        };
        let mut template = FunctionTemplate {
            ast: Arc::clone(self.ast),
            site: id,
            parameters: scope.parameters,
            captures,
            body,
            place,
            accumulator_fields: Vec::new(),
        };
        // The functions of `fold` and `reduce` have several parameters.
        if template.parameters.len() > 1 {
            last_uses::mark(&mut template);
        }
        let operation = Operation::Function(Arc::new(template));
        Ok(Expression { grouped, determinism, ..Expression::new(operation, id) })
    }

    fn variable(&mut self, id: TermId, args: &[TermId]) -> Result<Expression, ReqlError> {
        let name = self.ast.variable_name(args).map_err(|message| self.error(id, message))?;
        match self.resolve(name, self.scopes.len()) {
            Some(slot) => Ok(Expression::new(Operation::Variable(slot), id)),
            None => Err(self.error(id, VARIABLE_NOT_FOUND)),
        }
    }

    /// Lowers `r.row`: the argument of the only enclosing function with a single parameter.
    fn row(&mut self, id: TermId) -> Result<Expression, ReqlError> {
        let mut functions = self.scopes.iter().filter(|scope| binds_row(&scope.parameters));
        let name = functions.next().map(|scope| scope.parameters[0]);
        let count = usize::from(name.is_some()) + functions.count();
        if let Some(message) = row_mistake(count) {
            return Err(self.error(id, message));
        }
        let slot = name.and_then(|name| self.resolve(name, self.scopes.len()));
        let variable = slot.map(|slot| Expression::new(Operation::Variable(slot), id));
        variable.ok_or_else(|| self.error(id, VARIABLE_NOT_FOUND))
    }

    /// Finds a variable that is visible inside of the innermost `depth` scopes. Functions in
    /// between capture it.
    fn resolve(&mut self, name: Variable, depth: usize) -> Option<Slot> {
        let (slot, scope) = self.resolve_within(name, depth)?;
        self.reach = self.reach.min(scope);
        Some(slot)
    }

    /// The same with the scope whose parameter it is.
    fn resolve_within(&mut self, name: Variable, depth: usize) -> Option<(Slot, usize)> {
        let scope = self.scopes.get(depth.checked_sub(1)?)?;
        if let Some(position) = scope.parameters.iter().rposition(|parameter| *parameter == name) {
            return Some((Slot::Parameter(u16::try_from(position).ok()?), depth - 1));
        }
        if let Some(position) = scope.captures.iter().position(|(captured, ..)| *captured == name) {
            return Some((Slot::Capture(u16::try_from(position).ok()?), scope.captures[position].2));
        }
        let (outer, scope) = descend(depth, || self.resolve_within(name, depth - 1))?;
        let captures = &mut self.scopes[depth - 1].captures;
        captures.push((name, outer, scope));
        Some((Slot::Capture(u16::try_from(captures.len() - 1).ok()?), scope))
    }

    fn error(&self, id: TermId, message: impl Into<String>) -> ReqlError {
        ReqlError::compile(message).at(self.ast.backtrace(id))
    }
}

/// Decides how the first argument of a call is evaluated.
#[inline]
fn input(term: TermType, arguments: &[Expression]) -> Input {
    let Some(Expression { operation: Operation::Call(input), grouped, .. }) = arguments.first() else {
        return Input::Separate;
    };
    let is_sorted = || !input.spliced && input.arguments.len() > 1 && input.option("index").is_none();
    match (input.term, term) {
        (
            TermType::OrderBy,
            TermType::Limit | TermType::Slice | TermType::Nth | TermType::Bracket | TermType::Skip,
        ) if is_sorted() => Input::Sorted,
        (TermType::Distinct, TermType::Count)
            if !input.spliced && !grouped && arguments.len() == 1 && input.option("index").is_none() =>
        {
            Input::Distinct
        }
        (TermType::Get, TermType::Update | TermType::Replace | TermType::Delete)
            if !input.spliced && !grouped =>
        {
            Input::Row
        }
        _ => Input::Separate,
    }
}

/// Whether a call may return grouped data. `group` does, and so do most terms that are applied to
/// grouped data. For functions, their results count.
#[inline]
fn may_return_groups(info: &TermInfo, arguments: &[Expression]) -> bool {
    match info.term {
        TermType::Group => true,
        TermType::Branch | TermType::Default | TermType::Funcall => arguments.iter().any(|a| a.grouped),
        _ => arguments.first().is_some_and(|a| a.grouped) && info.grouping != Grouping::Whole,
    }
}
