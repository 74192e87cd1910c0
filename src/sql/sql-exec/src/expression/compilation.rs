//! Turns the expressions of a plan into [`Scalar`]s.

use std::sync::Arc;

use photondb_sql_functions::Volatility;
use photondb_sql_plan::{Column, Expr, ExprKind, Plan, SubqueryKind};
use photondb_sql_value::{Error, Result, Type};

use super::subquery::{Outcome, Subquery};
use super::{Operation, Scalar, Subplan, Variability};
use crate::compiler::{Compiler, Demand};
use crate::optimizer::{self, ColumnSet};

impl Compiler<'_> {
    pub fn scalar(&mut self, expr: &Expr, input: &[Column]) -> Result<Scalar> {
        let scalar = self.translate(expr, input)?;
        Ok(self.keep_if_constant(scalar))
    }

    pub fn scalars<'e>(
        &mut self,
        list: impl IntoIterator<Item = &'e Expr>,
        input: &[Column],
    ) -> Result<Vec<Scalar>> {
        list.into_iter().map(|expr| self.scalar(expr, input)).collect()
    }

    /// Compiles an optimized plan that may read columns of enclosing queries.
    pub fn subplan(&mut self, plan: &Plan, needed: ColumnSet) -> Result<Subplan> {
        let enclosing = std::mem::replace(&mut self.outer, optimizer::outer_columns(plan));
        let node = self.node(plan, Demand::new(needed))?;
        Ok(Subplan { node, outer: std::mem::replace(&mut self.outer, enclosing) })
    }

    /// The values with which a plan is run for a row of `input`.
    pub fn outer_values(&mut self, plan: &Subplan, input: &[Column]) -> Result<Vec<Scalar>> {
        plan.outer.iter().map(|column| self.scalar(&(*column).into(), input)).collect()
    }

    /// Compiles an expression without a slot for its own value.
    pub fn translate(&mut self, expr: &Expr, input: &[Column]) -> Result<Scalar> {
        let mut operands = expr
            .operands()
            .into_iter()
            .map(|operand| self.translate(operand, input))
            .collect::<Result<Vec<_>>>()?;
        let operation = match &expr.kind {
            ExprKind::Literal(value) => Operation::Literal(value.clone()),
            ExprKind::Parameter(position) => Operation::Parameter(*position),
            ExprKind::Column(id) => {
                let find = |columns: &[Column]| columns.iter().position(|column| column.id == *id);
                let source =
                    find(input).map(Operation::Column).or_else(|| find(&self.outer).map(Operation::Outer));
                source.ok_or_else(|| Error::internal("a column is not defined"))?
            }
            ExprKind::Cast(_, context) => Operation::Cast(*context),
            ExprKind::Call(function, arguments) => {
                Operation::Call(function, arguments.iter().map(|argument| argument.ty).collect())
            }
            ExprKind::Compare(comparison, ..) => Operation::Compare(*comparison),
            ExprKind::Any(comparison, _, array) if operands[1].variability == Variability::Constant => {
                let sorted = self.combine(Operation::Sorted, operands.split_off(1), array.ty);
                operands.push(sorted);
                Operation::AnySorted(*comparison)
            }
            ExprKind::Any(comparison, ..) => Operation::Any(*comparison),
            ExprKind::And(_) => Operation::And,
            ExprKind::Or(_) => Operation::Or,
            ExprKind::Not(_) => Operation::Not,
            ExprKind::IsNull(_) => Operation::IsNull,
            ExprKind::Case(..) => Operation::Case,
            ExprKind::Switch(..) => Operation::Switch,
            ExprKind::NullIf(..) => Operation::NullIf,
            ExprKind::Coalesce(_) => Operation::Coalesce,
            ExprKind::Array(_) => Operation::Array,
            ExprKind::Record(fields) => {
                Operation::Record(fields.iter().map(|(name, _)| name.clone()).collect())
            }
            ExprKind::Subquery(SubqueryKind::Any(comparison, value), plan) => {
                operands.push(self.subquery(Outcome::Set, plan, value.ty.array(), input)?);
                Operation::AnySorted(*comparison)
            }
            ExprKind::Subquery(SubqueryKind::Scalar, plan) => {
                return self.subquery(Outcome::Single, plan, expr.ty, input);
            }
            ExprKind::Subquery(SubqueryKind::Exists, plan) => {
                return self.subquery(Outcome::Exists, plan, expr.ty, input);
            }
            ExprKind::Subquery(SubqueryKind::Array, plan) => {
                return self.subquery(Outcome::List, plan, expr.ty, input);
            }
        };
        Ok(self.combine(operation, operands, expr.ty))
    }

    /// Copies of a subquery, such as those in a filter and in the scan below it, share their plan and results.
    fn subquery(&mut self, outcome: Outcome, plan: &Plan, ty: Type, input: &[Column]) -> Result<Scalar> {
        let subquery = match self
            .known_subqueries
            .iter()
            .find(|(other, known)| known.outcome == outcome && other == plan)
        {
            Some((_, known)) => Arc::clone(known),
            None => self.new_subquery(outcome, plan)?,
        };
        let arguments = self.outer_values(&subquery.plan, input)?;
        Ok(self.combine(Operation::Subquery(subquery), arguments, ty))
    }

    fn new_subquery(&mut self, outcome: Outcome, original: &Plan) -> Result<Arc<Subquery>> {
        let result =
            original.columns().first().map(|column| column.id).filter(|_| outcome != Outcome::Exists);
        let optimized = self.optimizer.optimize(original.clone());
        let plan = self.subplan(&optimized, result.into_iter().collect())?;
        self.subqueries.push(Arc::clone(&plan.node));
        let subquery = Arc::new(Subquery {
            outcome,
            position: result.map_or(Ok(0), |id| plan.node.position(id))?,
            plan,
            tables: optimizer::outer_tables(&optimized),
            is_volatile: optimizer::is_volatile_plan(&optimized),
        });
        self.known_subqueries.push((original.clone(), Arc::clone(&subquery)));
        Ok(subquery)
    }

    fn combine(&mut self, operation: Operation, mut operands: Vec<Scalar>, ty: Type) -> Scalar {
        let own = match &operation {
            Operation::Column(_) => Variability::Row,
            Operation::Outer(_) => Variability::Outer,
            Operation::Call(function, _) if function.volatility == Volatility::Volatile => Variability::Call,
            Operation::Subquery(_) if !operands.is_empty() => Variability::Call,
            Operation::Subquery(subquery) if !subquery.tables.is_empty() => Variability::Outer,
            _ => Variability::Constant,
        };
        let variability = operands.iter().map(|operand| operand.variability).fold(own, Ord::max);
        if variability != Variability::Constant {
            operands = operands.into_iter().map(|operand| self.keep_if_constant(operand)).collect();
        }
        Scalar { operation, operands, ty, variability }
    }

    fn keep_if_constant(&mut self, scalar: Scalar) -> Scalar {
        if scalar.variability != Variability::Constant
            || matches!(scalar.operation, Operation::Literal(_) | Operation::Parameter(_))
        {
            return scalar;
        }
        let operation = Operation::Constant(self.constant_count);
        self.constant_count += 1;
        Scalar { operation, ty: scalar.ty, operands: vec![scalar], variability: Variability::Constant }
    }
}
