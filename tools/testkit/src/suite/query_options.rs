//! Conformance tests of query options, such as order and limit: their combinations against a model.

use bonsaidb_core::Error;
use bonsaidb_core::schema::SerializedCollection;
use bonsaidb_macros::twin;

use super::schema::{ByTag, Note};

behaviours! { $ query_options:
    each_option_of_a_view_holds_for_each_read,
    each_option_of_a_view_holds_for_deleting,
    each_option_of_a_list_holds_for_each_read,
}

/// The tags of the notes 1 to 4. Some emit a key several times.
const TAGS: [&[&str]; 4] = [&["b", "a", "b"], &["ab", "c"], &["b", "b", "b"], &["a"]];

#[derive(Clone, Copy, Debug)]
enum Keys {
    All,
    One,
    Several,
    Range,
    Prefix,
}

#[derive(Clone, Copy, Debug)]
struct Options {
    keys: Keys,
    is_descending: bool,
    limit: Option<u32>,
    /// The number of items before the token.
    passed: usize,
}

impl Options {
    fn all(keys: &[Keys]) -> Vec<Self> {
        let mut all = Vec::new();
        for &keys in keys {
            for is_descending in [false, true] {
                for limit in [None, Some(0), Some(2)] {
                    all.extend([0, 1, 3].map(|passed| Self {
                        keys,
                        is_descending,
                        limit,
                        passed,
                    }));
                }
            }
        }
        all
    }

    /// Returns those of the ascending items that order, token and limit select.
    fn select<T>(self, mut items: Vec<T>) -> Vec<T> {
        if self.is_descending {
            items.reverse();
        }
        let limit = self.limit.map_or(usize::MAX, |limit| limit as usize);
        items.into_iter().skip(self.passed).take(limit).collect()
    }

    /// Returns the keys and ids of the mappings that match the keys, ascending.
    fn matching(self) -> Vec<(String, u64)> {
        let matches = |tag: &str| match self.keys {
            Keys::All => true,
            Keys::One => tag == "b",
            Keys::Several => tag == "a" || tag == "c",
            Keys::Range => ("ab".."c").contains(&tag),
            Keys::Prefix => tag.starts_with('a'),
        };
        let of_note = |(tags, id): (&'static [&str], u64)| {
            tags.iter().map(move |tag| ((*tag).to_owned(), id))
        };
        let mut mappings = TAGS
            .into_iter()
            .zip(1..)
            .flat_map(of_note)
            .collect::<Vec<_>>();
        mappings.retain(|(tag, _)| matches(tag));
        mappings.sort();
        mappings
    }

    fn groups(self) -> Vec<(String, u32)> {
        let matching = self.matching();
        let groups = matching.chunk_by(|one, other| one.0 == other.0);
        self.select(
            groups
                .map(|group| (group[0].0.clone(), u32::try_from(group.len()).unwrap()))
                .collect(),
        )
    }
}

fn distinct_ids(mappings: &[(String, u64)]) -> Vec<u64> {
    let mut ids = mappings.iter().map(|(_, id)| *id).collect::<Vec<_>>();
    ids.sort_unstable();
    ids.dedup();
    ids
}

/// Applies order, limit and token to a builder.
macro_rules! with {
    ($builder:expr, $options:expr, $token:expr) => {{
        let builder = $builder.after($token);
        let builder = if $options.is_descending {
            builder.descending()
        } else {
            builder.ascending()
        };
        match $options.limit {
            Some(limit) => builder.limit(limit),
            None => builder,
        }
    }};
}

#[twin]
mod behaviours_async {
    use bonsaidb_core::connection::{AsyncConnection, AsyncView};

    use super::*;
    use crate::suite::{AsyncFixture, basic_async};

    async fn fill<D: AsyncConnection>(db: &D) {
        let mut transaction = bonsaidb_core::transaction::Transaction::new();
        for (tags, id) in TAGS.into_iter().zip(1_u64..) {
            let note = Note::new("").tagged(tags);
            note.overwrite_in_transaction(&id, &mut transaction)
                .unwrap();
        }
        transaction.apply_async(db).await.unwrap();
    }

    fn view<'a, D: AsyncConnection>(
        db: &'a D,
        options: Options,
        token: &str,
    ) -> AsyncView<'a, D, ByTag, str> {
        let view = db.view::<ByTag>();
        let view = match options.keys {
            Keys::All => view.with_key_prefix(""),
            Keys::One => view.with_key("b"),
            Keys::Several => view.with_keys(["c", "a"]),
            Keys::Range => view.with_key_range("ab".."c"),
            Keys::Prefix => view.with_key_prefix("a"),
        };
        with!(view, options, token)
    }

    async fn token<D: AsyncConnection>(db: &D, options: Options) -> String {
        let unlimited = Options {
            limit: None,
            ..options
        };
        let mut stream = view(db, unlimited, "").stream().await.unwrap();
        for _ in 0..options.passed {
            stream.next().await.transpose().unwrap();
        }
        stream.token()
    }

    pub async fn each_option_of_a_view_holds_for_each_read<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        fill(&db).await;
        for options in Options::all(&[
            Keys::All,
            Keys::One,
            Keys::Several,
            Keys::Range,
            Keys::Prefix,
        ]) {
            let token = token(&db, options).await;
            let view = || view(&db, options, &token);
            let expected = options.select(options.matching());

            let found = view().query().await.unwrap().into_iter();
            assert_eq!(
                found
                    .map(|one| (one.key, one.source.id))
                    .collect::<Vec<_>>(),
                expected,
                "{options:?}"
            );
            let (mut stream, mut streamed) =
                (view().skip_unreadable().stream().await.unwrap(), Vec::new());
            while let Some(one) = stream.next().await.transpose().unwrap() {
                streamed.push((one.key, one.source.id));
            }
            assert_eq!(streamed, expected, "{options:?}");
            let found = view().query_with_collection_docs().await.unwrap();
            assert_eq!(found.mappings.len(), expected.len(), "{options:?}");
            assert_eq!(
                found.documents.into_keys().collect::<Vec<_>>(),
                distinct_ids(&expected),
                "{options:?}"
            );
            let first = view().document().await.unwrap().map(|note| note.header.id);
            assert_eq!(first, expected.first().map(|(_, id)| *id), "{options:?}");
            assert_eq!(
                view().reduce().await.unwrap() as usize,
                expected.len(),
                "{options:?}"
            );

            let groups = view().reduce_grouped().await;
            if token.is_empty() {
                let groups = groups
                    .unwrap()
                    .into_iter()
                    .map(|group| (group.key, group.value));
                assert_eq!(groups.collect::<Vec<_>>(), options.groups(), "{options:?}");
            } else {
                assert_error!(groups, Error::InvalidRequest(_));
            }
        }
    }

    pub async fn each_option_of_a_view_holds_for_deleting<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        for options in Options::all(&[Keys::Range]) {
            fill(&db).await;
            let doomed = distinct_ids(&options.select(options.matching()));
            let token = token(&db, options).await;
            let deleted = view(&db, options, &token).delete_docs().await.unwrap();
            assert_eq!(deleted, doomed.len() as u64, "{options:?}");
            let left = Note::all_async(&db).query().await.unwrap();
            let left = left.iter().map(|note| note.header.id);
            assert!(
                left.eq((1..=4).filter(|id| !doomed.contains(id))),
                "{options:?}"
            );
        }
    }

    pub async fn each_option_of_a_list_holds_for_each_read<F: AsyncFixture>(fixture: &F) {
        let db = basic_async(fixture).await;
        fill(&db).await;
        for options in Options::all(&[Keys::All]) {
            let unlimited = Options {
                limit: None,
                ..options
            };
            let mut stream = with!(Note::all_async(&db), unlimited, "")
                .stream()
                .await
                .unwrap();
            for _ in 0..options.passed {
                stream.next().await.transpose().unwrap();
            }
            let token = stream.token();
            let list = || with!(Note::all_async(&db), options, &token);
            let expected = options.select(vec![1, 2, 3, 4]);

            let found = list().query().await.unwrap();
            assert_eq!(
                found.iter().map(|note| note.header.id).collect::<Vec<_>>(),
                expected,
                "{options:?}"
            );
            let headers = list().headers().await.unwrap();
            let ids = headers
                .iter()
                .map(|header| header.id.deserialize::<u64>().unwrap());
            assert_eq!(ids.collect::<Vec<_>>(), expected, "{options:?}");
            assert_eq!(
                list().count().await.unwrap(),
                expected.len() as u64,
                "{options:?}"
            );
        }
    }
}
