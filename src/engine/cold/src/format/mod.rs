//! Documents as the rows of a Parquet file.
//!
//! A file has a typed column for some fields, and then `_rest` and `_packed`. The first of these that applies gives the
//! value of a field:
//!
//! 1. `_packed`, the whole document. It is null unless the other columns would rebuild different bytes.
//! 2. `_rest`, a JSON object with the fields that have no column, or that their column cannot represent exactly.
//! 3. The field's column. Null means null if all documents of the file have the field, and otherwise that it is missing.
//!
//! The footer has a checksum of each column chunk, and the database keeps the checksum of the footer.

mod cells;
mod encoder;
mod footer;
mod group;
mod kind;
mod schema;

pub(crate) use cells::Cells;
pub(crate) use encoder::encode;
pub(crate) use footer::Footer;
pub(crate) use group::{FieldReader, RowGroup};
