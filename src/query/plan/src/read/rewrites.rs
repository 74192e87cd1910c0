//! The kinds of rewrites, which a query can switch off.

/// A way in which the planner departs from a query as it is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rewrite {
    /// Indexes that the query has not named find and count the rows of filters.
    Indexes,
    /// Filters run before sorts, joins and the terms that reshape rows.
    Filters,
    /// Rows are not reshaped if they are only counted, skipped or cut off.
    Projections,
    /// The first rows of an order are read from an index.
    Orders,
    /// Joins and subqueries look up equal values.
    Joins,
    /// A group keeps only the rows that its result needs.
    Groups,
    /// The column cache replaces an index that finds a large part of its table.
    Columns,
}

impl Rewrite {
    /// All rewrites, with their names in the run option `without_rewrites`.
    pub const ALL: [(&str, Self); 7] = [
        ("indexes", Self::Indexes),
        ("filters", Self::Filters),
        ("projections", Self::Projections),
        ("orders", Self::Orders),
        ("joins", Self::Joins),
        ("groups", Self::Groups),
        ("columns", Self::Columns),
    ];
}

/// The rewrites that a query allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rewrites(u8);

impl Rewrites {
    /// The default.
    pub const ALL: Self = Self(u8::MAX);
    /// The query runs as it is written.
    pub const NONE: Self = Self(0);

    /// Whether a rewrite is allowed.
    pub fn has(self, rewrite: Rewrite) -> bool {
        self.0 & (1 << rewrite as u8) != 0
    }

    /// Switches a rewrite off.
    #[must_use]
    pub fn without(self, rewrite: Rewrite) -> Self {
        Self(self.0 & !(1 << rewrite as u8))
    }
}
