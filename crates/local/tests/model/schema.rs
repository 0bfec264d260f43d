//! The schema of the model-based test: three collections, with lazy, eager and unique views.

use super::*;

#[derive(Debug, Schema)]
#[schema(name = "model", collections = [Item, Holder, Draft])]
pub struct Everything;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items", views = [ByGroup, ByTag, ByGroupEagerly, Texts])]
pub struct Item {
    pub group: i8,
    pub tags: Vec<String>,
    pub text: String,
}

/// A document whose small id type can be exhausted.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "holders", primary_key = u8, views = [ByName])]
pub struct Holder {
    pub name: String,
    pub number: u8,
}

/// Some drafts cannot be read.
#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "drafts", views = [ByText])]
pub struct Draft {
    pub text: String,
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Draft, key = String, value = u64)]
pub struct ByText;

impl CollectionMapReduce for ByText {
    fn map<'doc>(&self, document: CollectionDocument<Draft>) -> ViewMapResult<'doc, Self> {
        let Draft { text } = document.contents;
        document.header.emit_key_and_value(text, 1)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = i8, value = u64)]
pub struct ByGroup;

impl CollectionMapReduce for ByGroup {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { group, text, .. } = document.contents;
        document.header.emit_key_and_value(group, text.len() as u64)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = i8, value = u64)]
#[view_schema(policy = Eager)]
pub struct ByGroupEagerly;

impl CollectionMapReduce for ByGroupEagerly {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { group, text, .. } = document.contents;
        document.header.emit_key_and_value(group, text.len() as u64)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        Ok(mappings.iter().map(|mapping| mapping.value).sum())
    }
}

/// A note may emit a tag twice, and has none or many. No reduce.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = String, value = u64)]
pub struct ByTag;

impl CollectionMapReduce for ByTag {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let header = document.header;
        let tags = document.contents.tags.into_iter().zip(0..);
        tags.map(|(tag, position)| header.emit_key_and_value(tag, position))
            .collect()
    }
}

/// No two notes share a key, and reduce depends on the order of keys.
#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = (i8, u64), value = String)]
pub struct Texts;

impl CollectionMapReduce for Texts {
    fn map<'doc>(&self, document: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { group, text, .. } = document.contents;
        let key = (group, document.header.id);
        document.header.emit_key_and_value(key, text)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        let texts = mappings.iter().map(|mapping| mapping.value.as_str());
        Ok(texts.collect())
    }
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Holder, key = String, value = u8)]
#[view_schema(policy = Unique)]
pub struct ByName;

impl CollectionMapReduce for ByName {
    fn map<'doc>(&self, document: CollectionDocument<Holder>) -> ViewMapResult<'doc, Self> {
        let Holder { name, number } = document.contents;
        document.header.emit_key_and_value(name, number)
    }

    fn reduce(&self, mappings: &[ViewMappedValue<'_, Self>], _: bool) -> ReduceResult<Self> {
        let numbers = mappings.iter().map(|mapping| mapping.value);
        Ok(numbers.max().unwrap_or_default())
    }
}

pub fn views() -> [ViewName; 6] {
    [
        ByGroup.view_name(),
        ByGroupEagerly.view_name(),
        ByTag.view_name(),
        Texts.view_name(),
        ByName.view_name(),
        ByText.view_name(),
    ]
}
