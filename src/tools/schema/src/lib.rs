//! Schemas as folders of files in TOML and SQL, and the plans that bring a server to them.
//!
//! * [`Schema::describe`] asks a server, with the descriptions of `photondb-restore`. [`Schema::read`] and
//!   [`Schema::write`] convert from and to [`Files`].
//! * [`Plan::new`] is a pure function of two schemas.
//! * [`apply`] runs a plan, and succeeds once the server has been seen to equal the files.
//!
//! Invariants: both sources yield one normal form, so equal schemas have equal files. Nothing records the progress of a
//! plan: the state after each query is a schema from which the next plan continues. Permissions are taken away first and
//! given last, and a table whose rules would apply to a mixture of both schemas is paused meanwhile.
//!
//! Does not know about: the disk, rows, users, the placement of tables, and the grammar of SQL. It uses ReQL for
//! everything but filling a materialized view and converting a column.

mod accounts;
mod apply;
mod conversions;
mod error;
mod files;
mod function_text;
mod live;
mod model;
mod plan;
mod sql_text;
mod times;

pub use apply::{DataLoss, Progress, SqlRunner, apply, plan};
pub use error::{Mistake, SchemaError};
pub use files::{FILE_BYTES_MAX, Files, is_schema_file, text_of_file};
pub use live::{default_databases, with_sql_schemas};
pub use model::Schema;
pub use plan::{Cost, Plan, Step};
