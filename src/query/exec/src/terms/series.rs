//! Statistics on series. The numbers of all rows are collected next to the data and then processed
//! together. Rows without one of the numbers are left out. The order of the rows is irrelevant.

use std::sync::Arc;

use photondb_datum::{Datum, pseudo};
use photondb_series::{BucketMethod, Gaps, Point, Steps, Windows};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::Shortcut;
use crate::memory::{Purpose, Reservation};
use crate::sequence::{
    Batch, NumberCollector, Numbers, RowStream, Sequence, Source, Statistic, Terminal, TerminalAnswer, empty,
};
use crate::value::{Kind, Value, number};

pub(crate) fn percentile(call: &Invocation<'_>) -> Result<Value> {
    let sequence = call.sequence(0)?;
    let percentages = call.datum(1)?;
    let percentage = |datum: Datum| match number(&datum)? {
        percentage if (0.0..=100.0).contains(&percentage) => Ok(percentage),
        other => Err(EvalError::logic(format!("A percentage must be between 0 and 100, not {other}."))),
    };
    let calculation = match percentages {
        Datum::Array(several) => {
            Calculation::Percentiles(several.iter().map(percentage).collect::<Result<_>>()?)
        }
        single => Calculation::Percentile(percentage(single)?),
    };
    run(call, sequence, 2, calculation)
}

pub(crate) fn correlation(call: &Invocation<'_>) -> Result<Value> {
    run(call, call.sequence(0)?, 1, Calculation::Correlation)
}

pub(crate) fn resample(call: &Invocation<'_>) -> Result<Value> {
    let sequence = call.sequence(0)?;
    let length = call.value(3)?.into_number()?;
    let (unit, zone) = (call.option_text("unit")?, call.option_text("timezone")?);
    let windows = Windows::new(length, unit.as_deref(), zone.as_deref())
        .map_err(|error| EvalError::logic(error.to_string()))?;
    let method = choice(call, "method", &BUCKET_METHODS)?.unwrap_or_default();
    let gaps = match call.option_datum("fill")? {
        None => method.gaps(),
        Some(Datum::Null) => Gaps::Empty,
        Some(Datum::Number(value)) => Gaps::Constant(value),
        Some(_) => choice(call, "fill", &[("previous", Gaps::Previous), ("linear", Gaps::Linear)])?
            .unwrap_or_default(),
    };
    run(call, sequence, 1, Calculation::Resample { windows, method, gaps })
}

pub(crate) fn moving_average(call: &Invocation<'_>) -> Result<Value> {
    let sequence = call.sequence(0)?;
    let seconds = seconds(call)?;
    let is_exponential = choice(call, "method", &[("simple", false), ("exponential", true)])?;
    let calculation = match is_exponential {
        Some(true) => Calculation::ExponentialAverage { half_life: seconds },
        _ => Calculation::MovingAverage { seconds },
    };
    run(call, sequence, 1, calculation)
}

pub(crate) fn rate(call: &Invocation<'_>) -> Result<Value> {
    run(call, call.sequence(0)?, 1, Calculation::Rate)
}

pub(crate) fn fft(call: &Invocation<'_>) -> Result<Value> {
    run(call, call.sequence(0)?, 1, Calculation::Spectrum)
}

/// While so many rows are created, a cancelled query continues.
const ROWS_BETWEEN_CHECKS: usize = 4096;

const BUCKET_METHODS: [(&str, BucketMethod); 7] = [
    ("avg", BucketMethod::Average),
    ("sum", BucketMethod::Sum),
    ("min", BucketMethod::Min),
    ("max", BucketMethod::Max),
    ("first", BucketMethod::First),
    ("last", BucketMethod::Last),
    ("count", BucketMethod::Count),
];

/// The last argument, which must be a positive number.
fn seconds(call: &Invocation<'_>) -> Result<f64> {
    match call.value(3)?.into_number()? {
        seconds if seconds > 0.0 => Ok(seconds),
        other => Err(EvalError::logic(format!("The number of seconds must be positive, not {other}."))),
    }
}

/// An option that is one of several words.
fn choice<T: Copy>(call: &Invocation<'_>, option: &str, choices: &[(&str, T)]) -> Result<Option<T>> {
    let Some(word) = call.option_text(option)? else { return Ok(None) };
    if let Some((_, chosen)) = choices.iter().find(|(name, _)| *name == word.as_str()) {
        return Ok(Some(*chosen));
    }
    let names: Vec<String> = choices.iter().map(|(name, _)| format!("`{name}`")).collect();
    Err(EvalError::logic(format!("Unknown `{option}` `{word}`: it can be {}.", names.join(", "))))
}

/// Collects the numbers that the arguments from `first` on return for each row, at most two, and
/// calculates the result from them.
fn run(call: &Invocation<'_>, sequence: Sequence, first: usize, calculation: Calculation) -> Result<Value> {
    let positions = first..call.count().min(first + 2);
    let functions =
        positions.map(|position| call.function(position, Shortcut::Field)).collect::<Result<_>>()?;
    let series = Arc::new(SeriesStatistic { env: Arc::clone(call.env), calculation });
    let statistic = sequence.is_grouped().then(|| Arc::clone(&series) as Arc<dyn Statistic>);
    let collector = Arc::new(NumberCollector { functions, statistic });
    let numbers = match sequence.run(call.env, Terminal::Numbers(collector))? {
        TerminalAnswer::Grouped(groups) => return Ok(Value::new(Kind::Grouped(groups), call.site)),
        TerminalAnswer::Single(datum) => Numbers::of_datum(&datum).unwrap_or_default(),
    };
    match series.calculate(numbers)? {
        Outcome::Value(datum) => call.answer(datum),
        Outcome::Rows(rows) => {
            let options = &call.env.options;
            if rows.count > options.array_size_max && !options.has_array_limit {
                let stream = Sequence::new(Source::Stream(Box::new(rows)), false, call.site);
                return call.answer_sequence(stream);
            }
            call.answer(rows.into_datum(call.env)?)
        }
    }
}

/// What is calculated from the numbers.
enum Calculation {
    Percentile(f64),
    Percentiles(Vec<f64>),
    Correlation,
    Resample { windows: Windows, method: BucketMethod, gaps: Gaps },
    MovingAverage { seconds: f64 },
    ExponentialAverage { half_life: f64 },
    Rate,
    Spectrum,
}

struct SeriesStatistic {
    env: Arc<Environment>,
    calculation: Calculation,
}

enum Outcome {
    Value(Datum),
    Rows(SeriesRows),
}

/// The rows of a result. Each is only created when it is read, because it needs much more memory than
/// its numbers.
struct SeriesRows {
    rows: Box<dyn Iterator<Item = Datum> + Send>,
    count: usize,
    /// The memory of the numbers, and of rows that are not yet part of a counted value.
    memory: Reservation,
}

impl Statistic for SeriesStatistic {
    fn compute(&self, numbers: Numbers) -> Result<Datum> {
        match self.calculate(numbers)? {
            Outcome::Value(datum) => Ok(datum),
            Outcome::Rows(rows) => rows.into_datum(&self.env),
        }
    }
}

impl SeriesStatistic {
    fn calculate(&self, mut numbers: Numbers) -> Result<Outcome> {
        let mut memory = Reservation::new(Purpose::Rows);
        // The collected numbers, a sorted copy and the result.
        memory.grow(&self.env.memory, 3 * size_of_val(numbers.list.as_slice()))?;
        let has_times = numbers.has_times;
        let points = match &self.calculation {
            Calculation::Percentile(percentage) => {
                let found = percentiles(&mut numbers, &[*percentage])?;
                return Ok(Outcome::Value(found.into_iter().next().unwrap_or(Datum::Null)));
            }
            Calculation::Percentiles(percentages) => {
                return Ok(Outcome::Value(Datum::Array(percentiles(&mut numbers, percentages)?.into())));
            }
            Calculation::Correlation => return correlation_of(&numbers).map(Outcome::Value),
            Calculation::Resample { windows, method, gaps } => {
                let points = sorted_points(numbers);
                return self.resampled(&points, windows, (*method, *gaps), has_times, memory);
            }
            Calculation::Spectrum => {
                memory.grow(&self.env.memory, photondb_series::spectrum_bytes(numbers.list.len() / 2))?;
                return spectrum(&sorted_points(numbers), memory);
            }
            Calculation::MovingAverage { seconds } => {
                photondb_series::moving_average(&sorted_points(numbers), *seconds)
            }
            Calculation::ExponentialAverage { half_life } => {
                photondb_series::exponential_average(&sorted_points(numbers), *half_life)
            }
            Calculation::Rate => photondb_series::rate(&sorted_points(numbers)),
        };
        points.iter().try_for_each(|point| Datum::number(point.value).map(drop))?;
        let row = move |point: Point| {
            Datum::object([("time", moment(point.time, has_times)), ("value", Datum::Number(point.value))])
        };
        Ok(SeriesRows::outcome(points, row, memory))
    }

    fn resampled(
        &self,
        points: &[Point],
        windows: &Windows,
        (method, gaps): (BucketMethod, Gaps),
        has_times: bool,
        mut memory: Reservation,
    ) -> Result<Outcome> {
        let steps = Steps::new(points, windows).map_err(|error| EvalError::logic(error.to_string()))?;
        // A conversion to an integer ends at the highest one.
        let count = steps.count() as usize;
        if self.env.options.has_array_limit {
            self.env.check_array_size(count)?;
        }
        memory.grow(&self.env.memory, count.saturating_mul(size_of::<photondb_series::Bucket>()))?;
        let buckets = steps.resample(method, gaps);
        buckets
            .iter()
            .filter_map(|bucket| bucket.value)
            .try_for_each(|value| Datum::number(value).map(drop))?;
        let windows = windows.clone();
        let row = move |bucket: photondb_series::Bucket| {
            let value = bucket.value.map_or(Datum::Null, Datum::Number);
            let time = match windows.offset_at(bucket.time).filter(|_| has_times) {
                Some(offset) => pseudo::time(bucket.time, &offset),
                None => moment(bucket.time, has_times),
            };
            Datum::object([("time", time), ("value", value)])
        };
        Ok(SeriesRows::outcome(buckets, row, memory))
    }
}

/// A time in the form that the rows had.
fn moment(seconds: f64, is_time: bool) -> Datum {
    if is_time { pseudo::time(seconds, pseudo::TIME_ZONE_UTC) } else { Datum::Number(seconds) }
}

fn sorted_points(numbers: Numbers) -> Vec<Point> {
    let (pairs, _) = numbers.list.as_chunks::<2>();
    let mut points: Vec<Point> = pairs.iter().map(|[time, value]| Point::new(*time, *value)).collect();
    photondb_series::sort(&mut points);
    points
}

fn percentiles(numbers: &mut Numbers, percentages: &[f64]) -> Result<Vec<Datum>> {
    let found = photondb_series::percentiles(&mut numbers.list, percentages);
    let found = found.ok_or_else(|| empty("take a percentile of", "percentile"))?;
    Ok(found.into_iter().map(|value| moment(value, numbers.has_times)).collect())
}

fn correlation_of(numbers: &Numbers) -> Result<Datum> {
    let (pairs, _) = numbers.list.as_chunks::<2>();
    let pairs: Vec<(f64, f64)> = pairs.iter().map(|[left, right]| (*left, *right)).collect();
    photondb_series::correlation(&pairs).map(Datum::Number).ok_or_else(|| {
        EvalError::absent(
            "The correlation is not defined, because fewer than two rows have both numbers, or one of them is \
             always the same.",
        )
    })
}

fn spectrum(points: &[Point], memory: Reservation) -> Result<Outcome> {
    let waves = photondb_series::spectrum(points).map_err(|_uneven| {
        EvalError::logic("The times must be evenly spaced for `fft`.  Use `resample` with `fill` before it.")
    })?;
    for wave in &waves {
        Datum::number(wave.frequency)?;
        Datum::number(wave.amplitude)?;
    }
    let row = |wave: photondb_series::Wave| {
        Datum::object([
            ("frequency", Datum::Number(wave.frequency)),
            ("amplitude", Datum::Number(wave.amplitude)),
            ("phase", Datum::Number(wave.phase)),
        ])
    };
    Ok(SeriesRows::outcome(waves, row, memory))
}

impl SeriesRows {
    fn outcome<T: Send + 'static>(
        items: Vec<T>,
        row: impl Fn(T) -> Datum + Send + 'static,
        memory: Reservation,
    ) -> Outcome {
        Outcome::Rows(Self { count: items.len(), rows: Box::new(items.into_iter().map(row)), memory })
    }

    fn into_datum(mut self, env: &Arc<Environment>) -> Result<Datum> {
        env.check_array_size(self.count)?;
        let mut rows = Vec::with_capacity(self.count);
        for row in self.rows {
            if rows.len().is_multiple_of(ROWS_BETWEEN_CHECKS) {
                env.check_cancelled()?;
            }
            self.memory.grow(&env.memory, size_of::<Datum>() + row.unguarded_bytes())?;
            rows.push(row);
        }
        // The array is counted as long as it exists.
        drop(self.memory);
        env.array(rows)
    }
}

impl RowStream for SeriesRows {
    fn next_batch(&mut self, budget: &photondb_table::Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        for row in self.rows.by_ref() {
            out.push(row);
            self.count -= 1;
            if batch.is_full(out) {
                break;
            }
        }
        Ok(self.count > 0)
    }
}
