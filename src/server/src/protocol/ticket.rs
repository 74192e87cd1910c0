//! Tickets, with which a gateway continues a client's session at another server of the cluster.
//!
//! Proxies present tickets too, and must not be able to make one up. A ticket therefore contains a hash of the user's
//! stored credentials, which only those can compute who know the password or have a copy of the data.

use photondb_wire::Version;

use super::login::Identity;

/// Proves that a client has logged in.
#[derive(Clone, PartialEq, Eq)]
pub struct Ticket {
    /// The user. The ticket becomes invalid when the password changes.
    pub identity: Identity,
    /// The version of the driver protocol that the client speaks.
    pub version: Version,
}

impl Ticket {
    /// The ticket for the queries of another protocol than that of drivers.
    pub fn new(identity: Identity) -> Self {
        Self { identity, version: Version::V1_0 }
    }

    /// The form in which servers exchange it.
    pub fn encode(&self) -> Vec<u8> {
        [&[number(self.version)][..], &self.identity.encode()].concat()
    }

    /// Reads what [`Ticket::encode`] returns. This does not check it.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (first, rest) = bytes.split_first()?;
        let version =
            [Version::V0_3, Version::V0_4, Version::V1_0].into_iter().find(|v| number(*v) == *first)?;
        Some(Self { identity: Identity::decode(rest)?, version })
    }
}

fn number(version: Version) -> u8 {
    match version {
        Version::V0_3 => 3,
        Version::V0_4 => 4,
        Version::V1_0 => 10,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tickets_are_read_as_written() {
        for version in [3, 4, 10] {
            let bytes = [&[version][..], &[7; 32], "zoë".as_bytes()].concat();
            let ticket = Ticket::decode(&bytes).expect("a ticket");
            assert_eq!((ticket.identity.user().as_str(), ticket.encode()), ("zoë", bytes));
        }
        for bytes in [&[][..], &[1; 60], &[3; 20]] {
            assert!(Ticket::decode(bytes).is_none());
        }
    }
}
