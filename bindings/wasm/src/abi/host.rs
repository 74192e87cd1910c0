//! The imports of the module. The host accesses only the given ranges of memory, and only during the call.

use std::io::{self, Read};
use std::time::Duration;

// A dependency only for its feature that takes random bytes from `getrandom`.
use uuid as _;

mod imports {
    #[link(wasm_import_module = "host")]
    unsafe extern "C" {
        pub fn input(buffer: *mut u8, length: usize) -> usize;
        pub fn random(buffer: *mut u8, length: usize);
        // These only read, within the bounds of the memory.
        pub safe fn output(bytes: *const u8, length: usize);
        pub safe fn respond(id: u32, code: *const u8, code_length: usize, json: *const u8, length: usize);
        pub safe fn throw(code: *const u8, code_length: usize, message: *const u8, length: usize) -> !;
        pub safe fn schedule(pause_ms: f64);
    }
}

/// The bytes that the host has for the running call.
pub(super) struct Input;

impl Read for Input {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // SAFETY: the range is that of a mutable slice.
        Ok(unsafe { imports::input(buffer.as_mut_ptr(), buffer.len()) })
    }
}

pub(super) fn input(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    Input.read_exact(&mut bytes).expect("the input has the announced length");
    bytes
}

pub(super) fn output(bytes: &[u8]) {
    imports::output(bytes.as_ptr(), bytes.len());
}

/// `code` is empty unless the response is an error.
pub(super) fn respond(id: u32, code: &str, json: &[u8]) {
    imports::respond(id, code.as_ptr(), code.len(), json.as_ptr(), json.len());
}

/// Ends the call with an exception. Runs no destructors.
pub(super) fn throw(code: &str, message: &str) -> ! {
    imports::throw(code.as_ptr(), code.len(), message.as_ptr(), message.len())
}

/// Asks for a step after a pause.
pub(super) fn schedule(pause: Option<Duration>) {
    imports::schedule(pause.map_or(f64::INFINITY, |pause| pause.as_secs_f64() * 1000.0));
}

#[unsafe(no_mangle)]
unsafe extern "Rust" fn __getrandom_v03_custom(
    buffer: *mut u8,
    length: usize,
) -> Result<(), getrandom::Error> {
    // SAFETY: `getrandom` passes a range that may be written.
    unsafe { imports::random(buffer, length) };
    Ok(())
}

fn fill(buffer: &mut [u8]) -> Result<(), getrandom_old::Error> {
    getrandom::fill(buffer).map_err(|_| getrandom_old::Error::UNEXPECTED)
}

getrandom_old::register_custom_getrandom!(fill);
