//! The kinds of secondary indexes.

use std::sync::Arc;

/// The kind of a secondary index. All layers pass it on unchanged. What a kind stores and how it
/// is searched is known only to the module that implements it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum IndexKind {
    /// Values in ReQL's order, for `getAll`, `between` and `orderBy`.
    Ordered {
        /// Whether each element of an array has its own entry.
        multi: bool,
        /// Whether all documents must have different values. Documents whose value cannot be a
        /// key, such as null, are not in the index and not compared.
        unique: bool,
    },
    /// Geometries, for `getIntersecting` and `getNearest`.
    Geo {
        /// Whether each geometry of an array has its own entries.
        multi: bool,
    },
    /// Another kind, by the name under which its module is registered. Its options are part of the
    /// index function.
    Named(Arc<str>),
}

/// The options of `indexCreate`. They select a kind, except for named ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IndexFlags {
    /// Whether each element of an array is indexed separately.
    pub multi: bool,
    /// Whether the values are geometries.
    pub geo: bool,
    /// Whether all documents must have different values.
    pub unique: bool,
}

impl IndexFlags {
    /// The kind that the options select. `None` for a unique geospatial index, which does not
    /// exist.
    pub fn kind(self) -> Option<IndexKind> {
        match self {
            Self { multi, geo: false, unique } => Some(IndexKind::Ordered { multi, unique }),
            Self { multi, geo: true, unique: false } => Some(IndexKind::Geo { multi }),
            Self { geo: true, unique: true, .. } => None,
        }
    }
}

impl IndexKind {
    /// The kind of an index that is created without options.
    pub const PLAIN: Self = Self::Ordered { multi: false, unique: false };

    /// The options of `indexCreate` that select this kind. None are set for a named kind.
    pub fn flags(&self) -> IndexFlags {
        match *self {
            Self::Ordered { multi, unique } => IndexFlags { multi, geo: false, unique },
            Self::Geo { multi } => IndexFlags { multi, geo: true, unique: false },
            Self::Named(_) => IndexFlags::default(),
        }
    }

    /// Whether the index contains values in ReQL's order, so that ranges of it can be read.
    pub fn is_ordered(&self) -> bool {
        matches!(self, Self::Ordered { .. })
    }

    /// Whether all documents must have different values.
    pub fn is_unique(&self) -> bool {
        matches!(self, Self::Ordered { unique: true, .. })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_options_round_trip() {
        for bits in 0..8 {
            let flags = IndexFlags { multi: bits & 1 != 0, geo: bits & 2 != 0, unique: bits & 4 != 0 };
            match flags.kind() {
                Some(kind) => assert_eq!(kind.flags(), flags),
                None => assert!(flags.geo && flags.unique),
            }
        }
        assert_eq!(IndexFlags::default().kind(), Some(IndexKind::PLAIN));
        assert_eq!(IndexKind::Named("words".into()).flags(), IndexFlags::default());
    }
}
