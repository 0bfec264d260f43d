//! The writer of a new segment, for builds and merges.

use super::dictionary::DictionaryWriter;
use super::documents::{IDS_PER_ROW, Partition};
use super::postings::PostingsWriter;
use super::reader::SegmentInfo;
use super::rows::{RowKind, RowSink};
use crate::codec;
use crate::error::{Result, intact};

/// A segment that is being written: first all documents, then all postings. It holds 4 bytes for each document.
pub struct SegmentWriter<'a> {
    sink: &'a mut RowSink<'a>,
    info: SegmentInfo,
    lengths: Vec<u32>,
    /// The current partition of documents.
    partition: Partition,
    id_row: Vec<u8>,
    postings: PostingsWriter<'a>,
    numbers: DictionaryWriter,
    partitions: DictionaryWriter,
    terms: DictionaryWriter,
    /// The last id of the row, and later a term's key.
    key: Vec<u8>,
    value: Vec<u8>,
}

impl SegmentWriter<'_> {
    /// Writes the segment that `fill` describes.
    pub fn write(
        weights: &[u32],
        sink: &mut RowSink<'_>,
        fill: impl FnOnce(&mut SegmentWriter<'_>) -> Result<()>,
    ) -> Result<SegmentInfo> {
        let mut bytes = 0;
        let mut writer = SegmentWriter {
            sink: &mut |key, value| {
                bytes += (key.len() + value.len()) as u64;
                sink(key, value)
            },
            info: SegmentInfo::default(),
            lengths: Vec::new(),
            partition: Partition {
                documents: 0..0,
                words: 0,
            },
            id_row: Vec::new(),
            postings: PostingsWriter::new(weights),
            numbers: DictionaryWriter::new(RowKind::Numbers),
            partitions: DictionaryWriter::new(RowKind::Partitions),
            terms: DictionaryWriter::new(RowKind::Terms),
            key: Vec::new(),
            value: Vec::new(),
        };
        fill(&mut writer)?;
        writer.postings.pages.flush(writer.sink)?;
        for mut dictionary in [writer.numbers, writer.partitions, writer.terms] {
            dictionary.flush(writer.sink)?;
        }
        let info = writer.info;
        Ok(SegmentInfo { bytes, ..info })
    }

    /// Adds a document of `length` words to the current partition, and returns its number.
    pub fn add_document(&mut self, id: &[u8], length: u32) -> Result<u32> {
        if self.info.documents.is_multiple_of(IDS_PER_ROW) {
            self.flush_ids()?;
        }
        codec::push_key(id, &mut self.key, &mut self.id_row);
        self.lengths.push(length);
        self.partition.words += u64::from(length);
        self.info.documents += 1;
        Ok(self.info.documents - 1)
    }

    /// Ends a partition, which is omitted if it is empty, and returns its first document. [Keys](Partition::key) ascend.
    pub fn end_partition(&mut self, key: &[u8]) -> Result<u32> {
        let (start, end) = (self.partition.documents.start, self.info.documents);
        if start < end {
            self.partition.documents.end = end;
            self.value.clear();
            self.partition.push(&mut self.value);
            self.partitions.push(key, &self.value, self.sink)?;
            match key {
                [] => self.info.unreadable = end,
                _ => self.info.partitions += 1,
            }
        }
        self.info.words += self.partition.words;
        self.partition = Partition {
            documents: end..end,
            words: 0,
        };
        Ok(start)
    }

    /// Ends the documents, after the last partition.
    pub fn end_documents(&mut self) -> Result<()> {
        self.info.length_bytes = match self.lengths.iter().max() {
            Some(0x1_0000..) => 4,
            Some(0x100..) => 2,
            _ => 1,
        };
        for length in &self.lengths {
            self.postings.pages.append(
                &length.to_le_bytes()[..self.info.length_bytes.into()],
                self.sink,
            )?;
        }
        self.flush_ids()
    }

    /// Adds the number of a document under its id. Ids ascend.
    pub fn add_number(&mut self, id: &[u8], document: u32) -> Result<()> {
        id.clone_into(&mut self.info.last_id);
        self.value.clear();
        codec::push(document, &mut self.value);
        self.numbers.push(id, &self.value, self.sink)
    }

    /// Adds a document to the current postings list, of the partition that begins at `start`.
    #[inline]
    pub fn add_posting(&mut self, start: u32, document: u32, positions: &[u32]) -> Result<()> {
        let length = self.lengths[document as usize];
        self.postings.push(
            intact(document.checked_sub(start))?,
            length,
            positions,
            self.sink,
        )
    }

    /// Ends a postings list, which is omitted if it is empty. Partitions, and the terms of each, ascend.
    pub fn end_term(&mut self, start: u32, term: &[u8]) -> Result<()> {
        self.postings.finish(&mut self.value, self.sink)?;
        if self.value.is_empty() {
            return Ok(());
        }
        self.key.clear();
        self.key.extend(start.to_be_bytes());
        self.key.extend_from_slice(term);
        self.terms.push(&self.key, &self.value, self.sink)
    }

    fn flush_ids(&mut self) -> Result<()> {
        if let Some(last) = self.info.documents.checked_sub(1) {
            (self.sink)(&RowKind::Ids.key(last / IDS_PER_ROW), &self.id_row)?;
        }
        self.id_row.clear();
        self.key.clear();
        Ok(())
    }
}
