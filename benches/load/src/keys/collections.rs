//! The cost of a command on one member, in a large and in a small collection.

use photondb_base::Random;

use super::commands::Target;
use super::{OPEN_RESP, print_comparison};
use crate::cost::{Case, Cost};
use crate::error::LoadError;
use crate::process::Processes;
use crate::resp::{Client, Reply};
use crate::run::Plan;
use crate::server::{announced_port, start};

const SMALL_MEMBERS: u64 = 1000;
const LOADED_TOGETHER: u64 = 1000;
/// The command that fills each collection, and how often it takes each number.
const LOADS: [(&str, usize); 3] = [("HSET hash", 2), ("RPUSH list", 1), ("ZADD zset", 2)];
/// `#` stands for the size of the collection, and `?` for a random member. None changes that size.
const COMMANDS: [&str; 6] = [
    "HGET hash# ?",
    "HINCRBY hash# ? 1",
    "LINDEX list# ?",
    "RPOPLPUSH list# list#",
    "ZRANK zset# ?",
    "ZINCRBY zset# 1 ?",
];

/// The large collections have as many members as the plan has documents.
pub(super) fn compare_sizes(plan: &Plan) -> Result<(), LoadError> {
    let (server, _folder) = start(&[OPEN_RESP])?;
    let port = announced_port(&server, "Redis")?;
    let target = Target { ports: vec![port], processes: Processes::new(vec![server.process_id()]) };
    let mut client = Client::connect(port)?;
    for size in [plan.documents, SMALL_MEMBERS] {
        for (command, times) in LOADS {
            for first in (0..size).step_by(LOADED_TOGETHER as usize) {
                let numbers = first..size.min(first + LOADED_TOGETHER);
                let members: String = numbers.map(|number| format!(" {number}").repeat(times)).collect();
                call(&mut client, &format!("{command}{size}{members}"))?;
            }
        }
    }
    for command in COMMANDS {
        let cases: [Case<'_>; 2] = [
            (&format!("{} members", plan.documents), &|| measure(&target, plan, command, plan.documents)),
            (&format!("{SMALL_MEMBERS} members"), &|| measure(&target, plan, command, SMALL_MEMBERS)),
        ];
        print_comparison(command.split(' ').next().unwrap_or_default(), 1.0 / 1.5, &cases)?;
    }
    Ok(())
}

fn measure(target: &Target, plan: &Plan, command: &str, size: u64) -> Result<Cost, LoadError> {
    let command = command.replace('#', &size.to_string());
    target.measure(plan, |client, _, random| {
        call(client, &command.replace('?', &random.below(size).to_string()))
    })
}

fn call(client: &mut Client, command: &str) -> Result<(), LoadError> {
    match client.call(&command.split(' ').collect::<Vec<_>>())? {
        Reply::Integer(_) | Reply::Text(_) => Ok(()),
        other => Err(other.unexpected()),
    }
}
