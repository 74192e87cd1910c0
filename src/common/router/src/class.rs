//! The properties of a request that determine its route.

/// The properties of a request that determine its route. The router asks only for those that it needs, so that a gateway
/// passes most frames on without decoding them.
pub trait Class {
    /// What it may have done if its answer is lost.
    fn effects(&self) -> Effects;

    /// Whether it opens a changefeed, and has no effects.
    fn is_feed(&self) -> bool;

    /// Whether it has no effects, and all replicas that have caught up return the same. Feeds are not included.
    fn is_read_of_tables(&self) -> bool;

    /// Whether it only writes rows of a partitioned table by their keys, which any server can pass on to their groups.
    fn is_write_to_partitions(&self) -> bool {
        false
    }

    /// Whether a replica may answer without catching up.
    fn accepts_old_data(&self) -> bool {
        false
    }

    /// Whether a replica can answer by itself when the majority is lost, because it describes or repairs the cluster.
    fn needs_no_quorum(&self) -> bool {
        false
    }

    /// Whether it waits for a leader even when the majority is lost, instead of failing at once.
    fn waits_for_quorum(&self) -> bool {
        false
    }

    /// Whether it must see earlier writes for which its client does not wait. Only a replica holds a read back for them.
    fn follows_pending_writes(&self) -> bool {
        false
    }
}

/// What is known about a request that was sent and not answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effects {
    /// It can run again.
    None,
    /// It may have changed something.
    Some,
    /// It changes nothing but cannot run again, for example because another server has other files.
    Local,
    /// It has stored nothing, but may have changed a handle at the leader, such as an open transaction.
    OnHandle,
}

/// The class of a request whose needs are known in advance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// It only reads, and sees all writes that were acknowledged before it.
    Read,
    /// It only reads, and may miss the latest writes.
    OutdatedRead,
    /// It opens a changefeed.
    Feed,
    /// It needs the leader, and may be repeated.
    AtLeader,
    /// It may write, so it runs at most once.
    Write,
    /// It uses a handle at the leader, and stores nothing. It runs at most once.
    Pinned,
}

impl Class for Access {
    fn effects(&self) -> Effects {
        match self {
            Self::Read | Self::OutdatedRead | Self::Feed | Self::AtLeader => Effects::None,
            Self::Write => Effects::Some,
            Self::Pinned => Effects::OnHandle,
        }
    }

    fn is_feed(&self) -> bool {
        *self == Self::Feed
    }

    fn is_read_of_tables(&self) -> bool {
        matches!(self, Self::Read | Self::OutdatedRead)
    }

    fn accepts_old_data(&self) -> bool {
        *self == Self::OutdatedRead
    }
}
