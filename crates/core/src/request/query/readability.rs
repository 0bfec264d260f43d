//! [`Readability`]: the test of whether the caller of a query can decode a document.

use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use crate::Result;
use crate::value::document::OwnedDocument;

/// Fails for a document that the caller cannot decode. It is equal only to its clones.
#[derive(Clone)]
pub struct Readability(pub Arc<Check>);

type Check = dyn Fn(&OwnedDocument) -> Result<()> + Send + Sync + RefUnwindSafe;

impl PartialEq for Readability {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl fmt::Debug for Readability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Readability")
    }
}
