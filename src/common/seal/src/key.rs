//! Sealing one piece: a nonce, the ciphertext and a tag.

use std::fmt;

use chacha20poly1305::{AeadInOut, KeyInit, XChaCha20Poly1305};

pub(crate) const KEY_BYTES: usize = 32;
const NONCE_BYTES: usize = 24;
const TAG_BYTES: usize = 16;
/// What sealing adds to a piece.
pub const OVERHEAD_BYTES: usize = NONCE_BYTES + TAG_BYTES;

/// A secret key.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Key([u8; KEY_BYTES]);

impl Key {
    /// A new key from the operating system's randomness.
    pub fn random() -> Self {
        Self(random())
    }

    /// The key with these bytes, if there are 32.
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Self)
    }

    /// The secret itself.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Seals a piece. `context` says where it belongs, and is authenticated but not stored.
    pub fn seal(&self, context: &[u8], plain: &[u8]) -> Vec<u8> {
        let nonce: [u8; NONCE_BYTES] = random();
        let mut sealed = Vec::with_capacity(plain.len() + OVERHEAD_BYTES);
        sealed.extend_from_slice(&nonce);
        sealed.extend_from_slice(plain);
        let tag =
            self.cipher().encrypt_inout_detached(&nonce.into(), context, (&mut sealed[NONCE_BYTES..]).into());
        sealed.extend_from_slice(&tag.expect("a piece is shorter than 256 GiB"));
        sealed
    }

    /// Opens a piece. Returns `None` if it was altered, or has another key or context.
    pub fn open(&self, context: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, rest) = sealed.split_first_chunk::<NONCE_BYTES>()?;
        let (ciphertext, tag) = rest.split_last_chunk::<TAG_BYTES>()?;
        let mut plain = ciphertext.to_vec();
        self.cipher()
            .decrypt_inout_detached(nonce.into(), context, plain.as_mut_slice().into(), tag.into())
            .ok()?;
        Some(plain)
    }

    fn cipher(&self) -> XChaCha20Poly1305 {
        XChaCha20Poly1305::new(&self.0.into())
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Key")
    }
}

/// Asks the system each time: a generator in this process would repeat itself after a fork or a restored snapshot.
fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).expect("the operating system provides random bytes");
    bytes
}
