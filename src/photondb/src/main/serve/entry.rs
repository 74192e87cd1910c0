//! How a server that belongs to no cluster joins one, or founds it.

use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb::{ClusterMember, ClusterOptions, DatabaseOptions, MemberError, ServerOptions};
use photondb_mesh::{Census, Credentials, Identity, MemberFiles, Newcomer};

use crate::command_line::ServeArguments;
use crate::serve::join_addresses::{KUBERNETES, servers};
use crate::serve::{ServeError, stateful_set};

/// The file with the host name.
const HOST_NAME: &str = "/proc/sys/kernel/hostname";
/// How long a new server waits for a cluster.
const ENTRY_TIMEOUT: Duration = Duration::from_secs(600);
/// How long it tries each time to reach others. Then it looks for new addresses.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
const ATTEMPT_PAUSE: Duration = Duration::from_millis(300);

/// Opens the member of a cluster. New servers that need no token can start in any order: they wait until
/// there is a cluster to join. One of them may found it.
pub fn open(
    arguments: &ServeArguments,
    database: &DatabaseOptions,
    server: &ServerOptions,
    cluster: &ClusterOptions,
) -> Result<ClusterMember, ServeError> {
    if MemberFiles::is_member(&arguments.directory) || arguments.join.is_empty() {
        return Ok(ClusterMember::open(database, cluster)?);
    }
    let mut cluster = ClusterOptions { has_newcomer: true, ..cluster.clone() };
    let listen = |credentials: &Credentials| {
        Newcomer::listen(&arguments.directory, credentials, &server.addresses, cluster.port)
            .map_err(MemberError::from)
    };
    let Some(credentials) = cluster.shared_credentials()? else {
        if arguments.found_if_alone {
            return Err(ServeError::FoundingWithoutSecret);
        }
        let token = cluster.token.as_deref().map(Identity::parse).transpose().map_err(MemberError::from)?;
        let _newcomer = token.map(|token| listen(&Credentials::Token(token))).transpose()?;
        cluster.join = servers(&arguments.join)?;
        return Ok(ClusterMember::open(database, &cluster)?);
    };
    let newcomer = listen(&credentials)?;
    cluster.join_timeout = ATTEMPT_TIMEOUT;
    let (end, mut reported) = (Instant::now() + ENTRY_TIMEOUT, String::new());
    loop {
        stateful_set::wait_until_wanted(arguments, || false)?;
        cluster.join = servers(&arguments.join)?;
        let reason = match may_found(arguments, &newcomer, &cluster.join)? {
            Ok(()) => {
                cluster.join.clear();
                return Ok(ClusterMember::open(database, &cluster)?);
            }
            Err(reason) => reason,
        };
        // The first server of a cluster can have data, but cannot join another one with it.
        let has_data =
            arguments.directory.join("data").exists() && !MemberFiles::has_left(&arguments.directory);
        let waits = arguments.found_if_alone && has_data;
        let reason = match waits || cluster.join.is_empty() {
            true => reason,
            false => match ClusterMember::open(database, &cluster) {
                Err(MemberError::Alone(error)) => format!("{error}; {reason}"),
                opened => return Ok(opened?),
            },
        };
        if Instant::now() >= end {
            return Err(MemberError::Alone(reason).into());
        }
        if reason != reported {
            tracing::info!(reason, "waiting for a cluster");
            reported = reason;
        }
        sleep(ATTEMPT_PAUSE);
    }
}

/// Whether this server may create a cluster, or why not. Unless more than half of the servers are new, there may be an
/// existing cluster whose servers are down.
fn may_found(
    arguments: &ServeArguments,
    newcomer: &Newcomer,
    others: &[String],
) -> Result<Result<(), String>, ServeError> {
    if !arguments.found_if_alone {
        return Ok(Err("this server cannot found a cluster without --found-if-alone".to_owned()));
    }
    if MemberFiles::has_left(&arguments.directory) {
        return Ok(Err("this server has left a cluster, and keeps its data until it joins one".to_owned()));
    }
    let Census { new, mut all, has_cluster } = newcomer.count(others);
    if has_cluster {
        return Ok(Err("another server belongs to a cluster".to_owned()));
    }
    if let Some(reason) = stateful_set::founding_obstacle(arguments)? {
        return Ok(Err(reason));
    }
    if arguments.join.iter().any(|address| address.starts_with(KUBERNETES)) {
        // Pods that do not run may have no address.
        all = all.max(photondb_discovery::wanted(&pod_name()?)?.unwrap_or_default());
    }
    Ok(if new > all / 2 {
        Ok(())
    } else {
        Err(format!(
            "{new} of {all} servers are new, and a cluster is only founded if that is true for more than half of them"
        ))
    })
}

/// The name of this pod in Kubernetes: the variable that the chart sets, or else the host name.
pub fn pod_name() -> std::io::Result<String> {
    std::env::var("POD_NAME").or_else(|_| Ok(std::fs::read_to_string(HOST_NAME)?.trim().to_owned()))
}
