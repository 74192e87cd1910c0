//! The part of Kubernetes' API that servers use: their StatefulSet, the addresses of its pods, and its record.

use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use serde_json::{Value, json};

#[derive(Default)]
pub struct Objects {
    /// The IP addresses of the pods that the StatefulSet should have.
    pub pods: Vec<String>,
    pub record: BTreeMap<String, Option<String>>,
}

/// Returns the URL of the API.
pub fn serve(objects: Arc<Mutex<Objects>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            // A pod may have been stopped meanwhile.
            drop(answer(&socket, &objects));
        }
    });
    url
}

fn answer(mut socket: &TcpStream, objects: &Mutex<Objects>) -> io::Result<()> {
    let mut reader = BufReader::new(socket);
    let head: Vec<String> =
        (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body)?;

    let request = head.first().map_or("", String::as_str);
    let object = objects.lock().expect("no panic").handle(request, &body)?.to_string();
    write!(socket, "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{object}", object.len())
}

impl Objects {
    fn handle(&mut self, request: &str, body: &[u8]) -> serde_json::Result<Value> {
        if request.starts_with("PATCH ") {
            let patch: BTreeMap<String, BTreeMap<String, Option<String>>> = serde_json::from_slice(body)?;
            self.record.extend(patch["data"].clone());
            self.record.retain(|_, value| value.is_some());
        }

        Ok(if request.contains("/configmaps/photondb-cluster") {
            json!({"metadata": {}, "data": self.record})
        } else if request.contains("/statefulsets/photondb") {
            json!({"metadata": {"uid": "1"}, "spec": {"replicas": self.pods.len(), "selector": {}, "template": {}}})
        } else {
            json!({"metadata": {}, "items": [{"addressType": "IPv4", "endpoints": [{"addresses": self.pods}]}]})
        })
    }
}
