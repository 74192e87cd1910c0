//! The flags for clusters that span regions.

use clap::Args;
use clap::builder::{FalseyValueParser, NonEmptyStringValueParser};

/// How a server of a cluster takes part in elections.
#[derive(Args, Clone, Debug)]
pub struct RegionArguments {
    /// Prefer a server with this --server-tag as the leader. Set this for all servers of a cluster
    #[arg(long, value_name = "TAG", env = "PHOTONDB_LEADER_TAG", value_parser = NonEmptyStringValueParser::new())]
    pub leader_tag: Option<String>,

    /// Receive all data and answer reads, but do not vote, lead or count towards the quorum. A start without it
    /// restores the vote. The groups of partitioned tables choose their own voters, and may include this server
    #[arg(long, env = "PHOTONDB_NONVOTING", value_parser = FalseyValueParser::new())]
    pub nonvoting: bool,

    /// Multiply the time that passes before another leader is elected by this number, from 1 to 10
    #[arg(long, value_name = "FACTOR", default_value_t = 1.0, env = "PHOTONDB_CLUSTER_TIMEOUT_FACTOR", value_parser = parse_factor)]
    pub cluster_timeout_factor: f64,
}

fn parse_factor(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|factor| (1.0..=10.0).contains(factor)).ok_or("expected a number from 1 to 10")
}
