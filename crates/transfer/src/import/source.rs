//! [`Source`]: the interface between an input format and the import pipeline.

use std::io::{BufReader, Chain, Cursor, Read};

use serde::{Deserialize, Serialize};

use crate::{Cell, Error, Result};

/// The size limit of a line or CSV record, which bounds memory if a quote or line never ends.
pub(super) const ROW_BYTES_MAX: usize = 256 << 20;
/// The most columns of a table, as in SQLite.
pub(super) const COLUMNS_MAX: usize = 2_000;

/// The rows of one table or file.
pub trait Source {
    /// Returns the name and the columns.
    fn describe(&self) -> Description;

    /// Returns the JSON of the greatest id that a row ever had, if the source records it. New ids will follow it.
    fn id_counter(&self) -> Option<&str> {
        None
    }

    /// Returns the fields of whole documents that are an error if the type lacks them, as columns are.
    #[doc(hidden)]
    fn strict_fields(&self) -> &[String] {
        &[]
    }

    /// Passes all rows to `push`. A resumed import reads from the start again, so the order must be stable.
    ///
    /// # Errors
    ///
    /// The first error of `push`, or that of the input.
    fn read(&mut self, push: &mut dyn FnMut(Row<'_>) -> Result<()>) -> Result<()>;
}

/// The properties of a [`Source`].
#[derive(Clone, Debug)]
pub struct Description {
    /// The name of the checkpoint, such as the file name without its folder.
    pub name: String,
    /// The word for a row in messages: `line` or `row`.
    pub unit: &'static str,
    /// The [progress](Row::progress) at the end, if it is known.
    pub size: Option<u64>,
    /// The columns. Without any, each row is one document, in a [`Cell::Json`] or a [`Cell::ExtendedJson`].
    pub columns: Vec<Column>,
}

/// A column of a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// The name. `AlbumId` also matches the field `album_id`, and `address.city` a nested field.
    pub name: String,
    /// The use of its cells.
    pub role: Role,
}

/// The use of a column. Several id columns form a composite id, by their names or else in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// A field of the document.
    Field,
    /// A field whose text is JSON, also if it is no list or object. A `String` takes the text as it is.
    JsonField,
    /// A field whose text stays text, also in a type that takes any value.
    TextField,
    /// The id, unless the document has a natural id. It is never a field.
    Id,
    /// The id, and also a field if the type has it.
    IdAndField,
    /// The whole document, in JSON.
    Document,
    /// None: the column is left out.
    Ignored,
}

/// One row.
#[derive(Clone, Copy, Debug)]
pub struct Row<'a> {
    /// The number of its first line, or of the row. It ascends from 1.
    pub number: u64,
    /// The amount of input that is read, such as in bytes or rows.
    pub progress: u64,
    /// A cell for each column.
    pub cells: &'a [Cell<'a>],
}

/// Buffered text, whose first `fill_buf` returns enough to detect the format.
pub(super) type TextInput<R> = BufReader<Chain<Cursor<Vec<u8>>, R>>;

/// Skips the byte order mark of UTF-8, and refuses that of UTF-16.
pub(super) fn text_input<R: Read>(mut input: R) -> Result<TextInput<R>> {
    const PEEK_BYTES: u64 = 256;
    let mut head = Vec::new();
    input.by_ref().take(PEEK_BYTES).read_to_end(&mut head)?;
    if let [0xff, 0xfe, ..] | [0xfe, 0xff, ..] = head[..] {
        let text = "the byte order mark says that the input is UTF-16: save it as UTF-8";
        return Err(Error::Input(text.to_owned()));
    }
    let head = head.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&head).to_vec();
    Ok(BufReader::with_capacity(
        128 << 10,
        Cursor::new(head).chain(input),
    ))
}
