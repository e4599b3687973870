//! Watches and lease renewals in the background.
//!
//! Each job has its own thread and connection. So a command or a watch that blocks on the terminal
//! cannot delay a renewal.

use std::{
    collections::BTreeMap,
    io::{self, Write},
    sync::{Arc, OnceLock},
    thread,
};

use console::style;
use parking_lot::Mutex;
use quorate_client::{
    Client,
    gotext::Hex16,
    watcher,
    watcher::{Watch, Watcher},
};
use quorate_proto::{etcdserverpb::WatchResponse, mvccpb::event::EventType};
use quorate_tools::reason::Reason;
use tokio::sync::oneshot;

use super::error::invalid;
use crate::cmd::{
    lease::renew_until_expired,
    support::{
        context::{Context, Session},
        error::{CliError, Kind, note},
        output::{Cell, Output, Reply, Row, printable, row},
        runtime::runtime,
        watch_origins::WatchOrigins,
    },
};

/// Limit of background jobs. Further watches and leases are refused.
const JOBS_MAX: usize = 100;

/// Prints lines without disturbing the prompt.
pub(crate) type JobPrinter = Box<dyn FnMut(String) -> io::Result<()> + Send>;

#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Job {
    Watch(Watch),
    Lease(i64),
}

/// The running jobs by number. Dropping a job's sender stops it.
pub(crate) struct Jobs {
    running: BTreeMap<u64, (Job, oneshot::Sender<()>)>,
    started: u64,
    /// The first failure of a job. `None` at a prompt, where failures are printed at once.
    failure: Option<Arc<OnceLock<String>>>,
    printer: Arc<Mutex<JobPrinter>>,
}

impl Jobs {
    pub(crate) fn new(printer: JobPrinter) -> Self {
        Self {
            running: BTreeMap::new(),
            started: 0,
            failure: None,
            printer: Arc::new(Mutex::new(printer)),
        }
    }

    /// Fails if a job has failed since the first call. Scripts call it between their statements.
    pub(crate) fn check_failures(&mut self) -> Result<(), CliError> {
        match self.failure.get_or_insert_default().get() {
            Some(text) => Err(CliError::new(Kind::General, text.clone())),
            None => Ok(()),
        }
    }

    /// Fails if no further job can be started.
    pub(crate) fn check_capacity(&mut self) -> Result<(), CliError> {
        self.running.retain(|_, (_, stop)| !stop.is_closed());
        if self.running.len() < JOBS_MAX {
            Ok(())
        } else {
            Err(invalid(format!(
                "{JOBS_MAX} jobs are running; stop one first"
            )))
        }
    }

    /// Starts `job` on a separate thread, and prints its number. Does not wait for the job.
    pub(crate) fn start(&mut self, job: Job, context: &Context) -> Result<(), CliError> {
        self.check_capacity()?;
        self.started += 1;
        let number = self.started;
        let printer = self.printer.clone();
        let (stop, stopped) = oneshot::channel();
        let client = context.global.client()?;
        let runtime = runtime()?;
        let context = Context {
            shell: None,
            ..context.clone()
        };
        note(format_args!("[{number}] {}", job.title()));
        self.running.insert(number, (job.clone(), stop));
        let failure = self.failure.clone();
        thread::Builder::new().name("job".into()).spawn(move || {
            runtime.block_on(async {
                tokio::select! {
                    biased;
                    _ = stopped => {}
                    Err(error) = job.run(number, &context, client, &printer) => match failure {
                        Some(first) => {
                            first.get_or_init(|| format!("job {number} has ended: {error}"));
                        }
                        // If the output is closed, the next command reports that.
                        None => _ = printer.lock()(format!("[{number}] ended: {error}\n")),
                    }
                }
            });
        })?;
        Ok(())
    }

    pub(crate) fn stop(&mut self, number: &str) -> Result<(), CliError> {
        let job = number
            .parse()
            .ok()
            .and_then(|number| self.running.remove(&number));
        job.map(drop)
            .ok_or_else(|| invalid(format!("there is no job {number}")))
    }

    pub(crate) fn stop_renewing(&mut self, lease: i64) {
        self.running.retain(|_, (job, _)| *job != Job::Lease(lease));
    }

    pub(crate) fn rows(&self) -> Vec<Row<'static>> {
        let running = self
            .running
            .iter()
            .filter(|(_, (_, stop))| !stop.is_closed());
        running
            .map(|(number, (job, _))| row!["job" => *number, "task" => job.title()])
            .collect()
    }
}

impl Job {
    fn title(&self) -> String {
        match self {
            Self::Watch(watch) if watch.range_end.is_empty() => {
                format!("watching {}", printable(&watch.key))
            }
            Self::Watch(watch) => format!("watching a range from {}", printable(&watch.key)),
            Self::Lease(id) => format!("renewing lease {}", Hex16(*id)),
        }
    }

    /// Runs until it fails.
    async fn run(
        self,
        number: u64,
        context: &Context,
        client: Client,
        printer: &Mutex<JobPrinter>,
    ) -> Result<(), CliError> {
        let session = Session {
            client,
            output: context.output()?,
        };
        let mut watcher = Watcher::new(&session.client);
        match self {
            Self::Watch(watch) => {
                watcher.add(watch);
            }
            Self::Lease(id) => {
                renew_until_expired(&session.client, id, context.global.command_timeout, |_| {
                    Ok::<_, CliError>(())
                })
                .await?;
                return Err(CliError::new(
                    Kind::General,
                    format!("lease {} has expired or was revoked", Hex16(id)),
                )
                .because(Reason::LeaseLost));
            }
        }
        let mut origins = WatchOrigins::new(Some(session.client.clone()));
        loop {
            let replies = watcher.next_batch().await;
            origins.read(replies.iter()).await;
            for reply in &replies {
                if reply.canceled {
                    return Err(watcher::cancellation(reply).into());
                }
                let text = events(number, &session.output, &origins, reply)?;
                printer.lock()(text)?;
            }
        }
    }
}

/// Formats the events of a response for the job with this number.
fn events(
    number: u64,
    output: &Output,
    origins: &WatchOrigins,
    reply: &WatchResponse,
) -> Result<String, CliError> {
    if output.has_layout() {
        let mut text = Vec::new();
        match output.format() {
            Some(_) => output.write(&mut text, Reply::Watch(reply))?,
            None => origins.write_rows(output, &mut text, reply)?,
        }
        return Ok(String::from_utf8_lossy(&text).into_owned());
    }
    let mut text = String::new();
    let decode = output.decode();
    for (event, kv) in reply
        .events
        .iter()
        .filter_map(|event| Some((event, event.kv.as_ref()?)))
    {
        let key = style(Cell::Key(kv.key.clone()).display(decode)).cyan();
        let change = match event.r#type() {
            EventType::Put => format!(
                "{} {key} = {}",
                style("PUT").green(),
                decode.display(&kv.value)
            ),
            EventType::Delete => format!("{} {key}", style("DELETE").red()),
        };
        let previous = event
            .prev_kv
            .as_ref()
            .map_or_default(|kv| format!(", was {}", decode.display(&kv.value)));
        let origin = origins
            .text(event)
            .map_or_default(|origin| format!(" {}", printable(origin.as_bytes())));
        text += &format!(
            "[{number}] {change} (revision {}{previous}){origin}\n",
            kv.mod_revision
        );
    }
    Ok(text)
}

pub(crate) fn print(text: String) -> io::Result<()> {
    io::stdout().write_all(text.as_bytes())
}
