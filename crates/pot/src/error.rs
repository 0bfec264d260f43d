//! The error of encoding or decoding a binary document, with the path of the field at fault.

use std::fmt::{self, Display, Write};
use std::io;

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

/// The most characters of a message, and of a name in a path. Both can repeat the input.
const MESSAGE_MAX: usize = 400;
const NAME_MAX: usize = 64;
/// A longer path is shown by its first steps.
const STEPS_MAX: usize = 12;

/// A value could not be read or written. It is displayed as ``field `items[2].price`: expected u32, found `None` ``.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(Box<Details>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Details {
    message: String,
    /// From the innermost step to the outermost.
    path: Vec<Step>,
    expected_names: &'static [&'static str],
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Name(String),
    Index(usize),
}

impl Error {
    #[cold]
    pub(crate) fn new(message: &dyn Display) -> Self {
        Self(Box::new(Details {
            message: shortened(&message.to_string(), MESSAGE_MAX),
            path: Vec::new(),
            expected_names: &[],
        }))
    }

    #[cold]
    pub(crate) fn malformed() -> Self {
        Self::new(&"the Pot data is truncated or malformed")
    }

    #[cold]
    pub(crate) fn too_deep() -> Self {
        Self::new(&"it is nested more than 256 levels deep")
    }

    #[cold]
    pub(crate) fn in_field(mut self, name: &str) -> Self {
        self.0.path.push(Step::Name(shortened(name, NAME_MAX)));
        self
    }

    #[cold]
    pub(crate) fn at_index(mut self, index: usize) -> Self {
        self.0.path.push(Step::Index(index));
        self
    }

    #[cold]
    pub(crate) fn expecting(mut self, names: &'static [&'static str]) -> Self {
        self.0.expected_names = names;
        self
    }

    /// Returns the message without the field.
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// Returns the type's fields if a value was no struct, or its variants if a name was none of them. Otherwise it is empty.
    #[doc(hidden)]
    pub fn expected_names(&self) -> &'static [&'static str] {
        self.0.expected_names
    }

    /// Returns the number of steps of the path to the [field](Self::field).
    #[doc(hidden)]
    pub fn depth(&self) -> usize {
        self.0.path.len()
    }

    /// Returns the path of the field at fault, such as `items[2].price`, or `None` if that is the whole value.
    ///
    /// It ends at an internally tagged or untagged enum, and at a struct with flattened fields: serde reads these from a buffer.
    pub fn field(&self) -> Option<String> {
        let mut path = String::new();
        for (index, step) in self.0.path.iter().rev().take(STEPS_MAX).enumerate() {
            let _ = match step {
                Step::Name(name) if index == 0 => write!(path, "{name}"),
                Step::Name(name) => write!(path, ".{name}"),
                Step::Index(index) => write!(path, "[{index}]"),
            };
        }
        if self.0.path.len() > STEPS_MAX {
            path.push('…');
        }
        (!self.0.path.is_empty()).then_some(path)
    }
}

fn shortened(text: &str, characters: usize) -> String {
    match text.char_indices().nth(characters) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.field() {
            Some(field) => write!(f, "field `{field}`: {}", self.0.message),
            None => f.write_str(&self.0.message),
        }
    }
}

impl std::error::Error for Error {}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::new(&error)
    }
}

impl serde::ser::Error for Error {
    fn custom<T: Display>(message: T) -> Self {
        Self::new(&message)
    }
}

impl serde::de::Error for Error {
    fn unknown_variant(variant: &str, expected: &'static [&'static str]) -> Self {
        Self::new(&serde::de::value::Error::unknown_variant(variant, expected)).expecting(expected)
    }

    fn custom<T: Display>(message: T) -> Self {
        Self::new(&message)
    }
}
