//! The message of [`Error::UniqueKeyViolation`](super::Error::UniqueKeyViolation), and the serialization of its view with
//! the [`Duplicate`].

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::display::Id;
use crate::value::document::Header;
use crate::value::duplicate::{Duplicate, KeyHolders};
use crate::value::names::{CollectionName, Name, ViewName};

/// Returns the message. It names no document that the failed write would have created.
pub(super) fn message(view: &ViewName, conflicting: &Header, existing: &Header) -> String {
    let duplicate = view.duplicate();
    let fields = duplicate.map_or("", |duplicate| duplicate.fields.as_str());
    let key = match (duplicate.and_then(|one| one.key.as_deref()), fields) {
        (Some(key), "") => format!("the key `{key}` in the unique view `{view}`"),
        (None, "") => format!("the same key in the unique view `{view}`"),
        (Some(key), _) => format!("`{key}` in the unique index `{view}`"),
        (None, _) => format!("the same `{fields}` in the unique index `{view}`"),
    };
    let (conflicting, existing) = (document(conflicting), document(existing));
    match duplicate.map_or(KeyHolders::BothStored, |duplicate| duplicate.holders) {
        KeyHolders::WrittenAndStored => {
            format!("{existing} already has {key}: use another value")
        }
        KeyHolders::BothWritten => {
            format!("two documents of one write have {key}: change one of them")
        }
        KeyHolders::BothStored => {
            format!("{conflicting} and {existing} have {key}: change or delete one of them")
        }
    }
}

/// The header is blank for a session that may not get the document.
fn document(header: &Header) -> String {
    if header.id.is_empty() && header.revision.sha256 == [0; 32] {
        "a hidden document".to_owned()
    } else {
        format!("document {}", Id(&header.id))
    }
}

/// The fields of a [`ViewName`], and one more.
#[derive(Serialize, Deserialize)]
struct ViolatedView {
    collection: CollectionName,
    name: Name,
    #[serde(default)]
    duplicate: Option<Duplicate>,
}

pub(super) fn serialize<S: Serializer>(view: &ViewName, serializer: S) -> Result<S::Ok, S::Error> {
    let view = ViolatedView {
        collection: view.collection.clone(),
        name: view.name.clone(),
        duplicate: view.duplicate().cloned(),
    };
    view.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<ViewName, D::Error> {
    let ViolatedView {
        collection,
        name,
        duplicate,
    } = ViolatedView::deserialize(deserializer)?;
    let mut view = ViewName { collection, name };
    if let Some(duplicate) = duplicate {
        view.set_duplicate(duplicate);
    }
    Ok(view)
}
