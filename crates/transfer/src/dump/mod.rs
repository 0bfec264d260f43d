//! The dump: the documents of a database as one stream of JSON lines, from which every export is made.
//!
//! ```text
//! {"one_snapshot":true,"collections":[{"name":"notes",..}]}     the manifest
//! {"id":1,"rev":"0-9f0c","doc":{"text":"Hi"},"version":1}       an envelope for each document
//! {"id":2,"error":".."}                                         a document that cannot be read
//! {"end":"notes","ignored":["colour"]}                          the end of a collection, and any fields that its type lacks
//! ```
//!
//! The program that has the types writes it, so a reader needs none.

pub(crate) mod envelope;
pub(crate) mod manifest;
pub(crate) mod reader;

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bonsaidb_core::connection::{HasSchema, Range, Sort};
use bonsaidb_core::document::DocumentId;
use bonsaidb_core::internal::catalog::reference_field::ForeignKey;
use bonsaidb_core::internal::request::change::{ChangeRequest, Subject};
use bonsaidb_core::internal::request::page::{Page, Pages, Selection};
use bonsaidb_core::internal::request::{Request, Response, Service};
use bonsaidb_core::schema::view::{Serialized, ViewUpdatePolicy};
use bonsaidb_core::schema::{CollectionName, Schematic};
use bonsaidb_core::{Error, Result, StorageErrorKind};

use self::envelope::EnvelopeWriter;
use self::manifest::{Manifest, Outline, Trailer, short_name};

/// Opening a cursor reads one page. Small pages let all cursors open between two commits.
const PAGE_BYTES: usize = 4 << 10;
const CHUNK_BYTES: usize = 64 << 10;
/// The time for which a dump tries to open all cursors on one snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(2);

/// An iterator over the text of a dump, in chunks of whole lines. It ends after an error.
pub struct Dump {
    manifest: Option<Manifest>,
    scans: VecDeque<Scan>,
}

struct Scan {
    name: String,
    envelopes: EnvelopeWriter,
    pages: Box<dyn Pages>,
}

impl Dump {
    /// Takes a snapshot of `collections`, or of all if that list is empty.
    ///
    /// # Errors
    ///
    /// [`Error::CollectionNotFound`], and the errors of listing documents. [`Error::InvalidRequest`] if all are asked for, and
    /// the schema lacks some.
    pub fn new(
        database: &(impl Service + HasSchema),
        collections: &[CollectionName],
    ) -> Result<Self> {
        let schematic = database.schematic();
        let mut names = match collections {
            [] => all_collections(database)?,
            _ => collections.to_vec(),
        };
        names.sort();
        names.dedup();
        let (cursors, one_snapshot) = open_cursors(database, schematic, &names)?;
        let (mut collections, mut scans) = (Vec::new(), VecDeque::new());
        for (name, pages) in names.iter().zip(cursors) {
            let envelopes = EnvelopeWriter::new(schematic, name)?;
            // The counter only grows, so it may be newer than the snapshot. Its loss must not withhold the documents.
            let id_counter: Option<DocumentId> =
                match database.call(Request::IdCounter(name.clone())) {
                    // Access rules refuse it too, since it counts the documents of all scopes.
                    Err(
                        Error::Storage {
                            kind: StorageErrorKind::Damaged,
                            ..
                        }
                        | Error::Unsupported(_),
                    ) => None,
                    counter => counter?.try_into()?,
                };
            let outline = Outline::of(
                schematic,
                name,
                id_counter.map(|id| envelopes.id(&id)).transpose()?,
            )?;
            scans.push_back(Scan {
                name: outline.name.clone(),
                envelopes,
                pages,
            });
            collections.push(outline);
        }
        Ok(Self {
            manifest: Some(Manifest {
                one_snapshot,
                collections,
            }),
            scans,
        })
    }

    fn next_chunk(&mut self) -> Result<Option<Vec<u8>>> {
        let mut chunk = Vec::new();
        if let Some(manifest) = self.manifest.take() {
            serde_json::to_writer(&mut chunk, &manifest).map_err(Error::internal)?;
            chunk.push(b'\n');
        }
        while chunk.len() < CHUNK_BYTES
            && let Some(scan) = self.scans.front_mut()
        {
            let Some(page) = scan.pages.next_page()? else {
                let trailer = Trailer {
                    end: scan.name.clone(),
                    ignored: scan.envelopes.ignored.clone(),
                };
                serde_json::to_writer(&mut chunk, &trailer).map_err(Error::internal)?;
                chunk.push(b'\n');
                self.scans.pop_front();
                break; // An error in the next collection must not discard the end of this one.
            };
            scan.write(&page, &mut chunk)?;
        }
        Ok((!chunk.is_empty()).then_some(chunk))
    }
}

impl Iterator for Dump {
    type Item = Result<Vec<u8>>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_chunk()
            .inspect_err(|_| self.scans.clear())
            .transpose()
    }
}

bonsaidb_core::internal::debug_fields!(self => Dump { collections_left: self.scans.len() });

impl Scan {
    fn write(&mut self, page: &Page, lines: &mut Vec<u8>) -> Result<()> {
        for document in &page.documents {
            self.envelopes.write(document, lines)?;
        }
        page.damaged.iter().try_for_each(|damaged| {
            self.envelopes
                .write_error(&damaged.id, &damaged.error, lines)
        })
    }
}

/// Fails if the database has more collections than the schema, as after a downgrade.
fn all_collections(database: &impl HasSchema) -> Result<Vec<CollectionName>> {
    let unknown = database
        .unknown_collections()?
        .iter()
        .map(short_name)
        .collect::<Vec<_>>();
    if unknown.is_empty() {
        return Ok(database.schematic().collections().cloned().collect());
    }
    Err(Error::invalid_request(format_args!(
        "this program does not know the collections `{}`: name those to export, or export all \
         with the plain `bonsaidb` binary",
        unknown.join("`, `")
    )))
}

/// Opens a cursor on each collection. They share a snapshot if no transaction has committed meanwhile.
fn open_cursors(
    database: &dyn Service,
    schematic: &Schematic,
    names: &[CollectionName],
) -> Result<(Vec<Box<dyn Pages>>, bool)> {
    // Shards have no common transaction id, and a session may lack the permission to read it.
    let last_transaction = || match database.call(ChangeRequest::new(Subject::Database).into()) {
        Ok(Response::Change(change)) => Some(change.position),
        _ => None,
    };
    let open = |name: &CollectionName| {
        let mut all = Selection::documents(name, Range::default(), Sort::Ascending, None, true);
        if let Selection::Find { query, .. } = &mut all {
            // Until an expired target is deleted, its referrers stay. Without it, they would be orphans.
            query.lists_expired = may_be_referenced(schematic, name, names);
        }
        database.scan(all, PAGE_BYTES)
    };
    let is_single_scan =
        names.len() <= 1 && matches!(database.call(Request::CountShards)?, Response::Shards(1));
    let deadline = Instant::now() + SNAPSHOT_TIMEOUT;
    loop {
        let before = last_transaction();
        let cursors = names.iter().map(open).collect::<Result<_>>()?;
        let is_shared = is_single_scan || (before.is_some() && before == last_transaction());
        if is_shared || before.is_none() || Instant::now() >= deadline {
            return Ok((cursors, is_shared));
        }
    }
}

/// Returns whether one of `others` may have a foreign key to a collection that expires.
fn may_be_referenced(
    schematic: &Schematic,
    name: &CollectionName,
    others: &[CollectionName],
) -> bool {
    let refers = |key: &ForeignKey| key.target == *name && others.contains(&key.index.collection);
    // The plain binary knows no foreign keys, but each has an eager index.
    let may_refer = |other: &CollectionName| {
        let expiry = schematic.expiry_index(other).map(Serialized::view_name);
        schematic
            .collection(other)
            .is_ok_and(|definition| definition.json.is_none())
            && schematic.views_in_collection(other).any(|view| {
                view.update_policy() == ViewUpdatePolicy::Eager && Some(view.view_name()) != expiry
            })
    };
    schematic.expiry_index(name).is_some()
        && (schematic.foreign_keys().iter().any(refers) || others.iter().any(may_refer))
}
