//! Finds the servers of a cluster in Kubernetes, from the endpoint slices of a service, and whether a pod
//! is one of those that a StatefulSet keeps.
//!
//! Unlike the names in DNS, endpoint slices also contain pods that are not ready yet, and they are never
//! cached.
//!
//! Invariants: stays in the namespace of the pod, and writes nothing but the [`record`] of its cluster.
//!
//! Does not know about: certificates, how servers join.

mod observation;
pub mod record;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::ListParams;
use kube::{Api, Client};
use thiserror::Error;

pub use observation::{Observation, Observer, observe};

/// The label that names the service of an endpoint slice.
const SERVICE_LABEL: &str = "kubernetes.io/service-name";

/// Why the pods of a service cannot be found.
#[derive(Debug, Error)]
pub enum DiscoveryError {
    /// The Kubernetes API cannot be reached, or refuses the request.
    #[error(
        "cannot list the pods of the service `{service}`: {source}. The service account needs the right to list `endpointslices` of `discovery.k8s.io`"
    )]
    Api {
        /// The service.
        service: String,
        /// The cause.
        source: Box<kube::Error>,
    },
    /// The Kubernetes API cannot be reached, or refuses the request.
    #[error(
        "cannot read the StatefulSet `{name}`: {source}. The service account needs the right to get `statefulsets` of `apps`"
    )]
    StatefulSet {
        /// Its name.
        name: String,
        /// The cause.
        source: Box<kube::Error>,
    },
    /// The Kubernetes API cannot be reached, or refuses the request.
    #[error(
        "cannot use the ConfigMap `{name}`: {source}. It must exist, and the service account needs the rights to get and patch it"
    )]
    Record {
        /// Its name.
        name: String,
        /// The cause.
        source: Box<kube::Error>,
    },
    /// The Kubernetes API does not answer in time.
    #[error("the API of Kubernetes does not answer")]
    Timeout(#[from] tokio::time::error::Elapsed),
    /// The process cannot make network requests.
    #[error("cannot access the network: {0}")]
    Runtime(#[from] std::io::Error),
}

impl DiscoveryError {
    /// Whether the service account or its role is missing.
    pub fn is_denied(&self) -> bool {
        let (Self::Api { source, .. } | Self::StatefulSet { source, .. } | Self::Record { source, .. }) =
            self
        else {
            return false;
        };
        matches!(source.as_ref(), kube::Error::Api(status) if [401, 403].contains(&status.code))
    }
}

/// The addresses of all pods of a service with a port, as `host:port`. `service` can contain another
/// port: `name:port`. Must not be called within a runtime.
pub fn pods(service: &str, port: u16) -> Result<Vec<String>, DiscoveryError> {
    runtime()?.block_on(async {
        match Client::try_default().await {
            Ok(client) => pods_in(client, service, port).await,
            Err(source) => Err(DiscoveryError::Api { service: service.to_owned(), source: Box::new(source) }),
        }
    })
}

/// Whether a StatefulSet keeps its pod of this name, and so its data. It does not after it was scaled down.
/// Must not be called within a runtime.
pub fn keeps(stateful_set: &str, pod: &str) -> Result<bool, DiscoveryError> {
    runtime()?.block_on(async {
        match Client::try_default().await {
            Ok(client) => keeps_in(client, stateful_set, pod).await,
            Err(source) => {
                Err(DiscoveryError::StatefulSet { name: stateful_set.to_owned(), source: Box::new(source) })
            }
        }
    })
}

/// The number of pods that the StatefulSet of a pod should have. `None` if it belongs to none. Must not be called
/// within a runtime.
pub fn wanted(pod: &str) -> Result<Option<usize>, DiscoveryError> {
    let Some((stateful_set, _)) = pod.rsplit_once('-') else { return Ok(None) };
    runtime()?.block_on(async {
        match Client::try_default().await {
            Ok(client) => wanted_in(client, stateful_set).await,
            Err(source) => {
                Err(DiscoveryError::StatefulSet { name: stateful_set.to_owned(), source: Box::new(source) })
            }
        }
    })
}

fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// [`pods`] for a client of the Kubernetes API, in its default namespace.
pub async fn pods_in(client: Client, service: &str, port: u16) -> Result<Vec<String>, DiscoveryError> {
    let (service, port) = match service.split_once(':') {
        Some((service, port)) => (service, port.to_owned()),
        None => (service, port.to_string()),
    };
    let slices: Api<EndpointSlice> = Api::default_namespaced(client);
    let slices = slices.list(&ListParams::default().labels(&format!("{SERVICE_LABEL}={service}"))).await;
    let slices = slices
        .map_err(|source| DiscoveryError::Api { service: service.to_owned(), source: Box::new(source) })?;
    let addresses = slices.items.into_iter().flat_map(|slice| slice.endpoints).flat_map(|pod| pod.addresses);
    let with_port = |address: String| match address.contains(':') {
        true => format!("[{address}]:{port}"),
        false => format!("{address}:{port}"),
    };
    Ok(addresses.map(with_port).collect())
}

/// [`keeps`] for a client of the Kubernetes API, in its default namespace.
pub async fn keeps_in(client: Client, stateful_set: &str, pod: &str) -> Result<bool, DiscoveryError> {
    let set = find(client, stateful_set).await?;
    Ok(!Observation::new(stateful_set, set, Default::default()).is_surplus(pod))
}

/// [`wanted`] for a client of the Kubernetes API, in its default namespace.
pub async fn wanted_in(client: Client, stateful_set: &str) -> Result<Option<usize>, DiscoveryError> {
    let count = |set: StatefulSet| set.spec.and_then(|spec| spec.replicas).unwrap_or(1);
    let found = find(client, stateful_set).await?;
    Ok(found.and_then(|set| count(set).try_into().ok()))
}

async fn find(client: Client, stateful_set: &str) -> Result<Option<StatefulSet>, DiscoveryError> {
    let sets: Api<StatefulSet> = Api::default_namespaced(client);
    sets.get_opt(stateful_set).await.map_err(|source| DiscoveryError::StatefulSet {
        name: stateful_set.to_owned(),
        source: Box::new(source),
    })
}
