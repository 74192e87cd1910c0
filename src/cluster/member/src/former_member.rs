//! A server that must not continue as a member: why it ends, and the documents that it hands back before.

use std::path::Path;
use std::sync::Arc;

use photondb_base::SystemClock;
use photondb_exec::StoredFunctions;
use photondb_mesh::{Exclusion, MemberFiles, Successor};
use photondb_server::database::{DatabaseOptions, open_engine};
use photondb_sharding::hand_back;
use photondb_storage::ReservePolicy;
use photondb_table::ShardMap;

use crate::error::MemberError;

const REMOVED: &str = "this server was removed from the cluster. To let it join again, start it with --join and a new data directory";

/// The error with which an excluded server ends.
pub(crate) fn excluded(directory: &Path, exclusion: Exclusion) -> MemberError {
    MemberError::Cluster(match exclusion {
        Exclusion::Removed => match MemberFiles::set_removed(directory) {
            Ok(()) => REMOVED.to_owned(),
            Err(error) => error.to_string(),
        },
        Exclusion::Duplicate(address) => format!(
            "this server already runs at {address}, so this directory is a copy of its. To move the server, stop the other process first. To add one, start it with --join and a new data directory"
        ),
        Exclusion::OtherCluster(address) => format!(
            "--join names the server at {address}, but {} belongs to another cluster. To join that server, start with a new data directory. To continue with this one, leave out --join",
            directory.display()
        ),
    })
}

/// Hands back the documents that the cluster lacks, and returns the error with which a removed server ends. The directory
/// must be closed. Must not be called within a runtime.
pub(crate) fn retire(directory: &Path, database: &DatabaseOptions, join: &[String]) -> MemberError {
    MemberError::Cluster(match hand_back_documents(directory, database, join) {
        Ok(0) => REMOVED.to_owned(),
        Ok(count) => format!("{REMOVED}. It has handed back {count} documents that the cluster lacked"),
        Err(error) => format!(
            "{REMOVED}. Keep this directory if the cluster lacks shards: they are handed back at the next start, but now {error}"
        ),
    })
}

fn hand_back_documents(
    directory: &Path,
    database: &DatabaseOptions,
    join: &[String],
) -> Result<u64, MemberError> {
    let Some(files) = MemberFiles::read(directory)? else { return Ok(0) };
    if MemberFiles::needs_copy(directory) {
        return Ok(0);
    }
    let engine = open_engine(database, ReservePolicy::Report)?;
    let snapshot = engine.snapshot();
    if ShardMap::read_all(snapshot.as_ref())?.is_empty() {
        return Ok(0);
    }
    let unreachable =
        || MemberError::Cluster("its leader cannot be reached; --join gives a new address".to_owned());
    let leader = Successor::find(&files, join).map_err(|_| unreachable())?;
    let evaluator = StoredFunctions::new(Arc::new(SystemClock::default()));
    Ok(hand_back(snapshot.as_ref(), &evaluator, &|message| leader.call(message))?)
}
