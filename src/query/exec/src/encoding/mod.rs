//! The byte form of programs and functions, with which shards on other servers run them.
//!
//! It consists of a version, the nodes of a syntax tree, and stages whose functions refer to these nodes.
//! The values of outside variables and placeholders are part of it. Each node has its position in the
//! query, so errors have the same backtraces everywhere. Terms that read other documents, or use anything
//! else that only the server of the query has, cannot be encoded.

mod environment;
mod error;
mod expression;
pub(crate) mod part;
mod program;
mod stage;
mod tree;

use std::sync::Arc;

use photondb_datum::{Datum, Text};
use photondb_reql::{Ast, TermId};
use photondb_table::{ByteFormError, ByteReader, ByteWriter};

use crate::environment::Environment;

pub(crate) use error::{decode_error, encode_error};
pub(crate) use expression::OpenExpression;
pub(crate) use program::{decode_program, encode_program, encode_search};
use tree::{Tree, TreeWriter};

/// The version of the format, which is the first byte.
const VERSION: u8 = 1;

pub(crate) type Decoded<T> = std::result::Result<T, ByteFormError>;

/// A value that a program contains. Returns `None` if it cannot be encoded.
pub(crate) trait Encode {
    fn encode(&self, out: &mut Encoder<'_>) -> Option<()>;
}

/// Collects the parts of a program.
pub(crate) struct Encoder<'a> {
    env: &'a Arc<Environment>,
    tree: TreeWriter,
    out: ByteWriter,
}

/// Reads the parts of a program.
pub(crate) struct Decoder<'a> {
    tree: Arc<Ast>,
    input: ByteReader<'a>,
}

/// Something that was decoded, with the environment in which it runs.
pub(crate) struct Loaded<T> {
    pub(crate) value: T,
    pub(crate) env: Arc<Environment>,
    /// For each node of the tree, its position in the query.
    origins: Arc<[u32]>,
}

/// Encodes something that runs in an environment.
pub(crate) fn encode(
    env: &Arc<Environment>,
    write: impl FnOnce(&mut Encoder<'_>) -> Option<()>,
) -> Option<Vec<u8>> {
    let mut encoder = Encoder { env, tree: TreeWriter::default(), out: ByteWriter::default() };
    encoder.environment()?;
    write(&mut encoder)?;
    let mut out = ByteWriter::default();
    out.byte(VERSION);
    encoder.tree.finish(&mut out);
    out.raw(&encoder.out.into_bytes());
    Some(out.into_bytes())
}

/// Decodes what [`encode`] has encoded.
pub(crate) fn decode<T>(
    mut input: ByteReader<'_>,
    read: impl FnOnce(&mut Decoder<'_>, &Arc<Environment>) -> Decoded<T>,
) -> Decoded<Loaded<T>> {
    match input.byte()? {
        VERSION => {}
        found => return Err(ByteFormError::Version { found }),
    }
    let Tree { ast, origins } = Tree::read(&mut input)?;
    let mut decoder = Decoder { tree: Arc::new(ast), input };
    let env = decoder.environment()?;
    let value = read(&mut decoder, &env)?;
    decoder.input.end()?;
    Ok(Loaded { value, env, origins: origins.into() })
}

impl Encoder<'_> {
    pub(crate) fn byte(&mut self, byte: u8) {
        self.out.byte(byte);
    }

    pub(crate) fn flag(&mut self, flag: bool) {
        self.out.byte(u8::from(flag));
    }

    pub(crate) fn number(&mut self, number: u64) {
        self.out.number(number);
    }

    pub(crate) fn bytes(&mut self, bytes: &[u8]) {
        self.out.bytes(bytes);
    }

    pub(crate) fn datum(&mut self, datum: &Datum) {
        self.out.datum(datum);
    }

    pub(crate) fn list<T>(
        &mut self,
        items: &[T],
        mut write: impl FnMut(&mut Self, &T) -> Option<()>,
    ) -> Option<()> {
        self.number(items.len() as u64);
        items.iter().try_for_each(|item| write(self, item))
    }

    pub(crate) fn optional<T>(
        &mut self,
        value: Option<&T>,
        write: impl FnOnce(&mut Self, &T) -> Option<()>,
    ) -> Option<()> {
        self.flag(value.is_some());
        value.map_or(Some(()), |value| write(self, value))
    }

    /// Records why the program cannot be encoded.
    pub(crate) fn obstacle<T>(&self, what: &str) -> Option<T> {
        tracing::debug!(what, "a part of a query only runs on the server that received it");
        None
    }

    /// Appends the result of evaluating an argument, whose error is raised later.
    pub(crate) fn result<T>(
        &mut self,
        result: &crate::error::Result<T>,
        write: impl FnOnce(&mut Self, &T) -> Option<()>,
    ) -> Option<()> {
        self.flag(result.is_ok());
        match result {
            Ok(value) => write(self, value),
            Err(error) => self.error(error),
        }
    }

    /// Appends the position of a term, to which errors refer.
    pub(crate) fn site(&mut self, id: TermId) -> Option<()> {
        let node = self.tree.site(id)?;
        self.number(node);
        Some(())
    }
}

impl Decoder<'_> {
    pub(crate) fn byte(&mut self) -> Decoded<u8> {
        self.input.byte()
    }

    pub(crate) fn flag(&mut self) -> Decoded<bool> {
        Ok(self.byte()? != 0)
    }

    pub(crate) fn number(&mut self) -> Decoded<u64> {
        self.input.number()
    }

    pub(crate) fn size(&mut self) -> Decoded<usize> {
        usize::try_from(self.number()?).map_err(|_| ByteFormError::Malformed("a number is too large"))
    }

    pub(crate) fn bytes(&mut self) -> Decoded<bytes::Bytes> {
        self.input.bytes()
    }

    pub(crate) fn text(&mut self) -> Decoded<Text> {
        self.input.text()
    }

    pub(crate) fn datum(&mut self) -> Decoded<Datum> {
        self.input.datum()
    }

    pub(crate) fn list<T>(&mut self, mut read: impl FnMut(&mut Self) -> Decoded<T>) -> Decoded<Vec<T>> {
        let count = self.input.count()?;
        (0..count).map(|_| read(self)).collect()
    }

    pub(crate) fn optional<T>(&mut self, read: impl FnOnce(&mut Self) -> Decoded<T>) -> Decoded<Option<T>> {
        if self.flag()? { read(self).map(Some) } else { Ok(None) }
    }

    pub(crate) fn result<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Decoded<T>,
    ) -> Decoded<crate::error::Result<T>> {
        if self.flag()? { read(self).map(Ok) } else { self.error().map(Err) }
    }

    pub(crate) fn site(&mut self) -> Decoded<TermId> {
        let node = self.number()?;
        match u32::try_from(node) {
            Ok(index) if (index as usize) < self.tree.len() => Ok(TermId::from_index(index)),
            _ => Err(ByteFormError::Malformed("a term is missing")),
        }
    }
}

/// The error for a number that stands for no variant.
pub(crate) fn unknown<T>() -> Decoded<T> {
    Err(ByteFormError::Malformed("an unknown part of a program"))
}
