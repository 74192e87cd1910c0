//! Generates the ReQL reference: `docs/reql.md`, the pages in `docs/reql`, and the texts that the
//! explorer's completion shows. Names, signatures, summaries and lists of options come from the table
//! of terms. Explanations and examples come from the files in `texts`, whose format `texts/README.md`
//! describes. The database computes the results of the examples.
//!
//! Invariants: every term and every option has an explanation. An example that fails unexpectedly is
//! an error.
//!
//! Does not know about: how queries are evaluated, drivers.

mod completion;
mod coverage;
mod names;
mod page;
mod python;
mod sample;
mod source;

pub use source::Reference;

/// Why the reference cannot be generated.
pub type Error = Box<dyn std::error::Error>;
