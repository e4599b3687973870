//! Configuration of a server: every setting it reads at start.
//!
//! `src/serve` builds a [`ServerConfig`] from flags, environment and configuration file. Tests
//! build their own.

pub mod etcd_releases;
mod join;
pub mod limits;
mod memory;

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

pub use join::{InitialUser, InitialUsers, JoinConfig, JoinList, Secret};
pub use memory::{MemoryShares, Share, machine_memory_bytes, write_limit};
use quorate_net::tls::{ClientTlsSettings, TlsSettings};
pub use quorate_proto::MemberKind;
use quorate_security::users::AuthConfig;
pub use quorate_state::membership::{ParsedUrl, UrlAddress, UrlError, parse_url};
use quorate_storage::data_dir;
use thiserror::Error;

/// An address to listen on, with the URL that it was parsed from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenUrl {
    /// As given, for example `http://127.0.0.1:2379`.
    pub text: String,
    pub address: ListenAddress,
    /// Whether the scheme asks for TLS.
    pub tls: bool,
}

/// An address to listen on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListenAddress {
    /// With port 0 the system chooses a port, which is then logged.
    Tcp(SocketAddr),
    Unix(PathBuf),
}

impl ListenAddress {
    /// Returns false if the system chooses the port.
    pub fn is_fixed(&self) -> bool {
        !matches!(self, Self::Tcp(address) if address.port() == 0)
    }
}

/// A member of the initial cluster, with all of its URLs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialMember {
    pub name: String,
    /// Sorted, without duplicates.
    pub peer_urls: Vec<String>,
}

/// How a new member finds the other members of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "there is one in a process")]
pub enum ClusterSource {
    /// `initial_cluster` lists all members.
    #[default]
    Listed,
    /// DNS SRV records name the members.
    Srv(SrvDiscovery),
    /// The members register with a discovery service.
    Service(ServiceDiscovery),
}

/// DNS domain and names of the SRV records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SrvDiscovery {
    pub domain: String,
    /// Suffix of the SRV service name; may be empty.
    pub service_name: String,
    /// Name server to query instead of the system's.
    pub name_server: Option<SocketAddr>,
}

/// A discovery service, and the token that the members of one cluster register under.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServiceDiscovery {
    pub token: String,
    /// URLs of the service; at least one.
    pub endpoints: Vec<String>,
    pub dial_timeout: Duration,
    pub request_timeout: Duration,
    pub keepalive_time: Duration,
    pub keepalive_timeout: Duration,
    /// Client certificate and trusted authorities for endpoints with TLS.
    pub tls: ClientTlsSettings,
    /// Credentials, if the service requires a login.
    pub user: Option<UserPassword>,
}

/// User name and password; `Debug` hides the password.
#[derive(Clone, PartialEq, Eq)]
pub struct UserPassword {
    pub name: String,
    pub password: String,
}

impl std::fmt::Debug for UserPassword {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("UserPassword")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

impl Default for ServiceDiscovery {
    /// etcd's defaults.
    fn default() -> Self {
        Self {
            token: String::new(),
            endpoints: Vec::new(),
            dial_timeout: Duration::from_secs(2),
            request_timeout: Duration::from_secs(5),
            keepalive_time: Duration::from_secs(2),
            keepalive_timeout: Duration::from_secs(6),
            tls: ClientTlsSettings::default(),
            user: None,
        }
    }
}

/// All settings of a server. A field without a comment holds the flag of `quorate serve` with that
/// name. `src/serve` validates each field; relations between fields are checked again at start.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    pub name: String,
    /// `--witness` or `--standby`. A standby needs its flag only to be added by `--join`.
    pub kind: MemberKind,
    pub data_dir: PathBuf,
    /// Separate directory for the Raft log.
    pub wal_dir: Option<PathBuf>,
    pub listen_client: Vec<ListenUrl>,
    /// Client listeners for HTTP only. If there are any, `listen_client` serves gRPC only.
    pub listen_client_http: Vec<ListenUrl>,
    pub listen_peer: Vec<ListenUrl>,
    pub listen_metrics: Vec<ListenUrl>,
    /// TLS for clients and metrics.
    pub client_tls: TlsSettings,
    /// TLS between members, for both directions.
    pub peer_tls: TlsSettings,
    /// Host names that plain HTTP requests may use, as protection against DNS rebinding. `*`
    /// allows all. Without any, a member on loopback allows only its own for the HTTP keys API.
    pub host_whitelist: Vec<String>,
    /// Web origins whose scripts may use the server. `*` allows all.
    pub cors: Vec<String>,
    /// Serve the client API as JSON over HTTP.
    pub json_gateway: bool,
    /// Serve the HTTP keys API.
    pub http_keys: bool,
    pub advertise_client_urls: Vec<String>,
    pub initial_advertise_peer_urls: Vec<String>,
    /// The address from which connections to other members come; `None` lets the system choose.
    pub peer_source_address: Option<IpAddr>,
    /// While the other members are still to be discovered, this lists only this member.
    pub initial_cluster: Vec<InitialMember>,
    pub cluster_source: ClusterSource,
    /// If set, the members manage the membership. `initial_cluster` then lists only this member.
    pub join: Option<JoinConfig>,
    /// If there are any, the member serves clients only with authentication enabled.
    pub initial_users: Option<InitialUsers>,
    pub initial_cluster_token: String,
    /// `--initial-cluster-state` is `existing`, not `new`.
    pub join_existing: bool,
    /// Remove all other members from the configuration before starting.
    pub force_new_cluster: bool,
    /// Whether that keeps the revision and the history, as in etcd.
    pub keeps_forced_revision: bool,
    /// The file outside the data directory which shows that this member has had data.
    pub marker_file: Option<PathBuf>,
    pub heartbeat_interval: Duration,
    /// At least five heartbeats, at most 50 s.
    pub election_timeout: Duration,
    pub pre_vote: bool,
    pub initial_election_tick_advance: bool,
    pub max_request_bytes: usize,
    pub max_txn_ops: usize,
    pub max_concurrent_streams: u32,
    /// The bytes of memory that this member may use; 0 means those of its machine or container.
    pub memory_bytes: usize,
    /// Limit for response bytes that clients have not read yet; 0 means their share of the memory.
    pub max_unread_bytes: usize,
    /// Replaces the request timeout that follows from the election timeout. It has no flag.
    pub fixed_request_timeout: Option<Duration>,
    /// The space quota in bytes; 0 means the default of 2 GiB, a negative number means no limit.
    pub quota_backend_bytes: i64,
    pub snapshot_catchup_entries: u64,
    pub watch_progress_notify_interval: Duration,
    pub auto_compaction: Option<AutoCompaction>,
    pub grpc_keepalive_interval: Duration,
    pub grpc_keepalive_timeout: Duration,
    pub warning_apply_duration: Duration,
    /// Unary requests that take longer are logged.
    pub warning_unary_request_duration: Duration,
    pub socket_reuse_port: bool,
    pub strict_reconfig_check: bool,
    pub max_learners: usize,
    /// Whether the leader replicates the remaining time of leases.
    pub lease_checkpoint: bool,
    /// Compare the data with the other members before serving clients.
    pub initial_corrupt_check: bool,
    /// The time within which recent changes are compared with other members. `None` turns that off,
    /// and the scrub too.
    pub hash_check_interval: Option<Duration>,
    /// How often all data is compared; zero for never.
    pub corrupt_check_interval: Duration,
    /// A damaged member replaces its data without waiting for an operator.
    pub auto_repair: bool,
    /// A data directory of etcd is converted, and not refused.
    pub convert_etcd_data: bool,
    pub auto_disarm_nospace: bool,
    /// Compress new records on disk.
    pub compression: bool,
    /// Compress the batches of entries that are sent to other members.
    pub peer_compression: bool,
    /// Record the latency of every gRPC call.
    pub metrics_extensive: bool,
    /// `None` sends no traces.
    pub tracing: Option<TracingConfig>,
    pub auth: AuthConfig,
    /// Command line of the process for `/debug/vars`, without secrets.
    pub command_line: Vec<String>,
}

/// Why a new cluster cannot start with this configuration.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum BootstrapError {
    #[error("--initial-cluster does not list this member, --name={name}")]
    NotListed { name: String },
    #[error(
        "--initial-cluster gives this member the URLs {}, but --initial-advertise-peer-urls is {}",
        .listed.join(","),
        .advertised.join(",")
    )]
    OtherUrls {
        listed: Vec<String>,
        advertised: Vec<String>,
    },
    #[error("--initial-cluster lists the URL {url} twice")]
    SharedUrl { url: String },
}

impl ServerConfig {
    /// The space quota in force, in bytes. A negative number means no limit.
    pub fn quota_bytes(&self) -> i64 {
        if self.quota_backend_bytes == 0 {
            limits::QUOTA_BYTES_DEFAULT
        } else {
            self.quota_backend_bytes
        }
    }

    /// Returns the space quota in bytes, or `u64::MAX` if there is none.
    pub fn space_quota(&self) -> u64 {
        self.quota_bytes().try_into().unwrap_or(u64::MAX)
    }

    /// Returns the size of the largest gRPC message that a client may send, in bytes.
    pub fn message_bytes_max(&self) -> usize {
        self.max_request_bytes + limits::GRPC_OVERHEAD_BYTES
    }

    /// Returns how long a request may wait for its verdict.
    pub fn request_timeout(&self) -> Duration {
        self.fixed_request_timeout
            .unwrap_or(limits::REQUEST_TIMEOUT_BASE + self.election_timeout * 2)
    }

    /// Returns the election timeout in heartbeat intervals, and at least 2.
    pub fn election_ticks(&self) -> usize {
        let ticks = self.election_timeout.as_millis() / self.heartbeat_interval.as_millis().max(1);
        ticks.max(2) as usize
    }

    /// Returns the bytes of memory that this member may use now.
    pub fn present_memory_bytes(&self) -> usize {
        match self.memory_bytes {
            0 => machine_memory_bytes(),
            bytes => bytes,
        }
    }

    /// Divides the present memory among the kinds of work.
    pub fn memory_shares(&self) -> MemoryShares {
        let shares = MemoryShares::of(self.present_memory_bytes());
        match self.max_unread_bytes {
            0 => shares,
            bytes => shares.with_unread_responses(bytes),
        }
    }

    /// Returns whether a member or an etcd has used the data directory. Then the `initial_*` fields
    /// are ignored. A database that cannot be read counts as data.
    pub fn has_data(&self) -> bool {
        data_dir::is_used(&self.data_dir)
            || data_dir::etcd_files::has_etcd_files(&self.data_dir, self.wal_dir.as_deref())
                .unwrap_or(true)
    }

    /// Returns the peer URLs of the other members in `initial_cluster`.
    pub fn other_initial_urls(&self) -> Vec<String> {
        self.initial_cluster
            .iter()
            .filter(|other| other.name != self.name)
            .flat_map(|other| other.peer_urls.clone())
            .collect()
    }

    /// Returns the shortest TTL of a lease: 1.5 election timeouts in whole heartbeats, rounded up
    /// to seconds. Source: etcd 3.7, `server/etcdserver/server.go`.
    pub fn lease_ttl_secs_min(&self) -> i64 {
        let heartbeat = self.heartbeat_interval.as_millis().max(1);
        let ticks = 3 * (self.election_timeout.as_millis() / heartbeat) / 2;
        (ticks * heartbeat).div_ceil(1000).max(1) as i64
    }

    /// Checks the settings that matter only when a new cluster starts.
    ///
    /// # Errors
    /// If `initial_cluster` lacks this member or lists a URL twice, or if it gives a founder other
    /// URLs than it advertises.
    pub fn check_bootstrap(&self) -> Result<(), BootstrapError> {
        let own = self
            .initial_cluster
            .iter()
            .find(|member| member.name == self.name);
        let own = own.ok_or_else(|| BootstrapError::NotListed {
            name: self.name.clone(),
        })?;
        let mut seen = BTreeSet::new();
        if let Some(url) = self
            .initial_cluster
            .iter()
            .flat_map(|member| &member.peer_urls)
            .find(|url| !seen.insert(*url))
        {
            return Err(BootstrapError::SharedUrl { url: url.clone() });
        }
        if !self.join_existing && own.peer_urls != self.initial_advertise_peer_urls {
            let listed = own.peer_urls.clone();
            let advertised = self.initial_advertise_peer_urls.clone();
            return Err(BootstrapError::OtherUrls { listed, advertised });
        }
        Ok(())
    }
}

/// When the leader compacts automatically.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutoCompaction {
    /// Keep the history of this period.
    Periodic(Duration),
    /// Keep this number of revisions.
    Revision(i64),
}

/// Where traces are sent, and under which name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TracingConfig {
    /// An OpenTelemetry collector: `http://HOST:PORT` or `unix://PATH`.
    pub url: String,
    pub service_name: String,
    /// May be empty.
    pub instance_id: String,
    /// How many of a million calls are traced, if their clients do not decide it.
    pub samples_per_million: u32,
}

/// The lowest level of events that are logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLevel {
    Debug,
    Info,
    Warn,
    Error,
    /// Only events that end the server.
    Fatal,
}

impl LogLevel {
    /// Parses the names that etcd's versions have for the levels, in any case.
    pub fn parse(name: &str) -> Option<Self> {
        Some(match name.to_ascii_lowercase().as_str() {
            "debug" | "trace" => Self::Debug,
            "info" | "notice" => Self::Info,
            "warn" | "warning" => Self::Warn,
            "error" | "dpanic" => Self::Error,
            "fatal" | "panic" | "critical" => Self::Fatal,
            _ => return None,
        })
    }
}

impl Default for ServerConfig {
    /// etcd's defaults; the listeners are on `localhost`.
    fn default() -> Self {
        let url = |port: u16| ListenUrl {
            text: format!("http://localhost:{port}"),
            address: ListenAddress::Tcp(SocketAddr::from(([127, 0, 0, 1], port))),
            tls: false,
        };
        Self {
            name: "default".into(),
            kind: MemberKind::Full,
            data_dir: "default.etcd".into(),
            wal_dir: None,
            listen_client: vec![url(2379)],
            listen_client_http: Vec::new(),
            listen_peer: vec![url(2380)],
            listen_metrics: Vec::new(),
            client_tls: TlsSettings::default(),
            peer_tls: TlsSettings::default(),
            host_whitelist: Vec::new(),
            cors: Vec::new(),
            json_gateway: true,
            http_keys: true,
            advertise_client_urls: vec!["http://localhost:2379".into()],
            initial_advertise_peer_urls: vec!["http://localhost:2380".into()],
            peer_source_address: None,
            initial_cluster: vec![InitialMember {
                name: "default".into(),
                peer_urls: vec!["http://localhost:2380".into()],
            }],
            cluster_source: ClusterSource::Listed,
            join: None,
            initial_users: None,
            initial_cluster_token: "etcd-cluster".into(),
            join_existing: false,
            force_new_cluster: false,
            keeps_forced_revision: false,
            marker_file: None,
            heartbeat_interval: limits::TICK,
            election_timeout: limits::TICK * limits::ELECTION_TICKS as u32,
            pre_vote: true,
            initial_election_tick_advance: true,
            max_request_bytes: limits::REQUEST_BYTES_MAX,
            max_txn_ops: limits::TXN_OPS_MAX,
            max_concurrent_streams: u32::MAX,
            memory_bytes: 0,
            max_unread_bytes: 0,
            fixed_request_timeout: None,
            quota_backend_bytes: 0,
            snapshot_catchup_entries: limits::CATCH_UP_ENTRIES,
            watch_progress_notify_interval: Duration::from_secs(600),
            auto_compaction: None,
            grpc_keepalive_interval: Duration::from_secs(7200),
            grpc_keepalive_timeout: Duration::from_secs(20),
            warning_apply_duration: Duration::from_millis(100),
            warning_unary_request_duration: Duration::from_millis(300),
            socket_reuse_port: false,
            strict_reconfig_check: true,
            max_learners: 1,
            initial_corrupt_check: false,
            hash_check_interval: Some(Duration::from_secs(60)),
            corrupt_check_interval: Duration::ZERO,
            auto_repair: false,
            convert_etcd_data: true,
            auto_disarm_nospace: true,
            compression: true,
            peer_compression: true,
            lease_checkpoint: false,
            metrics_extensive: false,
            tracing: None,
            auth: AuthConfig::default(),
            command_line: Vec::new(),
        }
    }
}
