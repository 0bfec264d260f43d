//! An in-memory backup location with fault injection.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};

use bonsaidb_core::schema::SchemaName;
use bonsaidb_local::BackupLocation;

type Path = (SchemaName, [String; 3]);
type Hook = Arc<dyn Fn(&str) -> io::Result<()> + Send + Sync>;

/// A backup location in memory. Clones share their objects.
#[derive(Clone, Default)]
pub struct MemoryLocation {
    pub objects: Arc<Mutex<BTreeMap<Path, Vec<u8>>>>,
    hook: Arc<Mutex<Option<Hook>>>,
}

impl MemoryLocation {
    /// Sets a hook that gets the name of each object before it is stored or loaded.
    pub fn set_hook(&self, hook: impl Fn(&str) -> io::Result<()> + Send + Sync + 'static) {
        *self.hook.lock().unwrap() = Some(Arc::new(hook));
    }

    pub fn clear_hook(&self) {
        *self.hook.lock().unwrap() = None;
    }

    fn call(&self, name: &str) -> io::Result<()> {
        let hook = self.hook.lock().unwrap().clone();
        hook.map_or(Ok(()), |hook| hook(name))
    }
}

fn path(schema: &SchemaName, database: &str, container: &str, name: &str) -> Path {
    (
        schema.clone(),
        [database, container, name].map(str::to_owned),
    )
}

impl BackupLocation for MemoryLocation {
    type Error = io::Error;

    fn store(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        name: &str,
        object: &[u8],
    ) -> io::Result<()> {
        self.call(name)?;
        let path = path(schema, database, container, name);
        self.objects.lock().unwrap().insert(path, object.to_vec());
        Ok(())
    }

    fn list_schemas(&self) -> io::Result<Vec<SchemaName>> {
        let objects = self.objects.lock().unwrap();
        let mut schemas = objects
            .keys()
            .map(|path| path.0.clone())
            .collect::<Vec<_>>();
        schemas.dedup();
        Ok(schemas)
    }

    fn list_databases(&self, schema: &SchemaName) -> io::Result<Vec<String>> {
        let objects = self.objects.lock().unwrap();
        let paths = objects.keys().filter(|path| path.0 == *schema);
        let mut databases = paths.map(|path| path.1[0].clone()).collect::<Vec<_>>();
        databases.dedup();
        Ok(databases)
    }

    fn list_stored(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
    ) -> io::Result<Vec<String>> {
        let objects = self.objects.lock().unwrap();
        let [database, container] = [database, container];
        let paths = objects
            .keys()
            .filter(|(of, path)| of == schema && path[0] == database && path[1] == container);
        Ok(paths.map(|path| path.1[2].clone()).collect())
    }

    fn load(
        &self,
        schema: &SchemaName,
        database: &str,
        container: &str,
        name: &str,
    ) -> io::Result<Vec<u8>> {
        self.call(name)?;
        let objects = self.objects.lock().unwrap();
        let object = objects.get(&path(schema, database, container, name));
        object
            .cloned()
            .ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}
