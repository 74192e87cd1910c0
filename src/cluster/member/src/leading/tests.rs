//! A term that has ended, while the connections to its database are still open.

use bytes::{Bytes, BytesMut};
use photondb_driver::{Origin, Pipe};
use photondb_replica::{Links, LogStore, LogTrees, Member, ReplicaOptions};
use photondb_server::protocol::{Identity, Ticket};
use photondb_server::{Context, LocalBackend};
use photondb_storage::{Engine, MemoryEngine};
use photondb_wire::gateway::Notice;
use photondb_wire::{Token, Version, take_frame, write_frame};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use uuid::Uuid;

use super::*;
use crate::registration::settings;

const WAIT_COMPLETE: &str = r#"{"t":4,"r":[]}"#;

struct NoPeers;

impl Links for NoPeers {
    fn send(&self, _to: u64, _messages: Vec<Bytes>) {}

    fn role_changed(&self, _role: Role) {}

    fn is_behind(&self) {}

    fn has_failed(&self) {}
}

/// The only member of a cluster, and its term.
async fn lead() -> (Arc<Replica>, Leading) {
    let [engine, log] = [(); 2].map(|()| Arc::new(MemoryEngine::new()) as Arc<dyn Engine>);
    let member = Member { id: Uuid::new_v4(), name: "one".to_owned(), address: "none:1".to_owned() };
    Replica::found(engine.as_ref(), log.as_ref(), LogTrees::ALONE, member).expect("founded");
    let options = ReplicaOptions {
        number: 1,
        engine,
        log: LogStore::new(log),
        links: Arc::new(NoPeers),
        log_bytes_max: usize::MAX,
        priority: Default::default(),
        timeout_factor: 1.0,
    };
    let replica = Arc::new(Replica::start(options).expect("it starts"));
    let term = loop {
        match replica.status().role {
            Role::Leader { term } => break term,
            _ => sleep(CHECK_PERIOD).await,
        }
    };
    let options = DatabaseOptions::in_memory();
    let (process, own) = (ProcessState::new(&options), settings(&replica, &options, 0).expect("settings"));
    let engine = ReplicatedEngine::new(Arc::clone(&replica), term);
    let (database, _) =
        open_term(&replica, engine, &options, Arc::clone(&process), own, |tables| tables).expect("open");
    let context = Context::new(process, Arc::new(LocalBackend(database.components())), 0);
    let drivers = DriverHost::new(context, database.components());
    (replica, Leading::new(term, database, drivers))
}

struct Gateway {
    pipe: Pipe,
    received: BytesMut,
    count: u64,
}

impl Gateway {
    fn connect(leading: &Leading) -> Self {
        let identity = Identity::current(&leading.database.catalog.state(), "admin").expect("a user");
        let ticket = Ticket { identity, version: Version::V1_0 }.encode().into();
        let pipe = leading.drivers.connect(([127, 0, 0, 1], 1).into(), ticket, Origin::Driver);
        Self { pipe, received: BytesMut::new(), count: 0 }
    }

    async fn send(&mut self, request: &str) {
        let mut frame = Vec::new();
        self.count += 1;
        write_frame(Token(self.count), request.as_bytes(), &mut frame);
        self.pipe.write_all(&frame).await.expect("sent");
    }

    async fn ask(&mut self, request: &str) -> String {
        self.send(request).await;
        loop {
            match take_frame(&mut self.received, usize::MAX).expect("a frame") {
                Some(frame) if Notice::of(&frame).is_some() => {}
                Some(frame) => return String::from_utf8_lossy(&frame.body).into_owned(),
                None => assert_ne!(self.pipe.read_buf(&mut self.received).await.expect("read"), 0),
            }
        }
    }

    /// Sends a term with `noreply`, and returns the answer to a wait for it.
    async fn wait_for(&mut self, term: &str) -> String {
        self.send(&format!(r#"[1,{term},{{"noreply":true}}]"#)).await;
        self.ask("[4]").await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wait_reports_the_writes_that_a_former_leader_has_lost() {
    let (replica, leading) = lead().await;
    let mut gateway = Gateway::connect(&leading);
    assert!(gateway.ask(r#"[1,[60,["t"]]]"#).await.contains(r#""tables_created":1"#));
    let staged = r#"[56,[[15,["t"]],{"a":1}]]"#;
    let on_a_worker = r#"[68,[[173,[3]],[69,[[2,[1]],[56,[[15,["t"]],{"a":[10,[1]]}]]]]]]"#;
    let own_errors = [r#"[12,["No."]]"#, r#"[56,[[15,["missing"]],{}]]"#, r#"[56,[[15,["t"]],1]]"#];
    for term in [staged, on_a_worker].into_iter().chain(own_errors) {
        assert_eq!(gateway.wait_for(term).await, WAIT_COMPLETE, "{term}");
    }
    assert_eq!(gateway.ask(r#"[1,[43,[[15,["t"]]]]]"#).await, r#"{"t":1,"r":[4]}"#);

    replica.shut_down();
    for term in [staged, on_a_worker] {
        let answer = gateway.wait_for(term).await;
        assert!(answer.contains("4200000") && answer.contains("`noreply`"), "{term}: {answer}");
        assert_eq!(gateway.ask("[4]").await, WAIT_COMPLETE, "a loss is reported once");
    }
}
