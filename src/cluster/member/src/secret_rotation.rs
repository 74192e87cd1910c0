//! How a member adopts a new secret of its cluster.
//!
//! Old secret -> both -> new secret. A member with both works with peers in each of these states, and it only takes the second
//! step when all its peers have taken the first one.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_mesh::{Authority, ClusterError, Credentials, MemberFiles};
use photondb_replica::Replica;
use photondb_seal::KeyRing;
use photondb_server::ProcessState;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use crate::backend::MemberBackend;

/// Interval at which the file is read, and at which a member with two secrets asks its peers.
const CHECK_PERIOD: Duration = Duration::from_secs(3);
/// A peer that has not asked about another secret for so long no longer has it.
const REQUEST_AGE_MAX: Duration = Duration::from_secs(30);
/// The report on whether a server has the secret that belongs to a public key.
const SECRET_REPORT: &str = "has_secret";
const ISSUE: &str = "cluster_secrets_differ";

/// Where a member gets the secret of its cluster.
#[derive(Clone, Debug)]
pub(crate) enum SecretSource {
    Text(String),
    /// A file that may change while the server runs.
    File(PathBuf),
}

pub(crate) struct SecretRotation {
    pub(crate) directory: PathBuf,
    pub(crate) keys: Option<KeyRing>,
    pub(crate) source: Option<SecretSource>,
    pub(crate) backend: Arc<MemberBackend>,
    pub(crate) replica: Arc<Replica>,
    pub(crate) process: Arc<ProcessState>,
}

impl SecretRotation {
    /// Never returns.
    pub(crate) async fn run(self) {
        let contradicted_at = self.answer_peers();
        let mut last_secret = None;
        loop {
            // Only the leader's issues are listed, and it may be the one without the new secret.
            let is_contradicted = contradicted_at.lock().is_some_and(|at| at.elapsed() < REQUEST_AGE_MAX);
            let description = match self.advance(&mut last_secret).await {
                Ok(Some(name)) => Some(waiting_for(&name)),
                Ok(None) if is_contradicted && !self.is_confirmed_by_peers().await => {
                    Some(waiting_for(&self.backend.peers.describe().name.unwrap_or_default()))
                }
                Ok(None) => None,
                Err(error) => {
                    Some(format!("This server keeps the old secret of its cluster, because {error}."))
                }
            };
            self.process.conditions.set_issue(ISSUE, description);
            sleep(CHECK_PERIOD).await;
        }
    }

    /// Returns when a peer has last asked about a secret that this server lacks.
    fn answer_peers(&self) -> Arc<Mutex<Option<Instant>>> {
        let contradicted_at = Arc::new(Mutex::new(None));
        let noted_at = Arc::clone(&contradicted_at);
        let mesh = Arc::downgrade(&self.backend.mesh);

        let report = move |asked: &Datum| {
            let has_it = mesh.upgrade().is_some_and(|mesh| newest_key(&mesh.credentials()) == *asked);
            if !has_it {
                *noted_at.lock() = Some(Instant::now());
            }
            vec![Datum::Bool(has_it)]
        };
        self.process.reports.register(SECRET_REPORT, Arc::new(report));
        contradicted_at
    }

    /// Takes the steps that are possible now. Returns the name of a peer that the next one has to wait for.
    async fn advance(&self, last_secret: &mut Option<String>) -> Result<Option<String>, ClusterError> {
        let mesh = &self.backend.mesh;
        if let Some(secret) = self.read_secret().await
            && last_secret.as_ref() != Some(&secret)
        {
            mesh.set_credentials(&mesh.credentials().adopting(&secret)?)?;
            *last_secret = Some(secret);
        }

        let credentials = mesh.credentials();
        if credentials.authority().and_then(Authority::successor).is_none() {
            return Ok(None);
        }
        if let Some(name) = self.differing_peer().await {
            return Ok(Some(name));
        }

        let adopted = credentials.adopted()?;
        MemberFiles::note_credentials(&self.directory, &adopted, self.keys.as_ref())?;
        mesh.set_credentials(&adopted)?;
        tracing::info!(
            "all servers have the new secret of the cluster, and this one refuses the old one now"
        );
        Ok(None)
    }

    async fn read_secret(&self) -> Option<String> {
        match self.source.clone()? {
            SecretSource::Text(secret) => Some(secret),
            // The file may have been removed after the start.
            SecretSource::File(path) => spawn_blocking(|| std::fs::read_to_string(path)).await.ok()?.ok(),
        }
    }

    async fn is_confirmed_by_peers(&self) -> bool {
        self.differing_peer().await.is_none()
    }

    /// The name of a peer that does not confirm the newest secret of this server.
    async fn differing_peer(&self) -> Option<String> {
        let key = newest_key(&self.backend.mesh.credentials());
        let status = self.replica.status();

        // All are asked, so that each learns of the difference.
        let mut differing = None;
        for (number, (member, _)) in status.members.by_number {
            if number != status.own
                && self.backend.peers.report_of(number, SECRET_REPORT, key.clone()).await
                    != Some(Datum::Bool(true))
            {
                differing = Some(member.name);
            }
        }
        differing
    }
}

/// The public key that belongs to the newest secret.
fn newest_key(credentials: &Credentials) -> Datum {
    match credentials.authority() {
        Some(authority) => Datum::string(authority.successor().unwrap_or(authority).public_key_text()),
        None => Datum::Null,
    }
}

fn waiting_for(server: &str) -> String {
    format!(
        "The secret of the cluster was changed, but the server `{server}` has not confirmed the new one. Until all servers run this version with the same secret, the old one stays valid, and new servers may be unable to join."
    )
}
