//! Aggregate functions, grouped by the kind of their state.

pub(crate) mod collection;
pub(crate) mod ordered;
pub(crate) mod reduction;
pub(crate) mod statistics;

use crate::function::Accumulator;

fn start<State: Accumulator + Default + 'static>() -> Box<dyn Accumulator> {
    Box::<State>::default()
}
