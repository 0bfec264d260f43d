//! The command line of the TPC-C benchmark.

use std::num::NonZero;
use std::path::PathBuf;
use std::time::Duration;

use crate::Result;
use crate::inputs::Kind;
use crate::measure::Workload;

pub const USAGE: &str = "\
--engines LIST     of embedded, client, sqlite and postgres; by default all, and for the
                   lookups embedded and sqlite
--threads LIST     1,16 by default
--seconds S        the length of a run, 10 by default; a warm-up of a fifth precedes it
--transactions N   a fixed number in each run instead
--rounds N         3 by default
--only NAME        mix, new-order, payment, order-status, delivery, stock-level or lookups
--lookups LIST     the lookups in one transaction, 1000,50000 by default
--folder DIR       keeps the loaded databases for the next time; empty it when a format changes";

const ENGINES: [&str; 4] = ["embedded", "client", "sqlite", "postgres"];
/// Deliveries alone would run out of orders after about 1,800, which includes the warm-up.
const DELIVERIES_MAX: u64 = 1_300;

pub struct Arguments {
    pub engines: Vec<String>,
    pub lookup_engines: Vec<String>,
    /// Empty if only lookups are measured.
    pub threads: Vec<usize>,
    /// Empty if only transactions are measured.
    pub lookups: Vec<usize>,
    pub workload: Workload,
    pub rounds: usize,
    pub folder: Option<PathBuf>,
}

impl Arguments {
    pub fn parse(words: &[String]) -> Result<Self> {
        let mut arguments = Self {
            engines: ENGINES.map(str::to_owned).to_vec(),
            lookup_engines: vec!["embedded".to_owned(), "sqlite".to_owned()],
            threads: vec![1, 16],
            lookups: vec![1_000, 50_000],
            workload: Workload {
                only: None,
                time: Duration::from_secs(10),
                transactions: u64::MAX,
            },
            rounds: 3,
            folder: None,
        };
        let mut only = None;
        for pair in words.chunks(2) {
            match pair {
                [name, value] if name == "--only" => only = Some(value.as_str()),
                [name, value] => arguments.set(name, value)?,
                _ => return Err("the last option has no value: see --help".into()),
            }
        }
        match only {
            None => {}
            Some("mix") => arguments.lookups.clear(),
            Some("lookups") => arguments.threads.clear(),
            Some(name) => {
                let kind = Kind::ALL.into_iter().find(|kind| kind.name() == name);
                let kind = kind.ok_or_else(|| format!("no workload `{name}`: see --help"))?;
                arguments.lookups.clear();
                let workload = &mut arguments.workload;
                workload.only = Some(kind);
                if kind == Kind::Delivery {
                    workload.transactions = workload.transactions.min(DELIVERIES_MAX);
                }
            }
        }
        Ok(arguments)
    }

    fn set(&mut self, name: &str, value: &str) -> Result {
        match name {
            "--engines" => {
                if let Some(unknown) = value.split(',').find(|engine| !ENGINES.contains(engine)) {
                    return Err(format!("no engine `{unknown}`: see --help").into());
                }
                self.engines = value.split(',').map(str::to_owned).collect();
                self.lookup_engines.clone_from(&self.engines);
            }
            "--threads" => self.threads = counts(value)?,
            "--lookups" => self.lookups = counts(value)?,
            "--seconds" => {
                self.workload.time = Duration::try_from_secs_f64(value.parse()?)?;
                self.workload.transactions = u64::MAX;
            }
            "--transactions" => {
                self.workload.time = Duration::MAX;
                self.workload.transactions = value.parse::<NonZero<u64>>()?.get();
            }
            "--rounds" => self.rounds = value.parse::<NonZero<usize>>()?.get(),
            "--folder" => self.folder = Some(value.into()),
            _ => return Err(format!("no option `{name}`: see --help").into()),
        }
        Ok(())
    }
}

fn counts(list: &str) -> Result<Vec<usize>> {
    list.split(',')
        .map(|count| Ok(count.parse::<NonZero<usize>>()?.get()))
        .collect()
}
