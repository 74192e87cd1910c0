//! The versions with which this server works: its own, and the last release while the cluster has the level of that.

use std::net::SocketAddr;

use photondb_catalog::{LEVEL, OLDEST_LEVEL, stored_level};
use quinn::{Connection, VarInt};

use crate::mesh::Mesh;

/// Why a server is refused. The messages suit the operators of both sides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TooOld {
    /// The cluster has the level of a release before the last one.
    #[error(
        "version 0.2 only works beside 0.1.5 after the upgrade to that is finished. Run 0.1.5 on all servers and `photondb cluster finish-upgrade` first, or stop all servers and start them with version 0.2"
    )]
    Cluster,
    /// The server has a lower level than its cluster.
    #[error("the server runs an older version than its cluster. Start it with the version of the others")]
    Server,
}

/// Checks the level that a peer states for its program. Releases up to 0.1.5 state 0. In a cluster with the level of
/// 0.1.5, the older ones among them end by themselves.
fn check(peer_level: u64, cluster_level: u64) -> Result<(), TooOld> {
    if peer_level >= LEVEL || cluster_level == OLDEST_LEVEL {
        Ok(())
    } else if cluster_level < OLDEST_LEVEL {
        Err(TooOld::Cluster)
    } else {
        Err(TooOld::Server)
    }
}

impl Mesh {
    /// Fails unless this server works with a program that states a level.
    pub(crate) fn check_level(&self, peer_level: u64) -> Result<(), TooOld> {
        check(peer_level, self.cluster_level())
    }

    /// Why a peer that does not greet is refused.
    pub(crate) fn refusal_without_greeting(&self) -> TooOld {
        self.check_level(0).err().unwrap_or(TooOld::Server)
    }

    /// Closes the connection to a peer, and tells the operator what to do.
    pub(crate) fn refuse_peer(&self, connection: &Connection, reason: TooOld) {
        self.report_too_old(connection.remote_address(), reason);
        connection.close(VarInt::from_u32(0), reason.to_string().as_bytes());
    }

    pub(crate) fn report_too_old(&self, peer: SocketAddr, reason: TooOld) {
        if self.strangers.too_old_logged.is_due() {
            tracing::error!(%peer, "another server is refused: {reason}");
        }
    }

    fn cluster_level(&self) -> u64 {
        // Unreadable metadata is reported when it is loaded.
        let stored =
            self.replica().and_then(|replica| stored_level(replica.engine().snapshot().as_ref()).ok());
        stored.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cluster_of_the_last_release_admits_servers_without_a_level() {
        for cluster_level in 0..OLDEST_LEVEL {
            assert_eq!(check(0, cluster_level), Err(TooOld::Cluster));
        }
        assert_eq!(check(0, OLDEST_LEVEL), Ok(()));
        assert_eq!(check(0, LEVEL), Err(TooOld::Server));

        for cluster_level in 0..=LEVEL {
            assert_eq!([check(LEVEL, cluster_level), check(LEVEL + 1, cluster_level)], [Ok(()); 2]);
        }
    }
}
