//! How a server becomes a member: it founds a cluster, or joins that of others.

use std::fs;
use std::path::Path;

use photondb_catalog::{store_first_settings, stored_server};
use photondb_mesh::{
    Authority, ClusterError, Credentials, Identity, MemberFiles, add, forget, generated_name, set_data_aside,
};
use photondb_replica::{LogTrees, Member, Replica, assign_cluster_id};
use photondb_server::database::{DatabaseOptions, OpenError, open_engine};
use photondb_server::records::RECORDS;
use photondb_storage::{Batch, ReservePolicy};
use uuid::Uuid;

use crate::error::MemberError;
use crate::member::{make_folder, open_log};
use crate::options::ClusterOptions;

/// Contains the id of a server that is joining. If it has to ask again, the cluster recognises it.
const JOINING: &str = "joining";

fn member(id: Uuid, database: &DatabaseOptions, options: &ClusterOptions) -> Member {
    let name = database.server_name.clone().unwrap_or_else(|| generated_name(id));
    Member { id, name, address: options.address.clone().unwrap_or_else(|| options.listening()) }
}

/// Founds a cluster, whose first server keeps its data.
pub(crate) fn found_cluster(
    directory: &Path,
    database: &DatabaseOptions,
    options: &ClusterOptions,
) -> Result<MemberFiles, MemberError> {
    if options.nonvoting {
        let text = "the first server of a cluster has to vote. Leave out --nonvoting, or add --join";
        return Err(MemberError::Cluster(text.to_owned()));
    }
    let keys = database.encryption_keys.as_ref();
    let engine = open_engine(database, ReservePolicy::Report)?;
    let mut member = member(Uuid::new_v4(), database, options);
    // Tables refer to the server by its id.
    if let Some(stored) = stored_server(engine.snapshot().as_ref()).map_err(OpenError::from)? {
        member.id = Uuid::from_u128(stored.id.0);
        member.name = database.server_name.clone().unwrap_or_else(|| stored.name.to_string());
    }
    let address = member.address.clone();
    let credentials = match options.shared_credentials()? {
        Some(shared) => shared,
        None => Authority::create()?.into_credentials()?,
    };
    // A directory that was restored from a backup has the login sessions of another cluster.
    let mut forget = Batch::new();
    forget.drop_tree(RECORDS);
    engine.wait_durable(engine.append(forget)?)?;
    store_first_settings(engine.as_ref(), &member.name, options.automatic_sharding)
        .map_err(OpenError::from)?;
    Replica::found(engine.as_ref(), open_log(directory, keys)?.as_ref(), LogTrees::ALONE, member)?;
    let cluster = Some(assign_cluster_id(engine.as_ref())?);
    let files =
        MemberFiles { number: 1, credentials, address, others: Vec::new(), cluster, keys: keys.cloned() };
    files.write(directory)?;
    Ok(files)
}

/// Adds a server to a cluster. It must have no data, unless it has left a cluster.
pub(crate) fn join(
    directory: &Path,
    database: &DatabaseOptions,
    options: &ClusterOptions,
) -> Result<MemberFiles, MemberError> {
    let has_left = MemberFiles::has_left(directory);
    if directory.join("data").exists() && !has_left {
        let text = format!(
            "{} already contains data. A server that joins a cluster needs a new directory",
            directory.display()
        );
        return Err(MemberError::Cluster(text));
    }
    let credentials = match (&options.token, options.shared_credentials()?) {
        (Some(token), _) => Credentials::Token(Identity::parse(token)?),
        (None, Some(shared)) => shared,
        (None, None) => {
            let text = "joining a cluster needs a token, which `photondb cluster token` prints, the secret of the cluster, or certificate files";
            return Err(MemberError::Cluster(text.to_owned()));
        }
    };
    let failed = |error: ClusterError| {
        if error.is_temporary() { MemberError::Alone(error.to_string()) } else { error.into() }
    };
    let keys = database.encryption_keys.as_ref();
    let id = joining_id(directory)?;
    let member = member(id, database, options);
    let files = add(&credentials, &options.join, &member, options.has_newcomer, options.join_timeout, keys)
        .map_err(failed)?;
    if has_left {
        // Until its own cluster has admitted the server again, this may be the last copy of the data.
        let former_cluster =
            MemberFiles::read(directory, keys).ok().flatten().and_then(|former| former.cluster);
        if former_cluster.is_none() || former_cluster != files.cluster {
            set_data_aside(directory)?;
        }
        forget(directory)?;
    }
    make_folder(&MemberFiles::folder(directory))?;
    MemberFiles::set_needs_copy(directory, true)?;
    files.write(directory)?;
    // From here on, the files identify the server. An id that stays behind does no harm.
    drop(fs::remove_file(directory.join(JOINING)));
    Ok(files)
}

/// The id with which the server of a directory has asked to join, or a new one.
fn joining_id(directory: &Path) -> Result<Uuid, MemberError> {
    let path = directory.join(JOINING);
    let known = fs::read_to_string(&path).ok().and_then(|id| Uuid::parse_str(id.trim()).ok());
    if let Some(id) = known {
        return Ok(id);
    }
    let id = Uuid::new_v4();
    fs::write(&path, id.to_string())
        .map_err(|error| MemberError::Cluster(format!("cannot write {}: {error}", path.display())))?;
    Ok(id)
}
