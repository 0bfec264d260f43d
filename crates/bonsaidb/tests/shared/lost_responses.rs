//! Calls that an owner has executed, and whose response is lost with it.

use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::mpsc;
use std::{fs, thread};

use bonsaidb::access::Write as Change;
use bonsaidb::core::document::Emit;
use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::core::schema::{CollectionMapReduce, View, ViewMapResult, ViewSchema};
use bonsaidb::prelude::*;
use serde::{Deserialize, Serialize};
use tempfile::tempdir;

use super::{Result, Task, fails_with, shared, task};

/// The text in the request whose response is lost.
const MARK: &str = "doomed";

/// Returns a guest behind a proxy, which runs `instead` and hangs up in the place of the response to the marked request.
fn guest_behind_proxy<S: Schema>(
    folder: &Path,
    instead: impl FnOnce() + Send + 'static,
) -> Result<Database> {
    let socket = folder.join("_control");
    let owner = UnixStream::connect(&socket)?;
    fs::remove_file(&socket)?;
    let (listener, (mark, marked)) = (UnixListener::bind(&socket)?, mpsc::channel());
    thread::spawn(move || {
        let guest = listener.accept().unwrap().0;
        drop(listener);
        thread::scope(|scope| {
            scope.spawn(|| {
                copy_while(&guest, &owner, |bytes| {
                    !String::from_utf8_lossy(bytes).contains(MARK) || mark.send(()).is_ok()
                });
            });
            copy_while(&owner, &guest, |_| marked.try_recv().is_err());
            instead();
            let _ = guest.shutdown(Shutdown::Both);
        });
    });
    Ok(Database::open::<S>(
        shared(folder).lock_wait(std::time::Duration::from_secs(60)),
    )?)
}

fn copy_while(mut from: &UnixStream, mut to: &UnixStream, passes: impl Fn(&[u8]) -> bool) {
    let mut buffer = [0; 8_192];
    while let Ok(count @ 1..) = from.read(&mut buffer)
        && passes(&buffer[..count])
    {
        let _ = to.write_all(&buffer[..count]);
    }
}

/// Runs `call` in a guest whose owner ends after it has executed the marked request.
fn with_lost_response<S: Schema, T>(call: impl FnOnce(&Database) -> Result<T>) -> Result<T> {
    let folder = tempdir()?;
    let owner = Database::open::<S>(shared(&folder))?;
    let guest = guest_behind_proxy::<S>(folder.path(), || drop(owner))?;
    let output = call(&guest)?;
    guest.storage().health()?; // It has taken over.
    Ok(output)
}

#[test]
fn a_write_of_documents_happens_once() -> Result {
    let writes: [fn(&Database) -> Result; 3] = [
        |db| {
            Ok(Task {
                votes: 1,
                ..task(MARK)
            }
            .push_into(db)
            .map(drop)?)
        },
        |db| {
            let all = Task::find(db).filter(|t| t.title.ne(MARK));
            Ok(all.update(|t| t.votes.increment(1_u64)).map(drop)?)
        },
        |db| {
            Ok(db.transact(|tx| {
                tx.get_mut::<Task>(&1)?.votes += 1;
                Ok(task(MARK).push_into(tx).map(drop)?)
            })?)
        },
    ];
    for write in writes {
        let votes = with_lost_response::<Task, _>(|db| {
            task("prune").push_into(db)?;
            write(db)?;
            Ok(Task::find(db).sum(|t| t.votes)?)
        });
        assert_eq!(votes?, 1);
    }
    Ok(())
}

macro_rules! view_deletion_test {
    ($name:ident $(, #[$validator:meta])?) => {
        #[test]
        fn $name() -> Result {
            #[derive(Clone, Debug, Serialize, Deserialize, Collection)]
            #[collection(name = "notes", views = [ByText])]
            $(#[$validator])?
            struct Note {
                text: String,
            }

            #[derive(Clone, Debug, View, ViewSchema)]
            #[view(collection = Note, key = String, name = "by-text")]
            struct ByText;

            impl CollectionMapReduce for ByText {
                fn map<'doc>(&self, note: CollectionDocument<Note>) -> ViewMapResult<'doc, Self> {
                    note.header.emit_key(note.contents.text)
                }
            }

            // The second attempt selects nothing, or another document.
            for left in [0, 1] {
                let counts = with_lost_response::<Note, _>(|db| {
                    Note::push_all(vec![Note { text: "z".into() }; 2 + left], db)?;
                    let all = db.view::<ByText>().with_key_range(MARK.to_owned()..);
                    Ok((all.limit(2).delete_docs()?, Note::all(db).count()?))
                });
                assert_eq!(counts?, (2, left as u64));
            }
            Ok(())
        }
    };
}

#[allow(clippy::unnecessary_wraps)] // the signature of a validator
fn allow<T>(_: &T, _: &mut Change<'_>) -> std::result::Result<(), bonsaidb::core::Error> {
    Ok(())
}

view_deletion_test!(a_deletion_through_a_view_happens_once);
view_deletion_test!(a_validated_deletion_happens_once, #[collection(validate_delete = allow)]);

#[test]
fn a_change_of_a_key_has_an_unknown_outcome() -> Result {
    with_lost_response::<Task, _>(|db| {
        let increment = || db.increment_key_by(MARK, 1_u64).execute();
        fails_with("outcome of this change is unknown", increment());
        assert_eq!(increment()?, 2);
        Ok(())
    })
}
