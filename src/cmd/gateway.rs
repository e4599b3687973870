//! `gateway start`: the TCP gateway. It forwards connections to the members, without reading them.

use std::{
    io,
    process::ExitCode,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{bail, ensure};
use parking_lot::Mutex;
use quorate_core::config::LogLevel;
use quorate_net::tls::Socket;
use tokio::{io::copy_bidirectional, net::TcpStream, time::timeout};

use super::support::{
    error::CliError,
    gotext::parse_duration,
    notify::notify_ready,
    proxy::{
        endpoints::{DIAL_TIMEOUT, EndpointFlags, MemberAddress, file},
        listener::Listener,
        process,
    },
};

/// Forward TCP connections to the members of a cluster
#[derive(Debug, clap::Parser)]
#[command(name = "gateway", disable_help_subcommand = true)]
pub(crate) enum Cli {
    /// Start the gateway
    Start(Flags),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Flags {
    #[command(flatten)]
    endpoints: EndpointFlags,

    /// CA bundle that verifies the members found in DNS
    #[arg(long, value_name = "FILE")]
    trusted_ca_file: Option<String>,

    /// How long a member is avoided after a connection to it has failed
    #[arg(long, value_name = "DURATION", default_value = "1m0s", value_parser = parse_duration)]
    retry_delay: Duration,
}

impl Cli {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let Self::Start(flags) = self;
        process::run(LogLevel::Info, Box::pin(serve(flags)))
    }
}

async fn serve(flags: Flags) -> anyhow::Result<()> {
    let listener = Listener::bind(&flags.endpoints.listen_addr).await?;
    let targets = flags
        .endpoints
        .targets(listener.address, file(&flags.trusted_ca_file))
        .await?;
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
    let endpoints = targets
        .iter()
        .map(MemberAddress::host_and_port)
        .collect::<Vec<_>>()
        .join(",");
    tracing::info!(address = %listener.address, endpoints, "ready to proxy client requests");
    notify_ready();
    let members = targets
        .into_iter()
        .map(|target| Member {
            target,
            failed_at: Mutex::default(),
        })
        .collect();
    let gateway = Arc::new(TcpGateway {
        members,
        retry_delay: flags.retry_delay,
        turn: Mutex::default(),
    });
    listener
        .run(&|client| Box::pin(Arc::clone(&gateway).forward(client)))
        .await
}

struct TcpGateway {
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
    async fn forward(self: Arc<Self>, mut client: Socket) -> anyhow::Result<()> {
        let mut untried: Vec<&Member> = self.members.iter().collect();
        while let Some(at) = self.choose(&untried) {
            let member = untried.remove(at);
            let connected = connect(member.target.host_and_port()).await;
            let had_failed = std::mem::replace(
                &mut *member.failed_at.lock(),
                connected.is_err().then(Instant::now),
            )
            .is_some();
            match connected {
                Ok(mut server) => {
                    return Ok(copy_bidirectional(&mut client, &mut server)
                        .await
                        .map(drop)?);
                }
                Err(_) if had_failed => {}
                Err(error) => {
                    tracing::warn!(endpoint = member.target.url, %error, "deactivated endpoint")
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
        let mut turns = candidates
            .flat_map(|at| std::iter::repeat_n(at, members[at].target.weight.max(1).into()));
        let mut turn = self.turn.lock();
        *turn += 1;
        turns.nth(*turn % turns.clone().count())
    }
}

async fn connect(address: &str) -> io::Result<Socket> {
    let socket = Socket::Tcp(timeout(DIAL_TIMEOUT, TcpStream::connect(address)).await??);
    socket.set_nodelay()?;
    socket.set_keepalive()?;
    Ok(socket)
}
