//! The TCP gateway. It forwards connections to the members, without reading them.

use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{bail, ensure};
use parking_lot::Mutex;
use quorate_net::tls::Socket;
use quorate_net::tls::{Stream, connect::Connector};
use tokio::{io::copy_bidirectional_with_sizes, time::timeout};

use crate::{
    endpoints::{DIAL_TIMEOUT, MemberAddress},
    listener::Listener,
};

/// The buffer of each direction. With less, a large range costs mostly system calls.
const BUFFER_BYTES: usize = 128 << 10;

/// Spreads connections over the members, by the priorities and weights of their addresses.
pub struct TcpGateway {
    members: Vec<Member>,
    retry_delay: Duration,
    /// Counts the choices of a member, so that the members take turns.
    turn: Mutex<usize>,
}

struct Member {
    target: MemberAddress,
    failed_at: Mutex<Option<Instant>>,
}

impl TcpGateway {
    /// Creates a gateway. It avoids a member for `retry_delay` after a failed connection.
    ///
    /// # Errors
    /// An address has no port.
    pub fn new(targets: Vec<MemberAddress>, retry_delay: Duration) -> anyhow::Result<Self> {
        for target in &targets {
            let has_port = target
                .host_and_port()
                .rsplit_once(':')
                .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
            ensure!(
                has_port,
                "endpoint {:?} is not of the form host:port",
                target.url
            );
        }
        let members = targets
            .into_iter()
            .map(|target| Member {
                target,
                failed_at: Mutex::default(),
            })
            .collect();
        Ok(Self {
            members,
            retry_delay,
            turn: Mutex::default(),
        })
    }

    /// Forwards the connections of a port until the future is dropped.
    ///
    /// # Errors
    /// If a thread cannot be started. Otherwise it never returns. A failed connection is only logged.
    pub async fn serve(self, listener: Listener) -> anyhow::Result<()> {
        let gateway = Arc::new(self);
        listener
            .run(&|client| Box::pin(Arc::clone(&gateway).forward(client)))
            .await
    }

    /// Connects a client to the first member that accepts, and copies bytes until both have closed.
    async fn forward(self: Arc<Self>, mut client: Socket) -> anyhow::Result<()> {
        let mut untried: Vec<&Member> = self.members.iter().collect();
        while let Some(at) = self.choose(&untried) {
            let member = untried.remove(at);
            match connect(member.target.host_and_port()).await {
                Ok(mut server) => {
                    *member.failed_at.lock() = None;
                    copy_bidirectional_with_sizes(
                        &mut client,
                        &mut server,
                        BUFFER_BYTES,
                        BUFFER_BYTES,
                    )
                    .await?;
                    return Ok(());
                }
                Err(error) => {
                    let earlier_failure = member.failed_at.lock().replace(Instant::now());
                    if earlier_failure.is_none() {
                        let endpoint = &member.target.url;
                        tracing::warn!(endpoint, %error, "deactivated endpoint");
                    }
                }
            }
        }
        bail!("no member accepts connections")
    }

    /// Chooses among the members with the best priority, in turns by their weights. Members that
    /// have failed recently come last.
    fn choose(&self, members: &[&Member]) -> Option<usize> {
        let is_avoided = |member: &Member| {
            member
                .failed_at
                .lock()
                .is_some_and(|at| at.elapsed() < self.retry_delay)
        };
        let ranks: Vec<_> = members
            .iter()
            .map(|member| (is_avoided(member), member.target.priority))
            .collect();
        let best = *ranks.iter().min()?;
        let candidates = (0..members.len()).filter(|at| ranks[*at] == best);

        // Each candidate appears as often as its weight says, and at least once.
        let mut turns = candidates
            .flat_map(|at| std::iter::repeat_n(at, members[at].target.weight.max(1).into()));
        let mut turn = self.turn.lock();
        *turn += 1;
        turns.nth(*turn % turns.clone().count())
    }
}

async fn connect(address: &str) -> io::Result<Stream> {
    let connector = Connector::new(&format!("http://{address}"), None).map_err(io::Error::other)?;
    timeout(DIAL_TIMEOUT, connector.connect()).await?
}
