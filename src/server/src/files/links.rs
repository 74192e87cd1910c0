//! Links, with which a request without headers reads one file.
//!
//! A link grants nothing by itself. It names a login, and each download checks that login and the file's row again. It is sealed,
//! because the login may be a provider's token. Its nonce is a hash of its content, so it is the same for a whole day.

use std::net::SocketAddr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use chacha20poly1305::aead::{AeadInOut, KeyInit};
use chacha20poly1305::{Tag, XChaCha20Poly1305, XNonce};
use hmac::{Hmac, Mac};
use photondb_catalog::Principal;
use photondb_reql::ReqlError;
use sha2::Sha256;

use super::{FileAccess, FileError, FileRequest, Result, store};
use crate::auth::now_ms;
use crate::context::Context;
use crate::protocol::{ClientSession, Identity, LoginError};

const DAY_MS: u64 = 24 * 3600 * 1000;
const NONCE_BYTES: usize = 24;
const TAG_BYTES: usize = 16;

/// Makes the links of one login.
pub struct Links {
    key: LinkKey,
    /// The day of the expiry, and the login.
    content: Vec<u8>,
    /// When the links end at the latest, in milliseconds since 1970.
    pub expires_at_ms: u64,
}

impl Links {
    /// Those of a session, which last until the end of tomorrow in UTC.
    pub async fn of(session: &ClientSession) -> Result<Self> {
        let context = session.context();
        let mut key = LinkKey::read(context).await?;
        if key.is_none() {
            FileRequest::Prepare.ask::<()>(session).await?;
            context.backend.catch_up().await;
            key = LinkKey::read(context).await?;
        }

        let no_links = || FileError::Forbidden("This kind of login has no links.".to_owned());
        let login = session.identity().link_name().ok_or_else(no_links)?;
        let day = (now_ms() / DAY_MS + 2) as u32;
        Ok(Self {
            key: key.ok_or(FileError::NotFound)?,
            content: [&day.to_be_bytes()[..], &login].concat(),
            expires_at_ms: u64::from(day) * DAY_MS,
        })
    }

    /// The text of the link to a file. It needs no escaping in a URL.
    pub fn to(&self, id: &str) -> String {
        self.key.seal(id, &self.content)
    }
}

/// The login that a link to a file names. `None` if the link is not valid, or the login has ended.
pub async fn log_in_by_link(
    context: &Context,
    id: &str,
    link: &str,
    client: SocketAddr,
) -> std::result::Result<Option<Identity>, LoginError> {
    // The key may be new, and the login may have ended.
    context.backend.catch_up().await;
    let key = LinkKey::read(context).await.map_err(|error| LoginError::Busy(error.to_string()))?;
    let Some(content) = key.and_then(|key| key.open(id, link)) else { return Ok(None) };
    match content.split_first_chunk() {
        Some((day, login)) if now_ms() < u64::from(u32::from_be_bytes(*day)) * DAY_MS => {
            context.logins.log_in_by_link_name(login, client).await
        }
        _ => Ok(None),
    }
}

struct LinkKey([u8; 32]);

impl LinkKey {
    async fn read(context: &Context) -> Result<Option<Self>> {
        let database =
            context.backend.database().ok_or_else(|| ReqlError::op_failed("This server has no data."))?;
        let server = FileAccess { database, principal: Principal::embedded_admin(), limits: None };
        Ok(server.read(context, |server| store::link_key(&server.database)).await?.map(Self))
    }

    fn seal(&self, id: &str, content: &[u8]) -> String {
        let mut nonce = XNonce::default();
        nonce.copy_from_slice(&self.derive(&[b"nonce", id.as_bytes(), b"\xff", content])[..NONCE_BYTES]);

        let mut sealed = content.to_vec();
        let tag = self.cipher().encrypt_inout_detached(&nonce, id.as_bytes(), sealed.as_mut_slice().into());
        URL_SAFE_NO_PAD.encode([&nonce[..], &tag.expect("a link is short")[..], &sealed].concat())
    }

    fn open(&self, id: &str, link: &str) -> Option<Vec<u8>> {
        let bytes = URL_SAFE_NO_PAD.decode(link).ok()?;
        let (nonce, rest) = bytes.split_first_chunk::<NONCE_BYTES>()?;
        let (tag, sealed) = rest.split_first_chunk::<TAG_BYTES>()?;

        let nonce = XNonce::from(*nonce);
        let tag = Tag::from(*tag);
        let mut content = sealed.to_vec();
        self.cipher()
            .decrypt_inout_detached(&nonce, id.as_bytes(), content.as_mut_slice().into(), &tag)
            .ok()?;
        Some(content)
    }

    fn cipher(&self) -> XChaCha20Poly1305 {
        XChaCha20Poly1305::new(&self.derive(&[b"cipher"]).into())
    }

    fn derive(&self, parts: &[&[u8]]) -> [u8; 32] {
        let mut hash = Hmac::<Sha256>::new_from_slice(&self.0).expect("HMAC takes keys of any length");
        parts.iter().for_each(|part| hash.update(part));
        hash.finalize().into_bytes().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_stable_and_opens_only_its_file() {
        let key = LinkKey([1; 32]);
        let link = key.seal("a", b"login");
        assert_eq!(key.seal("a", b"login"), link);
        assert_eq!(key.open("a", &link).as_deref(), Some(&b"login"[..]));
        assert_eq!((key.open("b", &link), LinkKey([2; 32]).open("a", &link)), (None, None));
        for position in 0..link.len() {
            let other = if &link[position..=position] == "A" { "Q" } else { "A" };
            let changed = format!("{}{other}{}", &link[..position], &link[position + 1..]);
            assert_eq!((key.open("a", &changed), key.open("a", &link[..position])), (None, None));
        }
    }
}
