//! PhotonDB inside Node.js.
