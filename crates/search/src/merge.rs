//! The merge of segments into one without their deleted documents. It streams, and holds 8 bytes for each document.

use std::cmp::Ordering;

use bonsaidb_store::Snapshot;

use crate::codec;
use crate::error::{Result, intact};
use crate::segment::{
    DictionaryCursor, END, Partition, RowKind, RowSink, Segment, SegmentInfo, SegmentWriter, Steps,
};

/// The inputs of a merge, as of its start.
pub struct Merge {
    inputs: Vec<Segment>,
    /// For each input, the new number of each document, or [`END`] if it is deleted.
    numbers: Vec<Vec<u32>>,
}

impl Merge {
    /// Prepares the merge of segments with at most [`Segment::DOCUMENTS_MAX`] live documents.
    pub const fn new(inputs: Vec<Segment>) -> Self {
        Self {
            inputs,
            numbers: Vec::new(),
        }
    }

    /// Returns the memory that the merge needs.
    pub fn bytes(&self) -> usize {
        self.inputs
            .iter()
            .map(|input| 8 * input.info.documents as usize)
            .sum()
    }

    /// Writes the merged segment.
    pub fn write(
        &mut self,
        snapshot: &Snapshot,
        weights: &[u32],
        sink: &mut RowSink<'_>,
    ) -> Result<SegmentInfo> {
        SegmentWriter::write(weights, sink, |writer| {
            let starts = self.write_documents(snapshot, writer)?;
            self.write_numbers(snapshot, writer)?;
            self.write_postings(snapshot, weights.len(), starts, writer)
        })
    }

    /// Repeats in `merged` the deletions that the inputs have received since the start. `inputs` are their current states.
    pub fn carry_deletions(
        &self,
        snapshot: &Snapshot,
        inputs: &[Segment],
        merged: &mut Segment,
    ) -> Result<()> {
        let deleted = inputs
            .iter()
            .zip(&self.numbers)
            .flat_map(|(input, numbers)| {
                input
                    .deletions
                    .within(0..input.info.documents)
                    .map(|document| numbers[document as usize])
            });
        merged.delete_documents(snapshot, deleted.filter(|number| *number != END).collect())
    }

    /// Returns the first new document of each partition.
    fn write_documents(
        &mut self,
        snapshot: &Snapshot,
        writer: &mut SegmentWriter<'_>,
    ) -> Result<Vec<u32>> {
        let mut numbers = self.each(|input| vec![END; input.info.documents as usize]);
        let mut readers = self.each(|input| {
            (
                input.reader(snapshot).ids(),
                input.reader(snapshot).lengths(),
            )
        });
        let mut starts = Vec::new();
        self.visit_partitions(snapshot, |key, parts| {
            for (input, partition) in parts {
                let ((ids, lengths), deletions) =
                    (&mut readers[*input], &self.inputs[*input].deletions);
                for document in partition
                    .documents
                    .clone()
                    .filter(|document| !deletions.contains(*document))
                {
                    numbers[*input][document as usize] =
                        writer.add_document(ids.get(document)?, lengths.get(document)?)?;
                }
            }
            starts.push(writer.end_partition(key)?);
            Ok(())
        })?;
        writer.end_documents()?;
        self.numbers = numbers;
        Ok(starts)
    }

    fn write_numbers(&self, snapshot: &Snapshot, writer: &mut SegmentWriter<'_>) -> Result<()> {
        let (mut cursors, mut least) =
            (self.cursors(snapshot, RowKind::Numbers)?, Least::default());
        while least.find(cursors.iter().map(DictionaryCursor::key)) {
            for &input in &least.indexes {
                let document = codec::split::<usize>(&mut cursors[input].value())?;
                if let number @ ..END = *intact(self.numbers[input].get(document))? {
                    writer.add_number(&least.key, number)?;
                }
                cursors[input].advance()?;
            }
        }
        Ok(())
    }

    fn write_postings(
        &self,
        snapshot: &Snapshot,
        fields: usize,
        starts: Vec<u32>,
        writer: &mut SegmentWriter<'_>,
    ) -> Result<()> {
        let (steps, mut starts) = (Steps::new(u64::MAX), starts.into_iter());
        let (mut terms, mut least) = (self.cursors(snapshot, RowKind::Terms)?, Least::default());
        let (mut lists, mut positions) = (
            self.each(|input| input.reader(snapshot).postings(fields, &steps)),
            Vec::new(),
        );
        self.visit_partitions(snapshot, |_, parts| {
            let start = intact(starts.next())?;
            while least.find(
                parts
                    .iter()
                    .map(|(input, partition)| partition.term(terms[*input].key())),
            ) {
                for (input, partition) in least.indexes.iter().map(|index| &parts[*index]) {
                    let (list, mut next) = (&mut lists[*input], 0);
                    list.open(terms[*input].value(), &partition.documents)?;
                    while let document @ ..END = list.seek(next)? {
                        if let number @ ..END = self.numbers[*input][document as usize] {
                            list.positions(&mut positions)?;
                            writer.add_posting(start, number, &positions)?;
                        }
                        next = document + 1;
                    }
                    terms[*input].advance()?;
                }
                writer.end_term(start, &least.key)?;
            }
            Ok(())
        })?;
        intact(
            terms
                .iter()
                .all(|cursor| cursor.key().is_none())
                .then_some(()),
        )
    }

    /// Calls `each` with the key of each partition, and its part in each input that has one.
    fn visit_partitions(
        &self,
        snapshot: &Snapshot,
        mut each: impl FnMut(&[u8], &[(usize, Partition)]) -> Result<()>,
    ) -> Result<()> {
        let (mut cursors, mut least) = (
            self.cursors(snapshot, RowKind::Partitions)?,
            Least::default(),
        );
        while least.find(cursors.iter().map(DictionaryCursor::key)) {
            let mut parts = Vec::new();
            for &input in &least.indexes {
                parts.push((
                    input,
                    Partition::decode(cursors[input].value(), self.inputs[input].info.documents)?,
                ));
                cursors[input].advance()?;
            }
            each(&least.key, &parts)?;
        }
        Ok(())
    }

    fn cursors<'a>(
        &'a self,
        snapshot: &'a Snapshot,
        kind: RowKind,
    ) -> Result<Vec<DictionaryCursor<'a>>> {
        let mut cursors = self.each(|input| input.reader(snapshot).dictionary(kind));
        cursors
            .iter_mut()
            .try_for_each(|cursor| cursor.seek(&[]).map(drop))?;
        Ok(cursors)
    }

    fn each<'a, T>(&'a self, make: impl FnMut(&'a Segment) -> T) -> Vec<T> {
        self.inputs.iter().map(make).collect()
    }
}

/// One step of a k-way merge: the least key of some cursors, and the indexes of those that are at it.
#[derive(Default)]
struct Least {
    key: Vec<u8>,
    indexes: Vec<usize>,
}

impl Least {
    /// Returns false if all cursors have ended.
    fn find<'k>(&mut self, keys: impl Iterator<Item = Option<&'k [u8]>>) -> bool {
        let mut least = None;
        for (index, key) in keys
            .enumerate()
            .filter_map(|(index, key)| Some((index, key?)))
        {
            match least.map_or(Ordering::Less, |least| key.cmp(least)) {
                Ordering::Less => self.indexes.clear(),
                Ordering::Equal => {}
                Ordering::Greater => continue,
            }
            least = Some(key);
            self.indexes.push(index);
        }
        least
            .inspect(|key| (*key).clone_into(&mut self.key))
            .is_some()
    }
}
