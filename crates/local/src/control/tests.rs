//! Tests of the choice of a transport, and of both directions of authentication on the loopback interface.

use std::io::{ErrorKind, Read, Write};
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use super::loopback::Ticket;
use super::socket::Listener;
use super::{ControlSocket, FILE_NAME, HANDSHAKES_MAX, Stream, connect, is_timeout};

const TIMEOUT: Duration = Duration::from_secs(30);

fn folder(length: usize) -> (tempfile::TempDir, PathBuf) {
    let above = tempfile::tempdir().unwrap();
    let folder = above.path().join("a".repeat(length));
    std::fs::create_dir(&folder).unwrap();
    (above, folder)
}

#[test]
fn short_and_long_paths_are_reached_also_after_a_crash() {
    for length in [1, 110] {
        let (_above, folder) = folder(length);
        for _ in 0..2 {
            assert!(connect(&folder, TIMEOUT).is_err());
            let listener = Listener::bind(&folder).unwrap();
            assert_eq!(listener.ticket.is_none(), cfg!(unix) && length == 1);
            thread::scope(|scope| {
                scope.spawn(|| connect(&folder, TIMEOUT).unwrap().write_all(&[7]).unwrap());
                let (mut far, mut received) = (listener.accept().unwrap(), [0]);
                listener.authenticate(&far).unwrap();
                far.read_exact(&mut received).unwrap();
                assert_eq!(received, [7]);
            });
        }
        #[cfg(unix)]
        {
            let file = folder.join(FILE_NAME).metadata().unwrap();
            assert_eq!(std::os::unix::fs::MetadataExt::mode(&file) & 0o777, 0o600);
        }
    }
}

#[test]
fn each_side_refuses_one_with_another_secret() {
    let (_above, folder) = folder(110);
    let listener = Listener::bind(&folder).unwrap();
    let stale = Ticket::new(listener.ticket.as_ref().unwrap().port).unwrap();
    let connected = thread::spawn(move || stale.connect(TIMEOUT).map(drop));
    let far = listener.accept().unwrap();
    assert!(far.local_addr().unwrap().ip().is_loopback());
    for result in [listener.authenticate(&far), connected.join().unwrap()] {
        assert_eq!(result.unwrap_err().kind(), ErrorKind::PermissionDenied);
    }
}

#[test]
fn a_silent_listener_is_a_timeout() {
    let (_above, folder) = folder(110);
    let _listener = Listener::bind(&folder).unwrap();
    assert!(is_timeout(
        &connect(&folder, Duration::from_millis(20)).unwrap_err()
    ));
}

#[test]
fn silent_anonymous_clients_keep_nobody_out() {
    let (_above, folder) = folder(110);
    let socket = ControlSocket::open(&folder, None, None).unwrap();
    let port = socket.acceptor.listener.ticket.as_ref().unwrap().port;
    let anonymous_clients = (0..=HANDSHAKES_MAX).map(|_| {
        let mut stream = Stream::connect(("127.0.0.1", port)).unwrap();
        stream.read_exact(&mut [0; 32]).unwrap();
        stream
    });
    let _anonymous_clients = anonymous_clients.collect::<Vec<_>>();
    assert!(socket.acceptor.handshakes.lock().unwrap().len() <= HANDSHAKES_MAX);
    connect(&folder, TIMEOUT).unwrap();
    drop(socket);
    assert!(!folder.join(FILE_NAME).exists());
}

#[test]
fn a_truncated_ticket_is_none() {
    let ticket = Ticket::new(1).unwrap().encode();
    assert!(Ticket::decode(&ticket).is_some());
    assert!((0..ticket.len()).all(|length| Ticket::decode(&ticket[..length]).is_none()));
}

/// FAT and SMB mounts have no sockets, and by default give every file the mode 0755. Only Unix has modes.
#[cfg(unix)]
#[test]
fn a_ticket_that_mere_readers_can_open_is_withdrawn() {
    use std::os::unix::fs::PermissionsExt;

    let (_above, folder) = folder(1);
    let file = folder.join(FILE_NAME);
    for (mode, is_kept) in [
        (0o600, true),
        (0o777, true),
        (0o755, false),
        (0o640, false),
        (0o664, false),
    ] {
        std::fs::write(&file, "").unwrap();
        std::fs::set_permissions(&file, PermissionsExt::from_mode(mode)).unwrap();
        assert_eq!(super::socket::check_private(&folder).is_ok(), is_kept);
        assert_eq!(file.exists(), is_kept);
    }
}
