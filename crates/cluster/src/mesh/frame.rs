//! The frame format between nodes: `length: u16, kind: u8, stream: u64`, little-endian, then `length` bytes.

use std::io::{self, ErrorKind};

const HEADER_BYTES: usize = 11;
/// A longer message is split into frames, between which other streams get their turn.
pub(super) const BODY_BYTES_MAX: usize = 16 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Begins a stream. The body is its header.
    Open = 0,
    /// A part of a message that continues.
    Part = 1,
    /// The last or only part of a message.
    Message = 2,
    /// Returns flow-control credit, as a `u64`.
    Credit = 3,
    /// Ends a stream in both directions.
    End = 4,
    Ping = 5,
    Pong = 6,
}

const KINDS: [Kind; 7] = [
    Kind::Open,
    Kind::Part,
    Kind::Message,
    Kind::Credit,
    Kind::End,
    Kind::Ping,
    Kind::Pong,
];

pub(super) struct Frame<'a> {
    pub kind: Kind,
    pub stream: u64,
    pub body: &'a [u8],
}

/// Appends a frame, whose body has at most [`BODY_BYTES_MAX`].
pub(super) fn write(to: &mut Vec<u8>, kind: Kind, stream: u64, body: &[u8]) {
    to.extend_from_slice(&body.len().to_le_bytes()[..2]);
    to.push(kind as u8);
    to.extend_from_slice(&stream.to_le_bytes());
    to.extend_from_slice(body);
}

/// Removes the first frame from `bytes`, unless it is incomplete.
pub(super) fn read<'a>(bytes: &mut &'a [u8]) -> io::Result<Option<Frame<'a>>> {
    let Some((&[low, high, kind, ref stream @ ..], rest)) =
        bytes.split_first_chunk::<HEADER_BYTES>()
    else {
        return Ok(None);
    };
    let length = usize::from(u16::from_le_bytes([low, high]));
    let (Some(&kind), ..=BODY_BYTES_MAX) = (KINDS.get(usize::from(kind)), length) else {
        return Err(violation("a frame has an invalid header"));
    };
    Ok(rest.split_at_checked(length).map(|(body, rest)| {
        *bytes = rest;
        let stream = u64::from_le_bytes(*stream);
        Frame { kind, stream, body }
    }))
}

/// A protocol violation of the peer, which ends the connection.
pub(super) fn violation(text: &'static str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, text)
}
