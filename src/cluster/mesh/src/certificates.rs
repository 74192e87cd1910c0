//! A cluster's own certificate authority, and the certificates that it issues.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ED25519,
};
use rustls::pki_types::PrivatePkcs8KeyDer;
use sha2::{Digest, Sha256};

use crate::credentials::{Credentials, Keys};
use crate::error::ClusterError;
use crate::peer_role::PeerRole;

/// The name in the certificates of members and join tokens. Servers may have any host name and address.
pub(crate) const NAME: &str = "photondb-cluster";
/// The name in the certificates of proxies.
pub(crate) const PROXY_NAME: &str = "photondb-proxy";
/// How long the authority is valid.
pub(crate) const AUTHORITY_VALID: Duration = Duration::from_hours(30 * 365 * 24);
/// How long the certificates of members are valid.
pub(crate) const MEMBER_VALID: Duration = Duration::from_hours(90 * 24);
/// A member renews its certificate at this age. Certificates are backdated by the same time, so the clocks of servers can
/// differ by this much in both directions.
pub(crate) const RENEWAL_AGE: Duration = Duration::from_secs(MEMBER_VALID.as_secs() / 2);

/// Minimum length of the secret from which an authority is derived. Shorter ones could be guessed.
const SECRET_BYTES_MIN: usize = 32;
/// Separates the key from other uses of the same secret.
const SECRET_PURPOSE: &str = "photondb cluster authority 1\0";
/// The bytes before the seed of an Ed25519 key in PKCS #8 format.
const ED25519_HEADER: &[u8] = &[0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// The certificate authority of a cluster. Every member has its key.
#[derive(Clone, Debug)]
pub struct Authority {
    key: Arc<KeyPair>,
    certificate: Vec<u8>,
    /// The authority of a new secret, until all members have that.
    successor: Option<Arc<Self>>,
}

impl PartialEq for Authority {
    fn eq(&self, other: &Self) -> bool {
        self.key.serialized_der() == other.key.serialized_der()
    }
}

impl Eq for Authority {}

/// A certificate with its key, and the authority that has signed it. All in DER.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    authority: Vec<u8>,
    certificate: Vec<u8>,
    key: Vec<u8>,
}

fn valid_for(mut parameters: CertificateParams, now: SystemTime, time: Duration) -> CertificateParams {
    parameters.not_before = (now - RENEWAL_AGE).into();
    parameters.not_after = (now + time).into();
    parameters
}

fn new_key() -> Result<KeyPair, ClusterError> {
    KeyPair::generate().map_err(ClusterError::certificate)
}

fn authority_parameters() -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name.push(DnType::CommonName, "PhotonDB cluster");
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
    valid_for(parameters, SystemTime::now(), AUTHORITY_VALID)
}

impl Authority {
    /// Makes a new authority.
    pub fn create() -> Result<Self, ClusterError> {
        Self::of_key(new_key()?)
    }

    fn of_key(key: KeyPair) -> Result<Self, ClusterError> {
        let certificate = authority_parameters().self_signed(&key).map_err(ClusterError::certificate)?;
        Ok(Self { certificate: certificate.der().to_vec(), key: Arc::new(key), successor: None })
    }

    /// Derives an authority from a secret text. All servers with the same secret have the same authority.
    pub fn of_secret(secret: &str) -> Result<Self, ClusterError> {
        let secret = secret.trim();
        if secret.len() < SECRET_BYTES_MIN {
            return Err(ClusterError::ShortSecret { bytes_min: SECRET_BYTES_MIN });
        }
        let seed = Sha256::new().chain_update(SECRET_PURPOSE).chain_update(secret).finalize();
        let key = PrivatePkcs8KeyDer::from([ED25519_HEADER, seed.as_slice()].concat());
        let key = KeyPair::from_pkcs8_der_and_sign_algo(&key, &PKCS_ED25519);
        Self::of_key(key.map_err(ClusterError::certificate)?)
    }

    /// Loads the authority that has signed an identity. `key` is the text form of the authority's key.
    pub fn load(identity: &Identity, key: &str) -> Result<Self, ClusterError> {
        let key = URL_SAFE_NO_PAD.decode(key.trim()).map_err(ClusterError::certificate)?;
        let key = KeyPair::try_from(key).map_err(ClusterError::certificate)?;

        // A new secret replaces the key first, and a crash can leave the certificate of the old one.
        let public_key = key.public_key_raw();
        if !identity.authority.windows(public_key.len()).any(|part| part == public_key) {
            return Self::of_key(key);
        }
        Ok(Self { key: Arc::new(key), certificate: identity.authority.clone(), successor: None })
    }

    /// The authority that is about to replace this one.
    pub fn successor(&self) -> Option<&Self> {
        self.successor.as_deref()
    }

    pub(crate) fn with_successor(&self, successor: Self) -> Self {
        let successor = if successor == *self { None } else { Some(Arc::new(successor)) };
        Self { successor, ..self.clone() }
    }

    /// The public key as text.
    pub fn public_key_text(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.key.public_key_raw())
    }

    /// A renewed certificate of a member, and the authorities that it trusts.
    pub(crate) fn keys(&self, member: &Identity, now: SystemTime) -> Result<Keys, ClusterError> {
        let Some(successor) = self.successor() else { return Ok(self.renew(member, now)?.keys()) };

        // With the successor as an intermediate certificate, peers accept the member if they know either authority.
        let issuer = Issuer::new(authority_parameters(), self.key.as_ref());
        let intermediate = authority_parameters()
            .signed_by(successor.key.as_ref(), &issuer)
            .map_err(ClusterError::certificate)?;

        let mut keys = successor.renew(member, now)?.keys();
        keys.chain.push(intermediate.der().clone());
        keys.authorities.push(self.certificate.clone().into());
        Ok(keys)
    }

    /// The key as text.
    pub fn key_text(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.key.serialized_der())
    }

    /// Issues a certificate for a member.
    pub fn member(&self) -> Result<Identity, ClusterError> {
        self.issue(MEMBER_VALID)
    }

    /// The credentials of a new member.
    pub fn into_credentials(self) -> Result<Credentials, ClusterError> {
        Ok(Credentials::Member(self.member()?, self))
    }

    /// Issues a certificate with the rights of a member. Servers take one that is valid for a year or longer for that of
    /// a proxy.
    pub fn issue(&self, valid: Duration) -> Result<Identity, ClusterError> {
        self.certify(&new_key()?, PeerRole::Member, SystemTime::now(), valid)
    }

    /// Issues a certificate for a proxy, which is valid as long as the authority.
    pub fn proxy(&self) -> Result<Identity, ClusterError> {
        self.certify(&new_key()?, PeerRole::Proxy, SystemTime::now(), AUTHORITY_VALID)
    }

    /// Issues another certificate for the key of a member. The old one may have expired.
    pub(crate) fn renew(&self, member: &Identity, now: SystemTime) -> Result<Identity, ClusterError> {
        let key = KeyPair::try_from(member.key.as_slice()).map_err(ClusterError::certificate)?;
        self.certify(&key, PeerRole::Member, now, MEMBER_VALID)
    }

    fn certify(
        &self,
        key: &KeyPair,
        role: PeerRole,
        now: SystemTime,
        valid: Duration,
    ) -> Result<Identity, ClusterError> {
        use ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
        let (name, usages) = match role {
            PeerRole::Member => (NAME, vec![ServerAuth, ClientAuth]),
            PeerRole::Proxy => (PROXY_NAME, vec![ClientAuth]),
        };
        let mut parameters =
            CertificateParams::new(vec![name.to_owned()]).map_err(ClusterError::certificate)?;
        parameters.extended_key_usages = usages;
        let issuer = Issuer::new(authority_parameters(), self.key.as_ref());
        let certificate =
            valid_for(parameters, now, valid).signed_by(key, &issuer).map_err(ClusterError::certificate)?;
        Ok(Identity {
            authority: self.certificate.clone(),
            certificate: certificate.der().to_vec(),
            key: key.serialized_der().to_vec(),
        })
    }
}

impl Identity {
    /// The identity as a single word.
    pub fn text(&self) -> String {
        [&self.authority, &self.certificate, &self.key].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".")
    }

    /// Reads the text form.
    pub fn parse(text: &str) -> Result<Self, ClusterError> {
        let parts = text.trim().split('.').map(|part| URL_SAFE_NO_PAD.decode(part));
        let parts: Vec<Vec<u8>> = parts.collect::<Result<_, _>>().map_err(|_| ClusterError::Token)?;
        match <[Vec<u8>; 3]>::try_from(parts) {
            Ok([authority, certificate, key]) => Ok(Self { authority, certificate, key }),
            Err(_) => Err(ClusterError::Token),
        }
    }

    pub(crate) fn keys(&self) -> Keys {
        Keys {
            authorities: vec![self.authority.clone().into()],
            chain: vec![self.certificate.clone().into()],
            key: PrivatePkcs8KeyDer::from(self.key.clone()).into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_make_the_same_authority_everywhere() {
        let secret = "a secret that is long enough for this";
        let [one, other] = [secret, &format!("{secret}\n")].map(|s| Authority::of_secret(s).expect("long"));
        assert_eq!(one.key_text(), other.key_text());
        one.member().and_then(|member| member.keys().client_config()).expect("usable");
        let different = Authority::of_secret(&secret.to_uppercase()).expect("long enough");
        assert_ne!(one.key_text(), different.key_text());
        assert!(matches!(Authority::of_secret("short"), Err(ClusterError::ShortSecret { .. })));
    }

    #[test]
    fn identities_are_read_as_written() {
        let authority = Authority::create().expect("an authority");
        let identity = authority.member().expect("a certificate");
        assert_eq!(Identity::parse(&format!("{}\n", identity.text())).expect("a token"), identity);
        identity.keys().server_config().and(identity.keys().client_config()).expect("usable");
        let again = Authority::load(&identity, &authority.key_text()).expect("an authority");
        again.member().and_then(|other| other.keys().server_config()).expect("usable");
        for text in ["", "a.b", "?.?.?", "a.b.c.d"] {
            assert!(matches!(Identity::parse(text), Err(ClusterError::Token)), "{text:?}");
        }
    }
}
