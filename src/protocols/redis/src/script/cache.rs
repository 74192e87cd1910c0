//! The scripts of a process, and its idle interpreters.

use std::collections::HashMap;
use std::sync::OnceLock;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{Random, inline_budget};

use super::budget::Stop;
use super::interpreter::Interpreter;
use super::source::{Digest, Script};

/// Maximum number of scripts.
const SCRIPTS_MAX: usize = 10_000;
/// Maximum size of all scripts, in bytes.
const SCRIPTS_BYTES_MAX: usize = 64 << 20;
/// Maximum number of idle interpreters.
const INTERPRETERS_MAX: usize = 16;

/// The scripts that `EVALSHA` can run. It is bounded, and clients load a script again after `NOSCRIPT`.
#[derive(Default)]
pub(crate) struct Cache {
    id: OnceLock<u64>,
    scripts: Mutex<Scripts>,
    interpreters: Mutex<Vec<Interpreter>>,
    /// An argument of the last call that was stopped and will run again, and the reason.
    stopped_call: Mutex<Option<(Bytes, Stop)>>,
}

#[derive(Default)]
struct Scripts {
    entries: HashMap<Digest, Entry>,
    bytes: usize,
    uses: u64,
}

struct Entry {
    script: Script,
    /// Whether `SCRIPT LOAD` has added it. Pipelines rely on these, while `EVAL` brings its text along.
    is_loaded: bool,
    last_use: u64,
}

impl Cache {
    /// Distinguishes it from the caches of other processes.
    pub(crate) fn id(&self, random: &dyn Random) -> [u8; 8] {
        self.id.get_or_init(|| random.next_u64()).to_le_bytes()
    }

    pub(super) fn get(&self, digest: &Digest) -> Option<Script> {
        let scripts = &mut *self.scripts.lock();
        let entry = scripts.entries.get_mut(digest)?;
        scripts.uses += 1;
        entry.last_use = scripts.uses;
        Some(entry.script.clone())
    }

    /// Adds a script that compiles.
    pub(super) fn insert(&self, script: &Script, is_loaded: bool) {
        let scripts = &mut *self.scripts.lock();
        if !scripts.entries.contains_key(&script.digest) {
            if scripts.entries.len() >= SCRIPTS_MAX || scripts.bytes + script.code.len() > SCRIPTS_BYTES_MAX {
                scripts.evict();
            }
            scripts.bytes += script.code.len();
        }
        scripts.uses += 1;
        let new = Entry { script: script.clone(), is_loaded, last_use: 0 };
        let entry = scripts.entries.entry(script.digest).or_insert(new);
        entry.is_loaded |= is_loaded;
        entry.last_use = scripts.uses;
    }

    pub(super) fn clear(&self) {
        *self.scripts.lock() = Scripts::default();
    }

    /// Lends an interpreter.
    pub(super) fn with_interpreter<T>(
        &self,
        work: impl FnOnce(&mut Interpreter) -> Result<T, Stop>,
    ) -> Result<T, Stop> {
        let idle = self.interpreters.lock().pop();
        let mut interpreter = match idle {
            Some(interpreter) => interpreter,
            None => {
                inline_budget::before_waiting().map_err(|_| Stop::Void)?;
                Interpreter::new()?
            }
        };
        let result = work(&mut interpreter);
        if interpreter.is_reusable() && !matches!(result, Err(Stop::Fault)) {
            let mut idle = self.interpreters.lock();
            if idle.len() < INTERPRETERS_MAX {
                idle.push(interpreter);
            }
        }
        result
    }

    /// Remembers that the call with this argument was stopped, so that its repetition fails at once.
    pub(super) fn remember_stop(&self, argument: &Bytes, reason: Stop) {
        *self.stopped_call.lock() = Some((argument.clone(), reason));
    }

    /// Why this very call was stopped before. Arguments are slices of their request, so their address identifies it.
    pub(super) fn take_stop(&self, argument: &Bytes) -> Option<Stop> {
        let stopped = self.stopped_call.lock().take_if(|(other, _)| std::ptr::eq(&other[..], &argument[..]));
        stopped.map(|(_, reason)| reason)
    }
}

impl Scripts {
    /// Frees an eighth of the room, so that the sorting is rare.
    fn evict(&mut self) {
        let mut order: Vec<_> =
            self.entries.iter().map(|(digest, entry)| ((entry.is_loaded, entry.last_use), *digest)).collect();
        order.sort_unstable_by_key(|(rank, _)| *rank);
        for (_, digest) in order {
            if self.entries.len() <= SCRIPTS_MAX / 8 * 7 && self.bytes <= SCRIPTS_BYTES_MAX / 8 * 7 {
                break;
            }
            self.bytes -= self.entries.remove(&digest).map_or(0, |entry| entry.script.code.len());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(number: usize, padding: usize) -> Script {
        Script::new(format!("return {number}{}", " ".repeat(padding)).as_bytes()).expect("a script")
    }

    #[test]
    fn loaded_and_recently_used_scripts_are_kept_longest() {
        let (cache, loaded, used, unused) = (Cache::default(), script(0, 1), script(1, 1), script(2, 1));
        cache.insert(&loaded, true);
        cache.insert(&used, false);
        cache.insert(&unused, false);
        for number in 0..2 * SCRIPTS_MAX {
            cache.insert(&script(number, 0), false);
            assert!(cache.get(&used.digest).is_some() && cache.scripts.lock().entries.len() <= SCRIPTS_MAX);
        }
        assert!(cache.get(&loaded.digest).is_some() && cache.get(&unused.digest).is_none());
    }

    #[test]
    fn the_size_is_bounded() {
        let (cache, large) = (Cache::default(), script(0, 200_000));
        for number in 0..1000 {
            cache.insert(&Script { digest: script(number, 0).digest, ..large.clone() }, true);
            let scripts = cache.scripts.lock();
            assert_eq!(scripts.bytes, scripts.entries.len() * large.code.len());
            assert!(scripts.bytes <= SCRIPTS_BYTES_MAX);
        }
    }

    #[test]
    fn a_stop_is_remembered_once_and_only_for_its_call() {
        let (cache, argument) = (Cache::default(), Bytes::from(vec![b'1']));
        cache.remember_stop(&argument, Stop::Memory);
        assert_eq!(cache.take_stop(&Bytes::from(vec![b'1'])), None);
        assert_eq!([cache.take_stop(&argument), cache.take_stop(&argument)], [Some(Stop::Memory), None]);
    }
}
