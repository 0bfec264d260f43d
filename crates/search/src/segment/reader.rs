//! The handle of a segment, and its reader in a snapshot.

use std::collections::BTreeMap;
use std::sync::Arc;

use bonsaidb_store::Snapshot;

use super::deletions::Deletions;
use super::dictionary::DictionaryCursor;
use super::documents::{Ids, Lengths, Partition};
use super::pages::PageReader;
use super::postings::{Postings, Steps};
use super::rows::{Location, RowKind, RowSink, Rows};
use crate::codec;
use crate::error::{Result, intact};

/// The constant properties of a segment. The counts include deleted documents.
#[derive(Clone, Debug, Default)]
pub struct SegmentInfo {
    /// The number of documents, including the unreadable ones.
    pub documents: u32,
    /// The size of the rows.
    pub bytes: u64,
    pub(crate) unreadable: u32,
    /// The number of partitions of readable documents.
    pub(crate) partitions: u32,
    /// The number of their words.
    pub words: u64,
    /// The size of a stored length.
    pub(crate) length_bytes: u8,
    /// The greatest id. New documents mostly have greater ones, and then need no lookup.
    pub(crate) last_id: Vec<u8>,
}

impl SegmentInfo {
    /// Appends the stored form.
    pub fn push(&self, output: &mut Vec<u8>) {
        for number in [
            self.documents.into(),
            self.bytes,
            self.unreadable.into(),
            self.partitions.into(),
            self.words,
            self.length_bytes.into(),
        ] {
            codec::push(number, output);
        }
        codec::push_bytes(&self.last_id, output);
    }

    /// Takes the stored form off the front of `input`.
    pub fn split(input: &mut &[u8]) -> Result<Self> {
        let info = Self {
            documents: codec::split(input)?,
            bytes: codec::split(input)?,
            unreadable: codec::split(input)?,
            partitions: codec::split(input)?,
            words: codec::split(input)?,
            length_bytes: codec::split(input)?,
            last_id: codec::split_bytes(input)?.to_vec(),
        };
        intact(
            (info.unreadable <= info.documents && info.documents <= Segment::DOCUMENTS_MAX)
                .then_some(info),
        )
    }
}

/// A segment with its deletions at one time. Clones share their data.
#[derive(Clone, Debug)]
pub struct Segment {
    /// The constant properties.
    pub info: Arc<SegmentInfo>,
    /// The place of the rows.
    pub location: Location,
    /// The deleted documents.
    pub deletions: Arc<Deletions>,
    /// A copy of the stored lengths, or nothing.
    pub cached_lengths: Arc<[u8]>,
}

impl Segment {
    /// The most documents of a segment.
    pub const DOCUMENTS_MAX: u32 = 1 << 24;

    /// Returns a segment without deletions.
    pub fn new(info: SegmentInfo, location: Location) -> Self {
        Self {
            info: Arc::new(info),
            location,
            deletions: Arc::default(),
            cached_lengths: Arc::default(),
        }
    }

    /// Keeps the rows of a build or a merge in memory.
    pub fn in_memory(write: impl FnOnce(&mut RowSink<'_>) -> Result<SegmentInfo>) -> Result<Self> {
        let mut rows = BTreeMap::new();
        let info = write(&mut |key, value| {
            rows.insert(key.to_vec(), value.to_vec());
            Ok(())
        })?;
        Ok(Self::new(info, Location::Memory(Arc::new(rows))))
    }

    /// Returns the number of documents that are not deleted.
    pub fn live_documents(&self) -> u32 {
        self.info.documents - self.deletions.count
    }

    /// Keeps the lengths of the documents in memory if they fit into `room`, and takes their size from it. Every score needs one.
    pub fn cache_lengths(&mut self, snapshot: &Snapshot, room: &mut usize) -> Result<()> {
        let (size, mut bytes) = (
            self.info.documents as usize * usize::from(self.info.length_bytes),
            Vec::new(),
        );
        if self.cached_lengths.is_empty() && size <= *room {
            self.reader(snapshot)
                .lengths()
                .pages
                .read(0, size, &mut bytes)?;
            (self.cached_lengths, *room) = (bytes.into(), *room - size);
        }
        Ok(())
    }

    /// Deletes the documents with these ascending ids, if the segment has them.
    pub fn delete(&mut self, snapshot: &Snapshot, ids: &[&[u8]]) -> Result<()> {
        let found = self.locate(snapshot, ids)?;
        self.delete_documents(
            snapshot,
            found.into_iter().map(|(_, document)| document).collect(),
        )
    }

    /// Looks up ascending ids. Returns the index in `ids` and the number of each live document.
    pub fn locate(&self, snapshot: &Snapshot, ids: &[&[u8]]) -> Result<Vec<(usize, u32)>> {
        let (mut numbers, mut found) = (
            self.reader(snapshot).dictionary(RowKind::Numbers),
            Vec::new(),
        );
        for (index, id) in ids
            .iter()
            .take_while(|id| ***id <= *self.info.last_id)
            .enumerate()
        {
            if numbers.seek(id)? {
                let document = codec::split(&mut numbers.value())?;
                intact((document < self.info.documents).then_some(()))?;
                found.extend((!self.deletions.contains(document)).then_some((index, document)));
            }
        }
        Ok(found)
    }

    /// Returns the ids of the live documents that were added as unreadable.
    pub fn unreadable<'a>(
        &'a self,
        snapshot: &'a Snapshot,
    ) -> impl Iterator<Item = Result<Vec<u8>>> + 'a {
        let mut ids = self.reader(snapshot).ids();
        let live = (0..self.info.unreadable).filter(|document| !self.deletions.contains(*document));
        live.map(move |document| Ok(ids.get(document)?.to_vec()))
    }

    pub(crate) fn delete_documents(
        &mut self,
        snapshot: &Snapshot,
        mut documents: Vec<u32>,
    ) -> Result<()> {
        documents.sort_unstable();
        documents.dedup();
        let mut reader = self.reader(snapshot).lengths();
        let lengths = documents.iter().map(|document| reader.get(*document));
        for (length, document) in lengths
            .collect::<Result<Vec<_>>>()?
            .into_iter()
            .zip(documents)
        {
            Arc::make_mut(&mut self.deletions).insert(document, length);
        }
        Ok(())
    }

    pub(crate) fn reader<'a>(&'a self, snapshot: &'a Snapshot) -> SegmentReader<'a> {
        SegmentReader {
            info: &self.info,
            deletions: &self.deletions,
            cached_lengths: &self.cached_lengths,
            rows: Rows {
                location: &self.location,
                snapshot,
            },
        }
    }
}

/// A source of cursors over the parts of a segment.
#[derive(Clone, Copy)]
pub struct SegmentReader<'a> {
    pub info: &'a SegmentInfo,
    pub deletions: &'a Deletions,
    cached_lengths: &'a [u8],
    rows: Rows<'a>,
}

impl<'a> SegmentReader<'a> {
    pub const fn dictionary(self, kind: RowKind) -> DictionaryCursor<'a> {
        DictionaryCursor::new(self.rows, kind)
    }

    pub fn postings(self, fields: usize, steps: &'a Steps) -> Postings<'a> {
        Postings::new(self.rows, fields, steps)
    }

    pub const fn lengths(self) -> Lengths<'a> {
        Lengths {
            pages: PageReader::new(self.rows),
            width: self.info.length_bytes,
            cached: self.cached_lengths,
        }
    }

    pub const fn ids(self) -> Ids<'a> {
        Ids::new(self.rows)
    }

    /// Returns the partitions of readable documents whose values are at least `first`, each with its value.
    pub fn partitions(
        self,
        first: &[u8],
    ) -> impl Iterator<Item = Result<(Vec<u8>, Partition)>> + use<'a> {
        let (mut cursor, mut next_key) =
            (self.dictionary(RowKind::Partitions), Partition::key(first));
        let mut next = move || {
            cursor.seek(&next_key)?;
            let Some(key) = cursor.key() else {
                return Ok(None);
            };
            next_key = [key, &[0]].concat();
            Ok(Some((
                key[1..].to_vec(),
                Partition::decode(cursor.value(), self.info.documents)?,
            )))
        };
        std::iter::from_fn(move || next().transpose())
    }
}
