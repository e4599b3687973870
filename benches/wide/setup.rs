//! The servers of one side, with their data and their proxies.

use std::{
    env,
    net::TcpStream,
    os::unix::fs::symlink,
    path::PathBuf,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use quorate_launcher::{Member, free_addresses, initial_cluster_flag, script};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    calls::Caller,
    data,
    plan::{Interface, Servers},
};

/// Members may be added at once, and the rows may write more than the default quota.
const FLAGS: &str = "--strict-reconfig-check=false --quota-backend-bytes=8000000000";
const START_TIME_MAX: Duration = Duration::from_secs(30);
/// A transaction stays below the default limits of operations and bytes.
const PUTS_MAX: usize = 128;
const PUT_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Quorate,
    Etcd,
}

pub(crate) struct Programs {
    pub quorate: PathBuf,
    /// `etcdctl` and `etcdutl` are beside it.
    pub etcd: PathBuf,
    /// A release of etcd that has the v2 API.
    etcd_v2: Option<PathBuf>,
}

pub(crate) struct Setup {
    pub side: Side,
    pub caller: Caller,
    /// The variables for lines of `sh`. Requests name them as `{NAME}`.
    pub variables: Vec<(String, String)>,
    grpc_proxy: Proxy,
    gateway: Proxy,
    members: Vec<Member>,
    pub folder: TempDir,
}

struct Proxy {
    url: String,
    child: Child,
}

impl Programs {
    pub(crate) fn from_environment() -> Result<Self> {
        let path = |name: &str| {
            let path = env::var_os(name).with_context(|| format!("set {name}; see README.md"))?;
            anyhow::Ok(std::path::absolute(path)?)
        };
        Ok(Self {
            quorate: path("QUORATE")?,
            etcd: path("ETCD")?,
            etcd_v2: env::var_os("ETCD_V2").map(PathBuf::from),
        })
    }

    /// Returns the program of the server, if this side has one.
    pub(crate) fn server(&self, side: Side, servers: Servers) -> Option<&PathBuf> {
        match (side, servers) {
            (Side::Quorate, _) => Some(&self.quorate),
            (Side::Etcd, Servers::V2) => self.etcd_v2.as_ref(),
            (Side::Etcd, _) => Some(&self.etcd),
        }
    }
}

impl Setup {
    /// Starts servers, and fills them. A cluster and the v2 API get a tenth of `keys`.
    pub(crate) async fn start(
        programs: &Programs,
        side: Side,
        servers: Servers,
        keys: usize,
    ) -> Result<Self> {
        let folder = tempfile::tempdir_in(env::current_dir()?)?;
        symlink(&programs.quorate, folder.path().join("quorate"))?;
        let program = programs.server(side, servers).context("no server")?;
        let serve = if side == Side::Quorate { "serve" } else { "" };
        let server = format!("{} {serve} {FLAGS}", program.display());
        let count = if servers == Servers::Cluster { 3 } else { 1 };
        let mut addresses = free_addresses("m", "http", count + 2)?;
        let spare = addresses.split_off(count);

        let founders = initial_cluster_flag(&addresses);
        let mut members = Vec::new();
        for address in addresses {
            let mut command = script(&server);
            command.arg(&founders).env("XDG_STATE_HOME", folder.path());
            command.args((servers == Servers::V2).then_some("--enable-v2"));
            members.push(Member::start(command, address, folder.path())?);
        }
        let caller = Caller::new()?;
        let mut variables = vec![
            ("SERVER".to_owned(), server),
            ("FOUNDERS".to_owned(), founders),
            ("KEYS".to_owned(), keys.to_string()),
            ("FREE_URL".to_owned(), spare[0].client_url.clone()),
            ("FREE_PEER".to_owned(), spare[0].peer_url.clone()),
        ];
        for (number, member) in members.iter().enumerate() {
            let address = &member.address;
            let id = member_id(&caller, &address.client_url).await?;
            variables.extend([
                (format!("URL{number}"), address.client_url.clone()),
                (format!("PEER{number}"), address.peer_url.clone()),
                (format!("ID{number}"), id.to_string()),
                (format!("HEX{number}"), format!("{id:x}")),
            ]);
        }

        let url = &members[0].address.client_url;
        let proxy = |kind: &str, own_url: &str| Proxy::start(program, kind, own_url, url, &folder);
        let setup = Self {
            side,
            caller,
            variables,
            grpc_proxy: proxy("grpc-proxy", &spare[1].client_url)?,
            gateway: proxy("gateway", &spare[1].peer_url)?,
            members,
            folder,
        };
        match servers {
            Servers::Member => setup.fill(keys).await?,
            Servers::Cluster => setup.fill(keys / 10).await?,
            Servers::V2 => {}
        }
        Ok(setup)
    }

    /// Returns where calls go, and the processes whose work counts.
    pub(crate) fn target(&self, interface: &Interface) -> (&str, Vec<u32>) {
        let proxy = match interface {
            Interface::GrpcProxy => &self.grpc_proxy,
            Interface::Gateway => &self.gateway,
            _ => {
                let pids = self.members.iter().map(Member::pid).collect();
                return (&self.members[0].address.client_url, pids);
            }
        };
        (&proxy.url, vec![proxy.child.id()])
    }

    /// Stores the keys, and a lease and a role for each thousand.
    async fn fill(&self, keys: usize) -> Result<()> {
        let mut puts = Vec::new();
        let mut bytes = 0;
        for (key, value) in data::pairs(keys) {
            if puts.len() == PUTS_MAX || bytes > PUT_BYTES_MAX {
                let success = std::mem::take(&mut puts);
                self.write("KV/Txn", json!({"success": success})).await?;
                bytes = 0;
            }
            bytes += value.len();
            let [key, value] = [key.into_bytes(), value].map(|it| BASE64_STANDARD.encode(it));
            puts.push(json!({"request_put": {"key": key, "value": value}}));
        }
        self.write("KV/Txn", json!({"success": puts})).await?;
        for number in 1..=keys / 1000 {
            let lease = json!({"ID": number, "TTL": 1_000_000});
            self.write("Lease/LeaseGrant", lease).await?;
            let role = json!({"name": format!("role{number}")});
            self.write("Auth/RoleAdd", role).await?;
        }
        Ok(())
    }

    async fn write(&self, method: &str, message: Value) -> Result<()> {
        let (url, _) = self.target(&Interface::Grpc);
        let call = self.caller.grpc(url, method, &message, false)?;
        call.send().await.map(drop)
    }
}

impl Proxy {
    fn start(
        program: &PathBuf,
        kind: &str,
        url: &str,
        server_url: &str,
        folder: &TempDir,
    ) -> Result<Self> {
        let [address, server] = [url, server_url].map(|it| it.trim_start_matches("http://"));
        let child = Command::new(program)
            .args([
                kind,
                "start",
                "--endpoints",
                server,
                "--listen-addr",
                address,
            ])
            .current_dir(folder)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        let url = url.to_owned();
        let proxy = Self { url, child };
        let began = Instant::now();
        while TcpStream::connect(address).is_err() {
            ensure!(began.elapsed() < START_TIME_MAX, "{kind} does not start");
            std::thread::sleep(Duration::from_millis(20));
        }
        Ok(proxy)
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        // These fail only if the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Waits until a member serves, and returns its id.
async fn member_id(caller: &Caller, url: &str) -> Result<u64> {
    let began = Instant::now();
    loop {
        let read = caller.grpc(url, "KV/Range", &json!({"key": "AA=="}), false)?;
        match read.send().await {
            Ok(answer) => {
                let id = answer.at("/header/member_id")?;
                return Ok(id.as_str().context("no id")?.parse()?);
            }
            Err(error) if began.elapsed() > START_TIME_MAX => return Err(error),
            Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
        }
    }
}
