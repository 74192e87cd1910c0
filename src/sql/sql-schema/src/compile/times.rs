//! Dates and times. Stored functions have no session, so their time zone is UTC.
//!
//! An infinite time is a string or an array, which already sorts as it should. So it passes through all conversions.

use photondb_sql_plan::{Expr, ExprKind};
use photondb_sql_value::{Kind, Result, Type, Value};

use super::numbers::Digits;
use super::{Compiler, Term, is_independent};

const DAY_SECONDS: i64 = 86_400;
const DAY_US: i128 = 86_400_000_000;
/// The functions that return the current time.
const CLOCKS: [&str; 6] = [
    "now",
    "current_timestamp",
    "localtimestamp",
    "transaction_timestamp",
    "statement_timestamp",
    "clock_timestamp",
];

pub(super) fn is_instant(ty: Type) -> bool {
    !ty.is_array && matches!(ty.kind, Kind::Date | Kind::Timestamp | Kind::Timestamptz)
}

/// Whether values of a type are compared as [microseconds](Compiler::microseconds).
pub(super) fn is_measurable(ty: Type) -> bool {
    is_instant(ty) || ty.is(Kind::Interval)
}

/// Whether an expression is `'now'::text` as a time, which reads the clock whenever it is evaluated.
pub(crate) fn is_cast_of_now(expr: &Expr) -> bool {
    let ExprKind::Cast(operand, _) = &expr.kind else { return false };
    let mut is_now = false;
    if is_instant(expr.ty) && operand.ty.is(Kind::Text) && is_independent(operand) {
        operand.visit(&mut |part| is_now |= part.kind == ExprKind::Literal(Value::text("now")));
    }
    is_now
}

/// Whether an expression converts between instants and local times, other than in a constant.
pub(crate) fn depends_on_zone(expr: &Expr) -> bool {
    let is_zoned = |expr: &Expr| expr.ty.is(Kind::Timestamptz);
    let is_own_step_zoned = match &expr.kind {
        ExprKind::Cast(operand, _) if is_instant(operand.ty) && is_instant(expr.ty) => {
            // PostgreSQL converts a constant once, when the check is defined.
            is_zoned(operand) != is_zoned(expr) && !(is_independent(operand) && super::is_immutable(operand))
        }
        ExprKind::Call(function, arguments) => {
            matches!(function.name, "current_date" | "localtimestamp")
                // A day has 23 or 25 hours when the clocks change.
                || matches!(function.name, "date_trunc" | "+" | "-") && arguments.iter().any(is_zoned)
        }
        _ => is_cast_of_now(expr) && !is_zoned(expr),
    };
    is_own_step_zoned || expr.operands().into_iter().any(depends_on_zone)
}

/// The term `finite` for a time, unless that is infinite.
fn unless_infinite(time: &str, finite: &str) -> String {
    format!("r.branch({time}.typeOf().eq(\"PTYPE<TIME>\"), {finite}, {time})")
}

impl Compiler<'_> {
    /// A time since 1970, or a duration. ReQL's own arithmetic on times would round to milliseconds.
    pub(super) fn microseconds(&mut self, expr: &Expr) -> Result<Term> {
        let count = match self.constant(expr)? {
            Some(Value::Timestamp(i64::MIN | i64::MAX) | Value::Date(i32::MIN | i32::MAX)) => {
                return self.term(expr);
            }
            Some(Value::Timestamp(count)) => Some(count.into()),
            Some(Value::Date(days)) => Some(i128::from(days) * DAY_US),
            Some(Value::Interval(interval)) if interval.months == 0 => Some(interval.span()),
            _ => None,
        };
        if let Some(count) = count {
            return Ok(Term::required(format!("r.expr({count})")));
        }
        match &expr.kind {
            // The clock of a write is rounded. It must not be behind the time that its statement has stored.
            ExprKind::Call(function, _) if CLOCKS.contains(&function.name) => {
                Ok(Term::required("r.now().toEpochTime().mul(1e6).add(1000)"))
            }
            ExprKind::Call(function, operands)
                if matches!(function.name, "+" | "-")
                    && operands.len() == 2
                    && operands.iter().all(|operand| is_measurable(operand.ty)) =>
            {
                let method = if function.name == "+" { "add" } else { "sub" };
                let operands = [self.microseconds(&operands[0])?, self.microseconds(&operands[1])?];
                Ok(self.strict(operands, |[left, right]| {
                    let sum = format!("{left}.{method}({right})");
                    let sum = if method == "add" {
                        format!("{right}.typeOf().ne(\"NUMBER\"), {right}, {sum}")
                    } else {
                        sum
                    };
                    format!("r.branch({left}.typeOf().ne(\"NUMBER\"), {left}, {sum})")
                }))
            }
            _ if is_instant(expr.ty) => self
                .unary(expr, |time| unless_infinite(time, &format!("{time}.toEpochTime().mul(1e6).round()"))),
            _ => Err(self.refusal("an interval that has months or is not constant")),
        }
    }

    pub(super) fn cast_time(&mut self, operand: &Expr, to: Type) -> Result<Option<Term>> {
        let depends_on_zone = (operand.ty.kind == Kind::Timestamptz) != (to.kind == Kind::Timestamptz);
        // Whatever reads no column is based on the clock, which has milliseconds.
        let is_clock = is_independent(operand);
        self.can_fail |= depends_on_zone;
        Ok(match to.time_precision() {
            _ if to.kind == Kind::Date => {
                Some(self.unary(operand, |time| unless_infinite(time, &format!("{time}.date()")))?)
            }
            None | Some(6) => Some(self.term(operand)?),
            Some(digits) if is_clock => Some(self.unary(operand, |time| {
                format!("r.epochTime({time}.toEpochTime().mul(1e{digits}).round().div(1e{digits}))")
            })?),
            Some(_) => None,
        })
    }

    /// Compiles a function of dates and times, if it is a known one.
    pub(super) fn time_call(&mut self, name: &str, arguments: &[Expr]) -> Result<Option<Term>> {
        let method = if name == "+" { "add" } else { "sub" };
        Ok(Some(match (name, arguments) {
            (_, []) if CLOCKS.contains(&name) => Term::required("r.now()"),
            ("current_date", []) => Term::required("r.now().date()"),
            ("timezone", [zone, time])
                if is_instant(time.ty) && self.text_constant(zone)?.eq_ignore_ascii_case("utc") =>
            {
                self.term(time)?
            }
            ("+" | "-", [date, days]) if date.ty.is(Kind::Date) && days.ty.is(Kind::Int4) => {
                self.binary(date, days, |date, days| {
                    unless_infinite(date, &format!("{date}.{method}({days}.mul({DAY_SECONDS}))"))
                })?
            }
            ("-", [end, start]) if end.ty.is(Kind::Date) && start.ty.is(Kind::Date) => self
                .binary(end, start, |end, start| format!("{end}.sub({start}).div({DAY_SECONDS})"))?
                .with_digits(Digits::integer(9)),
            ("+" | "-", [time, interval])
                if is_instant(time.ty) && is_independent(time) && interval.ty.is(Kind::Interval) =>
            {
                let operands = [self.term(time)?, self.microseconds(interval)?];
                self.strict(operands, |[time, count]| format!("{time}.{method}({count}.div(1e6))"))
            }
            ("date_trunc", [unit, time])
                if time.ty.is(Kind::Timestamp) || is_instant(time.ty) && is_independent(time) =>
            {
                let seconds = match self.text_constant(unit)?.to_ascii_lowercase().as_str() {
                    "second" => 1,
                    "minute" => 60,
                    "hour" => 3600,
                    "day" => DAY_SECONDS,
                    _ => return Ok(None),
                };
                self.unary(time, |time| {
                    unless_infinite(
                        time,
                        &format!("r.epochTime({time}.toEpochTime().div({seconds}).floor().mul({seconds}))"),
                    )
                })?
            }
            _ => return Ok(None),
        }))
    }
}
