//! Encryption at rest: keys, and the forms in which bytes are *sealed*, which means encrypted and authenticated.
//!
//! * A [`Key`] seals single pieces with XChaCha20-Poly1305.
//! * A [`KeyRing`] is the operator's key file. Its keys only seal other keys.
//! * [`SealedWriter`] and [`SealedReader`] are for files that are read from their start.
//! * A [`TemporaryFile`] has a key that exists only in memory.
//! * [`private`] creates files that other users cannot read, whether they are sealed or not.
//!
//! Invariants: each piece gets a random nonce, because offsets and positions repeat after crashes and in copies. No byte is
//! returned before its tag was checked. No error and no `Debug` output contains a key. `docs/format.md` specifies the bytes.
//!
//! Does not know about: what is sealed, engines, networks.

#![deny(missing_docs)]

mod key;
pub mod private;
mod ring;
mod stream;
mod temporary;

pub use key::{Key, OVERHEAD_BYTES};
pub use ring::{KeyRing, WRAPPED_KEY_BYTES, missing_key, needless_key};
pub use stream::{ChunkDecoder, SealedReader, SealedWriter, is_sealed, open_file};
pub use temporary::{TemporaryFile, seal_temporary_files, temporary_key};

cfg_select! {
    unix => {
        pub use std::os::unix::fs::FileExt;
    }
    _ => {
        mod positioned;
        pub use positioned::FileExt;
    }
}
