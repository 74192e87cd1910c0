//! The integration tests of `photondb-groups`.

mod fences;
mod joint_commits;
mod server;
mod sharing;
