//! The password hashes of other systems: Argon2, PBKDF2, and Firebase's variant of scrypt.
//!
//! Anybody can make the server compute an account's hash, by trying to log in. So the costs are bounded, at a few seconds.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use argon2::{Algorithm, Argon2, Version};
use aws_lc_rs::cipher::{AES_256, EncryptingKey, EncryptionContext, UnboundCipherKey};
use aws_lc_rs::{constant_time, pbkdf2};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;

use crate::error::{AccountError, Result, invalid};

const TEXT_BYTES_MAX: usize = 1024;
/// Wrong passwords could match a shorter hash.
const HASH_BYTES: RangeInclusive<usize> = 16..=128;
/// Counts for all blocks of the hash together.
const PBKDF2_ROUNDS_MAX: u32 = 5_000_000;
const ARGON2_MEMORY_KIB_MAX: u32 = 256 * 1024;
/// The memory times the number of passes.
const ARGON2_WORK_KIB_MAX: u32 = 1024 * 1024;
const ARGON2_LANES_MAX: u32 = 64;
/// With these, which Firebase's projects have, a hash takes 16 MiB.
const SCRYPT_MEMORY_COST_MAX: u32 = 14;
const SCRYPT_ROUNDS_MAX: u32 = 8;

/// A hash whose form and cost have been checked.
pub struct ForeignHash {
    function: Function,
    salt: Vec<u8>,
    hash: Vec<u8>,
}

enum Function {
    Argon2(Algorithm, Version, argon2::Params),
    Pbkdf2(pbkdf2::Algorithm, NonZeroU32),
    /// The result of scrypt is the key with which the project's signer key is encrypted.
    FirebaseScrypt {
        cost: scrypt::Params,
        separator: Vec<u8>,
        signer_key: Vec<u8>,
    },
}

impl ForeignHash {
    /// Reads a PHC string, `$NAME$PARAMETERS$SALT$HASH`, or the similar forms of Django and Passlib.
    pub fn parse(text: &str) -> Result<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return Err(invalid(format!("`password_hash` has at most {TEXT_BYTES_MAX} bytes.")));
        }
        let fields: Vec<&str> = text.split('$').collect();
        let [head @ .., salt, hash] = fields.as_slice() else { return Err(unknown_form()) };

        let hash = decode(hash, "hash")?;
        let (function, salt) = match *head {
            // Django uses the text of its salt.
            [name @ ("pbkdf2_sha1" | "pbkdf2_sha256"), rounds] => {
                (Function::parse(&name.replace('_', "-"), &[rounds], hash.len())?, salt.as_bytes().to_vec())
            }
            ["" | "argon2", name, ref parameters @ ..] => {
                (Function::parse(name, parameters, hash.len())?, decode(salt, "salt")?)
            }
            _ => return Err(unknown_form()),
        };

        if matches!(function, Function::Argon2(..)) && salt.len() < argon2::MIN_SALT_LEN {
            return Err(invalid(format!("The salt of Argon2 has at least {} bytes.", argon2::MIN_SALT_LEN)));
        }
        Ok(Self { function, salt, hash })
    }

    /// Whether this is the hash of a password. Blocks.
    pub fn matches(&self, password: &str) -> bool {
        self.derive(password.as_bytes())
            .is_some_and(|hash| constant_time::verify_slices_are_equal(&hash, &self.hash).is_ok())
    }

    fn derive(&self, password: &[u8]) -> Option<Vec<u8>> {
        let mut hash = vec![0; self.hash.len()];
        match &self.function {
            Function::Argon2(algorithm, version, cost) => {
                Argon2::new(*algorithm, *version, cost.clone())
                    .hash_password_into(password, &self.salt, &mut hash)
                    .ok()?;
            }
            Function::Pbkdf2(algorithm, rounds) => {
                pbkdf2::derive(*algorithm, *rounds, &self.salt, password, &mut hash)
            }
            Function::FirebaseScrypt { cost, separator, signer_key } => {
                let mut key = [0; 32];
                scrypt::scrypt(password, &[&self.salt[..], separator].concat(), cost, &mut key).ok()?;

                let cipher = EncryptingKey::ctr(UnboundCipherKey::new(&AES_256, &key).ok()?).ok()?;
                hash.clone_from(signer_key);
                cipher.less_safe_encrypt(&mut hash, EncryptionContext::Iv128([0; 16].into())).ok()?;
            }
        }
        Some(hash)
    }
}

impl Function {
    fn parse(name: &str, fields: &[&str], hash_bytes: usize) -> Result<Self> {
        if !HASH_BYTES.contains(&hash_bytes) {
            return Err(invalid(format!(
                "A password hash has {} to {} bytes.",
                HASH_BYTES.start(),
                HASH_BYTES.end()
            )));
        }

        let mut parameters = Parameters::parse(fields)?;
        let function = match name {
            "argon2d" => parameters.argon2(Algorithm::Argon2d),
            "argon2i" => parameters.argon2(Algorithm::Argon2i),
            "argon2id" => parameters.argon2(Algorithm::Argon2id),
            "pbkdf2" | "pbkdf2-sha1" => parameters.pbkdf2(pbkdf2::PBKDF2_HMAC_SHA1, hash_bytes.div_ceil(20)),
            "pbkdf2-sha256" => parameters.pbkdf2(pbkdf2::PBKDF2_HMAC_SHA256, hash_bytes.div_ceil(32)),
            "pbkdf2-sha512" => parameters.pbkdf2(pbkdf2::PBKDF2_HMAC_SHA512, hash_bytes.div_ceil(64)),
            "firebase-scrypt" => parameters.firebase_scrypt(hash_bytes),
            _ => Err(unknown_form()),
        }?;

        // With a parameter that was ignored, such as a secret key, no password would ever match.
        if !parameters.0.is_empty() {
            return Err(invalid("`password_hash` has a parameter that is not supported."));
        }
        Ok(function)
    }
}

/// The parameters of a hash that have not been read yet.
struct Parameters<'a>(BTreeMap<&'a str, &'a str>);

impl<'a> Parameters<'a> {
    fn parse(fields: &[&'a str]) -> Result<Self> {
        let mut parameters = BTreeMap::new();
        for parameter in fields.iter().flat_map(|field| field.split(',')) {
            // Django and Passlib do not name the iterations.
            let (name, value) = parameter.split_once('=').unwrap_or(("i", parameter));
            if parameters.insert(name, value).is_some() {
                return Err(unknown_form());
            }
        }
        Ok(Self(parameters))
    }

    fn number(&mut self, name: &str, meaning: &str, maximum: u32) -> Result<NonZeroU32> {
        let number = self.0.remove(name).and_then(|text| text.parse::<NonZeroU32>().ok());
        number
            .filter(|number| number.get() <= maximum)
            .ok_or_else(|| invalid(format!("The {meaning} of this hash must be between 1 and {maximum}.")))
    }

    fn argon2(&mut self, algorithm: Algorithm) -> Result<Function> {
        let version = match self.0.remove("v") {
            None | Some("16") => Version::V0x10,
            Some("19") => Version::V0x13,
            Some(_) => return Err(invalid("The version of Argon2 must be 16 or 19.")),
        };
        let memory_kib = self.number("m", "memory in KiB", ARGON2_MEMORY_KIB_MAX)?.get();
        let passes = self.number("t", "passes", ARGON2_WORK_KIB_MAX / memory_kib)?.get();
        let lanes = self.number("p", "lanes", ARGON2_LANES_MAX)?.get();

        let cost = argon2::Params::new(memory_kib, passes, lanes, None);
        Ok(Function::Argon2(
            algorithm,
            version,
            cost.map_err(|_| invalid("Argon2 needs 8 KiB for each lane."))?,
        ))
    }

    fn pbkdf2(&mut self, algorithm: pbkdf2::Algorithm, blocks: usize) -> Result<Function> {
        // The hash shows its own length.
        self.0.remove("l");
        Ok(Function::Pbkdf2(algorithm, self.number("i", "iterations", PBKDF2_ROUNDS_MAX / blocks as u32)?))
    }

    fn firebase_scrypt(&mut self, hash_bytes: usize) -> Result<Function> {
        let memory_cost = self.number("ln", "`mem_cost`", SCRYPT_MEMORY_COST_MAX)?.get();
        let rounds = self.number("r", "`rounds`", SCRYPT_ROUNDS_MAX)?.get();
        let cost = scrypt::Params::new(memory_cost as u8, rounds, 1).map_err(|_| unknown_form())?;

        let separator = decode(self.0.remove("ss").unwrap_or_default(), "salt separator")?;
        let signer_key = decode(self.0.remove("sk").unwrap_or_default(), "signer key")?;
        if signer_key.len() != hash_bytes {
            return Err(invalid(
                "A hash of Firebase is as long as the signer key of its project, but this one is not.",
            ));
        }
        Ok(Function::FirebaseScrypt { cost, separator, signer_key })
    }
}

/// Reads Base64 with or without padding, in the standard alphabet, that for URLs, or Passlib's.
fn decode(text: &str, part: &str) -> Result<Vec<u8>> {
    let standard = text.trim_end_matches('=').replace(['.', '-'], "+").replace('_', "/");
    STANDARD_NO_PAD
        .decode(standard)
        .map_err(|_| invalid(format!("The {part} of the password is not Base64.")))
}

fn unknown_form() -> AccountError {
    invalid(
        "`password_hash` must be a hash of bcrypt, or one of Argon2 or PBKDF2 as a PHC string or in Django's form.",
    )
}
