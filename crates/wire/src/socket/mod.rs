//! UDP and TCP sockets that behave alike on all systems.
//!
//! The address `[::]` is dual-stack everywhere: it also serves IPv4, which is not the default of Windows. On a machine
//! without IPv6 it stands for `0.0.0.0`.

mod plain_udp;
mod platform;

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::Arc;

use quinn::udp::UdpSocketState;
use quinn::{AsyncUdpSocket, Endpoint, EndpointConfig, Runtime, ServerConfig, TokioRuntime};
use socket2::{Domain, Socket, Type};
use tokio::net::TcpListener;

use self::plain_udp::PlainUdp;

/// The most connections that wait to be accepted.
const BACKLOG: i32 = 1_024;

/// Binds a UDP socket. If it `is_shared`, other shared sockets may bind the same address.
///
/// # Errors
///
/// Fails if the address is taken or is not of this machine.
pub fn bind_udp(address: SocketAddr, is_shared: bool) -> io::Result<UdpSocket> {
    let (socket, address) = create(address, Type::DGRAM)?;
    platform::configure_udp(&socket, is_shared)?;
    socket.bind(&address.into())?;
    Ok(socket.into())
}

/// Listens on the first of `addresses` that can be bound, in the current runtime.
///
/// # Errors
///
/// That of the last address.
pub fn bind_tcp(addresses: impl IntoIterator<Item = SocketAddr>) -> io::Result<TcpListener> {
    let listen = |address| {
        let (socket, address) = create(address, Type::STREAM)?;
        platform::configure_listener(&socket)?;
        socket.set_nonblocking(true)?;
        socket.bind(&address.into())?;
        socket.listen(BACKLOG)?;
        TcpListener::from_std(socket.into())
    };
    let none = io::Error::new(io::ErrorKind::InvalidInput, "the host has no address");
    let mut bound = Err(none);
    for address in addresses {
        bound = bound.or_else(|_| listen(address));
    }
    bound
}

/// Returns an unbound socket, and the address to bind it to.
fn create(address: SocketAddr, kind: Type) -> io::Result<(Socket, SocketAddr)> {
    let socket = match Socket::new(Domain::for_address(address), kind, None) {
        Err(_) if address.ip() == Ipv6Addr::UNSPECIFIED => {
            return create((Ipv4Addr::UNSPECIFIED, address.port()).into(), kind);
        }
        socket => socket?,
    };
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    Ok((socket, address))
}

/// Registers a socket for QUIC with the current runtime. It uses ECN and segmentation offload where the system has them.
///
/// # Errors
///
/// Fails if the runtime cannot poll the socket.
pub fn register_udp(socket: UdpSocket) -> io::Result<Arc<dyn AsyncUdpSocket>> {
    match UdpSocketState::new((&socket).into()) {
        Ok(_) => TokioRuntime.wrap_udp_socket(socket),
        Err(_) => Ok(Arc::new(PlainUdp::new(socket)?)),
    }
}

/// Starts a QUIC endpoint on a socket, in the current runtime.
///
/// # Errors
///
/// Those of [`register_udp`].
pub fn quic_endpoint(
    socket: UdpSocket,
    config: EndpointConfig,
    server: Option<ServerConfig>,
) -> io::Result<Endpoint> {
    Endpoint::new_with_abstract_socket(
        config,
        server,
        register_udp(socket)?,
        Arc::new(TokioRuntime),
    )
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;
    use std::time::Duration;

    use super::*;

    fn any() -> SocketAddr {
        (Ipv6Addr::UNSPECIFIED, 0).into()
    }

    #[tokio::test]
    async fn the_unspecified_address_also_serves_ipv4() {
        let listener = bind_tcp([any()]).unwrap();
        TcpStream::connect((Ipv4Addr::LOCALHOST, listener.local_addr().unwrap().port())).unwrap();

        let socket = bind_udp(any(), false).unwrap();
        let target = (Ipv4Addr::LOCALHOST, socket.local_addr().unwrap().port());
        UdpSocket::bind("127.0.0.1:0")
            .unwrap()
            .send_to(b"ping", target)
            .unwrap();
        socket
            .set_read_timeout(Some(Duration::from_secs(30)))
            .unwrap();
        assert_eq!(socket.recv_from(&mut [0; 8]).unwrap().0, 4);
    }

    #[tokio::test]
    async fn a_port_is_shared_only_on_request() {
        for is_shared in [false, true] {
            let first = bind_udp(any(), is_shared).unwrap();
            assert_eq!(
                bind_udp(first.local_addr().unwrap(), is_shared).is_ok(),
                is_shared
            );
        }
        let listener = bind_tcp([any()]).unwrap();
        let taken = listener.local_addr().unwrap();
        assert!(bind_tcp([taken]).is_err());
        assert!(bind_tcp([taken, any()]).is_ok());
    }
}
