//! The secret of a cluster and join tokens, which are given as texts or in files.

use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use thiserror::Error;

/// The flag for the secret of a cluster.
pub const CLUSTER_SECRET: &str = "--cluster-secret";
/// The flag for a token.
pub const JOIN_TOKEN: &str = "--join-token";

/// Only paths begin like this, including those that no shell has expanded.
const PATH_PREFIXES: [&str; 7] = ["./", "../", "~/", ".\\", "$HOME/", "$PWD/", "${"];
/// Usual extensions of files with secrets.
const EXTENSIONS: [&str; 11] =
    ["txt", "key", "pem", "secret", "token", "env", "conf", "json", "yaml", "dat", "b64"];
/// Two fifths of random base64 are capital letters. Paths have fewer than one in this many.
const CAPITALS_SHARE: usize = 5;

/// Why a secret cannot be read.
#[derive(Debug, Error)]
pub enum SecretError {
    #[error("cannot read the file of {flag}, {}: {source}", .path.display())]
    Unreadable { flag: String, path: PathBuf, source: io::Error },
    #[error(
        "the value of {flag} looks like a path, but {path} cannot be read: {source}. Name the file with {flag}-file. If this is the secret itself, write it into a file"
    )]
    PathAsText { flag: &'static str, path: String, source: io::Error },
    #[error(
        "the secret of this cluster is the path {path} itself, so anyone who guesses it can read all data. Create a new one with `openssl rand -hex 32 > cluster-secret`, and start each server in turn with `--cluster-secret-file cluster-secret` instead of --cluster-secret"
    )]
    GuessableClusterSecret { path: String },
    #[error("{flag} and {flag}-file are both set; use only one of them")]
    Both { flag: &'static str },
}

/// Reads the secret of `flag`, or of its counterpart that ends with `-file`. A `text` can also name an existing file.
/// It is refused if it looks like a path, because others can guess a path.
pub fn read(
    flag: &'static str,
    text: Option<&str>,
    file: Option<&Path>,
) -> Result<Option<String>, SecretError> {
    let unreadable = |flag, path: &Path, source| SecretError::Unreadable { flag, path: path.into(), source };
    match (text, file) {
        (None, None) => Ok(None),
        (Some(_), Some(_)) => Err(SecretError::Both { flag }),
        (None, Some(path)) => fs::read_to_string(path)
            .map(Some)
            .map_err(|error| unreadable(format!("{flag}-file"), path, error)),
        (Some(text), None) => match fs::read_to_string(text) {
            Ok(secret) => Ok(Some(secret)),
            Err(error) if fs::symlink_metadata(text).is_ok() => {
                Err(unreadable(flag.to_owned(), Path::new(text), error))
            }
            Err(source) if looks_like_path(text.trim()) => {
                Err(SecretError::PathAsText { flag, path: text.to_owned(), source })
            }
            Err(_) => Ok(Some(text.to_owned())),
        },
    }
}

/// Whether a text is more likely the path of a missing file than a secret. Base64 can contain and begin with `/`.
pub fn looks_like_path(text: &str) -> bool {
    let is_base64 = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte));
    if is_base64 && text.ends_with('=') {
        return false;
    }
    if PATH_PREFIXES.iter().any(|prefix| text.starts_with(prefix)) || begins_with_directory(text) {
        return true;
    }
    let capitals = text.bytes().filter(u8::is_ascii_uppercase).count();
    if is_base64 && (text.contains('+') || capitals * CAPITALS_SHARE >= text.len()) {
        return false;
    }
    let has_extension = text.rsplit_once('.').is_some_and(|(_, extension)| EXTENSIONS.contains(&extension));
    let is_plain = text.chars().all(|letter| letter.is_alphanumeric() || "/._-".contains(letter));
    has_extension || text.starts_with('/') || (text.contains('/') && is_plain)
}

/// Whether the first name in a path is that of an existing directory.
fn begins_with_directory(text: &str) -> bool {
    let components = || Path::new(text).components();
    let first_name = components().position(|component| matches!(component, Component::Normal(_)));
    first_name.is_some_and(|at| components().take(at + 1).collect::<PathBuf>().is_dir())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_differ_from_secrets() {
        for path in [
            "/run/secrets/photondb_cluster_secret",
            "/var/lib/photondb/secrets/cluster/secret",
            "/tmp/Ab3Xy9QZ/NOTHERE/SECRET/FILE/Q7",
            "/nowhere/PhotonDB/cluster/sharedSecret2026",
            "/nowhere/with blanks/photondb cluster secret",
            "secrets/photondb/production/cluster",
            "./photondb_cluster_secret_of_production",
            "~/photondb_cluster_secret_of_production",
            "${SECRETS}/photondb_cluster_secret_file",
            "photondb_cluster_secret_of_production.txt",
        ] {
            assert!(looks_like_path(path), "{path}");
        }
        for secret in [
            "/k3Jx0uQ9mZr/7bTqVn2LwYh5sCe8DfGa1PoXi4RtUc=",
            "/k3Jx0uQ9mZr/7bTqVn2LwYh5sCe8DfG",
            "k3jx0uq9mzr/7btqvn2lwyh+sce8dfga",
            "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822c",
            "a long sentence and/or a few more words",
            "correct.horse.battery.staple.again.today",
            "x8$k/Qm!2#vL9@pZ^4&nR7*tW1(yB5)cD",
        ] {
            assert!(!looks_like_path(secret), "{secret}");
        }
    }

    #[test]
    fn files_must_be_readable() {
        let folder = tempfile::tempdir().expect("a folder");
        let (file, missing) = (folder.path().join("secret"), folder.path().join("missing"));
        fs::write(&file, "content").expect("written");
        let as_text = |path: &Path| read(CLUSTER_SECRET, path.to_str(), None);
        let as_file = |path: &Path| read(CLUSTER_SECRET, None, Some(path));
        for secret in [as_text(&file), as_file(&file), as_text(Path::new("content"))] {
            assert_eq!(secret.expect("a secret").as_deref(), Some("content"));
        }
        assert!(matches!(as_text(&missing), Err(SecretError::PathAsText { .. })));
        for error in [as_file(&missing), as_file(Path::new("content")), as_text(folder.path())] {
            assert!(matches!(error, Err(SecretError::Unreadable { .. })), "{error:?}");
        }
        assert!(matches!(read(CLUSTER_SECRET, Some("text"), Some(&file)), Err(SecretError::Both { .. })));
    }
}
