//! Expressions with the values of the variables and placeholders that they use.

use std::collections::HashMap;

use photondb_base::stack::descend;
use photondb_datum::Datum;
use photondb_plan::{Call, Expression, FunctionTemplate, Operation, Slot, allows_literal, lower_part};
use photondb_reql::{Ast, TermId, TermType, check};
use photondb_table::{ByteFormError, RowError};

use super::tree::row_variable;
use super::{Decoded, Decoder, Encoder};
use crate::environment::Environment;

/// An expression that was decoded. The values of its variables are the parameters of its frame.
pub(crate) struct OpenExpression {
    pub(crate) expression: Expression,
    pub(crate) values: Vec<Datum>,
}

impl Encoder<'_> {
    /// Appends a function literal with the values that it has captured.
    pub(crate) fn closure(&mut self, template: &FunctionTemplate, captures: &[Datum]) -> Option<()> {
        if template.ast.term_type(template.site) != TermType::Func {
            // `r.args` has created the function, which is not part of the query.
            return self.obstacle(TermType::Args.info().method);
        }
        let named = template.captures.iter().map(|capture| capture.name);
        let variables = named.zip(captures.iter().cloned()).collect();
        self.part(&template.ast, template.site, &template.body, variables)
    }

    /// Appends an expression of the query. `value` returns the value of a variable.
    pub(crate) fn expression(
        &mut self,
        expression: &Expression,
        value: &dyn Fn(Slot) -> Datum,
    ) -> Option<()> {
        let ast = &self.env.ast;
        let mut slots = HashMap::new();
        variables(ast, expression, &mut slots)?;
        let variables = slots.into_iter().map(|(name, slot)| (name, value(slot))).collect();
        self.part(ast, expression.site, expression, variables)
    }

    fn part(
        &mut self,
        ast: &Ast,
        id: TermId,
        expression: &Expression,
        variables: Vec<(i64, Datum)>,
    ) -> Option<()> {
        if !expression.determinism.allows_folding() || local_term(ast, id) == Some(TermType::Javascript) {
            let term = local_term(ast, id).map_or("unknown", |term| term.info().method);
            return self.obstacle(term);
        }
        let mut values = HashMap::new();
        if !self.env.bindings.is_empty() {
            placeholders(self.env, expression, &mut values)?;
        }
        let node = match &expression.operation {
            // An argument that `r.args` has added is not part of the tree.
            Operation::Constant(datum) if expression.site == id => self.tree.constant(id, datum)?,
            _ => self.tree.add(ast, id, &values)?,
        };
        self.number(node);
        self.flag(allows_literal(ast, id));
        self.list(&variables, |out, (name, value)| {
            out.number(name.cast_unsigned());
            out.datum(value);
            Some(())
        })
    }
}

impl Decoder<'_> {
    pub(crate) fn expression(&mut self) -> Decoded<OpenExpression> {
        let id = self.site()?;
        let literals = self.flag()?;
        let (names, values): (Vec<i64>, Vec<Datum>) =
            self.list(|input| Ok((input.number()?.cast_signed(), input.datum()?)))?.into_iter().unzip();
        let refused = |error: photondb_reql::ReqlError| ByteFormError::Function(RowError::new(error.message));
        check(&self.tree, id).map_err(refused)?;
        let expression = lower_part(&self.tree, id, &names, literals).map_err(refused)?;
        Ok(OpenExpression { expression, values })
    }
}

/// The first term that only the server of the query can evaluate.
fn local_term(ast: &Ast, id: TermId) -> Option<TermType> {
    if !ast.own_determinism(id).allows_folding() || ast.plugin_call(id).is_some() {
        return Some(ast.term_type(id));
    }
    let mut parts = ast.args(id).iter().chain(ast.optargs(id).iter().map(|(_, option)| option));
    descend(ast.len(), || parts.find_map(|part| local_term(ast, *part)))
}

fn parts(call: &Call) -> impl Iterator<Item = &Expression> {
    call.arguments.iter().chain(call.options.iter().map(|(_, option)| option))
}

/// Finds the variables that an expression reads from its frame.
fn variables(ast: &Ast, expression: &Expression, found: &mut HashMap<i64, Slot>) -> Option<()> {
    match &expression.operation {
        Operation::Variable(slot) => {
            let name = ast.variable(expression.site).map(|variable| variable.0);
            found.insert(name.or_else(|| row_variable(ast, expression.site))?, *slot);
            Some(())
        }
        Operation::Function(template) => {
            found.extend(template.captures.iter().map(|capture| (capture.name, capture.slot)));
            Some(())
        }
        Operation::Call(call) | Operation::StrayLiteral(Some(call)) => {
            descend(call.depth as usize, || parts(call).try_for_each(|part| variables(ast, part, found)))
        }
        Operation::Constant(_) | Operation::Placeholder(_) | Operation::StrayLiteral(None) => Some(()),
    }
}

/// Finds the values of all placeholders in an expression, including its functions.
fn placeholders(
    env: &Environment,
    expression: &Expression,
    found: &mut HashMap<TermId, Datum>,
) -> Option<()> {
    match &expression.operation {
        Operation::Placeholder(position) => {
            found.insert(expression.site, env.binding(*position).ok()?);
            Some(())
        }
        Operation::Function(template) => {
            descend(expression.depth() as usize, || placeholders(env, &template.body, found))
        }
        Operation::Call(call) | Operation::StrayLiteral(Some(call)) => {
            descend(call.depth as usize, || parts(call).try_for_each(|part| placeholders(env, part, found)))
        }
        Operation::Constant(_) | Operation::Variable(_) | Operation::StrayLiteral(None) => Some(()),
    }
}
