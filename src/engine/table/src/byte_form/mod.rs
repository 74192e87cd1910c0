//! The byte form of operations and their results, in which they are sent to shards on other servers.
//!
//! An encoded value begins with the version of the format. A number has seven bits in each byte, the
//! lowest first; the highest bit is set in all bytes except the last one. Lists, texts and functions
//! begin with their length, and choices with the number of the variant. Documents stay packed.
//!
//! Functions and programs have the format of the [`Evaluator`], which loads them again.

mod error;
mod layouts;
mod operations;
mod results;
mod values;

use std::sync::Arc;

use bytes::{Buf, Bytes};
use photondb_base::varint::{self, VarintError};
use photondb_datum::{Datum, Text, packed};
use thiserror::Error;

use crate::error::RowError;
use crate::function::{Evaluator, IndexFunction, WriteHook};
use crate::limits::{ENCODED_BYTES_MAX, ENCODED_LIST_CAPACITY_MAX};

/// The version of the format, which is the first byte.
const VERSION: u8 = 1;

/// A value with a byte form.
pub trait ByteForm: Sized {
    /// Appends the value. Returns `None` if it contains something that only this process can use: see
    /// [`Program::encode`](crate::Program::encode) and [`SnapshotToken`](crate::SnapshotToken).
    fn write(&self, out: &mut ByteWriter) -> Option<()>;

    /// Reads a value that [`ByteForm::write`] has written.
    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError>;
}

/// Why bytes cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum ByteFormError {
    /// They were encoded by a newer version.
    #[error("the message has the format version {found}; this version reads up to {VERSION}")]
    Version {
        /// Its version.
        found: u8,
    },
    /// They are above the limit.
    #[error("a message of {bytes} bytes is above the limit of {ENCODED_BYTES_MAX}")]
    TooLong {
        /// Their number.
        bytes: usize,
    },
    /// They end too early, or contain an impossible value.
    #[error("the message is malformed: {0}")]
    Malformed(&'static str),
    /// A function in them cannot be loaded.
    #[error("a function in the message cannot be loaded: {0}")]
    Function(#[from] RowError),
}

/// Encodes a value. Returns `None` if it contains something that only this process can use.
pub fn encode(value: &impl ByteForm) -> Option<Vec<u8>> {
    encode_with_capacity(value, 0)
}

/// The same for a long value whose size in bytes is roughly known, so that its buffer is not copied as it grows.
pub fn encode_with_capacity(value: &impl ByteForm, bytes: usize) -> Option<Vec<u8>> {
    let mut out = ByteWriter(Vec::with_capacity(bytes));
    out.byte(VERSION);
    value.write(&mut out)?;
    Some(out.into_bytes())
}

/// Decodes a value. `evaluator` loads its functions.
pub fn decode<T: ByteForm>(bytes: Bytes, evaluator: &dyn Evaluator) -> Result<T, ByteFormError> {
    if bytes.len() > ENCODED_BYTES_MAX {
        return Err(ByteFormError::TooLong { bytes: bytes.len() });
    }
    let mut input = ByteReader::new(bytes, evaluator);
    match input.byte()? {
        VERSION => {}
        found => return Err(ByteFormError::Version { found }),
    }
    let value = T::read(&mut input)?;
    input.end()?;
    Ok(value)
}

/// The evaluator for decoding values that have no functions.
pub struct NoFunctions;

impl Evaluator for NoFunctions {
    fn index_function(&self, _: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Err(RowError::new("A message has no index functions."))
    }

    fn write_hook(&self, _: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("A message has no write hooks."))
    }
}

/// Appends values to a buffer.
#[derive(Debug, Default)]
pub struct ByteWriter(Vec<u8>);

impl ByteWriter {
    /// Appends a byte.
    pub fn byte(&mut self, byte: u8) {
        self.0.push(byte);
    }

    /// Appends a number in one to ten bytes.
    pub fn number(&mut self, number: u64) {
        varint::write(number, &mut self.0);
    }

    /// Appends bytes, whose number the reader knows.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    /// Appends bytes with their number.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.raw(bytes);
    }

    /// Appends a packed value with its length.
    pub fn datum(&mut self, datum: &Datum) {
        let start = self.0.len();
        self.raw(&[0; 4]);
        packed::encode_into(datum, &mut self.0);
        let length = (self.0.len() - start - 4) as u32;
        self.0[start..start + 4].copy_from_slice(&length.to_le_bytes());
    }

    /// The bytes so far.
    pub fn into_bytes(self) -> Vec<u8> {
        self.0
    }
}

/// Reads values from bytes, and shares the bytes of long ones.
pub struct ByteReader<'a> {
    rest: Bytes,
    evaluator: &'a dyn Evaluator,
}

impl<'a> ByteReader<'a> {
    /// Reads from the beginning of some bytes.
    pub fn new(bytes: Bytes, evaluator: &'a dyn Evaluator) -> Self {
        Self { rest: bytes, evaluator }
    }

    /// Loads functions.
    pub fn evaluator(&self) -> &'a dyn Evaluator {
        self.evaluator
    }

    /// Reads a byte.
    pub fn byte(&mut self) -> Result<u8, ByteFormError> {
        self.array().map(|[byte]| byte)
    }

    /// Reads a number.
    pub fn number(&mut self) -> Result<u64, ByteFormError> {
        let (number, length) = varint::read(&self.rest).map_err(|error| match error {
            VarintError::Truncated => ByteFormError::Malformed("it ends early"),
            VarintError::TooLarge => ByteFormError::Malformed("a number is too large"),
        })?;
        self.rest.advance(length);
        Ok(number)
    }

    /// Reads this many bytes.
    pub fn raw(&mut self, length: usize) -> Result<Bytes, ByteFormError> {
        if length > self.rest.len() {
            return Err(ByteFormError::Malformed("it ends early"));
        }
        Ok(self.rest.split_to(length))
    }

    /// Reads an array of bytes.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], ByteFormError> {
        let array = *self.rest.first_chunk().ok_or(ByteFormError::Malformed("it ends early"))?;
        self.rest.advance(N);
        Ok(array)
    }

    /// Reads bytes with their number.
    pub fn bytes(&mut self) -> Result<Bytes, ByteFormError> {
        let length = self.count()?;
        self.raw(length)
    }

    /// Reads a text with its length.
    pub fn text(&mut self) -> Result<Text, ByteFormError> {
        Text::from_utf8(self.bytes()?).map_err(|_| ByteFormError::Malformed("a text is not UTF-8"))
    }

    /// Reads a packed value. Its parts are checked when they are read.
    pub fn datum(&mut self) -> Result<Datum, ByteFormError> {
        let length = u32::from_le_bytes(self.array()?) as usize;
        packed::decode(self.raw(length)?).map_err(|_| ByteFormError::Malformed("a value is malformed"))
    }

    /// Reads the number of the following elements, each of which has at least one byte.
    pub fn count(&mut self) -> Result<usize, ByteFormError> {
        let count = usize::try_from(self.number()?).unwrap_or(usize::MAX);
        if count > self.rest.len() {
            return Err(ByteFormError::Malformed("a list is longer than the message"));
        }
        Ok(count)
    }

    /// Reads a list.
    pub fn list<T>(
        &mut self,
        mut read: impl FnMut(&mut Self) -> Result<T, ByteFormError>,
    ) -> Result<Vec<T>, ByteFormError> {
        let count = self.count()?;
        let mut list = Vec::with_capacity(count.min(ENCODED_LIST_CAPACITY_MAX));
        for _ in 0..count {
            list.push(read(self)?);
        }
        Ok(list)
    }

    /// Fails if there are more bytes.
    pub fn end(&self) -> Result<(), ByteFormError> {
        if self.rest.is_empty() {
            Ok(())
        } else {
            Err(ByteFormError::Malformed("it has more bytes than needed"))
        }
    }
}

/// Implements [`ByteForm`] for a struct, field by field.
#[macro_export]
macro_rules! byte_form_of_fields {
    ($($type:ident { $($field:ident),+ $(,)? $(; local $local:ident)? })+) => {$(
        impl ByteForm for $type {
            fn write(&self, out: &mut ByteWriter) -> Option<()> {
                $(self.$field.write(out)?;)+
                Some(())
            }

            fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
                Ok(Self { $($field: ByteForm::read(input)?,)+ $($local: Default::default())? })
            }
        }
    )+};
}

/// Implements [`ByteForm`] for an enum. Variants without a value are written as `Name = 0`, and those with
/// one as `Name(value) = 1`.
#[macro_export]
macro_rules! byte_form_of_choice {
    ($($type:ident { $($variant:ident $(($value:ident))? = $number:literal),+ $(,)? })+) => {$(
        impl ByteForm for $type {
            fn write(&self, out: &mut ByteWriter) -> Option<()> {
                match self {
                    $(Self::$variant $(($value))? => {
                        out.byte($number);
                        $($value.write(out)?;)?
                    })+
                }
                Some(())
            }

            fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
                match input.byte()? {
                    $($number => Ok(Self::$variant $(({
                        let $value = ByteForm::read(input)?;
                        $value
                    }))?),)+
                    _ => Err(ByteFormError::Malformed(concat!("an unknown ", stringify!($type)))),
                }
            }
        }
    )+};
}

use {byte_form_of_choice, byte_form_of_fields};
