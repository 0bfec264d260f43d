//! The test harness: clusters of real nodes in one process.

use std::path::PathBuf;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bonsaidb_cluster::{Error, Mode, Node, Status};
use bonsaidb_core::connection::{ReadLevel, StorageConnection};
use bonsaidb_core::schema::{Collection, Schema, SerializedCollection};
use bonsaidb_local::config::{Builder, StorageConfiguration};
use bonsaidb_local::{Database, Storage};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::runtime::Runtime;

#[derive(Clone, Debug, Serialize, Deserialize, Collection)]
#[collection(name = "notes")]
#[index(number, unique)]
#[index(parity)]
pub struct Note {
    pub number: u64,
    pub parity: u64,
}

pub fn note(number: u64) -> Note {
    Note {
        number,
        parity: number % 2,
    }
}

pub fn run<T>(future: impl Future<Output = T>) -> T {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().unwrap());
    RUNTIME.block_on(future)
}

/// Retries until the closure succeeds.
#[track_caller]
pub fn wait<T, E: std::fmt::Debug>(mut look: impl FnMut() -> Result<T, E>) -> T {
    let started = Instant::now();
    loop {
        match look() {
            Ok(found) => return found,
            Err(fault) => assert!(started.elapsed() < Duration::from_secs(60), "{fault:?}"),
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[track_caller]
pub fn until(is_so: impl Fn() -> bool) {
    wait(|| is_so().then_some(()).ok_or("it has not happened"));
}

pub struct Machine {
    pub node: Option<Node>,
    pub storage: Storage,
    pub address: String,
    folder: TempDir,
}

pub fn configuration(path: impl Into<PathBuf>) -> StorageConfiguration {
    StorageConfiguration::new(path.into())
        .with_schema::<Note>()
        .unwrap()
}

impl Machine {
    pub fn new() -> Self {
        Self::with(|configuration| configuration)
    }

    pub fn with(configure: impl FnOnce(StorageConfiguration) -> StorageConfiguration) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let storage = Storage::open(configure(configuration(folder.path()))).unwrap();
        Self {
            node: None,
            storage,
            address: bonsaidb_testkit::ports::free_address().to_string(),
            folder,
        }
    }

    pub fn path(&self) -> PathBuf {
        self.folder.path().to_owned()
    }

    pub fn bootstrap(mut self) -> Self {
        self.storage.create_database::<Note>("notes", true).unwrap();
        self.node = Some(run(Node::bootstrap(&self.storage, &self.address)).unwrap());
        self
    }

    pub fn join(mut self, host: &Self) -> Self {
        let invitation = host.node().invite().unwrap();
        self.node = Some(
            run(Node::join(
                &self.storage,
                &self.address,
                &host.address,
                &invitation,
            ))
            .unwrap(),
        );
        self
    }

    pub fn node(&self) -> &Node {
        self.node.as_ref().unwrap()
    }

    pub fn status(&self) -> Status {
        run(self.node().status()).unwrap()
    }

    /// Crashes the node.
    pub fn kill(&mut self) {
        self.node = None;
        self.storage.clone().close().unwrap();
    }

    pub fn start(&mut self) -> Result<(), Error> {
        self.start_with(configuration(self.path()))
    }

    pub fn start_with(&mut self, configuration: StorageConfiguration) -> Result<(), Error> {
        self.storage = Storage::open(configuration)?;
        self.node = run(Node::open(&self.storage))?;
        Ok(())
    }

    /// Restarts the node with another program, and returns its handle of a database.
    pub fn deploy<S: Schema>(&mut self, name: &str) -> Database {
        self.kill();
        let program = configuration(self.path()).with_schema::<S>().unwrap();
        self.start_with(program).unwrap();
        self.database::<S>(name)
    }

    /// Waits for a database, and returns a handle whose reads are current.
    pub fn database<S: Schema>(&self, name: &str) -> Database {
        wait(|| self.storage.database::<S>(name)).with_read_level(ReadLevel::Current)
    }

    /// Makes this node the leader.
    pub fn lead(&self) {
        wait(|| run(self.node().promote(self.node().id())));
    }

    pub fn notes(&self) -> Database {
        self.storage.database::<Note>("notes").unwrap()
    }

    #[track_caller]
    pub fn push(&self, numbers: impl IntoIterator<Item = u64>) {
        let notes = self.notes();
        for number in numbers {
            note(number).push_into(&notes).unwrap();
        }
    }

    /// Checks that the documents, the eager view and the lazy view have exactly these numbers.
    #[track_caller]
    pub fn expect(&self, numbers: impl IntoIterator<Item = u64>) {
        let notes = self.notes().with_read_level(ReadLevel::Current);
        let expected = Vec::from_iter(numbers);
        let found = Note::by_number(&notes).query().unwrap().into_iter();
        assert_eq!(
            found.map(|mapping| mapping.key).collect::<Vec<_>>(),
            expected
        );
        assert_eq!(Note::all(&notes).query().unwrap().len(), expected.len());
        let odd = expected.iter().filter(|number| *number % 2 == 1).count();
        assert_eq!(
            Note::by_parity(&notes).with_key(&1).query().unwrap().len(),
            odd
        );
        assert_eq!(self.storage.verify().unwrap(), []);
    }

    /// Waits until all nodes are up, and no membership or placement change is pending.
    #[track_caller]
    pub fn wait_converged(&self) {
        wait(|| {
            let status = self.status();
            status
                .problem()
                .map_or(Ok(()), |problem| Err((problem, Box::new(status))))
        });
    }

    /// Writes notes continuously during `work`, numbered from 0. None may fail. Returns their count.
    pub fn under_load(&self, work: impl FnOnce()) -> u64 {
        struct Done<'a>(&'a AtomicBool);
        impl Drop for Done<'_> {
            fn drop(&mut self) {
                self.0.store(true, Ordering::Release);
            }
        }
        let is_done = AtomicBool::new(false);
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| {
                let numbers = (0..).take_while(|_| !is_done.load(Ordering::Acquire));
                numbers.inspect(|number| self.push([*number])).count() as u64
            });
            let done = Done(&is_done);
            work();
            drop(done);
            writer.join().unwrap()
        })
    }
}

/// A cluster with the database `notes`. The first machine leads.
pub fn cluster<const N: usize>(mode: Mode) -> [Machine; N] {
    let mut machines = vec![Machine::new().bootstrap()];
    if mode == Mode::Leader {
        run(machines[0].node().set_mode(mode)).unwrap();
    }
    for _ in 1..N {
        machines.push(Machine::new().join(machines.last().unwrap()));
    }
    machines.iter().for_each(Machine::wait_converged);
    machines.sort_by_key(|machine| !machine.node().is_leading());
    assert_eq!(machines[0].status().mode, mode);
    machines.try_into().ok().unwrap()
}
