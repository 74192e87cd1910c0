//! Expressions that are evaluated later than the surrounding term, or never.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::{Determinism, Expression, Operation, Slot};

use crate::encoding::{Decoded, Decoder, Encoder, OpenExpression, part};
use crate::environment::Environment;
use crate::error::Result;
use crate::evaluate;
use crate::frame::Frame;
use crate::function::{Function, NativeFunction, Shortcut};
use crate::value::Value;

/// An expression with the variables that it can use.
pub(crate) struct Deferred {
    expression: Expression,
    captures: Vec<Datum>,
    parameters: Vec<Datum>,
}

impl Deferred {
    pub(crate) fn new(expression: &Expression, frame: Frame<'_>) -> Self {
        let (captures, parameters) = frame.to_vecs();
        Self { expression: expression.clone(), captures, parameters }
    }

    pub(crate) fn determinism(&self) -> Determinism {
        self.expression.determinism
    }

    pub(crate) fn value(&self, env: &Arc<Environment>) -> Result<Value> {
        let frame = Frame::new(&self.captures, &self.parameters);
        evaluate::value(env, &self.expression, frame)
    }

    /// Its value, if it is a function literal. Evaluating that has no effects.
    pub(crate) fn function(&self, env: &Arc<Environment>) -> Option<Arc<Function>> {
        let Operation::Function(_) = self.expression.operation else { return None };
        Function::from_value(self.value(env).ok()?, Shortcut::None).ok()
    }

    pub(crate) fn write(&self, out: &mut Encoder<'_>) -> Option<()> {
        let frame = Frame::new(&self.captures, &self.parameters);
        out.expression(&self.expression, &|slot: Slot| frame.read(slot, false))
    }

    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        let OpenExpression { expression, values } = input.expression()?;
        Ok(Self { expression, captures: Vec::new(), parameters: values })
    }
}

/// As a function, returns the value of the expression for any arguments.
impl NativeFunction for Deferred {
    fn call(&self, env: &Arc<Environment>, _: &[Datum]) -> Result<Datum> {
        self.value(env)?.into_datum()
    }

    fn determinism(&self) -> Determinism {
        self.expression.determinism
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::DEFERRED);
        self.write(out)
    }
}
