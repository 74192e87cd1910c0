//! Marks the last use of each variable.
//!
//! The functions of `fold` and `reduce` receive the result of the previous call. If they append to it, the
//! value can be changed in place instead of being copied, provided that there is no other reference to it.
//! So the last use of a variable takes the value out of it.
//!
//! That result, the accumulator, is often an object with several growing fields. So the last use of each of its fields
//! is marked, too.

use std::sync::Arc;

use photondb_base::stack::descend;
use photondb_datum::{Datum, Text};
use photondb_reql::{Family, TermType};

use crate::expression::{Call, Expression, FunctionTemplate, Input, Operation, Slot};

/// Maximum number of expressions that are examined in a function. The uses before them are not marked.
const EXPRESSIONS_MAX: usize = 4096;
/// The variable whose fields are tracked.
const ACCUMULATOR: Slot = Slot::Parameter(0);

/// Marks the last uses of the parameters of a function. This includes uses by inner functions that are
/// called immediately and once, such as that of `do`.
pub(crate) fn mark(function: &mut FunctionTemplate) {
    mark_within(function, EXPRESSIONS_MAX);
}

/// Returns how many more expressions may be examined.
fn mark_within(function: &mut FunctionTemplate, expressions_left: usize) -> usize {
    let mut uses = Uses { later: Vec::new(), fields: Vec::new(), expressions_left };
    uses.visit(&mut function.body);
    function.accumulator_fields = uses.fields;
    uses.expressions_left
}

/// What an expression needs of a variable.
#[derive(Clone, PartialEq, Eq)]
enum Use {
    Whole(Slot),
    /// A field of the accumulator.
    Field(Text),
    /// An item of the accumulator, counted from the start.
    Item(u64),
    /// All fields of the accumulator except these, which `merge` replaces.
    Except(Vec<Text>),
    /// All except one, whose name is computed.
    ExceptComputed,
}

impl Use {
    fn slot(&self) -> Slot {
        if let Self::Whole(slot) = self { *slot } else { ACCUMULATOR }
    }

    fn may_need_field(&self, name: &Text) -> bool {
        match self {
            Self::Whole(_) | Self::Item(_) | Self::ExceptComputed => true,
            Self::Field(needed) => needed == name,
            Self::Except(replaced) => !replaced.contains(name),
        }
    }
}

/// The variables that are used later, while a function is traversed from its end to its beginning.
struct Uses {
    later: Vec<Use>,
    /// The fields of the accumulator that are read by name.
    fields: Vec<Text>,
    expressions_left: usize,
}

impl Uses {
    /// Records the use of a variable. Returns whether there is no later one.
    fn read(&mut self, slot: Slot) -> bool {
        self.record(Use::Whole(slot))
    }

    fn record(&mut self, new: Use) -> bool {
        let is_last = self.later_of(new.slot()).next().is_none();
        if !self.later.contains(&new) {
            self.later.push(new);
        }
        is_last
    }

    fn later_of(&self, slot: Slot) -> impl Iterator<Item = &Use> {
        self.later.iter().filter(move |later| later.slot() == slot)
    }

    fn visit(&mut self, expression: &mut Expression) {
        // Above the limit, nothing is marked.
        let Some(left) = self.expressions_left.checked_sub(1) else { return };
        self.expressions_left = left;
        match &mut expression.operation {
            Operation::Constant(_) | Operation::Placeholder(_) | Operation::StrayLiteral(None) => {}
            Operation::Variable(slot) => expression.is_last_use = self.read(*slot),
            // It may be called several times.
            Operation::Function(template) => self.read_all(template),
            Operation::StrayLiteral(Some(call)) => self.visit_unordered(call),
            Operation::Call(call) if expression.grouped => self.visit_unordered(call),
            Operation::Call(call) => descend(usize::MAX, || self.visit_call(call)),
        }
    }

    fn read_all(&mut self, template: &FunctionTemplate) {
        for capture in &template.captures {
            self.read(capture.slot);
        }
    }

    fn visit_call(&mut self, call: &mut Call) {
        match call.term {
            _ if call.spliced => self.visit_unordered(call),
            TermType::Branch if call.arguments.len() % 2 == 1 => self.visit_branch(&mut call.arguments),
            TermType::Funcall => self.visit_funcall(&mut call.arguments),
            TermType::MakeObj => call.options.iter_mut().rev().for_each(|(_, option)| self.visit(option)),
            TermType::Bracket | TermType::GetField if is_on_accumulator(call) => self.visit_field(call),
            TermType::Merge if is_on_accumulator(call) && self.later_of(ACCUMULATOR).next().is_none() => {
                self.visit_merge(call)
            }
            term if call.options.is_empty() && is_in_order(term) => {
                call.arguments.iter_mut().rev().for_each(|argument| self.visit(argument));
            }
            _ => self.visit_unordered(call),
        }
    }

    /// Visits a read of one of the accumulator's fields or items.
    fn visit_field(&mut self, call: &mut Call) {
        let [accumulator, key] = &mut call.arguments[..] else { return };
        self.visit(key);
        if self.expressions_left == 0 {
            return;
        }
        if let Operation::Constant(Datum::Number(index @ 0.0..)) = key.operation {
            let index = index as u64;
            if self.later_of(ACCUMULATOR).all(|later| matches!(later, Use::Item(other) if *other != index)) {
                call.input = Input::LastOfField;
            }
            accumulator.is_last_use = self.record(Use::Item(index));
            return;
        }
        let name =
            if let Operation::Constant(Datum::String(name)) = &key.operation { Some(name) } else { None };
        if self.later_of(ACCUMULATOR).eq([&Use::ExceptComputed]) {
            call.input = Input::ReplacedField;
        } else if name.is_some_and(|name| !self.later_of(ACCUMULATOR).any(|later| later.may_need_field(name)))
        {
            let is_merged = self.later_of(ACCUMULATOR).any(|later| matches!(later, Use::Except(_)));
            call.input = if is_merged { Input::MergedField } else { Input::LastOfField };
        }
        self.fields.extend(name.filter(|name| !self.fields.contains(name)).cloned());
        accumulator.is_last_use = self.record(name.cloned().map_or(Use::Whole(ACCUMULATOR), Use::Field));
    }

    /// Visits a `merge` into the accumulator, after which that is not used.
    fn visit_merge(&mut self, call: &mut Call) {
        let [accumulator, patch] = &mut call.arguments[..] else { return };
        let kept = match &mut patch.operation {
            Operation::Call(object) if object.term == TermType::MakeObj => {
                Use::Except(object.options.iter().map(|(name, _)| name.clone()).collect())
            }
            Operation::Call(object)
                if object.term == TermType::Object
                    && object.arguments.len() == 2
                    && !object.spliced
                    && !patch.grouped =>
            {
                object.input = Input::ReplacedName;
                Use::ExceptComputed
            }
            _ => {
                self.visit(patch);
                return self.visit(accumulator);
            }
        };
        call.input = Input::Merged;
        self.record(kept);
        self.visit(patch);
    }

    /// Only one of the values is evaluated, after the tests before it.
    fn visit_branch(&mut self, arguments: &mut [Expression]) {
        let Some((otherwise, pairs)) = arguments.split_last_mut() else { return };
        let after = self.later.clone();
        self.visit(otherwise);
        for pair in pairs.chunks_exact_mut(2).rev() {
            let [test, value] = pair else { continue };
            let further = std::mem::replace(&mut self.later, after.clone());
            self.visit(value);
            for later in further {
                self.record(later);
            }
            self.visit(test);
        }
    }

    /// A function literal captures its variables after its arguments have been evaluated. Any other
    /// function is evaluated before them.
    fn visit_funcall(&mut self, arguments: &mut [Expression]) {
        let Some((function, arguments)) = arguments.split_first_mut() else { return };
        let template = match &mut function.operation {
            Operation::Function(template) => Arc::get_mut(template),
            _ => None,
        };
        let Some(template) = template else {
            arguments.iter_mut().rev().for_each(|argument| self.visit(argument));
            return self.visit(function);
        };
        for capture in template.captures.iter_mut().rev() {
            capture.is_last_use = self.expressions_left > 0 && self.read(capture.slot);
        }
        self.expressions_left = mark_within(template, self.expressions_left);
        arguments.iter_mut().rev().for_each(|argument| self.visit(argument));
    }

    /// Records the variables of a term that evaluates its arguments in another order, or several times.
    fn visit_unordered(&mut self, call: &Call) {
        let Some(left) = self.expressions_left.checked_sub(1) else { return };
        self.expressions_left = left;
        let parts = call.arguments.iter().chain(call.options.iter().map(|(_, option)| option));
        for part in parts {
            match &part.operation {
                Operation::Constant(_) | Operation::Placeholder(_) | Operation::StrayLiteral(None) => {}
                Operation::Variable(slot) => {
                    self.read(*slot);
                }
                Operation::Function(template) => self.read_all(template),
                Operation::Call(call) | Operation::StrayLiteral(Some(call)) => {
                    descend(usize::MAX, || self.visit_unordered(call));
                }
            }
        }
    }
}

/// Whether a term is applied to the accumulator, with one more argument.
fn is_on_accumulator(call: &Call) -> bool {
    matches!(call.arguments[..], [Expression { operation: Operation::Variable(ACCUMULATOR), .. }, _])
        && call.options.is_empty()
}

/// Whether a term without options evaluates its arguments in their order, and each at most once.
fn is_in_order(term: TermType) -> bool {
    match term.info().family {
        Family::Value
        | Family::Comparison
        | Family::Arithmetic
        | Family::Document
        | Family::Array
        | Family::String
        | Family::Time
        | Family::Geography
        | Family::Aggregation
        | Family::Series => true,
        // `limit` may evaluate its second argument twice.
        Family::Transformation => term != TermType::Limit,
        Family::Control => term != TermType::ForEach,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use photondb_reql::text::TextQuery;

    use super::*;
    use crate::lower;

    /// The variables of a function in their order. An exclamation mark follows the last uses.
    fn marked(function: &str) -> String {
        let query = TextQuery::parse(&format!("r.expr([]).fold(0, {function})")).expect(function);
        let plan = lower(Arc::new(query.ast)).expect(function);
        let Operation::Call(fold) = &plan.root.operation else { panic!("{function}") };
        let Operation::Function(template) = &fold.arguments[2].operation else { panic!("{function}") };
        let mut out = Vec::new();
        print(&template.body, &mut out);
        out.join(" ")
    }

    fn print(expression: &Expression, out: &mut Vec<String>) {
        let name = |slot: Slot, is_last: bool| {
            let (letter, position) = match slot {
                Slot::Parameter(position) => ('p', position),
                Slot::Capture(position) => ('c', position),
            };
            format!("{letter}{position}{}", if is_last { "!" } else { "" })
        };
        match &expression.operation {
            Operation::Variable(slot) => out.push(name(*slot, expression.is_last_use)),
            Operation::Function(template) => {
                out.push("[".to_owned());
                out.extend(template.captures.iter().map(|capture| name(capture.slot, capture.is_last_use)));
                out.push("|".to_owned());
                print(&template.body, out);
                out.push("]".to_owned());
            }
            Operation::Call(call) => {
                call.arguments.iter().for_each(|argument| print(argument, out));
                call.options.iter().for_each(|(_, option)| print(option, out));
            }
            _ => {}
        }
    }

    #[test]
    fn the_last_use_of_a_variable_is_found() {
        let cases = [
            ("(a, x) => a.append(x)", "p0! p1!"),
            ("(a, x) => a.append(a.count().add(x))", "p0 p0! p1!"),
            // The field `all` is evaluated first.
            ("(a, x) => ({n: a('n').add(1), all: a('all').append(x)})", "p0 p1! p0!"),
            ("(a, x) => r.branch(a.contains(x), a, a.append(x))", "p0 p1 p0! p0! p1!"),
            ("(a, x) => r.branch(x, a, x, a.append(1), a).append(a)", "p1 p0 p1! p0 p0 p0!"),
            ("(a, x) => a.append(x).default(a)", "p0 p1! p0!"),
        ];
        for (function, expected) in cases {
            assert_eq!(marked(function), expected, "{function}");
        }
    }

    #[test]
    fn functions_called_repeatedly_do_not_move_variables() {
        let cases = [
            ("(a, x) => x.map(y => a.append(y))", "p1! [ p0 | c0 p0 ]"),
            ("(a, x) => x.do(y => a.append(y))", "[ p0! | c0! p0! ] p1!"),
            ("(a, x) => a.do(b => a.append(b))", "[ p0! | c0! p0! ] p0"),
            ("(a, x) => x.do(y => a.append(y)).append(a)", "[ p0 | c0! p0! ] p1! p0!"),
        ];
        for (function, expected) in cases {
            assert_eq!(marked(function), expected, "{function}");
        }
    }

    #[test]
    fn terms_with_another_order_do_not_move_variables() {
        let cases = [
            ("(a, x) => a.orderBy('x').limit(x)", "p0 p1"),
            ("(a, x) => r.add(r.args(a), x)", "p0 p1"),
            ("(a, x) => a.slice(0, 1, {leftBound: x})", "p0 p1"),
        ];
        for (function, expected) in cases {
            assert_eq!(marked(function), expected, "{function}");
        }
    }
}
