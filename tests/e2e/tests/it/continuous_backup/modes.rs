//! Who can read data, backups and dumps.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use tempfile::tempdir;

use super::stores::Store;
use super::{create_tables, photondb, printed, restore, start, wait_for_backup};

const READ_BY_GROUP: u32 = 0o040;
const OTHERS: u32 = 0o007;

fn assert_modes(folder: &Path, expected: u32) {
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        assert_eq!(path.metadata().expect("exists").mode() & (READ_BY_GROUP | OTHERS), expected, "{path:?}");
        if path.is_dir() {
            assert_modes(&path, expected);
        }
    }
}

#[test]
fn files_are_private_unless_their_directory_is_shared_with_a_group() {
    let folder = tempdir().expect("a folder");
    let allowed_by_umask =
        File::create(folder.path().join("probe")).and_then(|file| file.metadata()).expect("a file").mode();
    for (mode, expected) in [(0o755, 0), (0o750, READ_BY_GROUP), (0o2777, READ_BY_GROUP)] {
        let folder = tempdir().expect("a folder");
        let folder = folder.path();
        fs::set_permissions(folder, Permissions::from_mode(mode)).expect("set");
        let store = Store::Directory(folder.join("continuous"));
        let server = start(&folder.join("data"), &store);
        let run = |words: &[&str], name: &str| {
            let address = format!("--connect=127.0.0.1:{}", server.port());
            printed(photondb(
                words,
                &[folder.join(name).display().to_string(), address, "--output=json".to_owned()],
            ))
        };

        create_tables(&server);
        run(&["dump", "-f"], "dump.tar.gz");
        run(&["backup", "--into"], "backups");
        run(&["export", "-d"], "export");
        wait_for_backup(&server);
        assert!(server.stop("TERM").expect("stops").success());
        restore(&store, &folder.join("restored"));
        assert_modes(folder, expected & allowed_by_umask);
    }
}
