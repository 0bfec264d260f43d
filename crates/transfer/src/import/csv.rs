//! The source of CSV records (RFC 4180).
//!
//! `csv-core` splits the records. It accepts any input, so a stray quote would silently merge lines. Each record with a quote is
//! therefore compared with its raw bytes, which also tell `""` from an empty cell.

use std::io::{BufRead, Read};

use csv_core::{ReadRecordResult, Reader, ReaderBuilder};

use super::escapes::{has_escape, unescape};
use super::source::{
    COLUMNS_MAX, Column, Description, ROW_BYTES_MAX, Role, Row, Source, TextInput, text_input,
};
use crate::{Cell, Error, Result};

const NEEDS_ESCAPES: &str = "this may be PostgreSQL's text format, where \\N is NULL, \\n a line \
                             break, and a quote is text. Set `escapes` to true or false";

/// A CSV file in UTF-8. The ids are in a first column `id`, or else in `_id`, or else in any column `id`.
///
/// A `serde_json::Value` has no type to decide by. There, a column of CSV has numbers if all of its first 1,000 rows
/// do, and otherwise text. So `20.00` and `19.99` are both numbers, and `12` is text beside `007`.
///
/// A column such as `tags.0` is an element of a list. Several id columns go to the id's fields by name, or else by
/// position. Malformed rows are errors. Blank lines are skipped, unless there is only one column.
#[derive(Debug)]
pub struct Csv<R> {
    name: String,
    input: TextInput<R>,
    columns: Vec<Column>,
    parser: Parser,
}

impl<R: Read> Csv<R> {
    /// Reads the header of a comma-separated input, which needs no buffer. `name` identifies it when an import is resumed.
    ///
    /// # Errors
    ///
    /// Those of [`with_format`](Self::with_format).
    pub fn new(name: impl Into<String>, input: R) -> Result<Self> {
        Self::with_format(name, input, b',', &[])
    }

    /// Like [`new`](Self::new), with another delimiter. If there are `columns`, they name those of an input without a header.
    ///
    /// # Errors
    ///
    /// [`Error::Io`], [`Error::Row`] for a malformed header, and [`Error::Input`] for UTF-16 or an impossible delimiter.
    pub fn with_format(
        name: impl Into<String>,
        input: R,
        delimiter: u8,
        columns: &[&str],
    ) -> Result<Self> {
        if !delimiter.is_ascii() || b"\"\r\n".contains(&delimiter) {
            return Err(Error::Input(
                "the delimiter must be an ASCII character other than a quote or line end"
                    .to_owned(),
            ));
        }
        let (mut input, mut parser) = (text_input(input)?, Parser::new(delimiter));
        let mut names = columns.to_vec();
        if names.is_empty() && parser.advance(&mut input)? {
            let name = |cell| {
                if let Cell::Untyped(name) = cell {
                    name
                } else {
                    ""
                }
            };
            names.extend(parser.cells(&[])?.into_iter().map(name));
            if let [only] = names[..]
                && only.contains([',', ';', '\t'])
                && !parser.raw.starts_with(b"\"")
            {
                return Err(parser.malformed(&format!(
                    "the header has the single column {}: set the `delimiter`",
                    Cell::Text(only)
                )));
            }
        }
        // An export begins with its ids, under a name that no field has.
        let id = names
            .first()
            .filter(|name| ["id", "_id_2"].contains(name))
            .or_else(|| names.iter().find(|name| **name == "_id"))
            .or_else(|| names.iter().find(|name| name.eq_ignore_ascii_case("id")));
        let column = |name: &&str| Column {
            name: (*name).to_owned(),
            role: match *name {
                "_doc" => Role::Document,

                _ if Some(name) == id => Role::IdAndField,
                _ => Role::Field,
            },
        };
        let columns = names.iter().map(column).collect();
        parser.quotes_all = parser.raw.starts_with(b"\"");
        Ok(Self {
            name: name.into(),
            input,
            columns,
            parser,
        })
    }

    /// Sets the unquoted text that means NULL. An empty cell is then empty text, unless the marker is empty.
    ///
    /// Without a marker, an empty cell is NULL, and `\N` and `NULL` are errors.
    #[must_use]
    pub fn null(mut self, marker: impl Into<String>) -> Self {
        self.parser.null = Some(marker.into());
        self
    }

    /// Sets whether the rows are in the text format of PostgreSQL's `COPY`: with escapes such as `\n`, without quotes, and by
    /// default with `\N` for NULL.
    ///
    /// Unless this is set, such an escape between tabs is an error.
    #[must_use]
    pub fn escapes(mut self, has_escapes: bool) -> Self {
        let parser = &mut self.parser;
        let line = parser.reader.line();
        parser.reader = ReaderBuilder::new()
            .delimiter(parser.delimiter)
            .quoting(!has_escapes)
            .build();
        parser.reader.set_line(line);
        parser.has_escapes = Some(has_escapes);
        self
    }
}

impl<R: Read> Source for Csv<R> {
    fn describe(&self) -> Description {
        Description {
            name: self.name.clone(),
            unit: "line",
            size: None,
            columns: self.columns.clone(),
        }
    }

    fn read(&mut self, push: &mut dyn FnMut(Row<'_>) -> Result<()>) -> Result<()> {
        self.parser.read(&mut self.input, &self.columns, push)
    }
}

/// The parser, with its current record.
#[derive(Debug)]
struct Parser {
    reader: Reader,
    delimiter: u8,
    null: Option<String>,
    has_escapes: Option<bool>,
    /// Whether even the header has quotes.
    quotes_all: bool,
    /// The record as the input has it, with its line end.
    raw: Vec<u8>,
    /// The unquoted cells, and the end of each. Only `count` are of this record.
    text: Vec<u8>,
    ends: Vec<usize>,
    count: usize,
    /// The number of the record's first line.
    line: u64,
    progress: u64,
}

impl Parser {
    fn new(delimiter: u8) -> Self {
        Self {
            reader: ReaderBuilder::new().delimiter(delimiter).build(),
            delimiter,
            null: None,
            has_escapes: None,
            quotes_all: false,
            raw: Vec::new(),
            text: vec![0; 1 << 10],
            ends: vec![0; COLUMNS_MAX],
            count: 0,
            line: 1,
            progress: 0,
        }
    }

    fn read(
        &mut self,
        input: &mut dyn BufRead,
        columns: &[Column],
        push: &mut dyn FnMut(Row<'_>) -> Result<()>,
    ) -> Result<()> {
        let is_of_mongodb = columns.iter().any(|column| column.name == "_id");
        while self.advance(input)? {
            // With one column, a blank line is a row.
            if columns.len() > 1 && matches!(self.raw[..], [b'\r' | b'\n']) {
                continue;
            }
            let (mut unescaped, mut cells) = (Vec::new(), self.cells(columns)?);
            for (index, cell) in cells
                .iter()
                .enumerate()
                .filter(|_| self.has_escapes == Some(true))
            {
                if let Cell::Untyped(text) = cell
                    && text.contains('\\')
                {
                    let unknown = || {
                        self.malformed(&format!(
                            "cell {} has {cell}: an escape is unknown",
                            index + 1
                        ))
                    };
                    unescaped.push((index, unescape(text).ok_or_else(unknown)?));
                }
            }
            for (index, text) in &unescaped {
                cells[*index] = Cell::Untyped(text);
            }
            if is_of_mongodb {
                cells.iter_mut().for_each(unwrap_object_id);
            }
            push(Row {
                number: self.line,
                progress: self.progress,
                cells: &cells,
            })?;
        }
        Ok(())
    }

    /// Reads the next record. Returns false at the end.
    fn advance(&mut self, input: &mut dyn BufRead) -> Result<bool> {
        if self.raw.last() == Some(&b'\r') {
            self.reader.set_line(self.reader.line() + 1);
            if input.fill_buf()?.first() == Some(&b'\n') {
                input.consume(1);
                self.progress += 1;
            }
        }
        self.raw.clear();
        (self.line, self.count) = (self.reader.line(), 0);
        if let Some(&end @ (b'\r' | b'\n')) = input.fill_buf()?.first() {
            // The reader would skip a blank line.
            input.consume(1);
            self.raw.push(end);
            self.reader.set_line(self.line + u64::from(end == b'\n'));
            (self.ends[0], self.count) = (0, 1);
            return Ok(true);
        }
        let mut length = 0;
        loop {
            let buffer = input.fill_buf()?;
            let (result, read, written, ended) = self.reader.read_record(
                buffer,
                &mut self.text[length..],
                &mut self.ends[self.count..],
            );
            self.raw.extend_from_slice(&buffer[..read]);
            input.consume(read);
            self.progress += read as u64;
            self.count += ended;
            length += written;
            match result {
                ReadRecordResult::InputEmpty => {}
                ReadRecordResult::OutputFull if length < ROW_BYTES_MAX => {
                    self.text.resize(2 * length, 0);
                }
                ReadRecordResult::OutputFull => {
                    return Err(
                        self.malformed("the row has more than 256 MiB: a quote may not be closed")
                    );
                }
                ReadRecordResult::OutputEndsFull => {
                    return Err(self.malformed(&format!("there are more than {COLUMNS_MAX} cells")));
                }
                ReadRecordResult::Record => return Ok(true),
                ReadRecordResult::End => return Ok(false),
            }
        }
    }

    /// Checks the quotes and the encoding of the record, and returns its cells. `columns` are for errors.
    fn cells(&self, columns: &[Column]) -> Result<Vec<Cell<'_>>> {
        let ends = &self.ends[..self.count];
        let text = &self.text[..ends.last().copied().unwrap_or_default()];
        let valid = str::from_utf8(text)
            .unwrap_or_else(|_| text.utf8_chunks().next().map_or("", |chunk| chunk.valid()));
        let (mut cells, mut start, mut raw) = (Vec::with_capacity(ends.len()), 0, &self.raw[..]);
        for (index, &end) in ends.iter().enumerate() {
            let malformed = |reason| {
                let column = columns.get(index).map_or_else(
                    || (index + 1).to_string(),
                    |column| format!("`{}`", column.name),
                );
                let value = String::from_utf8_lossy(&text[start..end]);
                self.malformed(&format!(
                    "column {column} has {}: {reason}",
                    Cell::Text(&value)
                ))
            };
            let cell = valid
                .get(start..end)
                .ok_or_else(|| malformed("it is not UTF-8"))?;
            let is_quoted = raw.first() == Some(&b'"') && self.has_escapes != Some(true);
            let length = if is_quoted {
                self.quoted_length(raw).map_err(malformed)?
            } else {
                cell.len()
            };
            // In that format, quotes are text. Two of them could merge the rows between them.
            let is_doubtful = || {
                !cell.is_empty()
                    && (!cell.contains(['\t', '\r', '\n', '"', ','])
                        || (cell.contains('\t') && cell.contains('\n')))
            };
            if is_quoted
                && self.may_have_escapes()
                && !self.quotes_all
                && !columns.is_empty()
                && is_doubtful()
            {
                return Err(malformed(NEEDS_ESCAPES));
            }
            cells.push(if is_quoted && cell.is_empty() {
                Cell::Text("")
            } else if is_quoted || columns.is_empty() {
                Cell::Untyped(cell)
            } else {
                self.unquoted(cell).map_err(malformed)?
            });
            (start, raw) = (end, raw.get(length + 1..).unwrap_or_default());
        }
        Ok(cells)
    }

    const fn may_have_escapes(&self) -> bool {
        self.delimiter == b'\t' && self.has_escapes.is_none()
    }

    fn unquoted<'c>(&self, cell: &'c str) -> Result<Cell<'c>, &'static str> {
        match (
            cell,
            self.null
                .as_deref()
                .or((self.has_escapes == Some(true)).then_some(r"\N")),
        ) {
            ("", None | Some("")) => Ok(Cell::Untyped("")),
            ("", _) => Ok(Cell::Text("")),
            (_, Some(marker)) if cell == marker => Ok(Cell::Null),
            (_, marker)
                if self.may_have_escapes()
                    && (has_escape(cell) || (cell, marker) == (r"\N", None)) =>
            {
                Err(NEEDS_ESCAPES)
            }
            (r"\N" | "NULL", None) => {
                Err("if that means NULL, set `null` to it. If it is text, set `null` to ''")
            }
            _ => Ok(Cell::Untyped(cell)),
        }
    }

    /// Returns the length of the quoted cell at the start of `raw`.
    fn quoted_length(&self, raw: &[u8]) -> Result<usize, &'static str> {
        let mut length = 1;
        loop {
            length += 1 + raw[length..]
                .iter()
                .position(|byte| *byte == b'"')
                .ok_or("its quote is not closed")?;
            match raw.get(length) {
                Some(b'"') => length += 1,
                Some(next) if ![self.delimiter, b'\r', b'\n'].contains(next) => {
                    return Err("its quote is not closed, or a quote within it is not doubled");
                }
                _ => return Ok(length),
            }
        }
    }

    fn malformed(&self, reason: &str) -> Error {
        Error::bad_row("line", self.line, reason)
    }
}

/// Replaces `ObjectId(..)`, as `mongoexport` writes it, by its digits.
fn unwrap_object_id(cell: &mut Cell<'_>) {
    if let Cell::Untyped(text) = *cell
        && let Some(digits) = text
            .strip_prefix("ObjectId(")
            .and_then(|rest| rest.strip_suffix(')'))
        && digits.len() == 24
        && digits.bytes().all(|digit| digit.is_ascii_hexdigit())
    {
        *cell = Cell::Text(digits);
    }
}
