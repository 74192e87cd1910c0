//! The network between the servers of a cluster: a UDP relay in front of each server, which can delay, lose and
//! stop the packets of another one. It needs no special rights.
//!
//! A server with the cluster port P listens on 127.0.0.1:P. The others know it as 127.0.0.2:P, which is the
//! address of its relay.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::{Duration, Instant};

use crate::{SupportError, while_doing};

/// Where the relays listen.
const RELAYS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
/// Where the servers listen.
const SERVERS: Ipv4Addr = Ipv4Addr::LOCALHOST;
/// The longest possible packet.
const PACKET_BYTES_MAX: usize = 65_536;
/// Interval at which the threads check whether they are still needed.
const POLL: Duration = Duration::from_millis(500);
/// How long the answers to a socket that sends nothing are still relayed.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// What happens to the packets from one server to another.
#[derive(Debug, Clone, Copy, Default)]
pub struct Link {
    /// Each packet takes at least this time, and at most twice as long. So packets overtake each other.
    pub delay: Duration,
    /// How many of 1,000 packets are lost.
    pub lost: u64,
    /// Whether all packets are lost.
    pub is_cut: bool,
}

/// The network between the servers of a cluster. The relays end when it is dropped.
#[derive(Debug)]
pub struct Network {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    /// Notified when a packet has to wait.
    delayed: Condvar,
    is_over: AtomicBool,
}

#[derive(Debug)]
struct State {
    seed: u64,
    has_jitter: bool,
    /// The process of each server.
    processes: Vec<Option<u32>>,
    /// By sender and receiver.
    links: HashMap<(usize, usize), Link>,
    /// By the time at which they are sent, and a number.
    waiting: BTreeMap<(Instant, u64), Packet>,
    packets: u64,
    /// The size of all packets so far.
    bytes: usize,
}

#[derive(Debug)]
struct Packet {
    socket: Arc<UdpSocket>,
    to: SocketAddr,
    bytes: Vec<u8>,
}

/// The packets between a socket of one server, or of another program, and the port of a server.
#[derive(Debug)]
struct Flow {
    /// The server that the socket belongs to.
    from: Option<usize>,
    /// The relay's own socket for this flow.
    socket: Arc<UdpSocket>,
    has_ended: AtomicBool,
}

impl Network {
    /// Creates a network. The seed determines which packets are lost, and the delays.
    pub fn new(seed: u64) -> Self {
        let (processes, links, waiting) = (Vec::new(), HashMap::new(), BTreeMap::new());
        let state =
            Mutex::new(State { seed, has_jitter: true, processes, links, waiting, packets: 0, bytes: 0 });
        let shared = Arc::new(Shared { state, delayed: Condvar::new(), is_over: AtomicBool::new(false) });
        let sending = Arc::clone(&shared);
        thread::spawn(move || sending.send_delayed());
        Self { shared }
    }

    /// A network whose packets take exactly the delay of their link, and keep their order.
    pub fn without_jitter() -> Self {
        let network = Self::new(0);
        network.shared.lock().has_jitter = false;
        network
    }

    /// Adds a server with its cluster port. Returns its number.
    pub fn add(&self, port: u16) -> Result<usize, SupportError> {
        let relay = bind((RELAYS, port).into()).map_err(while_doing("open a relay"))?;
        let mut state = self.shared.lock();
        state.processes.push(None);
        let (number, shared) = (state.processes.len() - 1, Arc::clone(&self.shared));
        thread::spawn(move || shared.relay(number, &relay, (SERVERS, port).into()));
        Ok(number)
    }

    /// The host name under which the servers know each other.
    pub fn host(&self) -> String {
        RELAYS.to_string()
    }

    /// Notes the process of a server that was started.
    pub fn started(&self, server: usize, process: u32) {
        self.shared.lock().processes[server] = Some(process);
    }

    /// Changes what happens to the packets from one server to another.
    pub fn set(&self, from: usize, to: usize, link: Link) {
        self.shared.lock().links.insert((from, to), link);
    }

    /// The number of bytes that have entered the network so far, without the headers of UDP.
    pub fn sent_bytes(&self) -> usize {
        self.shared.lock().bytes
    }

    /// Makes all links perfect.
    pub fn heal(&self) {
        self.shared.lock().links.clear();
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.shared.is_over.store(true, Ordering::Relaxed);
        self.shared.delayed.notify_all();
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread has panicked")
    }

    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }

    /// Relays packets to a server until the network is dropped.
    fn relay(self: Arc<Self>, number: usize, relay: &Arc<UdpSocket>, server: SocketAddr) {
        let mut flows: HashMap<SocketAddr, Arc<Flow>> = HashMap::new();
        let mut buffer = vec![0; PACKET_BYTES_MAX];
        while !self.is_over() {
            // Errors are timeouts, or report that an earlier packet has not arrived.
            let Ok((length, client)) = relay.recv_from(&mut buffer) else { continue };
            let known = flows.get(&client).filter(|flow| !flow.has_ended.load(Ordering::Relaxed));
            let flow = match known {
                Some(flow) => Arc::clone(flow),
                None => {
                    let Ok(flow) = self.open(client) else { continue };
                    let (shared, answers) = (Arc::clone(&self), Arc::clone(&flow));
                    let relay = Arc::clone(relay);
                    thread::spawn(move || shared.relay_answers(number, &answers, &relay, client));
                    flows.insert(client, Arc::clone(&flow));
                    flow
                }
            };
            let socket = Arc::clone(&flow.socket);
            self.send(
                flow.from,
                Some(number),
                Packet { socket, to: server, bytes: buffer[..length].to_vec() },
            );
        }
    }

    fn open(&self, client: SocketAddr) -> io::Result<Arc<Flow>> {
        let processes = self.lock().processes.clone();
        let from = owner(client.port(), &processes);
        let socket = bind((SERVERS, 0).into())?;
        Ok(Arc::new(Flow { from, socket, has_ended: AtomicBool::new(false) }))
    }

    /// Relays the answers of a server to the socket that has sent something to it.
    fn relay_answers(&self, server: usize, flow: &Flow, relay: &Arc<UdpSocket>, client: SocketAddr) {
        let mut buffer = vec![0; PACKET_BYTES_MAX];
        let mut heard = Instant::now();
        while !self.is_over() && heard.elapsed() < SILENCE_MAX {
            let Ok((length, _)) = flow.socket.recv_from(&mut buffer) else { continue };
            heard = Instant::now();
            let packet = Packet { socket: Arc::clone(relay), to: client, bytes: buffer[..length].to_vec() };
            self.send(Some(server), flow.from, packet);
        }
        flow.has_ended.store(true, Ordering::Relaxed);
    }

    /// Sends a packet, now or later, unless it is lost.
    fn send(&self, from: Option<usize>, to: Option<usize>, packet: Packet) {
        let mut state = self.lock();
        state.bytes += packet.bytes.len();
        let link = from.zip(to).and_then(|way| state.links.get(&way)).copied().unwrap_or_default();
        if link.is_cut || (link.lost > 0 && state.random(1000) < link.lost) {
            return;
        }
        if link.delay.is_zero() {
            drop(state);
            return packet.send();
        }
        let more = Duration::from_micros(if state.has_jitter {
            state.random(link.delay.as_micros() as u64)
        } else {
            0
        });
        state.packets += 1;
        let key = (Instant::now() + link.delay + more, state.packets);
        state.waiting.insert(key, packet);
        self.delayed.notify_one();
    }

    fn send_delayed(&self) {
        let mut state = self.lock();
        while !self.is_over() {
            let now = Instant::now();
            let pause = match state.waiting.first_key_value() {
                Some(((due, _), _)) if *due <= now => {
                    if let Some((_, packet)) = state.waiting.pop_first() {
                        packet.send();
                    }
                    continue;
                }
                Some(((due, _), _)) => *due - now,
                None => POLL,
            };
            state = self.delayed.wait_timeout(state, pause).expect("no thread has panicked").0;
        }
    }
}

impl State {
    /// A random number (SplitMix64).
    fn random(&mut self, below: u64) -> u64 {
        self.seed = self.seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.seed ^ (self.seed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % below.max(1)
    }
}

impl Packet {
    fn send(&self) {
        // Packets to a server that does not run are lost.
        self.socket.send_to(&self.bytes, self.to).ok();
    }
}

fn bind(address: SocketAddr) -> io::Result<Arc<UdpSocket>> {
    let socket = UdpSocket::bind(address)?;
    socket.set_read_timeout(Some(POLL))?;
    Ok(Arc::new(socket))
}

/// The process that has opened a UDP port, as its position among all servers. Other programs, such as the
/// command line, are not servers.
fn owner(port: u16, processes: &[Option<u32>]) -> Option<usize> {
    let sockets = fs::read_to_string("/proc/net/udp").ok()?;
    let suffix = format!(":{port:04X}");
    let fields = sockets.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let socket = fields.into_iter().find(|fields| fields.get(1).is_some_and(|own| own.ends_with(&suffix)))?;
    let file = format!("socket:[{}]", socket.get(9)?);
    let has_opened = |process: &Option<u32>| {
        let files = process.and_then(|process| fs::read_dir(format!("/proc/{process}/fd")).ok());
        let mut files = files.into_iter().flatten().flatten();
        files.any(|open| fs::read_link(open.path()).is_ok_and(|target| target == Path::new(&file)))
    };
    processes.iter().position(has_opened)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Waits for a packet, and returns its sender. Skips others, because the servers of other tests may still send to
    /// the previous owner of the port.
    fn sender_of(packet: &[u8], socket: &UdpSocket) -> Option<SocketAddr> {
        let mut buffer = [0; 100];
        loop {
            let (length, from) = socket.recv_from(&mut buffer).ok()?;
            if &buffer[..length] == packet {
                return Some(from);
            }
        }
    }

    /// Sends a packet from the process of this test, which is the server 1, to the server 0.
    fn arrives(server: &UdpSocket, client: &UdpSocket) -> bool {
        let relay = SocketAddr::new(RELAYS.into(), server.local_addr().expect("an address").port());
        client.send_to(b"question", relay).expect("sent");
        let Some(from) = sender_of(b"question", server) else { return false };
        server.send_to(b"answer", from).expect("sent");
        sender_of(b"answer", client) == Some(relay)
    }

    #[test]
    fn links_are_cut_in_one_direction() {
        let network = Network::new(1);
        let (server, client) = (bind((SERVERS, 0).into()), UdpSocket::bind((SERVERS, 0)));
        let (server, client) = (server.expect("a port"), client.expect("a port"));
        client.set_read_timeout(Some(POLL)).expect("a timeout");
        network.add(server.local_addr().expect("an address").port()).expect("a relay");
        network.add(client.local_addr().expect("an address").port()).expect("a relay");
        network.started(1, std::process::id());
        let stranger = UdpSocket::bind((SERVERS, 0)).expect("a port");
        for socket in [&*server, &client] {
            stranger.send_to(b"stray", socket.local_addr().expect("an address")).expect("sent");
        }
        assert!(arrives(&server, &client));
        let cut = Link { is_cut: true, ..Link::default() };
        for (from, to) in [(0, 1), (1, 0)] {
            network.set(from, to, cut);
            assert!(!arrives(&server, &client), "{from} to {to}");
            network.heal();
        }
        let delay = Duration::from_millis(20);
        network.set(1, 0, Link { delay, ..Link::default() });
        let sent = Instant::now();
        assert!(arrives(&server, &client) && sent.elapsed() >= delay);
    }
}
