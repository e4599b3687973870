//! Passes SIGTERM on to the running command of a watch, and to the processes that it has started.
//!
//! They stay in the process group of the watch, so that they can use its terminal and get Ctrl-C.
//! Between two commands, SIGTERM ends the watch at once, even if its output is blocked.

use std::{
    collections::BTreeSet,
    io,
    process::ExitStatus,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::Duration,
};

use quorate_platform::processes_of_session;
use rustix::process::{Pid, Signal, kill_process};
use signal_hook::{consts::SIGTERM, flag, low_level::emulate_default_handler};
use tokio::{
    process::{Child, Command},
    signal::unix::{SignalKind, signal},
    time::timeout,
};

/// A command that still runs this long after SIGTERM gets SIGKILL.
const GRACE: Duration = Duration::from_secs(5);

static FLAGS: LazyLock<Flags> = LazyLock::new(Flags::register);

/// What the handler of SIGTERM reads and writes.
#[derive(Default)]
struct Flags {
    ends_at_once: Arc<AtomicBool>,
    has_arrived: Arc<AtomicBool>,
}

impl Flags {
    fn register() -> Self {
        let flags = Self::default();
        flag::register(SIGTERM, Arc::clone(&flags.has_arrived))
            .and_then(|_| flag::register_conditional_default(SIGTERM, flags.ends_at_once.clone()))
            .expect("a process may handle SIGTERM");
        flags
    }
}

/// Runs a command to its end. After SIGTERM it ends the command, and then this process.
///
/// # Errors
/// The command cannot be started.
pub(super) async fn run(command: &mut Command) -> io::Result<ExitStatus> {
    let mut terminate = signal(SignalKind::terminate())?;
    FLAGS.ends_at_once.store(false, SeqCst);
    let running = async {
        let mut child = command.spawn()?;
        tokio::select! {
            status = child.wait() => return status,
            _ = terminate.recv() => FLAGS.has_arrived.store(true, SeqCst),
        }
        send(&child, Signal::TERM);
        if timeout(GRACE, child.wait()).await.is_err() {
            send(&child, Signal::KILL);
        }
        child.wait().await
    };
    let status = running.await;
    FLAGS.ends_at_once.store(true, SeqCst);
    if FLAGS.has_arrived.load(SeqCst) {
        emulate_default_handler(SIGTERM)?;
    }
    status
}

/// Sends a signal to a child and its descendants. These are found only on Linux.
fn send(child: &Child, signal: Signal) {
    let processes = processes_of_session(b"");
    let mut family: BTreeSet<_> = child.id().map(u32::cast_signed).into_iter().collect();
    let mut parents: Vec<_> = family.iter().copied().collect();
    while let Some(parent) = parents.pop() {
        let children = processes.iter().filter(|it| it.parent == parent);
        parents.extend(children.map(|it| it.id).filter(|id| family.insert(*id)));
        if let Some(id) = Pid::from_raw(parent) {
            // It may have ended meanwhile, or belong to another user.
            _ = kill_process(id, signal);
        }
    }
}
