//! One node, with messages that the tests make up.

use std::sync::Arc;

use photondb_storage::MemoryEngine;
use uuid::Uuid;

use super::*;
use crate::{Applier, Replica};

struct Server {
    node: Node,
    applier: Applier,
    log: MemoryEngine,
    ticks: u32,
}

impl Server {
    /// The first server of a cluster.
    fn new() -> Self {
        let (engine, log) = (Arc::new(MemoryEngine::new()), MemoryEngine::new());
        let member = Member { id: Uuid::nil(), name: "a".to_owned(), address: "none:1".to_owned() };
        Replica::found(engine.as_ref(), &log, crate::LogTrees::ALONE, member).expect("founded");
        let node = Node::open(NodeOptions::new(1, 7), engine.as_ref(), &log).expect("a node");
        Self { node, applier: Applier::open(engine).expect("an applier"), log, ticks: 0 }
    }

    /// Carries out everything that the node wants. Returns its messages.
    fn work(&mut self) -> Vec<Message> {
        let mut sent = Vec::new();
        loop {
            let ready = self.node.ready().expect("no failure");
            let is_idle = ready.saves.is_empty() && ready.committed.is_empty();
            sent.extend(ready.messages);
            for save in ready.saves {
                save.write(&self.log).expect("written");
                save.number.into_iter().for_each(|number| self.node.saved(number));
                sent.extend(save.messages);
            }
            for entry in &ready.committed {
                self.node.applied(self.applier.apply(entry).expect("applied"));
            }
            if is_idle {
                let decode =
                    |(_, message)| Message::parse_from_carllerche_bytes(&message).expect("a message");
                return sent.into_iter().map(decode).collect();
            }
        }
    }

    fn tick(&mut self) {
        self.ticks += 1;
        self.node.tick(TICK * self.ticks);
    }

    fn receive(&mut self, kind: MessageType, term: u64, entries: Vec<Entry>) -> Vec<Message> {
        let message = Message {
            msg_type: kind,
            to: 1,
            from: 2,
            term,
            log_term: 9,
            entries: entries.into(),
            ..Message::default()
        };
        self.node.receive(encoded(&message).into());
        self.work()
    }
}

#[test]
fn changes_are_only_proposed_by_the_server_that_has_evaluated_them() {
    let mut server = Server::new();
    server.work();
    let Role::Leader { term } = server.node.role() else { panic!("a single server leads") };
    let end = server.node.status().committed;
    server.receive(MessageType::MsgPropose, 0, vec![Entry { data: vec![1].into(), ..Entry::default() }]);
    assert_eq!(server.node.status().committed, end, "a forwarded change was accepted");
    assert_eq!(server.node.propose(term - 1, [1; 16], Vec::new()), Err(Refusal::NotLeading));
    assert_eq!(server.node.propose(term, [1; 16], Vec::new()), Ok(()));
    server.node.set_full(true);
    assert_eq!(server.node.propose(term, [2; 16], Vec::new()), Err(Refusal::Full));
    server.work();
    assert_eq!(server.node.status().applied, end + 1);
}

#[test]
fn servers_that_repeat_their_request_are_added_once() {
    let mut server = Server::new();
    server.work();
    let new = Member { id: Uuid::from_u128(5), name: "b".to_owned(), address: "none:2".to_owned() };
    server.node.add(&new);
    // Committed, but not applied.
    while server.node.committed_members.by_number.len() == 1 {
        for save in server.node.ready().expect("no failure").saves {
            save.write(&server.log).expect("written");
            save.number.into_iter().for_each(|number| server.node.saved(number));
        }
    }
    let end = server.node.raft.raft.raft_log.last_index();
    server.node.add(&new);
    assert_eq!(server.node.raft.raft.raft_log.last_index(), end);
}

#[test]
fn idle_leaders_send_messages_at_every_fourth_tick() {
    for ticks_before in 0..CONFIRMATION_TICKS {
        let mut server = Server::new();
        server.work();
        server.node.raft.raft.become_follower(5, 0);
        (0..ticks_before).for_each(|_| server.tick());
        server.node.raft.campaign().expect("a candidate");
        server.work();
        server.node.add(&Member { id: Uuid::max(), name: "b".to_owned(), address: "none:2".to_owned() });
        server.work();
        // A single voter would confirm itself.
        server.node.change(ConfChangeType::AddNode, 2, Vec::new());
        server.work();
        // The first tick announces these changes.
        server.tick();
        server.work();
        let sends = |_: &usize| {
            server.tick();
            !server.work().is_empty()
        };
        assert_eq!((2..10).filter(sends).collect::<Vec<_>>(), [4, 8]);
    }
}

#[test]
fn servers_do_not_vote_immediately_after_their_start() {
    let mut server = Server::new();
    // Otherwise, it would lead.
    server.node.raft.raft.become_follower(5, 0);
    assert_eq!(server.receive(MessageType::MsgRequestVote, 6, Vec::new()), []);
    (0..ELECTION_TICKS).for_each(|_| server.tick());
    server.node.raft.raft.become_follower(50, 0);
    let answers = server.receive(MessageType::MsgRequestVote, 60, Vec::new());
    assert!(answers.iter().any(is_vote), "{answers:?}");
}

#[test]
fn servers_vote_while_they_copy_the_data() {
    let mut server = Server::new();
    server.node.raft.raft.become_follower(5, 0);
    server.work();
    let mut request =
        Message { msg_type: MessageType::MsgSnapshot, to: 1, from: 2, term: 5, ..Message::default() };
    let wanted = request.mut_snapshot().mut_metadata();
    (wanted.index, wanted.term) = (900, 5);
    server.node.receive(encoded(&request).into());
    assert!(server.node.ready().expect("no failure").is_behind);
    (0..ELECTION_TICKS).for_each(|_| server.tick());
    server.node.raft.raft.become_follower(50, 0);
    let answers = server.receive(MessageType::MsgRequestVote, 60, Vec::new());
    assert!(answers.iter().any(is_vote), "{answers:?}");
}

#[test]
fn a_needless_request_to_copy_the_data_commits_nothing() {
    let mut server = Server::new();
    server.work();
    let EntryId { index: last, term } = server.node.status().last;
    server.node.raft.raft.become_follower(5, 0);
    let from_leader = |msg_type| Message { msg_type, to: 1, from: 2, term: 5, ..Message::default() };
    let entries = vec![Entry { index: last + 1, term: 5, ..Entry::default() }].into();
    let append = Message { index: last, log_term: term, entries, ..from_leader(MessageType::MsgAppend) };
    let mut request = from_leader(MessageType::MsgSnapshot);
    let wanted = request.mut_snapshot().mut_metadata();
    (wanted.index, wanted.term) = (last + 1, 5);
    wanted.mut_conf_state().voters = vec![1, 2];
    for message in [append, request] {
        server.node.receive(encoded(&message).into());
        let answers: Vec<_> = server.work().iter().map(|answer| (answer.index, answer.reject)).collect();
        assert_eq!((answers, server.node.status().applied), (vec![(last + 1, false)], last));
    }
}

/// Plants a mistake in a server that leads. From then on, it must have nothing to store, send or apply.
fn assert_stops(promise: &str, mistake: impl FnOnce(&mut Server)) {
    let mut server = Server::new();
    server.work();
    mistake(&mut server);

    for _ in 0..2 {
        let error = server.node.ready().expect_err(promise).to_string();
        assert!(error.contains(promise), "{error}");
    }
    let index = server.node.applied.index + 1;
    assert!(server.applier.apply(&Entry { index, ..Entry::default() }.into()).is_err());
}

fn propose(node: &mut Node) {
    node.propose(node.raft.raft.term, [1; 16], Vec::new()).expect("it leads");
}

#[test]
fn mistakes_in_elections_stop_the_node() {
    assert_stops("one vote", |server| server.node.raft.raft.vote = 2);
    assert_stops("does not go back", |server| server.node.raft.raft.term -= 1);
    assert_stops("applies all earlier changes", |server| {
        server.node.applied.term -= 1;
        propose(&mut server.node);
    });
}

#[test]
fn mistakes_in_the_log_stop_the_node() {
    for (index, promise) in [(1, "is not replaced"), (100, "leaves no gap")] {
        assert_stops(promise, |server| {
            propose(&mut server.node);
            server.node.raft.raft.raft_log.unstable.entries[0].index = index;
        });
    }
    assert_stops("until it is applied durably", |server| {
        drop(server.node.raft.mut_store().shorten(u64::MAX, 0))
    });
}

#[test]
fn an_early_promise_stops_the_node() {
    for msg_type in [MessageType::MsgAppendResponse, MessageType::MsgRequestVoteResponse] {
        assert_stops("wait for the disk", |Server { node, .. }| {
            propose(node);
            node.ready().expect("a save begins");
            let raft = &mut node.raft.raft;
            raft.msgs.push(Message { msg_type, term: raft.term, index: 3, to: 2, ..Message::default() });
        });
    }
}

#[test]
fn only_the_next_committed_entry_is_applied() {
    let entry = |index| Entry { index, ..Entry::default() };
    assert_stops("a majority has stored", |server| assert!(server.node.hand_over(vec![entry(100)]).is_err()));
    for index in [1, 100] {
        assert_stops("directly follows", |server| {
            assert!(server.applier.apply(&entry(index).into()).is_err())
        });
    }
}

#[test]
fn a_message_with_a_gap_is_dropped() {
    let mut server = Server::new();
    server.work();
    server.node.raft.raft.become_follower(9, 0);
    let EntryId { index, term: log_term } = server.node.status().last;
    let entries = [1, 3].map(|offset| Entry { index: index + offset, term: 9, ..Entry::default() });
    let append = Message { msg_type: MessageType::MsgAppend, to: 1, from: 2, term: 9, ..Message::default() };

    server
        .node
        .receive(encoded(&Message { index, log_term, entries: entries.to_vec().into(), ..append }).into());
    assert_eq!((server.work(), server.node.status().last.index), (Vec::new(), index));
}

fn is_vote(message: &Message) -> bool {
    message.msg_type == MessageType::MsgRequestVoteResponse && !message.reject
}
