//! [`Target`]: the database behind a handle, which is in this process or, for a guest of a shared folder, with its owner.

use std::ops::Deref;
use std::sync::Arc;

use bonsaidb_core::internal::support::opaque::Opaque;

use crate::registry::OpenDatabase;

#[derive(Clone)]
pub(crate) enum Target {
    Open(Opaque<Arc<OpenDatabase>>),
    #[cfg(feature = "shared")]
    Remote(Arc<dyn crate::sharing::Remote>),
}

/// The layers of a request use this. The public methods of a guest's handle return before they reach those.
impl Deref for Target {
    type Target = Arc<OpenDatabase>;

    #[inline]
    fn deref(&self) -> &Self::Target {
        match self {
            Self::Open(open) => open,
            #[cfg(feature = "shared")]
            Self::Remote(_) => unreachable!("a guest sends its requests to the owner"),
        }
    }
}
