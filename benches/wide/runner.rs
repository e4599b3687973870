//! Runs each group on both sides and at both sizes.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use rand::{SeedableRng, rngs::StdRng};
use serde_json::Value;
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{
    calls::Call,
    commands, data,
    plan::{Action, Interface, Run, Servers, Step},
    process::{self, Cost, REST, RESTING_CPU},
    report::{Report, Size},
    setup::{Programs, Setup, Side},
};

const CALL_TIME_MAX: Duration = Duration::from_secs(60);
/// The time for the work that follows the last response of a step.
const SETTLING: Duration = Duration::from_millis(3);

/// One pass through the steps of a group.
struct Round<'a> {
    programs: &'a Programs,
    setup: &'a Setup,
    run: &'a Run,
    /// The value that each call has kept, by its number.
    kept: Vec<Value>,
    /// The endless calls.
    open: JoinSet<Result<()>>,
}

pub(crate) async fn measure_all(
    programs: &Programs,
    runs: &[Run],
    keys: usize,
    report: &mut Report,
) -> Result<()> {
    for servers in [Servers::Member, Servers::Cluster, Servers::V2] {
        for (size, keys) in [(Size::Small, keys / 10), (Size::Large, keys)] {
            for side in [Side::Quorate, Side::Etcd] {
                let runs: Vec<_> = runs
                    .iter()
                    .filter(|run| run.group.on == servers)
                    .filter(|run| side == Side::Quorate || run.has_counterpart())
                    .collect();
                if runs.is_empty() || programs.server(side, servers).is_none() {
                    continue;
                }
                let mut setup = Setup::start(programs, side, servers, keys).await?;
                for run in runs {
                    eprintln!("{side:?}, {keys} keys: {}", run.title());
                    if let Err(error) = measure_run(programs, &setup, run, size, report).await {
                        report.add_failure(run, side, &error);
                        // The group has not undone its changes.
                        drop(setup);
                        setup = Setup::start(programs, side, servers, keys).await?;
                    }
                }
            }
        }
    }
    Ok(())
}

async fn measure_run(
    programs: &Programs,
    setup: &Setup,
    run: &Run,
    size: Size,
    report: &mut Report,
) -> Result<()> {
    for _ in 0..run.group.rounds {
        let mut round = Round {
            programs,
            setup,
            run,
            kept: Vec::new(),
            open: JoinSet::new(),
        };
        for step in &run.group.steps {
            let row = run.row(step);
            if let Some(cost) = round.step(step).await.context(row.clone())? {
                report.add(row, run, (setup.side, size), cost);
            }
        }
        while let Some(ended) = round.open.try_join_next() {
            ended??;
        }
        if !round.open.is_empty() {
            // The next step is not to pay for closing these calls.
            round.open.shutdown().await;
            sleep(REST).await;
        }
    }
    Ok(())
}

impl Round<'_> {
    /// Returns the cost of a step, or `None` if it is not a row.
    async fn step(&mut self, step: &Step) -> Result<Option<Cost>> {
        match (&step.action, &self.run.interface) {
            (Action::Sh(line), _) => {
                commands::prepare(self.setup, &self.expand(line, 0)).map(|()| None)
            }
            (Action::Run(line), Interface::Format(format)) => {
                let line = self.expand(line, 0);
                commands::measure(self.programs, self.setup, self.run, (step, &line), format)
            }
            (Action::Run(_), _) => bail!("a group cannot have both commands and calls"),
            (Action::Call(_) | Action::V2(_), _) => self.calls(step).await,
        }
    }

    /// Sends the calls of a step one after the other. Returns the cost of one.
    async fn calls(&mut self, step: &Step) -> Result<Option<Cost>> {
        let count = step.calls.unwrap_or(self.run.group.calls);
        let calls: Result<Option<Vec<_>>> = (0..count).map(|it| self.call(step, it)).collect();
        let Some(calls) = calls? else {
            return Ok(None);
        };
        let (_, pids) = self.setup.target(&self.run.interface);
        let cpu_time = || {
            pids.iter()
                .copied()
                .map(process::cpu_time)
                .sum::<Result<Duration, _>>()
        };
        pids.iter().copied().try_for_each(process::reset_peak)?;
        let before = cpu_time()?;

        let mut answers = Vec::new();
        for call in calls {
            if step.endless {
                self.open.spawn(async { call.send().await.map(drop) });
                continue;
            }
            match timeout(CALL_TIME_MAX, call.send()).await? {
                Ok(_) if step.refused => bail!("the call was not refused"),
                Err(_) if step.refused => {}
                answer => answers.push(answer?),
            }
        }
        sleep(SETTLING).await;
        let mut after = cpu_time()?;
        let mut is_busy = !self.open.is_empty();
        while is_busy {
            sleep(REST).await;
            let earlier = std::mem::replace(&mut after, cpu_time()?);
            is_busy = after > earlier + RESTING_CPU;
        }

        if let Some(pointer) = &step.keep {
            let kept = answers.iter().map(|answer| answer.at(pointer));
            self.kept = kept.collect::<Result<_>>()?;
        }
        let peaks = pids.iter().copied().map(process::peak_bytes);
        Ok(Some(Cost {
            cpu: after.saturating_sub(before) / count as u32,
            peak_bytes: peaks.sum::<Result<_>>()?,
        }))
    }

    /// Prepares the call with this number. Returns `None` if the interface lacks its method.
    fn call(&self, step: &Step, number: usize) -> Result<Option<Call>> {
        let caller = &self.setup.caller;
        let (url, _) = self.setup.target(&self.run.interface);
        let kept = self.kept.get(number).unwrap_or(&Value::Null);
        let with: Value = serde_json::from_str(&self.expand(&step.with.to_string(), number))?;
        let mut call = match &step.action {
            Action::Call(method) => {
                let message = caller.message(method, with, kept)?;
                if self.run.interface == Interface::Json {
                    caller.json(url, method, &message)?
                } else {
                    Some(caller.grpc(url, method, &message, step.endless)?)
                }
            }
            Action::V2(line) => {
                let form = with.as_str().unwrap_or_default();
                Some(caller.v2(url, &self.expand(line, number), form)?)
            }
            Action::Run(_) | Action::Sh(_) => None,
        };
        if let Some(call) = call.as_mut().filter(|_| step.authorized) {
            call.authorize(kept)?;
        }
        Ok(call)
    }

    /// Replaces `{i}`, `{shape}`, `{value}` and the variables of the setup.
    fn expand(&self, text: &str, number: usize) -> String {
        let value = data::value("text", &mut StdRng::seed_from_u64(number as u64));
        let mut text = text
            .replace("{i}", &number.to_string())
            .replace("{shape}", self.run.shape)
            .replace("{value}", &String::from_utf8_lossy(&value));
        for (name, value) in &self.setup.variables {
            text = text.replace(&format!("{{{name}}}"), value);
        }
        text
    }
}
