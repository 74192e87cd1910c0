//! The release script.

use crate::project::{Project, examples, run, write_script};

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

/// Installs the package of a release that is the same for all platforms.
fn install(kind: &str) -> Project {
    let project = Project::new();
    std::fs::write(project.path("package.json"), r#"{"private": true}"#).expect("written");
    run(project.command("npm").args(["install", "--offline"]).args(project.release(kind)));
    assert!(project.path(&format!("node_modules/@photondb/{kind}/LICENSE")).is_file());
    project
}

#[test]
#[ignore = "long run"]
fn the_sdk_of_a_release_loads() {
    let script = "import('@photondb/sdk').then((sdk) => console.log(typeof sdk.createClient))";
    assert_eq!(run(install("sdk").command("node").args(["--eval", script])), "function\n");
}

#[test]
#[ignore = "long run"]
fn the_webassembly_of_a_release_works() {
    let project = install("wasm");
    let notices = std::fs::read_to_string(project.path("node_modules/@photondb/wasm/THIRD-PARTY-NOTICES"));
    assert!(notices.is_ok_and(|text| text.contains("\njiff ") && !text.contains("\naxum ")));
    project.run_examples(
        project.command("node"),
        "readme.mjs",
        &examples("bindings/wasm/README.md", "js", ""),
    );
}
