//! The features that Cargo enables in dependencies when it builds tests.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::LazyLock;

use crate::packages::host;
use crate::workspace::root;

/// The empty crates that pin features: the first one for crates without C code, the second one for the others.
pub const PIN_CRATES: [&str; 2] = ["photondb-core-features", "photondb-full-features"];

/// Width of one level in the output of `cargo tree`.
const INDENT: usize = 4;

/// An external package as Cargo compiles it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unit {
    /// The name of the package.
    pub name: String,
    /// Its exact version.
    pub version: String,
    /// Whether it is compiled for build scripts and macros, whose features Cargo selects separately.
    pub is_for_build: bool,
}

/// Returns the enabled features of all external packages for a selection such as `["--workspace"]`.
///
/// # Panics
/// If Cargo fails.
pub fn features(selection: &[&str]) -> BTreeMap<Unit, Vec<String>> {
    static HOST: LazyLock<String> = LazyLock::new(host);
    // With an explicit target, a package is listed once for builds and once for the target.
    let output = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(["tree", "--target", &HOST, "--charset", "ascii", "--color", "never", "--format", "{p}|{f}"])
        .args(selection)
        .current_dir(root())
        .output()
        .expect("cargo can be started");
    assert!(output.status.success(), "cargo tree: {}", String::from_utf8_lossy(&output.stderr));
    parse_tree(&String::from_utf8_lossy(&output.stdout))
}

fn parse_tree(tree: &str) -> BTreeMap<Unit, Vec<String>> {
    let mut units = BTreeMap::new();
    // For each ancestor of the current line: whether it is for builds, and whether its current section is.
    let mut ancestors: Vec<(bool, bool)> = Vec::new();
    for line in tree.lines().filter(|line| !line.is_empty()) {
        let entry = line.trim_start_matches(['|', '`', '-', ' ']);
        let depth = (line.len() - entry.len()) / INDENT;
        let Some((package, features)) = entry.trim_end_matches(" (*)").rsplit_once('|') else {
            ancestors[depth].1 = entry == "[build-dependencies]";
            continue;
        };
        ancestors.truncate(depth);
        let is_for_build = package.contains("(proc-macro)")
            || ancestors.last().is_some_and(|(parent, section)| *parent || *section);
        ancestors.push((is_for_build, false));
        let mut words = package.split(' ');
        let (name, version) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
        if !name.starts_with("photondb") {
            let unit =
                Unit { name: name.into(), version: version.trim_start_matches('v').into(), is_for_build };
            units.insert(unit, features.split_terminator(',').map(str::to_owned).collect());
        }
    }
    units
}
