//! The URLs of buckets.

use object_store::path::Path;
use photondb_table::cold::{ColdError, StorageKind};

/// A bucket or container, and the common beginning of the names in it.
pub(super) struct Location {
    pub(super) bucket: String,
    pub(super) prefix: Path,
    /// The Azure account, if the URL names it.
    pub(super) account: Option<String>,
}

impl Location {
    /// The error does not repeat the URL, which may contain a signature.
    pub(super) fn parse(kind: StorageKind, url: &str) -> Result<Self, ColdError> {
        let schemes: &[&str] = match kind {
            StorageKind::Gcs => &["gs", "gcs"],
            StorageKind::Azure => &["az", "azure", "abfs", "abfss", "wasbs", "https"],
            StorageKind::S3 | StorageKind::Filesystem => &["s3", "s3a"],
        };
        let (scheme, rest) = url.split_once("://").unwrap_or((schemes[0], url));
        let location = Self::after_scheme(kind, scheme, rest).filter(|_| schemes.contains(&scheme));
        location.ok_or_else(|| {
            ColdError(format!(
                "The path of a storage of type `{}` must have the form `{}://bucket/prefix`.",
                kind.name(),
                schemes[0]
            ))
        })
    }

    fn after_scheme(kind: StorageKind, scheme: &str, rest: &str) -> Option<Self> {
        let (host, path) = first_part(rest);
        let (account, (bucket, prefix)) = match host.split_once('@') {
            _ if scheme == "https" => (Some(azure_account(host)?), first_part(path)),
            Some((container, host)) if kind == StorageKind::Azure => {
                (Some(azure_account(host)?), (container, path))
            }
            _ => (None, (host, path)),
        };
        let is_valid = is_host_part(bucket) && !prefix.contains(['?', '#']);
        is_valid.then_some(Self { bucket: bucket.to_owned(), prefix: Path::parse(prefix).ok()?, account })
    }
}

/// Whether a name can be put into the host of a URL without ending it.
pub(super) fn is_host_part(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

fn first_part(path: &str) -> (&str, &str) {
    path.split_once('/').unwrap_or((path, ""))
}

fn azure_account(host: &str) -> Option<String> {
    let account =
        host.strip_suffix(".blob.core.windows.net").or(host.strip_suffix(".dfs.core.windows.net"))?;
    is_host_part(account).then(|| account.to_owned())
}
