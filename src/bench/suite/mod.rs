//! `suite`: compares Quorate with another server under each load of a table.
//!
//! Both sides get new [`servers`] for each load, so that no load inherits data or memory from an
//! earlier one. Only the loads on stored objects share their servers, because writing those takes
//! long. The rounds of a load alternate between the sides.

mod credentials;
pub(crate) mod plan;
mod servers;

use std::pin::pin;

use anyhow::{Context, anyhow, bail};

use crate::{
    driver::{interrupt, progress::note},
    loads::load::Load,
    report::suite::{LoadResult, Suite},
    settings::run::Settings,
    suite::{
        credentials::Credentials,
        plan::{Job, SuiteLoad, SuitePlan},
        servers::Servers,
    },
    versus::alternate,
};

/// The running clusters of both sides.
struct Sides {
    ours: Servers,
    theirs: Servers,
}

/// A suite in progress.
struct Runner<'a> {
    plan: &'a SuitePlan,
    /// The servers of the previous load, if they have the stored objects.
    kept: Option<Sides>,
    credentials: Option<Credentials>,
    results: Suite,
}

/// Runs the loads. After a failure or a signal, the results of the complete loads are kept.
pub(crate) async fn run_loads(plan: &SuitePlan) -> anyhow::Result<Suite> {
    let mut interrupt = pin!(interrupt::listen()?);
    let mut runner = Runner::new(plan)?;
    for (n, load) in plan.loads.iter().enumerate() {
        let name = load.name;
        note(format_args!(
            "Load {} of {}: {name}",
            n + 1,
            plan.loads.len()
        ));
        let outcome = tokio::select! {
            biased;
            () = &mut interrupt => Err(anyhow!("interrupted")),
            outcome = Box::pin(runner.compare(load)) => outcome,
        };
        if let Err(error) = outcome.with_context(|| format!("load {name}")) {
            if runner.results.loads.is_empty() {
                return Err(error);
            }
            runner.results.incomplete = Some(format!("{error:#}"));
            break;
        }
    }
    Ok(runner.results)
}

impl<'a> Runner<'a> {
    fn new(plan: &'a SuitePlan) -> anyhow::Result<Self> {
        let credentials = if plan.secure {
            Some(Credentials::create(&plan.directory)?)
        } else {
            None
        };
        let results = Suite {
            a: format!("quorate {}", env!("CARGO_PKG_VERSION")),
            b: String::new(),
            members: plan.members,
            loads: Vec::new(),
            incomplete: None,
        };
        Ok(Self {
            plan,
            kept: None,
            credentials,
            results,
        })
    }

    /// Runs one load on both sides, and adds it to the results.
    async fn compare(&mut self, planned: &SuiteLoad) -> anyhow::Result<()> {
        let sides = match self.kept.take() {
            Some(sides) => sides,
            None => self.start_servers(planned.server_flags).await?,
        };
        if let Some(job) = &planned.fill {
            self.fill(job, &sides.ours).await?;
            self.fill(job, &sides.theirs).await?;
        }

        let mut load = planned.measured.load.clone();
        if let Load::GoClient(tool) = &mut load
            && let Some(credentials) = &self.credentials
        {
            tool.use_certificate(credentials.ca.clone(), credentials.identity.clone());
        }
        let mut rounds = self.plan.rounds;
        if let Load::Objects(objects) = &load
            && objects.is_run_once()
        {
            rounds.count = 1;
        }
        let ours = self.settings(&planned.measured, &sides.ours);
        let theirs = self.settings(&planned.measured, &sides.theirs);
        let comparison = alternate(&load, &ours, &theirs, rounds).await?;

        self.results.b = format!(
            "{} (version {})",
            self.plan.other_command, sides.theirs.version
        );
        self.results.loads.push(LoadResult {
            name: planned.name,
            arguments: planned.arguments,
            comparison,
            a_memory: sides.ours.memory(),
            b_memory: sides.theirs.memory(),
        });
        if matches!(load, Load::Objects(_)) {
            self.kept = Some(sides);
        }
        Ok(())
    }

    async fn start_servers(&self, flags: &[&str]) -> anyhow::Result<Sides> {
        let plan = self.plan;
        let credentials = self.credentials.as_ref();
        let start =
            |command| Servers::start(command, flags, plan.members, &plan.directory, credentials);
        let (ours, theirs) =
            tokio::try_join!(start(None), start(Some(plan.other_command.as_str())))?;
        Ok(Sides { ours, theirs })
    }

    /// Writes the keys that a load reads.
    async fn fill(&self, job: &Job, servers: &Servers) -> anyhow::Result<()> {
        let settings = Settings {
            title: "writing keys".to_owned(),
            ..self.settings(job, servers)
        };
        let report = job.load.round(settings).await?;
        if let Some(error) = report.error_distribution.keys().next() {
            bail!("cannot write the keys to read: {error}");
        }
        Ok(())
    }

    /// Returns the settings that send `job` to `servers`.
    fn settings(&self, job: &Job, servers: &Servers) -> Settings {
        let mut settings = job.settings.clone();
        settings.endpoints.clone_from(&servers.endpoints);
        if let Some(credentials) = &self.credentials {
            credentials.add_to(&mut settings);
        }
        settings
    }
}
