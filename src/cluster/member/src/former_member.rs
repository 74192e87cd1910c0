//! A server that must not continue as a member: why it ends, and the documents that it hands back before.

use std::path::Path;
use std::sync::Arc;

use photondb_base::SystemClock;
use photondb_catalog::table_names;
use photondb_exec::StoredFunctions;
use photondb_mesh::{Exclusion, MemberFiles, Successor};
use photondb_server::database::{DatabaseOptions, open_engine};
use photondb_sharding::hand_back;
use photondb_storage::ReservePolicy;
use photondb_table::ShardMap;

use crate::error::MemberError;
use crate::other_versions::OtherVersions;

const REMOVED: &str = "this server was removed from the cluster. To let it join again, start it with --join and a new data directory";

pub(crate) const OUTDATED: &str = "this directory is from a time when its server was the only member, as after a restored snapshot, and others have joined since. Move it aside, and start the server with --join and a new data directory. If all other servers are lost, `photondb cluster repair` continues with it";

/// The error with which an excluded server ends.
pub(crate) fn excluded(directory: &Path, exclusion: Exclusion) -> MemberError {
    MemberError::Cluster(match exclusion {
        Exclusion::Removed => match MemberFiles::set_removed(directory) {
            Ok(()) => REMOVED.to_owned(),
            Err(error) => error.to_string(),
        },
        Exclusion::Outdated => match MemberFiles::set_outdated(directory) {
            Ok(()) => OUTDATED.to_owned(),
            Err(error) => error.to_string(),
        },
        Exclusion::Duplicate(address) => format!(
            "this server already runs at {address}, so this directory is a copy of its. To move the server, stop the other process first. To add one, start it with --join and a new data directory"
        ),
        Exclusion::OtherCluster(address) => format!(
            "--join names the server at {address}, but {} belongs to another cluster. To continue with its data, leave out --join. To join that server, move the directory aside",
            directory.display()
        ),
    })
}

/// Hands back the documents that the cluster lacks, and returns the error with which a removed server ends. The directory
/// must be closed. Must not be called within a runtime.
pub(crate) fn retire(directory: &Path, database: &DatabaseOptions, join: &[String]) -> MemberError {
    MemberError::Cluster(match hand_back_documents(directory, database, join) {
        Ok((0, 0)) => REMOVED.to_owned(),
        Ok((count, 0)) => format!("{REMOVED}. It has handed back {count} documents that the cluster lacked"),
        Ok((count, others)) => format!(
            "{REMOVED}. It has handed back {count} documents that the cluster lacked, and has {others} more in another version. These are in {}: if no other server hands them back, erase them in the cluster, and import them",
            OtherVersions::folder(directory).display()
        ),
        Err(error) => format!(
            "{REMOVED}. Keep this directory if the cluster lacks shards: they are handed back at the next start, but now {error}"
        ),
    })
}

/// Returns the numbers of the documents that were handed back, and of those in other versions.
fn hand_back_documents(
    directory: &Path,
    database: &DatabaseOptions,
    join: &[String],
) -> Result<(u64, u64), MemberError> {
    let keys = database.encryption_keys.as_ref();
    let Some(files) = MemberFiles::read(directory, keys)? else { return Ok((0, 0)) };
    if MemberFiles::needs_copy(directory) {
        return Ok((0, 0));
    }
    let engine = open_engine(database, ReservePolicy::Report)?;
    let snapshot = engine.snapshot();
    if ShardMap::read_all(snapshot.as_ref())?.is_empty() {
        return Ok((0, 0));
    }
    let unreachable =
        || MemberError::Cluster("its leader cannot be reached; --join gives a new address".to_owned());
    let leader = Successor::find(&files, join).map_err(|_| unreachable())?;
    let evaluator = StoredFunctions::new(Arc::new(SystemClock::default()));
    let mut others = OtherVersions::new(directory, keys, table_names(snapshot.as_ref())?);
    let mut keep = |tree, document| others.add(tree, document);
    let count = hand_back(snapshot.as_ref(), &evaluator, &|message| leader.call(message), &mut keep)?;
    let unwritten = |error| MemberError::Cluster(format!("it cannot write documents to a file: {error}"));
    Ok((count, others.finish().map_err(unwritten)?))
}
