//! The messages between the servers of partitioned tables.

pub(crate) fn check(bytes: &[u8]) {
    photondb_groups::is_well_formed(bytes.to_vec().into());
}
