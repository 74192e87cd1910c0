//! The OIDs that clients know, and those that are derived from names.

use std::collections::HashSet;

/// The user `admin`, who owns everything.
pub(crate) const OWNER: u32 = 10;
pub(crate) const CATALOG_SCHEMA: u32 = 11;
pub(crate) const PUBLIC_SCHEMA: u32 = 2200;
pub(crate) const INFORMATION_SCHEMA: u32 = 13_000;
pub(crate) const PLPGSQL_EXTENSION: u32 = 13_500;
pub(crate) const VECTOR_EXTENSION: u32 = 16_003;
pub(crate) const HEAP: u32 = 2;
pub(crate) const DEFAULT_COLLATION: u32 = 100;
pub(crate) const C_COLLATION: u32 = 950;

/// Derived OIDs lie between this and its double: above those of tables, and within what clients read as `integer`.
const DERIVED_MIN: u32 = 1 << 30;

/// Derives distinct OIDs for the rows of one system table.
#[derive(Default)]
pub(crate) struct OidAllocator(HashSet<u32>);

impl OidAllocator {
    /// The OID for a name within a parent. In the rare case that it is taken, the next free one.
    pub(crate) fn derive(&mut self, parent: u32, name: &str) -> u32 {
        let mut oid = DERIVED_MIN + crc32c::crc32c(format!("{parent}.{name}").as_bytes()) % DERIVED_MIN;
        while !self.0.insert(oid) {
            oid = DERIVED_MIN + (oid + 1) % DERIVED_MIN;
        }
        oid
    }
}

/// The OID of a database in `pg_database`.
pub fn database_oid(name: &str) -> u32 {
    OidAllocator::default().derive(0, name)
}

/// The OID of the type of a table's rows, of a view's rule, or of the table of such a type.
pub(crate) fn companion(oid: u32) -> u32 {
    oid ^ DERIVED_MIN
}

/// The OID of a column's default.
pub(crate) fn of_default(table: u32, column: &str) -> u32 {
    OidAllocator::default().derive(table, &format!("default {column}"))
}
