//! `grpc-proxy start`: runs [`quorate_proxy::grpc`], which forwards gRPC calls to a cluster.

mod flags;

use std::process::ExitCode;

use flags::Flags;
use quorate_core::config::LogLevel;
use quorate_proxy::{
    grpc::{Binding, Proxy},
    listener::Listener,
};
use quorate_serve::notify::notify_ready;

use super::support::{
    error::CliError,
    proxy::{endpoints::file, process},
};

/// Forward gRPC calls to a cluster, with a cache, merged watches and a namespace
#[derive(Debug, clap::Parser)]
#[command(name = "grpc-proxy", disable_help_subcommand = true)]
pub(crate) enum Cli {
    /// Start the proxy
    Start(Flags),
}

impl Cli {
    pub(crate) fn run(self) -> Result<ExitCode, CliError> {
        let Self::Start(flags) = self;
        let level = if flags.debug {
            LogLevel::Debug
        } else {
            LogLevel::Info
        };
        process::run(level, Box::pin(serve(flags)))
    }
}

async fn serve(flags: Flags) -> anyhow::Result<()> {
    flags.check()?;
    let tls = flags.server_tls()?;
    let listener = Listener::bind(&flags.endpoints.listen_addr).await?;
    // As in etcd, a path in the URL is ignored.
    let metrics_url = flags.metrics_addr.split_once("://").map(|(scheme, rest)| {
        (
            scheme,
            rest.split_once('/').map_or(rest, |(address, _)| address),
        )
    });
    let metrics = match metrics_url {
        Some(("http", address)) => Some(Binding {
            listener: Listener::bind(address).await?,
            tls: None,
        }),
        Some(("https", address)) if tls.is_some() => Some(Binding {
            listener: Listener::bind(address).await?,
            tls: tls.clone(),
        }),
        _ if flags.metrics_addr.is_empty() => None,
        _ => anyhow::bail!(
            "--metrics-addr must be http://host:port, or https://host:port with a certificate"
        ),
    };
    let targets = flags
        .endpoints
        .targets(listener.address, file(&flags.cacert))
        .await?;
    let endpoints = targets.into_iter().map(|target| target.url).collect();
    let proxy = Proxy::new(flags.config(endpoints)?)?;

    tracing::info!(address = %listener.address, "started gRPC proxy");
    notify_ready();
    proxy.serve(Binding { listener, tls }, metrics).await
}
