//! Random queries on small tables, executed in several ways that must return the same result: with
//! an index or a filter, on tables or arrays, with one or several threads, in large or small
//! batches, and as built or after decoding. [`rules`] compares them under row rules, and
//! [`rewrites`] with and without the planner.
//!
//! Invariants: a seed determines the rows and the query. Queries are well typed if their rows are,
//! so that most of them succeed. If a query fails, it must fail in the same way each time.
//!
//! Does not know about: the correct result, only that all ways must return the same.

mod change;
mod dice;
mod draft;
mod expression;
mod index;
mod judge;
mod recipe;
pub mod rewrites;
mod rows;
pub mod rules;
mod source;
mod stage;
mod terminal;
mod world;

pub use change::{random_change, random_row};
pub use dice::Dice;
pub use draft::{Draft, Order, Shape};
pub use judge::{Disagreement, compare, judge, judge_seed};
pub use recipe::Recipe;
pub use world::{World, WorldError};

/// Returns the random query of a seed in its two forms.
pub fn query(seed: u64) -> Draft {
    Recipe::new(seed).draft()
}
