//! Checks that `cargo test -p CRATE` reuses the dependencies that `cargo test --workspace` has compiled.

use std::collections::{BTreeMap, BTreeSet};

use photondb_tidy::{PIN_CRATES, Unit, features, manifests};

#[test]
fn each_crate_gets_the_features_of_the_workspace() {
    let workspace = features(&["--workspace"]);
    let mut missing = BTreeSet::new();
    for (name, pins) in members() {
        for (unit, enabled) in features(&["--package", &name]) {
            if enabled != workspace[&unit] {
                let section = if unit.is_for_build { "build-dependencies" } else { "dependencies" };
                missing.insert(format!("{pins}, [{section}]: {}", pin(&unit, &workspace)));
            }
        }
    }
    assert!(missing.is_empty(), "add or replace these lines:\n{}", Vec::from_iter(missing).join("\n"));
}

#[test]
fn pinned_packages_are_still_needed() {
    let lock = std::fs::read_to_string(photondb_tidy::root().join("Cargo.lock")).expect("a lock file");
    let lock: toml::Table = lock.parse().expect("Cargo.lock is TOML");
    let (mut pinned, mut needed) = (BTreeSet::new(), BTreeSet::new());
    for package in lock["package"].as_array().expect("a list of packages") {
        let is_pin_crate = PIN_CRATES.iter().any(|name| package["name"].as_str() == Some(name));
        let dependencies = package.get("dependencies").and_then(toml::Value::as_array);
        let names = dependencies.into_iter().flatten().filter_map(toml::Value::as_str);
        if is_pin_crate { &mut pinned } else { &mut needed }.extend(names);
    }
    let stale: Vec<_> = pinned.difference(&needed).collect();
    assert!(stale.is_empty(), "remove {stale:?} from {PIN_CRATES:?}: nothing else needs them");
}

#[test]
fn the_core_compiles_no_c() {
    let core = members().into_iter().filter(|(_, pins)| *pins == PIN_CRATES[0]);
    let selection: Vec<String> = core.map(|(name, _)| format!("--package={name}")).collect();
    let units = features(&selection.iter().map(String::as_str).collect::<Vec<_>>());
    let with_c: Vec<_> =
        units.keys().filter(|unit| unit.name.ends_with("-sys") && unit.name != "linux-raw-sys").collect();
    assert!(with_c.is_empty(), "crates that use {} depend on {with_c:?}", PIN_CRATES[0]);
}

/// Returns the name of each member with the crate that pins its features.
fn members() -> Vec<(String, &'static str)> {
    let mut members = Vec::new();
    for (folder, manifest) in manifests() {
        let name = manifest["package"]["name"].as_str().expect("a name");
        let has =
            |section: &str, pins: &str| manifest.get(section).is_some_and(|table| table.get(pins).is_some());
        assert!(
            !PIN_CRATES.iter().any(|pins| has("dependencies", pins)),
            "{folder}: only tests pin features"
        );
        if !PIN_CRATES.contains(&name) {
            let pins = PIN_CRATES.into_iter().find(|pins| has("dev-dependencies", pins));
            let pins =
                pins.unwrap_or_else(|| panic!("{folder}: add one of {PIN_CRATES:?} to [dev-dependencies]"));
            members.push((name.to_owned(), pins));
        }
    }
    members
}

/// Returns the line of a manifest that gives a package the features that it has in the workspace.
fn pin(unit: &Unit, workspace: &BTreeMap<Unit, Vec<String>>) -> String {
    let Unit { name, version, .. } = unit;
    let significant = if version.starts_with("0.") { 2 } else { 1 };
    let requirement = version.split('.').take(significant).collect::<Vec<_>>().join(".");
    let has_other_versions = workspace.keys().any(|other| other.name == *name && other.version != *version);
    let start = if has_other_versions {
        format!("{name}-{} = {{ package = \"{name}\",", requirement.replace('.', "-"))
    } else {
        format!("{name} = {{")
    };
    format!(
        "{start} version = \"{requirement}\", default-features = false, features = {:?} }}",
        workspace[unit]
    )
}
