//! Functions of character strings and binary strings.

pub(crate) mod binary;
pub(crate) mod hashing;
pub(crate) mod quoting;
pub(crate) mod signatures;
pub(crate) mod slicing;
pub(crate) mod text;
