//! The configuration files of RethinkDB.

// The reader belongs to the program, which cannot be a dependency.
#[path = "../../../src/photondb/src/main/config/rethinkdb_syntax.rs"]
mod syntax;

pub(crate) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let settings: Vec<_> = syntax::settings(&text).collect();

    // The same settings, written with other spaces, comments and line ends.
    let mut lines = vec![String::new(); text.lines().count()];
    for setting in &settings {
        let value = setting.value.map(|value| format!(" =\t{value}")).unwrap_or_default();
        lines[setting.line - 1] = format!(" {}{value} # a=b", setting.key);
    }
    let again = lines.join("\r\n");
    assert_eq!(Vec::from_iter(syntax::settings(&again)), settings);
    assert_eq!(syntax::is_used_by(&again), syntax::is_used_by(&text));
    assert!(!syntax::is_used_by(&format!("# TOML\n[serve]\n{text}")));
}
