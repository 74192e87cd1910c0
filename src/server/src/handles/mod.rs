//! The state that a leader keeps between the requests of a session: transactions, unread rows, temporary schemas.
//!
//! Each database has one [`HandleTable`], whose entries are [`Resource`]s or running requests. The session, which may be at
//! another server, chooses the id and keeps a [`Handle`]. So it can release what it has asked for without having the answer.
//!
//! Invariants:
//!
//! * Only the principal that has created an entry can use, renew or release it.
//! * A release may be lost with its server. So a resource expires unless it is renewed, or has a time limit of its own.
//!   Entries of other servers that can hold locks also have a short [lease](HandleTable::lease).
//! * The table is closed with its database, which at a leader is the end of the term. That drops all resources, and cancels
//!   all requests.
//! * Resources are dropped outside the lock of the table, because they can be large.

mod handle;
mod table;
#[cfg(test)]
mod tests;

use std::any::Any;
use std::time::Duration;

use photondb_reql::ReqlError;

pub(crate) use self::handle::CANCEL_POLL;
pub use self::handle::{Handle, HandleCalls, HandleSource};
pub use self::table::{HandleTable, RunningRequest};

/// Names an entry of a [`HandleTable`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct HandleId(pub u128);

impl HandleId {
    /// What the ids of one [`HandleSource`] have in common.
    pub fn session(self) -> u64 {
        (self.0 >> 64) as u64
    }
}

/// The state behind a handle. Dropping it frees its memory.
pub trait Resource: Any + Send {
    /// How long it is kept without a renewal. `None` if [`Resource::check`] enforces a time limit.
    fn lifetime(&self) -> Option<Duration>;

    /// Fails once it has ended by itself. The table then keeps only the error, for the owner's next request. Must not block.
    fn check(&self) -> Result<(), ReqlError> {
        Ok(())
    }

    /// Removes what it has stored. Must not block. A database that closes cannot write, and leaves that to its successor.
    fn release(&self) {}
}

/// Why a handle cannot be used or created.
#[derive(Debug, PartialEq)]
pub enum HandleError {
    /// It was released, has expired, or belongs to another owner or term.
    Lost,
    /// Its resource has ended with this error.
    Ended(ReqlError),
    /// Its owner already has this maximum number.
    TooMany(usize),
}
