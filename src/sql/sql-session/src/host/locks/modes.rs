//! What can be locked, and which locks exclude each other.

use photondb_base::{DatabaseId, TableId};
use photondb_sql_plan::{LockStrength, TableLockMode};
use photondb_table::{RowLock, RowModes};

/// The mode in which a lone write has its tables. It takes no locks on rows, so it excludes the transactions that do.
const DIRECT: u16 = 1 << 8;
/// The mode that `LOCK TABLE` adds to `ACCESS EXCLUSIVE`. Definitions lack it, so queries go on beside them.
const SEALED: u16 = 1 << 9;
/// The mode in which a statement waits for [`SEALED`].
const READING: u16 = 1 << 10;
/// Added by a writer whose commit is validated against lone writes, and so need not wait for [`DIRECT`].
const VALIDATED: u16 = 1 << 11;
const SHARED: u16 = 1;
const EXCLUSIVE: u16 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(in crate::host) enum Target {
    Table(TableId),
    /// A row or a unique value, by its hash.
    Row(TableId, u64),
    /// The name of an object that is being created, by its hash.
    Name(Option<DatabaseId>, u64),
    /// A key of applications, and whether it was given as two numbers.
    Advisory(DatabaseId, i64, bool),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(in crate::host) struct Lock {
    pub(in crate::host) target: Target,
    /// One bit for each mode.
    pub(super) modes: u16,
}

impl Lock {
    pub(in crate::host) fn table(table: TableId, mode: TableLockMode) -> Self {
        Self { target: Target::Table(table), modes: 1 << mode as u16 }
    }

    pub(super) fn validated(table: TableId, mode: TableLockMode) -> Self {
        Self { target: Target::Table(table), modes: 1 << mode as u16 | VALIDATED }
    }

    pub(in crate::host) fn direct(table: TableId) -> Self {
        Self { target: Target::Table(table), modes: DIRECT }
    }

    /// The lock of `LOCK TABLE`.
    pub(in crate::host) fn explicit(table: TableId, mode: TableLockMode) -> Self {
        let sealed = if mode == TableLockMode::AccessExclusive { SEALED } else { 0 };
        Self { target: Target::Table(table), modes: 1 << mode as u16 | sealed }
    }

    pub(in crate::host) fn reading(table: TableId) -> Self {
        Self { target: Target::Table(table), modes: READING }
    }

    pub(in crate::host) fn new(target: Target, is_shared: bool) -> Self {
        Self { target, modes: if is_shared { SHARED } else { EXCLUSIVE } }
    }

    /// The modes that no other session can have at the same time.
    pub(super) fn excluded(self) -> u16 {
        /// PostgreSQL's table of conflicts, and those of [`DIRECT`], [`SEALED`] and [`READING`].
        const TABLE_CONFLICTS: [u16; 11] = [
            0b0_1000_0000,
            0b1_1100_0000,
            0b1_1111_0000,
            0b0_1111_1000,
            0b1_1110_1100,
            0b1_1111_1100,
            0b1_1111_1110,
            0b1_1111_1111,
            0b0_1111_0110,
            READING,
            SEALED,
        ];
        match self.target {
            Target::Table(_) => {
                let own = TABLE_CONFLICTS.iter().enumerate().filter(|(bit, _)| self.modes >> bit & 1 == 1);
                let excluded = own.fold(0, |all, (_, conflicts)| all | conflicts);
                if self.modes & VALIDATED == 0 { excluded } else { excluded & !DIRECT }
            }
            Target::Row(..) => RowModes(self.modes).excluded().0,
            Target::Name(..) | Target::Advisory(..) if self.modes == SHARED => EXCLUSIVE,
            Target::Name(..) | Target::Advisory(..) => SHARED | EXCLUSIVE,
        }
    }

    /// PostgreSQL's names of its modes.
    pub(in crate::host) fn mode_names(self) -> Vec<&'static str> {
        let names: &[&str] = match self.target {
            Target::Table(_) => &[
                "AccessShareLock",
                "RowShareLock",
                "RowExclusiveLock",
                "ShareUpdateExclusiveLock",
                "ShareLock",
                "ShareRowExclusiveLock",
                "ExclusiveLock",
                "AccessExclusiveLock",
                "RowExclusiveLock",
                "AccessExclusiveLock",
                "AccessShareLock",
            ],
            Target::Row(..) => {
                return vec![if self.modes <= RowModes::SHARE.0 { "ShareLock" } else { "ExclusiveLock" }];
            }
            Target::Name(..) | Target::Advisory(..) => &["ShareLock", "ExclusiveLock"],
        };
        names
            .iter()
            .enumerate()
            .filter(|(bit, _)| (self.modes & !SEALED) >> bit & 1 == 1)
            .map(|(_, name)| *name)
            .collect()
    }
}

impl From<RowLock> for Lock {
    fn from(lock: RowLock) -> Self {
        Self { target: Target::Row(lock.table, lock.hash), modes: lock.modes.0 }
    }
}

pub(in crate::host) fn row_modes(strength: LockStrength) -> RowModes {
    match strength {
        LockStrength::KeyShare => RowModes::KEY_SHARE,
        LockStrength::Share => RowModes::SHARE,
        LockStrength::NoKeyUpdate => RowModes::NO_KEY_UPDATE,
        LockStrength::Update => RowModes::UPDATE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicts_of_tables_are_mutual() {
        let lock = |bit: u16| Lock { target: Target::Table(TableId(1)), modes: 1 << bit };
        for (left, right) in (0..11).flat_map(|left| (0..11).map(move |right| (lock(left), lock(right)))) {
            assert_eq!(
                left.excluded() & right.modes != 0,
                right.excluded() & left.modes != 0,
                "{left:?}, {right:?}"
            );
        }
    }
}
