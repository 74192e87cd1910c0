//! Why the operator cannot start, or cannot finish a round.

use thiserror::Error;

/// An error of the operator. That of a round appears in the status of its resource.
#[derive(Debug, Error)]
pub enum OperatorError {
    /// There is no service account, and no configuration of kubectl.
    #[error("cannot find Kubernetes: {0}. k8s/operator.yaml runs this command in a pod")]
    NoKubernetes(String),
    /// The definition of the resource or the role is missing.
    #[error(
        "cannot list the PhotonDBCluster resources; k8s/operator.yaml defines them and grants the rights. {0}"
    )]
    NotInstalled(Box<OperatorError>),
    /// An object has changed since it was read. The next round reads it again.
    #[error("An object has changed meanwhile")]
    Conflict,
    /// Kubernetes has refused a call, or cannot be reached.
    #[error("A call of Kubernetes has failed: {0}")]
    Api(String),
    /// The resource cannot be realized as it is.
    #[error("{0}")]
    Refused(String),
    /// An object lacks the expected form.
    #[error("An object is malformed: {0}")]
    Malformed(#[from] serde_json::Error),
    /// The process cannot make network requests.
    #[error("cannot access the network: {0}")]
    Runtime(#[from] std::io::Error),
}

impl From<kube::Error> for OperatorError {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) if status.code == 409 => Self::Conflict,
            kube::Error::Api(status) => {
                // If a patched object cannot be decoded, all of it is quoted before the reason.
                let reason = status.message.rsplit("}\": ").next().unwrap_or_default();
                Self::Api(reason.trim_end_matches('.').to_owned())
            }
            other => Self::Api(other.to_string()),
        }
    }
}
