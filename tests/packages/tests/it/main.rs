//! Packs the packages for Node.js and Python, installs them outside the checkout, and runs the scripts of this crate there.
//!
//! Invariants: a sample compiles only the two libraries, with the dependencies that the workspace has built.
//!
//! Does not know about: the inside of the packages.

// The release script makes files for Linux.
#![cfg(target_os = "linux")]

mod node;
mod project;
mod python;
mod release;
mod workflow;
