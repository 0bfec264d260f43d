//! Probes: values that a type refuses, so that it says what it expects in their place.
//!
//! Within `flatten`, `tag` and `untagged`, serde reads from its own buffer, and may discard an error. But it constructs each one by
//! the deserializer's [`Error`], which records it.

use std::cell::RefCell;
use std::fmt::{self, Display};
use std::panic::{AssertUnwindSafe, catch_unwind};

use serde::de::{self, Expected, Unexpected};

const FRACTION: f64 = 0.731_933_593_75;
const TEXT: &str = "(probe)";
const ANSWERS_MAX: usize = 4_096;

thread_local! {
    /// The answers, while a type is being asked.
    static ANSWERS: RefCell<Option<Vec<Answer>>> = const { RefCell::new(None) };
}

/// A value that is recognized in an error. It displays as JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    /// Bytes that are no UTF-8, and hold this number.
    Bytes(u32),
    /// A fraction that holds this number.
    Float(u32),
    /// A text.
    Text,
    /// `null`.
    Null,
}

/// The refusal of a [`Probe`].
#[derive(Clone, Debug)]
pub struct Answer {
    /// The refused value.
    pub probe: Probe,
    /// The visitor's description of itself, such as `u8`.
    pub expected: String,
    /// Whether it has ended the read. An untagged enum and a flattened `Option` go on.
    pub is_final: bool,
}

/// The error that has ended a read.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The message, without a path.
    pub reason: String,
    /// What it is about, if serde says so.
    pub culprit: Option<Culprit>,
}

/// The subject of an error that has no path to it.
#[derive(Clone, Debug)]
pub enum Culprit {
    /// A required field that the object lacks.
    MissingField(&'static str),
    /// A text that names no variant.
    UnknownVariant(String),
}

impl Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Bytes(number) => write!(f, r#"{{"$bytes":"fffefd{number:08x}"}}"#),
            Self::Float(number) => write!(f, "{}", f64::from(number) + FRACTION),
            Self::Text => write!(f, "\"{TEXT}\""),
            Self::Null => f.write_str("null"),
        }
    }
}

/// Runs the read of a document that has probes, and returns their refusals in order.
pub(super) fn answers(read: impl FnOnce() -> Result<(), Error>) -> Vec<Answer> {
    ANSWERS.set(Some(Vec::new()));

    let result = catch_unwind(AssertUnwindSafe(read));
    let mut answers = ANSWERS.take().unwrap_or_default();
    if let (Some(last), Ok(Err(error))) = (answers.last_mut(), result) {
        last.is_final = error.is_answer;
    }
    answers
}

/// Records the refusal of a probe. Returns false for another value.
#[allow(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    clippy::float_cmp
)] // A probe is exact.
fn record(found: Unexpected<'_>, expected: &dyn Expected) -> bool {
    let probe = match found {
        Unexpected::Bytes(&[0xff, 0xfe, 0xfd, a, b, c, d]) => {
            Probe::Bytes(u32::from_be_bytes([a, b, c, d]))
        }
        Unexpected::Float(number) if number.fract() == FRACTION => Probe::Float(number as u32),
        Unexpected::Str(TEXT) => Probe::Text,
        Unexpected::Unit => Probe::Null,
        _ => return false,
    };
    if let Some(mut answers) = ANSWERS.take() {
        if answers.len() < ANSWERS_MAX {
            answers.push(Answer {
                probe,
                expected: expected.to_string(),
                is_final: false,
            });
        }
        ANSWERS.set(Some(answers));
    }
    true
}

/// The error of the JSON deserializer.
#[derive(Debug)]
pub(crate) struct Error {
    cause: serde_json::Error,
    /// Whether it is the refusal of a probe.
    is_answer: bool,
    culprit: Option<Box<Culprit>>,
}

impl Error {
    /// Returns the error for an unexpected value, which it records if that is a probe.
    pub(super) fn mismatch(
        cause: serde_json::Error,
        found: Unexpected<'_>,
        expected: &dyn Expected,
    ) -> Self {
        Self {
            cause,
            is_answer: record(found, expected),
            culprit: None,
        }
    }

    fn about(cause: serde_json::Error, culprit: Culprit) -> Self {
        Self {
            culprit: Some(Box::new(culprit)),
            ..cause.into()
        }
    }

    /// Returns the required field that an object lacks.
    pub(super) fn missing(&self) -> Option<&'static str> {
        match self.culprit.as_deref()? {
            Culprit::MissingField(name) => Some(name),
            Culprit::UnknownVariant(_) => None,
        }
    }

    pub(super) fn into_failure(self) -> Failure {
        Failure {
            reason: self.cause.to_string(),
            culprit: self.culprit.map(|culprit| *culprit),
        }
    }
}

impl From<serde_json::Error> for Error {
    fn from(error: serde_json::Error) -> Self {
        Self {
            cause: error,
            is_answer: false,
            culprit: None,
        }
    }
}

impl Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.cause.fmt(f)
    }
}

impl std::error::Error for Error {}

impl de::Error for Error {
    fn custom<T: Display>(message: T) -> Self {
        serde_json::Error::custom(message).into()
    }

    fn missing_field(name: &'static str) -> Self {
        Self::about(de::Error::missing_field(name), Culprit::MissingField(name))
    }

    fn unknown_variant(name: &str, expected: &'static [&'static str]) -> Self {
        Self::about(
            de::Error::unknown_variant(name, expected),
            Culprit::UnknownVariant(name.to_owned()),
        )
    }

    fn invalid_type(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        Self::mismatch(de::Error::invalid_type(found, expected), found, expected)
    }

    fn invalid_value(found: Unexpected<'_>, expected: &dyn Expected) -> Self {
        serde_json::Error::invalid_value(found, expected).into()
    }
}
