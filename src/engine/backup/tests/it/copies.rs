//! Copies for other servers of a cluster.

use photondb_backup::BackupStream;
use photondb_storage::Engine;

use crate::support::Server;

#[test]
fn unlike_a_base_a_copy_lets_the_log_go() {
    let server = Server::new();
    let keeps_log_of = |numbers| {
        let position = server.engine.applied();
        server.put_all(numbers);
        server.engine.checkpoint().unwrap();
        server.engine.log_since(position).is_ok()
    };
    server.put_all(1..=10);

    BackupStream::copy(server.engine.as_ref(), server.clock.as_ref()).unwrap();
    assert!(!keeps_log_of(11..=300));

    BackupStream::base(server.engine.as_ref(), server.clock.as_ref()).unwrap();
    assert!(keeps_log_of(301..=600));
}
