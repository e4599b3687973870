//! Asks the name servers, one after the other.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use hickory_resolver::{
    TokioResolver,
    config::{ConnectionConfig, NameServerConfig, ResolveHosts, ResolverConfig},
    net::{NetError, runtime::TokioRuntimeProvider},
    proto::rr::{Name, RData, RecordType},
};

use super::{hosts_file::HostsFile, resolv_conf::ResolvConf};

/// The time limit of a lookup, with all its names, servers and attempts.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(60);

/// Why no name server has answered.
#[derive(Debug, thiserror::Error)]
pub enum DnsError {
    #[error("no answer within {LOOKUP_TIMEOUT:?}")]
    TimedOut,
    #[error("the name server {server}: {error}")]
    Failed { server: SocketAddr, error: NetError },
}

/// One SRV record (RFC 2782).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SrvRecord {
    /// Lower values are tried first.
    pub priority: u16,
    /// The relative probability among records of equal priority.
    pub weight: u16,
    pub port: u16,
    /// The host name, without a dot at its end.
    pub target: String,
}

impl SrvRecord {
    /// Returns the URL of the record's target.
    pub fn url(&self, scheme: &str) -> String {
        format!("{scheme}://{}:{}", self.target, self.port)
    }
}

/// The name servers and the hosts file, as they were when it was created.
#[derive(Debug)]
pub struct Resolver {
    conf: ResolvConf,
    hosts: HostsFile,
}

impl Resolver {
    /// Reads the files of the system.
    pub fn of_the_system() -> Self {
        Self {
            conf: ResolvConf::read(),
            hosts: HostsFile::read(),
        }
    }

    /// Creates a resolver that uses no file of the system.
    pub fn new(servers: Vec<SocketAddr>, hosts: HostsFile) -> Self {
        Self {
            conf: ResolvConf::with_servers(servers),
            hosts,
        }
    }

    /// Returns the SRV records of a name, unsorted. The list is empty if the name has none.
    ///
    /// # Errors
    /// If no name server answers.
    pub async fn srv(&self, name: &str) -> Result<Vec<SrvRecord>, DnsError> {
        let found = self.look_up(self.full_names(name), RecordType::SRV).await?;
        let record = |data| match data {
            RData::SRV(srv) => Some(SrvRecord {
                priority: srv.priority,
                weight: srv.weight,
                port: srv.port,
                target: text_of(&srv.target),
            }),
            _ => None,
        };
        Ok(found.into_iter().filter_map(record).collect())
    }

    /// Returns the addresses of a host that Go finds, although the C library has found none.
    ///
    /// Unlike that library, Go ignores a dot at the end of the names in the hosts file, and asks the
    /// name servers despite the option `attempts:0`.
    pub(crate) async fn addresses_that_only_go_finds(&self, host: &str) -> Vec<IpAddr> {
        let mut addresses = self.hosts.addresses_of(host);
        if addresses.is_empty() && self.conf.disables_c_library {
            for kind in [RecordType::A, RecordType::AAAA] {
                // Without any address, the caller reports the error of the C library.
                let found = self.look_up(self.full_names(host), kind).await;
                addresses.extend(found.iter().flatten().filter_map(RData::ip_addr));
            }
        }
        addresses
    }

    /// Returns the names of an address: those in the hosts file if it has any, or else those in DNS.
    ///
    /// # Errors
    /// If no name server answers.
    pub async fn names_of(&self, address: IpAddr) -> Result<Vec<String>, DnsError> {
        let listed = self.hosts.names_of(address);
        if !listed.is_empty() {
            return Ok(listed);
        }
        let found = self.look_up(vec![address.into()], RecordType::PTR).await?;
        let name = |data| match data {
            RData::PTR(name) => Some(text_of(&name.0)),
            _ => None,
        };
        Ok(found.into_iter().filter_map(name).collect())
    }

    /// Returns the names to ask for. Like Go, it skips a search domain that is not valid.
    fn full_names(&self, name: &str) -> Vec<Name> {
        let names = self.conf.full_names(name).into_iter();
        names
            .filter_map(|name| Name::from_ascii(name).ok())
            .collect()
    }

    /// Returns the records of the first name that has any. It fails only if no name gets an answer.
    async fn look_up(&self, names: Vec<Name>, kind: RecordType) -> Result<Vec<RData>, DnsError> {
        let search = async {
            let mut results = Vec::new();
            for name in names {
                match self.ask_in_order(&name, kind).await {
                    Ok(records) if !records.is_empty() => return Ok(records),
                    result => results.push(result),
                }
            }
            results
                .into_iter()
                .reduce(Result::or)
                .unwrap_or(Ok(Vec::new()))
        };
        let found = tokio::time::timeout(LOOKUP_TIMEOUT, search).await;
        found.unwrap_or(Err(DnsError::TimedOut))
    }

    /// Returns the answer of the first server that gives one, even if that has no records.
    async fn ask_in_order(&self, name: &Name, kind: RecordType) -> Result<Vec<RData>, DnsError> {
        let mut result = Ok(Vec::new());
        for _ in 0..self.conf.attempts {
            for &server in &self.conf.servers {
                match self.ask(server, name, kind).await {
                    Ok(records) => return Ok(records),
                    Err(error) if error.is_no_records_found() => return Ok(Vec::new()),
                    Err(error) => result = Err(DnsError::Failed { server, error }),
                }
            }
        }
        result
    }

    async fn ask(
        &self,
        server: SocketAddr,
        name: &Name,
        kind: RecordType,
    ) -> Result<Vec<RData>, NetError> {
        let mut connections = vec![ConnectionConfig::tcp()];
        if !self.conf.uses_only_tcp {
            connections.insert(0, ConnectionConfig::udp());
        }
        for connection in &mut connections {
            connection.port = server.port();
        }
        let only = NameServerConfig::new(server.ip(), true, connections);
        let config = ResolverConfig::from_name_servers(vec![only]);
        let mut builder =
            TokioResolver::builder_with_config(config, TokioRuntimeProvider::default());
        let options = builder.options_mut();
        options.timeout = self.conf.timeout;
        options.attempts = 0;
        options.use_hosts_file = ResolveHosts::Never;
        let answer = builder.build()?.lookup(name.clone(), kind).await?;
        Ok(answer
            .answers()
            .iter()
            .map(|record| record.data.clone())
            .collect())
    }
}

fn text_of(name: &Name) -> String {
    name.to_ascii().trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use hickory_resolver::proto::{
        op::{Message, ResponseCode},
        rr::{
            Record,
            rdata::{A, SRV},
        },
    };
    use tokio::net::UdpSocket;

    use super::*;

    /// Starts a name server that gives this code to all queries, and one record with `NoError`.
    async fn server(code: ResponseCode) -> SocketAddr {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        tokio::spawn(async move {
            let mut buffer = [0; 512];
            while let Ok((len, from)) = socket.recv_from(&mut buffer).await {
                let mut answer = Message::from_vec(&buffer[..len]).unwrap().into_response();
                let name = answer.queries[0].name().clone();
                answer.metadata.response_code = code;
                if code == ResponseCode::NoError {
                    let record = match answer.queries[0].query_type() {
                        RecordType::A => RData::A(A::new(192, 0, 2, 1)),
                        _ => RData::SRV(SRV::new(0, 0, 2380, name.base_name().base_name())),
                    };
                    answer.add_answer(Record::from_rdata(name, 60, record));
                }
                socket
                    .send_to(&answer.to_vec().unwrap(), from)
                    .await
                    .unwrap();
            }
        });
        address
    }

    #[tokio::test]
    async fn addresses_are_asked_for_only_if_the_c_library_does_not() {
        let servers = vec![server(ResponseCode::NoError).await];
        let mut resolver = Resolver::new(servers, HostsFile::default());
        assert!(
            resolver
                .addresses_that_only_go_finds("m1.lan")
                .await
                .is_empty()
        );
        resolver.conf.disables_c_library = true;
        assert_eq!(
            resolver.addresses_that_only_go_finds("m1.lan").await,
            [IpAddr::from([192, 0, 2, 1])]
        );
    }

    #[tokio::test]
    async fn first_server_that_does_not_fail_decides() {
        let knows = server(ResponseCode::NoError).await;
        let denies = server(ResponseCode::NXDomain).await;
        let fails = server(ResponseCode::ServFail).await;
        let urls = async |servers: &[SocketAddr]| {
            let resolver = Resolver::new(servers.to_vec(), HostsFile::default());
            let records = resolver.srv("_etcd-server._tcp.my_env.lan").await.ok()?;
            Some(
                records
                    .iter()
                    .map(|record| record.url("http"))
                    .collect::<String>(),
            )
        };
        assert_eq!(
            urls(&[fails, knows, denies]).await.unwrap(),
            "http://my_env.lan:2380"
        );
        assert_eq!(urls(&[denies, knows]).await.unwrap(), "");
        assert_eq!(urls(&[fails]).await, None);
    }
}
