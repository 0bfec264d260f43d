//! The tokenizer of Pot, the self-describing binary format of documents. It resolves interned field names and tracks
//! nesting, independently of serde.

use std::fmt::{self, Display};

use crate::atom::{self, DEPTH_MAX, Header, REPEATED_NAME_MAX, ROOT};
use crate::guess::{Guess, Guesses};
use crate::{Error, Result, half};

/// Reads all of `input` with `attempt`, which is repeated while there are [other guesses](crate::guess). Returns the first error.
pub(crate) fn read<'de, T>(
    input: &'de [u8],
    mut attempt: impl FnMut(&mut Reader<'de>) -> Result<T>,
) -> Result<T> {
    let mut reader = Reader::new(input, Guesses::default())?;
    loop {
        let error = match attempt(&mut reader) {
            Ok(value) if reader.rest.is_empty() => return Ok(value),
            Ok(_) => Error::new(&"there are trailing bytes after the value"),
            Err(error) => error,
        };
        reader.retry(error)?;
    }
}

/// Returns a reader at the value of a field of the root struct.
#[inline]
pub(crate) fn seek_field<'de>(input: &'de [u8], name: &'static str) -> Option<Reader<'de>> {
    let mut reader = Reader::new(input, Guesses::default()).ok()?;
    let Ok(Token::Map(mut left)) = reader.token() else {
        return None;
    };
    while reader.has_entry(&mut left) {
        if reader.field(Some(name)).ok()? == name {
            return Some(reader);
        }
        reader.skip().ok()?;
    }
    None
}

/// The meaning of an atom.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Token<'de> {
    /// Each inside of that many `Some`s.
    None(u8),
    Unit(u8),
    Bool(bool),
    Signed(i128),
    Unsigned(u128),
    Float(f64),
    Char(char),
    /// Text, a field's name or a unit variant.
    Text(&'de str),
    Bytes(&'de [u8]),
    /// The number of elements that follow.
    List(usize),
    /// The number of entries that follow, unless [`End`](Self::End) does.
    Map(Option<usize>),
    End,
    /// Its name follows.
    Variant,
}

#[derive(Debug)]
pub(crate) struct Reader<'de> {
    input: &'de [u8],
    pub rest: &'de [u8],
    /// Whether the input has marks and human-readable forms. Without them it is as the crate `pot` writes it.
    pub is_marked: bool,
    depth: usize,
    pub guesses: Guesses,
    /// The error of the first attempt, in a later one.
    first_error: Option<Error>,
    /// The length of `rest` at the last key of a map.
    pub key_at: usize,
    /// The length of `rest` at the last `Some`, and the nesting depth of `Some`s at that offset.
    somes: (usize, u8),
    /// The names of the symbols before `unscanned`. They are collected when one is referred to.
    symbols: Vec<&'de str>,
    unscanned: &'de [u8],
    /// The remaining budget for text expanded from symbol references, in bytes.
    expansion_budget: usize,
}

impl<'de> Reader<'de> {
    #[inline]
    fn new(input: &'de [u8], guesses: Guesses) -> Result<Self> {
        let rest = match input.strip_prefix(&atom::MAGIC) {
            Some([atom::VERSION_0 | atom::VERSION_1, rest @ ..]) => rest,
            Some([_, ..]) => return Err(Error::new(&"it is Pot of an unknown version")),
            _ => return Err(Error::new(&"it is not Pot")),
        };
        Ok(Self {
            input,
            rest,
            is_marked: Header::split(rest).is_some_and(|(root, _)| root.padding > 0),
            depth: 0,
            guesses,
            first_error: None,
            key_at: 0,
            somes: (0, 0),
            symbols: Vec::new(),
            unscanned: rest,
            expansion_budget: (input.len() + 1_024).saturating_mul(REPEATED_NAME_MAX),
        })
    }

    /// Starts over with the next guesses. Returns the first error if there are none.
    #[cold]
    fn retry(&mut self, error: Error) -> Result<()> {
        let error = self.first_error.take().unwrap_or(error);
        let Some(guesses) = self.guesses.next() else {
            return Err(error);
        };
        *self = Self::new(self.input, guesses)?;
        self.first_error = Some(error);
        Ok(())
    }

    pub fn token(&mut self) -> Result<Token<'de>> {
        let is_root = self.rest.len() + ROOT == self.input.len();
        let (header, content, rest) = atom::split(self.rest).ok_or_else(Error::malformed)?;
        let mark = header.padding - u8::from(is_root && self.is_marked);
        self.rest = rest;
        // Each element takes at least one byte, so the input's size bounds any allocation.
        let count = || {
            usize::try_from(header.argument)
                .ok()
                .filter(|count| *count <= rest.len())
        };
        let token = match header.kind {
            atom::SPECIAL => special(header.argument, mark),
            atom::SIGNED => signed(content).map(Token::Signed),
            atom::UNSIGNED if mark == 0 => unsigned(content).map(Token::Unsigned),
            atom::UNSIGNED => unsigned(content).and_then(character).map(Token::Char),
            atom::FLOAT => float(content).map(Token::Float),
            atom::LIST => count().map(Token::List),
            atom::MAP => count().map(|count| Token::Map(Some(count))),
            atom::SYMBOL if header.defines_symbol() => {
                str::from_utf8(content).ok().map(Token::Text)
            }
            atom::SYMBOL => Some(Token::Text(self.symbol(header.argument >> 1)?)),
            _ if mark > 0 => Some(Token::Bytes(content)),
            _ => Some(str::from_utf8(content).map_or(Token::Bytes(content), Token::Text)),
        };
        token.ok_or_else(Error::malformed)
    }

    /// Returns the next token, and leaves it unread.
    pub fn peek(&mut self) -> Result<Token<'de>> {
        let (rest, expansion_budget) = (self.rest, self.expansion_budget);
        let token = self.token();
        (self.rest, self.expansion_budget) = (rest, expansion_budget);
        token
    }

    /// Returns the kind of the next atom.
    #[inline]
    pub fn kind(&self) -> Option<u8> {
        self.rest.first().map(|first| first & atom::KIND)
    }

    fn symbol(&mut self, id: u64) -> Result<&'de str> {
        let id = usize::try_from(id).unwrap_or(usize::MAX);
        while self.symbols.len() <= id && self.unscanned.len() > self.rest.len() {
            let (header, name, rest) = atom::split(self.unscanned).ok_or_else(Error::malformed)?;
            if header.defines_symbol() {
                self.symbols
                    .push(str::from_utf8(name).map_err(|_| Error::malformed())?);
            }
            self.unscanned = rest;
        }
        let name = *self.symbols.get(id).ok_or_else(Error::malformed)?;
        let left = self.expansion_budget.checked_sub(name.len());
        self.expansion_budget = left.ok_or_else(|| Error::new(&"it repeats too much text"))?;
        Ok(name)
    }

    #[inline]
    pub fn enter(&mut self) -> Result<()> {
        if self.depth == DEPTH_MAX {
            return Err(Error::too_deep());
        }
        self.depth += 1;
        Ok(())
    }

    #[inline]
    pub fn leave(&mut self) {
        self.depth -= 1;
    }

    /// Returns the number of `Some`s entered around the next atom.
    #[inline]
    pub fn entered_somes(&self) -> u8 {
        self.somes_before(self.rest.len())
    }

    /// Returns the number of `Some`s entered around the atom that begins the last `length` bytes, unless a later one has any.
    #[inline]
    pub const fn somes_before(&self, length: usize) -> u8 {
        if self.somes.0 == length {
            self.somes.1
        } else {
            0
        }
    }

    /// Enters a `Some`. That reads nothing, so the count is what stops a recursive type.
    #[inline]
    pub fn enter_some(&mut self) -> Result<()> {
        let entered = self
            .entered_somes()
            .checked_add(1)
            .ok_or_else(Error::too_deep)?;
        self.somes = (self.rest.len(), entered);
        Ok(())
    }

    /// Decrements a map's `left` entries, or returns `false` at its end.
    #[inline]
    pub fn has_entry(&mut self, left: &mut Option<usize>) -> bool {
        match (left.as_mut(), self.rest) {
            (Some(0), _) => false,
            (Some(left), _) => {
                *left -= 1;
                true
            }
            (None, [atom::END, rest @ ..]) => {
                (self.rest, *left) = (rest, Some(0));
                false
            }
            (None, _) => true,
        }
    }

    /// Returns whether the input is version 0, which does not encode whether a variant has fields.
    pub fn is_version_0(&self) -> bool {
        self.input[ROOT - 1] == atom::VERSION_0
    }

    /// Returns whether the variant whose name was just read can have fields. In version 0, no value begins with a symbol.
    pub fn may_have_fields(&self) -> bool {
        let is_value = |first: &u8| first & atom::KIND != atom::SYMBOL && *first != atom::END;
        !self.is_version_0() || self.rest.first().is_some_and(is_value)
    }

    /// Returns whether the variant whose name was just read has fields, for a reader without its type.
    pub fn has_fields(&mut self) -> bool {
        let is_ambiguous = self.is_version_0() && self.rest.first() == Some(&atom::VARIANT);
        self.may_have_fields()
            && !(is_ambiguous && self.guesses.takes_alternative(Guess::VariantIsUnit))
    }

    /// Reads a value, and drops it.
    pub fn skip(&mut self) -> Result<()> {
        if self.kind() == Some(atom::BYTES) {
            (_, _, self.rest) = atom::split(self.rest).ok_or_else(Error::malformed)?;
            return Ok(());
        }
        let (mut left, width) = match self.token()? {
            Token::List(count) => (Some(count), 1),
            Token::Map(count) => (count, 2),
            Token::Variant => {
                self.name()?;
                (Some(self.has_fields().into()), 1)
            }
            Token::End => return Err(Error::malformed()),
            _ => return Ok(()),
        };
        while self.has_entry(&mut left) {
            self.enter()?;
            (0..width).try_for_each(|_| self.skip())?;
            self.leave();
        }
        Ok(())
    }

    /// Reads the name of a field or a variant.
    pub fn name(&mut self) -> Result<&'de str> {
        match self.token()? {
            Token::Text(name) => Ok(name),
            other => Err(other.unexpected("a name")),
        }
    }

    /// Reads the name of a field. Comparing it with the expected one is faster than validating it.
    #[inline]
    pub fn field(&mut self, expected: Option<&'static str>) -> Result<&'de str> {
        if let (Some((header, name, rest)), Some(expected)) = (atom::split(self.rest), expected)
            && header.defines_symbol()
            && is_same(name, expected.as_bytes())
        {
            self.rest = rest;
            return Ok(expected);
        }
        self.name()
    }
}

/// Compares two names, most of them without a call.
#[inline]
fn is_same(one: &[u8], other: &[u8]) -> bool {
    fn ends<const N: usize>(bytes: &[u8]) -> Option<(&[u8; N], &[u8; N])> {
        bytes.first_chunk().zip(bytes.last_chunk())
    }
    one.len() == other.len()
        && match one.len() {
            4..8 => ends::<4>(one) == ends::<4>(other),
            8..=16 => ends::<8>(one) == ends::<8>(other),
            _ => one == other,
        }
}

fn special(argument: u64, mark: u8) -> Option<Token<'static>> {
    Some(match argument.try_into().ok()? {
        atom::NONE => Token::None(mark),
        atom::UNIT => Token::Unit(mark),
        atom::FALSE => Token::Bool(false),
        atom::TRUE => Token::Bool(true),
        atom::VARIANT => Token::Variant,
        atom::OPEN_MAP => Token::Map(None),
        atom::END => Token::End,
        _ => return None,
    })
}

fn unsigned(content: &[u8]) -> Option<u128> {
    let mut bytes = [0; 16];
    bytes.get_mut(..content.len())?.copy_from_slice(content);
    Some(u128::from_le_bytes(bytes))
}

fn signed(content: &[u8]) -> Option<i128> {
    let number = unsigned(content)?.cast_signed();
    let unused = 128 - 8 * content.len();
    Some(number << unused >> unused)
}

pub(crate) fn character(number: u128) -> Option<char> {
    char::from_u32(number.try_into().ok()?)
}

#[inline]
pub(crate) fn float(content: &[u8]) -> Option<f64> {
    match *content {
        [low, high] => Some(half::widen(u16::from_le_bytes([low, high])).into()),
        [a, b, c, d] => Some(f32::from_le_bytes([a, b, c, d]).into()),
        _ => content.try_into().ok().map(f64::from_le_bytes),
    }
}

impl Token<'_> {
    #[cold]
    pub fn unexpected(self, expected: &str) -> Error {
        Error::new(&format_args!("expected {expected}, found {self}"))
    }
}

impl Display for Token<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None(_) => f.write_str("`None`"),
            Self::Unit(_) => f.write_str("`()` or null"),
            Self::Bool(value) => write!(f, "`{value}`"),
            Self::Signed(number) => write!(f, "the number {number}"),
            Self::Unsigned(number) => write!(f, "the number {number}"),
            Self::Float(number) => write!(f, "the number {number:?}"),
            Self::Char(_) => f.write_str("a character"),
            Self::Text(_) => f.write_str("text"),
            Self::Bytes(_) => f.write_str("bytes"),
            Self::List(_) => f.write_str("a list"),
            Self::Map(_) => f.write_str("a struct or map"),
            Self::End => f.write_str("the end of a map"),
            Self::Variant => f.write_str("a variant of an enum"),
        }
    }
}
