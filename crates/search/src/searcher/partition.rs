//! One partition of one segment in a search: the lookup of the query's terms, their statistics, and their cursors.

use std::rc::Rc;

use super::accumulator::Accumulator;
use super::matcher::{Alternative, Cursor, Matcher};
use super::phrase::PhraseCursor;
use crate::error::Result;
use crate::segment::{END, Partition, Postings, RowKind, SegmentReader, Steps};
use crate::term_key::stem_of_form;
use crate::text::{Prefix, Term, TextQuery};

/// The occurrences of a phrase that are kept at once before a prefix, even in a small partition.
const CHUNK_MIN: usize = if cfg!(test) { 1 } else { 1 << 18 };

/// Stems that were looked up in a partition, each with its dictionary entry.
pub type Lookups<'q> = Vec<(&'q str, Option<Rc<[u8]>>)>;

/// A reader of one partition.
pub struct PartitionReader<'a, 'q> {
    pub segment: SegmentReader<'a>,
    pub partition: Partition,
    pub weights: &'a [u32],
    pub steps: &'a Steps,
    pub lookups: &'a mut Lookups<'q>,
}

impl<'a, 'q> PartitionReader<'a, 'q> {
    /// Returns the number of live documents, and of their words.
    pub fn totals(&self) -> Result<(u64, u64)> {
        let (Partition { documents, words }, deletions) = (&self.partition, self.segment.deletions);
        let (mut deleted, mut deleted_words) = (deletions.count, deletions.words);
        if documents.len() < self.segment.info.documents as usize {
            (deleted, deleted_words) = (0, 0);
            let mut lengths = self.segment.lengths();
            for document in deletions.within(documents.clone()) {
                (deleted, deleted_words) = (
                    deleted + 1,
                    deleted_words + u64::from(lengths.get(document)?),
                );
            }
        }
        Ok((
            (documents.end - documents.start - deleted).into(),
            words.saturating_sub(deleted_words),
        ))
    }

    /// Counts the live documents that a term matches.
    pub fn frequency(&mut self, term: &'q Term) -> Result<u64> {
        let (deletions, documents) = (self.segment.deletions, self.partition.documents.clone());
        let mut next = deletions.first(documents.clone());
        if let (Term::Stem(stem), None) = (term, next) {
            return Ok(self
                .entry(stem)?
                .map_or(Ok(0), |entry| Postings::count_of(&entry))?
                .into());
        }
        let Some((mut cursor, mut count)) = self.cursor(std::slice::from_ref(term), None)? else {
            return Ok(0);
        };
        while let Some(deleted) = next
            && let document @ ..END = cursor.seek(deleted)?
        {
            count = count.saturating_sub(deletions.contains(document).into());
            next = deletions.first(document + 1..documents.end);
        }
        Ok(count as u64)
    }

    /// Opens the cursors of a query, unless nothing can match. `weights` has the score limit of each required phrase.
    pub fn matcher(
        &mut self,
        query: &'q TextQuery,
        mut weights: impl Iterator<Item = f64>,
    ) -> Result<Option<Matcher<'a>>> {
        let (mut required, mut costs, mut excluded) = (Vec::new(), Vec::new(), Vec::new());
        for phrases in &query.required {
            let (mut clause, mut cost, mut token) = (Vec::new(), 0_usize, 0);
            for (phrase, weight) in phrases.iter().zip(&mut weights) {
                token += usize::from(!phrase.is_variant);
                if let Some((cursor, count)) = self.cursor(&phrase.terms, phrase.field)? {
                    clause.push(Alternative {
                        cursor,
                        weight,
                        token,
                        document: END,
                    });
                    cost = cost.saturating_add(count);
                }
            }
            if cost == 0 {
                return Ok(None);
            }
            required.push(clause);
            costs.push(cost);
        }
        for phrase in &query.excluded {
            excluded.extend(
                self.cursor(&phrase.terms, phrase.field)?
                    .map(|(cursor, _)| cursor),
            );
        }
        let mut order = (0..costs.len()).collect::<Vec<_>>();
        order.sort_by_key(|clause| costs[*clause]);

        Ok(Some(Matcher {
            required,
            order,
            excluded,
            deletions: self.segment.deletions,
            lengths: self.segment.lengths(),
            next: self.partition.documents.start,
        }))
    }

    /// Returns the cursor of a phrase, with a bound on the number of its candidates that is exact for one term.
    fn cursor(
        &mut self,
        terms: &'q [Term],
        field: Option<usize>,
    ) -> Result<Option<(Cursor<'a>, usize)>> {
        let (mut lists, documents) = (Vec::new(), self.partition.documents.clone());
        for (term, offset) in terms.iter().zip(0..) {
            if let Term::Stem(stem) = term {
                let Some(entry) = self.entry(stem)? else {
                    return Ok(None);
                };
                let mut list = self.segment.postings(self.weights.len(), self.steps);
                list.open(&entry, &documents)?;
                lists.push((offset, list));
            }
        }
        lists.sort_by_key(|(_, list)| list.count);
        let mut phrase = PhraseCursor::new(lists, self.weights, field);
        let Some(Term::Prefix { prefix, stem }) = terms.last() else {
            let count = phrase.lists.first().map(|(_, list)| list.count as usize);
            return Ok(count.map(|count| (Cursor::Phrase(phrase), count)));
        };
        let mut union = self.accumulate(&mut phrase, prefix, stem)?;
        let count = union.finish();
        Ok(Some((Cursor::Prefix(union), count)))
    }

    /// Collects the occurrences of a prefix after the words of `head`, if it has any. Those are matched once, in chunks.
    fn accumulate(
        &mut self,
        head: &mut PhraseCursor<'_>,
        prefix: &Prefix,
        stem: &'q str,
    ) -> Result<Accumulator> {
        let (documents, mut list) = (
            self.partition.documents.clone(),
            self.segment.postings(self.weights.len(), self.steps),
        );
        let mut union = Accumulator::new(documents.clone());
        if head.lists.is_empty() {
            self.expand(prefix, stem, |entry| {
                list.open(entry, &documents)?;
                list.visit(head.weights(), |document, frequency| {
                    union.add(document, frequency);
                })
            })?;
            return Ok(union);
        }
        let (mut next, mut positions) = (0, Vec::new());
        while let ends @ [.., (last, _)] = &*head.ends(next, documents.len().max(CHUNK_MIN))? {
            next = last + 1;
            self.expand(prefix, stem, |entry| {
                list.open(entry, &documents)?;
                let mut rest = ends;
                while let [(first, _), ..] = rest
                    && let document @ ..END = list.seek(*first)?
                {
                    rest = &rest[rest.partition_point(|end| end.0 < document)..];
                    let (own, later) = rest.split_at(rest.partition_point(|end| end.0 == document));
                    if !own.is_empty() {
                        list.positions(&mut positions)?;
                        positions
                            .retain(|position| own.binary_search(&(document, *position)).is_ok());
                        union.add(document, head.weigh(&positions));
                    }
                    rest = later;
                }
                Ok(())
            })?;
        }
        Ok(union)
    }

    /// Calls `each` with the dictionary entries of a prefix term. Every matching word of a position is in exactly one.
    fn expand(
        &mut self,
        prefix: &Prefix,
        stem: &'q str,
        mut each: impl FnMut(&[u8]) -> Result<()>,
    ) -> Result<()> {
        if !prefix.begins(stem)
            && let Some(entry) = self.entry(stem)?
        {
            each(&entry)?;
        }
        let mut terms = self.segment.dictionary(RowKind::Terms);
        self.steps.take(0)?;
        terms.seek(&self.partition.term_key(prefix.first.as_bytes()))?;
        while let Some(term) = self
            .partition
            .term(terms.key())
            .filter(|term| prefix.begins(term))
        {
            self.steps.take(0)?;
            if stem_of_form(term).is_none_or(|own| !prefix.begins(&own) && own != stem.as_bytes()) {
                each(terms.value())?;
            }
            terms.advance()?;
        }
        Ok(())
    }

    fn entry(&mut self, stem: &'q str) -> Result<Option<Rc<[u8]>>> {
        if let Some((_, entry)) = self.lookups.iter().find(|(known, _)| *known == stem) {
            return Ok(entry.clone());
        }
        self.steps.take(0)?;
        let mut terms = self.segment.dictionary(RowKind::Terms);
        let entry = terms
            .seek(&self.partition.term_key(stem.as_bytes()))?
            .then(|| terms.value().into());
        self.lookups.push((stem, entry.clone()));
        Ok(entry)
    }
}
