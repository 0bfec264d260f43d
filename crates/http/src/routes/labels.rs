//! The labels of an HTTP request in metrics and logs: its route, database and collection, but never ids, keys or
//! contents.

use crate::message::Method;

/// The labels of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestLabels {
    /// The method and the path of its route, such as `GET /db/{database}`.
    pub operation: &'static str,
    /// The database.
    pub database: Option<String>,
    /// The collection, or `collection.view`.
    pub collection: Option<String>,
}

impl RequestLabels {
    /// Returns the labels of a request, or `None` if it has no route.
    #[must_use]
    pub fn request(method: Method, target: &str) -> Option<Self> {
        let path = target.split('?').next().unwrap_or_default();
        let (route, params) = super::find(method, path).ok()?;
        let truncate = |name: &str| name.chars().take(255).collect::<String>();
        let find = |wanted| route.path_param(&params, wanted).map(truncate);
        let collection = find("{collection}");
        let of_view = collection.clone().zip(find("{view}"));
        Some(Self {
            operation: route.operation,
            database: find("{database}"),
            collection: of_view
                .map(|(collection, view)| format!("{collection}.{view}"))
                .or(collection),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_name_collections_and_never_ids() {
        let labels_of = |target| RequestLabels::request(Method::Get, target).unwrap();
        let document = labels_of("/db/home/docs/notes/secret?x=y");
        assert_eq!(
            document.operation,
            "GET /db/{database}/docs/{collection}/{id}"
        );
        assert_eq!(document.database.as_deref(), Some("home"));
        assert_eq!(document.collection.as_deref(), Some("notes"));
        let view = labels_of("/db/home/views/notes/by-color");
        assert_eq!(view.collection.as_deref(), Some("notes.by-color"));
        assert_eq!(labels_of("/db/home/kv/secret").collection, None);
        assert_eq!(RequestLabels::request(Method::Get, "/nothing"), None);
    }
}
