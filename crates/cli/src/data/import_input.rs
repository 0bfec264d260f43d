//! The input of `import`, cut into batches: JSON lines, or the elements of one JSON array of objects, which count as lines.

use std::io::{self, BufRead, BufReader, Read};
use std::{fmt, mem};

use serde::Deserializer;
use serde::de::{SeqAccess, Visitor};
use serde_json::value::RawValue;
use tokio::sync::mpsc;

/// The limits of one transaction.
const BATCH_LINES: usize = 1_000;
const BATCH_BYTES: usize = 4 << 20;
/// The number of bytes that are examined to detect an array.
const HEAD: u64 = 256;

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
    input.by_ref().take(HEAD).read_to_end(&mut head)?;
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
        let mut array = serde_json::Deserializer::from_reader(input);
        array.deserialize_seq(&mut batches)?;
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
        let Batch {
            first, lines, end, ..
        } = self.batch;
        let next = Batch {
            first: first + lines,
            end,
            ..Batch::default()
        };
        lines == 0
            || self
                .to
                .blocking_send(mem::replace(&mut self.batch, next))
                .is_ok()
    }
}

impl<'de> Visitor<'de> for &mut Batches {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of documents")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<(), A::Error> {
        while let Some(element) = elements.next_element::<Box<RawValue>>()? {
            // Within strings, line ends are escaped.
            if !self.push((element.get().replace('\n', " ") + "\n").as_bytes()) {
                break;
            }
        }
        Ok(())
    }
}
