//! The files of a member, in the folder `cluster` of its data directory.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

use photondb_replica::Repair;
use photondb_seal::{KeyRing, private};
use uuid::Uuid;

use crate::certificates::{Authority, Identity};
use crate::credentials::{ClusterCertificate, Credentials};
use crate::error::ClusterError;
use crate::greeting::optional_id;
use crate::secret_files::{read_secret, write_secret};

/// What a member stores besides the replicated data.
#[derive(Clone)]
pub struct MemberFiles {
    /// The number of the server.
    pub number: u64,
    /// Its certificate.
    pub credentials: Credentials,
    /// The address at which other servers reach it.
    pub address: String,
    /// The addresses of other servers, to copy the data from.
    pub others: Vec<String>,
    /// The id of its cluster, if it is known.
    pub cluster: Option<Uuid>,
    /// The keys of its directory, if that is encrypted. They seal its secrets, and the data that it copies.
    pub keys: Option<KeyRing>,
}

const NUMBER: &str = "member";
pub(crate) const IDENTITY: &str = "certificate";
pub(crate) const AUTHORITY: &str = "authority-key";
/// The paths of a provided certificate, its key and the authorities, one in each line. It overrides the two above.
const PROVIDED: &str = "certificate-files";
const ADDRESS: &str = "address";
const OTHERS: &str = "servers";
const CLUSTER_ID: &str = "id";
/// The host and the port that the options for listening gave at the last start. They can differ from the announced address.
const LISTENING: &str = "listening";
/// Exists from the request to leave the cluster until that has happened or was given up. The command keeps it locked.
const LEAVING: &str = "leaving";
/// Exists if the requested repair may give up shards.
const GIVE_UP_SHARDS: &str = "give-up-shards";
/// Exists while the data has to be copied.
const INCOMPLETE: &str = "copy-needed";
/// Exists after the server has left the cluster.
const LEFT: &str = "left";
/// Exists after the server has learned that the cluster continues without it.
const REMOVED: &str = "removed";
/// Exists after the server has learned that its directory is from a time when it was the only member.
const OUTDATED: &str = "outdated";
/// Exists from the request for a repair until it is complete: the old and new number, and the address.
const REPAIR: &str = "repair";
/// Exists once a repair may have changed the data, so that it has to be completed.
const REPAIRING: &str = "repairing";
/// Exists once the shards of other survivors have been copied for the repair.
const GATHERED: &str = "gathered";

impl MemberFiles {
    /// The folder in a data directory.
    pub fn folder(directory: &Path) -> PathBuf {
        directory.join("cluster")
    }

    /// Whether the directory belongs to a cluster.
    pub fn exist(directory: &Path) -> bool {
        // This file is written last, so the others exist as well.
        Self::folder(directory).join(NUMBER).exists()
    }

    /// Whether the server of the directory starts as a member, instead of founding or joining a cluster.
    pub fn is_member(directory: &Path) -> bool {
        Self::exist(directory) && !Self::has_left(directory)
    }

    /// Reads the files. `None` if the directory does not belong to a cluster.
    pub fn read(directory: &Path, keys: Option<&KeyRing>) -> Result<Option<Self>, ClusterError> {
        if !Self::exist(directory) {
            return Ok(None);
        }
        let folder = Self::folder(directory);
        let read = |name: &str| {
            let path = folder.join(name);
            fs::read_to_string(&path).map_err(|source| ClusterError::File { path, source })
        };
        let credentials = if folder.join(PROVIDED).exists() {
            let paths: Vec<PathBuf> = read(PROVIDED)?.lines().map(PathBuf::from).collect();
            let invalid = |_| ClusterError::File {
                path: folder.join(PROVIDED),
                source: io::ErrorKind::InvalidData.into(),
            };
            let [certificate, key, authorities] = paths.try_into().map_err(invalid)?;
            Credentials::Provided(ClusterCertificate { certificate, key, authorities })
        } else {
            let identity = Identity::parse(&read_secret(&folder.join(IDENTITY), keys)?)?;
            let authority = Authority::load(&identity, &read_secret(&folder.join(AUTHORITY), keys)?)?;
            Credentials::Member(identity, authority)
        };
        let number = read(NUMBER)?.trim().parse::<u64>().map_err(|error| ClusterError::File {
            path: folder.join(NUMBER),
            source: io::Error::other(error),
        })?;
        Ok(Some(Self {
            number,
            credentials,
            address: read(ADDRESS)?.trim().to_owned(),
            others: read(OTHERS)?.split_whitespace().map(str::to_owned).collect(),
            cluster: read(CLUSTER_ID).ok().and_then(|id| id.trim().parse().ok()),
            keys: keys.cloned(),
        }))
    }

    /// Writes the files.
    pub fn write(&self, directory: &Path) -> Result<(), ClusterError> {
        let folder = Self::folder(directory);
        private::create_subdirectories(&folder)
            .map_err(|source| ClusterError::File { path: folder.clone(), source })?;
        if let Some(authority) = self.credentials.authority() {
            write_secret(&folder.join(AUTHORITY), &authority.key_text(), self.keys.as_ref())?;
        }
        let credentials = match &self.credentials {
            Credentials::Token(identity) | Credentials::Member(identity, _) => (IDENTITY, identity.text()),
            Credentials::Provided(ClusterCertificate { certificate, key, authorities }) => {
                // Commands and later starts may have another working directory.
                let absolute = |path: &PathBuf| std::path::absolute(path).unwrap_or_else(|_| path.clone());
                (
                    PROVIDED,
                    [certificate, key, authorities]
                        .map(|path| absolute(path).display().to_string())
                        .join("\n"),
                )
            }
        };
        let files = [
            (ADDRESS, self.address.clone()),
            (OTHERS, self.others.join("\n")),
            (CLUSTER_ID, optional_id(self.cluster)),
            credentials,
            (NUMBER, self.number.to_string()),
        ];
        for (name, text) in files {
            if name == IDENTITY {
                write_secret(&folder.join(name), &text, self.keys.as_ref())?;
            } else {
                write(&folder.join(name), &text)?;
            }
        }
        Ok(())
    }

    /// The addresses of all known servers, beginning with this one.
    pub fn addresses(&self) -> Vec<String> {
        std::iter::once(&self.address).chain(&self.others).cloned().collect()
    }

    /// Whether the data must be copied before the server can start.
    pub fn needs_copy(directory: &Path) -> bool {
        Self::folder(directory).join(INCOMPLETE).exists()
    }

    /// Records that the data must be copied, or that it is complete.
    pub fn set_needs_copy(directory: &Path, needs_copy: bool) -> Result<(), ClusterError> {
        let path = Self::folder(directory).join(INCOMPLETE);
        match needs_copy {
            true => write(&path, ""),
            false => delete(path),
        }
    }

    /// Whether the server has left its cluster, whose other servers have all of its data. A repair takes that back.
    pub fn has_left(directory: &Path) -> bool {
        let has = |name| Self::folder(directory).join(name).exists();
        (has(LEFT) || (has(LEAVING) && has(REMOVED))) && !has(REPAIR)
    }

    /// Records that the server is about to leave, so that it does not take its removal for a failure. The request counts as
    /// abandoned when the result is dropped.
    pub fn begin_leaving(directory: &Path) -> Result<File, ClusterError> {
        let path = Self::folder(directory).join(LEAVING);
        write(&path, "")?;
        let file = File::open(&path).map_err(|source| ClusterError::File { path, source })?;
        // Not all file systems have locks.
        drop(file.lock_shared());
        Ok(file)
    }

    /// Whether the server was asked to leave by a command that has ended.
    pub fn is_leaving_abandoned(directory: &Path) -> bool {
        File::open(Self::folder(directory).join(LEAVING)).is_ok_and(|file| file.try_lock().is_ok())
    }

    /// Records that the server stays.
    pub fn cancel_leaving(directory: &Path) -> Result<(), ClusterError> {
        delete(Self::folder(directory).join(LEAVING))
    }

    /// The host and the port that the options for listening gave at the last start.
    pub fn listening(directory: &Path) -> Option<String> {
        fs::read_to_string(Self::folder(directory).join(LISTENING)).ok().map(|text| text.trim().to_owned())
    }

    /// Records them, unless they are the same.
    pub fn set_listening(directory: &Path, address: &str) -> Result<(), ClusterError> {
        match Self::listening(directory).as_deref() == Some(address) {
            true => Ok(()),
            false => write(&Self::folder(directory).join(LISTENING), address),
        }
    }

    /// Records that the server has left its cluster.
    pub fn set_left(directory: &Path) -> Result<(), ClusterError> {
        write(&Self::folder(directory).join(LEFT), "")
    }

    /// Whether the cluster continues without this server.
    pub fn is_removed(directory: &Path) -> bool {
        Self::folder(directory).join(REMOVED).exists()
    }

    /// Records that the cluster continues without this server. Otherwise, servers that a repair has removed could later
    /// form a second cluster.
    pub fn set_removed(directory: &Path) -> Result<(), ClusterError> {
        write(&Self::folder(directory).join(REMOVED), "")
    }

    /// Whether the directory is from a time when its server was the only member.
    pub fn is_outdated(directory: &Path) -> bool {
        Self::folder(directory).join(OUTDATED).exists()
    }

    /// Records that. Otherwise, the server would accept writes after each start, until a peer reaches it.
    pub fn set_outdated(directory: &Path) -> Result<(), ClusterError> {
        write(&Self::folder(directory).join(OUTDATED), "")
    }

    /// Asks the server of a directory to carry out a repair.
    pub fn request_repair(
        directory: &Path,
        repair: &Repair,
        may_give_up_shards: bool,
    ) -> Result<(), ClusterError> {
        Self::forget_repair(directory)?;
        if may_give_up_shards {
            write(&Self::folder(directory).join(GIVE_UP_SHARDS), "")?;
        }
        let Repair { old_number, new_number, address } = repair;
        write(&Self::folder(directory).join(REPAIR), &format!("{old_number} {new_number} {address}"))
    }

    /// The repair that was requested and is not complete.
    pub fn requested_repair(directory: &Path) -> Result<Option<Repair>, ClusterError> {
        let path = Self::folder(directory).join(REPAIR);
        let parse = |text: String| {
            let [old, new, address] = text.split_whitespace().collect::<Vec<_>>()[..] else { return None };
            Some(Repair {
                old_number: old.parse().ok()?,
                new_number: new.parse().ok()?,
                address: address.to_owned(),
            })
        };
        match fs::read_to_string(&path).and_then(|text| parse(text).ok_or(io::ErrorKind::InvalidData.into()))
        {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map(Some).map_err(|source| ClusterError::File { path, source }),
        }
    }

    /// Stores the number and the address of a server whose data is repaired, and removes the request.
    pub fn finish_repair(&mut self, directory: &Path, repair: Repair) -> Result<(), ClusterError> {
        if repair.address != self.address {
            delete(Self::folder(directory).join(LISTENING))?;
        }
        Self::cancel_leaving(directory)?;
        (self.number, self.address, self.others) = (repair.new_number, repair.address, Vec::new());
        self.write(directory)?;
        [REMOVED, LEFT, OUTDATED]
            .into_iter()
            .try_for_each(|name| delete(Self::folder(directory).join(name)))?;
        Self::forget_repair(directory)
    }

    /// Whether a repair was requested, for which the server should first copy the shards of other survivors. A server that
    /// was removed or has moved to another machine does not reach them.
    pub fn must_gather(&self, directory: &Path) -> Result<bool, ClusterError> {
        let is_requested =
            Self::requested_repair(directory)?.is_some_and(|repair| repair.address == self.address);
        let is_past = Self::is_repairing(directory) || Self::folder(directory).join(GATHERED).exists();
        let is_former =
            [REMOVED, LEFT, OUTDATED].iter().any(|name| Self::folder(directory).join(name).exists());
        Ok(is_requested && !is_past && !is_former)
    }

    /// Records that these shards have been copied.
    pub fn set_gathered(directory: &Path) -> Result<(), ClusterError> {
        write(&Self::folder(directory).join(GATHERED), "")
    }

    /// Whether the requested repair has to be carried out even if the server lacks documents.
    pub fn may_give_up_shards(directory: &Path) -> bool {
        Self::is_repairing(directory) || Self::folder(directory).join(GIVE_UP_SHARDS).exists()
    }

    pub(crate) fn is_repairing(directory: &Path) -> bool {
        Self::folder(directory).join(REPAIRING).exists()
    }

    pub(crate) fn set_repairing(directory: &Path) -> Result<(), ClusterError> {
        write(&Self::folder(directory).join(REPAIRING), "")
    }

    /// Removes the request for a repair.
    pub fn forget_repair(directory: &Path) -> Result<(), ClusterError> {
        [REPAIR, REPAIRING, GATHERED, GIVE_UP_SHARDS]
            .into_iter()
            .try_for_each(|name| delete(Self::folder(directory).join(name)))
    }

    /// Removes the folder of a server that has left. If it is interrupted, the server has still left.
    pub(crate) fn remove(directory: &Path) -> Result<(), ClusterError> {
        let folder = Self::folder(directory);
        let remove = || {
            for entry in fs::read_dir(&folder)? {
                let path = entry?.path();
                match path.is_dir() {
                    true => fs::remove_dir_all(path)?,
                    false if path.file_name().is_some_and(|name| name == LEFT) => {}
                    false => fs::remove_file(path)?,
                }
            }
            fs::remove_dir_all(&folder)
        };
        remove().map_err(|source| ClusterError::File { path: folder.clone(), source })
    }

    /// Stores the certificate and the authority of a member that has adopted a new secret.
    pub fn note_credentials(
        directory: &Path,
        credentials: &Credentials,
        keys: Option<&KeyRing>,
    ) -> Result<(), ClusterError> {
        let Credentials::Member(identity, authority) = credentials else { return Ok(()) };
        let folder = Self::folder(directory);
        write_secret(&folder.join(AUTHORITY), &authority.key_text(), keys)?;
        write_secret(&folder.join(IDENTITY), &identity.text(), keys)
    }

    /// Stores the id of the cluster.
    pub fn note_cluster(directory: &Path, id: Uuid) -> Result<(), ClusterError> {
        write(&Self::folder(directory).join(CLUSTER_ID), &id.to_string())
    }

    /// Stores the addresses of other servers.
    pub fn note_others(directory: &Path, others: &[String]) -> Result<(), ClusterError> {
        write(&Self::folder(directory).join(OTHERS), &others.join("\n"))
    }
}

/// Deletes a file if it exists.
pub(crate) fn delete(path: PathBuf) -> Result<(), ClusterError> {
    match fs::remove_file(&path) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => Err(ClusterError::File { path, source }),
        _ => Ok(()),
    }
}

fn write(path: &Path, text: &str) -> Result<(), ClusterError> {
    write_bytes(path, format!("{text}\n").as_bytes())
}

/// Writes a file that only its owner can read. After a crash, it has either the old or the new content.
pub(crate) fn write_bytes(path: &Path, bytes: &[u8]) -> Result<(), ClusterError> {
    let partial = path.with_extension("new");
    let store = || {
        let mut file =
            OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&partial)?;
        file.write_all(bytes)?;
        let folder = File::open(path.parent().unwrap_or(path))?;
        if file.metadata()?.uid() == 0 {
            // The server's user must be able to read what an administrator writes. Not all file systems have owners.
            drop(fchown(&file, Some(folder.metadata()?.uid()), None));
        }
        file.sync_all()?;
        fs::rename(&partial, path)?;
        folder.sync_all()
    };
    store().map_err(|source| ClusterError::File { path: path.to_owned(), source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_read_as_written() {
        let directory = tempfile::tempdir().expect("a folder");
        assert!(MemberFiles::read(directory.path(), None).expect("readable").is_none());
        let credentials = Authority::create().and_then(Authority::into_credentials).expect("a member");
        let others = vec!["a:1".to_owned(), "b:2".to_owned()];
        let files = MemberFiles {
            number: 3,
            credentials: credentials.clone(),
            address: "d:4".to_owned(),
            others,
            cluster: None,
            keys: None,
        };
        files.write(directory.path()).expect("written");
        MemberFiles::note_others(directory.path(), &["c:3".to_owned()]).expect("written");
        assert!(!MemberFiles::needs_copy(directory.path()));
        for needs_copy in [true, false] {
            MemberFiles::set_needs_copy(directory.path(), needs_copy).expect("written");
            assert_eq!(MemberFiles::needs_copy(directory.path()), needs_copy);
        }
        let read = MemberFiles::read(directory.path(), None).expect("readable").expect("a member");
        assert_eq!((read.number, read.credentials, read.others), (3, credentials, vec!["c:3".to_owned()]));
        assert!(!MemberFiles::has_left(directory.path()));
        let leaving = MemberFiles::begin_leaving(directory.path()).expect("written");
        assert!(
            !MemberFiles::is_leaving_abandoned(directory.path()) && !MemberFiles::has_left(directory.path())
        );
        drop(leaving);
        assert!(MemberFiles::is_leaving_abandoned(directory.path()));
        MemberFiles::set_removed(directory.path()).expect("written");
        assert!(MemberFiles::has_left(directory.path()));
        MemberFiles::remove(directory.path()).expect("removed");
        assert!(!MemberFiles::has_left(directory.path()) && !MemberFiles::folder(directory.path()).exists());
    }
}
