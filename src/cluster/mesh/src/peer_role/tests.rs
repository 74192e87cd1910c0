//! What servers accept from members and from proxies.

use std::net::Ipv4Addr;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use quinn::ConnectionError;
use tokio::runtime::Runtime;
use uuid::Uuid;

use super::*;
use crate::certificates::{AUTHORITY_VALID, Authority, Identity, RENEWAL_AGE};
use crate::endpoints::Dialer;
use crate::frames;
use crate::host::{Evacuation, Host};
use crate::mesh::{Mesh, MeshOptions};
use crate::relay::IncomingRelay;

/// The certificate of a proxy, and the one that earlier versions gave to proxies.
fn proxies(authority: &Authority) -> [Identity; 2] {
    [authority.proxy(), authority.issue(AUTHORITY_VALID)].map(|identity| identity.expect("a certificate"))
}

/// Echoes the requests of peers, and does nothing else.
struct Echo;

impl Host for Echo {
    fn handle_request(&self, request: &[u8]) -> Option<Vec<u8>> {
        Some(request.to_vec())
    }

    fn handle_shard_message(&self, _from: Uuid, _message: Bytes) -> Option<Vec<u8>> {
        None
    }

    fn can_take_replicas(&self, _server: Uuid) -> bool {
        false
    }

    fn is_backfilling(&self) -> bool {
        false
    }

    fn incomplete_tables(&self) -> Result<Vec<String>, String> {
        Ok(Vec::new())
    }

    fn evacuate(&self, _server: Uuid) -> Evacuation {
        Evacuation::Done
    }

    fn finish_upgrade(&self) -> Option<Result<bool, String>> {
        None
    }

    fn serve_relay(&self, _relay: IncomingRelay) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async {})
    }
}

/// A server that echoes the requests of peers, and its address.
fn server(credentials: Credentials) -> (Arc<Mesh>, String) {
    let mesh = Mesh::open(MeshOptions {
        addresses: vec![Ipv4Addr::LOCALHOST.into()],
        port: 0,
        address: String::new(),
        credentials,
    });
    let mesh = mesh.expect("it listens");
    mesh.set_host(Some(Arc::new(Echo)));
    let address = format!("127.0.0.1:{}", mesh.port());
    (mesh, address)
}

#[test]
fn roles_follow_from_names_and_lifetimes() {
    let authority = Authority::create().expect("an authority");
    let reader = RoleReader::new(&authority.clone().into_credentials().expect("a member")).expect("usable");
    let role = |identity: &Identity, time| reader.role(&identity.keys().chain[0], time);
    let now = SystemTime::now();
    for proxy in proxies(&authority) {
        for time in [now, now + 10 * YEAR, now + AUTHORITY_VALID - RENEWAL_AGE] {
            assert_eq!(role(&proxy, time), PeerRole::Proxy);
        }
    }
    for member in [authority.member(), authority.issue(Duration::from_hours(1))] {
        let member = member.expect("a certificate");
        for time in [now - RENEWAL_AGE, now, now + 2 * RENEWAL_AGE] {
            assert_eq!(role(&member, time), PeerRole::Member);
        }
    }
    // Provided certificates of servers can be valid for years.
    let provided = RoleReader { own_authority: None };
    let roles = proxies(&authority).map(|identity| provided.role(&identity.keys().chain[0], now));
    assert_eq!(roles, [PeerRole::Proxy, PeerRole::Member]);
}

#[test]
fn proxies_only_open_streams_for_calls_and_clients() {
    let allowed: Vec<u8> = (0..=u8::MAX).filter(|kind| PeerRole::Proxy.may_open(*kind)).collect();
    assert_eq!(allowed, b"CHLdfhq");
}

#[test]
fn requests_and_raft_messages_of_proxies_are_refused() {
    let authority = Authority::create().expect("an authority");
    Runtime::new().expect("a runtime").block_on(async {
        let member = authority.clone().into_credentials().expect("a member");
        let (_mesh, address) = server(member.clone());
        let ask = async |dialer: &Dialer| {
            let ((mut output, mut input), _) = dialer.stream(&address, kind::REQUEST).await.ok()?;
            frames::write(&mut output, b"request").await.ok()?;
            frames::read(&mut input).await
        };
        assert_eq!(ask(&Dialer::new(&member).expect("a socket")).await.as_deref(), Some(&b"request"[..]));
        for proxy in proxies(&authority) {
            let dialer = Dialer::new(&Credentials::Token(proxy)).expect("a socket").for_member();
            assert_eq!(ask(&dialer).await, None);
            let connection = dialer.connect(&address).await.expect("a connection");
            let mut messages = connection.open_uni().await.expect("a stream");
            frames::write(&mut messages, b"message").await.expect("sent");
            assert!(matches!(connection.closed().await, ConnectionError::ApplicationClosed(_)));
        }
    });
}

#[test]
fn proxies_cannot_pose_as_servers() {
    let authority = Authority::create().expect("an authority");
    Runtime::new().expect("a runtime").block_on(async {
        let dialer = Dialer::new(&authority.clone().into_credentials().expect("a member")).expect("a socket");
        for proxy in proxies(&authority) {
            let (_mesh, address) = server(Credentials::Token(proxy));
            let error = dialer.clone().for_member().connect(&address).await.expect_err("refused").to_string();
            assert!(error.contains("certificate"), "{error}");
        }
    });
}
