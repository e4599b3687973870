//! Runs the steps of members, and schedules the next ones.

use std::sync::Arc;

use quorate_verify::history::Start;

use super::{
    super::{member::MachineState, network::Nanos, plan::MILLIS, planted},
    Cluster, Event, Step,
};

/// Limit of log writes in one sync.
const SYNC_GROUP_MAX: usize = 4;

impl Cluster {
    /// Starts a member's process.
    pub(super) fn start(&mut self, at: usize) {
        if self.members[at].process.is_some() || self.members[at].state != MachineState::Member {
            return;
        }
        self.members[at].disk.repair();
        self.expects_failure[at] = false;
        self.stopping[at] = false;
        self.disk_slowdown[at] = 1;
        self.stalled_until[at] = 0;
        let started = self.members[at].start(
            &self.member_options,
            &self.metrics,
            self.now,
            &mut self.random,
        );
        self.scheduled[at] = Default::default();
        self.trace.record(
            self.now,
            "start",
            &[at as u64, self.members[at].incarnation],
        );
        match started {
            Ok(()) => {
                self.history.starts.push(Start {
                    member: self.members[at].id,
                    at: self.now,
                });
                self.track_tokens(at, false);
                self.settle(at);
                self.schedule_flush(at);
                self.refresh_links();
            }
            Err(error) => self.finding(format!("member {} does not start: {error}", at + 1)),
        }
    }

    /// Kills a member's process.
    pub(super) fn crash(&mut self, at: usize) {
        if self.members[at].process.is_none() {
            return;
        }
        self.trace.record(self.now, "crash", &[at as u64]);
        let member = &self.members[at];
        if member
            .process
            .as_ref()
            .is_some_and(|process| process.is_flushing())
        {
            self.trace
                .record(self.now, "crash in a flush", &[at as u64]);
        }
        if member
            .defragmented
            .is_some_and(|when| self.now < when + 100 * MILLIS)
        {
            self.trace
                .record(self.now, "crash after defragmenting", &[at as u64]);
        }
        self.lose_streams(at);
        self.lose_calls(at);
        self.lose_changes(at);
        self.members[at].crash(self.now, &mut self.random);
        self.members[at].paused_until = 0;
        // After a loss of power, no connection is refused.
        if self.plan.checks_pauses || self.random.percent(60) {
            self.report_stopped(at);
        }
        self.scheduled[at] = Default::default();
        self.refresh_links();
    }

    /// Handles a fault for which a member stops itself. It is a finding, unless the fault was
    /// injected.
    fn fail_stop(&mut self, at: usize, fault: &str) {
        self.trace
            .log(self.now, || format!("member {} stops: {fault}", at + 1));
        if !self.expects_failure[at] {
            self.finding(format!("member {} stops unexpectedly: {fault}", at + 1));
        }
        self.crash(at);
        self.restart_later(at);
    }

    pub(super) fn restart_later(&mut self, at: usize) {
        let delay = self.random.skewed(self.plan.restart.clone());
        self.schedule_after(delay, Event::Fault(super::nemesis::FaultEvent::Restart(at)));
    }

    /// Runs one step of a member.
    pub(super) fn run_step(&mut self, at: usize, incarnation: u64, step: Step) {
        if self.members[at].process.is_none() || self.members[at].incarnation != incarnation {
            return;
        }
        // The step was moved to an earlier time.
        if self.scheduled[at][step as usize] != Some(self.now) {
            return;
        }
        let until = self.members[at].paused_until;
        if until > self.now {
            let delay = self.random.within(0..MILLIS / 10);
            return self.schedule_step(at, step, until + delay);
        }
        if step == Step::Sync && self.stalled_until[at] > self.now {
            return self.schedule_step(at, step, self.now + 50 * MILLIS);
        }
        self.trace.record(self.now, name(step), &[at as u64]);
        self.scheduled[at][step as usize] = None;
        self.members[at].set_clocks(&self.member_options, self.now);
        let disk = Arc::clone(&self.members[at].disk);
        let Some(process) = &mut self.members[at].process else {
            return;
        };
        let stepped = match step {
            // Setting the clock has woken all sleeping tasks. The step also processes a due tick.
            Step::Timer | Step::Raft => match process.raft() {
                Ok(true) => Ok(()),
                Ok(false) => return self.stopped(at),
                Err(fault) => Err(fault),
            },
            Step::Sync => {
                // A real writer takes all that waits. Small groups leave more to a crash.
                let count = if self.plan.checks_pauses {
                    usize::MAX
                } else {
                    1 + self.random.below(SYNC_GROUP_MAX)
                };
                process.writes.sync(&disk, count);
                Ok(())
            }
            Step::Apply => match process.apply() {
                Ok(true) => {
                    self.installed(at);
                    Ok(())
                }
                Ok(false) => Ok(()),
                Err(fault) => Err(fault),
            },
            Step::Watch => process.watch(),
            Step::Hash => process.hash(),
            Step::Tasks => {
                process.run_tasks();
                Ok(())
            }
            Step::Flush => process.flush().map(drop),
        };
        if let Err(fault) = stepped {
            return self.fail_stop(at, &fault);
        }
        self.track_tokens(at, step == Step::Tasks);
        self.settle(at);
        if step == Step::Flush {
            self.schedule_flush(at);
        }
    }

    fn installed(&mut self, at: usize) {
        self.recorder.installs += 1;
        let process = self.members[at].process.as_ref();
        if process.is_some_and(|process| process.assembly.server.state.auth.is_enabled()) {
            self.trace
                .record(self.now, "snapshot with users", &[at as u64]);
        }
    }

    /// Collects the output of a member after a step, checks its state and schedules its next steps.
    pub(super) fn settle(&mut self, at: usize) {
        self.recorder.check_member(&mut self.members[at], self.now);
        self.check_new_times(at);
        let Some(process) = &mut self.members[at].process else {
            return;
        };
        if let Some(fault) = process.fault() {
            return self.fail_stop(at, &fault);
        }
        let messages = std::mem::take(&mut *process.transport.messages.lock());
        let leader_calls = std::mem::take(&mut *process.transport.leader_calls.lock());
        let mut done = std::mem::take(&mut *process.done.borrow_mut());
        planted::swap_answers(self.member_options.bug, &mut done);
        let changed = std::mem::take(&mut *process.changes_done.borrow_mut());
        let found_removed = process.found_removed();
        for message in messages {
            self.send(at, message);
        }
        for call in leader_calls {
            self.call_leader(at, call);
        }
        for (number, outcome) in done {
            self.answer(number, outcome);
        }
        for (number, outcome) in changed {
            self.answer_change(number, outcome);
        }
        if found_removed {
            self.leave(at);
        }
        self.send_replies();
        self.send_locker_replies();
        self.schedule(at);
    }

    fn schedule(&mut self, at: usize) {
        let Some(process) = &self.members[at].process else {
            return;
        };
        let assembly = &process.assembly;
        let waiting = [
            (Step::Raft, assembly.raft.has_work()),
            (Step::Sync, process.writes.has_work()),
            (Step::Apply, assembly.apply.has_work()),
            (Step::Watch, assembly.watch_loop.has_work()),
            (Step::Hash, assembly.hash_jobs.has_work()),
            (Step::Tasks, process.pool.has_work()),
        ];
        for (step, waits) in waiting {
            if waits && self.scheduled[at][step as usize].is_none() {
                let delay = self.delay_of(at, step);
                self.schedule_step(at, step, self.now + delay);
            }
        }
        if wants_flush(self, at)
            && self.scheduled[at][Step::Flush as usize]
                .is_none_or(|when| when > self.now + 50 * MILLIS)
        {
            let delay = self.random.skewed(self.plan.flush.clone());
            self.schedule_step(at, Step::Flush, self.now + delay);
        }
        if let Some(timer) = self.members[at].next_timer(&self.member_options)
            && self.scheduled[at][Step::Timer as usize].is_none_or(|when| when > timer)
        {
            self.schedule_step(at, Step::Timer, timer);
        }
    }

    /// Schedules the periodic flush.
    fn schedule_flush(&mut self, at: usize) {
        if self.members[at].process.is_none() || self.scheduled[at][Step::Flush as usize].is_some()
        {
            return;
        }
        let under_way = wants_flush(self, at);
        let range = if under_way {
            self.plan.flush.clone()
        } else {
            self.plan.flush_pause.clone()
        };
        let delay = self.random.skewed(range);
        self.schedule_step(at, Step::Flush, self.now + delay);
    }

    fn schedule_step(&mut self, at: usize, step: Step, when: Nanos) {
        let when = when.max(self.now);
        self.scheduled[at][step as usize] = Some(when);
        let incarnation = self.members[at].incarnation;
        self.schedule_at(
            when,
            Event::Step {
                member: at,
                incarnation,
                step,
            },
        );
    }

    fn delay_of(&mut self, at: usize, step: Step) -> Nanos {
        let range = match step {
            Step::Sync => self.plan.sync.clone(),
            Step::Apply => self.plan.apply.clone(),
            Step::Flush => self.plan.flush.clone(),
            Step::Raft | Step::Watch | Step::Hash | Step::Tasks | Step::Timer => {
                self.plan.turn.clone()
            }
        };
        let factor = if matches!(step, Step::Sync | Step::Flush) {
            self.disk_slowdown[at]
        } else {
            1
        };
        self.random.skewed(range) * factor
    }
}

fn wants_flush(cluster: &Cluster, at: usize) -> bool {
    cluster.members[at]
        .process
        .as_ref()
        .is_some_and(|process| process.wants_flush())
}

fn name(step: Step) -> &'static str {
    match step {
        Step::Raft => "raft",
        Step::Sync => "sync",
        Step::Apply => "apply",
        Step::Watch => "watch",
        Step::Hash => "hash",
        Step::Tasks => "tasks",
        Step::Flush => "flush",
        Step::Timer => "timer",
    }
}
