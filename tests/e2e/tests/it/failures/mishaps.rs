//! What happens to an administrator on a bad day. Afterwards, every acknowledged document can still be read.

use std::fs;
use std::process::Command;

use photondb_base::Random;

use super::Trial;
use super::clients::SERVERS;

/// Something that goes wrong, and its remedy.
#[derive(Clone, Copy, Debug)]
pub enum Mishap {
    /// A server loses its directory, and starts with its usual command.
    Wipe,
    /// A server returns with an earlier state of its directory.
    OldSnapshot,
    /// One, two or all servers start at other addresses.
    NewAddresses,
    /// The program is replaced under the leader, which then has to restart itself for a repair.
    ReplacedProgram,
    /// A server should leave while another one is down.
    RemovalDuringOutage,
}

pub const MISHAPS: [Mishap; 5] = [
    Mishap::Wipe,
    Mishap::OldSnapshot,
    Mishap::NewAddresses,
    Mishap::ReplacedProgram,
    Mishap::RemovalDuringOutage,
];

impl Trial<'_> {
    pub fn suffer(&mut self, mishap: Mishap, server: usize) {
        let other = (server + 1) % SERVERS;
        self.require_replicas(server);
        match mishap {
            Mishap::Wipe => {
                self.lose(server);
                self.join(server, other);
            }
            Mishap::OldSnapshot => self.return_to_snapshot(server),
            Mishap::NewAddresses => {
                let count = 1 + self.random.below(SERVERS as u64) as usize;
                self.move_servers(&(server..server + count).map(|moved| moved % SERVERS).collect::<Vec<_>>());
            }
            Mishap::ReplacedProgram => self.repair_with_replaced_program(),
            Mishap::RemovalDuringOutage => {
                self.kill(server);
                let third = self.cluster.members[(server + 2) % SERVERS].name;
                for arguments in [&["leave", "--yes"][..], &["remove", third, "--yes"]] {
                    let output = self.cluster.members[other].command(arguments).expect("it runs");
                    assert!(
                        String::from_utf8_lossy(&output.stderr).contains("would lose its majority"),
                        "{output:?}"
                    );
                }
                self.wait_for_writers_except(server);
                self.start(server);
            }
        }
    }

    fn wait_for_writers_except(&self, server: usize) {
        for (_, writer) in self.writers.iter().enumerate().filter(|(writer, _)| writer % SERVERS != server) {
            writer.note_failure();
            writer.wait_until_resumed();
        }
    }

    fn return_to_snapshot(&mut self, server: usize) {
        let directory = self.cluster.members[server].directory.clone();
        let snapshot = directory.with_extension("snapshot");
        self.kill(server);
        assert!(
            Command::new("cp").arg("-r").args([&directory, &snapshot]).status().expect("it runs").success()
        );
        self.start(server);
        self.settle(server);
        self.lose(server);
        fs::rename(snapshot, directory).expect("moved");
        self.start(server);
    }

    fn move_servers(&mut self, moved: &[usize]) {
        // Without a majority, the clients of the remaining server can get errors, too.
        let stopped: Vec<usize> = if moved.len() > 1 { (0..SERVERS).collect() } else { moved.to_vec() };
        stopped.iter().for_each(|server| self.servers.set_port(*server, 0));
        for server in moved {
            self.kill(*server);
            self.cluster.members[*server].change_address().expect("a new address");
        }
        for server in moved {
            self.cluster.join(*server, moved[0]).expect("it starts");
        }
        self.cluster.wait_until_ready(SERVERS).expect("all servers are ready");
        stopped.iter().for_each(|server| self.note_port(*server));
    }

    fn repair_with_replaced_program(&mut self) {
        let survivor = self.cluster.leader().expect("a leader");
        self.cluster.members[survivor].replace_program().expect("replaced");
        self.repair(survivor, |trial| {
            let output = trial.cluster.members[survivor].command(&["repair", "--yes"]).expect("it runs");
            assert!(output.status.success(), "{output:?}");
        });
    }
}
