//! Numbers, texts, lists and ids.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{GroupId, IndexId, LogId, LogPosition, LogPositions, TableId, TreeId};
use photondb_datum::{Datum, Text};

use super::{ByteForm, ByteFormError, ByteReader, ByteWriter};

impl ByteForm for u64 {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.number(*self);
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        input.number()
    }
}

impl ByteForm for usize {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.number(*self as u64);
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Self::try_from(input.number()?).map_err(|_| ByteFormError::Malformed("a number is too large"))
    }
}

impl ByteForm for u128 {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.raw(&self.to_be_bytes());
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        input.array().map(Self::from_be_bytes)
    }
}

impl ByteForm for f64 {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.raw(&self.to_le_bytes());
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        let number = input.array().map(Self::from_le_bytes)?;
        if number.is_finite() { Ok(number) } else { Err(ByteFormError::Malformed("a number is not finite")) }
    }
}

impl ByteForm for bool {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.byte(u8::from(*self));
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        match input.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(ByteFormError::Malformed("a flag is neither 0 nor 1")),
        }
    }
}

impl ByteForm for Datum {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.datum(self);
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        input.datum()
    }
}

impl ByteForm for Bytes {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.bytes(self);
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        input.bytes()
    }
}

impl ByteForm for Text {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.bytes(self.as_bytes());
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        input.text()
    }
}

impl ByteForm for String {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.bytes(self.as_bytes());
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Ok(input.text()?.as_str().to_owned())
    }
}

impl<T: ByteForm> ByteForm for Option<T> {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        self.is_some().write(out)?;
        self.iter().try_for_each(|value| value.write(out))
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        if bool::read(input)? { T::read(input).map(Some) } else { Ok(None) }
    }
}

impl<T: ByteForm> ByteForm for Vec<T> {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.number(self.len() as u64);
        self.iter().try_for_each(|value| value.write(out))
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        input.list(T::read)
    }
}

impl<T: ByteForm> ByteForm for Arc<[T]> {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        out.number(self.len() as u64);
        self.iter().try_for_each(|value| value.write(out))
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        input.list(T::read).map(Into::into)
    }
}

impl<T: ByteForm> ByteForm for Bound<T> {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        match self {
            Self::Unbounded => out.byte(0),
            Self::Included(value) => {
                out.byte(1);
                value.write(out)?;
            }
            Self::Excluded(value) => {
                out.byte(2);
                value.write(out)?;
            }
        }
        Some(())
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        match input.byte()? {
            0 => Ok(Self::Unbounded),
            1 => T::read(input).map(Self::Included),
            2 => T::read(input).map(Self::Excluded),
            _ => Err(ByteFormError::Malformed("an unknown bound")),
        }
    }
}

macro_rules! byte_form_of_tuples {
    ($(($($name:ident),+))+) => {$(
        #[allow(non_snake_case, reason = "the names of the types are those of the values, too")]
        impl<$($name: ByteForm),+> ByteForm for ($($name,)+) {
            fn write(&self, out: &mut ByteWriter) -> Option<()> {
                let ($($name,)+) = self;
                $($name.write(out)?;)+
                Some(())
            }

            fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
                Ok(($($name::read(input)?,)+))
            }
        }
    )+};
}

byte_form_of_tuples! { (A, B) (A, B, C) (A, B, C, D) }

macro_rules! byte_form_of_ids {
    ($($name:ident),+) => {$(
        impl ByteForm for $name {
            fn write(&self, out: &mut ByteWriter) -> Option<()> {
                self.0.write(out)
            }

            fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
                ByteForm::read(input).map(Self)
            }
        }
    )+};
}

byte_form_of_ids! { GroupId, TableId, IndexId, TreeId, LogId, LogPosition }

impl ByteForm for LogPositions {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        self.iter().collect::<Vec<_>>().write(out)
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        let listed = Vec::<(LogId, LogPosition)>::read(input)?;
        if !listed.is_sorted_by(|(a, _), (b, _)| a < b) {
            return Err(ByteFormError::Malformed("the logs are not in order"));
        }
        let mut positions = Self::default();
        listed.into_iter().for_each(|(log, position)| positions.raise(log, position));
        Ok(positions)
    }
}

impl ByteForm for () {
    fn write(&self, _out: &mut ByteWriter) -> Option<()> {
        Some(())
    }

    fn read(_input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Ok(())
    }
}
