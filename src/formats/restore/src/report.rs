//! What a restore has to tell.

use std::fmt;

use photondb_datum::Datum;

use crate::target::TableName;

/// The outcome of a restore that has run to its end.
#[derive(Debug, Default)]
pub struct Report {
    /// Number of indexes that the tables have got, or had already.
    pub indexes: u64,
    /// What differs from the saved state.
    pub remarks: Vec<Remark>,
    /// The tables whose expiry is paused, each with its saved `ttl`. They have a remark, too.
    pub paused: Vec<(TableName, Datum)>,
}

/// One difference from the saved state. Its text may quote documents.
#[derive(Debug)]
pub struct Remark {
    /// How much it matters.
    pub severity: Severity,
    /// A sentence without a full stop, or one that ends with an error of the server.
    pub text: String,
}

/// How much a difference matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// It follows from what was asked for.
    Note,
    /// The user has to act, but the restore has done all that it could.
    Warning,
    /// The server has refused something.
    Failure,
}

impl Report {
    pub(crate) fn add(&mut self, severity: Severity, text: String) {
        self.remarks.push(Remark { severity, text });
    }
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
