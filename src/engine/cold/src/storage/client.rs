//! Configuring the clients of `object_store`.
//!
//! A client without complete keys would ask the metadata service of a cloud. So each builder is either given its keys, or is
//! made for `instance`, which is also the only case that reads the environment.

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::multipart::MultipartStore;
use object_store::{ClientOptions, ObjectStore, RetryConfig};
use photondb_table::cold::{ColdError, StorageKind};
use url::Url;

use super::credentials::{Credentials, Setting};
use super::location::Location;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The client of a service.
pub(super) trait Client: ObjectStore + MultipartStore {}

impl<T: ObjectStore + MultipartStore> Client for T {}

/// Whether uploads to S3 have checksums. Buckets with Object Lock demand them, but not every substitute accepts them.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Checksums {
    #[default]
    Omitted,
    Sent,
}

/// Builds a client. That reads the system's certificates, so it is postponed until the first request.
pub(super) type ClientFactory = Box<dyn Fn(Checksums) -> object_store::Result<Arc<dyn Client>> + Send + Sync>;

/// Fails if the credentials are incomplete.
pub(super) fn factory(location: &Location, credentials: &Credentials) -> Result<ClientFactory, ColdError> {
    if credentials.is_on(Setting::Instance) && credentials.secrets().next().is_some() {
        return Err(ColdError("`instance` cannot be combined with keys.".into()));
    }
    let options = client_options(credentials);
    // `Retries` does this, because the library repeats neither a deletion that times out nor S3's `RequestTimeout`.
    let retry = RetryConfig { max_retries: 0, ..RetryConfig::default() };
    Ok(match credentials.kind {
        StorageKind::Azure => {
            let builder = azure(location, credentials)?.with_client_options(options).with_retry(retry);
            Box::new(move |_| Ok(Arc::new(builder.clone().build()?)))
        }
        StorageKind::Gcs => {
            let builder = google(location, credentials)?.with_client_options(options).with_retry(retry);
            Box::new(move |_| Ok(Arc::new(builder.clone().build()?)))
        }
        StorageKind::S3 | StorageKind::Filesystem => {
            let builder = s3(location, credentials)?.with_client_options(options).with_retry(retry);
            Box::new(move |checksums| {
                let builder = match checksums {
                    Checksums::Omitted => builder.clone(),
                    Checksums::Sent => builder.clone().with_checksum_algorithm(Checksum::SHA256),
                };
                Ok(Arc::new(builder.build()?))
            })
        }
    })
}

/// The settings of the storage take precedence over those of the environment, such as `AWS_PROXY_URL`.
fn client_options(credentials: &Credentials) -> ClientOptions {
    // The caller limits the time of each operation according to its size.
    let mut options = ClientOptions::new().with_connect_timeout(CONNECT_TIMEOUT).with_timeout_disabled();
    if credentials.is_on(Setting::Instance) {
        let prefix = match credentials.kind {
            StorageKind::Azure => "AZURE_",
            StorageKind::Gcs => "GOOGLE_",
            StorageKind::S3 | StorageKind::Filesystem => "AWS_",
        };
        for (name, value) in std::env::vars_os() {
            if let Some(name) = name.to_str().and_then(|name| name.strip_prefix(prefix))
                && let Ok(key) = name.to_ascii_lowercase().parse()
            {
                options = options.with_config(key, value.to_string_lossy());
            }
        }
    }
    let is_plain = credentials.get(Setting::Endpoint).is_some_and(|endpoint| endpoint.starts_with("http://"));
    match credentials.get(Setting::AllowHttp) {
        Some(allowed) => options.with_allow_http(allowed == "true"),
        None if is_plain => options.with_allow_http(true),
        None => options,
    }
}

/// With virtual hosts, `object_store` does not add the bucket to an endpoint.
pub(super) fn check_virtual_host(location: &Location, credentials: &Credentials) -> Result<(), ColdError> {
    if !credentials.is_on(Setting::VirtualHosted) || !credentials.has_identity() {
        return Ok(());
    }
    let builder = s3(location, credentials)?;
    let endpoint = [AmazonS3ConfigKey::S3Endpoint, AmazonS3ConfigKey::Endpoint]
        .iter()
        .find_map(|key| builder.get_config_value(key));
    let bucket = location.bucket.as_str();
    let names_bucket = |url: Url| {
        let after_bucket = url.domain().and_then(|host| host.strip_prefix(bucket));
        after_bucket.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
            || url.path().trim_matches('/') == bucket
    };
    if endpoint.is_none_or(|endpoint| Url::parse(&endpoint).is_ok_and(names_bucket)) {
        return Ok(());
    }
    Err(ColdError(
        "With `virtual_hosted_style_request`, the endpoint must name the bucket, as in `https://BUCKET.s3.example.com`.".into(),
    ))
}

fn required(credentials: &Credentials, key: Setting) -> Result<&str, ColdError> {
    credentials.get(key).ok_or_else(|| ColdError(format!("The credentials lack `{}`.", key.name())))
}

fn s3(location: &Location, credentials: &Credentials) -> Result<AmazonS3Builder, ColdError> {
    let mut builder = if credentials.is_on(Setting::Instance) {
        AmazonS3Builder::from_env()
    } else {
        AmazonS3Builder::new()
            .with_access_key_id(required(credentials, Setting::AccessKeyId)?)
            .with_secret_access_key(required(credentials, Setting::SecretAccessKey)?)
    };
    if let Some(token) = credentials.get(Setting::SessionToken) {
        builder = builder.with_token(token);
    }
    if let Some(region) = credentials.get(Setting::Region) {
        builder = builder.with_region(region);
    }
    if let Some(endpoint) = credentials.get(Setting::Endpoint) {
        builder = builder.with_endpoint(endpoint);
    }
    Ok(with_encryption(builder, credentials)?
        .with_bucket_name(&location.bucket)
        .with_virtual_hosted_style_request(credentials.is_on(Setting::VirtualHosted))
        .with_disable_bulk_delete(true))
}

fn with_encryption(
    mut builder: AmazonS3Builder,
    credentials: &Credentials,
) -> Result<AmazonS3Builder, ColdError> {
    let key_id = credentials.get(Setting::KmsKeyId);
    let needs_kms = key_id.is_some() || credentials.is_on(Setting::BucketKey);
    let method = credentials.get(Setting::Encryption).or(needs_kms.then_some("aws:kms"));
    if needs_kms && method == Some("AES256") {
        return Err(ColdError("The encryption `AES256` uses neither a key of KMS nor a bucket key.".into()));
    }
    let settings = [
        (Setting::Encryption, method),
        (Setting::KmsKeyId, key_id),
        (Setting::BucketKey, credentials.get(Setting::BucketKey)),
    ];
    for (setting, value) in settings {
        if let Some(value) = value {
            // The library exports these keys only by their names.
            let key =
                setting.name().parse::<AmazonS3ConfigKey>().map_err(|error| ColdError(error.to_string()))?;
            builder = builder.with_config(key, value);
        }
    }
    Ok(builder)
}

fn azure(location: &Location, credentials: &Credentials) -> Result<MicrosoftAzureBuilder, ColdError> {
    let using = |method| MicrosoftAzureBuilder::new().with_config(AzureConfigKey::CredentialType, method);
    let mut builder = if credentials.is_on(Setting::Instance) {
        MicrosoftAzureBuilder::from_env()
    } else if let Some(token) = credentials.get(Setting::SasToken) {
        using("sas_token").with_config(AzureConfigKey::SasKey, token)
    } else if let Some(client) = credentials.get(Setting::ClientId) {
        using("client_secret").with_client_secret_authorization(
            client,
            required(credentials, Setting::ClientSecret)?,
            required(credentials, Setting::TenantId)?,
        )
    } else {
        using("access_key").with_access_key(required(credentials, Setting::AccountKey)?)
    };
    if let Some(endpoint) = credentials.get(Setting::Endpoint) {
        builder = builder.with_endpoint(endpoint.trim_end_matches('/').to_owned());
    }
    let has = |key| builder.get_config_value(&key).is_some();
    if let Some(account) = location.account.as_deref().or(credentials.get(Setting::AccountName)) {
        builder = builder.with_account(account);
    } else if !has(AzureConfigKey::AccountName) {
        // The library demands a name, but uses it only for the default endpoint and for signing with the account's key.
        if !has(AzureConfigKey::Endpoint) || has(AzureConfigKey::AccessKey) {
            required(credentials, Setting::AccountName)?;
        }
        builder = builder.with_account("");
    }
    Ok(builder.with_container_name(&location.bucket))
}

fn google(location: &Location, credentials: &Credentials) -> Result<GoogleCloudStorageBuilder, ColdError> {
    let mut builder = if credentials.is_on(Setting::Instance) {
        GoogleCloudStorageBuilder::from_env()
    } else if let Some(token) = credentials.get(Setting::BearerToken) {
        GoogleCloudStorageBuilder::new().with_bearer_token(token)
    } else {
        GoogleCloudStorageBuilder::new()
            .with_service_account_key(required(credentials, Setting::ServiceAccount)?)
    };
    if let Some(endpoint) = credentials.get(Setting::Endpoint) {
        builder = builder.with_base_url(endpoint.trim_end_matches('/'));
    }
    Ok(builder.with_bucket_name(&location.bucket).with_disable_bulk_delete(true))
}
