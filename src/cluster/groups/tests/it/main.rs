//! The integration tests of `photondb-groups`.

mod fences;
mod forwarding;
mod joint_commits;
mod logs;
mod server;
mod sharing;
