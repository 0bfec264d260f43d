//! The first statement of each public method that needs the files of a storage. A guest of a shared folder has none.

/// Returns from a guest's method: with the result of `$work` if its process has taken over, and otherwise of the owner's `$task`.
macro_rules! on_owner {
    ($storage:expr, $task:expr, $work:expr) => {
        #[cfg(feature = "shared")]
        if let Some(link) = $storage.link() {
            #[allow(unused_imports)]
            use $crate::sharing::{BackupTask, Task};
            return $storage.on_owner(link, || $task, $work);
        }
    };
}

/// Like [`on_owner`], for an `$operation` that is refused while another process owns the folder.
macro_rules! owner_only {
    ($storage:expr, $operation:literal, |$owner:ident| $work:expr) => {
        #[cfg(feature = "shared")]
        if let Some(link) = $storage.link() {
            let $owner = &$storage.as_owner(link, $operation)?;
            return $work;
        }
    };
}

pub(crate) use {on_owner, owner_only};
