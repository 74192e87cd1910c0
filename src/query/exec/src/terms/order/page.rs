//! A late page of an `orderBy`, as in `orderBy('at').skip(20000).limit(10)`.

use photondb_plan::Input;
use photondb_plan::read::Rewrite;

use super::later_terms::table_rows;
use super::{keys, literal_number};
use crate::evaluate::Invocation;
use crate::planner::{Analysis, is_plain_selection};
use crate::value::{Kind, Value};

/// Reading fewer rows is cheaper than counting them.
const SKIPPED_ROWS_MIN: f64 = 32.0;

/// At most `take` rows of a sorted table. The first argument of the term is the sort, and its second one is the number of rows
/// before the page. `None` unless an index can count these.
pub(crate) fn indexed_page(call: &Invocation<'_>, take: usize) -> Option<Value> {
    let env = call.env;
    let skip = literal_number(env, call.expression(1).ok()?)?;
    let is_late = (SKIPPED_ROWS_MIN..=f64::from(i32::MAX)).contains(&skip) && skip.fract() == 0.0;
    if !is_late || call.call.input != Input::Sorted || !env.allows(Rewrite::Orders) {
        return None;
    }
    if take > env.options.array_size_max || env.options.has_array_limit || env.explainer().is_some() {
        return None;
    }

    // If there is no such index, the arguments are evaluated again, so they must neither cost much nor have effects.
    let (_, sort) = call.input()?;
    let (selection, sort_keys) = sort.call.arguments.split_first()?;
    if !is_plain_selection(selection) || !sort_keys.iter().all(|key| key.determinism.allows_folding()) {
        return None;
    }
    let rows = table_rows(&sort.value(0).ok()?)?;
    let page = Analysis::of(env, &rows)?.page(&rows, &keys(&sort).ok()?, skip as u64, take)?;
    Some(Value::new(Kind::SelectionArray(rows.table?, env.memory.array(page).ok()?), call.site))
}
