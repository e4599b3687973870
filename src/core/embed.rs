//! Runs a member inside another program or a test, as etcd's package `embed` does.
//!
//! | function | data | ports |
//! |---|---|---|
//! | [`Member::start`] | in a temporary directory, until the member stops | free ones on loopback |
//! | [`Member::start_in`] | in a given directory, which a later start continues | likewise |
//! | [`Member::start_with`] | as configured | as configured |
//!
//! The member is the same as that of `quorate serve`. It runs on its own threads, and a program
//! may have several members.
//!
//! It changes no setting of the process. The allocator, the limit on open files and the handling
//! of signals stay as they are. Its log goes to the program's global `tracing` subscriber, if there
//! is one. `/config/local/log`, which changes the log level of `quorate serve`, is not served.

use std::{
    net::{Ipv4Addr, SocketAddr},
    panic,
    path::PathBuf,
    thread::{self, JoinHandle},
};

use quorate_client::{Client, Options};
use quorate_config::{InitialMember, ListenAddress, ListenUrl, ServerConfig};
use quorate_startup::{Hooks, ServeError};
use quorate_storage::data_dir::{DataDir, DataDirError};
use tempfile::TempDir;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

/// A member that runs in this process.
///
/// Dropping it stops the member, and blocks until its data is on the disk. [`Member::stop`] does
/// not block, and returns the member's fault instead of logging it.
#[derive(Debug)]
#[must_use = "the member stops when this is dropped"]
pub struct Member {
    client_urls: Vec<String>,
    stop: CancellationToken,
    /// Cancelled when `thread` ends.
    stopped: CancellationToken,
    /// `None` after it was joined.
    thread: Option<JoinHandle<Result<(), ServeError>>>,
}

impl Member {
    /// Starts a cluster of one member on free ports. Its data is deleted when it stops.
    ///
    /// # Errors
    /// If no temporary directory can be created, and as [`Member::start_with`].
    pub async fn start() -> Result<Self, ServeError> {
        let temporary = TempDir::with_prefix("quorate-").map_err(ServeError::Runtime)?;
        let config = local_config(temporary.path().join("data"));
        Self::spawn(config, Some(temporary)).await
    }

    /// Starts a cluster of one member on free ports. Its data stays in `data_dir`, which is
    /// created if it does not exist.
    ///
    /// # Errors
    /// As [`Member::start_with`].
    pub async fn start_in(data_dir: impl Into<PathBuf>) -> Result<Self, ServeError> {
        Self::start_with(local_config(data_dir)).await
    }

    /// Starts a member, and waits until it serves clients.
    ///
    /// That needs a quorum, and the wait has no limit. So start the founders of a cluster
    /// concurrently. Dropping the future, as a timeout does, stops the member.
    ///
    /// # Errors
    /// If a port is in use, if the data directory is locked or damaged, or if the settings do not
    /// fit the cluster. The texts call settings by the flags of `quorate serve`.
    pub async fn start_with(config: ServerConfig) -> Result<Self, ServeError> {
        Self::spawn(config, None).await
    }

    /// Returns a new client of this member, without a login or certificates. For those, make a
    /// client from [`Member::client_urls`].
    ///
    /// # Errors
    /// If the configuration has no client URL that a client can use.
    pub fn client(&self) -> Result<Client, quorate_client::Error> {
        Client::new(Options::new(&self.client_urls))
    }

    /// Returns the URLs on which the member serves gRPC, such as `http://127.0.0.1:41937`.
    pub fn client_urls(&self) -> &[String] {
        &self.client_urls
    }

    /// Waits until the member stops without being asked to: after a fault, or after its removal
    /// from the cluster. [`Member::stop`] then returns the fault.
    pub async fn stopped(&self) {
        self.stopped.cancelled().await;
    }

    /// Stops the member. Afterwards its ports and its data directory are free.
    ///
    /// # Errors
    /// The fault that has stopped the member, such as a failed sync.
    pub async fn stop(mut self) -> Result<(), ServeError> {
        self.stop.cancel();
        self.stopped().await;
        let thread = self.thread.take().expect("only `stop` and `drop` join it");
        thread
            .join()
            .unwrap_or_else(|cause| panic::resume_unwind(cause))
    }

    /// Runs the member on a new thread, which deletes `temporary` at its end.
    async fn spawn(config: ServerConfig, temporary: Option<TempDir>) -> Result<Self, ServeError> {
        let (report_ready, ready) = oneshot::channel();
        let hooks = Hooks {
            ready: Box::new(|client_urls| {
                // Without a receiver the start was given up, and the member is stopping.
                let _ = report_ready.send(client_urls);
            }),
            set_log_level: None,
            initial_snapshot: None,
        };
        let stop = CancellationToken::new();
        let stopped = CancellationToken::new();
        let run = {
            let stop = stop.clone();
            let report_stopped = stopped.clone().drop_guard();
            move || {
                let data_dir = config.data_dir.clone();
                let was_open = DataDir::is_open(&data_dir);
                let ended = quorate_startup::run(config, stop, hooks);
                let was_locked =
                    matches!(ended, Err(ServeError::DataDir(DataDirError::Locked { .. })));
                let belongs_to_another = was_open || was_locked;
                if !belongs_to_another {
                    quorate_startup::wait_until_closed(&data_dir);
                }
                drop(temporary);
                drop(report_stopped);
                ended
            }
        };
        let thread = thread::Builder::new()
            .name("member".into())
            .spawn(run)
            .map_err(ServeError::Runtime)?;
        let mut member = Self {
            client_urls: Vec::new(),
            stop,
            stopped,
            thread: Some(thread),
        };

        let Ok(client_urls) = ready.await else {
            member.stop().await?;
            return Err(ServeError::Fault(
                "the member was removed from its cluster before it served clients".into(),
            ));
        };
        member.client_urls = client_urls;
        Ok(member)
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        self.stop.cancel();
        let Some(thread) = self.thread.take() else {
            return;
        };
        // A panic of the thread was already printed.
        if let Ok(Err(error)) = thread.join() {
            tracing::error!(%error, "an embedded member has stopped with a fault");
        }
    }
}

/// Returns the settings of a cluster of one member, on ports of 127.0.0.1 that the system chooses
/// at each start. All other settings have the defaults of `quorate serve`.
///
/// The list of members keeps the peer URL of the first start. So a cluster that has or will have
/// more members needs fixed peer ports.
pub fn local_config(data_dir: impl Into<PathBuf>) -> ServerConfig {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    let url = format!("http://{address}");
    let listener = ListenUrl {
        text: url.clone(),
        address: ListenAddress::Tcp(address),
        tls: false,
    };
    let defaults = ServerConfig::default();
    ServerConfig {
        data_dir: data_dir.into(),
        listen_client: vec![listener.clone()],
        listen_peer: vec![listener],
        advertise_client_urls: vec![url.clone()],
        initial_advertise_peer_urls: vec![url.clone()],
        initial_cluster: vec![InitialMember {
            name: defaults.name.clone(),
            peer_urls: vec![url],
        }],
        ..defaults
    }
}
