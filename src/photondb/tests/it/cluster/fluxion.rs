//! The clients of FluxionDB at three members and a proxy.

use std::fs::File;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::{Error, HandshakeError, Message, WebSocket, client};

use super::port::free_port;
use super::{PATIENCE, PROGRAM, Server, leader, wait, wait_until_ready};

const MASTER: &str = "the-master-key";
const SECRET: &str = "a secret for the servers of this test only";

struct Client(WebSocket<TcpStream>);

impl Client {
    /// The error is the status of the refusal, or 0 if the port is closed.
    fn open(port: u16, key: &str) -> Result<Self, u16> {
        let stream = TcpStream::connect(("127.0.0.1", port)).map_err(|_| 0_u16)?;
        stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
        match client(format!("ws://127.0.0.1:{port}/?api-key={key}&name={port}"), stream) {
            Ok((socket, _)) => {
                let mut client = Self(socket);
                assert_eq!(client.receive().expect("a greeting")["type"], "ready");
                Ok(client)
            }
            Err(HandshakeError::Failure(Error::Http(response))) => Err(response.status().as_u16()),
            Err(error) => panic!("{error}"),
        }
    }

    /// The error is the code with which the server has closed the connection.
    fn receive(&mut self) -> Result<Value, u16> {
        loop {
            match self.0.read().expect("a frame") {
                Message::Text(text) => return Ok(serde_json::from_str(&text).expect("JSON")),
                Message::Close(frame) => return Err(frame.expect("a code").code.into()),
                _ => {}
            }
        }
    }

    /// Repeats a message, which an election may interrupt, until it succeeds or is denied.
    fn ask(&mut self, kind: &str, data: &Value) -> Value {
        let message = json!({"id": "1", "type": kind, "data": data.to_string()}).to_string();
        wait(&message, || {
            self.0.send(Message::text(&message)).expect("sent");
            let reply = self.receive().expect("a reply");
            let error = reply["error"].as_str();
            error.iter().for_each(|error| println!("{kind}: {error}"));
            error.is_none_or(|error| error == "permission denied").then_some(reply)
        })
    }

    fn insert(&mut self, ts: usize) -> bool {
        self.ask("ins", &json!([{"col": "c", "doc": "d", "ts": ts, "data": "x"}]))["error"].is_null()
    }

    fn latest(&mut self) -> Value {
        self.ask("qry", &json!({"col": "c", "ts": 1000}))["records"]["d"]["ts"].take()
    }
}

/// Three members and a proxy, with their ports for FluxionDB.
fn start(folder: &Path) -> (Vec<Server>, Vec<u16>) {
    let mut servers: Vec<Server> =
        ["ann", "bob", "eve", "proxy"].map(|name| Server::new(folder, name)).into();
    let ports: Vec<u16> = servers.iter().map(|_| free_port().expect("a free port")).collect();
    let first = servers[0].address();
    for (number, port) in ports.iter().map(u16::to_string).enumerate() {
        let mut arguments =
            vec!["--fluxion-port", &port, "--fluxion-secret-key", MASTER, "--cluster-secret", SECRET];
        arguments.extend((number > 0).then_some(["--join", &first]).into_iter().flatten());
        if number < 3 {
            servers[number].start(&arguments);
            wait_until_ready(&servers[0], number + 1);
        } else {
            let log = File::create(servers[number].directory.with_extension("log")).expect("a log");
            let mut proxy = Command::new(PROGRAM);
            proxy.args(["proxy", "--http-port", "0", "--driver-port", "0"]).args(arguments);
            proxy.stdout(log.try_clone().expect("a log")).stderr(log);
            servers[number].process = Some(proxy.spawn().expect("it starts"));
        }
    }
    (servers, ports)
}

fn connect_all(ports: &[u16], key: &str) -> Vec<Client> {
    ports.iter().map(|port| wait("a login", || Client::open(*port, key).ok())).collect()
}

#[test]
#[ignore = "long run; needs a cluster"]
fn keys_and_records_work_at_every_server_and_survive_the_leader() {
    let folder = tempfile::tempdir().expect("a folder");
    let (mut servers, mut ports) = start(folder.path());
    let mut masters = connect_all(&ports, MASTER);
    for (number, master) in masters.iter_mut().enumerate() {
        assert!(master.insert(number));
        assert_eq!(master.latest(), number);
        assert_eq!(Client::open(ports[number], "wrong").err(), Some(401));
    }
    // Members do not know the clients of proxies.
    for (number, count) in [(1, 3), (3, 4)] {
        let listed = wait("the connections of all servers", || {
            let reply = masters[number].ask("conn", &json!({}));
            reply["connections"].as_array().filter(|listed| listed.len() == count).cloned()
        });
        let own: Vec<&Value> =
            listed.iter().filter(|row| row["self"] == true).map(|row| &row["name"]).collect();
        assert_eq!(own, [&json!(ports[number].to_string())]);
    }

    let add = |scope: &str| json!({"action": "add", "key": "device", "scope": scope});
    masters[3].ask("keys", &add("readonly"));
    let mut devices = connect_all(&ports, "device");
    for (changer, scope, may_write) in
        [(1, "read_write", true), (3, "readonly", false), (2, "read_write", true)]
    {
        masters[changer].ask("keys", &add(scope));
        for device in &mut devices {
            assert_eq!((device.insert(10), device.latest()), (may_write, json!(10)), "{scope}");
        }
    }

    let leader = leader(&servers[..3]);
    drop((servers.remove(leader), ports.remove(leader), masters.remove(leader), devices.remove(leader)));
    for (number, device) in devices.iter_mut().enumerate() {
        assert!(device.insert(20 + number));
        assert_eq!(masters[0].latest(), 20 + number);
    }
    assert_eq!(masters[2].ask("keys", &json!({"action": "list"}))["keys"][1]["key"], "device");
    masters[2].ask("keys", &json!({"action": "remove", "key": "device"}));
    for (device, port) in devices.iter_mut().zip(ports) {
        assert_eq!(device.receive(), Err(1008));
        assert_eq!(Client::open(port, "device").err(), Some(401));
    }
}
