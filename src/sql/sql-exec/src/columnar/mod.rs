//! Values in Arrow arrays.
//!
//! The Arrow type of a column depends only on its SQL type. Strings and bytes are views, so a join that repeats a
//! large value does not copy it.

mod batch;
mod builder;
mod decimal;
mod vector;

pub(crate) use batch::Batch;
pub(crate) use builder::Builder;
pub(crate) use decimal::Decimal;
pub(crate) use vector::{Layout, Unit, Vector};
