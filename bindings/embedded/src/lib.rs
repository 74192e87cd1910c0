//! What the packages of PhotonDB for Node.js and Python share.
//!
//! Their native interface is one call: an operation of a [`Handle`] takes a text and JSON, and its [`Reply`] is JSON or
//! another handle. A [`Call`] begins on the caller's thread, where short queries also end. The caller then blocks, or
//! receives the reply through an [`Inbox`].
//!
//! Invariants:
//!
//! * No thread of the database calls into the host language.
//! * A panic becomes an error of its call.
//! * After a fork, the child neither uses nor drops what it has inherited.
//! * A process opens a directory once, however many handles it has.
//!
//! Does not know about: Node.js, Python, their values, and their drivers.

mod call;
mod cursor;
mod drivers;
mod error;
mod handle;
mod inbox;
mod instance;
mod process;
mod query;
mod session;
mod sync;
mod tree;

pub use call::Call;
pub use handle::{Handle, Reply};
pub use inbox::Inbox;
