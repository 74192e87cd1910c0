//! The resolved packages and their dependencies.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use serde_json::Value;

use crate::workspace::root;

/// A package.
#[derive(Debug)]
pub struct Package {
    /// The name.
    pub name: String,
    /// The version.
    pub version: String,
    /// The licence as an SPDX expression.
    pub licence: Option<String>,
    /// Whether the package is a member of this workspace.
    pub is_member: bool,
}

/// All packages by Cargo's id.
#[derive(Debug)]
pub struct Packages {
    packages: BTreeMap<String, Package>,
    /// The dependencies at run time, without those for builds and tests.
    needs: BTreeMap<String, Vec<String>>,
}

impl Packages {
    /// Loads the packages with `cargo metadata`.
    ///
    /// # Panics
    /// If Cargo fails.
    pub fn load() -> Self {
        let output = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
            .args(["metadata", "--format-version", "1", "--filter-platform", &host()])
            .current_dir(root())
            .output()
            .expect("cargo can be started");
        assert!(output.status.success(), "cargo metadata: {}", String::from_utf8_lossy(&output.stderr));
        let metadata: Value = serde_json::from_slice(&output.stdout).expect("cargo's JSON");
        let members: BTreeSet<&str> = texts(&metadata["workspace_members"]).collect();
        let nodes = metadata["resolve"]["nodes"].as_array().expect("cargo's resolution");
        let used: BTreeSet<String> = nodes.iter().map(|node| text(&node["id"])).collect();
        let packages = metadata["packages"].as_array().expect("cargo's packages").iter();
        let package = |package: &Value| {
            let id = text(&package["id"]);
            let is_member = members.contains(id.as_str());
            let licence = package["license"].as_str().map(str::to_owned);
            (
                id,
                Package {
                    name: text(&package["name"]),
                    version: text(&package["version"]),
                    licence,
                    is_member,
                },
            )
        };
        let packages = packages.map(package).filter(|(id, _)| used.contains(id)).collect();
        let needs = nodes.iter().map(|node| (text(&node["id"]), needed(node))).collect();
        Self { packages, needs }
    }

    /// Returns all packages.
    pub fn all(&self) -> impl Iterator<Item = &Package> {
        self.packages.values()
    }

    /// Returns the names of all direct and indirect dependencies of `name` at run time.
    ///
    /// # Panics
    /// If there is no such member.
    pub fn needed_by(&self, name: &str) -> BTreeSet<&str> {
        let is_asked = |(_, package): &(&String, &Package)| package.is_member && package.name == name;
        let (start, _) = self.packages.iter().find(is_asked).unwrap_or_else(|| panic!("no member {name}"));
        let mut found = BTreeSet::new();
        let mut open = vec![start];
        while let Some(id) = open.pop() {
            for needed in &self.needs[id] {
                if found.insert(self.packages[needed].name.as_str()) {
                    open.push(needed);
                }
            }
        }
        found
    }
}

fn needed(node: &Value) -> Vec<String> {
    let is_normal = |dependency: &&Value| {
        dependency["dep_kinds"]
            .as_array()
            .is_some_and(|kinds| kinds.iter().any(|kind| kind["kind"].is_null()))
    };
    let dependencies = node["deps"].as_array().into_iter().flatten();
    dependencies.filter(is_normal).map(|dependency| text(&dependency["pkg"])).collect()
}

/// Returns the platform of this machine, because packages for others may not have been downloaded.
pub(crate) fn host() -> String {
    let output = Command::new("rustc").arg("-vV").output().expect("rustc can be started");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    text.lines().find_map(|line| line.strip_prefix("host: ")).expect("rustc names its host").to_owned()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn texts(value: &Value) -> impl Iterator<Item = &str> {
    value.as_array().into_iter().flatten().filter_map(Value::as_str)
}
