//! PhotonDB inside Python.
