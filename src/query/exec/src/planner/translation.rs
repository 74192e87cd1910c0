//! Translating the functions of a query into formulas.

use std::sync::Arc;

use photondb_datum::{Datum, Text};
use photondb_plan::{Call, Determinism, Expression, FunctionTemplate, Operation, Slot};
use photondb_reql::TermType as T;
use photondb_table::Types;

use super::analysis::Analysis;
use super::formula::{BOUND_OPTIONS, Formula, InputId, Projection};
use crate::evaluate;
use crate::frame::Frame;
use crate::function::{Definition, Function};
use crate::path::Path;
use crate::row_expression::reads_any;

/// Terms that are nested more deeply are opaque.
pub(super) const DEPTH_MAX: usize = 32;
/// So is a variable that stands for more nodes. Each of a chain of `map`s could double them.
const VARIABLE_SIZE_MAX: usize = 256;

/// The variables of the function that is being translated.
#[derive(Clone, Copy)]
pub(super) struct Scope<'s> {
    /// The values of the captured variables that are the same for all rows.
    captures: &'s [Datum],
    /// The formulas of the others.
    captured_rows: &'s [Option<Formula>],
    parameters: &'s [Formula],
    pub(super) depth: usize,
}

impl<'s> Scope<'s> {
    fn formula(&self, slot: Slot) -> Option<&'s Formula> {
        match slot {
            Slot::Parameter(position) => self.parameters.get(usize::from(position)),
            Slot::Capture(position) => self.captured_rows.get(usize::from(position))?.as_ref(),
        }
    }

    pub(super) fn varies(&self, expression: &Expression) -> bool {
        reads_any(expression, &|slot| self.formula(slot).is_some())
    }

    pub(super) fn frame(&self) -> Frame<'s> {
        Frame::new(self.captures, &[])
    }

    pub(super) fn deeper(self) -> Self {
        Self { depth: self.depth + 1, ..self }
    }
}

impl Analysis<'_> {
    /// The result of a function for some arguments.
    pub(super) fn apply(&mut self, function: &Function, arguments: &[Formula]) -> Formula {
        let Some(row) = arguments.first() else { return Formula::Opaque };
        if function.arity().is_some_and(|arity| arity != arguments.len()) {
            return Formula::Opaque;
        }

        match function.definition() {
            Definition::Closure(template, captures) => {
                let scope = Scope { captures, captured_rows: &[], parameters: arguments, depth: 0 };
                self.translate(&template.body, scope)
            }
            Definition::Field(name) => self.field_of(row, name),
            Definition::Constant(value) => Formula::Constant(value.clone()),
            Definition::Pattern(pattern) => self.matching(row, &Formula::Constant(pattern)),
            Definition::ComputedPattern(object) => {
                let pattern = self.apply(object, arguments);
                self.matching(row, &pattern)
            }
            Definition::Native(native) => native.formula(row),
            Definition::Invalid => Formula::Opaque,
        }
    }

    /// The same for a function within the one that is being translated.
    pub(super) fn apply_inner(
        &mut self,
        function: &FunctionTemplate,
        row: &Formula,
        outer: Scope<'_>,
    ) -> Formula {
        if function.parameters.len() != 1 {
            return Formula::Opaque;
        }

        let capture = |slot| match outer.formula(slot) {
            Some(formula) => (Datum::Null, Some(formula.clone())),
            None => (outer.frame().read(slot, false), None),
        };
        let (captures, rows): (Vec<_>, Vec<_>) = function.captures.iter().map(|it| capture(it.slot)).unzip();
        let parameters = std::slice::from_ref(row);
        self.is_always_evaluated = false;
        self.translate(
            &function.body,
            Scope { captures: &captures, captured_rows: &rows, parameters, ..outer },
        )
    }

    pub(super) fn translate(&mut self, expression: &Expression, scope: Scope<'_>) -> Formula {
        self.try_translate(expression, scope.deeper()).unwrap_or(Formula::Opaque)
    }

    fn try_translate(&mut self, expression: &Expression, scope: Scope<'_>) -> Option<Formula> {
        self.nodes_left = self.nodes_left.checked_sub(1)?;
        if scope.depth > DEPTH_MAX {
            return None;
        }
        if !scope.varies(expression) {
            if expression.determinism.allows_folding() {
                return self.constant(expression, scope).map(Formula::Constant);
            }
            if let Some(value) = self.evaluate_once(expression, scope) {
                return Some(Formula::Constant(value));
            }
        }

        if let Operation::Variable(slot) = &expression.operation {
            let formula = scope.formula(*slot)?;
            let size = Some(formula.size()).filter(|size| *size <= VARIABLE_SIZE_MAX)?;
            self.nodes_left = self.nodes_left.checked_sub(size)?;
            return Some(formula.clone());
        }

        let call = self.plain_call(expression)?;
        if !expression.determinism.allows_folding()
            && let Some(subquery) = self.subquery(call, scope)
        {
            return Some(subquery);
        }
        self.term(call, scope)
    }

    /// The value of an expression that is the same for all rows, unless it fails.
    pub(super) fn constant(&self, expression: &Expression, scope: Scope<'_>) -> Option<Datum> {
        if scope.varies(expression) || !expression.determinism.allows_folding() {
            return None;
        }
        evaluate::datum(self.env, expression, scope.frame()).ok()
    }

    /// A term that is neither applied to groups nor changed by an option of the whole query.
    pub(super) fn plain_call<'e>(&self, expression: &'e Expression) -> Option<&'e Call> {
        let Operation::Call(call) = &expression.operation else { return None };
        let is_changed = call.term.info().optargs.iter().any(|name| self.env.options.global(name).is_some());
        (!expression.grouped && !call.spliced && !is_changed).then_some(call)
    }

    fn term(&mut self, call: &Call, scope: Scope<'_>) -> Option<Formula> {
        if call.term == T::MakeObj && call.option("$reql_type$").is_none() {
            let fields =
                call.options.iter().map(|(name, value)| (name.clone(), self.translate(value, scope)));
            return Some(Formula::Object(fields.collect()));
        }
        if call.term == T::During && !call.options.is_empty() {
            return self.during(call, scope);
        }
        if !call.options.is_empty() || call.term.info().determinism != Determinism::ALWAYS {
            return None;
        }

        match (call.term, &call.arguments[..]) {
            (T::Bracket | T::GetField, [parent, name]) => {
                if let Some(Datum::String(name)) = self.constant(name, scope) {
                    let object = self.translate(parent, scope);

                    // An object that is built right here may fail because of its other fields.
                    if is_part_of_variable(parent) || matches!(object, Formula::Field { .. }) {
                        return Some(self.field_of(&object, &name));
                    }
                    return Some(object.compared(T::GetField, Datum::String(name)));
                }
            }
            (T::Pluck | T::Without, [object, ..]) => {
                let projection = self.projection(call, scope)?;
                return Some(Formula::Projected(Box::new(self.translate(object, scope)), projection));
            }
            (T::Merge, [object, patch]) => {
                let parts = [self.translate(object, scope), self.translate(patch, scope)];
                return Some(Formula::Merged(Box::new(parts)));
            }
            (T::Contains, [list, Expression { operation: Operation::Function(predicate), .. }]) => {
                let sought = self.sought_element(predicate, scope)?;
                return Some(self.translate(list, scope).compared(T::Contains, sought));
            }
            (T::Literal, _) => return None,
            _ => {}
        }
        let short_circuits = matches!(call.term, T::And | T::Or | T::Branch | T::Default);
        let operands = call.arguments.iter().map(|argument| {
            let operand = self.translate(argument, scope);
            self.is_always_evaluated &= !short_circuits;
            operand
        });
        Some(Formula::Call(call.term, operands.collect()))
    }

    /// `during` with options.
    fn during(&mut self, call: &Call, scope: Scope<'_>) -> Option<Formula> {
        let mut operands: Vec<_> = call.arguments.iter().map(|it| self.translate(it, scope)).collect();
        for (name, default) in BOUND_OPTIONS {
            let bound = match call.option(name) {
                Some(option) => self.constant(option, scope)?,
                None => Datum::from(default),
            };
            matches!(bound.as_str()?, "open" | "closed").then_some(())?;
            operands.push(Formula::Constant(bound));
        }
        Some(Formula::Call(T::During, operands))
    }

    /// The value in `element => element.eq(value)`.
    fn sought_element(&mut self, predicate: &FunctionTemplate, scope: Scope<'_>) -> Option<Datum> {
        if !predicate.body.determinism.allows_folding() {
            return None;
        }

        // No table has this number, so nothing is known about the element.
        let element = Formula::document(InputId::MAX);
        let Formula::Call(T::Eq, operands) = self.apply_inner(predicate, &element, scope) else {
            return None;
        };
        match &operands[..] {
            [subject, Formula::Constant(value)] if subject.is_same(&element) => Some(value.clone()),
            _ => None,
        }
    }

    pub(super) fn projection(&self, call: &Call, scope: Scope<'_>) -> Option<Arc<Projection>> {
        let selectors = call.arguments.iter().skip(1).map(|selector| self.constant(selector, scope));
        let path = Path::of_arguments(&selectors.collect::<Option<Vec<_>>>()?).ok()?;
        Some(Arc::new(if call.term == T::Pluck {
            Projection::Pluck(path)
        } else {
            Projection::Without(path)
        }))
    }

    /// A field of a value that has been computed without an error.
    pub(super) fn field_of(&self, object: &Formula, name: &Text) -> Formula {
        let missing = || Formula::unknown(Types::MISSING);
        match object {
            Formula::Field { input, path } if path.len() < DEPTH_MAX => {
                Formula::Field { input: *input, path: path.iter().chain([name]).cloned().collect() }
            }
            Formula::Constant(value) if value.is_plain_object() => {
                value.get(name).map_or_else(missing, Formula::Constant)
            }
            Formula::Object(fields) => fields
                .iter()
                .find(|(known, _)| known == name)
                .map_or_else(missing, |(_, value)| value.clone()),
            Formula::Projected(whole, projection) if projection.keeps(name) => self.field_of(whole, name),
            Formula::Merged(parts) => self.merged_field(parts, name),
            other => other.clone().compared(T::GetField, Datum::String(name.clone())),
        }
    }

    fn merged_field(&self, [object, patch]: &[Formula; 2], name: &Text) -> Formula {
        let old = self.field_of(object, name);
        let new = self.field_of(patch, name);
        if self.is_within(&new, Types::MISSING) {
            return old;
        }

        // Two objects are merged in turn, and a constant may contain `r.literal`.
        let no_object = Types::ANY - Types::OBJECT - Types::OTHER;
        let replaces = match &new {
            Formula::Constant(value) => (no_object - Types::ARRAYS).contains(Types::of(value.view())),
            _ => {
                self.is_within(&new, no_object - Types::MISSING)
                    || self.is_within(&new, Types::VALUES) && self.is_within(&old, no_object)
            }
        };
        if replaces { new } else { Formula::unknown(Types::ANY) }
    }

    /// The condition that a row matches the object of a `filter`.
    fn matching(&self, row: &Formula, pattern: &Formula) -> Formula {
        let mut conditions = Vec::new();
        if !matches!(pattern, Formula::Constant(_)) {
            conditions.push(Formula::test_of(pattern.clone(), Types::OBJECT));
        }
        if !self.statically(|| self.is_within(row, Types::OBJECT)) {
            conditions.push(Formula::test_of(row.clone(), Types::OBJECT));
        }

        // The order of the fields makes no difference, so those that need no proof come first.
        let mut fields = Vec::new();
        self.add_matches(row, pattern, 0, &mut fields);
        fields.sort_by_key(|(depth, _)| *depth);
        conditions.extend(fields.into_iter().map(|(_, condition)| condition));
        Formula::Call(T::And, conditions)
    }

    fn add_matches(&self, value: &Formula, pattern: &Formula, depth: usize, out: &mut Vec<(usize, Formula)>) {
        let has_room = depth < DEPTH_MAX && out.len() < VARIABLE_SIZE_MAX;
        let is_small = |fields: usize| has_room && (1..VARIABLE_SIZE_MAX).contains(&fields);
        match pattern {
            Formula::Object(fields) if is_small(fields.len()) => {
                for (name, wanted) in fields {
                    self.add_matches(&self.field_of(value, name), wanted, depth + 1, out);
                }
            }
            Formula::Constant(Datum::Object(fields)) if !fields.is_pseudo() && is_small(fields.len()) => {
                for (name, wanted) in fields {
                    self.add_matches(
                        &self.field_of(value, &name),
                        &Formula::Constant(wanted),
                        depth + 1,
                        out,
                    );
                }
            }
            Formula::Constant(wanted) if depth > 0 && (wanted.as_object().is_none() || wanted.is_time()) => {
                out.push((depth, value.clone().compared(T::Eq, wanted.clone())));
                if wanted.is_time() {
                    // The time zone has to match, too.
                    out.push((depth, Formula::unknown(Types::BOOL)));
                }
            }
            _ => out.push((depth, Formula::unknown(Types::BOOL))),
        }
    }
}

fn is_part_of_variable(mut expression: &Expression) -> bool {
    loop {
        match &expression.operation {
            Operation::Variable(_) => return true,
            Operation::Call(call) if matches!(call.term, T::Bracket | T::GetField) && !call.spliced => {
                expression = &call.arguments[0];
            }
            _ => return false,
        }
    }
}
