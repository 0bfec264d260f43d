//! The assertions of the model-based test, which compare query results with the reference model.

use super::*;

impl Run {
    pub fn compare_documents(&mut self) {
        let name = self.collection();
        let (start, end) = (self.id(&name), self.id(&name));
        let range = Range {
            start: self.bound(start),
            end: self.bound(end),
        };
        let (sort, limit) = self.sort_and_limit();
        let documents = &self.model.collections[&name];
        let within: Vec<_> = documents
            .stored
            .iter()
            .filter(|(id, _)| is_within(&range, *id))
            .map(|(id, stored)| OwnedDocument {
                header: documents.header(id).unwrap(),
                contents: stored.contents.clone(),
            })
            .collect();
        let count = self.db.count_from_collection(range.clone(), &name).unwrap();
        assert_eq!(count, within.len() as u64, "{range:?}");
        let expected = apply_order_and_limit(within, sort, limit);
        let seen = self
            .db
            .list_from_collection(range.clone(), sort, limit, &name)
            .unwrap();
        assert_eq!(
            outline(&seen),
            outline(&expected),
            "{range:?} {sort:?} {limit:?}"
        );
        let headers = self
            .db
            .list_headers_from_collection(range, sort, limit, &name)
            .unwrap();
        let expected: Vec<_> = expected
            .into_iter()
            .map(|document| document.header)
            .collect();
        assert_eq!(headers, expected);

        let id = self.id(&name);
        let seen = self.db.get_from_collection(id.clone(), &name).unwrap();
        let expected = self.model.collections[&name].header(&id);
        assert_eq!(seen.map(|document| document.header), expected);
    }

    pub fn compare_views(&mut self) {
        let view = self.random.pick(&views()).clone();
        let filter = self.filter(&view);
        let policy = self
            .db
            .schematic()
            .view_by_name(&view)
            .unwrap()
            .update_policy();
        let policy = if policy.is_eager() && self.random.one_in(2) {
            AccessPolicy::NoUpdate
        } else {
            AccessPolicy::UpdateBefore
        };
        let (sort, limit) = self.sort_and_limit();
        let mut expected = self.model.mappings(&self.db, &view);
        expected.retain(|mapping| matches(filter.as_ref(), &mapping.key));
        let context = format!("{view} {filter:?} {sort:?} {limit:?} {policy:?}");

        let seen = self
            .db
            .query_by_name(&view, filter.clone(), sort, limit, policy);
        let unreadable = self.model.unreadable(&self.db, &view);
        if unreadable > 0 {
            assert!(
                matches!(seen, Err(Error::IncompleteView(view)) if view.count == unreadable),
                "{context}"
            );
            let query = ViewQuery {
                order: sort,
                limit,
                skip_unreadable: true,
                ..ViewQuery::new(&view, filter, policy)
            };
            let mut pages = self
                .db
                .read_in_pages(Selection::Mappings {
                    query,
                    with_documents: false,
                })
                .unwrap();
            let seen =
                std::iter::from_fn(|| pages.next_page().unwrap()).flat_map(|page| page.mappings);
            assert_same_mappings(&seen.collect::<Vec<_>>(), &expected, sort, limit, &context);
            return self.compare_unreadable();
        }
        let seen = seen.unwrap();
        assert_same_mappings(&seen, &expected, sort, limit, &context);
        let with_documents = self
            .db
            .query_by_name_with_docs(&view, filter.clone(), sort, limit, policy)
            .unwrap();
        assert_same_mappings(&with_documents.mappings, &expected, sort, limit, &context);
        let sources: BTreeSet<_> = with_documents
            .mappings
            .iter()
            .map(|mapping| mapping.source.clone())
            .map(|source| (source.id, source.revision.sha256))
            .collect();
        let documents: BTreeSet<_> = with_documents
            .documents
            .into_iter()
            .map(|(id, document)| (id, document.header.revision.sha256))
            .collect();
        assert_eq!(documents, sources, "{context}");
        self.compare_reductions(&view, filter, policy, &expected);
        if view == ByText.view_name() {
            self.compare_unreadable();
        }
    }

    /// Compares the documents that the view of drafts skips.
    pub fn compare_unreadable(&self) {
        let drafts = &self.model.collections[&Draft::collection_name()].stored;
        let unreadable = drafts.iter().filter(|(_, draft)| {
            <Draft as SerializedCollection>::deserialize(&draft.contents).is_err()
        });
        let expected = unreadable.map(|(id, draft)| (id.clone(), draft.revision));
        let seen = self.db.unreadable_documents().unwrap().into_iter();
        let seen = seen.map(|document| (document.header.id, document.header.revision));
        assert_eq!(seen.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
    }

    fn compare_reductions(
        &self,
        name: &ViewName,
        filter: Option<SerializedQueryKey>,
        policy: AccessPolicy,
        mappings: &[map::Serialized],
    ) {
        let context = format!("{name} {filter:?} {policy:?}");
        let reduced = self.db.reduce_by_name(name, filter.clone(), policy);
        let grouped = self.db.reduce_grouped_by_name(name, filter, policy);
        if *name == ByTag.view_name() {
            assert!(
                matches!(reduced, Err(Error::ReduceUnimplemented)),
                "{context}"
            );
            return;
        }
        let view = self.db.schematic().view_by_name(name).unwrap();
        let groups: Vec<(Vec<u8>, Vec<u8>)> = mappings
            .chunk_by(|one, next| one.key == next.key)
            .map(|group| {
                let values: Vec<_> = group
                    .iter()
                    .map(|mapping| (mapping.key.as_slice(), mapping.value.as_slice()))
                    .collect();
                (group[0].key.to_vec(), view.reduce(&values, false).unwrap())
            })
            .collect();
        let seen: Vec<_> = grouped
            .unwrap()
            .iter()
            .map(|group| (group.key.to_vec(), group.value.to_vec()))
            .collect();
        assert_eq!(seen, groups, "{context}");
        let expected = match groups.as_slice() {
            [(_, only)] => only.clone(),
            groups => {
                let groups: Vec<_> = groups
                    .iter()
                    .map(|(key, value)| (key.as_slice(), value.as_slice()))
                    .collect();
                view.reduce(&groups, true).unwrap()
            }
        };
        assert_eq!(reduced.unwrap(), expected, "{context}");
    }

    pub fn compare_executed(&self) {
        let mut seen = Vec::new();
        let mut next = None;
        loop {
            let executed = self.db.list_executed_transactions(next, Some(97)).unwrap();
            let Some(last) = executed.last() else { break };
            next = Some(last.id + 1);
            for executed in executed {
                let changes = executed.changes.documents().unwrap();
                seen.push(
                    changes
                        .iter()
                        .map(|(name, change)| (name.clone(), change.id.clone(), change.deleted))
                        .collect::<Vec<_>>(),
                );
            }
        }
        assert_eq!(seen.len(), self.model.executed.len());
        for (seen, expected) in seen.iter().zip(&self.model.executed) {
            assert_eq!(normalize_order(seen), normalize_order(expected));
        }
    }
}

/// Sorts deletions, since a view deletes its documents in an unspecified order.
fn normalize_order(changes: &[Change]) -> Vec<Change> {
    let mut changes = changes.to_vec();
    if changes.iter().all(|(_, _, deleted)| *deleted) {
        changes.sort();
    }
    changes
}

fn apply_order_and_limit<T>(mut ascending: Vec<T>, sort: Sort, limit: Option<u32>) -> Vec<T> {
    if matches!(sort, Sort::Descending) {
        ascending.reverse();
    }
    if let Some(limit) = limit {
        ascending.truncate(limit as usize);
    }
    ascending
}

fn outline(documents: &[OwnedDocument]) -> Vec<(&Header, &[u8])> {
    let outlines = documents.iter();
    outlines
        .map(|document| (&document.header, document.contents.as_slice()))
        .collect()
}

pub fn assert_same<T: Debug>(seen: &Result<T, Error>, expected: &Result<T, Error>, context: &str) {
    // Of several violations, any may be named.
    let is_violation =
        |result: &Result<T, Error>| matches!(result, Err(Error::UniqueKeyViolation { .. }));
    if !(is_violation(seen) && is_violation(expected)) {
        assert_eq!(format!("{seen:?}"), format!("{expected:?}"), "{context}");
    }
}

fn assert_same_mappings(
    seen: &[map::Serialized],
    expected: &[map::Serialized],
    sort: Sort,
    limit: Option<u32>,
    context: &str,
) {
    let parts = |mapping: &map::Serialized| {
        (
            mapping.key.to_vec(),
            mapping.source.clone(),
            mapping.value.to_vec(),
        )
    };
    let expected = apply_order_and_limit(expected.iter().map(parts).collect(), sort, limit);
    assert_eq!(
        seen.iter().map(parts).collect::<Vec<_>>(),
        expected,
        "{context}"
    );
}
