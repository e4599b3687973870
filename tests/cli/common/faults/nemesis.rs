//! The nemesis: injects faults and heals them.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio::time::{Instant, sleep, timeout};

use super::{
    context::RunContext,
    disk::SmallDisks,
    network::{From, Network, Rule},
    plan::{Fault, Plan, Target, random_side},
};
use crate::common::{Clients, Cluster, Member, ServerCommand};

const ASK_WITHIN: Duration = Duration::from_millis(300);
/// Free space on a full disk, so that some writes end half-way.
const LEFT_BYTES_MAX: u64 = 16 << 10;

/// A log of the run's events with their times.
pub struct EventLog {
    context: Arc<RunContext>,
    lines: Mutex<Vec<String>>,
    faults: Mutex<usize>,
}

impl EventLog {
    pub fn new(context: Arc<RunContext>) -> Self {
        Self {
            context,
            lines: Mutex::default(),
            faults: Mutex::default(),
        }
    }

    pub fn note(&self, text: &str) {
        let at = self.context.recorder.now() as f64 / 1e9;
        let line = format!("{at:8.3} s  {text}");
        println!("{line}");
        self.lines.lock().push(line);
    }

    pub fn text(&self) -> String {
        self.lines.lock().join("\n")
    }

    pub fn faults(&self) -> usize {
        *self.faults.lock()
    }

    fn begin(&self, fault: &Fault, targets: &[usize], lasts: Duration) {
        *self.faults.lock() += 1;
        let names: Vec<String> = targets.iter().map(|i| format!("m{}", i + 1)).collect();
        self.note(&format!("{fault} at [{}] for {lasts:?}", names.join(" ")));
    }
}

/// Injects faults into the members and the network of a run.
pub struct FaultInjector<'a> {
    pub context: &'a RunContext,
    pub network: &'a Network,
    pub event_log: &'a EventLog,
    pub disks: Option<&'a SmallDisks>,
}

impl FaultInjector<'_> {
    /// Injects process faults one after another until `end`. All members run afterwards. The error
    /// is a finding.
    pub async fn inject_process_faults(
        &self,
        cluster: &mut Cluster,
        plan: &mut Plan,
        end: Instant,
    ) -> Result<(), String> {
        let mut was_full = vec![false; cluster.members.len()];
        while Instant::now() < end {
            let step = plan.draw();
            let lasts = step
                .lasts
                .min(end.saturating_duration_since(Instant::now()));
            self.inject_process_fault(cluster, &mut was_full, &step.fault, lasts, &mut plan.random)
                .await?;
            sleep(step.rest).await;
            self.restart_after_full_disk(cluster, &mut was_full)?;
        }
        // A member whose disk was full may still be stopping, and would end after the last check.
        for (i, member) in cluster.members.iter_mut().enumerate() {
            if was_full[i] {
                let status = member.terminate().await;
                self.event_log
                    .note(&format!("{} stopped with {status}", member.name));
                self.start(member, i);
            }
        }
        Ok(())
    }

    async fn inject_process_fault(
        &self,
        cluster: &mut Cluster,
        was_full: &mut [bool],
        fault: &Fault,
        lasts: Duration,
        random: &mut StdRng,
    ) -> Result<(), String> {
        let (Fault::Kill(target)
        | Fault::Stop(target)
        | Fault::Pause(target)
        | Fault::FullDisk(target)) = fault
        else {
            unreachable!("{fault} is a network fault")
        };
        let targets = self.resolve(target).await;
        self.event_log.begin(fault, &targets, lasts);
        self.restart_after_full_disk(cluster, was_full)?;
        for &i in &targets {
            let member = &mut cluster.members[i];
            match fault {
                Fault::Kill(_) => member.kill(),
                Fault::Pause(_) => member.pause(),
                Fault::Stop(_) => {
                    // A member that has just started may not handle the signal yet. Real etcd
                    // always ends by the signal.
                    let may_fail = was_full[i] || !member.is_ready() || !member.runs_quorate();
                    let status = member.terminate().await;
                    self.event_log
                        .note(&format!("{} stopped with {status}", member.name));
                    if !status.success() && !may_fail {
                        return Err(format!(
                            "{} exited with {status} after SIGTERM",
                            member.name
                        ));
                    }
                }
                _ => {
                    let disks = self
                        .disks
                        .expect("a plan with full disks has mounted disks");
                    disks
                        .fill(&member.data_dir, random.random_range(0..LEFT_BYTES_MAX))
                        .expect("a disk can be filled");
                    was_full[i] = true;
                }
            }
        }
        sleep(lasts).await;
        for &i in &targets {
            let member = &mut cluster.members[i];
            match fault {
                Fault::Pause(_) => member.resume(),
                Fault::FullDisk(_) => {
                    let disks = self
                        .disks
                        .expect("a plan with full disks has mounted disks");
                    disks.free(&member.data_dir).expect("a disk can be freed");
                }
                _ => {
                    self.start(member, i);
                    was_full[i] = false;
                }
            }
        }
        self.restart_after_full_disk(cluster, was_full)
    }

    /// Restarts members that stopped because their disk was full. Any other exit is a finding.
    fn restart_after_full_disk(
        &self,
        cluster: &mut Cluster,
        was_full: &mut [bool],
    ) -> Result<(), String> {
        for (i, member) in cluster.members.iter_mut().enumerate() {
            let Some(status) = member.exited() else {
                continue;
            };
            // Another server may have another exit status.
            if !was_full[i] || status.code() != Some(1) && !ServerCommand::is_reference_server() {
                return Err(format!("{} exited unexpectedly with {status}", member.name));
            }
            self.event_log.note(&format!(
                "{} exited with {status} because its disk was full",
                member.name
            ));
            self.start(member, i);
            was_full[i] = false;
        }
        Ok(())
    }

    pub fn start(&self, member: &mut Member, index: usize) {
        self.context.recorder.start(self.context.ids[index]);
        member.start();
        self.network.set_pid(index, Some(member.pid()));
    }

    /// Injects network faults one after another until `end`, and heals the network.
    pub async fn inject_network_faults(&self, plan: &mut Plan, end: Instant) {
        while Instant::now() < end {
            let step = plan.draw();
            let lasts = step
                .lasts
                .min(end.saturating_duration_since(Instant::now()));
            self.inject_network_fault(&step.fault, lasts).await;
            self.network.heal();
            if plan.random.random() {
                // Drops the bytes that were held back.
                self.for_each_link(|i, j| self.network.reset(From::Member(i), j));
            }
            sleep(step.rest).await;
        }
    }

    async fn inject_network_fault(&self, fault: &Fault, lasts: Duration) {
        let targets = match fault {
            Fault::Split(target)
            | Fault::Mute(target)
            | Fault::Deaf(target)
            | Fault::LateAt(target, _)
            | Fault::ClientsOf(target, _) => self.resolve(target).await,
            Fault::Bridge(order) => order[..1].to_vec(),
            _ => (0..self.network.size()).collect(),
        };
        self.event_log.begin(fault, &targets, lasts);
        let is_in = |i: usize| targets.contains(&i);
        let hold = Rule {
            holds: true,
            ..Rule::default()
        };
        match fault {
            Fault::Split(_) => self.set_rule(hold, |i, j| is_in(i) != is_in(j)),
            Fault::Mute(_) => self.set_rule(hold, |i, j| is_in(i) && !is_in(j)),
            Fault::Deaf(_) => self.set_rule(hold, |i, j| !is_in(i) && is_in(j)),
            Fault::Bridge(order) => {
                let half = &order[1..=order.len() / 2];
                self.set_rule(hold, |i, j| {
                    !is_in(i) && !is_in(j) && half.contains(&i) != half.contains(&j)
                });
            }
            Fault::Late(rule) => self.set_rule(*rule, |_, _| true),
            Fault::LateAt(_, rule) => {
                self.set_rule(*rule, |i, j| is_in(i) || is_in(j));
                // Existing connections are closed as well.
                if rule.refuses {
                    self.for_each_link(|i, j| {
                        if is_in(i) || is_in(j) {
                            self.network.reset(From::Member(i), j);
                        }
                    });
                }
            }
            Fault::ClientsOf(_, rule) => targets
                .iter()
                .for_each(|&i| self.network.set(From::Clients, i, *rule)),
            Fault::Shifting(seed) => return self.shift_partitions(*seed, lasts).await,
            Fault::Resets(seed) | Fault::ClientResets(seed) => {
                let of_clients = matches!(fault, Fault::ClientResets(_));
                return self.reset_connections(*seed, lasts, of_clients).await;
            }
            Fault::Kill(_) | Fault::Stop(_) | Fault::Pause(_) | Fault::FullDisk(_) => {
                unreachable!("{fault} is a process fault")
            }
        }
        sleep(lasts).await;
    }

    async fn shift_partitions(&self, seed: u64, lasts: Duration) {
        let mut random = StdRng::seed_from_u64(seed);
        let end = Instant::now() + lasts;
        while Instant::now() < end {
            let side = random_side(self.network.size(), &mut random);
            let hold = Rule {
                holds: true,
                ..Rule::default()
            };
            self.network.heal();
            self.set_rule(hold, |i, j| side.contains(&i) != side.contains(&j));
            let stays = Duration::from_millis(random.random_range(200..900));
            sleep(stays.min(end.saturating_duration_since(Instant::now()))).await;
        }
    }

    async fn reset_connections(&self, seed: u64, lasts: Duration, of_clients: bool) {
        let mut random = StdRng::seed_from_u64(seed);
        let end = Instant::now() + lasts;
        let size = self.network.size();
        while Instant::now() < end {
            let from = if of_clients {
                From::Clients
            } else {
                From::Member(random.random_range(0..size))
            };
            self.network.reset(from, random.random_range(0..size));
            sleep(Duration::from_millis(random.random_range(5..200))).await;
        }
    }

    fn set_rule(&self, rule: Rule, applies: impl Fn(usize, usize) -> bool) {
        self.for_each_link(|i, j| {
            if applies(i, j) {
                self.network.set(From::Member(i), j, rule);
            }
        });
    }

    fn for_each_link(&self, mut visit: impl FnMut(usize, usize)) {
        let size = self.network.size();
        (0..size)
            .flat_map(|i| (0..size).map(move |j| (i, j)))
            .filter(|(i, j)| i != j)
            .for_each(|(i, j)| visit(i, j));
    }

    /// Returns the targeted members. If no leader is known, this is the first member.
    async fn resolve(&self, target: &Target) -> Vec<usize> {
        match target {
            Target::These(members) => members.clone(),
            Target::Leader => vec![leader(self.context).await.unwrap_or(0)],
        }
    }
}

/// Returns the member that reports itself as leader in the newest term.
pub async fn leader(context: &RunContext) -> Option<usize> {
    let mut newest = None;
    for (i, endpoint) in context.direct.iter().enumerate() {
        let asked = async { Clients::try_to(endpoint).await?.status().await.ok() };
        if let Ok(Some(status)) = timeout(ASK_WITHIN, asked).await
            && status.leader == context.ids[i]
        {
            newest = newest.max(Some((status.raft_term, i)));
        }
    }
    newest.map(|(_, i)| i)
}
