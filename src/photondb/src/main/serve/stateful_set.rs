//! `--stateful-set`: keeps the pods of a StatefulSet one cluster, whose members are those pods.
//!
//! A running server does not depend on the API of Kubernetes. While that fails, everything stays as it was last seen.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use photondb::{KeyRing, MemberError};
use photondb_discovery::{DiscoveryError, Observation, Observer, observe, record};
use photondb_mesh::{MemberFiles, members, remove};
use photondb_server::{Context, ProcessState, ReplicaProgress};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::command_line::ServeArguments;
use crate::serve::ServeError;
use crate::serve::entry::pod_name;

/// Interval at which the StatefulSet is read.
const CHECK_PERIOD: Duration = Duration::from_secs(4);

const UNCHECKED: &str = "this server has not read the record of its cluster yet";
const FOREIGN: &str = "this server belongs to another cluster than the one that its StatefulSet has recorded";
const ISSUE: &str = "stateful_set_differs";

type Failure = Box<dyn Error + Send + Sync>;

/// Identifies a member for all time, because numbers are not used again.
fn member_key(files: &MemberFiles, number: u64) -> String {
    format!("{}/{number}", files.cluster.unwrap_or_default())
}

/// Lets a removed server join anew if the leader has retired it, and returns whether that is so. After any other removal, such
/// as a repair, its volume may have data that the cluster lacks.
pub fn accept_retirement(arguments: &ServeArguments) -> Result<bool, ServeError> {
    let directory = &arguments.directory;
    let Some(name) = &arguments.stateful_set else { return Ok(false) };
    if !MemberFiles::is_removed(directory) || !MemberFiles::is_member(directory) {
        return Ok(false);
    }

    let Some(files) = MemberFiles::read(directory, arguments.keys()).map_err(MemberError::from)? else {
        return Ok(false);
    };
    let key = member_key(&files, files.number);
    let is_retired = observe(name)?.recorded(&record::retired(&pod_name()?)) == Some(key.as_str());
    if is_retired {
        MemberFiles::set_left(directory).map_err(MemberError::from)?;
    }
    Ok(is_retired)
}

/// Keeps a pod from joining while the cluster has no place for it.
pub fn wait_until_wanted(
    arguments: &ServeArguments,
    is_stopping: impl Fn() -> bool,
) -> Result<(), ServeError> {
    let Some(name) = &arguments.stateful_set else { return Ok(()) };
    let pod = pod_name()?;
    let mut is_reported = false;
    while !is_stopping() && observe(name)?.is_surplus(&pod) {
        if !is_reported {
            tracing::info!("the cluster was scaled down; this server joins when it is scaled up again");
            is_reported = true;
        }
        std::thread::sleep(CHECK_PERIOD);
    }
    Ok(())
}

/// Why the pods must not found a cluster, even if all of them have new volumes.
pub fn founding_obstacle(arguments: &ServeArguments) -> Result<Option<String>, DiscoveryError> {
    let Some(name) = &arguments.stateful_set else { return Ok(None) };
    let seen = observe(name)?;
    let Some(id) = seen.cluster() else { return Ok(None) };

    let remedy = match seen.annotation(record::CLUSTER_ANNOTATION) {
        Some(_) => format!("delete the PhotonDBCluster `{name}`, and create it again"),
        None => format!("remove the key `{}` from the ConfigMap `{}`", record::ID, record::name(name)),
    };
    Ok(Some(format!(
        "the cluster {id} is recorded, so no other one is founded. If all its volumes are lost, {remedy}"
    )))
}

/// Makes the server of a process compare itself with its StatefulSet while it runs.
pub fn follow(process: &ProcessState, arguments: &ServeArguments) {
    let Some(name) = arguments.stateful_set.clone() else { return };
    let directory = arguments.directory.clone();
    let keys = arguments.keys().cloned();
    process.tasks.register(
        "stateful set",
        Arc::new(move |context| {
            context.process.conditions.add_obstacle(UNCHECKED);
            let (name, directory, keys) = (name.clone(), directory.clone(), keys.clone());
            Box::pin(Reconciler { name, directory, keys, context, due: None }.run())
        }),
    );
}

struct Reconciler {
    name: String,
    directory: PathBuf,
    keys: Option<KeyRing>,
    context: Arc<Context>,
    /// The pod that had no place at the last check.
    due: Option<String>,
}

impl Reconciler {
    async fn run(mut self) {
        let observer = Observer::connect(&self.name).await;
        loop {
            let issue = match &observer {
                Ok(observer) => {
                    self.reconcile(observer).await.unwrap_or_else(|error| Some(unchecked(&*error)))
                }
                Err(error) => Some(unchecked(error)),
            };

            let conditions = &self.context.process.conditions;
            conditions.set_issue(ISSUE, issue);
            conditions.remove_obstacle(UNCHECKED);
            sleep(CHECK_PERIOD).await;
        }
    }

    /// Returns the description of a difference that needs a person.
    async fn reconcile(&mut self, observer: &Observer) -> Result<Option<String>, Failure> {
        let seen = observer.observe().await?;
        let files = MemberFiles::read(&self.directory, self.keys.as_ref())?
            .ok_or("this server belongs to no cluster")?;
        let Some(id) = files.cluster.map(|id| id.to_string()) else { return Ok(None) };

        let conditions = &self.context.process.conditions;
        if let Some(recorded) = seen.cluster().filter(|recorded| *recorded != id) {
            conditions.add_obstacle(FOREIGN);
            return Ok(Some(format!(
                "This server belongs to the cluster {id}, but the ConfigMap `{}` records {recorded}, so it is not ready. Delete its volume claim and its pod to let it join, or correct the record.",
                record::name(&self.name)
            )));
        }
        conditions.remove_obstacle(FOREIGN);

        let was_due = self.due.take();
        let members = self.context.process.peers().map(|peers| peers.replication()).unwrap_or_default();
        if !self.context.is_leader() || members.is_empty() || seen.uid().is_none() {
            return Ok(None);
        }
        record_changes(observer, &seen, current_record(&seen, id, &members)).await?;

        // Servers that are down go first, because the quorum may not allow the removal of a running one before.
        let surplus = members.iter().filter(|server| seen.is_surplus(pod_of(&seen, server)));
        let next = surplus
            .min_by_key(|server| (server.member.is_connected, Reverse(seen.ordinal(pod_of(&seen, server)))));
        self.due = next.map(|server| pod_of(&seen, server).to_owned());

        // One check later, a pod that still runs has usually left by itself.
        let obstacle = match next {
            Some(server) if self.due == was_due => retire(observer, &seen, files, server).await?,
            _ => None,
        };
        record_changes(observer, &seen, BTreeMap::from([(record::OBSTACLE.to_owned(), obstacle.clone())]))
            .await?;
        Ok(obstacle)
    }
}

fn unchecked(error: &dyn Error) -> String {
    format!(
        "The members cannot be compared with the pods, so servers that were scaled away may go on voting: {error}."
    )
}

/// The name of a server's pod. A server can be renamed, but its address still begins with that name.
fn pod_of<'a>(seen: &Observation, server: &'a ReplicaProgress) -> &'a str {
    match server.address.split_once('.') {
        Some((host, _)) if seen.ordinal(host).is_some() => host,
        _ => server.member.name.as_str(),
    }
}

/// The keys of the record as they should be.
fn current_record(
    seen: &Observation,
    id: String,
    members: &[ReplicaProgress],
) -> BTreeMap<String, Option<String>> {
    let mut pods: Vec<&str> = members.iter().map(|server| pod_of(seen, server)).collect();
    pods.sort_unstable();

    let mut keys = BTreeMap::from([
        (record::ID.to_owned(), Some(id)),
        (record::STATEFUL_SET.to_owned(), seen.uid().map(str::to_owned)),
        (record::MEMBERS.to_owned(), Some(pods.join(" "))),
    ]);
    keys.extend(pods.iter().filter(|pod| !seen.is_surplus(pod)).map(|pod| (record::retired(pod), None)));
    keys
}

async fn record_changes(
    observer: &Observer,
    seen: &Observation,
    mut keys: BTreeMap<String, Option<String>>,
) -> Result<(), DiscoveryError> {
    keys.retain(|key, value| seen.recorded(key) != value.as_deref());
    if keys.is_empty() { Ok(()) } else { observer.record(keys).await }
}

/// Removes a member after its data has moved. Returns why the cluster refuses that.
async fn retire(
    observer: &Observer,
    seen: &Observation,
    files: MemberFiles,
    server: &ReplicaProgress,
) -> Result<Option<String>, Failure> {
    let own_files = files.clone();
    let listed = spawn_blocking(move || members(&own_files)).await??;
    let Some(member) = listed.into_iter().find(|other| other.member.id.as_u128() == server.member.id.0)
    else {
        return Ok(None);
    };

    // Before the removal, because this server may be the one that stops, or may lose the leadership.
    let pod = pod_of(seen, server);
    observer
        .record(BTreeMap::from([(record::retired(pod), Some(member_key(&files, member.number)))]))
        .await?;

    let remove_member = move || {
        let removed = remove(&files, &member.member.name);
        // The pod's own hook, or an earlier leader, may have been faster.
        let is_gone =
            || members(&files).is_ok_and(|all| all.iter().all(|other| other.number != member.number));
        if removed.is_err() && is_gone() { Ok(()) } else { removed }
    };
    let Err(error) = spawn_blocking(remove_member).await? else {
        tracing::info!(pod, "a server was retired, because the cluster was scaled down");
        return Ok(None);
    };

    // After a temporary error, the removal may still take effect.
    if !error.is_temporary() {
        observer.record(BTreeMap::from([(record::retired(pod), None)])).await?;
    }
    Ok(Some(format!(
        "The cluster was scaled down, but `{pod}` cannot be retired, and still counts as a member. Scale up again if its pod has gone. The reason: {error}"
    )))
}
