//! Tests that an encrypted storage still opens after a key rotation fails at any step.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use bonsaidb::core::connection::Connection;
use bonsaidb::core::document::KeyId;
use bonsaidb::core::keyvalue::KeyValue;
use bonsaidb::local::config::{Builder, StorageConfiguration};
use bonsaidb::local::vault::{KeyPair, VaultKeyStorage};
use bonsaidb::local::{Database, StorageId};

/// A key storage in which one write fails after destroying the old value.
#[derive(Clone, Debug, Default)]
struct Keys(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    keys: HashMap<StorageId, Vec<u8>>,
    writes_until_failure: Option<usize>,
}

impl VaultKeyStorage for Keys {
    type Error = &'static str;

    fn set_vault_key_for(&self, id: StorageId, key: KeyPair) -> Result<(), Self::Error> {
        let mut state = self.0.lock().unwrap();
        let fails = state.writes_until_failure == Some(0);
        state.writes_until_failure = state
            .writes_until_failure
            .and_then(|left| left.checked_sub(1));
        if fails {
            state.keys.remove(&id);
            return Err("the write was cut off");
        }
        state.keys.insert(id, key.to_bytes().unwrap().to_vec());
        Ok(())
    }

    fn vault_key_for(&self, id: StorageId) -> Result<Option<KeyPair>, Self::Error> {
        Ok(self
            .0
            .lock()
            .unwrap()
            .keys
            .get(&id)
            .map(|bytes| KeyPair::from_bytes(bytes).unwrap()))
    }
}

#[test]
fn no_failed_write_destroys_the_only_key() {
    let (folder, keys) = (tempfile::tempdir().unwrap(), Keys::default());
    let open = || {
        let configuration =
            StorageConfiguration::new(folder.path()).default_encryption_key(KeyId::Master);
        Database::open::<()>(configuration.vault_key_storage(keys.clone())).unwrap()
    };
    open().set_key("secret", &7).execute().unwrap();
    for writes in 0.. {
        let db = open();
        keys.0.lock().unwrap().writes_until_failure = Some(writes);
        let rotated = db.storage().change_vault_key();
        drop(db);
        keys.0.lock().unwrap().writes_until_failure = None;
        assert_eq!(open().get_key("secret").into::<i32>().unwrap(), Some(7));
        if rotated.is_ok() {
            assert!(writes > 0);
            break;
        }
    }
}
