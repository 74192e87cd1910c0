//! Checking signatures: pgcrypto's `hmac`, and a comparison whose time reveals no byte.

use hmac::digest::Digest;
use hmac::digest::common::BlockSizeUser;
use hmac::{KeyInit, Mac, SimpleHmac};
use md5::Md5;
use photondb_sql_value::{Error, Result, Value};
use sha1::Sha1;
use sha2::{Sha224, Sha256, Sha384, Sha512};
use subtle::ConstantTimeEq;

use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::{BOOL, BYTEA, TEXT};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("hmac", &[TEXT, TEXT, TEXT], BYTEA, hmac),
    scalar("hmac", &[BYTEA, BYTEA, TEXT], BYTEA, hmac),
    // `IF NOT secure_equal(…)` would let a missing signature pass if the result were null.
    scalar("secure_equal", &[TEXT, TEXT], BOOL, secure_equal).called_on_null(),
    scalar("secure_equal", &[BYTEA, BYTEA], BOOL, secure_equal).called_on_null(),
];

fn bytes<'a>(call: &Call<'a>, index: usize) -> Result<&'a [u8]> {
    call.text(index).map(str::as_bytes).or_else(|_| call.bytes(index))
}

fn hmac(call: &Call<'_>) -> Result<Value> {
    let name = call.text(2)?;
    let sign = match name.to_ascii_lowercase().as_str() {
        "md5" => sign::<Md5>,
        "sha1" => sign::<Sha1>,
        "sha224" => sign::<Sha224>,
        "sha256" => sign::<Sha256>,
        "sha384" => sign::<Sha384>,
        "sha512" => sign::<Sha512>,
        _ => {
            return Err(Error::invalid_parameter(format!(
                "Cannot use \"{name:.100}\": No such hash algorithm"
            )));
        }
    };
    sign(bytes(call, 0)?, bytes(call, 1)?)
}

fn sign<Hash: Digest + BlockSizeUser>(data: &[u8], key: &[u8]) -> Result<Value> {
    let mac = SimpleHmac::<Hash>::new_from_slice(key)
        .map_err(|_| Error::internal("HMAC takes a key of any length"))?;
    Ok(Value::Bytes(mac.chain_update(data).finalize().into_bytes().to_vec().into()))
}

fn secure_equal(call: &Call<'_>) -> Result<Value> {
    Ok(Value::Bool(!call.has_null() && bytes(call, 0)?.ct_eq(bytes(call, 1)?).into()))
}
