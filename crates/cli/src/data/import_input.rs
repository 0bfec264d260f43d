//! The input of `import`, cut into batches: JSON lines, or the elements of one JSON array of objects, which count as lines.

use std::cell::RefCell;
use std::io::{self, BufRead, BufReader, Read};
use std::{fmt, mem};

use serde::Deserializer;
use serde::de::{IgnoredAny, SeqAccess, Visitor};
use tokio::sync::mpsc;

/// The limits of one transaction.
const BATCH_LINES: usize = 1_000;
const BATCH_BYTES: usize = 4 << 20;
/// The number of bytes that are examined to detect an array.
const PEEK_BYTES: u64 = 256;

/// Lines that are stored together.
#[derive(Default)]
pub(super) struct Batch {
    /// The number of its first line.
    pub first: usize,
    pub lines: usize,
    pub text: Vec<u8>,
    /// The input offset after this batch. In an array, it excludes separators.
    pub end: u64,
}

/// Sends the lines of `input`, beginning with the line `from_line`.
pub(super) fn read(
    mut input: impl Read,
    from_line: usize,
    to: mpsc::Sender<Batch>,
) -> io::Result<()> {
    let mut head = Vec::new();
    input.by_ref().take(PEEK_BYTES).read_to_end(&mut head)?;
    if let [0xff, 0xfe, ..] | [0xfe, 0xff, ..] = head[..] {
        return Err(io::Error::other(
            "the byte order mark says that the input is UTF-16: save it as UTF-8",
        ));
    }
    let head = head.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&head);
    let mut marks = head.iter().filter(|byte| !byte.is_ascii_whitespace());
    let is_array = matches!(
        (marks.next(), marks.next(), marks.next()),
        (Some(b'['), Some(b'{'), _) | (Some(b'['), Some(b']'), None)
    );
    let mut input = BufReader::with_capacity(1 << 20, head.chain(input));
    let mut batches = Batches {
        batch: Batch {
            first: 1,
            ..Batch::default()
        },
        from_line,
        to,
    };
    if is_array {
        let consumed = RefCell::default();
        let mut array = serde_json::Deserializer::from_reader(Tee(input.bytes(), &consumed));
        array.deserialize_seq(Elements(&mut batches, &consumed))?;
        array.end()?;
    } else {
        let mut line = Vec::new();
        while input.read_until(b'\n', &mut line)? > 0 && batches.push(&line) {
            line.clear();
        }
    }
    batches.send();
    Ok(())
}

struct Batches {
    batch: Batch,
    from_line: usize,
    to: mpsc::Sender<Batch>,
}

impl Batches {
    /// Adds a line. Returns whether the import continues.
    fn push(&mut self, line: &[u8]) -> bool {
        let batch = &mut self.batch;
        batch.end += line.len() as u64;
        if batch.first < self.from_line {
            batch.first += 1;
            return true;
        }
        batch.lines += 1;
        batch.text.extend_from_slice(line);
        (batch.lines < BATCH_LINES && batch.text.len() < BATCH_BYTES) || self.send()
    }

    fn send(&mut self) -> bool {
        let batch = mem::take(&mut self.batch);
        (self.batch.first, self.batch.end) = (batch.first + batch.lines, batch.end);
        batch.lines == 0 || self.to.blocking_send(batch).is_ok()
    }
}

/// A reader that copies each byte that the JSON parser consumes.
struct Tee<'a, R>(io::Bytes<R>, &'a RefCell<Vec<u8>>);

impl<R: BufRead> Read for Tee<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some((target, byte)) = buffer.iter_mut().zip(&mut self.0).next() else {
            return Ok(0);
        };
        *target = byte?;
        self.1.borrow_mut().push(*target);
        Ok(1)
    }
}

/// The visitor of the array. It takes the text of each element from the [`Tee`].
struct Elements<'a>(&'a mut Batches, &'a RefCell<Vec<u8>>);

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
            // Within strings, line ends are escaped.
            let line = element.iter().map(|&c| if c == b'\n' { b' ' } else { c });
            if !self.0.push(&line.chain(*b"\n").collect::<Vec<_>>()) {
                break;
            }
            consumed.clear();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_element_of_an_array_becomes_a_line() {
        let input = " [ {\"a\":\n1.50} ,\n[1],2,3 ,\"],\",[],null,-4e2]\n";
        let (to, mut batches) = mpsc::channel(1);
        read(input.as_bytes(), 1, to).unwrap();
        let text = String::from_utf8(batches.try_recv().unwrap().text).unwrap();
        assert_eq!(text, "{\"a\": 1.50}\n[1]\n2\n3\n\"],\"\n[]\nnull\n-4e2\n");
    }
}
