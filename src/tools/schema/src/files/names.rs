//! Names of files that are distinct and allowed on every system.

use std::collections::BTreeMap;

/// Leaves room for a number, the extension and a folder within the limits of Windows.
const NAME_BYTES_MAX: usize = 100;

/// The name of the file, without its extension, for each of some databases or tables in one folder.
///
/// It is the name itself, unless that is too long, means a device on Windows, or differs from another only in case. Then
/// it ends with `~` and a number, which no table can.
pub(super) fn file_names<'a>(names: impl Iterator<Item = &'a str>) -> BTreeMap<&'a str, String> {
    // The tables of SQL can have characters that some file systems refuse or respell.
    let portable =
        |character: char| if character.is_ascii_alphanumeric() || character == '-' { character } else { '_' };
    let shortened = |name: &str| name.chars().take(NAME_BYTES_MAX).map(portable).collect::<String>();
    let mut alike = BTreeMap::<String, Vec<&str>>::new();
    for name in names {
        alike.entry(shortened(name).to_ascii_lowercase()).or_default().push(name);
    }

    let mut files = BTreeMap::new();
    for (folded, names) in alike {
        let is_safe = names.len() == 1 && !is_device(&folded);
        for (position, name) in names.into_iter().enumerate() {
            if is_safe && shortened(name) == name {
                files.insert(name, name.to_owned());
            } else {
                files.insert(name, format!("{}~{}", shortened(name), position + 1));
            }
        }
    }
    files
}

fn is_device(name: &str) -> bool {
    let number = name.strip_prefix("com").or_else(|| name.strip_prefix("lpt"));
    matches!(name, "aux" | "con" | "nul" | "prn") || matches!(number.map(str::as_bytes), Some([b'0'..=b'9']))
}
