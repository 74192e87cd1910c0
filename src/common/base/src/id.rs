//! Typed ids: numbers with a type for each kind of thing.

use std::fmt;
use std::ops::Range;

macro_rules! numeric_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

numeric_id! {
    /// A B-tree of a storage engine. A tree that was never written to is empty.
    TreeId
}

numeric_id! {
    /// A position in the write-ahead log. A state at this position contains everything up to and
    /// including it. Positions grow and are never reused.
    LogPosition
}

numeric_id! {
    /// A Raft group. The root has the id 0, and each shard of a partitioned table has another one.
    GroupId
}

/// Groups with consecutive ids, in ascending order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupRange(Range<u64>);

impl GroupRange {
    /// `count` groups, beginning with `first`.
    pub fn new(first: GroupId, count: u64) -> Self {
        Self(first.0..first.0 + count)
    }

    /// Whether a group is one of them.
    pub fn contains(&self, group: &GroupId) -> bool {
        self.0.contains(&group.0)
    }
}

impl Iterator for GroupRange {
    type Item = GroupId;

    fn next(&mut self) -> Option<GroupId> {
        self.0.next().map(GroupId)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.0.size_hint()
    }
}

macro_rules! uuid_id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        pub struct $name(pub u128);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                let (v, h) = (self.0, |x: u128, w: usize| format!("{x:0w$x}"));
                write!(
                    f,
                    "{}-{}-{}-{}-{}",
                    h(v >> 96, 8),
                    h((v >> 80) & 0xffff, 4),
                    h((v >> 64) & 0xffff, 4),
                    h((v >> 48) & 0xffff, 4),
                    h(v & 0xffff_ffff_ffff, 12)
                )
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }

        impl $name {
            /// Parses the 8-4-4-4-12 hexadecimal form.
            pub fn parse(text: &str) -> Option<Self> {
                let dashes = text.len() == 36 && [8, 13, 18, 23].iter().all(|&i| text.as_bytes()[i] == b'-');
                if !dashes {
                    return None;
                }
                let digits: String = text.chars().filter(|c| *c != '-').collect();
                if digits.len() != 32 || !digits.bytes().all(|b| b.is_ascii_hexdigit()) {
                    return None;
                }
                u128::from_str_radix(&digits, 16).ok().map(Self)
            }
        }
    };
}

uuid_id! {
    /// Identifies a database. Renaming does not change it.
    DatabaseId
}

uuid_id! {
    /// Identifies a table. Renaming does not change it.
    TableId
}

uuid_id! {
    /// Identifies a secondary index. Renaming does not change it.
    IndexId
}

/// Whether rows of system tables refer to servers, databases and tables by name or by id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum IdentifierFormat {
    /// By name.
    #[default]
    Name,
    /// By id.
    Uuid,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uuid_text_round_trips() {
        let id = TableId(0x0123_4567_89ab_cdef_0011_2233_4455_6677);
        assert_eq!(id.to_string(), "01234567-89ab-cdef-0011-223344556677");
        assert_eq!(TableId::parse(&id.to_string()), Some(id));
        assert_eq!(TableId::parse("01234567x89ab-cdef-0011-223344556677"), None);
        assert_eq!(TableId::parse("01234567-89ab-cdef-0011-22334455667-"), None);
    }
}
