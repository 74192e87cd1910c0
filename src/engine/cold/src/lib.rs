//! Cold documents of PhotonDB in Parquet files, in directories and object stores.
