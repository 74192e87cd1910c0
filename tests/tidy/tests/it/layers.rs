//! Checks that crates only depend on lower layers, and that the core has no asynchronous code.

use std::collections::{BTreeMap, BTreeSet};

use photondb_tidy::{Packages, manifests};

/// Crates that must not depend on an async runtime or a network library.
const SYNCHRONOUS: [&str; 9] =
    ["base", "datum", "storage", "reql", "table", "catalog", "plan", "exec", "feed"];
/// Names of async runtimes and network libraries.
const ASYNCHRONOUS: [&str; 17] = [
    "tokio",
    "async-std",
    "smol",
    "futures",
    "futures-util",
    "futures-core",
    "mio",
    "socket2",
    "hyper",
    "axum",
    "quinn",
    "rustls",
    "reqwest",
    "tower",
    "async-trait",
    "h2",
    "tonic",
];

#[test]
fn crates_have_a_layer() {
    for (folder, manifest) in manifests() {
        let layer = layer(&manifest);
        if folder.starts_with("src/") || folder.starts_with("bindings/") || folder == "proto" {
            assert!(layer.is_some(), "{folder}/Cargo.toml: add [package.metadata] layer = N");
        } else {
            assert!(layer.is_none(), "{folder}/Cargo.toml: test and bench crates stand above all layers");
        }
    }
}

#[test]
fn crates_are_named_after_their_folder() {
    for (folder, manifest) in manifests() {
        let noun = folder.rsplit('/').next().unwrap_or_default();
        let name = manifest["package"]["name"].as_str().unwrap_or_default();
        let expected =
            if noun == "support" { "photondb-test-support".into() } else { format!("photondb-{noun}") };
        assert!(name == expected || name == noun, "{folder}: the package is called {name}");
    }
}

#[test]
fn dependencies_point_to_lower_layers() {
    let manifests = manifests();
    let layers: BTreeMap<&str, Option<i64>> = manifests
        .iter()
        .map(|(_, manifest)| (manifest["package"]["name"].as_str().unwrap_or_default(), layer(manifest)))
        .collect();
    let mut wrong = Vec::new();
    for (folder, manifest) in &manifests {
        let Some(own) = layer(manifest) else { continue };
        for dependency in ["dependencies", "build-dependencies"].iter().flat_map(|kind| names(manifest, kind))
        {
            match layers.get(dependency.as_str()) {
                Some(Some(other)) if *other < own => {}
                Some(other) => {
                    wrong.push(format!("{folder} (layer {own}) needs {dependency} (layer {other:?})"))
                }
                None => {}
            }
        }
    }
    assert!(wrong.is_empty(), "edges that do not point downwards:\n{}", wrong.join("\n"));
}

#[test]
fn protocols_know_nothing_of_clusters() {
    assert_independent("src/protocols/", "src/cluster/");
}

#[test]
fn the_server_knows_no_protocol() {
    assert_independent("src/server", "src/protocols/");
}

#[test]
fn core_has_no_runtime_and_no_network() {
    let packages = Packages::load();
    for noun in SYNCHRONOUS {
        let needed = packages.needed_by(&format!("photondb-{noun}"));
        let forbidden: BTreeSet<_> = ASYNCHRONOUS.iter().filter(|name| needed.contains(**name)).collect();
        assert!(forbidden.is_empty(), "photondb-{noun} brings in {forbidden:?}");
    }
}

#[test]
fn the_core_has_no_async_functions() {
    let is_synchronous =
        |folder: &String| SYNCHRONOUS.iter().any(|noun| folder.ends_with(&format!("/{noun}")));
    let folders: Vec<String> =
        manifests().into_iter().map(|(folder, _)| folder).filter(is_synchronous).collect();
    assert_eq!(folders.len(), SYNCHRONOUS.len(), "{folders:?}");
    for source in photondb_tidy::sources() {
        let is_core = folders.iter().any(|folder| source.path.starts_with(&format!("{folder}/")));
        if is_core && source.has_extension("rs") {
            let found = source.text.lines().position(|line| {
                let code = line.split("//").next().unwrap_or_default();
                let mut after_awaits = code.split(".await").skip(1);
                code.contains("async fn") || after_awaits.any(|rest| !rest.starts_with(char::is_alphanumeric))
            });
            assert!(found.is_none(), "{}:{} is asynchronous", source.path, found.unwrap_or_default() + 1);
        }
    }
}

/// Checks that no crate in `folder` depends on one in `other_folder`, not even indirectly.
fn assert_independent(folder: &str, other_folder: &str) {
    let manifests = manifests();
    let crates_in = |prefix: &str| -> Vec<&str> {
        let members = manifests.iter().filter(|(folder, _)| folder.starts_with(prefix));
        members.filter_map(|(_, manifest)| manifest["package"]["name"].as_str()).collect()
    };
    let crates = crates_in(folder);
    let others = crates_in(other_folder);
    assert!(!crates.is_empty() && !others.is_empty());
    let packages = Packages::load();
    for name in crates {
        let needed = packages.needed_by(name);
        let forbidden: Vec<_> = others.iter().filter(|other| needed.contains(**other)).collect();
        assert!(forbidden.is_empty(), "{name} brings in {forbidden:?}");
    }
}

fn layer(manifest: &toml::Table) -> Option<i64> {
    manifest["package"].get("metadata")?.get("layer")?.as_integer()
}

fn names(manifest: &toml::Table, kind: &str) -> Vec<String> {
    let table = manifest.get(kind).and_then(toml::Value::as_table);
    table.into_iter().flat_map(toml::Table::keys).cloned().collect()
}
