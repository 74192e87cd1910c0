//! The backups of encrypted engines.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use photondb_backup::{BackupKind, BackupReader, Moment, NeededKey};
use photondb_seal::KeyRing;
use photondb_storage::{DiskEngine, OpenOptions, SimulatedDisk, with_keys};
use tempfile::tempdir;

use crate::continuous::{disk_of, paths, set, started, wait, write};
use crate::support::{Contents, Server, contents_of, expected};

/// One key for each digit.
fn keys(digits: &str) -> Option<KeyRing> {
    let text: String = digits.chars().map(|digit| digit.to_string().repeat(64) + "\n").collect();
    KeyRing::parse(text.as_bytes()).ok()
}

fn restart(server: Server, digits: &str) -> Server {
    let Server { disk, clock, engine } = server;
    drop(engine);
    let options = OpenOptions::new(with_keys(Arc::new(disk.clone()), keys(digits).as_ref()));
    let engine = DiskEngine::open(OpenOptions { clock: clock.clone(), rotates_key: true, ..options });
    Server { disk, clock, engine: Arc::new(engine.expect("opens")) }
}

fn encrypted() -> Server {
    restart(Server { disk: SimulatedDisk::new(), ..Server::new() }, "1")
}

fn restored(directory: &Path, digits: &str) -> Contents {
    contents_of(&disk_of(
        &set(directory).with_keys(keys(digits).as_ref()).plan(Moment::Latest).expect("a plan"),
    ))
}

#[test]
fn every_byte_needs_the_key_and_is_checked() {
    let folder = tempdir().expect("a folder");
    let server = encrypted();
    server.put_all(1..=3);
    let file = fs::read(server.taken(folder.path()).file.expect("a base").path).expect("readable");
    let read = |file: &[u8], digits| {
        BackupReader::open_with_keys("file", file, keys(digits).as_ref())?.read_to_end()
    };
    assert_eq!(read(&file, "21").expect("intact").items, set(folder.path()).files()[0].totals.items);
    assert!(!file.windows(4).any(|bytes| bytes == b"last"));
    for digits in ["", "2"] {
        assert!(read(&file, digits).expect_err("no key").to_string().contains("encryption key"));
    }
    for position in 0..file.len() {
        let mut altered = file.clone();
        altered[position] ^= 1;
        assert!(read(&altered, "1").is_err() && read(&file[..position], "1").is_err(), "{position}");
    }
    assert!(read(&[&file[..], &[0]].concat(), "1").is_err());
}

#[test]
fn backups_continue_until_their_key_is_removed() {
    let [timed, continuous] = [(); 2].map(|()| tempdir().expect("a folder"));
    let mut server = encrypted();
    for (digits, numbers, bases) in [("1", 1..=45, 1), ("21", 46..=50, 1), ("2", 51..=55, 2)] {
        server = restart(server, digits);
        server.clock.advance_us(1_000_000);
        let mut shipper = started(&server, continuous.path());
        write(&server, &mut shipper, numbers.clone());
        for _ in 0..3 {
            wait(&server, &mut shipper, 3_600_000);
        }
        assert_eq!(shipper.error(), None);
        assert!(paths(continuous.path(), BackupKind::Increment).len() < 5, "they are merged");
        server.taken(timed.path());
        for folder in [timed.path(), continuous.path()] {
            assert_eq!(paths(folder, BackupKind::Base).len(), bases);
            assert!(restored(folder, digits) == expected(*numbers.end()));
            assert!(set(folder).files().iter().all(|file| file.read().is_err()));
        }
    }
}

#[test]
fn files_name_the_keys_that_they_need() {
    let folder = tempdir().expect("a folder");
    Server::new().taken(folder.path());
    encrypted().taken(folder.path());
    let needed = |digits| -> Vec<_> {
        let set = set(folder.path()).with_keys(keys(digits).as_ref());
        set.files().iter().map(|file| file.needed_key().expect("readable")).collect()
    };
    assert_eq!(needed("321"), [NeededKey::Plain, NeededKey::Number(3)]);
    assert_eq!(needed("32"), [NeededKey::Plain, NeededKey::Missing]);
}
