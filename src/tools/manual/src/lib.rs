//! The manual, which the program contains so that it matches its version and needs no network: the Markdown of `docs`
//! without its pictures, a search in it, and the routes through which the admin interface reads both.
//!
//! Every edit of a page compiles this crate again, so only the topmost crates may depend on it.
//!
//! Invariants: no file is read at run time. The index of the search takes time and memory only after the first search.
//!
//! Does not know about: how Markdown is shown, and who may read it.

mod page;
mod routes;
mod search;

pub use page::{Page, Section, anchor, page, pages};
pub use routes::routes;
pub use search::{Passage, search};
