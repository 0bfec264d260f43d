//! Tests of paginated scans: all result pages come from one MVCC snapshot.

use std::fmt::Debug;

use bonsaidb_core::Error;
use bonsaidb_core::connection::{
    AccessPolicy, Bound, Connection, HasSchema, HasSession, LowLevelConnection, Range,
    SerializedQueryKey, Session, Sort,
};
use bonsaidb_core::document::{CollectionDocument, DocumentId, Emit, Header, OwnedDocument};
use bonsaidb_core::internal::request::Service;
use bonsaidb_core::internal::request::page::{Page, Pages, Position, Selection};
use bonsaidb_core::internal::request::query::ViewQuery;
use bonsaidb_core::permissions::bonsai::{BonsaiAction, DatabaseAction, ViewAction};
use bonsaidb_core::permissions::{Permissions, Statement};
use bonsaidb_core::schema::view::map::{
    MappedSerializedDocuments, MappedSerializedValue, Serialized,
};
use bonsaidb_core::schema::{
    Collection, CollectionMapReduce, CollectionName, Schematic, SerializedCollection, View,
    ViewMapResult, ViewName, ViewSchema,
};
use bonsaidb_core::transaction::{OperationResult, Transaction};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_testkit::disk::Random;
use bonsaidb_testkit::seeds::with_seeds;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "items", primary_key = u32, views = [ByTag, ByTagEagerly, ByName])]
struct Item {
    tags: Vec<u8>,
    name: String,
    text: String,
}

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = u8, value = String)]
struct ByTag;

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = u8, value = String)]
#[view_schema(policy = Eager)]
struct ByTagEagerly;

#[derive(Clone, Debug, View, ViewSchema)]
#[view(collection = Item, key = String, value = u32)]
#[view_schema(policy = Unique)]
struct ByName;

impl CollectionMapReduce for ByTag {
    fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { tags, name, .. } = item.contents;
        let header = item.header;
        let mappings = tags.into_iter();
        mappings
            .map(|tag| header.emit_key_and_value(tag, name.clone()))
            .collect()
    }
}

impl CollectionMapReduce for ByTagEagerly {
    fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        let Item { tags, name, .. } = item.contents;
        let header = item.header;
        let mappings = tags.into_iter();
        mappings
            .map(|tag| header.emit_key_and_value(tag, name.clone()))
            .collect()
    }
}

impl CollectionMapReduce for ByName {
    fn map<'doc>(&self, item: CollectionDocument<Item>) -> ViewMapResult<'doc, Self> {
        item.header
            .emit_key_and_value(item.contents.name, item.header.id)
    }
}

const ALL: Range<DocumentId> = Range {
    start: Bound::Unbounded,
    end: Bound::Unbounded,
};

/// A user's connection type, written before streams existed.
struct Wrapper(Database);

impl HasSession for Wrapper {
    fn session(&self) -> Option<&Session> {
        self.0.session()
    }
}

impl HasSchema for Wrapper {
    fn schematic(&self) -> &Schematic {
        self.0.schematic()
    }
}

macro_rules! forward {
    ($($name:ident($($argument:ident: $type:ty),*) -> $output:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> Result<$output, Error> {
            self.0.$name($($argument),*)
        })*
    };
}

type Keys = Option<SerializedQueryKey>;

/// Exactly the required methods of BonsaiDb 0.5.
impl LowLevelConnection for Wrapper {
    forward! {
        apply_transaction(transaction: Transaction) -> Vec<OperationResult>;
        get_from_collection(id: DocumentId, name: &CollectionName) -> Option<OwnedDocument>;
        get_multiple_from_collection(
            ids: &[DocumentId],
            name: &CollectionName
        ) -> Vec<OwnedDocument>;
        list_from_collection(
            ids: Range<DocumentId>,
            order: Sort,
            limit: Option<u32>,
            name: &CollectionName
        ) -> Vec<OwnedDocument>;
        list_headers_from_collection(
            ids: Range<DocumentId>,
            order: Sort,
            limit: Option<u32>,
            name: &CollectionName
        ) -> Vec<Header>;
        count_from_collection(ids: Range<DocumentId>, name: &CollectionName) -> u64;
        compact_collection_by_name(name: CollectionName) -> ();
        query_by_name(
            view: &ViewName,
            keys: Keys,
            order: Sort,
            limit: Option<u32>,
            policy: AccessPolicy
        ) -> Vec<Serialized>;
        query_by_name_with_docs(
            view: &ViewName,
            keys: Keys,
            order: Sort,
            limit: Option<u32>,
            policy: AccessPolicy
        ) -> MappedSerializedDocuments;
        reduce_by_name(view: &ViewName, keys: Keys, policy: AccessPolicy) -> Vec<u8>;
        reduce_grouped_by_name(
            view: &ViewName,
            keys: Keys,
            policy: AccessPolicy
        ) -> Vec<MappedSerializedValue>;
        delete_docs_by_name(view: &ViewName, keys: Keys, policy: AccessPolicy) -> u64;
    }
}

struct Fixture {
    random: Random,
    db: Database,
    _folder: TempDir,
}

impl Fixture {
    fn new(seed: u64) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let configuration = StorageConfiguration::new(folder.path()).memory_only();
        Self {
            random: Random::new(seed),
            db: Database::open::<Item>(configuration).unwrap(),
            _folder: folder,
        }
    }

    fn put(&self, id: u32, tags: &[u8], text_bytes: usize) {
        let item = Item {
            tags: tags.to_vec(),
            name: format!("\0{id}"),
            text: "t".repeat(text_bytes),
        };
        item.overwrite_into(&id, &self.db).unwrap();
    }

    fn id(&mut self) -> u32 {
        u32::try_from(self.random.below(40)).unwrap()
    }

    fn tag(&mut self) -> u8 {
        u8::try_from(self.random.below(6)).unwrap()
    }

    /// Changes some documents, and occasionally their storage.
    fn mutate(&mut self) {
        for _ in 0..self.random.below(8) {
            let id = self.id();
            if self.random.chance(30) {
                if let Some(item) = Item::get(&id, &self.db).unwrap() {
                    item.delete(&self.db).unwrap();
                }
            } else {
                let tags = (0..self.random.below(4))
                    .map(|_| self.tag())
                    .collect::<Vec<_>>();
                let text_bytes = if self.random.chance(5) {
                    40_000
                } else {
                    self.random.below(300)
                };
                self.put(id, &tags, text_bytes);
            }
        }
        if self.random.chance(10) {
            self.db.compact().unwrap();
        }
        if self.random.chance(30) {
            self.db.view::<ByTag>().query().unwrap();
        }
    }

    fn bound<T>(&mut self, value: T) -> Bound<T> {
        match self.random.below(3) {
            0 => Bound::Unbounded,
            1 => Bound::Included(value),
            _ => Bound::Excluded(value),
        }
    }

    fn key(&mut self, view: &ViewName) -> Vec<u8> {
        if *view == ByName.view_name() {
            return format!("\0{}", self.id()).into_bytes();
        }
        vec![self.tag()]
    }

    fn filter(&mut self, view: &ViewName) -> Option<SerializedQueryKey> {
        match self.random.below(4) {
            0 => None,
            1 => Some(SerializedQueryKey::Matches(self.key(view).into())),
            2 => {
                let (start, end) = (self.key(view).into(), self.key(view).into());
                let (start, end) = (self.bound(start), self.bound(end));
                Some(SerializedQueryKey::Range(Range { start, end }))
            }
            _ => {
                let keys = 0..self.random.below(20);
                let keys = keys.map(|_| self.key(view).into()).collect();
                Some(SerializedQueryKey::Multiple(keys))
            }
        }
    }

    fn order_and_limit(&mut self) -> (Sort, Option<u32>) {
        let order = [Sort::Ascending, Sort::Descending][self.random.below(2)];
        let limit = self.random.chance(50).then(|| self.id());
        (order, limit)
    }

    /// Reads all pages, with changes in between, and concatenates them.
    fn read(&mut self, selection: Selection) -> Page {
        let bytes = [0, 1, 100, 400, 3_000, 50_000, usize::MAX][self.random.below(7)];
        let mut pages = self.db.scan(selection, bytes).unwrap();
        let mut all = Vec::<Page>::new();
        while all.last().is_none_or(|page| page.has_more) {
            let page = next(&mut *pages);
            let lengths = lengths(&page);
            assert!(lengths.iter().any(|items| !items.is_empty()) || !page.has_more);
            assert!(
                lengths
                    .iter()
                    .all(|items| items.iter().skip(1).sum::<usize>() <= bytes)
            );
            all.push(page);
            self.mutate();
        }
        assert!(pages.next_page().unwrap().is_none());
        Page::concat(all)
    }

    /// Compares the pages with the result of the methods that read everything at once.
    fn compare(&mut self, selection: Selection) {
        let expected = next(
            &mut *Wrapper(self.db.clone())
                .read_in_pages(selection.clone())
                .unwrap(),
        );
        same(
            &Page {
                snapshot: 0.into(),
                ..self.read(selection)
            },
            &expected,
        );
    }

    fn compare_lists(&mut self) {
        let name = Item::collection_name();
        let ids = (self.id(), self.id());
        let start = DocumentId::new::<u32, u32>(&ids.0).unwrap();
        let end = DocumentId::new::<u32, u32>(&ids.1).unwrap();
        let (start, end) = (self.bound(start), self.bound(end));
        let ids = Range { start, end };
        let (order, limit) = self.order_and_limit();
        for with_contents in [true, false] {
            self.compare(Selection::documents(
                &name,
                ids.clone(),
                order,
                limit,
                with_contents,
            ));
        }
    }

    fn compare_queries(&mut self) {
        let views = [
            ByTag.view_name(),
            ByTagEagerly.view_name(),
            ByName.view_name(),
        ];
        let view = &views[self.random.below(3)];
        let key = self.filter(view);
        let (order, limit) = self.order_and_limit();
        let policy = [AccessPolicy::UpdateBefore, AccessPolicy::NoUpdate][self.random.below(2)];
        for with_documents in [false, true] {
            self.compare(ViewQuery::new(view, key.clone(), policy).select(
                order,
                limit,
                with_documents,
            ));
        }
    }

    /// A scan that resumes after a mapping returns the rest of the full result.
    fn compare_resumed_scans(&mut self) {
        let views = [ByTag.view_name(), ByName.view_name()];
        let view = views[self.random.below(2)].clone();
        let key = self.filter(&view);
        let (order, limit) = self.order_and_limit();
        let access_policy = AccessPolicy::UpdateBefore;
        let all = self
            .db
            .query_by_name(&view, None, order, None, access_policy);
        let all = all.unwrap();
        if all.is_empty() {
            return;
        }
        let begin = self.random.below(all.len());
        let whole = self
            .db
            .query_by_name(&view, key.clone(), order, None, access_policy);
        let place = |mapping: &Serialized| (mapping.key.clone(), mapping.source.id.clone());
        let (key_of_last, id) = place(&all[begin]);
        let mut before = all[..=begin].iter().map(place).collect::<Vec<_>>();
        let taken = before
            .iter()
            .filter(|other| **other == place(&all[begin]))
            .count();
        let mut expected = whole.unwrap();
        expected.retain(|mapping| {
            let found = before.iter().position(|other| *other == place(mapping));
            found.map(|found| before.swap_remove(found)).is_none()
        });
        expected.truncate(limit.map_or(usize::MAX, |limit| limit as usize));
        let position = Position {
            taken: u32::try_from(taken).unwrap(),
            key: key_of_last,
            id,
        };
        let mut query = ViewQuery::new(&view, key, access_policy);
        let first = self.db.scan(query.clone().select(order, Some(0), false), 0);
        let first = next(&mut *first.unwrap());
        query.after = first.token(&position.encode()).to_string();
        let selection = query.select(order, limit, self.random.chance(50));
        let mut at_once = Wrapper(self.db.clone())
            .read_in_pages(selection.clone())
            .unwrap();
        same(&at_once.next_page().unwrap().unwrap().mappings, &expected);
        assert!(at_once.next_page().unwrap().is_none());
        same(&self.read(selection).mappings, &expected);
    }
}

fn same<T: Debug>(seen: &T, expected: &T) {
    assert_eq!(format!("{seen:?}"), format!("{expected:?}"));
}

fn next(pages: &mut dyn Pages) -> Page {
    pages.next_page().unwrap().unwrap()
}

fn items(with_contents: bool) -> Selection {
    Selection::documents(
        &Item::collection_name(),
        ALL,
        Sort::Ascending,
        None,
        with_contents,
    )
}

fn tagged(policy: AccessPolicy, with_documents: bool) -> Selection {
    ViewQuery::new(&ByTag.view_name(), None, policy).select(Sort::Ascending, None, with_documents)
}

/// Lower bounds of the lengths of a page's documents and mappings. The first of each may exceed the page size.
fn lengths(page: &Page) -> [Vec<usize>; 2] {
    let mut documents = page.documents.iter().collect::<Vec<_>>();
    documents.sort_by_key(|document| {
        page.mappings
            .first()
            .map(|first| first.source != document.header)
    });
    // The mappings of a key that one document has emitted several times stay together.
    let entries = page
        .mappings
        .chunk_by(|one, next| one.key == next.key && one.source == next.source);
    [
        documents
            .iter()
            .map(|document| document.contents.len().max(document.header.id.len()))
            .collect(),
        entries
            .map(|entry| entry[0].key.len() + entry[0].value.len())
            .collect(),
    ]
}

#[test]
fn all_pages_come_from_the_initial_snapshot() {
    with_seeds(3, |seed| {
        let mut fixture = Fixture::new(seed);
        for _ in 0..20 {
            fixture.mutate();
            fixture.compare_lists();
            fixture.compare_queries();
            fixture.compare_resumed_scans();
        }
    });
}

/// Each page includes the documents of its mappings, so splitting these mappings would duplicate the document.
#[test]
fn mappings_of_one_long_document_come_together() {
    let fixture = Fixture::new(0);
    let tags = (0..100).collect::<Vec<_>>();
    fixture.put(1, &tags, 100_000);
    fixture.put(2, &[50], 100_000);
    let pages = fixture
        .db
        .read_in_pages(tagged(AccessPolicy::UpdateBefore, true));
    let mut pages = pages.unwrap();
    let mut counts = Vec::new();
    while let Some(page) = pages.next_page().unwrap() {
        counts.push((page.mappings.len(), page.documents.len()));
    }
    assert_eq!(counts, [(51, 1), (1, 1), (49, 1)]);
}

#[test]
fn a_paged_query_updates_its_lazy_view() {
    let fixture = Fixture::new(0);
    fixture.put(1, &[1], 0);
    let query = |policy| fixture.db.read_in_pages(tagged(policy, false)).unwrap();
    let count = |mut pages: Box<dyn Pages>| next(&mut *pages).mappings.len();
    assert_eq!(count(query(AccessPolicy::UpdateBefore)), 1);
    fixture.put(2, &[2], 0);
    let before = query(AccessPolicy::UpdateAfter);
    while count(query(AccessPolicy::NoUpdate)) < 2 {
        std::thread::yield_now();
    }
    assert_eq!(count(before), 1);
}

#[test]
fn pages_keep_their_storage_open_unless_it_is_closed() {
    let fixture = Fixture::new(0);
    for id in 0..3 {
        fixture.put(id, &[], 0);
    }
    let Fixture { db, _folder, .. } = fixture;
    let begin = || db.scan(items(true), 0);
    let mut pages = begin().unwrap();
    drop(begin().unwrap());
    let storage = db.storage();
    drop(db);
    assert_eq!(next(&mut *pages).documents.len(), 1);
    storage.close().unwrap();
    assert!(pages.next_page().is_err());
    assert!(pages.next_page().unwrap().is_none());
}

#[test]
fn pages_need_the_permissions_of_their_operation() {
    let fixture = Fixture::new(0);
    fixture.put(1, &[1], 0);
    let limited = |statements: Vec<Statement>| {
        let permissions = Permissions::from(statements);
        fixture.db.with_effective_permissions(permissions).unwrap()
    };

    let policy = AccessPolicy::UpdateBefore;
    let db = limited(Vec::new());
    for selection in [
        items(true),
        items(false),
        tagged(policy, false),
        tagged(policy, true),
    ] {
        denied(&db.read_in_pages(selection).map(drop));
    }

    let query = BonsaiAction::Database(DatabaseAction::View(ViewAction::Query));
    let db = limited(vec![Statement::for_any().allowing(&query)]);
    let mut pages = db.read_in_pages(tagged(policy, false)).unwrap();
    assert_eq!(next(&mut *pages).mappings.len(), 1);
    // The session lacks the permission to get documents.
    let pages = db.read_in_pages(tagged(policy, true));
    denied(&pages.unwrap().next_page());
}

fn denied<T: Debug>(result: &Result<T, Error>) {
    assert!(
        matches!(result, Err(Error::PermissionDenied(_))),
        "{result:?}"
    );
}

#[cfg(feature = "async")]
#[tokio::test]
async fn async_programs_read_pages() {
    let fixture = Fixture::new(0);
    for id in 0..10 {
        fixture.put(id, &[], 1_000);
    }
    let db = fixture.db.to_async();
    let scan =
        |selection| bonsaidb_core::internal::request::AsyncService::scan(&db, selection, 4_500);
    let mut pages = scan(items(true)).await.unwrap();
    let mut lengths = Vec::new();
    while let Some(page) = pages.next_page().await.unwrap() {
        lengths.push(page.documents.len());
    }
    assert_eq!(lengths, [4, 4, 2]);

    let mut abandoned = scan(items(true)).await.unwrap();
    abandoned.next_page().await.unwrap();
    drop(abandoned);
    let unknown = Selection::documents(
        &"private.unknown".parse().unwrap(),
        ALL,
        Sort::Ascending,
        None,
        true,
    );
    assert!(matches!(
        scan(unknown).await,
        Err(Error::CollectionNotFound)
    ));
}
