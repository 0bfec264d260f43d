//! The frame format between nodes: `length: u16, kind: u8, stream: u64`, little-endian, then `length` bytes.

use std::io::{self, ErrorKind};

use bonsaidb_wire::Framing;

const FRAMING: Framing<2, 8> = Framing {
    body_bytes_max: BODY_BYTES_MAX,
};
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

pub(super) const KINDS: [Kind; 7] = [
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
    FRAMING.write_header(to, kind as u8, stream.to_le_bytes(), body.len());
    to.extend_from_slice(body);
}

/// Removes the first frame from `bytes`, unless it is incomplete.
pub(super) fn read<'a>(bytes: &mut &'a [u8]) -> io::Result<Option<Frame<'a>>> {
    let frame = FRAMING.read(bytes, |kind| KINDS.get(usize::from(kind)).copied());
    Ok(frame.map_err(violation)?.map(|(kind, stream, body)| {
        let stream = u64::from_le_bytes(stream);
        Frame { kind, stream, body }
    }))
}

/// A protocol violation of the peer, which ends the connection.
pub(super) fn violation(text: &'static str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, text)
}

#[cfg(test)]
mod tests {
    use super::Kind::{Credit, End, Message, Open, Part, Ping, Pong};

    #[test]
    fn frame_bytes_are_stable() {
        for (number, kind) in (0..).zip([Open, Part, Message, Credit, End, Ping, Pong]) {
            let mut sent = Vec::new();
            super::write(&mut sent, kind, 0x0908, b"a");
            assert_eq!(sent, [1, 0, number, 8, 9, 0, 0, 0, 0, 0, 0, b'a']);
        }
    }
}
