//! The nemesis, which injects and repairs one fault at a time. After each, the cluster must become healthy and accept
//! writes. One fault in three happens on an impaired network, and so does the recovery from it.

use std::ops::Range;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};

use fastrand::Rng;

use super::fault::{Fault, Timeline};
use super::history::History;
use crate::cluster::{Cluster, Impairment, Server, retry};
use crate::schema::DATABASE;

pub struct Nemesis<'a> {
    pub cluster: &'a mut Cluster,
    pub history: &'a History,
    pub timeline: &'a mut Timeline,
    pub upgrade_to: Option<&'a Path>,
    /// The faults that may accompany others.
    pub impairments: Vec<Fault>,
    pub is_impaired: bool,
    pub random: Rng,
}

impl Nemesis<'_> {
    pub fn inject(&mut self, fault: Fault) -> Result<()> {
        self.hold(500..1500);
        let leader = self.cluster.wait_until_healthy()?;
        let begin = self.history.now();
        self.history
            .announce(format!("{fault:?}, while node {leader} leads"));
        if !fault.is_impairment()
            && self.random.u8(..3) == 0
            && let Some(&impairment) = self.random.choice(&self.impairments)
        {
            self.impair(impairment)?;
            self.timeline.combined += 1;
            self.hold(0..2000);
        }
        let result = self.apply(fault, leader).and_then(|()| {
            self.cluster.wait_until_healthy()?;
            self.wait_for_write(self.history.now())
        });
        if std::mem::take(&mut self.is_impaired) {
            self.note("end the impairment");
            self.cluster.network()?.set_round_trip_ms(0);
        }
        self.timeline
            .faults
            .push((fault, begin..self.history.now()));
        result
            .map(drop)
            .with_context(|| format!("{fault:?} at {begin:.2?}"))
    }

    fn apply(&mut self, fault: Fault, leader: usize) -> Result<()> {
        let count = self.cluster.servers.len();
        let mut followers = (0..count)
            .filter(|node| *node != leader)
            .collect::<Vec<_>>();
        self.random.shuffle(&mut followers);
        // Faults hit the first of these nodes. Three times in four, that is the leader.
        let mut nodes = followers.clone();
        nodes.insert(
            if self.random.u8(..4) == 0 {
                count - 1
            } else {
                0
            },
            leader,
        );
        let (minority, majority) = nodes.split_at(self.random.usize(1..=(count - 1) / 2));
        match fault {
            Fault::Partition => self.partition(minority, majority, true),
            Fault::PartialPartition => self.partition(&[leader], &followers[..1], true),
            Fault::OneWayPartition if self.random.bool() => {
                self.partition(&nodes[..1], &nodes[1..], false)
            }
            Fault::OneWayPartition => self.partition(&nodes[1..], &nodes[..1], false),
            Fault::Delay | Fault::Jitter | Fault::SlowLink | Fault::SlowNode | Fault::Loss => {
                self.impair(fault)?;
                self.hold(3000..7000);
                Ok(())
            }
            Fault::DeposedLeader => self.depose(leader),
            Fault::Pause => self.pause(minority, 2500..4500),
            Fault::PauseFollowers => self.pause(&followers, 2000..3000),
            Fault::Kill => self.kill(minority, minority.contains(&leader)),
            Fault::KillAll => self.kill(&nodes, false),
            Fault::SlowDisk => self.slow_disks(&nodes),
            Fault::HungDisk => self.hang_disk(&nodes[..1]),
            Fault::Clock => self.move_clocks(leader),
            Fault::Promote => {
                let id = self.cluster.id(followers[0])?;
                self.command(nodes[0], &format!("cluster promote {id}"))
            }
            Fault::Mode => {
                self.command(leader, "cluster mode leader --force")?;
                self.hold(1000..2000);
                let leader = self.cluster.wait_until_healthy()?;
                self.command(leader, "cluster mode quorum")
            }
            Fault::Move | Fault::BrokenMove => {
                self.move_database(nodes, fault == Fault::BrokenMove)
            }
            Fault::Upgrade => nodes.iter().rev().try_for_each(|node| self.upgrade(*node)),
        }
    }

    fn partition(&mut self, senders: &[usize], receivers: &[usize], both_ways: bool) -> Result<()> {
        let is_cut = |from, to| senders.contains(&from) && receivers.contains(&to);
        self.cluster
            .network()?
            .cut(|from, to| is_cut(from, to) || both_ways && is_cut(to, from));
        let arrow = if both_ways { "<->" } else { "->" };
        self.note(&format!("partition {senders:?} {arrow} {receivers:?}"));
        self.hold(3000..6000);
        self.heal()
    }

    fn heal(&self) -> Result<()> {
        self.note("heal the network");
        self.cluster.network()?.heal();
        Ok(())
    }

    fn impair(&mut self, fault: Fault) -> Result<()> {
        let mut nodes = (0..self.cluster.servers.len()).collect::<Vec<_>>();
        self.random.shuffle(&mut nodes);
        let constant =
            Impairment::round_trip_ms([10, 40, 100, 200, 400, 400][self.random.usize(..6)]);
        let impairment = match fault {
            Fault::Jitter => Impairment {
                jitter: constant.delay,
                ..Impairment::default()
            },
            Fault::Loss => Impairment {
                loss_percent: self.random.u8(1..=10),
                ..Impairment::round_trip_ms(self.random.u64(..=20))
            },
            _ => constant,
        };
        let (network, one, other) = (self.cluster.network()?, nodes[0], nodes[1]);
        let links = match fault {
            Fault::SlowLink => {
                network.impair(impairment, |from, to| (from, to) == (one, other));
                format!("{one} -> {other}")
            }
            Fault::SlowNode => {
                network.impair(impairment, |from, to| from == one || to == one);
                format!("the links of {one}")
            }
            _ => {
                network.impair(impairment, |_, _| true);
                "all links".to_owned()
            }
        };
        self.note(&format!("{impairment:?} on {links}"));
        self.is_impaired = true;
        Ok(())
    }

    /// The old leader wakes to reads of what its successor has written, and cannot learn of the new term.
    fn depose(&mut self, leader: usize) -> Result<()> {
        self.each("pause and isolate", &[leader], |server| {
            server.signal("STOP")
        })?;
        self.cluster.network()?.isolate(leader);
        self.wait_for_write(self.history.now())?;
        self.hold(200..1000);
        self.each("resume", &[leader], |server| server.signal("CONT"))?;
        self.hold(1000..2500);
        self.heal()
    }

    fn pause(&mut self, nodes: &[usize], time_ms: Range<u64>) -> Result<()> {
        self.each("pause", nodes, |server| server.signal("STOP"))?;
        self.hold(time_ms);
        self.each("resume", nodes, |server| server.signal("CONT"))
    }

    fn kill(&mut self, nodes: &[usize], is_failover: bool) -> Result<()> {
        self.each("kill", nodes, Server::kill)?;
        if is_failover {
            let time = self.wait_for_write(self.history.now())?;
            self.note(&format!("first acknowledged write after {time:.2?}"));
            if !self.is_impaired {
                self.timeline.failovers.push(time);
            }
        }
        self.hold(0..1500);
        self.each("start", nodes, Server::start)
    }

    fn slow_disks(&mut self, nodes: &[usize]) -> Result<()> {
        let nodes = &nodes[..self.random.usize(1..=nodes.len())];
        let delay_ms = 50 << self.random.u8(..6);
        let action = format!("delay syncs by {delay_ms} ms on");
        self.each(&action, nodes, |server| server.delay_syncs(delay_ms))?;
        self.hold(2000..4000);
        self.each("end the delay on", nodes, |server| server.delay_syncs(0))
    }

    /// Lasts longer than the timeout after which a node gives up its leaderships.
    fn hang_disk(&mut self, nodes: &[usize]) -> Result<()> {
        self.each("hang syncs on", nodes, |server| server.delay_syncs(60_000))?;
        self.hold(12_000..16_000);
        self.each("end the hang on", nodes, |server| server.delay_syncs(0))
    }

    fn move_clocks(&mut self, leader: usize) -> Result<()> {
        let nodes = (0..self.cluster.servers.len()).collect::<Vec<_>>();
        for &node in &nodes {
            let limit = [10, 3600, 86_400][self.random.usize(..3)];
            let offset = self.random.i64(-limit..=limit);
            let action = format!("move the clock by {offset:+} s on");
            self.each(&action, &[node], |server| server.offset_clock(offset))?;
        }
        self.hold(2000..3000);
        self.kill(&[leader], true)?;
        self.each("reset the clock on", &nodes, |server| {
            server.offset_clock(0)
        })
    }

    fn move_database(&mut self, mut nodes: Vec<usize>, is_broken: bool) -> Result<()> {
        for _ in 0..2 {
            self.random.shuffle(&mut nodes);
            let ids = nodes[1..].iter().take(3).map(|node| self.cluster.id(*node));
            let ids = ids.collect::<Result<Vec<_>>>()?.join(",");
            self.command(
                nodes[0],
                &format!("cluster move {DATABASE} --to {ids} --force --no-wait"),
            )?;
            if is_broken {
                self.hold(0..800);
                self.random.shuffle(&mut nodes);
                match self.random.usize(..=nodes.len()) {
                    0 => self.pause(&nodes[..1], 2500..4500)?,
                    count => self.kill(&nodes[..count], false)?,
                }
            }
            self.cluster.wait_until_healthy()?;
        }
        self.command(nodes[0], &format!("cluster place {DATABASE} --reset"))
    }

    fn upgrade(&mut self, node: usize) -> Result<()> {
        let program = self.upgrade_to;
        self.each("upgrade", &[node], |server| {
            server.signal("TERM")?;
            server.wait()?;
            match program {
                Some(program) => program.clone_into(&mut server.program),
                None => server.release = 2,
            }
            server.start()
        })?;
        self.cluster.wait_until_healthy()?;
        self.hold(500..1000);
        Ok(())
    }

    fn command(&mut self, node: usize, command: &str) -> Result<()> {
        self.each(&format!("run `{command}` on"), &[node], |server| {
            server.run(command).map(drop)
        })
    }

    fn each(
        &mut self,
        action: &str,
        nodes: &[usize],
        apply: impl Fn(&mut Server) -> Result<()>,
    ) -> Result<()> {
        self.note(&format!("{action} {nodes:?}"));
        nodes
            .iter()
            .try_for_each(|node| apply(&mut self.cluster.servers[*node]))
    }

    /// Returns how long after `time` a new write was acknowledged.
    fn wait_for_write(&self, time: Duration) -> Result<Duration> {
        let end = retry(|| {
            self.history
                .first_write_after(time)
                .context("no write is acknowledged")
        })?;
        Ok(end.saturating_sub(time))
    }

    fn hold(&mut self, time_ms: Range<u64>) {
        sleep(Duration::from_millis(self.random.u64(time_ms)));
    }

    fn note(&self, text: &str) {
        self.history.announce(format!("  {text}"));
    }
}
