//! Runs every input of the corpus without a fuzzer.

use std::any::Any;
use std::path::{Path, PathBuf};
use std::{fs, panic, thread};

use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_base::{Random, SeededRandom};
use photondb_fuzz::{TARGETS, Target};

#[test]
fn corpus_is_accepted() {
    for target in TARGETS {
        let inputs = inputs(&target);
        assert!(!inputs.is_empty(), "{} is empty", target.corpus().display());
        // The same stack size as the server's threads.
        let run = move || inputs.into_iter().filter_map(|path| fault(&target, &path)).collect();
        let thread = thread::Builder::new().stack_size(THREAD_STACK_BYTES).spawn(run);
        let faults: Vec<String> = thread.expect("a thread starts").join().expect("faults are caught");
        assert!(faults.is_empty(), "{}:\n{}", target.name, faults.join("\n"));
    }
}

#[test]
fn damaged_seeds_are_accepted() {
    for (name, seed) in [
        ("sql_function", "path_language"),
        ("sql_text", "procedures"),
        ("sql_copy", "binary"),
        ("envelope", "writing"),
        ("byte_range", "bounded"),
        ("declarations", "files"),
        ("rethinkdb_config", "instance"),
        ("schema_file", "settings"),
    ] {
        let target = Target::named(name).expect("a target");
        let bytes = fs::read(target.corpus().join(seed)).expect(seed);
        for position in 0..bytes.len() {
            let (start, end) = bytes.split_at(position);
            let other = &bytes[position * 7919 % bytes.len()..];
            for damaged in [start.to_vec(), [start, &end[1..]].concat(), [start, other].concat()] {
                (target.check)(&damaged);
            }
        }
    }
}

#[test]
fn replay_detects_faults() {
    let decoy = photondb_fuzz::DECOY;
    assert!(panic::catch_unwind(|| (decoy.check)(b"photondb")).is_err());
    (decoy.check)(b"photonic");
}

#[test]
fn seeds_of_sql_peers_are_valid_messages() {
    let folder = Target::named("sql_peer").expect("a target").corpus();
    for (name, is_answer) in [("execute", false), ("rows", true), ("error", true)] {
        let bytes = fs::read(folder.join(name)).expect(name);
        assert_eq!(photondb_sql_session::reencode_peer_message(&bytes, is_answer).expect(name), bytes);
    }
}

#[test]
fn messages_of_groups_are_read_whole_or_not_at_all() {
    let is_well_formed = |bytes: &[u8]| photondb_groups::is_well_formed(bytes.to_vec().into());
    let random = SeededRandom::new(1);
    for name in ["raft", "read", "report"] {
        let bytes = fs::read(Target::named("groups").expect("a target").corpus().join(name)).expect(name);
        assert!(is_well_formed(&bytes), "{name}");
        assert!((0..bytes.len()).all(|end| !is_well_formed(&bytes[..end])), "{name}");
        for _ in 0..5000 {
            let damage = |byte: &u8| {
                if random.below(6) == 0 { random.below(256) as u8 >> random.below(8) } else { *byte }
            };
            is_well_formed(&bytes.iter().map(damage).collect::<Vec<_>>());
        }
    }
}

fn inputs(target: &Target) -> Vec<PathBuf> {
    let folder = target.corpus();
    let entries = fs::read_dir(&folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let mut paths: Vec<PathBuf> =
        entries.map(|entry| entry.expect("a folder can be listed").path()).collect();
    paths.sort();
    paths
}

/// Returns the error that an input causes, if any.
fn fault(target: &Target, path: &Path) -> Option<String> {
    let bytes = fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let message = panic::catch_unwind(|| (target.check)(&bytes)).err().map(words)?;
    Some(format!("{}: {message}", path.display()))
}

fn words(panic: Box<dyn Any + Send>) -> String {
    match panic.downcast::<String>() {
        Ok(text) => *text,
        Err(panic) => panic.downcast_ref::<&str>().copied().unwrap_or_default().to_owned(),
    }
}
