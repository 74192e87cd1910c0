//! The exports of the WebAssembly module, for `lib/instance.ts`. An instance has one database.
//!
//! A panic, full memory or a full call stack ends a call without unwinding, so locks stay held and the instance is unusable.
//! But trees are copy-on-write: [`rescue`] exports the snapshot from before that call, and the host loads it into a new
//! instance.

mod heap;
mod host;

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use photondb_reql::ErrorKind;
use photondb_storage::{MemoryEngine, Snapshot};

use crate::{Database, Options, Reply, export, load};

thread_local! {
    static DATABASE: Cell<Option<Database>> = const { Cell::new(None) };
    /// The data before the running call.
    static BEFORE: Cell<Option<Arc<dyn Snapshot>>> = const { Cell::new(None) };
}

/// Creates the database, or loads it from the input.
#[unsafe(no_mangle)]
extern "C" fn open(memory_megabytes: usize, timeout_ms: u32, has_input: u32) {
    std::panic::set_hook(Box::new(|panic| {
        host::throw("Panic", &format!("PhotonDB has {panic}. This is a bug."))
    }));
    let memory_bytes = memory_megabytes << 20;
    heap::set_up(memory_bytes);
    let options = Options {
        memory_bytes,
        timeout: Duration::from_millis(timeout_ms.into()),
        before_growth: heap::before_growth,
        abort: || host::throw("ReqlResourceLimitError", "Out of time: this needs a higher `timeoutMs`."),
    };
    let engine = if has_input == 0 { Ok(MemoryEngine::new()) } else { load(host::Input) };
    match engine.and_then(|engine| Database::open(engine, options)) {
        Ok(database) => {
            host::schedule(database.due_in());
            DATABASE.set(Some(database));
        }
        Err(error) => host::throw("Invalid", &format!("Cannot open the database: {error}.")),
    }
}

/// Starts a query. The input has its options, arguments and text, separated by zero bytes.
#[unsafe(no_mangle)]
extern "C" fn run(id: u32, length: usize) {
    call(|database| {
        let input = host::input(length);
        let input = String::from_utf8_lossy(&input);
        let (options, rest) = input.split_once('\0').unwrap_or_default();
        let (arguments, text) = rest.split_once('\0').unwrap_or_default();
        database.run(id, text, arguments, options)
    });
}

/// Handles the message of the driver protocol in the input.
#[unsafe(no_mangle)]
extern "C" fn send(id: u32, length: usize) {
    call(|database| database.send(id, &host::input(length)));
}

/// Does background work.
#[unsafe(no_mangle)]
extern "C" fn step() {
    call(Database::step);
}

/// Writes the data to the output.
#[unsafe(no_mangle)]
extern "C" fn save() {
    call(|database| {
        heap::lift_limit();
        write(database.snapshot());
        Vec::new()
    });
}

/// After a call that has not returned, writes the data from before it to the output.
#[unsafe(no_mangle)]
extern "C" fn rescue() {
    heap::prepare_rescue();
    write(BEFORE.take().expect("a call has begun"));
}

fn write(snapshot: Arc<dyn Snapshot>) {
    if let Err(error) = export(snapshot, host::output) {
        host::throw("Failed", &format!("Cannot export the database: {error}."));
    }
}

fn call(work: impl FnOnce(&mut Database) -> Vec<Reply>) {
    let mut database = DATABASE.take().expect("the database is open");
    heap::lift_limit();
    BEFORE.set(Some(database.snapshot()));
    heap::apply_limit();
    for reply in work(&mut database) {
        let code = match reply.error {
            None => "",
            Some(ErrorKind::Client) => "Invalid",
            Some(kind) => kind.name(),
        };
        host::respond(reply.id, code, reply.json());
    }
    host::schedule(database.due_in());
    heap::lift_limit();
    BEFORE.set(None);
    DATABASE.set(Some(database));
}
