//! The frame format of the RPC protocol: `length: u24, kind: u8, id: u32`, little-endian, then `length` bytes.

use crate::framing::Framing;

const FRAMING: Framing<3, 4> = Framing {
    body_bytes_max: FRAME_BYTES_MAX,
};

/// The longest body of a frame. A longer body is split into frames, which limits head-of-line blocking.
pub(crate) const FRAME_BYTES_MAX: usize = 64 << 10;

/// The type of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Kind {
    /// The first frame of either side.
    Hello = 0,
    /// A part of a long body. The first one begins with the length of the whole body, 4 bytes.
    Part = 1,
    /// The last or only frame of a request.
    Request = 2,
    /// The last or only frame of a response.
    Response = 3,
    /// The request has failed.
    Fault = 4,
    /// Cancels a request, or ends a subscriber.
    Cancel = 5,
    /// Grants credit, 4 bytes: for the pushes of this id, or for requests if it is 0.
    Credit = 6,
    /// A message for a subscriber, or a page before a response.
    Push = 7,
    Ping = 8,
    Pong = 9,
    /// There will be no new requests. A code, 2 bytes, and a text.
    Bye = 10,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Frame<'a> {
    /// None for a kind that may be skipped.
    pub kind: Option<Kind>,
    pub id: u32,
    pub body: &'a [u8],
}

/// Unknown kinds from this number on are skipped.
const FIRST_OPTIONAL_KIND: u8 = 128;

const KINDS: [Kind; 11] = [
    Kind::Hello,
    Kind::Part,
    Kind::Request,
    Kind::Response,
    Kind::Fault,
    Kind::Cancel,
    Kind::Credit,
    Kind::Push,
    Kind::Ping,
    Kind::Pong,
    Kind::Bye,
];

/// Adds a frame to `to`. The body has at most [`FRAME_BYTES_MAX`] bytes, in one piece or two.
pub(crate) fn write(to: &mut Vec<u8>, kind: Kind, id: u32, prefix: &[u8], body: &[u8]) {
    FRAMING.write_header(to, kind as u8, id.to_le_bytes(), prefix.len() + body.len());
    to.extend_from_slice(prefix);
    to.extend_from_slice(body);
}

/// Returns the first frame of `bytes` and its length, or `None` if it is incomplete. An invalid header fails at once.
pub(crate) fn read(bytes: &[u8]) -> Result<Option<(Frame<'_>, usize)>, &'static str> {
    let mut rest = bytes;
    let frame = FRAMING.read(&mut rest, |kind| {
        let known = KINDS.get(usize::from(kind)).copied();
        (known.is_some() || kind >= FIRST_OPTIONAL_KIND).then_some(known)
    })?;
    Ok(frame.map(|(kind, id, body)| {
        let id = u32::from_le_bytes(id);
        (Frame { kind, id, body }, bytes.len() - rest.len())
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kinds_have_the_numbers_of_the_protocol() {
        for (number, kind) in KINDS.into_iter().enumerate() {
            assert_eq!(kind as usize, number);
        }
    }

    #[test]
    fn a_frame_has_these_bytes() {
        let mut bytes = Vec::new();
        write(&mut bytes, Kind::Response, 258, b"a", b"bc");
        assert_eq!(bytes, *b"\x03\0\0\x03\x02\x01\0\0abc");
        let frame = Frame {
            kind: Some(Kind::Response),
            id: 258,
            body: b"abc",
        };
        assert_eq!(read(&bytes), Ok(Some((frame, 11))));
        for cut in 0..bytes.len() {
            assert_eq!(read(&bytes[..cut]), Ok(None));
        }
    }

    #[test]
    fn invalid_headers_fail_at_once_and_new_kinds_are_skipped() {
        assert!(read(b"\x01\0\x01\x02\0\0\0\0").is_err());
        assert!(read(b"\0\0\0\x0b\0\0\0\0").is_err());
        let (skipped, _) = read(b"\0\0\0\x80\0\0\0\0").unwrap().unwrap();
        assert_eq!(skipped.kind, None);
    }
}
