//! Random commands get the same bytes from this server and from Redis.

mod generator;

use photondb_test_support::{RedisServer, RespClient};

use self::generator::{Generator, Request, inspection, request};
use super::Fixture;

/// The variable that repeats one round.
const SEED_VARIABLE: &str = "PHOTONDB_REDIS_SEED";
const COMMANDS_PER_ROUND: usize = 600;
/// The rounds take turns with these numbers of members, above which collections are spread.
const THRESHOLDS: [usize; 4] = [100_000, 0, 4, 128];

/// In their compact form, hashes keep the order of their fields, and cursors have one page. `hz` makes timeouts quick.
const REDIS_OPTIONS: [&str; 4] = [
    "--hash-max-listpack-value 100000",
    "--set-max-listpack-value 100000",
    "--zset-max-listpack-value 100000",
    "--hz 500",
];

/// A reply: its first line with the content of a string, and its parts.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Tree(String, Vec<Tree>);

impl Tree {
    fn read(bytes: &mut &[u8]) -> Self {
        let mut end = bytes.iter().position(|byte| *byte == b'\n').expect("a line") + 1;
        let number = String::from_utf8_lossy(&bytes[1..end]).trim_end().parse::<usize>().ok();
        let mut parts = 0;
        match (bytes[0], number) {
            (b'$', Some(length)) => end += length + 2,
            (b'*' | b'~', Some(count)) => parts = count,
            (b'%', Some(count)) => parts = 2 * count,
            _ => {}
        }
        let head = bytes.split_off(..end).expect("a whole reply").escape_ascii().to_string();
        Self(head, (0..parts).map(|_| Self::read(bytes)).collect())
    }

    /// Removes what Redis leaves open in the reply to a command.
    fn normalize(&mut self, command: &Request, is_spread: bool) {
        match &command[0].to_ascii_uppercase()[..] {
            b"KEYS" | b"SMEMBERS" | b"SUNION" | b"SINTER" | b"SDIFF" => self.1.sort(),
            b"SCAN" | b"SSCAN" => self.1.iter_mut().for_each(|part| part.1.sort()),
            b"SPOP" | b"SRANDMEMBER" | b"HRANDFIELD" | b"ZRANDMEMBER" | b"RANDOMKEY" => self.forget_values(),
            b"HKEYS" | b"HVALS" if is_spread => self.1.sort(),
            b"HGETALL" if is_spread => self.sort_pairs(),
            b"HSCAN" if is_spread => self.1.iter_mut().for_each(Self::sort_pairs),
            b"XPENDING" => self
                .1
                .iter_mut()
                .filter(|part| command.len() > 3 && part.1.len() == 4)
                .for_each(|part| part.1[2].0.clear()),
            b"XINFO" => self.forget_times(),
            b"TTL" | b"PTTL" if self.0.starts_with(':') && !self.0.starts_with(":-") => self.0.truncate(1),
            _ => {}
        }
    }

    fn sort_pairs(&mut self) {
        let mut pairs: Vec<_> = self.1.chunks(2).map(|pair| Self(format!("{pair:?}"), Vec::new())).collect();
        pairs.sort();
        self.1 = pairs;
    }

    /// Also forgets the size of Redis's radix tree.
    fn forget_times(&mut self) {
        let mut is_open = false;
        for part in &mut self.1 {
            let is_timestamp = part.0.starts_with(':') && part.0.len() == r":1700000000000\r\n".len();
            if is_timestamp || is_open && !part.0.starts_with(":-") {
                part.0.clear();
            }
            is_open = ["radix-tree", "idle", "inactive"].iter().any(|name| part.0.contains(name));
            part.forget_times();
        }
    }

    fn forget_values(&mut self) {
        if self.0.starts_with(['$', ',']) && !self.0.starts_with("$-1") {
            self.0.truncate(1);
        }
        self.1.iter_mut().for_each(Self::forget_values);
    }
}

fn round(seed: u64) -> Vec<Request> {
    let generator = Generator::new(seed);
    let mut requests = vec![request("FLUSHALL")];
    while requests.len() < COMMANDS_PER_ROUND {
        if generator.below(30) > 0 {
            requests.extend(generator.commands());
            continue;
        }
        requests.push(request("MULTI"));
        requests.extend((0..generator.below(8)).flat_map(|_| generator.commands()));
        requests.extend((generator.below(40) == 0).then(|| request("FLUSHDB ASYNC")));
        requests.push(request(if generator.below(8) == 0 { "DISCARD" } else { "EXEC" }));
    }
    [requests, inspection()].concat()
}

fn replies(client: &mut RespClient, requests: &[Request], is_spread: bool) -> Vec<Tree> {
    let (mut replies, mut queued) = (Vec::new(), Vec::new());
    for pipeline in requests.chunks(16) {
        client
            .send(&pipeline.iter().flat_map(|request| RespClient::encode(request)).collect::<Vec<_>>())
            .expect("sent");
        for request in pipeline {
            let mut reply = Tree::read(&mut &client.receive().expect("a reply")[..]);
            match &request[0][..] {
                b"MULTI" => queued.clear(),
                b"EXEC" => reply
                    .1
                    .iter_mut()
                    .zip(&queued)
                    .for_each(|(part, &command)| part.normalize(command, is_spread)),
                _ => queued.push(request),
            }
            reply.normalize(request, is_spread);
            replies.push(reply);
        }
    }
    replies
}

fn compare(version: &str) {
    let (_redis, mut theirs) = RedisServer::start(&REDIS_OPTIONS);
    let fixture = Fixture::start();
    let mut ours = fixture.connect();
    for client in [&mut ours, &mut theirs] {
        assert!(client.call(&["HELLO", version]).contains(&format!("proto :{version}")));
    }
    let (first, count) = match std::env::var(SEED_VARIABLE) {
        Ok(seed) => (seed.parse().expect("a seed"), 1),
        Err(_) => (photondb_sample::seed() / 2, photondb_sample::size(28, 1000, "rounds of random commands")),
    };
    let mut differences = Vec::new();
    for seed in first..first + count {
        let requests = round(seed);
        let threshold = THRESHOLDS[seed as usize % THRESHOLDS.len()];
        fixture.spread_above(threshold);
        let [here, there] =
            [&mut ours, &mut theirs].map(|client| replies(client, &requests, threshold < 100_000));
        let both = here.into_iter().zip(there);
        // Later differences of a round may only follow from its first.
        if let Some((request, (ours, theirs))) =
            requests.iter().zip(both).find(|(_, (ours, theirs))| ours != theirs)
        {
            let words: Vec<_> =
                request.iter().map(|word| format!("'{:.60}'", word.escape_ascii().to_string())).collect();
            differences.push(format!(
                "{SEED_VARIABLE}={seed}: {}\n  here:  {ours:?}\n  Redis: {theirs:?}",
                words.join(" ")
            ));
        }
    }
    assert!(
        differences.is_empty(),
        "{} rounds differ:\n{}",
        differences.len(),
        differences[..differences.len().min(20)].join("\n")
    );
}

#[test]
#[ignore = "long run; needs Redis"]
fn random_commands_get_the_replies_of_redis_in_resp2() {
    compare("2");
}

#[test]
#[ignore = "needs Redis"]
fn random_commands_get_the_replies_of_redis_in_resp3() {
    compare("3");
}
