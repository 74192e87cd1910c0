//! Whether a text matches a query.

use super::{Node, Operand, Operator, TsQuery, TsVector};

/// A query that is prepared to be tested many times.
pub struct Matcher<'a> {
    query: &'a TsQuery,
    /// For each node, whether it is a part of a phrase, where it matters at which positions it matches.
    is_in_phrase: Vec<bool>,
}

/// Where a part of a phrase matches.
#[derive(Default)]
struct Places {
    /// The positions of the last words of its matches, in ascending order.
    ends: Vec<u32>,
    /// Whether it matches at all other positions instead.
    is_inverted: bool,
    /// The distance from the first word of a match to the last.
    width: u32,
}

impl Places {
    fn is_nowhere(&self) -> bool {
        self.ends.is_empty() && !self.is_inverted
    }

    fn contains(&self, end: u32, shift: u32) -> bool {
        end.checked_sub(shift).is_some_and(|end| self.ends.binary_search(&end).is_ok()) != self.is_inverted
    }

    /// `None` stands for a lexeme whose positions are unknown.
    fn combine(left: Option<Self>, operator: Operator, right: Option<Self>) -> Option<Self> {
        let is_nowhere = [&left, &right].map(|side| side.as_ref().is_some_and(Self::is_nowhere));
        let test =
            |left: bool, right: bool| if operator == Operator::Or { left || right } else { left && right };
        if !test(!is_nowhere[0], !is_nowhere[1]) {
            return Some(Self::default());
        }
        let left = left?;
        let right = right?;

        // The sides of `&` and `|` begin at the same word, and their match is as wide as the wider one.
        let [left_width, right_width] =
            [&left, &right].map(|side| if side.is_nowhere() { 0 } else { side.width });
        let (width, left_shift, right_shift) = match operator {
            Operator::FollowedBy(distance) => {
                let shift = u32::from(distance) + right_width;
                (left_width + shift, shift, 0)
            }
            Operator::And | Operator::Or => {
                let width = left_width.max(right_width);
                (width, width - left_width, width - right_width)
            }
        };

        let is_inverted = test(left.is_inverted, right.is_inverted);
        let mut ends: Vec<u32> = left.ends.iter().map(|end| end + left_shift).collect();
        ends.extend(right.ends.iter().map(|end| end + right_shift));
        ends.sort();
        ends.dedup();
        ends.retain(|end| {
            test(left.contains(*end, left_shift), right.contains(*end, right_shift)) != is_inverted
        });
        Some(Self { ends, is_inverted, width })
    }
}

impl<'a> Matcher<'a> {
    /// Prepares a query.
    pub fn new(query: &'a TsQuery) -> Self {
        let starts = query.starts();
        let mut is_in_phrase = vec![false; starts.len()];
        for (index, node) in query.nodes().iter().enumerate().rev() {
            if matches!(node, Node::Binary(Operator::FollowedBy(_))) && !is_in_phrase[index] {
                is_in_phrase[starts[index]..index].fill(true);
            }
        }
        Self { query, is_in_phrase }
    }

    /// Whether a vector matches, which is the result of `@@`. A lexeme without positions has every weight, and is in no phrase.
    pub fn matches(&self, vector: &TsVector<'_>) -> bool {
        self.matches_where(|_, operand| {
            let mut numbers = Vec::new();
            for lexeme in vector.find(operand) {
                if lexeme.positions.is_empty() {
                    return None;
                }
                let allowed = lexeme.positions.iter().filter(|position| operand.allows(position.weight));
                numbers.extend(allowed.map(|position| u32::from(position.number)));
            }
            numbers.sort();
            numbers.dedup();
            Some(numbers)
        })
    }

    /// Whether a text matches. `find` gets each operand with its number, and returns its ascending positions, or `None` if
    /// it occurs at unknown ones.
    pub fn matches_where(&self, mut find: impl FnMut(usize, &Operand) -> Option<Vec<u32>>) -> bool {
        let mut truths: Vec<bool> = Vec::new();
        let mut places: Vec<Option<Places>> = Vec::new();
        let mut operands = 0;
        for (node, is_in_phrase) in self.query.nodes().iter().zip(&self.is_in_phrase) {
            match (node, *is_in_phrase) {
                (Node::Operand(operand), _) => {
                    let found = find(operands, operand);
                    operands += 1;
                    if *is_in_phrase {
                        places.push(found.map(|ends| Places { ends, ..Places::default() }));
                    } else {
                        truths.push(found.is_none_or(|ends| !ends.is_empty()));
                    }
                }
                (Node::Not, true) => {
                    if let Some(Some(last)) = places.last_mut() {
                        last.is_inverted = !last.is_inverted;
                    }
                }
                (Node::Not, false) => {
                    let last = truths.pop() == Some(true);
                    truths.push(!last);
                }
                (Node::Binary(operator @ (Operator::And | Operator::Or)), false) => {
                    let both = [truths.pop(), truths.pop()].map(|side| side == Some(true));
                    truths.push(if *operator == Operator::Or {
                        both.contains(&true)
                    } else {
                        both == [true; 2]
                    });
                }
                (Node::Binary(operator), _) => {
                    let right = places.pop().flatten();
                    let combined = Places::combine(places.pop().flatten(), *operator, right);
                    if *is_in_phrase {
                        places.push(combined);
                    } else {
                        truths.push(combined.is_some_and(|places| !places.is_nowhere()));
                    }
                }
            }
        }
        truths.pop() == Some(true)
    }
}
