//! The release script.

use crate::project::{Project, write_script};

/// Cargo compares times, and its target folder is kept between releases.
#[test]
fn the_sources_are_newer_than_a_build_after_their_commit() {
    let project = Project::new();
    write_script(&project.path("cargo"), r#"find Cargo.toml -newer "$0" >"$0.newer"; exit 1"#);
    let path = format!("{}:{}", project.path("").display(), std::env::var("PATH").expect("it is set"));
    let output = project.release_command("archive").env("PATH", path).output().expect("it starts");
    let newer = std::fs::read_to_string(project.path("cargo.newer")).ok();
    assert_eq!(newer.as_deref(), Some("Cargo.toml\n"), "{output:?}");
}
