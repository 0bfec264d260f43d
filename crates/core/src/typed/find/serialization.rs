//! The serialized forms of a `ResultPage`: a page of the HTTP API, and a compact one.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::ResultPage;

#[derive(Serialize, Deserialize)]
#[serde(rename = "ResultPage")]
struct CompactPage<Items, Token> {
    items: Items,
    next: Option<Token>,
}

/// A page of the HTTP API.
#[derive(Serialize, Deserialize)]
#[serde(rename = "ResultPage")]
pub(crate) struct ReadablePage<Items> {
    items: Items,
    /// The link to the next page.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    after: Option<String>,
}

impl<Items> ReadablePage<Items> {
    pub fn new(items: Items, token: Option<&str>) -> Self {
        Self {
            items,
            next: token.map(|token| format!("?after={token}")),
            after: token.map(str::to_owned),
        }
    }
}

impl<T: Serialize> Serialize for ResultPage<T> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let (items, next) = (&self.items, self.next.as_deref());
        if to.is_human_readable() {
            ReadablePage::new(items, next).serialize(to)
        } else {
            CompactPage { items, next }.serialize(to)
        }
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for ResultPage<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        if from.is_human_readable() {
            let ReadablePage { items, after, .. } = ReadablePage::<Vec<T>>::deserialize(from)?;
            Ok(Self { items, next: after })
        } else {
            let CompactPage { items, next } = CompactPage::<Vec<T>, String>::deserialize(from)?;
            Ok(Self { items, next })
        }
    }
}
