//! The integration tests of `photondb-operator`. Those on real pods are in `tests/kubernetes`.

mod manifest;
mod simulation;
mod volumes;
mod world;
