//! Processor time and memory that a round of requests cost the server and the generator.
//!
//! On a machine that both share, throughput alone says little about the server. The processor time
//! for one request does.

use std::{fs, time::Duration};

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
    let path = format!("/proc/{pid}/stat");
    let stat = fs::read_to_string(&path)
        .with_context(|| format!("cannot read the processor time of process {pid}"))?;
    let (ticks, pages) =
        ticks_and_pages(&stat).with_context(|| format!("{path} is not as expected: {stat:?}"))?;
    let cpu =
        Duration::from_secs_f64(ticks as f64 / rustix::param::clock_ticks_per_second() as f64);
    Ok(ServerUsage {
        cpu,
        memory_bytes: pages * rustix::param::page_size() as u64,
    })
}

/// Returns `utime + stime` and `rss` of a `/proc/PID/stat` line. Fields are counted from the end of
/// the process name, which may contain anything.
fn ticks_and_pages(stat: &str) -> Option<(u64, u64)> {
    let (_, after_name) = stat.rsplit_once(") ")?;
    // The numbers are those of proc(5), where the name is field 2.
    let field = |number: usize| after_name.split(' ').nth(number - 3)?.parse::<u64>().ok();
    let user_ticks = field(14)?;
    let system_ticks = field(15)?;
    let resident_pages = field(24)?;
    Some((user_ticks + system_ticks, resident_pages))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn process_name_may_contain_anything() {
        let stat =
            "42 (a) S 1) (b) R 1 42 42 0 -1 4194304 111 222 333 444 700 55 0 0 20 0 1 0 0 0 9";
        assert_eq!(ticks_and_pages(stat), Some((755, 9)));
        assert_eq!(ticks_and_pages("42 (a) R 1"), None);
    }

    #[test]
    fn busy_process_uses_cpu_time() {
        let read = || read_process(std::process::id()).unwrap();
        let before = read();
        let until = own_cpu() + Duration::from_millis(100);
        while own_cpu() < until {
            std::hint::black_box(do_some_work());
        }
        assert!(read().cpu > before.cpu && before.memory_bytes > 1 << 20);
    }

    fn do_some_work() -> u64 {
        (0..10_000u64).fold(0, |sum, n| sum.rotate_left(5) ^ std::hint::black_box(n))
    }

    #[test]
    fn missing_process_is_named() {
        let error = read_process(u32::MAX).unwrap_err().to_string();
        assert_eq!(
            error,
            "cannot read the processor time of process 4294967295"
        );
    }
}
