//! Tests of the choice of a transport, and of both directions of authentication on the loopback interface.

use std::io::ErrorKind;
use std::ops::Range;

use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::loopback::{self, MAGIC};
use super::{Listener, connect};

const PORT: Range<usize> = MAGIC.len()..MAGIC.len() + 2;

#[tokio::test]
async fn short_and_long_paths_are_reached_also_after_a_crash() {
    let above = tempfile::tempdir().unwrap();
    for length in [1, 110] {
        let folder = above.path().join("a".repeat(length));
        std::fs::create_dir(&folder).unwrap();
        for _ in 0..2 {
            assert!(connect(&folder).await.is_err());
            let listener = Listener::bind(&folder).await.unwrap();
            assert_eq!(
                matches!(listener, Listener::Unix(_)),
                cfg!(unix) && length == 1
            );
            let accept = async { listener.accept().await?.await };
            let (mut near, mut far) = tokio::try_join!(connect(&folder), accept).unwrap();
            near.write_u8(7).await.unwrap();
            near.flush().await.unwrap();
            assert_eq!(far.read_u8().await.unwrap(), 7);
        }
        #[cfg(unix)]
        {
            let file = folder.join(super::FILE_NAME).metadata().unwrap();
            assert_eq!(std::os::unix::fs::MetadataExt::mode(&file) & 0o777, 0o600);
        }
    }
}

#[tokio::test]
async fn a_peer_without_the_secret_is_refused() {
    let (listener, mut ticket) = loopback::Listener::bind().unwrap();
    ticket[PORT.end] ^= 1;
    let accept = async { listener.accept().await?.await };
    let (_stream, accepted) = tokio::join!(loopback::connect(&ticket), accept);
    assert_eq!(accepted.err().unwrap().kind(), ErrorKind::PermissionDenied);
}

#[tokio::test]
async fn another_listener_on_the_port_of_a_stale_ticket_is_refused() {
    let (_, mut stale) = loopback::Listener::bind().unwrap();
    let (impostor, ticket) = loopback::Listener::bind().unwrap();
    stale[PORT].copy_from_slice(&ticket[PORT]);
    let accept = async { impostor.accept().await?.await };
    let (connected, _) = tokio::join!(loopback::connect(&stale), accept);
    let error = connected.err().unwrap().to_string();
    assert!(error.contains("invalid peer certificate"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn silent_peers_time_out_on_both_sides() {
    let (listener, ticket) = loopback::Listener::bind().unwrap();
    let port = u16::from_be_bytes(ticket[PORT].try_into().unwrap());
    let _silent = std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
    for result in [
        listener.accept().await.unwrap().await,
        loopback::connect(&ticket).await,
    ] {
        assert_eq!(result.err().unwrap().kind(), ErrorKind::TimedOut);
    }
}

#[tokio::test]
async fn a_truncated_ticket_is_an_error() {
    let (_listener, ticket) = loopback::Listener::bind().unwrap();
    for length in 0..ticket.len() {
        let error = loopback::connect(&ticket[..length]).await.err().unwrap();
        assert_ne!(error.kind(), ErrorKind::TimedOut);
    }
}

/// FAT and SMB mounts have no sockets, and by default give every file the mode 0755. Only Unix has modes.
#[cfg(unix)]
#[test]
fn a_ticket_that_mere_readers_can_open_is_withdrawn() {
    use std::os::unix::fs::PermissionsExt;

    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join(super::FILE_NAME);
    for (mode, is_kept) in [
        (0o600, true),
        (0o777, true),
        (0o755, false),
        (0o640, false),
        (0o664, false),
    ] {
        std::fs::write(&file, "").unwrap();
        std::fs::set_permissions(&file, PermissionsExt::from_mode(mode)).unwrap();
        assert_eq!(super::check_private(folder.path()).is_ok(), is_kept);
        assert_eq!(file.exists(), is_kept);
    }
}
