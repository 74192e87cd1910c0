//! A server without data, which relays its clients to the leader of a cluster.

use std::pin::Pin;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_cluster::{ClusterCertificate, ClusterError, Credentials, Identity, Mesh, status};
use photondb_gateway::ServerInfo;
use photondb_server::BoxFuture;
use tokio::sync::Notify;
use uuid::Uuid;

use super::client_ports::ClientPorts;
use super::{MemberError, OpenPorts, REACH_TIMEOUT, shared_credentials};
use crate::server::ServerOptions;

/// Pause between two attempts to reach a cluster.
const RETRY_PAUSE: Duration = Duration::from_millis(300);

/// How a proxy reaches its cluster.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ProxyOptions {
    /// Host and port of servers of the cluster.
    pub join: Vec<String>,
    /// The token of a member for proxies.
    pub token: Option<String>,
    /// A text that all servers of the cluster know. It replaces tokens.
    pub secret: Option<String>,
    /// Certificate files. They replace tokens and the secret.
    pub certificate: Option<ClusterCertificate>,
}

/// A server without data, which relays its clients to the leader of a cluster.
pub struct ClusterProxy {
    credentials: Credentials,
    /// The servers that it knew at its start.
    addresses: Vec<String>,
}

impl ClusterProxy {
    /// Connects to a cluster. Must not be called within a runtime.
    pub fn open(options: &ProxyOptions) -> Result<Self, MemberError> {
        let shared = shared_credentials(options.certificate.as_ref(), options.secret.as_deref())?;
        let credentials = match (&options.token, shared) {
            (Some(token), _) => Credentials::Token(Identity::of_proxy_token(token)?),
            (None, Some(Credentials::Member(_, authority))) => Credentials::Token(authority.proxy()?),
            (None, Some(provided)) => provided,
            (None, None) => {
                let text = "a proxy needs a token, which `photondb cluster token --proxy` prints, the secret of the cluster, or certificate files";
                return Err(MemberError::Cluster(text.to_owned()));
            }
        };
        let end = Instant::now() + REACH_TIMEOUT;
        let mut problem = "a proxy needs the address of a server".to_owned();
        while Instant::now() < end && !options.join.is_empty() {
            for address in &options.join {
                match status(&credentials, address) {
                    Ok(members) => {
                        let addresses = members.into_iter().map(|member| member.member.address).collect();
                        return Ok(Self { credentials, addresses });
                    }
                    Err(error @ ClusterError::Certificate(_)) => return Err(error.into()),
                    Err(error) => problem = error.to_string(),
                }
            }
            sleep(RETRY_PAUSE);
        }
        Err(MemberError::Alone(problem))
    }

    /// Serves clients until `stop` ends. `ready` receives the ports. `reload` reloads the certificate for drivers.
    pub async fn serve(
        self,
        options: &ServerOptions,
        ready: impl FnOnce(OpenPorts) + Send,
        reload: &Notify,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<(), MemberError> {
        let mut ready = Some(ready);
        let mut ready = |ports| ready.take().into_iter().for_each(|ready| ready(ports));
        self.serve_boxed(options, &mut ready, reload, std::pin::pin!(stop)).await
    }

    /// Makes a future that is compiled in this crate.
    fn serve_boxed<'a>(
        self,
        options: &'a ServerOptions,
        ready: &'a mut (dyn FnMut(OpenPorts) + Send),
        reload: &'a Notify,
        mut stop: Pin<&'a mut (dyn Future<Output = ()> + Send)>,
    ) -> BoxFuture<'a, Result<(), MemberError>> {
        Box::pin(async move {
            let mesh = Mesh::proxy(&self.credentials, self.addresses)?;
            let id = Uuid::new_v4().to_string();
            mesh.set_description(Some(Arc::new(move || ServerInfo { id: id.clone(), name: None })));
            let ports = ClientPorts::open(&mesh, options).await?;
            ready(OpenPorts { driver: ports.driver_port, http: ports.http_port, rpc: None });
            loop {
                tokio::select! {
                    () = reload.notified() => ports.reload_certificate(),
                    () = &mut stop => return Ok(()),
                }
            }
        })
    }
}
