//! The command line of the process, as `server_status` shows it.

/// Replaces a secret.
const HIDDEN: &str = "(hidden)";
/// Flags with these words take a secret, unless they take a file.
const SECRET_WORDS: [&str; 6] = ["credentials", "password", "secret", "smtp", "token", "webhook"];

/// Replaces the passwords, secrets and tokens in a command line.
pub fn without_secrets(arguments: impl Iterator<Item = String>) -> Vec<String> {
    let mut is_secret = false;
    let hide = |argument: String| {
        if std::mem::take(&mut is_secret) {
            return HIDDEN.to_owned();
        }
        match argument.split_once('=') {
            Some((flag, _)) if takes_secret(flag) => format!("{flag}={HIDDEN}"),
            _ => {
                is_secret = takes_secret(&argument);
                argument
            }
        }
    };
    arguments.map(hide).collect()
}

fn takes_secret(argument: &str) -> bool {
    let is_flag = argument.starts_with("--") && !argument.contains('=');
    is_flag && !argument.ends_with("-file") && SECRET_WORDS.iter().any(|word| argument.contains(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_hidden() {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        for (given, shown) in [
            ("photondb serve -d x", "photondb serve -d x"),
            ("photondb --initial-password s3cret -o 1", "photondb --initial-password (hidden) -o 1"),
            ("photondb --initial-password=a=b -o 1", "photondb --initial-password=(hidden) -o 1"),
            ("photondb --initial-password --initial-password", "photondb --initial-password (hidden)"),
            ("photondb --initial-password-file x", "photondb --initial-password-file x"),
            ("photondb --smtp-url smtp://a:b@c", "photondb --smtp-url (hidden)"),
            ("photondb --directory=/secrets -o 1", "photondb --directory=/secrets -o 1"),
            (
                "photondb --cluster-secret a --join-token=b",
                "photondb --cluster-secret (hidden) --join-token=(hidden)",
            ),
        ] {
            assert_eq!(without_secrets(words(given).into_iter()), words(shown));
        }
    }
}
