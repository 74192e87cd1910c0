//! Reads passwords from the terminal or from files. They should not be on the command line, which
//! other users can see.

use std::io::{self, BufRead};
use std::path::{Path, PathBuf};

use clap::Args;
use photondb_files::{Encoding, Transcoder};

use crate::command_error::CommandError;

/// Means the standard input.
pub const FROM_INPUT: &str = "-";

/// The source of a new password; by default, the user is asked on the terminal.
#[derive(Debug, Args)]
pub struct PasswordSource {
    /// File with the new password on its first line
    #[arg(long, value_name = "FILE")]
    new_password_file: Option<PathBuf>,
    /// Read the new password from the standard input
    #[arg(long, conflicts_with = "new_password_file")]
    new_password_stdin: bool,
}

impl PasswordSource {
    /// Reads the password. `owner` is for the prompt, such as `user "ann"`.
    pub fn read(&self, owner: &str) -> Result<String, CommandError> {
        match &self.new_password_file {
            Some(path) => from_file(path),
            None if self.new_password_stdin => from_input(),
            None => {
                let password = ask(&format!("New password of {owner}: ")).map_err(|error| {
                    CommandError::Usage(format!("{error}. Without a terminal, pass --new-password-file"))
                })?;
                match ask("Repeat the password: ")? == password {
                    true => Ok(password),
                    false => Err(CommandError::Refused("the two passwords differ".to_owned())),
                }
            }
        }
    }
}

/// Asks for a password on the terminal without showing it.
pub fn ask(prompt: &str) -> Result<String, CommandError> {
    rpassword::prompt_password(prompt).map_err(CommandError::Terminal)
}

/// Reads the first line of a file or of the standard input.
pub fn from_file(path: &Path) -> Result<String, CommandError> {
    if path.as_os_str() == FROM_INPUT {
        return from_input();
    }
    let reading = CommandError::file("read", path);
    let text = std::fs::read(path).and_then(|bytes| decoded(&bytes, true)).map_err(reading)?;
    Ok(first_line(&text))
}

/// Reads the password of a new database. An empty one would let any client log in.
pub fn initial(path: &Path) -> Result<String, CommandError> {
    let password = from_file(path)?;
    match password.is_empty() {
        true => Err(CommandError::Refused(format!("{}: the first line has no password", path.display()))),
        false => Ok(password),
    }
}

/// Reads the first line of the standard input.
pub fn from_input() -> Result<String, CommandError> {
    let mut line = Vec::new();
    let read = io::stdin().lock().read_until(b'\n', &mut line);
    // In UTF-16, the second half of the line break follows.
    let text = read.and_then(|_| decoded(&line, false)).map_err(CommandError::Input)?;
    Ok(first_line(&text))
}

fn first_line(text: &str) -> String {
    text.split(['\r', '\n']).next().unwrap_or_default().to_owned()
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it.
fn decoded(bytes: &[u8], is_last: bool) -> io::Result<String> {
    let mut text = Vec::new();
    let decoded = Encoding::choose(bytes, None)
        .and_then(|encoding| Transcoder::new(encoding).push(bytes, is_last, &mut text));
    decoded.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    String::from_utf8(text).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn editors_do_not_change_a_password() {
        let utf_16 = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
        for bytes in [
            b"p\xc3\xa4ss word".to_vec(),
            b"p\xc3\xa4ss word\r\nnote\n".to_vec(),
            b"p\xc3\xa4ss word\r".to_vec(),
            b"\xef\xbb\xbfp\xc3\xa4ss word\n".to_vec(),
            utf_16("\u{feff}p\u{e4}ss word\r\n"),
        ] {
            let text = decoded(&bytes, true).map(|text| first_line(&text));
            assert_eq!(text.expect("is text"), "p\u{e4}ss word", "{bytes:?}");
        }
        // The first line of a stream ends in the middle of the line break.
        let line = utf_16("\u{feff}word\r\n");
        assert_eq!(
            decoded(&line[..line.len() - 1], false).map(|text| first_line(&text)).expect("is text"),
            "word"
        );
        assert!(decoded(b"p\xe4ss", true).is_err(), "a code page is unknown");
        assert!(decoded(&utf_16("word"), true).is_err(), "so is UTF-16 without a mark");
    }
}
