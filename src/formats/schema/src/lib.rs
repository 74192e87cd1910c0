//! Schemas of PhotonDB as files, and the plans that apply them.
