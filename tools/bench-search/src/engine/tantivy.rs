//! The adapter for tantivy. It stores the documents in small uncompressed blocks, so that reading ten costs little.

use std::hint::black_box;
use std::path::Path;

use tantivy::collector::{Count, FilterCollector, TopDocs};
use tantivy::directory::MmapDirectory;
use tantivy::query::{BooleanQuery, QueryParser, RegexQuery, TermQuery};
use tantivy::schema::{
    FAST, Field, INDEXED, IndexRecordOption, STORED, Schema, TextFieldIndexing, TextOptions, Value,
};
use tantivy::snippet::SnippetGenerator;
use tantivy::store::Compressor;
use tantivy::tokenizer::TokenizerManager;
use tantivy::{
    Index, IndexReader, IndexSettings, IndexWriter, ReloadPolicy, TantivyDocument, Term, doc,
};

use super::{Engine, Hit, Layout, TOP};
use crate::Result;
use crate::corpus::{self, Entry};
use crate::query::{Filter, Operator, Query};

const ANALYZER: &str = "en_stem";
const WRITER_BYTES: usize = 192 << 20;

type Plan = Box<dyn tantivy::query::Query>;

struct Tantivy {
    writer: IndexWriter,
    reader: IndexReader,
    parser: QueryParser,
    id: Field,
    team: Field,
    /// The title and the body, or one field for both.
    texts: Vec<Field>,
}

pub fn open(folder: &Path, layout: Layout, is_flat: bool) -> Result<Box<dyn Engine>> {
    let indexing = TextFieldIndexing::default()
        .set_tokenizer(ANALYZER)
        .set_index_option(IndexRecordOption::WithFreqsAndPositions);
    let text = TextOptions::default().set_indexing_options(indexing) | STORED;
    let mut schema = Schema::builder();
    let id = schema.add_u64_field("id", INDEXED | STORED);
    let team = match layout {
        Layout::Teams => schema.add_u64_field("team", INDEXED | STORED),
        _ => schema.add_u64_field("team", FAST | STORED),
    };
    let names: &[&str] = if is_flat {
        &["text"]
    } else {
        &["title", "body"]
    };
    let texts = names
        .iter()
        .map(|name| schema.add_text_field(name, text.clone()))
        .collect::<Vec<_>>();
    let settings = IndexSettings {
        docstore_compression: Compressor::None,
        docstore_blocksize: 2_048,
        ..IndexSettings::default()
    };
    let index = Index::builder()
        .schema(schema.build())
        .settings(settings)
        .open_or_create(MmapDirectory::open(folder)?)?;
    let mut parser = QueryParser::for_index(&index, texts.clone());
    parser.set_conjunction_by_default();
    if !is_flat {
        parser.set_field_boost(texts[0], 3.0);
    }
    let reader = index
        .reader_builder()
        .reload_policy(ReloadPolicy::Manual)
        .try_into()?;
    Ok(Box::new(Tantivy {
        writer: index.writer(WRITER_BYTES)?,
        reader,
        parser,
        id,
        team,
        texts,
    }))
}

/// The stem that tantivy indexes for each word.
pub fn stems(words: &[&str]) -> Result<Vec<String>> {
    let mut analyzer = TokenizerManager::default()
        .get(ANALYZER)
        .ok_or("no English analyzer")?;
    let stem = |word: &&str| {
        analyzer
            .token_stream(word)
            .next()
            .map(|token| token.text.clone())
            .unwrap_or_default()
    };
    Ok(words.iter().map(stem).collect())
}

impl Tantivy {
    fn add(&self, entry: &Entry) -> Result {
        let mut document = doc!(self.id => u64::from(entry.id), self.team => u64::from(entry.team));
        for (field, text) in self.texts.iter().cycle().zip([&entry.title, &entry.body]) {
            document.add_text(*field, text);
        }
        self.writer.add_document(document)?;
        Ok(())
    }

    fn commit(&mut self) -> Result {
        self.writer.commit()?;
        Ok(self.reader.reload()?)
    }

    fn entry(&self, document: &TantivyDocument) -> Option<Entry> {
        let number = |field| document.get_first(field)?.as_u64()?.try_into().ok();
        let mut texts = document
            .field_values()
            .filter_map(|(_, value)| value.as_str());
        Some(Entry {
            id: number(self.id)?,
            team: number(self.team)?,
            title: texts.next()?.to_owned(),
            body: texts.next()?.to_owned(),
        })
    }

    fn plan(&self, query: &Query) -> Result<Plan> {
        let mut parts = Vec::<Plan>::new();
        if let (Operator::Prefix, [words @ .., prefix]) = (query.operator, &query.words[..]) {
            // The parser has no syntax for the prefix of one word.
            let mut fields = Vec::<Plan>::new();
            for field in &self.texts {
                fields.push(Box::new(RegexQuery::from_pattern(
                    &format!("{prefix}.*"),
                    *field,
                )?));
            }
            parts.push(Box::new(BooleanQuery::union(fields)));
            for word in words {
                parts.push(self.parser.parse_query(word)?);
            }
        } else {
            parts.push(self.parser.parse_query(&query.text())?);
        }
        if let Filter::Team(team) = query.filter {
            let term = Term::from_field_u64(self.team, team.into());
            parts.push(Box::new(TermQuery::new(term, IndexRecordOption::Basic)));
        }
        Ok(if parts.len() == 1 {
            parts.remove(0)
        } else {
            Box::new(BooleanQuery::intersection(parts))
        })
    }
}

impl Engine for Tantivy {
    fn insert(&mut self, entries: &[Entry]) -> Result {
        entries.iter().try_for_each(|entry| self.add(entry))?;
        self.commit()
    }

    fn update(&mut self, entries: &[Entry]) -> Result {
        for entry in entries {
            self.writer
                .delete_term(Term::from_field_u64(self.id, entry.id.into()));
        }
        self.insert(entries)
    }

    fn build(&mut self, corpus: &Path) -> Result {
        corpus::read(corpus)?.try_for_each(|entry| self.add(&entry?))?;
        self.commit()
    }

    fn optimize(&mut self) -> Result {
        let segments = self.writer.index().searchable_segment_ids()?;
        self.writer.merge(&segments).wait()?;
        self.commit()
    }

    fn search(&self, query: &Query) -> Result<Vec<Hit>> {
        let (searcher, plan) = (self.reader.searcher(), self.plan(query)?);
        let top = TopDocs::with_limit(TOP).order_by_score();
        let best = if let Filter::TeamBelow(end) = query.filter {
            let is_wanted = move |team: u64| team < u64::from(end);
            searcher.search(&plan, &FilterCollector::new("team".into(), is_wanted, top))?
        } else {
            searcher.search(&plan, &top)?
        };
        let fields = self.texts.iter().filter(|_| query.has_snippets);
        let generators = fields
            .map(|field| SnippetGenerator::create(&searcher, &plan, *field))
            .collect::<tantivy::Result<Vec<_>>>()?;
        let hits = best.into_iter().map(|(score, address)| {
            let document: TantivyDocument = searcher.doc(address)?;
            for generator in &generators {
                black_box(generator.snippet_from_doc(&document).to_html());
            }
            let entry = self.entry(&document).ok_or("a stored field is missing")?;
            Ok(Hit {
                entry,
                score: score.into(),
            })
        });
        hits.collect()
    }

    fn count(&self, query: &Query) -> Result<u64> {
        Ok(self.reader.searcher().search(&self.plan(query)?, &Count)? as u64)
    }

    fn close(self: Box<Self>) -> Result {
        Ok(self.writer.wait_merging_threads()?)
    }
}
