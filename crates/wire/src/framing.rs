//! The length-prefixed framing that the RPC protocol and the protocol between nodes share: a little-endian length, a
//! kind of one byte, an id, and then the body.

/// A frame format whose length has `LENGTH` bytes, at most 4, and whose id has `ID` bytes.
#[derive(Clone, Copy, Debug)]
pub struct Framing<const LENGTH: usize, const ID: usize> {
    /// The longest body of a frame.
    pub body_bytes_max: usize,
}

/// The kind, the id and the body of a frame.
type Parts<'a, Kind, const ID: usize> = (Kind, [u8; ID], &'a [u8]);

impl<const LENGTH: usize, const ID: usize> Framing<LENGTH, ID> {
    /// Appends the header of a frame whose body has `length` bytes.
    #[inline]
    pub fn write_header(self, to: &mut Vec<u8>, kind: u8, id: [u8; ID], length: usize) {
        debug_assert!(length <= self.body_bytes_max);
        to.extend_from_slice(&length.to_le_bytes()[..LENGTH]);
        to.push(kind);
        to.extend_from_slice(&id);
    }

    /// Removes the first frame from `bytes`, unless it is incomplete. Returns its kind, its id and its body.
    ///
    /// # Errors
    ///
    /// The frame is too long, or `parse_kind` returns `None`. The header suffices for that.
    #[inline]
    pub fn read<'a, Kind>(
        self,
        bytes: &mut &'a [u8],
        parse_kind: impl FnOnce(u8) -> Option<Kind>,
    ) -> Result<Option<Parts<'a, Kind, ID>>, &'static str> {
        let Some((length, [kind, rest @ ..])) = bytes.split_first_chunk::<LENGTH>() else {
            return Ok(None);
        };
        let Some((id, rest)) = rest.split_first_chunk() else {
            return Ok(None);
        };
        let length = length
            .iter()
            .rfold(0, |high, low| high << 8 | usize::from(*low));
        if length > self.body_bytes_max {
            return Err("a frame is too long");
        }
        let kind = parse_kind(*kind).ok_or("a frame has an unknown kind")?;
        Ok(rest.split_at_checked(length).map(|(body, rest)| {
            *bytes = rest;
            (kind, *id, body)
        }))
    }
}
