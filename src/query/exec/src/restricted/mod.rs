//! Queries of restricted users: their limits, and running a query as such a user.

pub(crate) mod acting;
pub(crate) mod allow_list;
pub(crate) mod allowance;
mod limits;
pub(crate) mod shape_allowance;

pub(crate) use limits::LIMIT_REACHED;
pub use limits::{RestrictedLimits, client_network, limit_error};
