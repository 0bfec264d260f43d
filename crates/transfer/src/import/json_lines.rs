//! The source of JSON documents: one in each line, or the elements of one array of objects, which count as lines.

use std::cell::RefCell;
use std::fmt;
use std::io::{self, BufRead, Read};

use serde::Deserializer;
use serde::de::{IgnoredAny, SeqAccess, Visitor};

use super::source::{Description, ROW_BYTES_MAX, Row, Source, text_input};
use crate::{Cell, Error, Result};

const TOO_LONG: &str = "the document has more than 256 MiB";

/// JSON lines, or one JSON array. Each document is `{"id": 42, "doc": {...}}`, as an export has it, or is bare.
#[derive(Debug)]
pub struct JsonLines<R> {
    name: String,
    input: R,
}

impl<R: Read> JsonLines<R> {
    /// Wraps an input, which needs no buffer. `name` identifies it when an import is resumed.
    pub fn new(name: impl Into<String>, input: R) -> Self {
        Self {
            name: name.into(),
            input,
        }
    }
}

impl<R: Read> Source for JsonLines<R> {
    fn describe(&self) -> Description {
        Description {
            name: self.name.clone(),
            unit: "line",
            size: None,
            columns: Vec::new(),
        }
    }

    fn read(&mut self, push: &mut dyn FnMut(Row<'_>) -> Result<()>) -> Result<()> {
        let mut input = text_input(&mut self.input)?;
        let mut marks = input
            .fill_buf()?
            .iter()
            .filter(|byte| !byte.is_ascii_whitespace());
        let mut lines = Lines::new(push);
        match (marks.next(), marks.next(), marks.next()) {
            (Some(b'['), Some(b'{'), _) | (Some(b'['), Some(b']'), None) => {
                lines.read_array(&mut input)
            }
            _ => lines.read(&mut input),
        }
    }
}

/// A counter of lines, which passes them on as rows.
pub(super) struct Lines<'a> {
    push: &'a mut dyn FnMut(Row<'_>) -> Result<()>,
    number: u64,
    /// The bytes so far. In an array, they exclude separators.
    progress: u64,
}

impl<'a> Lines<'a> {
    pub fn new(push: &'a mut dyn FnMut(Row<'_>) -> Result<()>) -> Self {
        Self {
            push,
            number: 0,
            progress: 0,
        }
    }

    pub fn read(&mut self, input: &mut dyn BufRead) -> Result<()> {
        let mut line = Vec::new();
        while input
            .take(ROW_BYTES_MAX as u64 + 1)
            .read_until(b'\n', &mut line)?
            > 0
        {
            // `mongoexport --pretty` and `jq` indent all lines of a document but its first and its last.
            let (mut is_open, mut further) = (line.trim_ascii_end() == b"{", 0);
            while is_open && line.len() <= ROW_BYTES_MAX {
                let start = line.len();
                input
                    .take((ROW_BYTES_MAX + 1 - start) as u64)
                    .read_until(b'\n', &mut line)?;
                is_open = line.get(start).is_some_and(u8::is_ascii_whitespace);
                further += 1;
            }
            self.push(&line)?;
            self.number += further;
            line.clear();
        }
        Ok(())
    }

    fn read_array(&mut self, input: &mut dyn BufRead) -> Result<()> {
        let (consumed, mut pushed) = (RefCell::default(), Ok(()));
        let mut array = serde_json::Deserializer::from_reader(Tee(input, &consumed));
        let mut push = |element: &[u8]| {
            pushed = self.push(element);
            pushed.is_ok()
        };
        let parsed = array.deserialize_seq(Elements(&mut push, &consumed));
        pushed?;
        Ok(parsed.and_then(|()| array.end()).map_err(io::Error::from)?)
    }

    fn push(&mut self, line: &[u8]) -> Result<()> {
        self.number += 1;
        self.progress += line.len() as u64;
        let Self {
            number, progress, ..
        } = *self;
        match str::from_utf8(line.trim_ascii_end()) {
            _ if line.len() > ROW_BYTES_MAX => Err(Error::bad_row("line", number, TOO_LONG)),
            Ok("") => Ok(()),
            Ok(text) => (self.push)(Row {
                number,
                progress,
                cells: &[Cell::Json(text)],
            }),
            Err(error) => Err(Error::bad_row("line", number, error)),
        }
    }
}

/// A reader that copies each byte that the JSON parser consumes.
struct Tee<'a>(&'a mut dyn BufRead, &'a RefCell<Vec<u8>>);

impl Read for Tee<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some((target, &byte)) = buffer.first_mut().zip(self.0.fill_buf()?.first()) else {
            return Ok(0);
        };
        let mut consumed = self.1.borrow_mut();
        if consumed.len() > ROW_BYTES_MAX {
            return Err(io::Error::other(TOO_LONG));
        }
        *target = byte;
        consumed.push(byte);
        self.0.consume(1);
        Ok(1)
    }
}

/// The visitor of the array. It takes the text of each element from the [`Tee`], until its function returns false.
struct Elements<'a>(&'a mut dyn FnMut(&[u8]) -> bool, &'a RefCell<Vec<u8>>);

impl<'de> Visitor<'de> for Elements<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of documents")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<(), A::Error> {
        self.1.borrow_mut().clear();
        while elements.next_element::<IgnoredAny>()?.is_some() {
            let mut consumed = self.1.borrow_mut();
            let element = consumed.trim_ascii_start();
            let element = match element.strip_prefix(b",").unwrap_or(element).trim_ascii() {
                // The parser reads one byte past a number.
                [number @ .., b',' | b']'] if !number.starts_with(b"[") => number,
                element => element,
            };
            if !self.0(element) {
                break;
            }
            consumed.clear();
        }
        Ok(())
    }
}
