//! Commands that combine sorted sets. A plain set counts as one in which every score is 1.

use bytes::Bytes;

use super::arguments::{integer, syntax_error, value_of, word_of};
use super::combination::{Operand, Operation, read_count_max, replace};
use super::sorted_sets::elements_reply;
use super::{Command, Outcome};
use crate::keyspace::{Collection, Elements, Keyspace, Kind};
use crate::numbers::parse_double;
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::reading("zunion", -3, |keyspace, arguments| read(keyspace, arguments, Operation::Union))
        .without_keys(),
    Command::reading("zinter", -3, |keyspace, arguments| read(keyspace, arguments, Operation::Intersection))
        .without_keys(),
    Command::reading("zdiff", -3, |keyspace, arguments| read(keyspace, arguments, Operation::Difference))
        .without_keys(),
    Command::writing("zunionstore", -4, |keyspace, arguments| store(keyspace, arguments, Operation::Union)),
    Command::writing("zinterstore", -4, |keyspace, arguments| {
        store(keyspace, arguments, Operation::Intersection)
    }),
    Command::writing("zdiffstore", -4, |keyspace, arguments| {
        store(keyspace, arguments, Operation::Difference)
    }),
    Command::reading("zintercard", -3, count_intersection).without_keys(),
];

struct Input<'a> {
    key: &'a Bytes,
    size: usize,
    weight: f64,
}

struct Request<'a> {
    operation: Operation,
    inputs: Vec<Input<'a>>,
    aggregate: fn(f64, f64) -> f64,
    with_scores: bool,
}

/// Redis counts the sum of opposite infinities as zero, and also the product of zero and infinity.
fn zero_if_nan(score: f64) -> f64 {
    if score.is_nan() { 0.0 } else { score }
}

fn sum(left: f64, right: f64) -> f64 {
    zero_if_nan(left + right)
}

/// A set or a sorted set, whose scores are multiplied by a weight.
struct Weighted {
    source: Source,
    weight: f64,
    /// In an intersection, Redis leaves later products to the aggregate even if they are not numbers.
    keeps_nan: bool,
}

enum Source {
    Set(Collection<()>),
    SortedSet(Collection<f64>),
}

impl Source {
    fn open(keyspace: &mut Keyspace<'_>, key: &Bytes) -> Result<Self, Reply> {
        let slot = keyspace.slot(key)?;
        if slot.entry_of(Kind::Set).is_ok() {
            Collection::of(slot).map(Self::Set)
        } else {
            Collection::of(slot).map(Self::SortedSet)
        }
    }

    fn len(&self) -> usize {
        match self {
            Self::Set(set) => set.len(),
            Self::SortedSet(set) => set.len(),
        }
    }
}

impl Weighted {
    fn weigh(&self, score: f64) -> f64 {
        if self.keeps_nan { score * self.weight } else { zero_if_nan(score * self.weight) }
    }
}

impl Operand<f64> for Weighted {
    fn all(&self, keyspace: &mut Keyspace<'_>) -> Result<Elements<f64>, Reply> {
        let elements = match &self.source {
            Source::Set(set) => set.all(keyspace)?.into_iter().map(|(member, ())| (member, 1.0)).collect(),
            Source::SortedSet(set) => set.all(keyspace)?,
        };
        Ok(elements.into_iter().map(|(member, score)| (member, self.weigh(score))).collect())
    }

    fn get(&self, keyspace: &mut Keyspace<'_>, member: &[u8]) -> Result<Option<f64>, Reply> {
        let score = match &self.source {
            Source::Set(set) => set.get(keyspace, member)?.map(|()| 1.0),
            Source::SortedSet(set) => set.get(keyspace, member)?,
        };
        Ok(score.map(|score| self.weigh(score)))
    }
}

impl<'a> Request<'a> {
    /// Reads the keys from their number, which is at the position `start`. Also returns the options after them.
    fn read_keys(
        keyspace: &mut Keyspace<'_>,
        arguments: &'a [Bytes],
        start: usize,
        operation: Operation,
    ) -> Result<(Self, &'a [Bytes]), Reply> {
        let key_count @ 1.. = integer(&arguments[start])? else {
            let name = String::from_utf8_lossy(&arguments[0]).to_lowercase();
            return Err(Reply::error(format!("ERR at least 1 input key is needed for '{name}' command")));
        };
        let (keys, options) =
            arguments[start + 1..].split_at_checked(key_count as usize).ok_or_else(syntax_error)?;
        let input = |key| Ok(Input { key, size: Source::open(keyspace, key)?.len(), weight: 1.0 });
        let inputs = keys.iter().map(input).collect::<Result<_, Reply>>()?;
        Ok((Self { operation, inputs, aggregate: sum, with_scores: false }, options))
    }

    fn read(
        keyspace: &mut Keyspace<'_>,
        arguments: &'a [Bytes],
        start: usize,
        operation: Operation,
    ) -> Result<Self, Reply> {
        let (mut request, options) = Self::read_keys(keyspace, arguments, start, operation)?;
        let (merges, stores) = (operation != Operation::Difference, start > 1);
        let mut rest = options.iter();
        while let Some(option) = rest.next() {
            match word_of(option, &["weights", "aggregate", "withscores"]) {
                Some("weights") if merges && rest.len() >= request.inputs.len() => {
                    for (input, weight) in request.inputs.iter_mut().zip(&mut rest) {
                        input.weight = parse_double(weight)
                            .ok_or_else(|| Reply::error("ERR weight value is not a float"))?;
                    }
                }
                Some("aggregate") if merges => {
                    request.aggregate = match word_of(value_of(&mut rest)?, &["sum", "min", "max"]) {
                        Some("sum") => sum,
                        Some("min") => |left, right| if right < left { right } else { left },
                        Some(_) => |left, right| if right > left { right } else { left },
                        None => return Err(syntax_error()),
                    };
                }
                Some("withscores") if !stores => request.with_scores = true,
                _ => return Err(syntax_error()),
            }
        }
        Ok(request)
    }

    fn combine(&mut self, keyspace: &mut Keyspace<'_>) -> Result<Elements<f64>, Reply> {
        if self.operation != Operation::Difference {
            // Redis begins with the smallest, and the order of a sum decides how it is rounded.
            self.inputs.sort_by_key(|input| input.size);
        }
        let open = |keyspace: &mut Keyspace<'_>, at: usize| {
            let Input { key, weight, .. } = self.inputs[at];
            let keeps_nan = at > 0 && self.operation == Operation::Intersection;
            Ok(Weighted { source: Source::open(keyspace, key)?, weight, keeps_nan })
        };
        self.operation.apply(keyspace, self.inputs.len(), open, |left, right| (self.aggregate)(*left, *right))
    }
}

fn read(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], operation: Operation) -> Outcome {
    let mut request = Request::read(keyspace, arguments, 1, operation)?;
    Ok(elements_reply(request.combine(keyspace)?, request.with_scores))
}

fn store(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], operation: Operation) -> Outcome {
    let elements = Request::read(keyspace, arguments, 2, operation)?.combine(keyspace)?;
    replace(keyspace, &arguments[1], elements)
}

fn count_intersection(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let (mut request, options) = Request::read_keys(keyspace, arguments, 1, Operation::Intersection)?;
    let count_max = read_count_max(options)?;
    Ok(Reply::count(request.combine(keyspace)?.len().min(count_max)))
}
