//! The error of encoding or decoding a binary document, with the path of the field at fault.

use std::fmt::{self, Display, Write};
use std::io;

use serde::de::value::Error as Standard;

use crate::duplicates;
use crate::fault::{Fault, Identify, Part, Request};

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
    fault: Fault,
    /// From the innermost to the outermost.
    parts: Vec<Part>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Name(String),
    Index(usize),
}

impl Error {
    #[cold]
    pub(crate) fn new(message: &dyn Display) -> Self {
        // The trace of a type causes an error for each of its parts, so the text is allocated once.
        let mut text = String::with_capacity(96);
        let _ = write!(text, "{message}");
        Self(Box::new(Details {
            message: shortened(text, MESSAGE_MAX),
            path: Vec::new(),
            fault: Fault::Other,
            parts: Vec::new(),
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
        self.0
            .path
            .push(Step::Name(shortened(name.to_owned(), NAME_MAX)));
        self
    }

    #[cold]
    pub(crate) fn at_index(mut self, index: usize) -> Self {
        self.0.path.push(Step::Index(index));
        self
    }

    #[cold]
    fn because(mut self, fault: Fault) -> Self {
        self.0.fault = fault;
        self
    }

    #[cold]
    pub(crate) fn asking(self, request: Request) -> Self {
        self.because(Fault::Mismatch(request, None))
    }

    #[cold]
    pub(crate) fn asking_for(self, request: Request, value: Identify) -> Self {
        self.because(Fault::Mismatch(request, Some(value())))
    }

    #[cold]
    pub(crate) fn in_value(self, declared: Identify) -> Self {
        self.in_part(declared, false)
    }

    #[cold]
    pub(crate) fn in_key(self, declared: Identify) -> Self {
        self.in_part(declared, true)
    }

    #[cold]
    pub(crate) fn in_newtype(mut self, newtype: Identify, option: Identify) -> Self {
        if let Some(content) = self.0.parts.last_mut() {
            content.newtype = Some([newtype(), option()]);
        }
        self
    }

    fn in_part(mut self, declared: Identify, is_key: bool) -> Self {
        let declared = declared();
        self.0.parts.push(Part {
            declared,
            is_key,
            newtype: None,
        });
        self
    }

    /// Returns the reason.
    #[doc(hidden)]
    pub fn fault(&self) -> Fault {
        self.0.fault
    }

    /// Returns the parts of the value around the fault, from the innermost to the outermost.
    #[doc(hidden)]
    pub fn parts(&self) -> &[Part] {
        &self.0.parts
    }

    /// Returns the message without the field.
    pub fn message(&self) -> &str {
        &self.0.message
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

fn shortened(mut text: String, characters: usize) -> String {
    if text.len() > characters
        && let Some((end, _)) = text.char_indices().nth(characters)
    {
        text.replace_range(end.., "…");
    }
    text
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
        Self::new(&Standard::unknown_variant(variant, expected))
            .because(Fault::UnknownVariant(expected))
    }

    fn unknown_field(field: &str, expected: &'static [&'static str]) -> Self {
        Self::new(&Standard::unknown_field(field, expected)).because(Fault::UnknownField)
    }

    fn missing_field(field: &'static str) -> Self {
        Self::new(&Standard::missing_field(field)).because(Fault::MissingField(field))
    }

    fn duplicate_field(field: &'static str) -> Self {
        duplicates::record(field);
        Self::new(&Standard::duplicate_field(field)).because(Fault::DuplicateField(field))
    }

    fn custom<T: Display>(message: T) -> Self {
        Self::new(&message)
    }
}
