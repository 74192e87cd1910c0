//! A small client of RESP, the protocol of Redis.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::{free_port, installed_program};

/// Far longer than any reply takes.
const PATIENCE: Duration = Duration::from_secs(120);

trait Stream: Read + Write + Send {}

impl<T: Read + Write + Send> Stream for T {}

/// A connection that returns the bytes of replies. Methods without a `Result` panic if the connection fails.
pub struct RespClient(BufReader<Box<dyn Stream>>);

impl RespClient {
    /// Connects to a port of this machine.
    pub fn connect(port: u16) -> io::Result<Self> {
        Self::socket(port).map(Self::over)
    }

    /// A socket with time limits, for [`RespClient::over`].
    pub fn socket(port: u16) -> io::Result<TcpStream> {
        let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(PATIENCE))?;
        socket.set_write_timeout(Some(PATIENCE))?;
        Ok(socket)
    }

    /// Uses a stream, such as one with TLS.
    pub fn over(stream: impl Read + Write + Send + 'static) -> Self {
        Self(BufReader::new(Box::new(stream)))
    }

    /// A request as an array of bulk strings.
    pub fn encode<T: AsRef<[u8]>>(arguments: &[T]) -> Vec<u8> {
        let mut request = format!("*{}\r\n", arguments.len()).into_bytes();
        for argument in arguments.iter().map(AsRef::as_ref) {
            request.extend([format!("${}\r\n", argument.len()).as_bytes(), argument, b"\r\n"].concat());
        }
        request
    }

    /// Sends bytes as they are.
    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.get_mut().write_all(bytes).and_then(|()| self.0.get_mut().flush())
    }

    /// The bytes of the next reply or message.
    pub fn receive(&mut self) -> io::Result<Vec<u8>> {
        let (mut reply, mut missing) = (Vec::new(), 1);
        while missing > 0 {
            let start = reply.len();
            if self.0.read_until(b'\n', &mut reply)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            missing -= 1;
            match (reply[start], String::from_utf8_lossy(&reply[start + 1..]).trim_end().parse::<usize>()) {
                (b'*' | b'~' | b'>', Ok(count)) => missing += count,
                (b'%', Ok(count)) => missing += 2 * count,
                (b'$' | b'=', Ok(length)) => {
                    let start = reply.len();
                    reply.resize(start + length + 2, 0);
                    self.0.read_exact(&mut reply[start..])?;
                }
                _ => {}
            }
        }
        Ok(reply)
    }

    /// The next reply or message, with spaces between its lines: `*2 $1 a :1`.
    pub fn line(&mut self) -> String {
        let reply = self.receive().expect("a reply");
        String::from_utf8_lossy(&reply[..reply.len() - 2]).replace("\r\n", " ")
    }

    /// Sends a request, and returns [`RespClient::line`].
    pub fn call<T: AsRef<[u8]>>(&mut self, arguments: &[T]) -> String {
        self.send(&Self::encode(arguments)).expect("the request is sent");
        self.line()
    }

    /// Like [`RespClient::call`], for arguments that are separated by spaces.
    pub fn ask(&mut self, words: &str) -> String {
        self.call(&words.split(' ').collect::<Vec<_>>())
    }

    /// Asserts the reply to each request.
    #[track_caller]
    pub fn check(&mut self, dialogue: &[(&str, &str)]) {
        for (request, reply) in dialogue {
            assert_eq!(self.ask(request), *reply, "{request}");
        }
    }

    /// All bytes until the server closes the connection.
    pub fn rest(&mut self) -> Vec<u8> {
        let mut rest = Vec::new();
        match self.0.read_to_end(&mut rest) {
            Err(error) if error.kind() != io::ErrorKind::ConnectionReset => {
                panic!("the connection is open: {error}")
            }
            _ => rest,
        }
    }
}

/// A program of Redis, such as `redis-server`, in the build folder or in `PATH`.
pub fn redis_program(name: &str) -> PathBuf {
    installed_program("redis", name)
}

/// A Redis on this machine that stores nothing. Dropping it ends the process.
pub struct RedisServer {
    process: Child,
    port: u16,
}

impl RedisServer {
    /// Starts it with further options, and connects to it.
    pub fn start(options: &[&str]) -> (Self, RespClient) {
        let port = free_port().expect("a port");
        let mut command = Command::new(redis_program("redis-server"));
        command.args(["--bind", "127.0.0.1", "--port", &port.to_string(), "--save", ""]);
        command.args(options.iter().flat_map(|option| option.split(' ')));
        let server = Self { process: command.stdout(Stdio::null()).spawn().expect("Redis starts"), port };
        let end = Instant::now() + PATIENCE;
        loop {
            match RespClient::connect(port) {
                Ok(client) => return (server, client),
                Err(error) => assert!(Instant::now() < end, "Redis does not listen: {error}"),
            }
            std::thread::sleep(Duration::from_millis(5));
        }
    }

    /// Its port.
    pub fn port(&self) -> u16 {
        self.port
    }
}

impl Drop for RedisServer {
    fn drop(&mut self) {
        drop(self.process.kill().and_then(|()| self.process.wait()));
    }
}
