//! Random commands on a few keys. Their replies do not depend on when they run.

use photondb_base::{Random, SeededRandom};

pub(super) type Request = Vec<Vec<u8>>;

const TEMPLATES: &str = include_str!("templates.txt");
const TYPES: [&str; 6] = ["string", "hash", "list", "set", "zset", "stream"];
/// Commands that can set an expiry from now, or one that Redis notices only at the next access.
const EXPIRING: [&str; 6] = ["SET", "SETEX", "PSETEX", "GETEX", "EXPIRE", "PEXPIRE"];

const MEMBERS: [&[u8]; 12] =
    [b"a", b"b", b"c", b"ab", b"", b"1", b"-7", b"01", b"\xff\0", b"a\r\nb", b"$reql_type$", "ä".as_bytes()];
const LIMITS: &str =
    "9223372036854775807|-9223372036854775808|-9223372036854775807|9223372036854775808|4294967296";
const NO_INTEGERS: &str = "|x|1.0|+1|01|-0| 1|1 ";
const ODD_FLOATS: &str = "inf|-inf|+inf|Infinity|nan|-0|0x1p-2|0X.8|1e400|1e-400|1e4932|1e4933|4e-4951|1e-4960|.5|5.|1e|\
                          1E+2|1.7976931348623157e308|5e-324|1e23|4611686018427387904|4611686018427388928||x| 1|1 |1\0";
/// Long, invalid or over at once, both in seconds and in milliseconds.
const DURATIONS: &str = "10000000|10000000|20000000|0|-1|x|9223372036854775807|-9223372036854775808";
const TIMES: &str = "9000000000|9000000001|9223372036854775|9223372036854776|1|0|-1|x";
const TIMES_MS: &str =
    "9000000000499|9000000000500|9007199254740993|9223372036854775807|4503599627370497|1|0|-1|x";

pub(super) struct Generator {
    random: SeededRandom,
    templates: Vec<&'static str>,
}

/// For each type: a plain key, a binary one, and a long one.
fn key(kind: &str, variant: usize) -> Vec<u8> {
    let long = if kind.len() == 4 { vec![0; 900] } else { "€".repeat(400).into_bytes() };
    [[kind.as_bytes(), b""], [kind.as_bytes(), b"\0\xfe"], [&long, kind.as_bytes()]][variant].concat()
}

pub(super) fn request(words: &str) -> Request {
    words.split(' ').map(Vec::from).collect()
}

/// Commands that read everything about the usual keys.
pub(super) fn inspection() -> Vec<Request> {
    let keys = TYPES.iter().flat_map(|kind| (0..3).map(|variant| key(kind, variant)));
    let readers = [
        "PEXPIRETIME",
        "GET",
        "HGETALL",
        "LRANGE 0 -1",
        "SMEMBERS",
        "ZRANGE 0 -1 WITHSCORES",
        "XRANGE - +",
        "XPENDING g - + 99",
    ];
    let read = |key: &Vec<u8>, words| {
        let mut request = request(words);
        request.insert(1, key.clone());
        request
    };
    keys.flat_map(|key| readers.map(|words| read(&key, words))).chain([request("KEYS *")]).collect()
}

impl Generator {
    pub(super) fn new(seed: u64) -> Self {
        // A round prefers one paragraph, so that its commands build on each other.
        let paragraphs: Vec<_> = TEMPLATES.split("\n\n").collect();
        let preferred = paragraphs[(seed / 4) as usize % paragraphs.len()];
        let lines = TEMPLATES.lines().chain((0..8).flat_map(|_| preferred.lines()));
        let templates = lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
        Self { random: SeededRandom::new(seed), templates }
    }

    pub(super) fn below(&self, bound: usize) -> usize {
        (self.random.next_u64() % bound as u64) as usize
    }

    fn one_of<'a>(&self, choices: &'a str) -> &'a str {
        choices.split('|').nth(self.below(choices.split('|').count())).unwrap_or_default()
    }

    /// A command, perhaps with a mistake, and those that remove the traces of time and chance.
    pub(super) fn commands(&self) -> Vec<Request> {
        let mut command = self.expand(self.templates[self.below(self.templates.len())]);
        let name = String::from_utf8_lossy(&command[0]).into_owned();
        let at = 1 + self.below(command.len());
        // Without its `COUNT`, the pages of `SCAN` depend on the order of keys. A claim could get a short idle time.
        match if name == "SCAN" || name.ends_with("CLAIM") { usize::MAX } else { self.below(40) } {
            0 => command.truncate(at),
            1 => command.insert(at, b"junk".into()),
            2 if at < command.len() => command[at] = b"junk".into(),
            // A binary key would become the subcommand. Redis compares names only up to a zero byte, so it finds
            // `STREAM` whenever both hashes fall into one bucket, which differs from start to start.
            3 if name == "XINFO" && at == 1 => {}
            3 if at < command.len() => drop(command.remove(at)),
            4..10 => command[0].make_ascii_lowercase(),
            _ => {}
        }
        let on_key = |words| {
            let mut request = request(words);
            request.insert(1, command.get(1).cloned().unwrap_or_default());
            request
        };
        let after = match name.as_str() {
            "SPOP" => vec![on_key("SCARD"), on_key("DEL")],
            name if EXPIRING.contains(&name) => vec![on_key("TTL"), on_key("PEXPIREAT 8000000000000 XX")],
            _ => Vec::new(),
        };
        [vec![command], after].concat()
    }

    fn expand(&self, template: &str) -> Request {
        let mut request = Request::new();
        for word in template.split(' ') {
            let count = match word.chars().last() {
                Some('?') => self.below(2),
                Some('*') => self.below(4),
                Some('+') => 1 + self.below(4),
                _ => 1,
            };
            for _ in 0..count {
                let parts = self.one_of(word.trim_end_matches(['?', '*', '+'])).split(',');
                request.extend(
                    parts.map(|part| part.strip_prefix('$').map_or(part.into(), |name| self.value(name))),
                );
            }
        }
        request
    }

    fn value(&self, name: &str) -> Vec<u8> {
        let small = |below: usize, from: i64| (self.below(below) as i64 + from).to_string().into_bytes();
        match (name, self.below(12)) {
            ("key", 0) => Vec::new(),
            ("key", _) => key(TYPES[self.below(TYPES.len())], self.below(3)),
            (_, 0) if TYPES.contains(&name) => self.value("key"),
            (_, chance) if TYPES.contains(&name) => key(name, [0, 0, 0, 1, 1, 2][chance / 2]),
            // The names of rows have only the start of these.
            ("member", 0..3) => [vec![b'l'; 639], MEMBERS[self.below(MEMBERS.len())].into()].concat(),
            ("id", 0) => self.one_of("0|0-0|x|1-|-|+|$|>|3-18446744073709551615|18446744073709551616").into(),
            ("id", 1) => small(5, 0),
            ("id", _) => format!("{}-{}", self.below(3), self.below(5)).into(),
            ("new_id", 0..3) => self.value("id"),
            ("new_id", _) => self.one_of("0-*|1-*|1-*|1-*|1-*|2-*").into(),
            ("first" | "last", 0..6) => if name == "first" { b"-" } else { b"+" }.into(),
            ("first" | "last", _) => [self.one_of("|(").into(), self.value("id")].concat(),
            ("group", _) => self.one_of("g|g|g|g|h").into(),
            ("consumer", _) => self.one_of("ann|bob|").into(),
            ("timeout", _) => self.one_of("0.001|0.001|0.001|0.0001|0.0001|0.0001|-1|x|inf").into(),
            ("bit", 0) => self.one_of("-1|x|4294967296|#1").into(),
            ("bit", _) => small(90, 0),
            ("field", _) => self.one_of("i1|u1|i5|u5|i8|u8|i32|u63|i64|i64|u64").into(),
            ("member", _) | ("text", ..8) => MEMBERS[self.below(MEMBERS.len())].into(),
            ("text", _) => (0..self.below(100)).map(|_| self.random.next_u64() as u8).collect(),
            ("integer" | "index", 0) | ("integer", 2..4) => self.one_of(LIMITS).into(),
            ("integer" | "index" | "count", 1) => self.one_of(NO_INTEGERS).into(),
            ("index", 2..6) => small(3, 0),
            ("integer" | "index" | "count", _) => small(15, -7),
            ("score", 0..2) => self.one_of("inf|-inf|0.5|-2.5|0.1").into(),
            ("score", _) => small(6, -2),
            ("float", chance) => self.float(chance).into(),
            ("bound", 0) => self.one_of(ODD_FLOATS).into(),
            ("bound", 1..4) => self.one_of("-inf|+inf|(-inf|(inf|(").into(),
            ("bound", _) => [self.one_of("|(").into(), self.value("score")].concat(),
            ("word", 0..4) => self.one_of("-|+|-|+||a|+a").into(),
            ("word", _) => [self.one_of("[|(").into(), self.value("member")].concat(),
            ("pattern", 0) => ["€".repeat(self.below(401)).as_bytes(), b"*"].concat(),
            ("pattern", 1) => [vec![0; self.below(901)], b"*".into()].concat(),
            ("pattern", _) => (0..1 + self.below(4))
                .flat_map(|_| self.one_of(r"*|*|*|?|s|set|a|[|]|^|-|\|[a-l]|[^s]").bytes())
                .collect(),
            ("duration", _) => self.one_of(DURATIONS).into(),
            ("time", _) => self.one_of(TIMES).into(),
            ("time_ms", _) => self.one_of(TIMES_MS).into(),
            _ => panic!("no value is named {name}"),
        }
    }

    fn float(&self, chance: usize) -> String {
        let (sign, bits) = (self.one_of("||-"), self.random.next_u64());
        match chance {
            0..2 => self.one_of(ODD_FLOATS).into(),
            2..4 => format!("{:e}", f64::from_bits(bits)),
            4..6 => format!("{sign}{}e{}", bits >> self.below(64), self.below(60) as i64 - 40),
            6 => format!("{sign}0x{bits:x}.{:x}p{}", self.below(999), self.below(200) as i64 - 150),
            _ => format!("{sign}{}.{}", bits % 1000, bits >> (10 + self.below(54))),
        }
    }
}
