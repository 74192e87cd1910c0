//! How well a vector fits a query. Applications compare ranks with thresholds, so they have PostgreSQL's scale.

use std::collections::BTreeMap;

use photondb_sql_value::budget::check_time;
use photondb_sql_value::search::{
    self, Node, Operand, Operator, POSITION_MAX, Position, TsQuery, TsVector, Weight,
};
use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::covers::{Occurrence, covers};
use super::{TSQUERY, TSVECTOR};
use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::{FLOAT4, INT4, TypePattern, array_of};

/// What an occurrence counts with the weights D, C, B and A, unless a call says otherwise.
const DEFAULT_WEIGHTS: [f32; 4] = [0.1, 0.2, 0.4, 1.0];
/// The sum of `1 / n²` over all numbers, so that the rank of one word stays below its weight.
const REPETITIONS_SUM: f64 = std::f64::consts::PI * std::f64::consts::PI / 6.0;
/// Words that are further apart count as unrelated.
const RELATED_DISTANCE_MAX: u16 = 100;
/// The rank of a text that lacks the words of a conjunction.
const NO_PAIR: f32 = 1e-20;
/// Stands for the positions of a lexeme that has none.
const UNKNOWN_POSITION: [Position; 1] = [Position { number: POSITION_MAX, weight: Weight::D }];

// The bits of the argument `normalization`, by what they divide the rank.
const BY_LOG_OF_LENGTH: i64 = 1;
const BY_LENGTH: i64 = 2;
const BY_DISTANCE_OF_COVERS: i64 = 4;
const BY_LEXEMES: i64 = 8;
const BY_LOG_OF_LEXEMES: i64 = 16;
const BY_ITSELF_PLUS_ONE: i64 = 32;

const PLAIN: &[TypePattern] = &[TSVECTOR, TSQUERY, INT4];
const WEIGHTED: &[TypePattern] = &[array_of(Kind::Float4), TSVECTOR, TSQUERY, INT4];

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("ts_rank", PLAIN, FLOAT4, |call| Ranking::new(call)?.by_frequency()).optional(1),
    scalar("ts_rank", WEIGHTED, FLOAT4, |call| Ranking::new(call)?.by_frequency()).optional(1),
    scalar("ts_rank_cd", PLAIN, FLOAT4, |call| Ranking::new(call)?.by_covers()).optional(1),
    scalar("ts_rank_cd", WEIGHTED, FLOAT4, |call| Ranking::new(call)?.by_covers()).optional(1),
];

struct Ranking<'a> {
    weights: [f32; 4],
    vector: TsVector<'a>,
    query: TsQuery,
    normalization: i64,
}

impl<'a> Ranking<'a> {
    fn new(call: &Call<'a>) -> Result<Self> {
        let weights = call.value(0)?.as_array().map(read_weights).transpose()?;
        let first = usize::from(weights.is_some());
        Ok(Self {
            weights: weights.unwrap_or(DEFAULT_WEIGHTS),
            vector: search::vector(call.text(first)?)?,
            query: search::query(call.text(first + 1)?)?,
            normalization: call.optional(first + 2, Call::int)?.unwrap_or(0),
        })
    }

    fn weight(&self, position: &Position) -> f32 {
        self.weights[position.weight as usize]
    }

    /// `ts_rank`. Of the operators, only the outermost one matters.
    fn by_frequency(&self) -> Result<Value> {
        if self.vector.lexemes().is_empty() || self.query.nodes().is_empty() {
            return Ok(0.0.into());
        }

        let different: BTreeMap<&str, &Operand> =
            self.query.operands().map(|operand| (&*operand.text, operand)).collect();
        let operands: Vec<&Operand> = different.into_values().collect();
        let needs_all =
            matches!(self.query.nodes().last(), Some(Node::Binary(operator)) if *operator != Operator::Or);
        let rank = if needs_all && operands.len() > 1 {
            self.of_pairs(&operands)?
        } else {
            self.of_words(&operands)?
        };
        Ok(self.normalized(rank.into(), f64::log2, |rank| (rank as f32).into()))
    }

    /// The positions of each lexeme that an operand stands for.
    fn occurrences(&self, operand: &Operand) -> impl Iterator<Item = &[Position]> {
        let lexemes = self.vector.find(operand).iter();
        lexemes.map(
            |lexeme| if lexeme.positions.is_empty() { &UNKNOWN_POSITION[..] } else { &lexeme.positions[..] },
        )
    }

    /// The mean over the words. The n-th occurrence of one counts `1 / n²` of its weight, but the heaviest counts in full.
    fn of_words(&self, operands: &[&Operand]) -> Result<f32> {
        let mut total = 0.0_f32;
        for positions in operands.iter().flat_map(|operand| self.occurrences(operand)) {
            check_time(positions.len())?;
            let mut sum = 0.0;
            let mut heaviest = -1.0;
            let mut share_of_heaviest = 0.0;
            for (number, position) in (1_u32..).zip(positions) {
                let share = self.weight(position) / (number * number) as f32;
                sum += share;
                if self.weight(position) > heaviest {
                    (heaviest, share_of_heaviest) = (self.weight(position), share);
                }
            }
            total =
                (f64::from(total) + f64::from(heaviest + sum - share_of_heaviest) / REPETITIONS_SUM) as f32;
        }
        Ok(total / operands.len() as f32)
    }

    /// Each pair of occurrences of different words closes a part of the gap to 1: the more, the nearer they are.
    fn of_pairs(&self, operands: &[&Operand]) -> Result<f32> {
        let mut rank: Option<f32> = None;
        // A prefix is represented here by the last lexeme that it stands for.
        let mut earlier: Vec<&[Position]> = Vec::new();
        for operand in operands {
            for own in self.occurrences(operand) {
                for others in &earlier {
                    check_time(own.len() * others.len())?;
                    let is_unknown = *own == UNKNOWN_POSITION || **others == UNKNOWN_POSITION;
                    for (one, other) in
                        own.iter().flat_map(|one| others.iter().map(move |other| (one, other)))
                    {
                        let distance = match one.number.abs_diff(other.number) {
                            0 if is_unknown => POSITION_MAX,
                            0 => continue,
                            distance => distance,
                        };
                        let part = (self.weight(one) * self.weight(other) * nearness(distance)).sqrt();
                        let gap = |rank: f32| 1.0 - f64::from(rank);
                        rank = Some(rank.map_or(part, |rank| (1.0 - gap(rank) * gap(part)) as f32));
                    }
                }
            }
            earlier.extend(self.occurrences(operand).last());
        }
        Ok(rank.unwrap_or(NO_PAIR))
    }

    /// `ts_rank_cd`. Each cover adds the harmonic mean of its weights, divided by one more than its other words.
    fn by_covers(&self) -> Result<Value> {
        let mut named = BTreeMap::<(u16, Weight, &str), Vec<usize>>::new();
        for (number, operand) in self.query.operands().enumerate() {
            for lexeme in self.vector.find(operand) {
                check_time(lexeme.positions.len())?;
                for position in lexeme.positions.iter().filter(|position| operand.allows(position.weight)) {
                    named.entry((position.number, position.weight, &lexeme.text)).or_default().push(number);
                }
            }
        }
        let weights: Vec<f64> =
            named.keys().map(|(_, weight, _)| self.weights[*weight as usize].into()).collect();
        let occurrences: Vec<Occurrence> = named
            .into_iter()
            .map(|((position, ..), operands)| Occurrence { position: position.into(), operands })
            .collect();

        let mut rank = 0.0;
        let mut centres = Vec::new();
        for cover in covers(&self.query, &occurrences)? {
            let [first, last] = [cover.start(), cover.end()].map(|index| occurrences[*index].position);
            let steps = (cover.end() - cover.start()) as u32;
            // Lexemes can share a position, and then the other words cannot be counted.
            let other_words = (last - first).checked_sub(steps).unwrap_or(steps / 2);
            let mean = f64::from(steps + 1) / weights[cover].iter().map(|weight| weight.recip()).sum::<f64>();
            rank += mean / f64::from(other_words + 1);
            centres.push(f64::from(first + last) / 2.0);
        }

        let distances = centres.windows(2).map(|pair| pair[1] - pair[0]).filter(|distance| *distance > 0.0);
        let closeness: f64 = distances.map(f64::recip).sum();
        if self.normalization & BY_DISTANCE_OF_COVERS != 0 && closeness > 0.0 {
            rank /= centres.len() as f64 / closeness;
        }
        Ok(self.normalized(rank, f64::ln, |rank| rank))
    }

    /// The two rankings take logarithms of the length with different bases, and round their steps differently.
    fn normalized(&self, mut rank: f64, log_of_length: fn(f64) -> f64, round: fn(f64) -> f64) -> Value {
        let lexemes = self.vector.lexemes();
        let length = lexemes.iter().map(|lexeme| lexeme.positions.len().max(1)).sum::<usize>() as f64;
        let divisors = [
            (BY_LOG_OF_LENGTH, log_of_length(length + 1.0)),
            (BY_LENGTH, length),
            (BY_LEXEMES, lexemes.len() as f64),
            (BY_LOG_OF_LEXEMES, (lexemes.len() as f64 + 1.0).log2()),
        ];
        for (bit, divisor) in divisors {
            if self.normalization & bit != 0 && divisor > 0.0 {
                rank = round(rank / divisor);
            }
        }
        if self.normalization & BY_ITSELF_PLUS_ONE != 0 {
            rank /= round(rank + 1.0);
        }
        f64::from(rank as f32).into()
    }
}

/// Almost 1 for neighbours. It falls steeply from a distance of about five words on.
fn nearness(distance: u16) -> f32 {
    if distance > RELATED_DISTANCE_MAX {
        return 1e-30;
    }
    (1.005 + 0.05 * (f64::from(distance) / 1.5 - 2.0).exp()).recip() as f32
}

/// A negative weight stands for the default.
fn read_weights(values: &[Value]) -> Result<[f32; 4]> {
    if values.len() < DEFAULT_WEIGHTS.len() {
        return Err(Error::new(SqlState::ARRAY_SUBSCRIPT_ERROR, "array of weight is too short"));
    }
    if values.iter().any(Value::is_null) {
        return Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "array of weight must not contain nulls"));
    }

    let mut weights = DEFAULT_WEIGHTS;
    for (weight, given) in weights.iter_mut().zip(values.iter().filter_map(Value::as_float)) {
        if given > 1.0 {
            return Err(Error::invalid_parameter("weight out of range"));
        }
        if given >= 0.0 {
            *weight = given as f32;
        }
    }
    Ok(weights)
}
