//! Forwards the IP packets of a test network, and delays or drops them by the rules of their link.
//!
//! Few kernels can delay packets, so this is done here: each host has a TUN device, which passes
//! its packets to this process.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
    fs::File,
    io::{self, Read, Write},
    net::IpAddr,
    os::fd::AsRawFd,
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError, Sender, channel},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use rand::RngExt;

use super::lab::PEER_PORT;

/// `TUNSETIFF`, `IFF_TUN` and `IFF_NO_PI` of the kernel's `if_tun.h`.
const SET_INTERFACE: libc::Ioctl = 0x4004_54ca;
const TUN: u16 = 1;
const WITHOUT_HEADER: u16 = 0x1000;
const PACKET_BYTES_MAX: usize = 1 << 16;
/// A link with limited bandwidth drops packets that would wait longer than this.
const QUEUE_TIME_MAX: Duration = Duration::from_secs(1);
const TCP: u8 = 6;

/// How a link treats packets in one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Rule {
    pub delay: Duration,
    /// The percentage of packets that are dropped.
    pub loss: u8,
    pub bytes_per_sec: Option<u32>,
    /// Larger packets are dropped without a notice to the sender.
    pub packet_bytes_max: Option<usize>,
    /// Drops packets that would open a connection to a peer port, as a firewall does.
    pub refuses_peers: bool,
    pub drops_all: bool,
}

#[derive(Default)]
struct Link {
    rule: Rule,
    /// When the packets that were accepted before have left. `None` if the link was never busy.
    free_at: Option<Instant>,
    /// The bytes of all packets, also of dropped ones.
    offered_bytes: usize,
}

/// The links by sender and receiver.
#[derive(Clone, Default)]
pub struct Links(Arc<Mutex<BTreeMap<(usize, usize), Link>>>);

impl Links {
    pub fn set(&self, from: usize, to: usize, rule: Rule) {
        self.0.lock().entry((from, to)).or_default().rule = rule;
    }

    /// The bytes that were sent to a receiver over links with a rule.
    pub fn offered_bytes(&self, to: usize) -> usize {
        let links = self.0.lock();

        links
            .iter()
            .filter(|((_, receiver), _)| *receiver == to)
            .map(|(_, link)| link.offered_bytes)
            .sum()
    }

    /// Removes all rules.
    pub fn heal(&self) {
        self.0.lock().clear();
    }

    /// Returns when a packet arrives, or `None` if it is dropped.
    fn arrival(&self, from: usize, to: usize, packet: &[u8], now: Instant) -> Option<Instant> {
        let mut links = self.0.lock();
        let Some(link) = links.get_mut(&(from, to)) else {
            return Some(now);
        };
        let Rule {
            delay,
            loss,
            bytes_per_sec,
            packet_bytes_max,
            refuses_peers,
            drops_all,
        } = link.rule;
        link.offered_bytes += packet.len();
        if drops_all
            || packet_bytes_max.is_some_and(|max| packet.len() > max)
            || refuses_peers && opens_peer_connection(packet)
            || loss > 0 && rand::rng().random_range(0..100) < loss
        {
            return None;
        }
        let mut leaves = now;
        if let Some(rate) = bytes_per_sec {
            let begins = link.free_at.map_or(now, |free_at| free_at.max(now));
            if begins - now > QUEUE_TIME_MAX {
                return None;
            }
            leaves = begins + Duration::from_secs_f64(packet.len() as f64 / f64::from(rate));
            link.free_at = Some(leaves);
        }
        Some(leaves + delay)
    }
}

/// Whether this is a TCP packet with SYN and without ACK to a peer port.
fn opens_peer_connection(packet: &[u8]) -> bool {
    let (header_bytes, protocol) = match packet[0] >> 4 {
        4 => (usize::from(packet[0] & 0xf) * 4, packet[9]),
        _ => (40, packet[6]),
    };
    protocol == TCP
        && packet
            .get(header_bytes..header_bytes + 14)
            .is_some_and(|tcp| {
                let port = u16::from_be_bytes([tcp[2], tcp[3]]);
                port == PEER_PORT && tcp[13] & 0x12 == 0x02
            })
}

/// Creates the TUN device `eth0` in the network namespace of this thread.
#[expect(unsafe_code, reason = "there is no safe interface to TUN devices")]
pub fn create_device() -> io::Result<File> {
    #[repr(C)]
    struct Request {
        name: [u8; libc::IFNAMSIZ],
        flags: u16,
        unused: [u8; 22],
    }
    let device = File::options()
        .read(true)
        .write(true)
        .open("/dev/net/tun")?;
    let mut request = Request {
        name: [0; libc::IFNAMSIZ],
        flags: TUN | WITHOUT_HEADER,
        unused: [0; 22],
    };
    request.name[..4].copy_from_slice(b"eth0");
    // SAFETY: the descriptor is open, and the request has the layout and the size of `ifreq`.
    let result = unsafe { libc::ioctl(device.as_raw_fd(), SET_INTERFACE, &raw mut request) };
    if result < 0 {
        Err(io::Error::last_os_error())
    } else {
        Ok(device)
    }
}

/// A packet that arrives later. Ordered by time, then by the order in which packets were sent.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Delayed {
    arrives: Instant,
    number: u64,
    to: usize,
    packet: Vec<u8>,
}

/// Forwards packets between `devices` until they are deleted. `receiver_of` finds the receiver of
/// an IPv4 address.
pub fn start(
    devices: Vec<File>,
    links: &Links,
    receiver_of: fn(IpAddr) -> Option<usize>,
) -> Vec<JoinHandle<()>> {
    let devices = Arc::new(devices);
    let (delayed, receiver) = channel();
    let mut threads: Vec<_> = (0..devices.len())
        .map(|from| {
            let devices = devices.clone();
            let links = links.clone();
            let delayed = delayed.clone();
            thread::spawn(move || forward(from, &devices, &links, receiver_of, &delayed))
        })
        .collect();
    threads.push(thread::spawn(move || deliver_delayed(&devices, &receiver)));
    threads
}

fn forward(
    from: usize,
    devices: &[File],
    links: &Links,
    receiver_of: fn(IpAddr) -> Option<usize>,
    delayed: &Sender<(Instant, usize, Vec<u8>)>,
) {
    let mut buffer = vec![0; PACKET_BYTES_MAX];
    // Reading fails when the device is deleted.
    while let Ok(len) = (&devices[from]).read(&mut buffer) {
        let packet = &buffer[..len];
        let Some(to) = destination(packet)
            .and_then(receiver_of)
            .filter(|to| *to < devices.len())
        else {
            continue;
        };
        let now = Instant::now();
        match links.arrival(from, to, packet, now) {
            Some(arrives) if arrives > now => delayed
                .send((arrives, to, packet.to_vec()))
                .expect("packets are delivered"),
            Some(_) => deliver(&devices[to], packet),
            None => {}
        }
    }
}

fn deliver_delayed(devices: &[File], receiver: &Receiver<(Instant, usize, Vec<u8>)>) {
    let mut waiting = BinaryHeap::<Reverse<Delayed>>::new();
    for number in 0.. {
        while let Some(Reverse(next)) = waiting.peek()
            && next.arrives <= Instant::now()
        {
            deliver(&devices[next.to], &next.packet);
            waiting.pop();
        }
        let pause = waiting
            .peek()
            .map_or(Duration::from_secs(1), |Reverse(next)| {
                next.arrives - Instant::now()
            });
        match receiver.recv_timeout(pause) {
            Ok((arrives, to, packet)) => waiting.push(Reverse(Delayed {
                arrives,
                number,
                to,
                packet,
            })),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}

fn deliver(device: &File, packet: &[u8]) {
    // A device that is full or deleted loses the packet, as a network card does.
    let _ = { device }.write(packet);
}

/// Returns the address to which a packet of IPv4 or IPv6 goes.
fn destination(packet: &[u8]) -> Option<IpAddr> {
    match packet.first()? >> 4 {
        4 => Some(<[u8; 4]>::try_from(packet.get(16..20)?).ok()?.into()),
        _ => Some(<[u8; 16]>::try_from(packet.get(24..40)?).ok()?.into()),
    }
}
