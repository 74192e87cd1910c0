//! A synchronous Rust client of the driver protocol. Several queries can run on one connection at
//! the same time. [`Connection::transaction`] runs several queries as one transaction.
//!
//! Invariants: responses can arrive in any order, and each is assigned to its query. Dropping an
//! unfinished cursor stops its query on the server. After a connection has failed, all further
//! calls fail.
//!
//! Does not know about: server internals, threads.
//!
//! ```no_run
//! use photondb_client::{Connection, Options, Term};
//!
//! # fn main() -> Result<(), photondb_client::ClientError> {
//! let mut connection = Connection::open(&Options::default())?;
//! let films = Term::table("films").filter(Term::function(|film| film.field("year").gt(1990)));
//! for film in connection.cursor(&films.start())? {
//!     println!("{}", film?.print());
//! }
//! # Ok(())
//! # }
//! ```

mod connection;
mod cursor;
mod error;
mod groups;
pub mod messages;
mod options;
mod response;
mod stream;
mod term;
mod transaction;
mod unreadable;

pub use connection::Connection;
pub use cursor::Cursor;
pub use error::ClientError;
pub use groups::groups_as_array;
pub use options::{ClientCertificate, Options};
pub use photondb_reql::{Constraint, Entity, ErrorKind, Reason, ReqlError};
pub use photondb_wire::{ResponseNote, ResponseType, Token};
pub use response::Response;
pub use term::Term;
pub use transaction::{Queryable, Transaction};
pub use unreadable::UnreadableRow;
