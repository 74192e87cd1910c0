//! The terms and options that restricted principals may use.
//!
//! Whatever is not listed here is refused, so a new term or option is closed until it is added. Plans are shared between
//! principals, so the lists are checked each time a plan runs.

use photondb_datum::Text;
use photondb_reql::{ErrorKind, TermType};

use crate::environment::{Environment, QueryContext};
use crate::error::{EvalError, Result};
use crate::plugin::check_public;

macro_rules! is_one_of {
    ($term:expr; $($listed:ident)+) => {
        matches!($term, $(TermType::$listed)|+)
    };
}

/// Whether restricted principals may use a term. It must reach nothing but documents, and those only through a table
/// handle.
fn is_open_term(term: TermType) -> bool {
    is_one_of! { term;
        Datum MakeArray MakeObj Binary Minval Maxval Var ImplicitVar Func Funcall Args Call Ask
        Branch Or And Not Default Error ForEach TypeOf CoerceTo Eq Ne Lt Le Gt Ge
        Add Sub Mul Div Mod Floor Ceil Round BitAnd BitOr BitXor BitNot BitSal BitSar Random
        Db Table Get GetAll Between Filter Insert Update Replace Delete
        Map ConcatMap OrderBy Asc Desc Skip Limit Slice Nth OffsetsOf IsEmpty Union Sample Fold Range Changes
        Reduce Count Sum Avg Min Max Distinct Contains Group Ungroup
        Percentile Correlation Resample MovingAverage Rate Fft InnerJoin OuterJoin EqJoin Zip
        GetField Bracket Keys Values Object HasFields WithFields Pluck Without Merge Literal
        Append Prepend Difference SetInsert SetIntersection SetUnion SetDifference InsertAt DeleteAt ChangeAt SpliceAt
        Match Split Upcase Downcase Json ToJsonString Format Uuid
        Now Iso8601 ToIso8601 EpochTime ToEpochTime Time InTimezone Timezone During Date TimeOfDay
        Year Month Day DayOfWeek DayOfYear Hours Minutes Seconds
        Monday Tuesday Wednesday Thursday Friday Saturday Sunday
        January February March April May June July August September October November December
        GeoJson ToGeoJson Point Line Polygon PolygonSub Circle Fill Distance Intersects Includes
        GetIntersecting GetNearest
    }
}

/// The options that restricted principals may pass to a term or a query, sorted. Some values of `explain`,
/// `ignore_write_hook`, `profile` and `read_mode` are refused where they are evaluated.
#[rustfmt::skip]
const OPEN_OPTIONS: &[&str] = &[
    "_EVAL_FLAGS_", "_NO_RECURSE_", "_SHORTCUT_", "array_limit", "base", "binary_format", "changefeed_queue_size",
    "conflict", "db", "default", "default_timezone", "durability", "emit", "explain", "fill", "final_emit",
    "first_batch_scaledown_factor", "float", "geo_system", "group_format", "ignore_write_hook", "include_initial",
    "include_offsets", "include_states", "include_types", "index", "interleave", "left_bound", "max_batch_bytes",
    "max_batch_rows", "max_batch_seconds", "max_dist", "max_results", "memory_limit", "method", "min_batch_rows",
    "multi", "non_atomic", "noreply", "num_vertices", "ordered", "outer", "profile", "query_timeout", "read_mode",
    "return_changes", "right_bound", "squash", "time_format", "timezone", "unit", "without_rewrites",
];

/// The error for something that restricted principals may not use. `what` begins the sentence.
#[cold]
pub(crate) fn refused(what: &str) -> EvalError {
    EvalError::new(ErrorKind::Permission, format!("{what} is not available to restricted users."))
}

/// Refuses a query of a restricted principal that has a term or an option that is not listed. Must precede the
/// evaluation of its options, which can be any expressions.
#[inline]
pub(crate) fn check_query<'a>(env: &Environment, run_options: impl Iterator<Item = &'a Text>) -> Result<()> {
    match env.query()? {
        query if query.is_restricted() => check_restricted(query, env, &mut run_options.map(Text::as_str)),
        _ => Ok(()),
    }
}

#[inline(never)]
fn check_restricted(
    query: &QueryContext,
    env: &Environment,
    run_options: &mut dyn Iterator<Item = &str>,
) -> Result<()> {
    for name in run_options {
        check_option(name)?;
    }
    if env.options.profile && !query.principal.is_acting() {
        return Err(refused("The option `profile`"));
    }
    check_terms(env)
}

/// Refuses to explain the query of a restricted principal. Plans contain the numbers of all rows.
pub(crate) fn check_explain(query: &QueryContext) -> Result<()> {
    if query.is_restricted() { Err(refused("`explain`")) } else { Ok(()) }
}

fn check_terms(env: &Environment) -> Result<()> {
    let ast = &env.ast;
    for (site, term) in ast.terms() {
        if !is_open_term(term) && ast.builtin_call(site).is_none() {
            let closed = || refused(&format!("`{}`", term.info().method)).at(site);
            check_public(env, ast.plugin_call(site).ok_or_else(closed)?).map_err(|error| error.at(site))?;
        }
        if term != TermType::MakeObj {
            let mut names = ast.optargs(site).iter().map(|(name, _)| name.as_str());
            names.try_for_each(check_option).map_err(|error| error.at(site))?;
        }
    }
    Ok(())
}

fn check_option(name: &str) -> Result<()> {
    OPEN_OPTIONS.binary_search(&name).map(drop).map_err(|_| refused(&format!("The option `{name}`")))
}

#[cfg(test)]
mod tests {
    use photondb_reql::{Effect, Family, GLOBAL_OPTARGS, TERMS};

    use super::*;

    #[test]
    fn open_terms_only_read_or_write_documents() {
        for info in TERMS.iter().filter(|info| is_open_term(info.term)) {
            let writes_documents = info.family == Family::Write || info.term == TermType::Call;
            assert!(info.effect == Effect::Read || writes_documents, "{}", info.name);
        }
    }

    #[test]
    fn open_options_exist_and_are_sorted() {
        assert!(OPEN_OPTIONS.is_sorted());
        assert!(OPEN_OPTIONS.iter().all(|name| GLOBAL_OPTARGS.contains(name)));
    }
}
