//! A compile test of user code that is generic over `FileConfig`, although file handles have a private trait bound.

use bonsaidb_core::connection::{AsyncConnection, Connection};
use bonsaidb_files::direct::{Async, Blocking, File};
use bonsaidb_files::{BonsaiFiles, FileConfig, FilesSchema};
use bonsaidb_local::Database;
use bonsaidb_local::config::{Builder, StorageConfiguration};

fn metadata_of_children<C: FileConfig, D: Connection + Clone>(
    file: &File<Blocking<D>, C>,
) -> Vec<C::Metadata> {
    let children = file.children().unwrap();
    children.iter().map(File::metadata).cloned().collect()
}

fn _futures_are_send<C: FileConfig, D: AsyncConnection + Clone>(
    file: &File<Async<D>, C>,
) -> impl Send {
    file.children()
}

#[test]
fn a_handle_has_the_metadata_type_of_its_configuration() {
    let folder = tempfile::tempdir().unwrap();
    let db = Database::open::<FilesSchema>(StorageConfiguration::new(folder.path())).unwrap();
    let parent = BonsaiFiles::build("/a").create(&db).unwrap();
    BonsaiFiles::build_with_metadata("/a/b", Some(()))
        .create(&db)
        .unwrap();
    assert_eq!(metadata_of_children(&parent), [Some(())]);
    assert_eq!(BonsaiFiles::list("/", &db).unwrap(), [parent]);
    assert_eq!(BonsaiFiles::list_recursive("/", &db).unwrap().len(), 2);
}
