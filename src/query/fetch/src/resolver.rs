//! Resolving host names, and refusing private addresses if the server requires that.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ureq::Error;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::NextTimeout;

/// Resolves the address to which a request connects.
#[derive(Debug, Default)]
pub(crate) struct HostResolver {
    system: DefaultResolver,
    /// The proxy to connect to instead of the server.
    pub(crate) forward: Option<Uri>,
    /// Whether private addresses are refused.
    pub(crate) public_only: bool,
}

/// All addresses of a host are private, so the request was not sent.
#[derive(Debug, thiserror::Error)]
#[error("the address of the host is private")]
pub(crate) struct PrivateAddress;

impl Resolver for HostResolver {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        if let Some(proxy) = &self.forward {
            return self.system.resolve(proxy, config, timeout);
        }
        let found = self.system.resolve(uri, config, timeout)?;
        if !self.public_only {
            return Ok(found);
        }
        let mut public = self.empty();
        for address in found.iter().filter(|address| is_public(address.ip())) {
            public.push(*address);
        }
        if public.is_empty() {
            return Err(Error::Io(io::Error::new(io::ErrorKind::PermissionDenied, PrivateAddress)));
        }
        Ok(public)
    }
}

/// Whether an address is on the public internet, and not on this machine, in a private network or
/// the metadata service of a cloud.
pub(crate) fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_public_v4(address),
        IpAddr::V6(address) => is_public_v6(address),
    }
}

fn is_public_v4(address: Ipv4Addr) -> bool {
    let [first, second, third, _] = address.octets();
    let is_special = match (first, second, third) {
        // This network, carrier-grade NAT, protocol assignments, benchmarks.
        (0, _, _) | (100, 64..=127, _) | (192, 0, 0) | (198, 18 | 19, _) => true,
        // Multicast and reserved addresses.
        (224.., _, _) => true,
        _ => false,
    };
    !is_special
        && !address.is_loopback()
        && !address.is_private()
        && !address.is_link_local()
        && !address.is_documentation()
}

fn is_public_v6(address: Ipv6Addr) -> bool {
    let segments = address.segments();
    let v4 = |high: u16, low: u16| Ipv4Addr::from_bits(u32::from(high) << 16 | u32::from(low));
    // IPv6 addresses that contain an IPv4 address.
    match segments {
        [0, 0, 0, 0, 0, 0xffff, high, low] | [0x64, 0xff9b, 0, 0, 0, 0, high, low] => {
            return is_public_v4(v4(high, low));
        }
        [0x2002, high, low, ..] => return is_public_v4(v4(high, low)),
        _ => {}
    }
    // Global unicast, except documentation and the tunnels in 2001::/23.
    segments[0] & 0xe000 == 0x2000
        && !(segments[0] == 0x2001 && (segments[1] < 0x200 || segments[1] == 0xdb8))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn private_addresses_are_recognized() {
        for (text, public) in [
            ("93.184.215.14", true),
            ("172.32.0.1", true),
            ("2606:2800:21f::1", true),
            ("0.0.0.0", false),
            ("10.1.1.1", false),
            ("100.64.0.1", false),
            ("127.9.9.9", false),
            ("169.254.169.254", false),
            ("172.31.255.255", false),
            ("192.168.0.1", false),
            ("224.0.0.1", false),
            ("255.255.255.255", false),
            ("::", false),
            ("::1", false),
            ("::ffff:127.0.0.1", false),
            ("64:ff9b::a00:1", false),
            ("2002:7f00:1::", false),
            ("2001:db8::1", false),
            ("fd00::1", false),
            ("fe80::1", false),
        ] {
            let address = text.parse().unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!(is_public(address), public, "{text}");
        }
    }
}
