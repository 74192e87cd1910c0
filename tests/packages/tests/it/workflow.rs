//! The workflows that test changes, and build and publish releases.

use std::process::Command;

use photondb_test_support::{installed_program, workspace_root};

use crate::project::run;

#[test]
#[ignore = "needs actionlint"]
fn the_workflows_pass_actionlint() {
    let folder = std::fs::read_dir(workspace_root().join(".github/workflows")).expect("the folder");
    let workflows: Vec<_> = folder.map(|entry| entry.expect("a workflow").path()).collect();
    assert!(!workflows.is_empty());
    assert_eq!(run(Command::new(installed_program("actionlint", "actionlint")).args(workflows)), "");
}
