//! Listing a store, and finding the files that are no longer whole.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use photondb_storage::LogMark;

use super::cleanup::{Chain, Listing};
use super::job::{check, list};
use crate::error::BackupError;
use crate::file::BackupFile;
use crate::location::remote_file;
use crate::name::TimelineName;
use crate::remote::RemoteDirectory;
use crate::store::BackupStore;
use crate::timeline::Timeline;

/// What is known about a timeline before it is listed.
pub(super) struct Inspection {
    pub timeline: Timeline,
    /// All files up to this mark were sent.
    pub end: LogMark,
    /// The lengths in bytes that files had when they were sent, or found whole.
    pub lengths: HashMap<TimelineName, u64>,
    pub damaged: HashSet<TimelineName>,
}

/// The result of an [`Inspection`].
pub(super) struct Findings {
    pub listing: Listing,
    /// The listed files that are known to be whole, with their lengths.
    pub lengths: HashMap<TimelineName, u64>,
    pub damaged: Vec<(TimelineName, BackupError)>,
}

impl Inspection {
    /// Reads both ends of each file whose length has changed, and of each unknown one that the latest state needs.
    pub(super) fn run(
        &self,
        store: &Arc<dyn BackupStore>,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Findings, BackupError> {
        let listing = list(store)?;
        let files = || listing.of(self.timeline).filter(|file| !self.damaged.contains(&file.name));
        let chain = Chain::ending_at(files().copied(), self.end);
        let needed: HashSet<_> =
            chain.iter().flat_map(Chain::since_newest_base).map(|file| file.name).collect();

        let directory: Arc<dyn RemoteDirectory> = Arc::clone(store) as _;
        let mut lengths = HashMap::new();
        let mut damaged = Vec::new();
        for file in files() {
            check(is_cancelled)?;
            let result = match self.lengths.get(&file.name) {
                Some(bytes) if *bytes == file.bytes => Ok(()),
                None if !needed.contains(&file.name) => continue,
                _ => read_ends(&directory, file.name),
            };
            match result {
                Ok(()) => drop(lengths.insert(file.name, file.bytes)),
                Err(error @ BackupError::Damaged { .. }) => damaged.push((file.name, error)),
                Err(error) => return Err(error),
            }
        }
        Ok(Findings { listing, lengths, damaged })
    }
}

fn read_ends(directory: &Arc<dyn RemoteDirectory>, name: TimelineName) -> Result<(), BackupError> {
    remote_file(directory, name.to_string()).map_or(Ok(()), |listed| BackupFile::open(&listed).map(drop))
}
