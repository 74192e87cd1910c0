//! Measures the processor time of a cluster without clients.

use std::thread;
use std::time::{Duration, Instant};

use photondb_client::{Connection, Options};
use photondb_test_support::{Cluster, Member, Server};

use crate::error::LoadError;
use crate::process::Processes;

/// Long enough for the checkpoints after the last write.
const SETTLING_TIME: Duration = Duration::from_secs(15);
/// Linux reports processor time in steps of 10 ms, so a short run would be imprecise.
const DURATION: Duration = Duration::from_secs(60);

/// Creates tables with three replicas and one document, and prints the share of a core that each server uses afterwards.
pub fn measure(tables: u32, json: bool) -> Result<(), LoadError> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), None, &[], |_| {})?;
    let port = cluster.members[0].server.as_ref().map_or(0, Server::port);
    let mut connection = Connection::open(&Options::new("127.0.0.1", port))?;
    for number in 0..tables {
        connection.run(format!(r#"[1,[60,["t{number}"],{{"replicas":3}}],{{}}]"#).as_bytes())?;
        connection.run(format!(r#"[1,[56,[[15,["t{number}"]],{{"id":1}}]],{{}}]"#).as_bytes())?;
    }
    drop(connection);
    let leader = cluster.leader()?;
    thread::sleep(SETTLING_TIME);

    let (begun, before) = (Instant::now(), cluster.members.each_ref().map(cpu_time));
    thread::sleep(DURATION);
    for (number, (member, before)) in cluster.members.iter().zip(before).enumerate() {
        let used = cpu_time(member).zip(before).map(|(after, before)| after - before);
        let used = used.ok_or_else(|| std::io::Error::other("the processor time of a server is unknown"))?;
        let percent = 100.0 * used.div_duration_f64(begun.elapsed());
        let role = if number == leader { "leader" } else { "follower" };
        match json {
            true => println!(r#"{{"role":"{role}","cpu_percent":{percent:.2}}}"#),
            false => println!("{role:<10}{percent:.2} % of a core"),
        }
    }
    Ok(())
}

fn cpu_time(member: &Member) -> Option<Duration> {
    Processes::new(vec![member.server.as_ref()?.process_id()])?.cpu_time()
}
