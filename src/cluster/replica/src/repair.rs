//! Continuing with a single server after the majority of a cluster is lost.

use std::sync::Arc;

use photondb_storage::Engine;
use uuid::Uuid;

use crate::apply::{self, Applier};
use crate::error::ReplicaError;
use crate::log::{EntryId, RaftLog};
use crate::log_store::LogTrees;
use crate::member::{Member, Members};

/// The name of a repaired server that had been removed from its cluster.
const NAME: &str = "repaired";

/// How a server becomes the only member of its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Repair {
    /// The number that the server has had.
    pub old_number: u64,
    /// Its new number. It must be far above all earlier ones: the lost servers may return and elect a leader, and their
    /// messages are only ignored because they are addressed to other numbers.
    pub new_number: u64,
    /// Its address from now on.
    pub address: String,
}

impl Repair {
    /// Applies the whole log, and removes all other members. No replica may use the engines meanwhile. It can be
    /// interrupted and repeated.
    pub fn run(
        &self,
        engine: &Arc<dyn Engine>,
        log: &dyn Engine,
        trees: LogTrees,
    ) -> Result<(), ReplicaError> {
        let (applied, members) =
            apply::read(engine.as_ref())?.ok_or(ReplicaError::Damaged("the list of members is missing"))?;
        if members.by_number.contains_key(&self.new_number) {
            return begin_log(engine.as_ref(), log, trees);
        }
        let own = members.by_number.get(&self.old_number).map(|(own, _)| own.clone());
        // A server that has applied its own removal no longer knows its id and name.
        let new = || Member { id: Uuid::new_v4(), name: NAME.to_owned(), address: String::new() };
        let own = own.unwrap_or_else(new);
        let mut last = applied;
        if let Some(stored) = RaftLog::load(log, trees, applied, members.conf_state())? {
            let mut applier = Applier::open(Arc::clone(engine))?;
            // The leader may have acknowledged entries that this server does not know to be committed.
            for entry in stored.batches_after(applied.index) {
                applier.apply_after_gap(&entry.clone().into())?;
            }
            last = stored.last();
        }
        let own = Member { address: self.address.clone(), ..own };
        let members = Members {
            by_number: [(self.new_number, (own, true))].into(),
            last_number: self.new_number,
            ..Members::default()
        };
        apply::begin(engine.as_ref(), EntryId { index: last.index + 1, term: last.term + 1 }, &members)?;
        begin_log(engine.as_ref(), log, trees)
    }
}

/// Begins the log of repaired data, unless it has one. The entries of another log are given up.
pub fn begin_log(data: &dyn Engine, log: &dyn Engine, trees: LogTrees) -> Result<(), ReplicaError> {
    let (applied, members) =
        apply::read(data)?.ok_or(ReplicaError::Damaged("the list of members is missing"))?;
    if RaftLog::load(log, trees, applied, members.conf_state())?.is_some() {
        return Ok(());
    }
    RaftLog::create(log, trees, applied)
}

#[cfg(test)]
mod tests {
    use photondb_storage::{Batch, MemoryEngine, TreeId};
    use raft::eraftpb::{Entry, Message, MessageType};

    use super::*;
    use crate::format::encoded;
    use crate::{Node, NodeOptions};

    const TREE: TreeId = TreeId(20);

    /// The second of three servers, whose log has two writes that it does not know to be committed.
    fn survivor() -> (Arc<dyn Engine>, MemoryEngine) {
        let (engine, log) = (Arc::new(MemoryEngine::new()), MemoryEngine::new());
        let member = |number: u64| {
            let id = Uuid::from_u128(number.into());
            (number, (Member { id, name: format!("s{number}"), address: format!("s{number}:1") }, true))
        };
        let members =
            Members { by_number: (1..=3).map(member).collect(), last_number: 3, ..Members::default() };
        let applied = EntryId { index: 4, term: 2 };
        apply::begin(engine.as_ref(), applied, &members).expect("written");
        RaftLog::create(&log, LogTrees::ALONE, applied).expect("written");
        let write = |(index, key): (u64, &str)| {
            let mut batch = Batch::new();
            batch.put(TREE, key, "value");
            Entry { index, term: 2, data: batch.seal().expect("sealed"), ..Entry::default() }
        };
        let mut stored = RaftLog::load(&log, LogTrees::ALONE, applied, members.conf_state())
            .expect("readable")
            .expect("a log");
        for batch in stored.append([(5, "a"), (6, "b")].map(write).into(), None) {
            log.append(batch).expect("written");
        }
        (engine, log)
    }

    fn repair() -> Repair {
        Repair { old_number: 2, new_number: 1000, address: "elsewhere:2".to_owned() }
    }

    #[test]
    fn all_stored_writes_are_kept() {
        let (engine, log) = survivor();
        for _ in 0..2 {
            repair().run(&engine, &log, LogTrees::ALONE).expect("repaired");
            assert!(
                [b"a", b"b"].iter().all(|key| engine.snapshot().get(TREE, *key).expect("readable").is_some())
            );
            let (applied, members) = apply::read(engine.as_ref()).expect("readable").expect("a member");
            let own =
                Member { id: Uuid::from_u128(2), name: "s2".to_owned(), address: "elsewhere:2".to_owned() };
            assert_eq!((applied.index, members.by_number), (7, [(1000, (own, true))].into()));
        }
    }

    #[test]
    fn a_removed_server_gets_a_new_name() {
        let (engine, log) = survivor();
        Repair { old_number: 4, ..repair() }.run(&engine, &log, LogTrees::ALONE).expect("repaired");
        let (_, members) = apply::read(engine.as_ref()).expect("readable").expect("a member");
        assert_eq!((members.by_number.len(), members.named(NAME)), (1, Some(1000)));
    }

    #[test]
    fn a_leader_of_the_lost_servers_is_ignored() {
        let (engine, log) = survivor();
        repair().run(&engine, &log, LogTrees::ALONE).expect("repaired");
        let mut node = Node::open(NodeOptions::new(1000, 7), engine.as_ref(), &log).expect("a node");
        let term = node.elected_term().expect("a single server elects itself");
        let message = Message {
            msg_type: MessageType::MsgAppend,
            from: 1,
            to: 2,
            term: term + 50,
            ..Message::default()
        };
        node.receive(encoded(&message).into());
        assert_eq!(node.elected_term(), Some(term));
    }
}
