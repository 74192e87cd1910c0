//! Keeps the backups of different databases apart.
//!
//! No single id lasts as long as a database: a restored copy founds a cluster with a new id, and a cluster replaces its
//! servers. But none of these steps changes all ids at once. So bases belong to the same database if shared ids link them.

use std::collections::{HashSet, VecDeque};
use std::io::{self, Read};
use std::path::Path;

use bytes::{Buf, Bytes};
use photondb_backup::{
    BackupError, BackupFile, BackupItem, BackupKind, BackupReader, BackupSet, BackupSource, LogMark, Moment,
    NeededKey,
};
use photondb_catalog::{METADATA_TREE, servers_in_record};
use photondb_seal::KeyRing;

use super::continuous::{CLUSTER_ID, DATABASE_ID, IDS};

/// The random ids in a base: those of its servers, of its cluster, and of its continuous backup.
type Ids = HashSet<Bytes>;

/// A source whose backups are refused in a directory with those of another database.
pub struct GuardedSource<'a> {
    source: &'a mut dyn BackupSource,
    directory: &'a Path,
    /// The pieces that were read ahead for their ids.
    first_pieces: VecDeque<Bytes>,
}

impl<'a> GuardedSource<'a> {
    /// Guards the directory into which the backups of a source are taken.
    pub fn new(source: &'a mut dyn BackupSource, directory: &'a Path) -> Self {
        Self { source, directory, first_pieces: VecDeque::new() }
    }

    /// The ids of the base that the source has begun.
    fn read_ahead(&mut self) -> Result<Ids, BackupError> {
        let mut input = PieceReader { guarded: self, unread: Bytes::new(), failure: None };
        let ids = BackupReader::open("the new backup", &mut input).and_then(read_ids);
        input.failure.map_or(ids, Err)
    }
}

impl BackupSource for GuardedSource<'_> {
    fn begin(&mut self, after: Option<LogMark>) -> Result<bool, BackupError> {
        self.first_pieces.clear();
        let set = BackupSet::open(self.directory)?.with_keys(self.keys().as_ref());
        let bases = newest_first(set.files().iter().filter(|file| file.header.kind == BackupKind::Base));
        let directory = self.directory.to_owned();

        let is_begun = self.source.begin(after)?;
        let own = match after {
            None if bases.is_empty() => return Ok(is_begun),
            None => Some(self.read_ahead()?),
            // The log of the source continues one of the bases, so it is enough that they agree with each other.
            Some(_) => None,
        };

        // Older bases may have lost their keys: the newest one was compared with them when it was taken.
        if let (Some(_), Some(newest)) = (&own, bases.first())
            && newest.needed_key()? == NeededKey::Missing
        {
            return Err(BackupError::UnknownDatabase { directory, file: newest.name() });
        }

        let known = identified(bases)?;
        let Some(ids) = own.or_else(|| known.first().map(|(_, ids)| ids.clone())) else {
            return Ok(is_begun);
        };
        match unrelated(ids, &known) {
            Some(other) => Err(BackupError::OtherDatabase { directory, file: other.name() }),
            None => Ok(is_begun),
        }
    }

    fn next_piece(&mut self) -> Result<Option<Bytes>, BackupError> {
        match self.first_pieces.pop_front() {
            Some(piece) => Ok(Some(piece)),
            None => self.source.next_piece(),
        }
    }

    fn keys(&self) -> Option<KeyRing> {
        self.source.keys()
    }
}

/// Reads the pieces of a source, and keeps them for the file.
struct PieceReader<'a, 'b> {
    guarded: &'a mut GuardedSource<'b>,
    unread: Bytes,
    /// The error of the source, which ends the input.
    failure: Option<BackupError>,
}

impl Read for PieceReader<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.unread.is_empty() && self.failure.is_none() {
            match self.guarded.source.next_piece() {
                Ok(piece) => {
                    self.guarded.first_pieces.extend(piece.clone());
                    self.unread = piece.unwrap_or_default();
                }
                Err(error) => self.failure = Some(error),
            }
        }
        (&mut self.unread).reader().read(buffer)
    }
}

/// Fails if the backups of several databases cover a moment. A restore would take the newest, which may be that of an
/// empty replacement for the lost server.
pub fn check_single_database(set: &BackupSet, moment: Moment) -> Result<(), BackupError> {
    let histories = set.histories();
    let mut bases = Vec::new();
    for history in &histories {
        let covering = history.stretches.iter().rev().filter(|stretch| stretch.covers(moment));
        for base in covering.filter_map(|stretch| stretch.base()) {
            bases.push(base);
            // A restore downloads no more than it must, so one base stands for its history.
            if base.is_remote() {
                break;
            }
        }
    }

    let bases = newest_first(bases.into_iter());
    if bases.len() < 2 {
        return Ok(());
    }
    let known = identified(bases)?;
    let Some((newest, ids)) = known.first() else { return Ok(()) };
    match unrelated(ids.clone(), &known) {
        Some(other) => Err(BackupError::SeveralDatabases {
            directory: set.directory().to_owned(),
            files: [other.name(), newest.name()],
        }),
        None => Ok(()),
    }
}

/// Orders bases by their times. Of each timeline, only the newest remains, because its files are those of one database.
fn newest_first<'a>(bases: impl Iterator<Item = &'a BackupFile>) -> Vec<&'a BackupFile> {
    let mut bases: Vec<_> = bases.collect();
    bases.sort_by_key(|base| (base.header.time_ms, &base.path));
    bases.reverse();
    bases.dedup();

    let mut timelines = HashSet::new();
    bases.retain(|base| base.timeline.is_none_or(|timeline| timelines.insert(timeline)));
    bases
}

/// The ids of bases. Leaves out those that cannot be restored anyway, and those without a database.
fn identified(bases: Vec<&BackupFile>) -> Result<Vec<(&BackupFile, Ids)>, BackupError> {
    let read = |base: &BackupFile| match base.needed_key()? {
        NeededKey::Missing => Ok(Ids::new()),
        _ => read_ids(base.read()?),
    };

    let mut known = Vec::new();
    for base in bases {
        match read(base) {
            Ok(ids) if ids.is_empty() => {}
            Ok(ids) => known.push((base, ids)),
            Err(BackupError::Damaged { .. }) => {}
            // A continuous backup has removed it since the listing.
            Err(error) if error.is_missing_file() => {}
            Err(error) => return Err(error),
        }
    }
    Ok(known)
}

/// The first base that no chain of shared ids links to the given ones.
fn unrelated<'a>(mut ids: Ids, bases: &[(&'a BackupFile, Ids)]) -> Option<&'a BackupFile> {
    let mut rest: Vec<_> = bases.iter().collect();
    while let Some(index) = rest.iter().position(|(_, other)| !ids.is_disjoint(other)) {
        ids.extend(rest.remove(index).1.iter().cloned());
    }
    rest.first().map(|(base, _)| *base)
}

/// Reads the first two trees of a base.
fn read_ids(mut reader: BackupReader<impl Read>) -> Result<Ids, BackupError> {
    let mut ids = Ids::new();
    while let Some(BackupItem::Entry { tree, key, value }) = reader.next_item()? {
        match tree {
            METADATA_TREE => {
                let servers = servers_in_record(&key, &value)
                    .map_err(|error| BackupError::Source(error.to_string()))?;
                ids.extend(servers.iter().map(|server| Bytes::copy_from_slice(&server.0.to_be_bytes())));
            }
            IDS if key == CLUSTER_ID || key == DATABASE_ID => drop(ids.insert(value)),
            IDS => {}
            _ => break,
        }
    }
    Ok(ids)
}
