//! Planning how the rows of a table are read.
//!
//! What a query reads follows from its terms: the table, the keys or the range, and the functions that
//! process each row. What depends on the data is decided here when the read begins: whether filters use an
//! index, and into how many parts the read is divided. The evaluator supplies the facts, and executes the
//! result. [`ReadDescription`] shows it to users.

mod description;
mod rewrites;
mod settings;

pub use description::{Access, Outcome, ReadDescription, TermRole};
pub use rewrites::{Rewrite, Rewrites};
pub use settings::{Narrowing, Parallelism};

/// What happens to the rows of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Use {
    /// They are returned in their order, or collected in an array.
    Streamed,
    /// They are only counted.
    Counted,
    /// They are reduced to a value. The results of several parts can be combined.
    Reduced,
}

/// What the planner needs to know about a read. It asks only for what it needs, because some of these
/// facts have to be looked up in the data.
pub trait ReadFacts {
    /// Why a fact is not available.
    type Error;

    /// What happens to the rows.
    fn usage(&self) -> Use;

    /// Whether functions process the rows where the documents are stored.
    fn has_stages(&self) -> bool;

    /// Whether an index may be able to find the rows that the filters keep.
    fn has_ranges(&self) -> bool;

    /// Number of rows in the table.
    fn table_rows(&self) -> Result<u64, Self::Error>;

    /// Restricts the read to the rows that an index finds, if one of them finds at most one of
    /// `rows_per_key_min` rows.
    fn use_index(&mut self, rows_per_key_min: u64) -> Result<IndexUse, Self::Error>;

    /// Number of rows that are read.
    fn rows(&self) -> Result<u64, Self::Error>;
}

/// Whether an index restricts a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexUse {
    /// It finds few enough rows.
    Used,
    /// Each index would find too many rows.
    TooManyRows,
    /// No index is suitable.
    None,
}

/// How a read is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    /// The entries are counted in the tree, without reading documents.
    Count,
    /// The documents are read in this many parts, each by a thread of its own.
    Read {
        /// Number of parts, at least 1.
        parts: usize,
    },
    /// An index is read in the wanted order until it has given enough rows.
    Walk,
}

/// Decides how a read is executed.
#[inline]
pub fn plan_read<F: ReadFacts>(
    facts: &mut F,
    narrowing: Narrowing,
    parallelism: Parallelism,
) -> Result<Method, F::Error> {
    let usage = facts.usage();
    if facts.has_stages() {
        let has_ranges = facts.has_ranges();
        let rows = if has_ranges { facts.table_rows()? } else { 0 };
        if has_ranges && rows >= narrowing.rows_min {
            facts.use_index(narrowing.rows_per_key_min)?;
        }
    } else if usage == Use::Counted {
        return Ok(Method::Count);
    }
    let is_divided =
        usage != Use::Streamed && parallelism.threads > 1 && facts.rows()? >= parallelism.rows_min;
    Ok(Method::Read { parts: if is_divided { parallelism.threads } else { 1 } })
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::convert::Infallible;

    use super::*;

    /// A read of a table with 50,000 rows.
    struct Facts {
        usage: Use,
        has_stages: bool,
        has_ranges: bool,
        /// Number of rows that an index finds.
        found: u64,
        rows: u64,
        /// The facts that the planner has asked for.
        asked: RefCell<Vec<&'static str>>,
    }

    const TABLE_ROWS: u64 = 50_000;

    impl Facts {
        fn new(usage: Use) -> Self {
            let asked = RefCell::default();
            Self { usage, has_stages: false, has_ranges: false, found: 10, rows: TABLE_ROWS, asked }
        }

        fn filtered(usage: Use, found: u64) -> Self {
            Self { has_stages: true, has_ranges: true, found, ..Self::new(usage) }
        }

        fn plan(&mut self) -> (Method, Vec<&'static str>) {
            let parallelism = Parallelism { threads: 4, ..Parallelism::default() };
            let Ok(method) = plan_read(self, Narrowing::default(), parallelism);
            (method, self.asked.take())
        }
    }

    impl ReadFacts for Facts {
        type Error = Infallible;

        fn usage(&self) -> Use {
            self.usage
        }

        fn has_stages(&self) -> bool {
            self.has_stages
        }

        fn has_ranges(&self) -> bool {
            self.has_ranges
        }

        fn table_rows(&self) -> Result<u64, Infallible> {
            self.asked.borrow_mut().push("table_rows");
            Ok(TABLE_ROWS)
        }

        fn use_index(&mut self, rows_per_key_min: u64) -> Result<IndexUse, Infallible> {
            self.asked.borrow_mut().push("use_index");
            if self.found * rows_per_key_min > TABLE_ROWS {
                return Ok(IndexUse::TooManyRows);
            }
            self.rows = self.found;
            Ok(IndexUse::Used)
        }

        fn rows(&self) -> Result<u64, Infallible> {
            self.asked.borrow_mut().push("rows");
            Ok(self.rows)
        }
    }

    #[test]
    fn rows_are_counted_in_the_tree_unless_functions_process_them() {
        assert_eq!(Facts::new(Use::Counted).plan(), (Method::Count, vec![]));
        let mut filtered = Facts { has_stages: true, ..Facts::new(Use::Counted) };
        assert_eq!(filtered.plan(), (Method::Read { parts: 4 }, vec!["rows"]));
    }

    #[test]
    fn reads_are_divided_if_enough_rows_remain() {
        let cases = [
            (Facts::new(Use::Reduced), 4, vec!["rows"]),
            (Facts { rows: 9_999, ..Facts::new(Use::Reduced) }, 1, vec!["rows"]),
            // An index finds few rows, or too many to be worthwhile.
            (Facts::filtered(Use::Reduced, 10), 1, vec!["table_rows", "use_index", "rows"]),
            (Facts::filtered(Use::Reduced, 20_000), 4, vec!["table_rows", "use_index", "rows"]),
            (Facts::filtered(Use::Streamed, 10), 1, vec!["table_rows", "use_index"]),
        ];
        for (mut facts, parts, asked) in cases {
            assert_eq!(facts.plan(), (Method::Read { parts }, asked));
        }
    }

    #[test]
    fn short_reads_need_no_facts() {
        assert_eq!(Facts::new(Use::Streamed).plan(), (Method::Read { parts: 1 }, vec![]));
    }
}
