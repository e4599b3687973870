//! `grpc-proxy start`: forwards gRPC calls to a cluster.
//!
//! ```text
//! client ─► server ─► calls ─► namespace ─┬─► kv ─► cache ───┬─► upstream ─► one member
//!             │                           ├─► watch (merged) ┤
//!             └─► pages (HTTP)            ├─► registry ──────┤
//!                                         ├─► renewals ──────┤
//!                                         └──────────────────┘
//! ```
//!
//! Messages pass as bytes ([`wire`]), and are decoded only where the proxy needs their contents.
//! The proxy has no user of its own: each call carries its client's token, and the member checks
//! it.

mod cache;
mod calls;
mod flags;
mod kv;
mod namespace;
mod pages;
mod proxy;
mod registry;
mod renewals;
mod server;
mod upstream;
mod watch;
mod wire;

use std::{
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicI64, AtomicU64},
    },
};

use flags::Flags;
use parking_lot::Mutex;
use proxy::Proxy;
use quorate_core::{client_port::DecompressionBudget, config::LogLevel};
use server::{Port, Services};

use super::support::{
    error::CliError,
    key,
    notify::notify_ready,
    proxy::{endpoints::file, listener::Listener, process},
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
        process::run(
            if flags.debug {
                LogLevel::Debug
            } else {
                LogLevel::Info
            },
            Box::pin(serve(flags)),
        )
    }
}

async fn serve(flags: Flags) -> anyhow::Result<()> {
    flags.check()?;
    let tls = flags.server_tls()?;
    let listener = Listener::bind(&flags.endpoints.listen_addr).await?;
    let metrics = match flags.metrics_addr.split_once("://") {
        Some(("http", address)) => Some((Listener::bind(address).await?, None)),
        Some(("https", address)) if tls.is_some() => {
            Some((Listener::bind(address).await?, tls.clone()))
        }
        _ if flags.metrics_addr.is_empty() => None,
        _ => anyhow::bail!(
            "--metrics-addr must be http://host:port, or https://host:port with a certificate"
        ),
    };
    let targets = flags
        .endpoints
        .targets(listener.address, file(&flags.cacert))
        .await?;
    let proxy = Arc::new(Proxy {
        upstream: upstream::Upstream::new(
            &flags,
            targets.into_iter().map(|target| target.url).collect(),
        )?,
        namespace: namespace::Namespace(key::bytes(flags.namespace.clone())),
        cache: Mutex::new(cache::Cache::new(flags.cache_ttl)),
        feeds: Arc::default(),
        revision: AtomicI64::new(0),
        violations: AtomicU64::new(0),
        decompression: DecompressionBudget::default(),
        flags,
    });
    tracing::info!(address = %listener.address, "started gRPC proxy");
    notify_ready();
    let metrics = async {
        let Some((listener, tls)) = metrics else {
            return Ok(());
        };
        Port::run(&proxy, listener, tls, Services::Pages).await
    };
    let background = async {
        let supervising = proxy
            .upstream
            .supervise(|member| proxy.feeds.keep_only(member));
        tokio::join!(
            supervising,
            proxy.upstream.follow_members(&proxy.flags),
            registry::stay_registered(&proxy)
        );
        Ok(())
    };
    tokio::try_join!(
        Port::run(&proxy, listener, tls, Services::All),
        metrics,
        background
    )
    .map(drop)
}
