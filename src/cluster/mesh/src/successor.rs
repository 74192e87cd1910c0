//! The connection of a removed server to the cluster that continues without it.

use std::thread::sleep;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::runtime::Runtime;
use tokio::time::timeout;
use uuid::Uuid;

use crate::endpoints::Dialer;
use crate::error::ClusterError;
use crate::files::MemberFiles;
use crate::mesh::kind;
use crate::tool::{MemberStatus, RETRY_PAUSE, member_report, runtime};
use crate::{frames, shards};

/// How long the leader is looked for.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(5);
/// How long it may take to answer a message.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

/// The leader of the cluster that has removed a server. Must not be used within a runtime.
pub struct Successor {
    leader: MemberStatus,
    dialer: Dialer,
    runtime: Runtime,
}

impl Successor {
    /// Asks the former peers of a server, and the servers in `join`.
    pub fn find(files: &MemberFiles, join: &[String]) -> Result<Self, ClusterError> {
        let leader_at = |address: &String| {
            let members = member_report(files, address).ok()?.members;
            // Other removed servers may still have elected a leader.
            let is_former = members.iter().any(|member| member.number == files.number);
            members.into_iter().find(|member| member.is_leader && !is_former)
        };
        let end = Instant::now() + SEARCH_TIMEOUT;
        loop {
            if let Some(leader) = join.iter().chain(&files.others).find_map(leader_at) {
                let runtime = runtime()?;
                let dialer = runtime.block_on(async { Dialer::new(&files.credentials) })?;
                return Ok(Self { leader, dialer, runtime });
            }
            if Instant::now() >= end {
                return Err(ClusterError::NoLeader);
            }
            sleep(RETRY_PAUSE);
        }
    }

    /// Sends a message about shards, and waits for the answer.
    pub fn call(&self, message: Vec<u8>) -> Option<Bytes> {
        let MemberStatus { number, member, .. } = &self.leader;
        let head = [&shards::address(*number, member.id)[..], Uuid::nil().as_bytes()].concat();
        let exchange = async {
            let ((mut output, mut input), _) =
                self.dialer.stream(&member.address, kind::SHARDS).await.ok()?;
            frames::write_all(&mut output, vec![head.into(), message.into()]).await.ok()?;
            output.finish().ok()?;
            frames::read(&mut input).await.filter(|answer| !answer.is_empty())
        };
        self.runtime.block_on(async { timeout(ANSWER_TIMEOUT, exchange).await.ok().flatten() })
    }
}
