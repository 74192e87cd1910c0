//! Where a client is. While `admin` has no password, only clients on the server's own machine are admitted.

use std::net::IpAddr;

use photondb_catalog::State;

use super::{Access, AccessError};
use crate::protocol::Logins;

/// Where a client is, as far as the server can tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientPlace {
    /// On the machine of the server or the proxy to which it has connected.
    ThisMachine,
    /// On another machine, or behind a reverse proxy.
    Elsewhere,
}

impl ClientPlace {
    /// The place of the other end of a connection.
    pub fn of(address: IpAddr) -> Self {
        // Sessions within the process have the unspecified address, from which no connection can come.
        let address = address.to_canonical();
        if address.is_loopback() || address.is_unspecified() { Self::ThisMachine } else { Self::Elsewhere }
    }
}

impl Access {
    /// Whether the clients at a place are kept out because `admin` has no password.
    pub(crate) fn is_closed_to(&self, place: ClientPlace, state: &State) -> bool {
        place == ClientPlace::Elsewhere
            && !self.options.allows_remote_admin_without_password
            && !Logins::required(state)
    }

    /// Fails if they are. `state` must be as new as the one in which the client's password is looked up.
    pub fn check_place(&self, place: ClientPlace, state: &State) -> Result<(), AccessError> {
        if self.is_closed_to(place, state) {
            return Err(self.refused(AccessError::NoPassword));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_addresses_are_on_this_machine() {
        let place = |text: &str| ClientPlace::of(text.parse().expect("an address"));
        for address in ["127.0.0.1", "127.0.0.2", "::1", "::ffff:127.0.0.1"] {
            assert_eq!(place(address), ClientPlace::ThisMachine, "{address}");
        }
        for address in ["192.0.2.1", "172.17.0.1", "::ffff:10.0.0.1", "fe80::1"] {
            assert_eq!(place(address), ClientPlace::Elsewhere, "{address}");
        }
    }
}
