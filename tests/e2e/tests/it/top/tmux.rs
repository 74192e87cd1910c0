//! `photondb top` in a tmux server of its own.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use photondb_test_support::{Process, Server, installed_program, server_binary};
use tempfile::TempDir;

use crate::reql::eventually;

/// Runs its arguments, and reports whether they have restored the settings of the terminal.
const SCRIPT: &str = r#"
echo earlier output
before=$(stty -g)
sh -c 'echo $$ >pid; exec "$@"' - "$@"
status=$?
[ "$before" = "$(stty -g)" ] && echo "restored, status $status"
read -r line
"#;

pub struct Top {
    _tmux: Process,
    folder: TempDir,
}

fn command(folder: &Path) -> Command {
    let mut command = Command::new(installed_program("tmux", "tmux"));
    command
        .current_dir(folder)
        .stdin(Stdio::null())
        .args(["-u", "-f", "/dev/null", "-S"])
        .arg(folder.join("socket"));
    command
}

impl Top {
    /// Starts it with 80 columns and 24 lines, and waits for its first figures.
    pub fn start(server: &Server, user: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let tmux = Process::spawn(command(folder.path()).arg("-D")).unwrap();
        let top = Self { _tmux: tmux, folder };
        eventually(|| top.try_tmux(&["set", "-g", "status", "off"]));
        let address = format!("127.0.0.1:{}", server.port());
        let session = ["new-session", "-d", "-x80", "-y24", "sh", "-c", SCRIPT, "-"];
        let program = [server_binary().to_str().unwrap(), "top", "-c", &address, "-u", user];
        top.tmux(&[&session[..], &program].concat());
        top.wait_for(&["queries/s", "q quit"]);
        top
    }

    fn try_tmux(&self, arguments: &[&str]) -> Result<String, String> {
        let output = command(self.folder.path()).arg("-N").args(arguments).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        output.status.success().then_some(text).ok_or_else(|| format!("{output:?}"))
    }

    pub fn tmux(&self, arguments: &[&str]) -> String {
        self.try_tmux(arguments).unwrap()
    }

    /// Types keys that are separated by spaces, and waits for their effect.
    pub fn press(&self, keys: &str, expected: &[&str]) -> String {
        self.tmux(&["send-keys"].into_iter().chain(keys.split(' ')).collect::<Vec<_>>());
        self.wait_for(expected)
    }

    /// Waits until the screen has all texts. A space in them stands for any white space.
    pub fn wait_for(&self, texts: &[&str]) -> String {
        self.wait_until(&format!("{texts:?}"), |screen| {
            let words = screen.split_whitespace().collect::<Vec<_>>().join(" ");
            texts.iter().all(|text| words.contains(text))
        })
    }

    pub fn wait_until(&self, expected: &str, is_ready: impl Fn(&str) -> bool) -> String {
        let screen = eventually(|| {
            let screen = self.tmux(&["capture-pane", "-p"]);
            if is_ready(&screen) { Ok(screen) } else { Err(format!("expected {expected}:\n{screen}")) }
        });
        println!("{screen}");
        screen
    }

    pub fn signal(&self, name: &str) {
        let id = fs::read_to_string(self.folder.path().join("pid")).unwrap();
        let kill = format!("kill -{name} {id}");
        assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
    }

    pub fn assert_restored(&self) {
        self.wait_for(&["earlier output restored, status 0"]);
        assert_eq!(self.tmux(&["display", "-p", "#{alternate_on} #{cursor_flag}"]), "0 1\n");
    }
}
