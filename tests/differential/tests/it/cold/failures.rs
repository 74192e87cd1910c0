//! Crashes, and storages that fail.

use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex};

use photondb_base::Cancel;
use photondb_storage::{Cut, Engine};
use photondb_table::cold::Ledger;
use tempfile::TempDir;

use super::tiered::{Tiered, eventually, files_below};
use crate::columns::subject::ON;

fn copy_of(root: &Path) -> TempDir {
    let copy = TempDir::new().unwrap();
    for file in files_below(root) {
        let path = copy.path().join(file.strip_prefix(root).unwrap());
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::copy(file, path).unwrap();
    }
    copy
}

#[test]
fn a_crash_at_any_step_loses_nothing_and_leaves_no_orphan() {
    let tiered = Tiered::with_rows(10);
    tiered.flush();
    // More than one batch of stubs.
    tiered.insert(10, 540);
    let expected = tiered.json("r.table('t')");
    let images = Arc::new(Mutex::new(Vec::new()));
    let (collected, root) = (Arc::clone(&images), tiered.root.path().to_owned());
    // Each step ends with a write to the log.
    tiered.disk.observe(Some(Arc::new(move |disk, _| {
        let image = |cut| (disk.after_cut(cut, 0), copy_of(&root));
        collected.lock().unwrap().extend([Cut::KeepAll, Cut::DropUnsynced].map(image));
    })));
    assert_eq!((tiered.flush().rows, tiered.compact().rows), (530, 540));
    eventually(|| tiered.files().len() == 1);
    tiered.disk.observe(None);

    let images = std::mem::take(&mut *images.lock().unwrap());
    let mut partial_flushes = 0;
    for (number, (disk, root)) in images.into_iter().enumerate() {
        let recovered = Tiered::open(disk, root, ON);
        partial_flushes += u32::from((11..540).contains(&recovered.statistics().cold_rows));
        eventually(|| recovered.statistics().files == recovered.files().len() as u64);
        assert!(recovered.json("r.table('t')") == expected, "image {number}");
        recovered.run("r.tableDrop('t')");
        eventually(|| Ledger::all(recovered.engine.snapshot().as_ref()).unwrap().is_empty());
        assert!(recovered.files().is_empty(), "image {number}");
    }
    assert!(partial_flushes > 0);
}

#[test]
fn only_what_needs_a_failed_storage_waits_or_fails() {
    let tiered = Tiered::with_rows(1000);
    tiered.flush();
    let (local, away) = (tiered.root.path().join("local"), tiered.root.path().join("away"));
    fs::rename(&local, &away).unwrap();
    fs::write(&local, "not a directory").unwrap();
    let has_issue = || tiered.database.issues().iter().any(|issue| issue.kind == "cold_storage");
    for query in ["get(1)", "sum('n')", "filter({n: 77})", "get(1).delete()"] {
        let answer = tiered.json(&format!("r.table('t').{query}"));
        assert!(
            answer.contains("OpFailed") && answer.contains("cold documents are not available"),
            "{answer}"
        );
    }
    eventually(has_issue);
    tiered.insert(1000, 1010);
    assert!(tiered.tier.flush(tiered.table(), &Cancel::default()).is_err());
    tiered.set_policy("{rows: 1}");
    tiered.run("r.table('t').indexCreate('n')");
    for (query, expected) in [
        ("count()", "[1010]"),
        ("between(1000, 2000).sum('n')", "[45]"),
        ("orderBy({index: r.desc('id')}).limit(2)('id')", "[1009,1008]"),
    ] {
        assert_eq!(tiered.json(&format!("r.table('t').{query}")), expected);
    }

    // The background thread may create the directory at once.
    fs::remove_file(&local).unwrap();
    eventually(|| tiered.statistics().hot_rows == 0);
    let file = files_below(&away).remove(0);
    fs::rename(&file, local.join(file.strip_prefix(&away).unwrap())).unwrap();
    eventually(|| !has_issue());
    tiered.run("r.table('t').indexWait()");
    assert_eq!(
        (tiered.json("r.table('t').getAll(1, {index: 'n'}).count()").as_str(), tiered.files().len()),
        ("[101]", 2)
    );
}

#[test]
fn a_long_range_of_hot_documents_in_an_index_needs_no_file() {
    let tiered = Tiered::with_rows(10);
    tiered.run("[r.table('t').indexCreate('n'), r.table('t').indexWait()]");
    tiered.flush();
    fs::remove_file(&tiered.files()[0]).unwrap();
    tiered.write("r.table('t').insert(r.range(10, 1210).map(id => ({id: id, n: 10})))");
    assert_eq!(tiered.json("r.table('t').between(10, 20, {index: 'n'}).sum('n')"), "[12000]");
}
