//! Processor time and memory that a round of requests cost the server and the generator.
//!
//! On a machine that both share, throughput alone says little about the server. The processor time
//! for one request does.

use std::time::Duration;

use anyhow::Context;

use crate::{
    connection::pool::Pool,
    measure::{metrics, metrics::ServerUsage},
    settings::run::Settings,
};

/// The processor time and memory that a run has used.
#[derive(Clone, Debug, Default)]
pub(crate) struct ResourceUse {
    /// Processor time of the generator.
    pub generator: Duration,
    pub server: Option<ServerUsage>,
    /// Why the metrics of the servers could not be read.
    pub not_measured: Option<String>,
}

/// Measures this process and the servers: by their process ids if given, or else by their metrics.
pub(crate) struct Meter<'a> {
    pool: &'a Pool,
    settings: &'a Settings,
    start: ResourceUse,
}

impl<'a> Meter<'a> {
    /// Starts to measure.
    ///
    /// # Errors
    /// A process does not exist. Unreadable metrics are only noted in the result.
    pub(crate) async fn start(pool: &'a Pool, settings: &'a Settings) -> anyhow::Result<Meter<'a>> {
        let servers = read_servers(pool, settings).await?;
        Ok(Meter {
            pool,
            settings,
            start: ResourceUse {
                generator: own_cpu(),
                ..servers
            },
        })
    }

    /// Returns the processor time since the start, and the current memory.
    ///
    /// # Errors
    /// One of the processes has ended.
    pub(crate) async fn used(self) -> anyhow::Result<ResourceUse> {
        let generator = own_cpu().saturating_sub(self.start.generator);
        let Some(start) = self.start.server else {
            return Ok(ResourceUse {
                generator,
                ..self.start
            });
        };
        let now = read_servers(self.pool, self.settings).await?;
        let server = now.server.map(|now| ServerUsage {
            cpu: now.cpu.saturating_sub(start.cpu),
            ..now
        });
        Ok(ResourceUse {
            generator,
            server,
            ..now
        })
    }
}

/// Returns the processor time of this process.
pub(crate) fn own_cpu() -> Duration {
    let own = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Duration::new(own.tv_sec.unsigned_abs(), own.tv_nsec as u32)
}

/// Returns what all servers together have used since their start.
async fn read_servers(pool: &Pool, settings: &Settings) -> anyhow::Result<ResourceUse> {
    let mut servers = settings
        .server_pids
        .iter()
        .map(|&pid| read_process(pid))
        .collect::<anyhow::Result<Vec<_>>>()?;
    if servers.is_empty() && !settings.as_benchmark {
        let tls = settings.tls.as_ref();
        for endpoint in pool.endpoints() {
            match Box::pin(metrics::read(
                &endpoint.url(tls),
                tls,
                settings.dial_timeout,
            ))
            .await
            {
                Ok(server) => servers.push(server),
                Err(error) => {
                    return Ok(ResourceUse {
                        not_measured: Some(format!("{error:#}")),
                        ..ResourceUse::default()
                    });
                }
            }
        }
    }
    let sum = |a: ServerUsage, b: ServerUsage| ServerUsage {
        cpu: a.cpu.saturating_add(b.cpu),
        memory_bytes: a.memory_bytes.saturating_add(b.memory_bytes),
    };
    Ok(ResourceUse {
        server: servers.into_iter().reduce(sum),
        ..ResourceUse::default()
    })
}

fn read_process(pid: u32) -> anyhow::Result<ServerUsage> {
    let usage = quorate_platform::process_usage(pid)
        .with_context(|| format!("cannot read the processor time of process {pid}"))?;
    Ok(ServerUsage {
        cpu: usage.cpu,
        memory_bytes: usage.memory_bytes,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_process_is_named() {
        let error = read_process(u32::MAX).unwrap_err().to_string();
        assert_eq!(
            error,
            "cannot read the processor time of process 4294967295"
        );
    }
}
