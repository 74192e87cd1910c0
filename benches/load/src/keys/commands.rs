//! The work of Redis clients. It is the same for PhotonDB and for Redis, and checks every reply.

use std::cell::{Cell, RefCell};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

use photondb_base::{Random, SeededRandom};

use super::CLIENTS;
use crate::cost::{Cost, expect, repeat};
use crate::error::LoadError;
use crate::process::Processes;
use crate::report::Watch;
use crate::resp::{Client, Reply};
use crate::run::Plan;

const VALUE_BYTES: usize = 100;
const LOADED_TOGETHER: u64 = 1000;
const SUBSCRIBERS: i64 = 100;
const CHANNEL: &str = "news";
const LAST_MESSAGE: &str = "the end";
/// Number of users whose requests the rate limiter counts.
const LIMITED_USERS: u64 = 10_000;
const WINDOW_MS: i64 = 60_000;
/// Counts a request in a fixed window, and returns the count and the rest of the window.
const RATE_LIMITER: &str = "
    local count = redis.call('INCR', KEYS[1])
    if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
    return {count, redis.call('PTTL', KEYS[1])}";

/// A server or a cluster that speaks RESP.
pub(super) struct Target {
    /// The clients are spread over these.
    pub(super) ports: Vec<u16>,
    pub(super) processes: Option<Processes>,
}

/// Which keys the clients increment.
#[derive(Clone, Copy)]
pub(super) enum Counters {
    One,
    OnePerClient,
}

fn key(number: u64) -> String {
    format!("key:{number}")
}

fn value(number: u64) -> String {
    format!("{number:x<VALUE_BYTES$}")
}

impl Target {
    fn connect(&self, client: u64) -> Result<Client, LoadError> {
        Client::connect(self.ports[client as usize % self.ports.len()])
    }

    /// Lets all clients repeat an operation, which receives the number of its client.
    pub(super) fn measure(
        &self,
        plan: &Plan,
        operation: impl Fn(&mut Client, u64, &mut SeededRandom) -> Result<(), LoadError> + Sync,
    ) -> Result<Cost, LoadError> {
        let (connected, operation) = (Cell::new(0), &operation);
        repeat(CLIENTS, self.processes.as_ref(), plan.duration, |mut random| {
            let number = connected.replace(connected.get() + 1);
            let mut client = self.connect(number)?;
            Ok(move || operation(&mut client, number, &mut random))
        })
    }

    /// Sets as many keys as the plan has documents.
    pub(super) fn load(&self, plan: &Plan) -> Result<(), LoadError> {
        let mut client = self.connect(0)?;
        for first in (0..plan.documents).step_by(LOADED_TOGETHER as usize) {
            let numbers = first..plan.documents.min(first + LOADED_TOGETHER);
            let pairs: Vec<String> = numbers.flat_map(|number| [key(number), value(number)]).collect();
            let words: Vec<&str> = ["MSET"].into_iter().chain(pairs.iter().map(String::as_str)).collect();
            expect(&client.call(&words)?, &Reply::ok())?;
        }
        Ok(())
    }

    /// Reads random keys, of which each client sends `depth` together. The cost is that of one key.
    pub(super) fn get(&self, plan: &Plan, depth: u32) -> Result<Cost, LoadError> {
        let cost = self.measure(plan, |client, _, random| {
            let numbers: Vec<u64> = (0..depth).map(|_| random.below(plan.documents)).collect();
            numbers.iter().try_for_each(|number| client.queue(&["GET", &key(*number)]))?;
            numbers.iter().try_for_each(|number| expect(&client.receive()?, &Reply::Text(value(*number))))
        })?;
        Ok(Cost { per_second: cost.per_second * f64::from(depth), cpu_us: cost.cpu_us / f64::from(depth) })
    }

    /// Replaces the values of random keys.
    pub(super) fn set(&self, plan: &Plan) -> Result<Cost, LoadError> {
        // Each round has the same random numbers, and a server may skip a write that changes nothing.
        static WRITTEN: AtomicU64 = AtomicU64::new(0);
        self.measure(plan, |client, _, random| {
            let value = value(plan.documents + WRITTEN.fetch_add(1, Ordering::Relaxed));
            expect(&client.call(&["SET", &key(random.below(plan.documents)), &value])?, &Reply::ok())
        })
    }

    /// Increments counters, and checks that their sum is the number of acknowledged increments.
    pub(super) fn increment(&self, plan: &Plan, counters: Counters) -> Result<Cost, LoadError> {
        let count = match counters {
            Counters::One => 1,
            Counters::OnePerClient => CLIENTS,
        };
        let keys: Vec<String> = (0..count).map(|number| format!("counter:{number}")).collect();
        let mut checker = self.connect(0)?;
        keys.iter().try_for_each(|key| expect(&checker.call(&["SET", key, "0"])?, &Reply::ok()))?;
        let add = |client: &mut Client, words: &[&str]| match client.call(words)? {
            Reply::Integer(counted @ 0..) => Ok(counted.unsigned_abs()),
            other => Err(other.unexpected()),
        };
        let acknowledged = AtomicU64::new(0);
        let cost = self.measure(plan, |client, number, _| {
            add(client, &["INCR", &keys[(number % count) as usize]])?;
            acknowledged.fetch_add(1, Ordering::Relaxed);
            Ok(())
        })?;
        // Unlike a read, a write sees the latest value at every server of a cluster.
        let sum: Result<u64, _> = keys.iter().map(|key| add(&mut checker, &["INCRBY", key, "0"])).sum();
        expect(&sum?, &acknowledged.into_inner())?;
        Ok(cost)
    }

    /// Counts the requests of random users with a script.
    pub(super) fn limit_rate(&self, plan: &Plan) -> Result<Cost, LoadError> {
        let script = match self.connect(0)?.call(&["SCRIPT", "LOAD", RATE_LIMITER])? {
            Reply::Text(hash) => hash,
            other => return Err(other.unexpected()),
        };
        let window = WINDOW_MS.to_string();
        self.measure(plan, |client, _, random| {
            let key = format!("limit:{}", random.below(LIMITED_USERS));
            match client.call(&["EVALSHA", &script, "1", &key, &window])? {
                Reply::Array(pair)
                    if matches!(pair[..], [Reply::Integer(1..), Reply::Integer(0..=WINDOW_MS)]) =>
                {
                    Ok(())
                }
                other => Err(other.unexpected()),
            }
        })
    }

    /// Publishes messages. The measurement ends when every subscriber has received all of them.
    pub(super) fn publish(&self, plan: &Plan) -> Result<Cost, LoadError> {
        let subscribers = (0..SUBSCRIBERS).map(|_| self.subscribe()).collect::<Result<Vec<_>, _>>()?;
        let publishers = (0..CLIENTS).map(|_| self.connect(0)).collect::<Result<Vec<_>, _>>()?;
        let (publishers, mut last_publisher) = (RefCell::new(publishers), self.connect(0)?);
        let (message, published) = (&value(0), &AtomicU64::new(0));
        let publish = |client: &mut Client, message: &str| {
            expect(&client.call(&["PUBLISH", CHANNEL, message])?, &Reply::Integer(SUBSCRIBERS))
        };
        thread::scope(|scope| {
            let listen = |client| scope.spawn(move || count_messages(client, message));
            let subscribers: Vec<_> = subscribers.into_iter().map(listen).collect();
            let (watch, began) = (Watch::start(self.processes.clone()), Instant::now());
            let outcome = repeat(CLIENTS, None, plan.duration, |_| {
                let mut client = publishers.borrow_mut().swap_remove(0);
                Ok(move || {
                    published.fetch_add(1, Ordering::Relaxed);
                    publish(&mut client, message)
                })
            });
            // The subscribers wait for it after a failure, too.
            outcome.and(publish(&mut last_publisher, LAST_MESSAGE))?;
            let published = published.load(Ordering::Relaxed);
            for subscriber in subscribers {
                expect(&subscriber.join().map_err(|_| LoadError::Thread)??, &published)?;
            }
            Ok(Cost::new(published, began.elapsed(), watch.stop().0.unwrap_or_default()))
        })
    }

    fn subscribe(&self) -> Result<Client, LoadError> {
        let mut client = self.connect(0)?;
        expect(&client.call(&["SUBSCRIBE", CHANNEL])?, &event("subscribe", Reply::Integer(1)))?;
        Ok(client)
    }
}

/// What a subscriber receives about the channel.
fn event(kind: &str, content: Reply) -> Reply {
    Reply::Array(vec![Reply::Text(kind.to_owned()), Reply::Text(CHANNEL.to_owned()), content])
}

/// Returns the number of messages before the last one.
fn count_messages(mut subscriber: Client, message: &str) -> Result<u64, LoadError> {
    let [usual, last] = [message, LAST_MESSAGE].map(|text| event("message", Reply::Text(text.to_owned())));
    let mut count = 0;
    loop {
        let received = subscriber.receive()?;
        if received == last {
            // The next round expects only its own subscribers, and a server notices a closed connection later.
            expect(&subscriber.call(&["UNSUBSCRIBE", CHANNEL])?, &event("unsubscribe", Reply::Integer(0)))?;
            return Ok(count);
        }
        expect(&received, &usual)?;
        count += 1;
    }
}
