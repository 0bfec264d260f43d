//! The runner that repeats a trial on each system.

use anyhow::{Result, ensure};
use tokio::runtime::Runtime;

use crate::bench::deployment::{Deployment, Environment, Setup, System};

pub struct Trials<'a> {
    setup: &'a Setup,
    systems: &'a [System],
    runtime: &'a Runtime,
}

impl<'a> Trials<'a> {
    pub fn new(setup: &'a Setup, systems: &'a [System], runtime: &'a Runtime) -> Result<Self> {
        let has_elections = |system: &System| matches!(system, System::Quorum | System::Etcd);
        ensure!(
            systems.iter().all(has_elections),
            "--systems takes only quorum and etcd here"
        );
        setup.print_version(systems)?;
        Ok(Self {
            setup,
            systems,
            runtime,
        })
    }

    pub fn run(
        &self,
        environment: Environment,
        mut trial: impl FnMut(&mut Deployment) -> Result<()>,
    ) -> Result<()> {
        for &system in self.systems {
            self.setup
                .deploy(system, environment, self.runtime, &mut trial)?;
        }
        Ok(())
    }
}
