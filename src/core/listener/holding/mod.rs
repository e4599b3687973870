//! Holds the connections of clients until the member serves, and answers probes meanwhile.
//!
//! | the connection begins with | what happens |
//! |---|---|
//! | `/livez`, `/readyz` or `/health` in HTTP/1 | `probes` answers, and closes the connection |
//! | any other request in HTTP/1 | it gets no response until the member serves |
//! | HTTP/2 | the server does not begin HTTP/2, so a gRPC client uses another member |
//!
//! Clients such as Patroni leave a member after a timeout, but stay after an error response. So a
//! request for data must wait, as it does in etcd.
//!
//! A held connection counts as half open: at the limit, a new one closes the oldest. A request in
//! HTTP/1 whose client has left is dropped. Otherwise it could overwrite what that client has
//! written through another member since.

mod probes;

use std::{future::pending, io, sync::Arc, time::Duration};

use quorate_config::ServerConfig;
use quorate_net::{
    accept::{Accepted, Acceptor, ConnectionTask, Listener, Offer, RejectionLog, Slots},
    tls::accept::{HANDSHAKE_TIMEOUT, Handshakes},
};
use quorate_runtime::background::all_ended;
use quorate_server::Waiting;
use tokio::{runtime::Handle, sync::mpsc, task::JoinSet, time::sleep};
use tokio_util::sync::CancellationToken;

use self::probes::{Probes, is_probe};
use crate::{
    connection::{
        opening::{Opened, open},
        socket::Protocol,
    },
    limits::connection_limits::{half_open_max, slots_of_process},
};

/// Connections stay in the kernel's queue for this time. Many starts are complete by then, and
/// their first probe succeeds.
const ACCEPT_AFTER: Duration = Duration::from_millis(250);
/// The most that is read of a held request. The end of a longer one is noticed when it is served.
const READ_AHEAD_BYTES_MAX: usize = 8 * 1024;
/// Connections above the limit, while the oldest ones are being closed.
const CLOSING_MAX: usize = 16;

/// What the ports of a member share while it serves no clients.
pub struct Holder {
    probes: Probes,
    handshakes: Arc<Handshakes>,
    slots: Slots,
    rejections: RejectionLog,
}

/// The held connections of one port. Dropping this closes them.
pub struct Held {
    release: CancellationToken,
    /// Cancelled when the task accepts no more connections.
    has_released: CancellationToken,
    connections: mpsc::Receiver<Opened>,
    _task: JoinSet<()>,
}

impl Holder {
    /// Probes get the reasons in `waiting`.
    pub fn new(config: &ServerConfig, waiting: Waiting) -> Arc<Self> {
        let held_max = half_open_max(slots_of_process());
        Arc::new(Self {
            probes: Probes::new(config, waiting),
            handshakes: Handshakes::new(held_max, HANDSHAKE_TIMEOUT),
            slots: Slots::new(held_max + CLOSING_MAX),
            rejections: RejectionLog::default(),
        })
    }

    /// Begins to hold the connections of a port. The work runs on `runtime`.
    pub fn hold(self: &Arc<Self>, listener: Listener, runtime: &Handle) -> Held {
        let (sender, connections) = mpsc::channel(1);
        let port = Port {
            holder: Arc::clone(self),
            release: CancellationToken::new(),
            sender,
        };
        let release = port.release.clone();
        let has_released = CancellationToken::new();
        let mut task = JoinSet::new();
        task.spawn_on(port.run(listener, has_released.clone()), runtime);
        Held {
            release,
            has_released,
            connections,
            _task: task,
        }
    }
}

impl Held {
    /// Ends the holding, and waits until the caller may accept at the port. A socket wakes only one
    /// task that accepts.
    pub(crate) async fn release(&self) {
        self.release.cancel();
        self.has_released.cancelled().await;
    }

    /// Returns the next released connection, or `None` after the last one.
    pub(crate) async fn next(&mut self) -> Option<Opened> {
        self.connections.recv().await
    }
}

/// The side of [`Held`] that has the connections.
#[derive(Clone)]
struct Port {
    holder: Arc<Holder>,
    release: CancellationToken,
    sender: mpsc::Sender<Opened>,
}

impl Port {
    async fn run(self, listener: Listener, has_released: CancellationToken) {
        let is_accepting = has_released.drop_guard();
        let mut connections = JoinSet::new();
        let task_for = |accepted| ConnectionTask::on_this_runtime(self.clone().hold(accepted));
        let accepting = async {
            sleep(ACCEPT_AFTER).await;
            let acceptor = Acceptor::new(vec![listener]);
            acceptor
                .serve(&self.holder.slots, &mut connections, task_for)
                .await;
        };
        self.release.run_until_cancelled(accepting).await;
        drop(is_accepting);
        all_ended(&mut connections).await;
    }

    async fn hold(self, accepted: Accepted) {
        let Holder {
            handshakes,
            rejections,
            ..
        } = &*self.holder;
        let mut half_open = handshakes.begin();
        // Probes that speak both versions must choose HTTP/1.
        let offer = Offer::Http1First;
        if let Some(opened) = open(accepted, offer, handshakes, &mut half_open, rejections).await {
            half_open.unless_evicted(self.answer_or_pass(opened)).await;
        }
    }

    async fn answer_or_pass(&self, mut opened: Opened) {
        let probe = wait_for_probe(&mut opened);
        match self.release.run_until_cancelled(probe).await {
            Some(Ok(())) => self.holder.probes.answer(opened.stream).await,
            // The client has left.
            Some(Err(_)) => {}
            // This fails only if the member stops, which closes the connection.
            None => drop(self.sender.send(opened).await),
        }
    }
}

/// Returns when the connection turns out to be a probe, and fails when its client has left.
async fn wait_for_probe(opened: &mut Opened) -> io::Result<()> {
    let stream = &mut opened.stream;
    while opened.protocol == Protocol::Http1 && stream.unread().len() < READ_AHEAD_BYTES_MAX {
        if is_probe(stream.unread()) {
            return Ok(());
        }
        if stream.read_ahead().await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    pending().await
}
