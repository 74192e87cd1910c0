//! Paths and credentials. Opening a storage sends no request, and these tests only open them.

use std::path::Path;

use photondb_cold::{Credentials, ParquetStores, directory_below};
use photondb_table::cold::StorageKind::{self, Azure, Filesystem, Gcs, S3};
use photondb_table::cold::{ColdStores, StorageDefinition};

pub fn definition(kind: StorageKind, path: &str, credentials: &str) -> StorageDefinition {
    StorageDefinition { credentials: Some(credentials.into()), ..StorageDefinition::new("s", kind, path) }
}

fn refusal(kind: StorageKind, path: &str, credentials: &str) -> Option<String> {
    let definition = definition(kind, path, credentials);
    ParquetStores::default().open(&definition, Some(Path::new("/cold"))).err().map(|error| error.0)
}

fn canonical(kind: StorageKind, text: &str) -> Option<String> {
    let mut credentials = Credentials::new(kind);
    credentials.add(text).ok()?;
    credentials.encode()
}

#[test]
fn directories_stay_below_the_root() {
    let root = Some(Path::new("/cold"));
    for path in ["a/b", "./a/b/", "/cold/a/b", "file:///cold/a//b"] {
        assert_eq!(directory_below(root, path).unwrap(), Path::new("/cold/a/b"));
    }
    for path in ["..", "a/../../b", "/colder", "/cold/../a", "s3://bucket", "a\0"] {
        assert!(directory_below(root, path).is_err(), "{path}");
    }
    assert!(directory_below(None, "a").unwrap_err().0.contains("--storage-root"));
}

#[test]
fn keys_have_the_spellings_of_other_tools() {
    for text in [
        r#"{"access_key":"a","secret_key":"b"}"#,
        r#"{"AWS_ACCESS_KEY_ID":"a","secretAccessKey":"b","type":"s3"}"#,
    ] {
        assert_eq!(canonical(S3, text).unwrap(), r#"{"access_key_id":"a","secret_access_key":"b"}"#);
    }
    assert_eq!(
        canonical(Azure, r#"{"connection_string":"DefaultEndpointsProtocol=https;AccountName=a;AccountKey=Yg==;EndpointSuffix=invalid"}"#).unwrap(),
        canonical(Azure, r#"{"account":"a","azure_storage_account_key":"Yg==","endpoint":"https://a.blob.invalid"}"#).unwrap()
    );
    let key = r#"{"private_key":"a"}"#;
    assert_eq!(
        canonical(Gcs, key).unwrap(),
        canonical(Gcs, &format!(r#"{{"service_account_json":{key}}}"#)).unwrap()
    );
    for url in
        ["abfss://files@a.dfs.core.windows.net/cold", "https://a.blob.core.windows.net/files/${namespace}"]
    {
        assert_eq!(refusal(Azure, url, r#"{"sas_token":"sig=b"}"#), None);
    }
}

#[test]
fn replacing_keys_keeps_the_address() {
    let mut credentials = Credentials::new(S3);
    credentials.add(r#"{"key":"a","secret":"b","token":"c","endpoint":"http://invalid"}"#).unwrap();
    assert!(credentials.has_identity());
    credentials.clear_identity();
    assert!(!credentials.has_identity());
    assert_eq!(credentials.encode().unwrap(), r#"{"endpoint":"http://invalid"}"#);
}

#[test]
fn replacing_keys_keeps_the_encryption() {
    let mut credentials = Credentials::new(S3);
    credentials.add(r#"{"key":"a","secret":"b","SSEKMSKeyId":"alias/cold"}"#).unwrap();
    credentials.clear_identity();
    assert_eq!(credentials.encode().unwrap(), r#"{"sse_kms_key_id":"alias/cold"}"#);
}

#[test]
fn a_new_virtual_host_must_name_the_bucket() {
    for (host, is_valid) in [
        ("files.s3.invalid", true),
        ("s3.invalid/files", true),
        ("s3.invalid", false),
        ("files2.s3.invalid", false),
        ("127.0.0.1:9000", false),
    ] {
        let keys = format!(
            r#"{{"key":"a","secret":"b","virtual_hosted_style_request":true,"endpoint":"http://{host}"}}"#
        );
        let checked = ParquetStores::default().check_new(&definition(S3, "files/cold", &keys));
        assert_eq!(checked.is_ok(), is_valid, "{host}");
        assert_eq!(refusal(S3, "files/cold", &keys), None, "a stored definition still opens");
    }
}

#[test]
fn mistakes_are_named_without_the_values() {
    for (kind, path, credentials, reason) in [
        (S3, "b", "hunter2", "JSON object"),
        (S3, "b", r#"{"hunter2":"hunter2"}"#, "unknown key"),
        (S3, "b", r#"{"session_token":"hunter2"}"#, "lack `access_key_id`"),
        (S3, "b", r#"{"key":"hunter2\n"}"#, "a line"),
        (S3, "b", r#"{"endpoint":"https://a:hunter2@invalid"}"#, "without a user"),
        (S3, "b", r#"{"region":"hunter2/"}"#, "`region` must"),
        (S3, "b", r#"{"secret":["hunter2"]}"#, "must be strings"),
        (S3, "s3://a:hunter2@b", "{}", "s3://bucket/prefix"),
        (Gcs, "s3://b", "{}", "gs://bucket/prefix"),
        (Azure, "az://b/?sig=hunter2", "{}", "az://bucket/prefix"),
        (Azure, "b", r#"{"account":"a","client_id":"hunter2"}"#, "lack `client_secret`"),
        (Azure, "b", r#"{"key":"hunter2"}"#, "lack `account_name`"),
        (Azure, "b", r#"{"key":"hunter2","endpoint":"https://invalid"}"#, "lack `account_name`"),
        (Azure, "b", r#"{"sas_token":"sig=hunter2"}"#, "lack `account_name`"),
        (S3, "b", r#"{"secret_acess_key":"hunter2"}"#, "unknown key `secret_acess_key`"),
        (S3, "b", r#"{"sse":"hunter2"}"#, "`aws:kms`"),
        (S3, "b", r#"{"key":"a","secret":"b","sse":"AES256","kms_key_id":"hunter2"}"#, "neither"),
        (Filesystem, "b", r#"{"key":"hunter2"}"#, "no credentials"),
    ] {
        let message = refusal(kind, path, credentials).expect(reason);
        assert!(message.contains(reason) && !message.contains("hunter2"), "{message}");
    }
}

#[test]
fn random_definitions_keep_their_meaning_and_their_secrets() {
    let keys = [
        "key",
        "secret",
        "account",
        "endpoint",
        "region",
        "token",
        "connection_string",
        "type",
        "private_key",
    ];
    let pieces = ["hunter2", "https://", "s3://", "/", "..", "@", ";", "=", "AccountKey=", "ä", "."];
    let mut random = fastrand::Rng::with_seed(photondb_sample::seed());
    for _ in 0..photondb_sample::size(1000, 100_000, "definitions") {
        let [path, value]: [String; 2] =
            [(); 2].map(|()| (0..random.u8(..4)).filter_map(|_| random.choice(pieces)).collect());
        let text = format!(r#"{{"{}":"{value}"}}"#, random.choice(keys).unwrap());
        let kind = random.choice([S3, Azure, Gcs]).unwrap();
        assert!(
            refusal(kind, &path, &text).is_none_or(|message| !message.contains("hunter2")),
            "{path} {text}"
        );
        let encoded = canonical(kind, &text);
        assert_eq!(encoded.as_ref().and_then(|text| canonical(kind, text)), encoded);
    }
}
