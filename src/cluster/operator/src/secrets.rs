//! The Secrets that a pod template names.

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use photondb_mesh::{Authority, Credentials};
use serde_json::{Value, json};

use crate::error::OperatorError;
use crate::pod_template::{digest, merge};

/// The volumes whose files a running server reads again, with a key that each must have.
const FOLLOWED: [(&str, &str); 3] = [("admin", "password"), ("cluster", "secret"), ("tls", "tls.key")];
/// Changes the pod template when a Secret changes that is only read at the start.
const HASH_ANNOTATION: &str = "photondb.io/secrets";

#[derive(Default)]
pub(crate) struct Secrets {
    /// With these, the operator asks the servers.
    pub(crate) credentials: Option<Credentials>,
    /// Why a new pod could not start.
    pub(crate) problem: Option<String>,
}

/// A place where a template names a Secret.
struct Reference<'a> {
    name: &'a str,
    key: Option<&'a str>,
    is_optional: bool,
    /// The name of its volume, if that is among [`FOLLOWED`].
    followed: Option<&'static str>,
}

impl<'a> Reference<'a> {
    fn of(source: &'a Value, name_field: &str) -> Option<Self> {
        Some(Self {
            name: source[name_field].as_str()?,
            key: source["key"].as_str(),
            is_optional: source["optional"] == true,
            followed: None,
        })
    }

    fn of_volume(volume: &'a Value) -> Option<Self> {
        let reference = Self::of(&volume["secret"], "secretName")?;
        Some(match FOLLOWED.into_iter().find(|(name, _)| volume["name"] == *name) {
            Some((name, key)) => Self { key: Some(key), followed: Some(name), ..reference },
            None if volume["name"] == "encryption" => Self { key: Some("keys"), ..reference },
            None => reference,
        })
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn references(pod: &Value) -> Vec<Reference<'_>> {
    let mut found: Vec<_> = items(&pod["volumes"]).filter_map(Reference::of_volume).collect();
    for container in items(&pod["containers"]) {
        let variables = items(&container["env"]).map(|variable| &variable["valueFrom"]["secretKeyRef"]);
        let sources = items(&container["envFrom"]).map(|source| &source["secretRef"]);
        found.extend(variables.chain(sources).filter_map(|source| Reference::of(source, "name")));
    }
    found
}

/// Reads the Secrets of a template, and adds their hash to it.
pub(crate) async fn read(client: &Client, template: &mut Value) -> Result<Secrets, OperatorError> {
    let api: Api<Secret> = Api::default_namespaced(client.clone());
    let mut secrets = Secrets::default();
    let mut hashed = Vec::new();

    for Reference { name, key, is_optional, followed } in references(&template["spec"]) {
        let secret = api.get_opt(name).await?;
        let mut data = secret.as_ref().and_then(|secret| secret.data.clone()).unwrap_or_default();
        data.retain(|present, _| key.is_none_or(|key| key == present));
        if !is_optional && (secret.is_none() || (key.is_some() && data.is_empty())) {
            let content = key.map(|key| format!(" with the key `{key}`")).unwrap_or_default();
            secrets.problem = Some(format!("The servers need a Secret `{name}`{content}."));
        }

        match (followed, data.values().next()) {
            // The uid salts the hash, which more people may read than the Secret.
            (None, _) => hashed.push(json!([secret.map(|secret| secret.metadata.uid), data])),
            (Some("cluster"), Some(text)) => {
                match Authority::of_secret(&String::from_utf8_lossy(&text.0))
                    .and_then(Authority::into_credentials)
                {
                    Ok(credentials) => secrets.credentials = Some(credentials),
                    Err(error) => {
                        secrets.problem = Some(format!("The Secret `{name}` cannot be used: {error}."))
                    }
                }
            }
            _ => {}
        }
    }

    merge(template, &json!({"metadata": {"annotations": {HASH_ANNOTATION: digest(&hashed.into())}}}));
    Ok(secrets)
}
