//! Shows the tables of the catalog to SQL, and runs the statements that define them.
//!
//! Invariants:
//!
//! Constraints and defaults become declarations, which hold for every protocol. An expression is compiled to a ReQL
//! function with the same results, or else left to SQL, which then has to see each write. A statement needs the permissions
//! that the same change needs in ReQL, except that `create` suffices for a new object. It
//! changes tables with one command of the catalog, so it takes effect completely or not at all.
//!
//! Does not know about: connections, or how queries and transactions are run.
//!
//! # Transactions and user tables
//!
//! A definition within a transaction runs on a branch of the catalog, with the same code as any other. It locks and holds
//! the tables that it changes, and takes the rows of the transaction into account (`sql-schema::change::locking`).
//!
//! A user table is declared with `_user` before each key. `sql-schema` hides that from the planner, and `sql-tables`
//! puts the caller before each range (`docs/decisions/034-table-types.md`).

mod calls;
mod change;
mod compile;
mod dependents;
mod describe;
mod described_indexes;
mod draft;
mod enums;
mod errors;
mod hidden_columns;
mod host;
mod index_formulas;
mod lookup;
mod notes;
mod routines;
mod sequence;
mod statements;
mod types;
mod versions;
mod violations;

use photondb_catalog::namespaces;

pub use change::{ViewRows, bulk_load};
pub use dependents::notes_in_schema;
pub use describe::{HIDDEN_KEY, describe, needs_sample, table_oid};
pub use draft::mentions;
pub use enums::{enumeration, enumeration_with_oid};
pub use errors::{catalog_error, conflict, reql_error, table_error};
pub use host::{Host, OpenWork, RowFunction};
pub use lookup::TEMPORARY_SCHEMA;
pub use photondb_catalog::namespaces::{
    function_databases, root_database, schema_database, schema_name, schemas_of,
};
pub use routines::{check_execute, function_table, holds_functions, is_granted};
pub use sequence::Sequence;
pub use statements::{
    check_complete, define, define_object, define_routine, discard_temporary_tables, drop_committed_tables,
    refresh, replace_for_load, table_options, truncate_on_fork,
};
pub use versions::{SchemaVersion, VersionColumn, schema_versions};
pub use violations::{refused_row, refused_write};
