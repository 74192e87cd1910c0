//! The accounts that `firebase auth:export` writes as JSON.

use serde::Deserialize;
use serde_json::Value;

use crate::error::{Result, invalid};
use crate::foreign_hash::ForeignHash;
use crate::import::NewAccount;
use crate::rows::Time;

/// The password hash parameters of a project, which its export lacks.
pub struct FirebaseHashConfig {
    /// What precedes the salt in the text of a [`ForeignHash`].
    prefix: String,
}

impl FirebaseHashConfig {
    /// Reads the block `hash_config {…}` of Firebase's console, or JSON with the same fields.
    pub fn parse(text: &str) -> Result<Self> {
        let is_padding = |character: char| character.is_whitespace() || character == '"';
        let field = |wanted: &str| {
            let mut fields =
                text.split(['{', '}', ',', '\n', '\r']).filter_map(|field| field.split_once(':'));
            let found = fields.find(|(name, _)| name.trim_matches(is_padding) == wanted);
            found
                .map(|(_, value)| value.trim_matches(is_padding))
                .ok_or_else(|| invalid(format!("`hash_config` lacks `{wanted}`.")))
        };
        if field("algorithm").is_ok_and(|algorithm| algorithm != "SCRYPT") {
            return Err(invalid("The `algorithm` of `hash_config` must be SCRYPT."));
        }

        let signer_key = field("base64_signer_key")?;
        let separator = field("base64_salt_separator")?;
        let rounds = field("rounds")?;
        let memory_cost = field("mem_cost")?;
        let config = Self {
            prefix: format!("$firebase-scrypt$ln={memory_cost},r={rounds},ss={separator},sk={signer_key}"),
        };

        // The key has the form of a hash. So a wrong value is reported once, and not for every account.
        ForeignHash::parse(&config.hash_text("", signer_key))
            .map_err(|error| invalid(format!("`hash_config` is invalid. {error}")))?;
        Ok(config)
    }

    fn hash_text(&self, salt: &str, hash: &str) -> String {
        format!("{}${salt}${hash}", self.prefix)
    }
}

/// Names, pictures, phone numbers and linked providers have no place in an account, and are ignored.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct FirebaseUser {
    local_id: String,
    email: Option<String>,
    email_verified: Option<bool>,
    password_hash: Option<String>,
    salt: Option<String>,
    /// Milliseconds since 1970, usually as a string.
    created_at: Option<Value>,
    disabled: Option<bool>,
    /// The text of a JSON object.
    custom_attributes: Option<String>,
}

impl FirebaseUser {
    pub(crate) fn into_account(self, config: Option<&FirebaseHashConfig>) -> Result<NewAccount> {
        // A deleted account would be erased with its rows after 30 days, and any other could log in.
        if self.disabled == Some(true) {
            return Err(invalid("The account is disabled in Firebase."));
        }
        let email = self.email.ok_or_else(|| invalid("The account has no e-mail address."))?;

        let password_hash = match (self.password_hash.as_deref(), self.salt, config) {
            (None | Some(""), ..) => None,
            (Some(hash), Some(salt), Some(config)) => Some(config.hash_text(&salt, hash)),
            (Some(_), None, _) => return Err(invalid("The account has a `passwordHash`, but no `salt`.")),
            (Some(_), _, None) => {
                return Err(invalid("Its password needs `hash_config`, the hash parameters of the project."));
            }
        };
        let claims = match self.custom_attributes.as_deref() {
            None | Some("") => None,
            Some(text) => {
                serde_json::from_str(text).map_err(|_| invalid("`customAttributes` is no JSON object."))?
            }
        };

        Ok(NewAccount {
            uid: Some(self.local_id),
            email,
            email_verified: self.email_verified,
            password_hash,
            claims,
            created_at: self.created_at.as_ref().map(time_of).transpose()?,
            ..NewAccount::default()
        })
    }
}

fn time_of(value: &Value) -> Result<String> {
    let milliseconds = value.as_u64().or_else(|| value.as_str()?.parse().ok());
    Ok(Time(milliseconds.ok_or_else(|| invalid("`createdAt` must be a number of milliseconds."))?)
        .to_iso8601())
}
