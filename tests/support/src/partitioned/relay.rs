//! A relay in front of a driver port, which [rewrites](super::rewrite) the queries.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use super::Placement;
use super::rewrite::with_partitions;

/// The first bytes of the handshake with users.
const V1_0: u32 = 0x34c2_bdc3;
const TOKEN_BYTES: usize = 8;

/// Accepts connections until it is dropped.
#[derive(Debug)]
pub(super) struct Relay {
    port: u16,
    is_stopped: Arc<AtomicBool>,
}

impl Relay {
    pub(super) fn start(server_port: u16, placement: Placement) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let relay = Self { port: listener.local_addr()?.port(), is_stopped: Arc::default() };
        let is_stopped = Arc::clone(&relay.is_stopped);
        thread::spawn(move || {
            for client in listener.incoming().take_while(|_| !is_stopped.load(Ordering::SeqCst)).flatten() {
                thread::spawn(move || serve(&client, server_port, placement));
            }
        });
        Ok(relay)
    }

    pub(super) fn port(&self) -> u16 {
        self.port
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.is_stopped.store(true, Ordering::SeqCst);
        // Wakes the thread that accepts connections.
        TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).ok();
    }
}

/// When either connection ends, for any reason, the other one is closed.
fn serve(client: &TcpStream, server_port: u16, placement: Placement) -> io::Result<()> {
    let server = TcpStream::connect((Ipv4Addr::LOCALHOST, server_port))?;
    server.set_nodelay(true)?;
    client.set_nodelay(true)?;
    thread::scope(|scope| {
        scope.spawn(|| {
            io::copy(&mut &server, &mut &*client).ok();
            client.shutdown(Shutdown::Both)
        });
        forward(&mut BufReader::new(client), &server, placement).ok();
        server.shutdown(Shutdown::Write)
    })
}

fn forward(client: &mut impl BufRead, mut server: &TcpStream, placement: Placement) -> io::Result<()> {
    forward_handshake(client, server)?;
    loop {
        let token: [u8; TOKEN_BYTES] = read_array(client)?;
        let query = read_sized(client)?;
        let rewritten = str::from_utf8(&query).ok().and_then(|query| with_partitions(query, placement));
        let query = rewritten.map_or(query, String::into_bytes);
        server.write_all(&[&token[..], &sized(&query)].concat())?;
    }
}

fn forward_handshake(client: &mut impl BufRead, mut server: &TcpStream) -> io::Result<()> {
    let version = read_array(client)?;
    server.write_all(&version)?;
    if u32::from_le_bytes(version) != V1_0 {
        let key = read_sized(client)?;
        let protocol: [u8; 4] = read_array(client)?;
        return server.write_all(&[&sized(&key), &protocol[..]].concat());
    }
    // The client's two messages of SCRAM.
    for _ in 0..2 {
        let mut message = Vec::new();
        client.read_until(0, &mut message)?;
        server.write_all(&message)?;
    }
    Ok(())
}

fn read_array<const N: usize>(client: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    client.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn read_sized(client: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; u32::from_le_bytes(read_array(client)?) as usize];
    client.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_le_bytes(), bytes].concat()
}
