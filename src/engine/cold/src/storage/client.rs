//! Configuring the clients of `object_store`.
//!
//! A client without complete keys would ask the metadata service of a cloud. So each builder is either given its keys, or is
//! made for `instance`, which is also the only case that reads the environment.

use std::sync::Arc;
use std::time::Duration;

use object_store::aws::AmazonS3Builder;
use object_store::azure::{AzureConfigKey, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::{BackoffConfig, ClientOptions, ObjectStore, RetryConfig};
use photondb_table::cold::{ColdError, StorageKind};

use super::credentials::{Credentials, Setting};
use super::location::Location;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const RETRIES_MAX: usize = 3;
/// No further attempt begins after this time.
const RETRY_TIMEOUT: Duration = Duration::from_secs(10);

/// Builds a client. That reads the system's certificates, so it is postponed until the first request.
pub(super) type ClientFactory = Box<dyn Fn() -> object_store::Result<Arc<dyn ObjectStore>> + Send + Sync>;

/// Fails if the credentials are incomplete.
pub(super) fn factory(location: &Location, credentials: &Credentials) -> Result<ClientFactory, ColdError> {
    if credentials.is_on(Setting::Instance) && credentials.secrets().next().is_some() {
        return Err(ColdError("`instance` cannot be combined with keys.".into()));
    }
    let is_plain = credentials.get(Setting::Endpoint).is_some_and(|endpoint| endpoint.starts_with("http://"));
    // The caller limits the time of each operation according to its size.
    let options = ClientOptions::new()
        .with_allow_http(credentials.get(Setting::AllowHttp).map_or(is_plain, |allowed| allowed == "true"))
        .with_connect_timeout(CONNECT_TIMEOUT)
        .with_timeout_disabled();
    let retry = RetryConfig {
        backoff: BackoffConfig::default(),
        max_retries: RETRIES_MAX,
        retry_timeout: RETRY_TIMEOUT,
    };
    Ok(match credentials.kind {
        StorageKind::Azure => {
            let builder = azure(location, credentials)?.with_client_options(options).with_retry(retry);
            Box::new(move || Ok(Arc::new(builder.clone().build()?)))
        }
        StorageKind::Gcs => {
            let builder = google(location, credentials)?.with_client_options(options).with_retry(retry);
            Box::new(move || Ok(Arc::new(builder.clone().build()?)))
        }
        StorageKind::S3 | StorageKind::Filesystem => {
            let builder = s3(location, credentials)?.with_client_options(options).with_retry(retry);
            Box::new(move || Ok(Arc::new(builder.clone().build()?)))
        }
    })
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
    Ok(builder
        .with_bucket_name(&location.bucket)
        .with_virtual_hosted_style_request(credentials.is_on(Setting::VirtualHosted))
        .with_disable_bulk_delete(true))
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
    let account =
        location.account.as_deref().map_or_else(|| required(credentials, Setting::AccountName), Ok)?;
    Ok(builder.with_account(account).with_container_name(&location.bucket))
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
