//! The workflow that builds releases.

use std::io::Write;
use std::process::Command;

use photondb_test_support::{target_root, workspace_root};

use crate::project::run;

#[test]
fn the_workflow_passes_actionlint() {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let folders =
        [target_root().join("tools/actionlint/bin")].into_iter().chain(std::env::split_paths(&path));
    match folders.map(|folder| folder.join("actionlint")).find(|program| program.is_file()) {
        Some(program) => {
            assert_eq!(
                run(Command::new(program).arg(workspace_root().join(".github/workflows/release.yml"))),
                ""
            );
        }
        None => writeln!(std::io::stderr(), "skipped: the lint of the workflow needs actionlint")
            .expect("written"),
    }
}
