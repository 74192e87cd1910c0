//! WebAssembly plugins for PhotonDB.
