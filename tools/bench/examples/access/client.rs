//! A minimal blocking HTTP/1.1 client, whose own time hides little of the server's.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::thread::JoinHandle;

use crate::Result;

/// One connection, and the headers of all its requests.
pub struct Client(BufReader<TcpStream>, String);

impl Client {
    pub fn connect(port: u16, headers: &str) -> Result<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_nodelay(true)?;
        Ok(Self(
            BufReader::new(stream),
            format!("Host: localhost\r\nSec-Fetch-Site: same-origin\r\n{headers}"),
        ))
    }

    /// Returns the body of a successful response, which is empty for a stream.
    pub fn send(&mut self, method: &str, target: &str, body: &str) -> Result<String> {
        let Self(stream, headers) = self;
        let request = format!(
            "{method} /api/{target} HTTP/1.1\r\n{headers}Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.get_mut().write_all(request.as_bytes())?;
        let (mut head, mut body) = (String::new(), String::new());
        while stream.read_line(&mut head)? > 2 {}
        let length = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: "));
        stream
            .take(length.unwrap_or("0").parse()?)
            .read_to_string(&mut body)?;
        if !head.starts_with("HTTP/1.1 2") {
            return Err(format!("{target}: {head}{body}").into());
        }
        Ok(body)
    }

    /// Returns the bytes of a stream up to the end of its next event.
    pub fn event_bytes(&mut self) -> Result<usize> {
        let mut text = String::new();
        while !(text.contains("\ndata:") && text.ends_with("\n\n")) {
            crate::check(self.0.read_line(&mut text)? > 0, "a stream has ended")?;
        }
        Ok(text.len())
    }

    /// Starts a live query, and counts its events.
    pub fn listen(port: u16, token: &str, target: &str) -> Result<Listener> {
        let mut client = Self::connect(
            port,
            &format!("Authorization: Bearer {token}\r\nAccept: text/event-stream\r\n"),
        )?;
        client.send("GET", target, "")?;
        let socket = client.0.get_ref().try_clone()?;
        let lines = client.0.lines().map_while(Result::ok);
        Ok(Listener(
            socket,
            std::thread::spawn(|| lines.filter(|line| line.starts_with("data:")).count()),
        ))
    }
}

pub struct Listener(TcpStream, JoinHandle<usize>);

impl Listener {
    /// Disconnects, and returns the number of events.
    pub fn end(self) -> Result<usize> {
        self.0.shutdown(Shutdown::Both)?;
        Ok(self.1.join().map_err(|_| "a listener has panicked")?)
    }
}
