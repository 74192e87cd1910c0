//! Compiling terms that search or count the elements of an array.

use photondb_datum::{Array, Datum};
use photondb_plan::{Call, Expression, FunctionTemplate, Operation};
use photondb_reql::TermType as T;

use super::Compiler;
use crate::row_expression::elements::{ELEMENTS_MAX, Elements};
use crate::row_expression::members::{MEMBERS_MIN, Members};
use crate::row_expression::strings::any_of;
use crate::row_expression::{Comparison, RowExpression};

/// Maximum size of the patterns that are computed in advance for a list of keywords.
const KEYWORDS_BYTES_MAX: usize = 256 * 1024;

impl Compiler<'_> {
    pub(super) fn contains(&self, arguments: &[Expression], depth: usize) -> Option<RowExpression> {
        let (array, wanted) = arguments.split_first()?;
        let array = self.operand(array, depth)?;
        let items =
            if let RowExpression::Constant(Datum::Array(items)) = &array { Some(items) } else { None };
        match (wanted, items) {
            ([Expression { operation: Operation::Function(function), .. }], _) => {
                if let Some(keywords) = items.and_then(|items| self.keywords(items, function, depth)) {
                    return Some(RowExpression::Truth(Box::new(keywords)));
                }
                let predicate = self.predicate(function, &[], depth)?;
                Some(RowExpression::Any(self.elements(array, predicate)))
            }
            ([value], Some(items)) if items.len() >= MEMBERS_MIN => {
                let value = Box::new(self.operand(value, depth)?);
                Some(RowExpression::Member(Members::new(self.env, items)?, value))
            }
            // Within an inner function, the evaluator builds a hash table for the array of each row.
            (_, None) if self.captured_rows.is_some() => None,
            _ => Some(RowExpression::Contains(Box::new(array), self.operands(wanted, depth)?)),
        }
    }

    /// Compiles `words.contains(word => row('text').match(word))` as one match with many patterns.
    fn keywords(&self, words: &Array, function: &FunctionTemplate, depth: usize) -> Option<RowExpression> {
        let mut matches = words.iter().map(|word| self.predicate(function, &[word], depth));
        let (first, mut bytes) = (matches.next()??, 0);
        matches.try_fold(first, |all, next| {
            let next = next?;
            let RowExpression::Match(_, patterns) = &next else { return None };
            bytes += patterns.bytes();
            Some(any_of(vec![all, next]))
                .filter(|all| matches!(all, RowExpression::Match(..)) && bytes <= KEYWORDS_BYTES_MAX)
        })
    }

    /// Compiles `count` or `isEmpty`.
    pub(super) fn size(&self, call: &Call, depth: usize) -> Option<RowExpression> {
        let is_count = call.term == T::Count;
        let arguments = match &call.arguments[..] {
            [Expression { operation: Operation::Call(input), .. }] if self.is_plain_filter(input) => {
                &input.arguments
            }
            arguments => arguments,
        };
        let array = self.operand(arguments.first()?, depth)?;
        let function = match arguments {
            [_] if is_count => return Some(RowExpression::Count(Box::new(array))),
            [_] => return Some(RowExpression::IsEmpty(Box::new(array))),
            [_, Expression { operation: Operation::Function(function), .. }] => function,
            _ => return None,
        };
        // A constant object would be a pattern.
        let predicate = self
            .predicate(function, &[], depth)
            .filter(|body| !matches!(body, RowExpression::Constant(_)))?;
        let count = RowExpression::CountOf(self.elements(array, predicate));
        Some(match is_count {
            true => count,
            false => {
                RowExpression::Comparison(Comparison::Equal, vec![count, RowExpression::Constant(0.into())])
            }
        })
    }

    fn elements(&self, array: RowExpression, predicate: RowExpression) -> Box<Elements> {
        Box::new(Elements { array, predicate, cancel: self.env.cancel.clone() })
    }

    /// Whether a term is a filter that no option affects.
    fn is_plain_filter(&self, call: &Call) -> bool {
        call.term == T::Filter
            && call.options.is_empty()
            && !call.spliced
            && self.env.options.array_size_max >= ELEMENTS_MAX
    }

    /// Compiles an inner function for a constant argument, or without one for [`Elements`].
    fn predicate(
        &self,
        function: &FunctionTemplate,
        arguments: &[Datum],
        depth: usize,
    ) -> Option<RowExpression> {
        // The evaluator runs nested loops, because it computes their invariant parts only once.
        if function.parameters.len() != 1 || self.captured_rows.is_some() {
            return None;
        }
        let capture = |slot| match self.parameter(slot) {
            Some(position) => (Datum::Null, Some(position + usize::from(arguments.is_empty()))),
            None => (self.frame().read(slot, false), None),
        };
        let (captures, rows): (Vec<_>, Vec<_>) =
            function.captures.iter().map(|captured| capture(captured.slot)).unzip();
        Compiler { env: self.env, captures: &captures, captured_rows: Some(&rows), arguments }
            .operand(&function.body, depth)
    }
}
