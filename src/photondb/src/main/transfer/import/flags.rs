//! Writing the advice of the reader as flags.

use photondb_files::{Setting, SettingValue};

/// Writes settings as flags that can be pasted into a shell.
pub fn flags(settings: &[Setting]) -> String {
    let flags = settings.iter().map(|Setting { option, value }| {
        let flag = format!("--{}", option.as_str().replace('_', "-"));
        match value {
            SettingValue::On | SettingValue::Unspecified => flag,
            SettingValue::Exact(value) => format!("{flag} {}", shell_word(value)),
            SettingValue::Placeholder(value) => format!("{flag} {value}"),
        }
    });
    flags.collect::<Vec<String>>().join(" ")
}

/// Quotes a text if a shell would interpret any of its characters. Names of columns come from files.
fn shell_word(text: &str) -> String {
    match text.chars().all(|character| character.is_alphanumeric() || "_-,.:".contains(character)) {
        true => text.to_owned(),
        false => format!("'{}'", text.replace('\'', r"'\''")),
    }
}
