//! The interface of shapes: the selections of rows that an application's replica follows.

use photondb_datum::Datum;
use photondb_reql::ReqlError;

use crate::feed::Wake;
use crate::live::{Difference, LiveRows};

/// Some shapes, which move together from one snapshot to the next. Each is known by its position. All methods may block.
pub trait Shapes: Send {
    /// Sets the callback for changes after the last [`Shapes::advance`].
    fn on_ready(&mut self, wake: Wake);

    /// Moves to the newest snapshot. Returns the changed rows of each shape, or `None` if changes were lost.
    fn advance(&mut self) -> Result<Option<Vec<Vec<Difference>>>, ReqlError>;

    /// Whether there are further changes, for which the callback may not be called.
    fn is_behind(&self) -> bool;

    /// The rows of a shape in the snapshot. A row may occur several times.
    fn scan(&self, shape: usize) -> Result<Box<dyn LiveRows>, ReqlError>;

    /// A row that the scan of this snapshot has returned, by its primary key.
    fn get(&self, shape: usize, key: &Datum) -> Result<Option<Datum>, ReqlError>;

    /// Releases the snapshot, which is not read any more.
    fn release(&mut self);

    /// Fails if the reader may no longer see the same rows. Must be called between reading rows and sending them.
    fn check_rights(&self) -> Result<(), ReqlError> {
        Ok(())
    }
}
