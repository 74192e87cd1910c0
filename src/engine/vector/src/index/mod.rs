//! Vector indexes of tables.
//!
//! A document with a vector has an entry with the stamp of the vector, and one with its codes. Searches
//! compare the query with all codes. When there are many, [`upkeep`] moves them into a graph. Changes of
//! documents do not affect graphs: searches ignore a vector in a graph if its document has another stamp.

mod candidates;
mod keys;
mod method;
mod search;
mod stored_graph;
mod upkeep;

pub use self::method::VectorMethod;
pub use self::upkeep::UpkeepLimits;
