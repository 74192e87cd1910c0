//! What the suite of a driver runs against.

use std::path::Path;

use crate::{Failure, PartitionedCluster, Server};

/// Where the tables of a suite are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    /// On a single server.
    Single,
    /// In the groups of a [`PartitionedCluster`], without its anchor.
    Partitioned,
}

/// The servers of a [`Topology`], which are killed when it is dropped.
#[derive(Debug)]
pub enum Deployment {
    /// A single server.
    Single(Server),
    /// A cluster that partitions each new table.
    Partitioned(PartitionedCluster),
}

impl Topology {
    /// Starts the servers, with their data in a folder.
    pub fn start(self, folder: &Path) -> Result<Deployment, Failure> {
        Ok(match self {
            Self::Single => Deployment::Single(Server::start(&folder.join("data"))?),
            Self::Partitioned => {
                let cluster = PartitionedCluster::start(folder, "key", &[])?;
                cluster.drop_anchor()?;
                Deployment::Partitioned(cluster)
            }
        })
    }
}

impl Deployment {
    /// The driver port.
    pub fn port(&self) -> u16 {
        match self {
            Self::Single(server) => server.port(),
            Self::Partitioned(cluster) => cluster.port(),
        }
    }

    /// The output of all servers so far.
    pub fn output(&self) -> String {
        match self {
            Self::Single(server) => server.output(),
            Self::Partitioned(cluster) => cluster.output(),
        }
    }
}
