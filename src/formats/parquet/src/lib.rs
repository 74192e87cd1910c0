//! Reads documents from Parquet files for PhotonDB.
