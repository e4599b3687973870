//! `gateway start`: the TCP gateway. It forwards connections to the members, without reading them.

use std::{process::ExitCode, time::Duration};

use quorate_client::gotext::parse_duration;
use quorate_core::config::LogLevel;
use quorate_proxy::{endpoints::MemberAddress, gateway::TcpGateway, listener::Listener};
use quorate_serve::notify::notify_ready;

use super::support::{
    args::unused_args::UnusedArgs,
    error::CliError,
    proxy::{
        endpoints::{EndpointFlags, file},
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

    #[command(flatten)]
    unused: UnusedArgs,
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
    let endpoints = targets
        .iter()
        .map(MemberAddress::host_and_port)
        .collect::<Vec<_>>()
        .join(",");
    let gateway = TcpGateway::new(targets, flags.retry_delay)?;
    tracing::info!(address = %listener.address, endpoints, "ready to proxy client requests");
    notify_ready();
    gateway.serve(listener).await
}
