//! The keys of an object store, and the settings for reaching it. Errors never repeat a value.

use std::collections::BTreeMap;

use photondb_table::cold::{ColdError, StorageKind};
use serde_json::{Map, Value};
use url::Url;

use super::location::is_host_part;

/// An unknown key that is longer may be a misplaced secret.
const KEY_NAME_BYTES_MAX: usize = 32;

/// A key of the JSON object.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Setting {
    Instance,
    Endpoint,
    AllowHttp,
    Region,
    VirtualHosted,
    Encryption,
    KmsKeyId,
    BucketKey,
    AccessKeyId,
    SecretAccessKey,
    SessionToken,
    AccountName,
    AccountKey,
    SasToken,
    ClientId,
    ClientSecret,
    TenantId,
    ServiceAccount,
    BearerToken,
}

impl Setting {
    fn all(kind: StorageKind) -> &'static [Self] {
        match kind {
            StorageKind::Filesystem => &[],
            StorageKind::S3 => &[
                Self::AccessKeyId,
                Self::SecretAccessKey,
                Self::SessionToken,
                Self::Region,
                Self::VirtualHosted,
                Self::Encryption,
                Self::KmsKeyId,
                Self::BucketKey,
                Self::Endpoint,
                Self::AllowHttp,
                Self::Instance,
            ],
            StorageKind::Azure => &[
                Self::AccountName,
                Self::AccountKey,
                Self::SasToken,
                Self::ClientId,
                Self::ClientSecret,
                Self::TenantId,
                Self::Endpoint,
                Self::AllowHttp,
                Self::Instance,
            ],
            StorageKind::Gcs => {
                &[Self::ServiceAccount, Self::BearerToken, Self::Endpoint, Self::AllowHttp, Self::Instance]
            }
        }
    }

    /// Its name, followed by those that other tools use.
    fn spellings(self) -> &'static [&'static str] {
        match self {
            Self::Instance => &["instance"],
            Self::Endpoint => &["endpoint", "endpoint_url", "blob_endpoint", "base_url"],
            Self::AllowHttp => &["allow_http"],
            Self::Region => &["region", "region_name", "default_region"],
            Self::VirtualHosted => &["virtual_hosted_style_request"],
            Self::Encryption => &["server_side_encryption", "sse"],
            Self::KmsKeyId => &["sse_kms_key_id", "kms_key_id"],
            Self::BucketKey => &["sse_bucket_key_enabled", "bucket_key_enabled"],
            Self::AccessKeyId => &["access_key_id", "access_key", "key_id", "key"],
            Self::SecretAccessKey => &["secret_access_key", "secret_key", "secret"],
            Self::SessionToken => &["session_token", "token"],
            Self::AccountName => &["account_name", "account"],
            Self::AccountKey => &["account_key", "access_key", "key"],
            Self::SasToken => &["sas_token", "sas_key", "shared_access_signature"],
            Self::ClientId => &["client_id"],
            Self::ClientSecret => &["client_secret"],
            Self::TenantId => &["tenant_id"],
            Self::ServiceAccount => &["service_account_key", "service_account_json", "service_account"],
            Self::BearerToken => &["bearer_token", "access_token", "token"],
        }
    }

    pub(super) fn name(self) -> &'static str {
        self.spellings()[0]
    }

    fn has_name(self, name: &str) -> bool {
        let name = normalized(name);
        self.spellings().iter().any(|spelling| normalized(spelling) == name)
    }

    /// Whether it says where and how files are kept, and not who uses the service.
    fn is_address(self) -> bool {
        self.is_encryption()
            || matches!(
                self,
                Self::Endpoint | Self::AllowHttp | Self::Region | Self::VirtualHosted | Self::AccountName
            )
    }

    fn is_encryption(self) -> bool {
        matches!(self, Self::Encryption | Self::KmsKeyId | Self::BucketKey)
    }

    fn check(self, value: &str) -> Result<(), ColdError> {
        let expected = match self {
            Self::Instance | Self::AllowHttp | Self::VirtualHosted | Self::BucketKey
                if value.parse::<bool>().is_err() =>
            {
                "true or false"
            }
            Self::Endpoint if !is_endpoint(value) => {
                "a URL with `https://` or `http://`, without a user or a query"
            }
            Self::Region | Self::AccountName | Self::TenantId if !is_host_part(value) => {
                "a name of letters, digits and hyphens"
            }
            Self::Encryption if !["AES256", "aws:kms", "aws:kms:dsse"].contains(&value) => {
                "`AES256`, `aws:kms` or `aws:kms:dsse`"
            }
            Self::ServiceAccount => return Ok(()),
            _ if value.is_empty() || !value.is_ascii() || value.contains(char::is_control) => {
                "a line of ASCII text"
            }
            _ => return Ok(()),
        };
        Err(ColdError(format!("`{}` must be {expected}.", self.name())))
    }
}

/// The `credentials` of a storage.
pub struct Credentials {
    pub(super) kind: StorageKind,
    values: BTreeMap<Setting, String>,
}

impl Credentials {
    /// No credentials.
    pub fn new(kind: StorageKind) -> Self {
        Self { kind, values: BTreeMap::new() }
    }

    /// Adds `instance`, or the keys of a JSON object. Null removes a key.
    pub fn add(&mut self, text: &str) -> Result<(), ColdError> {
        if text == Setting::Instance.name() {
            return self.set(text, Some("true"));
        }
        let object: Map<String, Value> = serde_json::from_str(text)
            .map_err(|_| ColdError("Credentials must be a JSON object, or `instance`.".into()))?;
        if self.kind == StorageKind::Gcs
            && (object.contains_key("private_key")
                || object.get("type").is_some_and(|name| name == "service_account"))
        {
            return self.set(Setting::ServiceAccount.name(), Some(text));
        }
        object.iter().try_for_each(|(name, value)| match value {
            Value::Null => self.set(name, None),
            Value::String(kind) if name == "type" && StorageKind::parse(kind) == Some(self.kind) => Ok(()),
            Value::String(text)
                if self.kind == StorageKind::Azure && normalized(name) == "connectionstring" =>
            {
                self.add_connection_string(text)
            }
            Value::String(text) => self.set(name, Some(text)),
            Value::Array(_) | Value::Object(_) if !Setting::ServiceAccount.has_name(name) => {
                Err(ColdError("The values of credentials must be strings.".into()))
            }
            other => self.set(name, Some(&other.to_string())),
        })
    }

    /// Sets or removes one key.
    pub fn set(&mut self, name: &str, value: Option<&str>) -> Result<(), ColdError> {
        let keys = Setting::all(self.kind);
        if keys.is_empty() {
            return Err(ColdError("A directory has no credentials, region or endpoint.".into()));
        }
        if is_ignored(self.kind, name) {
            return Ok(());
        }
        let Some(&key) = keys.iter().find(|key| key.has_name(name)) else {
            let shown = if is_key_name(name) { format!(" `{name}`") } else { String::new() };
            let names: Vec<_> = keys.iter().map(|key| key.name()).collect();
            return Err(ColdError(format!(
                "The credentials have an unknown key{shown}; those for `{}` are `{}`.",
                self.kind.name(),
                names.join("`, `")
            )));
        };
        self.values.remove(&key);
        if let Some(value) = value {
            key.check(value)?;
            self.values.insert(key, value.to_owned());
        }
        Ok(())
    }

    /// Whether there is more than the address of the service.
    pub fn has_identity(&self) -> bool {
        self.is_on(Setting::Instance) || self.secrets().next().is_some()
    }

    /// Keeps only the address of the service, so that new keys are not sent to another one.
    pub fn clear_identity(&mut self) {
        self.values.retain(|key, _| key.is_address());
    }

    /// The text for [`Credentials::add`], unless there are no keys.
    pub fn encode(&self) -> Option<String> {
        let object: Value = self.values.iter().map(|(key, value)| (key.name(), value.as_str())).collect();
        (!self.values.is_empty()).then(|| object.to_string())
    }

    pub(super) fn get(&self, key: Setting) -> Option<&str> {
        self.values.get(&key).map(String::as_str)
    }

    pub(super) fn is_on(&self, key: Setting) -> bool {
        self.get(key) == Some("true")
    }

    /// The values that no message may contain.
    pub(super) fn secrets(&self) -> impl Iterator<Item = &str> {
        self.values
            .iter()
            .filter(|(key, _)| !key.is_address() && **key != Setting::Instance)
            .map(|(_, value)| value.as_str())
    }

    fn add_connection_string(&mut self, text: &str) -> Result<(), ColdError> {
        let mut protocol = "https";
        let mut suffix = None;
        for part in text.split(';').map(str::trim).filter(|part| !part.is_empty()) {
            let (name, value) = part.split_once('=').unwrap_or((part, ""));
            match normalized(name).as_str() {
                "defaultendpointsprotocol" => protocol = value,
                "endpointsuffix" => suffix = Some(value),
                // The other services of the account.
                "queueendpoint" | "tableendpoint" | "fileendpoint" => {}
                _ => self.set(name, Some(value))?,
            }
        }
        match (self.get(Setting::Endpoint), self.get(Setting::AccountName), suffix) {
            (None, Some(account), Some(suffix)) => {
                self.set(Setting::Endpoint.name(), Some(&format!("{protocol}://{account}.blob.{suffix}")))
            }
            _ => Ok(()),
        }
    }
}

/// Whether a cloud's tools print this key beside the credentials, although requests do not need it.
fn is_ignored(kind: StorageKind, name: &str) -> bool {
    let name = normalized(name);
    match kind {
        StorageKind::S3 => {
            ["version", "expiration", "credentialexpiration", "accountid"].contains(&name.as_str())
        }
        StorageKind::Azure => name.ends_with("secondaryendpoint"),
        StorageKind::Gcs => ["expiresin", "tokentype"].contains(&name.as_str()),
        StorageKind::Filesystem => false,
    }
}

/// Whether a text consists of words, so that an error may repeat it.
fn is_key_name(text: &str) -> bool {
    let is_word = |word: &str| {
        ["s3", "S3", "base64"].contains(&word) || word.bytes().all(|byte| byte.is_ascii_alphabetic())
    };
    text.len() <= KEY_NAME_BYTES_MAX && text.split(['_', '-', '.']).all(is_word)
}

/// Makes `AWS_ACCESS_KEY_ID`, `accessKeyId` and `access_key_id` equal.
fn normalized(name: &str) -> String {
    let name = name.replace(['_', '-'], "").to_ascii_lowercase();
    ["aws", "azurestorage", "azure", "google"]
        .iter()
        .find_map(|prefix| name.strip_prefix(prefix))
        .unwrap_or(&name)
        .to_owned()
}

fn is_endpoint(text: &str) -> bool {
    (text.starts_with("https://") || text.starts_with("http://"))
        && text.bytes().all(|byte| byte.is_ascii_graphic() && !b"@?#\\".contains(&byte))
        && Url::parse(text).is_ok()
}
