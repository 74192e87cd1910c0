//! The package for Node.js.

use std::process::Command;

use photondb_test_support::JavascriptClient;

use crate::project::{Project, examples, run};

/// The checker of types, and another driver.
const TOOLS: [&str; 3] = ["typescript@6.0.3", "@types/node@20.19.43", "rethinkdbdash@2.3.31"];

fn npm_install(project: &Project) -> Command {
    std::fs::write(project.path("package.json"), r#"{"private": true}"#).expect("written");
    let mut npm = project.command("npm");
    npm.args(["install", "--no-audit", "--no-fund", "rethinkdb@2.4.2"]);
    npm
}

fn check_installation(project: &Project) {
    let version = run(project.command("npx").args(["--offline", "--no", "photondb", "version"]));
    assert!(version.contains(env!("CARGO_PKG_VERSION")), "{version}");
    project.run_examples(
        project.command("node"),
        "readme.mjs",
        &examples("docs/guide/protocols.md", "javascript", "photondb.open("),
    );
}

#[test]
#[ignore = "long run"]
fn the_tarball_of_a_release_works() {
    let project = Project::new();
    run(npm_install(&project)
        .args(["--ignore-scripts", "@types/rethinkdb@2.3.21"])
        .args(project.release("npm")));
    project.add_scripts("node");
    project.run_examples(
        project.command("node"),
        "guide.mjs",
        &examples("docs/guide/node.md", "javascript", ""),
    );
    let mut with_server = project.command("node");
    with_server.arg(project.path("server.cjs"));
    project.run_examples(with_server, "replicas.mjs", &examples("docs/guide/replicas.md", "javascript", ""));
    let tools =
        JavascriptClient::fetch_packages(&TOOLS.join("-").replace('/', "-"), &TOOLS).expect("fetched");
    let modules = tools.folder().join("node_modules");
    run(project.command("node").env("NODE_PATH", &modules).arg("--test"));
    run(project
        .command(modules.join(".bin/tsc"))
        .args(["--strict", "--noEmit", "--skipLibCheck", "--module", "nodenext", "types.mts", "--typeRoots"])
        .arg(modules.join("@types")));
    project.check_recorded_answers(project.command("node").arg("relay.mjs"));
    check_installation(&project);
}

#[test]
#[ignore = "long run"]
fn the_packages_for_a_registry_work() {
    let project = Project::new();
    run(&mut npm_install(&project));
    // Offline, npm does not look for the package of the other platform.
    run(project.command("npm").args(["install", "--offline"]).args(project.release("registry")));
    check_installation(&project);
}

#[test]
#[ignore = "long run"]
fn npm_installs_from_a_git_url() {
    let project = Project::new();
    run(npm_install(&project)
        .args(["--allow-git=root", &project.git_url()])
        .envs([project.build_variable("libphotondb_node.so")]));
    check_installation(&project);
}
