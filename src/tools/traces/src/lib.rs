//! Exports the traces of PhotonDB over OTLP.
