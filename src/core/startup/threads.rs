//! Threads that each run a separate tokio runtime: for clients, for consensus with other members,
//! and for periodic jobs.
//!
//! A connection stays on its thread. So threads share neither a queue of tasks nor timers, and a
//! request wakes no second thread to look for work.

use std::{
    io,
    thread::{self, JoinHandle},
    time::Duration,
};

use quorate_runtime::{
    background::{RETURN_INTERVAL, return_free_memory},
    blocking::spawn_blocking,
    clock::Clock,
};
use tokio::runtime::{Builder, Handle};
use tokio_util::sync::CancellationToken;

use super::error::ServeError;

/// How often a runtime takes a task that another thread has woken. By default it runs 30 local
/// tasks first, so clients that send very many requests would delay the responses of all others.
const GLOBAL_QUEUE_INTERVAL: u32 = 2;
/// A busy runtime checks its sockets after this many tasks. One task of a client may take
/// milliseconds.
const CLIENT_EVENT_INTERVAL: u32 = 2;
const EVENT_INTERVAL: u32 = 16;
/// The blocking threads of a runtime for clients. They outnumber the turns for reads, so no other work waits
/// for those. Without a limit, a burst leaves dozens of idle threads, each with its memory.
const BLOCKING_THREADS_MAX: usize = 12;
/// How long running blocking reads may take at the end.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_millis(200);

/// Where the tasks of a member run.
pub(crate) struct Runtimes {
    /// The connections of clients. There is one runtime for each core.
    pub clients: Vec<Handle>,
    pub peers: Handle,
    /// The listeners, and all periodic work.
    pub jobs: Handle,
}

/// The threads of a member. Dropping this cancels their tasks, and waits for them.
#[derive(Default)]
pub(super) struct RuntimeThreads {
    threads: Vec<JoinHandle<()>>,
    stop: CancellationToken,
}

impl RuntimeThreads {
    /// Starts the threads: one for the clients on each core that this process may use, and two
    /// others.
    pub(super) fn start_all(&mut self) -> io::Result<Runtimes> {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        let clients = (0..cores)
            .map(|_| self.start_for_clients())
            .collect::<io::Result<_>>()?;
        Ok(Runtimes {
            clients,
            peers: self.start(
                "raft",
                Builder::new_current_thread().event_interval(EVENT_INTERVAL),
            )?,
            jobs: self.start(
                "jobs",
                Builder::new_current_thread().event_interval(EVENT_INTERVAL),
            )?,
        })
    }

    /// Starts one thread for the connections of clients.
    pub(super) fn start_for_clients(&mut self) -> io::Result<Handle> {
        let mut builder = Builder::new_current_thread();
        builder.event_interval(CLIENT_EVENT_INTERVAL);
        self.start("client", builder.max_blocking_threads(BLOCKING_THREADS_MAX))
    }

    /// Starts a thread with a single-threaded runtime, which runs until `self.stop` is cancelled.
    fn start(&mut self, name: &str, builder: &mut Builder) -> io::Result<Handle> {
        let runtime = builder
            .thread_name(name)
            .global_queue_interval(GLOBAL_QUEUE_INTERVAL)
            .enable_all()
            .build()?;
        let handle = runtime.handle().clone();
        let stop = self.stop.clone();
        self.threads
            .push(thread::Builder::new().name(name.into()).spawn(move || {
                runtime.block_on(async {
                    let interval = || Clock::System.sleep_to_multiple(RETURN_INTERVAL);
                    while stop.run_until_cancelled(interval()).await.is_some() {
                        return_free_memory();
                    }
                });
                runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
            })?);
        Ok(handle)
    }
}

impl Drop for RuntimeThreads {
    fn drop(&mut self) {
        self.stop.cancel();
        for thread in self.threads.drain(..) {
            // The panic of a thread is already in the log.
            let _ = thread.join();
        }
    }
}

/// Runs work with files on a blocking thread. A panic or the lack of a thread becomes a fault.
pub(super) async fn run_blocking<T: Send + 'static, E: Into<ServeError> + Send + 'static>(
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, ServeError> {
    match spawn_blocking(work).await {
        Ok(result) => result.map_err(Into::into),
        Err(error) => Err(ServeError::Fault(error.to_string())),
    }
}
