//! Host name lookups through the system's resolver, with a cache.
//!
//! The resolver may be slow: each unreachable name server in `resolv.conf` costs a lookup 5 s.
//! Therefore:
//!
//! - a lookup continues after its caller has given up, and later callers share its result
//! - while a new lookup runs, callers get the last known addresses

use std::{
    collections::HashMap,
    io,
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    sync::{Arc, LazyLock},
    thread,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{runtime, sync::watch, time::timeout};

use crate::dns::Resolver;

/// Timeout of a first lookup: enough for two unreachable name servers with two attempts each.
const FIRST_TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout of a repeated lookup. After it, the last known addresses are used.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(250);
/// A name server that needs longer counts as failing in [`check`].
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);
/// Hosts in the cache. When it is full, an arbitrary idle host is evicted.
const HOSTS_MAX: usize = 1024;

/// Addresses of a host; never empty. Their port is 0, but one of IPv6 may have a zone.
pub type Addresses = Arc<[SocketAddr]>;

/// Result of a lookup; `None` while it runs.
type Outcome = Option<Result<Addresses, String>>;

#[derive(Default)]
struct Host {
    known: Option<Addresses>,
    running: Option<watch::Receiver<Outcome>>,
}

static HOSTS: LazyLock<Mutex<HashMap<String, Host>>> = LazyLock::new(Mutex::default);

/// Looks up the addresses of a host. `host` may be an IP address.
///
/// # Errors
/// `TimedOut` if there is no result yet; the lookup continues, and a later call may get it.
/// Otherwise the resolver's error.
pub async fn look_up(host: &str) -> io::Result<Addresses> {
    if let Ok(address) = host.parse::<IpAddr>() {
        return Ok([(address, 0).into()].into());
    }
    let (known, running) = begin(host, resolve)?;
    let limit = if known.is_some() {
        REFRESH_TIMEOUT
    } else {
        FIRST_TIMEOUT
    };
    let found = result_within(limit, host, running).await;
    match (found, known) {
        (Err(error), Some(known)) => {
            tracing::debug!(host, %error, "using the last known addresses of a host");
            Ok(known)
        }
        (found, _) => found,
    }
}

/// Checks that a host can be looked up now. Addresses in the cache do not count, because the host
/// may have moved.
///
/// # Errors
/// The resolver's error, or `TimedOut` if it is slow.
pub async fn check(host: &str) -> io::Result<()> {
    if host.parse::<IpAddr>().is_ok() {
        return Ok(());
    }
    let (_, running) = begin(host, resolve)?;
    result_within(CHECK_TIMEOUT, host, running).await.map(drop)
}

async fn result_within(
    limit: Duration,
    host: &str,
    mut running: watch::Receiver<Outcome>,
) -> io::Result<Addresses> {
    match timeout(limit, running.wait_for(Option::is_some)).await {
        Ok(Ok(outcome)) => outcome
            .clone()
            .expect("waited for")
            .map_err(io::Error::other),
        Ok(Err(_)) => Err(io::Error::other("the resolver failed")),
        Err(_) => Err(io::Error::new(
            io::ErrorKind::TimedOut,
            format!("no answer from DNS for {host} yet"),
        )),
    }
}

/// Starts a lookup unless one is running. Returns the last known addresses and a receiver for the
/// result.
fn begin(
    host: &str,
    resolve: impl FnOnce(&str) -> io::Result<Addresses> + Send + 'static,
) -> io::Result<(Option<Addresses>, watch::Receiver<Outcome>)> {
    let mut hosts = HOSTS.lock();
    if hosts.len() >= HOSTS_MAX && !hosts.contains_key(host) {
        let idle = hosts
            .iter()
            .find(|(_, host)| host.running.is_none())
            .map(|(name, _)| name.clone());
        let idle = idle.ok_or_else(|| io::Error::other("too many hosts are being looked up"))?;
        hosts.remove(&idle);
    }
    let entry = hosts.entry(host.to_owned()).or_default();
    // A closed channel means that the lookup thread has failed.
    if let Some(running) = &entry.running
        && running.has_changed().is_ok()
    {
        return Ok((entry.known.clone(), running.clone()));
    }
    let (done, running) = watch::channel(None);
    let name = host.to_owned();
    // A separate thread, because the resolver blocks and may outlive the caller's runtime.
    let started = thread::Builder::new()
        .name("look-up".into())
        .spawn(move || {
            let found = resolve(&name);
            if let Some(host) = HOSTS.lock().get_mut(&name) {
                host.running = None;
                host.known = found.as_ref().ok().cloned().or_else(|| host.known.take());
            }
            done.send_replace(Some(found.map_err(|error| error.to_string())));
        });
    match started {
        Ok(_) => entry.running = Some(running.clone()),
        // The receiver reports a failed lookup, after which the known addresses are used.
        Err(_) if entry.known.is_some() => {}
        Err(error) => return Err(error),
    }
    Ok((entry.known.clone(), running))
}

fn resolve(host: &str) -> io::Result<Addresses> {
    let found: Addresses = match (host, 0).to_socket_addrs() {
        Ok(found) => found.collect(),
        Err(error) => {
            let runtime = runtime::Builder::new_current_thread()
                .enable_all()
                .build()?;
            let listed =
                runtime.block_on(Resolver::of_the_system().addresses_that_only_go_finds(host));
            if listed.is_empty() {
                return Err(error);
            }
            listed
                .into_iter()
                .map(|address| (address, 0).into())
                .collect()
        }
    };
    if found.is_empty() {
        Err(io::Error::other("the host has no address"))
    } else {
        Ok(found)
    }
}

#[cfg(test)]
pub mod tests {
    use std::sync::mpsc;

    use super::*;

    /// Lets lookups of a host wait until the result is dropped.
    pub fn hold_lookup(host: &str) -> mpsc::Sender<Addresses> {
        let (answer, answered) = mpsc::channel();
        begin(host, move |_| answered.recv().map_err(io::Error::other)).unwrap();
        answer
    }

    #[tokio::test]
    async fn names_and_addresses_are_looked_up() {
        assert!(
            look_up("localhost")
                .await
                .unwrap()
                .iter()
                .all(|address| address.ip().is_loopback())
        );
        assert_eq!(
            *look_up("::1").await.unwrap(),
            ["[::1]:0".parse::<SocketAddr>().unwrap()]
        );
        assert!(look_up("no such host").await.is_err());
    }

    /// Regression: every attempt to connect started a new lookup and gave up after 1 s, so a slow
    /// name server never helped.
    #[tokio::test]
    async fn slow_lookup_is_shared_and_old_addresses_serve_meanwhile() {
        let host = "slow.test";
        let (answer, answered) = mpsc::channel::<io::Result<Addresses>>();
        let addresses: Addresses = ["192.0.2.1:0".parse::<SocketAddr>().unwrap()].into();
        let (known, first) = begin(host, move |_| answered.recv().unwrap()).unwrap();
        assert_eq!(known, None);
        drop(first);
        let (_, mut second) = begin(host, |_| panic!("one is running")).unwrap();
        answer.send(Ok(Arc::clone(&addresses))).unwrap();
        assert_eq!(
            *second.wait_for(Option::is_some).await.unwrap(),
            Some(Ok(Arc::clone(&addresses)))
        );

        let (answer, answered) = mpsc::channel::<io::Result<Addresses>>();
        let (known, mut third) = begin(host, move |_| answered.recv().unwrap()).unwrap();
        assert_eq!(known.as_ref(), Some(&addresses));
        assert_eq!(
            look_up(host).await.unwrap(),
            addresses,
            "while there is no answer"
        );
        assert!(check(host).await.is_err());
        answer.send(Err(io::Error::other("refused"))).unwrap();
        third.wait_for(Option::is_some).await.unwrap();
        assert_eq!(
            begin(host, |_| Err(io::Error::other("refused"))).unwrap().0,
            Some(addresses),
            "a failure forgets nothing"
        );
    }
}
