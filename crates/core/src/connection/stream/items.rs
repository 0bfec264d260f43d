//! From pages to what programs take: documents, mappings, or both. Each item is decoded when its turn comes, so that an
//! unreadable one is an error of its own and the next ones follow it. So is a damaged one.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::fmt::{self, Debug};

use super::token::{Source, Token};
use super::{DamagedDocument, FlatDocuments, Page, Position};
use crate::Error;
use crate::document::{CollectionDocument, Header, OwnedDocument};
use crate::schema::view::map::{
    MappingWithCollectionDocument, MappingWithDocument, Serialized, ViewMapping,
};
use crate::schema::{SerializedCollection, SerializedView};

/// Takes the next item out of a page, with its place.
pub(crate) type Take<T> = fn(&mut Rest) -> Taken<T>;

/// An item and its place, or nothing at the end of the page.
type Taken<T> = Option<(Token, Result<T, Error>)>;

/// What is left of a page.
#[derive(Debug, Default)]
pub(crate) struct Rest {
    mappings: VecDeque<Serialized>,
    documents: VecDeque<OwnedDocument>,
    flat: FlatDocuments,
    damaged: VecDeque<DamagedDocument>,
    /// How many documents of the page were taken.
    taken: usize,
}

impl Rest {
    /// Takes the next document, or the damaged one in its place.
    #[inline]
    fn document<T>(
        &mut self,
        decode: impl FnOnce(&Header, Cow<'_, [u8]>) -> Result<T, Error>,
    ) -> Taken<T> {
        let owned =
            |document: OwnedDocument| (document.header, Cow::Owned(document.contents.into_vec()));
        if self
            .damaged
            .front()
            .is_none_or(|damaged| damaged.after > self.taken)
            && let Some((header, contents)) = self
                .flat
                .pop()
                .map(|(header, contents)| (header, Cow::Borrowed(contents)))
                .or_else(|| self.documents.pop_front().map(owned))
        {
            self.taken += 1;
            let decoded = decode(&header, contents);
            return Some((Token::Document(header.id), decoded));
        }
        self.damaged
            .pop_front()
            .map(|damaged| (Token::Document(damaged.id), Err(damaged.error)))
    }

    /// Takes the next mapping whose document is there, and returns the number of that, or the error if it is damaged.
    fn mapping_with_document(&mut self) -> Option<(Serialized, Result<usize, Error>)> {
        loop {
            let mapping = self.mappings.pop_front()?;
            let id = &mapping.source.id;
            let documents = &self.documents;
            if let Ok(number) = documents.binary_search_by(|document| document.header.id.cmp(id)) {
                return Some((mapping, Ok(number)));
            }
            if let Some(damaged) = self.damaged.iter().find(|damaged| damaged.id == *id) {
                return Some((mapping, Err(damaged.error.clone())));
            }
        }
    }
}

/// The items of one page after the other.
pub(super) struct Items<T> {
    rest: Rest,
    take: Take<T>,
    /// Where the program goes on, unless it has taken something.
    begin: String,
    last: Option<Token>,
    source: Source,
    epoch: u64,
}

impl<T> Items<T> {
    /// `after` is the position that the token `begin` stands for, if it is of a view.
    pub fn new(
        take: Take<T>,
        begin: String,
        after: Option<Position>,
        (source, epoch): (Source, u64),
    ) -> Self {
        Self {
            rest: Rest::default(),
            take,
            begin,
            last: after.map(Token::Mapping),
            source,
            epoch,
        }
    }

    pub fn fill(&mut self, page: Page) {
        self.rest = Rest {
            mappings: page.mappings.into(),
            documents: page.documents.into(),
            flat: page.flat,
            damaged: page.damaged.into(),
            taken: 0,
        };
    }

    pub fn next(&mut self) -> Option<Result<T, Error>> {
        let (mut token, item) = (self.take)(&mut self.rest)?;
        if let (Token::Mapping(position), Some(Token::Mapping(previous))) = (&mut token, &self.last)
        {
            position.count_after(previous);
        }
        self.last = Some(token);
        Some(item)
    }

    pub fn token(&self) -> String {
        let last = self.last.as_ref();
        last.map_or_else(
            || self.begin.clone(),
            |last| self.source.write(last, self.epoch),
        )
    }
}

impl<T> Debug for Items<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Items")
            .field("mappings", &self.rest.mappings.len())
            .field("documents", &self.rest.documents.len())
            .field("token", &self.token())
            .finish_non_exhaustive()
    }
}

pub(crate) fn document(page: &mut Rest) -> Taken<OwnedDocument> {
    page.document(|header, contents| {
        Ok(OwnedDocument {
            header: header.clone(),
            contents: contents.into_owned().into(),
        })
    })
}

pub(crate) fn collection_document<C: SerializedCollection>(
    page: &mut Rest,
) -> Taken<CollectionDocument<C>> {
    page.document(|header, contents| CollectionDocument::decode(header, &contents))
}

pub(crate) fn mapping<V: SerializedView>(page: &mut Rest) -> Taken<ViewMapping<V>> {
    let mapping = page.mappings.pop_front()?;
    let decoded = mapping.deserialized_mapping::<V>();
    Some((token(mapping), decoded))
}

pub(crate) fn mapping_with_document<V: SerializedView>(
    page: &mut Rest,
) -> Taken<MappingWithDocument<V>> {
    let (mapping, number) = page.mapping_with_document()?;
    let decoded = number.and_then(|number| {
        let decoded = mapping.deserialized_mapping::<V>()?;
        Ok((decoded, page.documents[number].clone()))
    });
    Some((token(mapping), decoded))
}

pub(crate) fn mapping_with_collection_document<V>(
    page: &mut Rest,
) -> Taken<MappingWithCollectionDocument<V>>
where
    V: SerializedView,
    V::Collection: SerializedCollection,
{
    let (mapping, number) = page.mapping_with_document()?;
    let decoded = number.and_then(|number| {
        let decoded = mapping.deserialized_mapping::<V>()?;
        let document = CollectionDocument::try_from(&page.documents[number])?;
        Ok((decoded, document))
    });
    Some((token(mapping), decoded))
}

fn token(mapping: Serialized) -> Token {
    Token::Mapping(Position {
        key: mapping.key,
        id: mapping.source.id,
        taken: 1,
    })
}
