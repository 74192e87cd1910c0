//! Checks that dependencies are documented with a reason and have an allowed licence.

use std::collections::BTreeSet;

use photondb_tidy::{PIN_CRATES, Packages, dependencies, root, sources};

/// Heading of the npm packages in `docs/dependencies.md`.
const NPM_HEADING: &str = "## In the admin interface";
/// Licences that are additionally allowed for npm packages: one without conditions, and one for
/// fonts.
const NPM_LICENCES: [&str; 2] = ["0BSD", "OFL-1.1"];

#[test]
fn every_npm_package_has_a_reason() {
    check_npm_packages("static", NPM_HEADING);
    check_npm_packages("bindings/typescript", "## In the TypeScript SDK");
}

fn check_npm_packages(folder: &str, heading: &str) {
    let lock = read(&format!("{folder}/package-lock.json"));
    assert!(!lock.contains("\"resolved\""), "{folder}: run npm with --omit-lockfile-registry-resolved");
    let document = read("docs/dependencies.md");
    let (_, section) = document.split_once(heading).expect("a section for npm packages");
    let section = section.split("\n## ").next().unwrap_or_default();
    let named = named(section);
    let project: serde_json::Value =
        serde_json::from_str(&read(&format!("{folder}/package.json"))).expect("package.json is JSON");
    let packages = project["devDependencies"].as_object().expect("package.json lists packages");
    for (name, version) in packages {
        assert!(named.contains(name.as_str()), "docs/dependencies.md gives no reason for {name}");
        let version = version.as_str().unwrap_or_default();
        let is_exact = version.split('.').all(|part| part.parse::<u32>().is_ok());
        assert!(is_exact, "{folder}/package.json: {name} needs one exact version, so that builds agree");
    }
    for name in named {
        assert!(
            packages.contains_key(name),
            "docs/dependencies.md names {name}, which {folder} does not use"
        );
    }
}

#[test]
fn npm_licences_are_allowed() {
    let policy: toml::Table = read("deny.toml").parse().expect("deny.toml is TOML");
    let allowed = policy["licenses"]["allow"].as_array().expect("deny.toml: [licenses] allow");
    let allowed: Vec<&str> = allowed.iter().filter_map(toml::Value::as_str).chain(NPM_LICENCES).collect();
    let lock: serde_json::Value =
        serde_json::from_str(&read("static/package-lock.json")).expect("package-lock.json is JSON");
    let packages = lock["packages"].as_object().expect("package-lock.json lists packages");
    let refused: Vec<String> = packages
        .iter()
        .map(|(path, package)| (path, package["license"].as_str().unwrap_or("none")))
        .filter(|(_, licence)| !satisfied(licence, &allowed))
        .map(|(path, licence)| format!("{path}: {licence}"))
        .collect();
    assert!(refused.is_empty(), "licences that are not allowed:\n{}", refused.join("\n"));
}

#[test]
fn licences_are_allowed() {
    let policy = read("deny.toml");
    let policy: toml::Table = policy.parse().expect("deny.toml is TOML");
    let allowed: Vec<&str> = policy["licenses"]["allow"]
        .as_array()
        .expect("deny.toml: [licenses] allow")
        .iter()
        .filter_map(toml::Value::as_str)
        .collect();
    let mut refused = Vec::new();
    for package in Packages::load().all() {
        let id = format!("{}@{}", package.name, package.version);
        let mut clarified = policy["licenses"]["clarify"].as_array().into_iter().flatten();
        let stated = || clarified.find(|entry| entry["crate"].as_str() == Some(&id))?["expression"].as_str();
        let licence = package.licence.as_deref().or_else(stated).unwrap_or("none");
        if !satisfied(licence, &allowed) {
            refused.push(format!("{} {}: {licence}", package.name, package.version));
        }
    }
    assert!(refused.is_empty(), "licences that deny.toml does not allow:\n{}", refused.join("\n"));
}

#[test]
fn every_dependency_has_a_reason() {
    let document = read("docs/dependencies.md");
    let (crates, _) = document.split_once(NPM_HEADING).expect("crates stand before npm packages");
    let named = named(crates);
    let manifests = manifests();
    let used: BTreeSet<&str> = manifests
        .iter()
        .flat_map(|(_, manifest)| dependencies(manifest))
        .map(|(name, _)| name)
        .filter(|name| !name.starts_with("photondb"))
        .collect();
    let unnamed: Vec<_> = used.iter().filter(|name| !named.contains(**name)).collect();
    let unused: Vec<_> = named.iter().filter(|name| !used.contains(**name)).collect();
    assert!(unnamed.is_empty(), "docs/dependencies.md gives no reason for {unnamed:?}");
    assert!(unused.is_empty(), "docs/dependencies.md names {unused:?}, which nothing uses");
}

#[test]
fn versions_are_set_in_the_workspace() {
    for (folder, manifest) in manifests() {
        for (name, value) in dependencies(&manifest) {
            let inherits = value.get("workspace").and_then(toml::Value::as_bool) == Some(true);
            // A member that is only given by its path is used for tests, and is not part of a
            // published package.
            let is_for_tests = value.get("path").is_some() && value.get("version").is_none();
            assert!(inherits || is_for_tests, "{folder}: {name} must say `workspace = true`");
        }
    }
}

#[test]
fn workspace_dependencies_are_used() {
    let workspace: toml::Table = read("Cargo.toml").parse().expect("Cargo.toml is TOML");
    let listed = workspace["workspace"]["dependencies"].as_table().expect("[workspace.dependencies]");
    let manifests = manifests();
    let used: BTreeSet<&str> =
        manifests.iter().flat_map(|(_, manifest)| dependencies(manifest)).map(|(name, _)| name).collect();
    let is_ours = |name: &str| name.starts_with("photondb");
    let unused: Vec<_> =
        listed.keys().filter(|name| !used.contains(name.as_str()) && !is_ours(name)).collect();
    assert!(unused.is_empty(), "Cargo.toml lists {unused:?}, which no crate uses");
}

#[test]
fn crates_use_their_dependencies() {
    let sources = sources();
    let mut unused = Vec::new();
    for (folder, manifest) in manifests() {
        let prefix = format!("{folder}/");
        let files =
            sources.iter().filter(|source| source.path.starts_with(&prefix) && source.has_extension("rs"));
        let code: Vec<&str> = files
            .flat_map(|source| source.text.lines())
            .filter(|line| !line.trim_start().starts_with("//"))
            .collect();
        for (name, _) in dependencies(&manifest).into_iter().filter(|(name, _)| !PIN_CRATES.contains(name)) {
            // The library of this package has another name.
            let library = if name == "md-5" { "md5".into() } else { name.replace('-', "_") };
            if !code.iter().any(|line| refers_to(line, &library)) {
                unused.push(format!("{folder}/Cargo.toml: {name}"));
            }
        }
    }
    assert!(unused.is_empty(), "remove these unused dependencies:\n{}", unused.join("\n"));
}

#[test]
fn references_to_libraries_are_recognized() {
    for line in
        ["use bytes::Bytes;", "let empty = (bytes::Bytes::new(), 0);", "pub use bytes;", "use bytes as b;"]
    {
        assert!(refers_to(line, "bytes"), "{line}");
    }
    for line in ["let bytes = 1;", "use crate::bytes::read;", "raw_bytes::read()", "use bytes_more::Buffer;"]
    {
        assert!(!refers_to(line, "bytes"), "{line}");
    }
}

/// Whether a line of Rust has a path that begins with `library`.
fn refers_to(line: &str, library: &str) -> bool {
    line.match_indices(library).any(|(at, _)| {
        let (before, after) = (&line[..at], &line[at + library.len()..]);
        let begins_path = !before.ends_with(|c: char| c.is_alphanumeric() || c == '_' || c == ':');
        begins_path && (after.starts_with("::") || before.ends_with("use ") && after.starts_with([';', ' ']))
    })
}

/// Returns the manifests of all members except those that only pin features.
fn manifests() -> Vec<(String, toml::Table)> {
    let mut manifests = photondb_tidy::manifests();
    manifests.retain(|(_, manifest)| {
        !PIN_CRATES.iter().any(|name| manifest["package"]["name"].as_str() == Some(name))
    });
    manifests
}

/// Returns the names in the first column of a table.
fn named(section: &str) -> BTreeSet<&str> {
    section.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()).collect()
}

/// Whether allowed licences satisfy an SPDX expression with `OR`, `AND` and parentheses. Old
/// manifests contain a slash instead of `OR`.
fn satisfied(expression: &str, allowed: &[&str]) -> bool {
    let spaced = expression.replace('/', " OR ").replace('(', " ( ").replace(')', " ) ");
    let tokens: Vec<&str> = spaced.split_whitespace().collect();
    let mut at = 0;
    let verdict = any(&tokens, &mut at, allowed);
    verdict && at == tokens.len()
}

fn any(tokens: &[&str], at: &mut usize, allowed: &[&str]) -> bool {
    let mut verdict = all(tokens, at, allowed);
    while tokens.get(*at) == Some(&"OR") {
        *at += 1;
        verdict |= all(tokens, at, allowed);
    }
    verdict
}

fn all(tokens: &[&str], at: &mut usize, allowed: &[&str]) -> bool {
    let mut verdict = one(tokens, at, allowed);
    while tokens.get(*at) == Some(&"AND") {
        *at += 1;
        verdict &= one(tokens, at, allowed);
    }
    verdict
}

fn one(tokens: &[&str], at: &mut usize, allowed: &[&str]) -> bool {
    let Some(token) = tokens.get(*at) else { return false };
    *at += 1;
    if *token == "(" {
        let verdict = any(tokens, at, allowed);
        *at += 1;
        return verdict;
    }
    if tokens.get(*at) != Some(&"WITH") {
        return allowed.contains(token);
    }
    let with_exception = format!("{token} WITH {}", tokens.get(*at + 1).unwrap_or(&""));
    *at += 2;
    // An exception only adds permissions to a licence.
    allowed.contains(token) || allowed.contains(&with_exception.as_str())
}

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

#[test]
fn licence_expressions_are_understood() {
    let allowed = ["MIT", "Apache-2.0"];
    for good in [
        "MIT",
        "MIT OR GPL-3.0",
        "GPL-3.0/MIT",
        "(MIT OR GPL-3.0) AND Apache-2.0",
        "Apache-2.0 WITH LLVM-exception",
    ] {
        assert!(satisfied(good, &allowed), "{good}");
    }
    for bad in ["GPL-3.0", "MIT AND GPL-3.0", "none", "", "GPL-2.0 WITH Classpath-exception-2.0"] {
        assert!(!satisfied(bad, &allowed), "{bad}");
    }
}
