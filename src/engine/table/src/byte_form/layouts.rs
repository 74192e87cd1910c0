//! The layouts of tables, which every server with a part of a table follows. Groups store them, so this form must stay readable.

use std::sync::Arc;

use photondb_base::IndexKind;
use photondb_datum::Datum;

use super::byte_form_of_choice;
use super::{ByteForm, ByteFormError, ByteReader, ByteWriter, byte_form_of_fields};
use crate::change_log::{ChangeLogLayout, Retention};
use crate::declarations::DeclarationLayout;
use crate::layout::{ExpiryLayout, IndexLayout, TableLayout};
use crate::{Arrival, PartitionBy, PartitionLayout};

byte_form_of_fields! {
    TableLayout { id, primary_key, long_keys, tree, durability, indexes, write_hook, expiry, declarations, is_tiered, change_log, is_replica, partitions }
    PartitionLayout { by, first, count, version, arrival }
    Arrival { attempt, source }
    ChangeLogLayout { tree, retention }
    Retention { keep_seconds, keep_bytes }
    IndexLayout { id, name, tree, kind, function, ready }
    ExpiryLayout { id, tree, field, after_seconds, ready }
}

byte_form_of_choice! {
    PartitionBy { Key = 0, Prefix = 1 }
}

impl ByteForm for Arc<DeclarationLayout> {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        self.encode().write(out)
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        let layout = DeclarationLayout::decode(&Datum::read(input)?);
        layout.map(Self::new).ok_or(ByteFormError::Malformed("invalid declarations"))
    }
}

impl ByteForm for IndexKind {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        match self {
            Self::Ordered { multi, unique } => {
                out.byte(0);
                (*multi, *unique).write(out)
            }
            Self::Geo { multi } => {
                out.byte(1);
                multi.write(out)
            }
            Self::Named(name) => {
                out.byte(2);
                out.bytes(name.as_bytes());
                Some(())
            }
        }
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Ok(match input.byte()? {
            0 => Self::Ordered { multi: ByteForm::read(input)?, unique: ByteForm::read(input)? },
            1 => Self::Geo { multi: ByteForm::read(input)? },
            2 => Self::Named(Arc::from(input.text()?.as_str())),
            _ => return Err(ByteFormError::Malformed("an unknown kind of index")),
        })
    }
}
