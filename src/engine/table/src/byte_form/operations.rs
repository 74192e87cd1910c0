//! Reads and writes, with their functions.

use std::sync::Arc;

use photondb_storage::{Direction, Durability, KeyRange};

use super::{ByteForm, ByteFormError, ByteReader, ByteWriter, byte_form_of_choice, byte_form_of_fields};
use crate::function::{ConflictFunction, Program, WriteFunction};
use crate::read::{
    Budget, DatumRange, DocumentSet, IndexBounds, KeysOp, NarrowOp, Narrowed, NearestOp, ReadMode, ReadOp,
    ReadSnapshot, SnapshotToken, Source, WithinOp,
};
use crate::write::{Conflict, ReturnChanges, Verb, WriteKind, WriteOp};

byte_form_of_fields! {
    ReadOp { table, source, direction, mode, snapshot, program, index_values }
    KeysOp { table, index, keys, mode }
    Narrowed { index, keys, rows_total }
    IndexBounds { index, range, is_covered }
    DatumRange { left, right }
    KeyRange { start, end }
    NearestOp { index, query, matches_max, filter, candidates }
    Budget { rows_max, bytes_max }
}

byte_form_of_choice! {
    Direction { Forward = 0, Backward = 1 }
    ReadMode { Single = 0, Majority = 1, Outdated = 2 }
    Durability { Hard = 0, Soft = 1 }
    Verb { Insert = 0, Update = 1, Replace = 2, Delete = 3 }
    ReturnChanges { No = 0, Yes = 1, Always = 2 }
    Conflict { Error = 0, Replace = 1, Function(function) = 2 }
}

/// The first byte of [`Source::Within`], which cannot be nested.
const WITHIN: u8 = 7;

impl ByteForm for Source {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        match self {
            Self::Primary(range) => {
                out.byte(0);
                range.write(out)
            }
            Self::PrimaryKeys(keys) => {
                out.byte(1);
                keys.write(out)
            }
            Self::StoredKeys(keys) => {
                out.byte(2);
                keys.write(out)
            }
            Self::Index { index, ranges } => {
                out.byte(3);
                index.write(out)?;
                ranges.write(out)
            }
            Self::RawIndex { index, ranges } => {
                out.byte(4);
                index.write(out)?;
                ranges.write(out)
            }
            Self::Search { index, query } => {
                out.byte(5);
                index.write(out)?;
                query.write(out)
            }
            Self::Nearest(op) => {
                out.byte(6);
                op.write(out)
            }
            Self::Within(op) if matches!(op.source, Self::Within(_)) => None,
            Self::Within(op) => {
                out.byte(WITHIN);
                op.sets.write(out)?;
                op.source.write(out)
            }
        }
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        match input.byte()? {
            WITHIN => {
                let (sets, kind) = (ByteForm::read(input)?, input.byte()?);
                Ok(Self::Within(Box::new(WithinOp { source: Self::read_unrestricted(kind, input)?, sets })))
            }
            kind => Self::read_unrestricted(kind, input),
        }
    }
}

impl Source {
    fn read_unrestricted(kind: u8, input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Ok(match kind {
            0 => Self::Primary(ByteForm::read(input)?),
            1 => Self::PrimaryKeys(ByteForm::read(input)?),
            2 => Self::StoredKeys(ByteForm::read(input)?),
            3 => Self::Index { index: ByteForm::read(input)?, ranges: ByteForm::read(input)? },
            4 => Self::RawIndex { index: ByteForm::read(input)?, ranges: ByteForm::read(input)? },
            5 => Self::Search { index: ByteForm::read(input)?, query: ByteForm::read(input)? },
            6 => Self::Nearest(ByteForm::read(input)?),
            _ => return Err(ByteFormError::Malformed("an unknown source of documents")),
        })
    }
}

/// A write has no byte form if it has rules or a revision, or skips only one of the hook and the triggers.
impl ByteForm for WriteOp {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        let Self {
            table,
            kind,
            durability,
            return_changes,
            skip: skip @ (crate::Skip::Nothing | crate::Skip::HookAndTriggers),
            now_seconds,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        } = self
        else {
            return None;
        };
        table.write(out)?;
        kind.write(out)?;
        durability.write(out)?;
        return_changes.write(out)?;
        skip.hook().write(out)?;
        now_seconds.write(out)
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Ok(Self {
            table: ByteForm::read(input)?,
            kind: ByteForm::read(input)?,
            durability: ByteForm::read(input)?,
            return_changes: ByteForm::read(input)?,
            skip: if <bool as ByteForm>::read(input)? {
                crate::Skip::HookAndTriggers
            } else {
                crate::Skip::Nothing
            },
            now_seconds: ByteForm::read(input)?,
            rules: None,
            revision: None,
            own_checks: None,
            load: None,
        })
    }
}

impl ByteForm for DocumentSet {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        match self {
            Self::Keys(range) => {
                out.byte(0);
                range.write(out)
            }
            Self::IndexValue { index, value } => {
                out.byte(1);
                index.write(out)?;
                value.write(out)
            }
        }
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        match input.byte()? {
            0 => Ok(Self::Keys(ByteForm::read(input)?)),
            1 => Ok(Self::IndexValue { index: ByteForm::read(input)?, value: ByteForm::read(input)? }),
            _ => Err(ByteFormError::Malformed("an unknown set of documents")),
        }
    }
}

impl ByteForm for WriteKind {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        match self {
            Self::Insert { documents, conflict } => {
                out.byte(0);
                documents.write(out)?;
                conflict.write(out)
            }
            Self::Replace { keys, function, verb } => {
                out.byte(1);
                keys.write(out)?;
                function.write(out)?;
                verb.write(out)
            }
        }
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Ok(match input.byte()? {
            0 => Self::Insert { documents: ByteForm::read(input)?, conflict: ByteForm::read(input)? },
            1 => Self::Replace {
                keys: ByteForm::read(input)?,
                function: ByteForm::read(input)?,
                verb: ByteForm::read(input)?,
            },
            _ => return Err(ByteFormError::Malformed("an unknown kind of write")),
        })
    }
}

/// Only a snapshot that another process keeps under a number has a byte form.
impl ByteForm for ReadSnapshot {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        let SnapshotToken(number) = self.state()?;
        self.positions().write(out)?;
        number.write(out)
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        let positions = ByteForm::read(input)?;
        Ok(Self::new(positions, Arc::new(SnapshotToken(ByteForm::read(input)?))))
    }
}

macro_rules! byte_form_of_functions {
    ($($function:ident: $load:ident),+) => {$(
        impl ByteForm for Arc<dyn $function> {
            fn write(&self, out: &mut ByteWriter) -> Option<()> {
                out.bytes(&self.encode()?);
                Some(())
            }

            fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
                let encoded = input.bytes()?;
                Ok(input.evaluator().$load(encoded)?)
            }
        }
    )+};
}

byte_form_of_functions! {
    Program: program,
    WriteFunction: write_function,
    ConflictFunction: conflict_function
}

/// The snapshot is not sent: the receiver searches the state that the request has pinned.
impl ByteForm for NarrowOp {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        self.table.write(out)?;
        self.candidates.write(out)?;
        self.branches.write(out)?;
        self.rows_per_key_min.write(out)?;
        self.mode.write(out)
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Ok(Self {
            table: ByteForm::read(input)?,
            candidates: ByteForm::read(input)?,
            branches: ByteForm::read(input)?,
            rows_per_key_min: ByteForm::read(input)?,
            mode: ByteForm::read(input)?,
            snapshot: None,
        })
    }
}
