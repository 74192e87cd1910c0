//! The keys with which all servers sign their own tokens.

use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::error::{AccountError, Result, unavailable};
use crate::host::Table;
use crate::jwk::KeySet;
use crate::provider_claims::SKEW_MS;
use crate::rows::Time;
use crate::secret::{decode, encode, random, random_text};
use crate::settings::TOKEN_LIFETIME_SEC_MAX;
use crate::store::{Row, damaged};
use crate::{Accounts, jwt};

const ID: &str = "signing_keys";
/// Maximum number of earlier keys whose tokens may still be valid.
const RETIRED_MAX: usize = 50;

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct SigningKeys {
    id: String,
    /// The current private key as PKCS #8.
    private_key: String,
    /// Its public part as a JWK.
    public_key: Value,
    retired: Vec<RetiredKey>,
    /// Signs the state of browser logins, and refresh tokens.
    pub state_secret: String,
}

#[derive(Clone, Serialize, Deserialize)]
struct RetiredKey {
    public_key: Value,
    /// When the last token that it can have signed expires.
    valid_until: Time,
}

impl Row for SigningKeys {
    const TABLE: Table = Table::Settings;

    fn id(&self) -> &str {
        &self.id
    }
}

impl SigningKeys {
    fn generate() -> Result<Self> {
        let failed = |_| unavailable("A signing key could not be generated.");
        let pair = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).map_err(failed)?;
        // The point follows a byte that marks it as uncompressed.
        let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
        let public_key = json!({
            "kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig",
            "kid": encode(random::<9>()), "x": encode(x), "y": encode(y),
        });
        let private_key = encode(pair.to_pkcs8v1().map_err(failed)?);
        Ok(Self {
            id: ID.to_owned(),
            private_key,
            public_key,
            retired: Vec::new(),
            state_secret: random_text(),
        })
    }

    /// Returns a token with these claims.
    pub(crate) fn sign(&self, claims: &Value) -> Result<String> {
        let key = self.public_key["kid"].as_str().zip(decode(&self.private_key));
        key.and_then(|(id, key)| jwt::sign(claims, id, &key)).ok_or_else(damaged::<Self>)
    }

    fn jwks(keys: Option<&Self>, now_ms: u64) -> Value {
        let retired =
            keys.into_iter().flat_map(|keys| &keys.retired).filter(|key| now_ms < key.valid_until.0);
        let current = keys.map(|keys| &keys.public_key);
        json!({ "keys": current.into_iter().chain(retired.map(|key| &key.public_key)).collect::<Vec<_>>() })
    }
}

impl Accounts {
    /// The public keys that verify access tokens, as a JWKS.
    pub async fn jwks(&self) -> Result<Value> {
        Ok(SigningKeys::jwks(self.existing_signing_keys().await?.as_ref(), self.host.now_ms()))
    }

    /// Signs new tokens with a new key, and returns its id. Earlier tokens stay valid until they expire.
    pub async fn rotate_signing_key(&self) -> Result<String> {
        let (new, now_ms) = (SigningKeys::generate()?, self.host.now_ms());
        let rotate = |old: Option<SigningKeys>| {
            let Some(SigningKeys { public_key, mut retired, state_secret, .. }) = old else {
                return Ok((Some(new.clone()), ()));
            };
            retired.retain(|key| now_ms < key.valid_until.0);
            if retired.len() >= RETIRED_MAX {
                let message = format!("The signing key can be rotated at most {RETIRED_MAX} times a day.");
                return Err(AccountError::Conflict(message));
            }
            retired.push(RetiredKey {
                public_key,
                valid_until: Time(now_ms + TOKEN_LIFETIME_SEC_MAX * 1000 + SKEW_MS),
            });
            Ok((Some(SigningKeys { retired, state_secret, ..new.clone() }), ()))
        };
        self.store.change(ID, rotate).await?;
        Ok(new.public_key["kid"].as_str().unwrap_or_default().to_owned())
    }

    /// The keys, which are created at their first use.
    pub(crate) async fn signing_keys(&self) -> Result<SigningKeys> {
        let create = |keys: Option<SigningKeys>| {
            let keys = keys.map_or_else(SigningKeys::generate, Ok)?;
            Ok((Some(keys.clone()), keys))
        };
        self.store.change(ID, create).await
    }

    pub(crate) async fn existing_signing_keys(&self) -> Result<Option<SigningKeys>> {
        self.store.read(ID).await
    }

    /// The public keys that this server knows.
    pub(crate) async fn own_keys(&self) -> Result<KeySet> {
        Ok(KeySet::from_jwks(&SigningKeys::jwks(self.store.peek(ID).await?.as_ref(), self.host.now_ms())))
    }
}
