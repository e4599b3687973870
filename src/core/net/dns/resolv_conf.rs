//! The file `/etc/resolv.conf`.

use std::{
    fs,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use super::{parse_address, words_by_line};

const SERVERS_MAX: usize = 3;
const PORT: u16 = 53;

/// Which name servers are asked, and for which names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ResolvConf {
    pub servers: Vec<SocketAddr>,
    /// The domains that are appended to a name, without a dot at their end.
    search: Vec<String>,
    /// A name with fewer dots is tried with these domains first.
    dots_min: usize,
    /// The time for one query at one server.
    pub timeout: Duration,
    /// How often the list of servers is tried.
    pub attempts: usize,
    pub uses_only_tcp: bool,
    /// Whether the file asks for no attempt at all. Go makes one, and the C library none.
    pub disables_c_library: bool,
}

impl ResolvConf {
    /// Reads the system's file. One that cannot be read counts as empty.
    pub(super) fn read() -> Self {
        Self::parse(&fs::read("/etc/resolv.conf").unwrap_or_default())
    }

    /// Returns the default options, for these servers.
    pub(super) fn with_servers(servers: Vec<SocketAddr>) -> Self {
        Self {
            servers,
            search: Vec::new(),
            dots_min: 1,
            timeout: Duration::from_secs(5),
            attempts: 2,
            uses_only_tcp: false,
            disables_c_library: false,
        }
    }

    /// Skips all that it does not understand. Without a name server, this machine is asked.
    fn parse(file: &[u8]) -> Self {
        let mut conf = Self::with_servers(Vec::new());
        for words in words_by_line(file) {
            let Some((keyword, values @ [first, ..])) = words.split_first() else {
                continue;
            };
            match keyword.as_str() {
                "nameserver" => conf
                    .servers
                    .extend(parse_address(first).map(|ip| SocketAddr::new(ip, PORT))),
                "domain" => conf.set_search(&values[..1]),
                "search" => conf.set_search(values),
                "options" => values.iter().for_each(|option| conf.set_option(option)),
                _ => {}
            }
        }
        conf.servers.truncate(SERVERS_MAX);
        if conf.servers.is_empty() {
            conf.servers = vec![
                (Ipv4Addr::LOCALHOST, PORT).into(),
                (Ipv6Addr::LOCALHOST, PORT).into(),
            ];
        }
        conf
    }

    fn set_search(&mut self, domains: &[String]) {
        let domains = domains.iter().map(|domain| domain.trim_end_matches('.'));
        self.search = domains
            .filter(|domain| !domain.is_empty())
            .map(str::to_owned)
            .collect();
    }

    fn set_option(&mut self, option: &str) {
        let (name, value) = option.split_once(':').unwrap_or((option, ""));
        let number: u16 = value.parse().unwrap_or(0);
        match name {
            "ndots" => self.dots_min = number.min(15).into(),
            "timeout" => self.timeout = Duration::from_secs(number.max(1).into()),
            "attempts" => {
                self.attempts = number.max(1).into();
                self.disables_c_library = number == 0;
            }
            "use-vc" | "usevc" | "tcp" => self.uses_only_tcp = true,
            _ => {}
        }
    }

    /// Returns the full names to ask for, in order. Each ends with a dot.
    pub(super) fn full_names(&self, name: &str) -> Vec<String> {
        if name.ends_with('.') {
            return vec![name.to_owned()];
        }
        let mut names: Vec<_> = self
            .search
            .iter()
            .map(|domain| format!("{name}.{domain}."))
            .collect();
        let has_enough_dots = name.matches('.').count() >= self.dots_min;
        names.insert(
            if has_enough_dots { 0 } else { names.len() },
            format!("{name}."),
        );
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_without_a_name_server_means_this_machine() {
        for file in [
            &b""[..],
            b"search lan\n",
            b"nameserver\nnameserver dns.lan\n# caf\xe9",
        ] {
            let servers = ResolvConf::parse(file).servers;
            assert_eq!(format!("{servers:?}"), "[127.0.0.1:53, [::1]:53]");
        }
    }

    #[test]
    fn odd_values_are_skipped_or_raised() {
        let conf = ResolvConf::parse(
            b"nameserver 10.0.0.2 ; first\r\nnameserver 10.0.0.1\ndomain old\nsearch . a.lan. b\n\
              options timeout:0 attempts:x rotate ndots:2 use-vc\n",
        );
        assert_eq!(format!("{:?}", conf.servers), "[10.0.0.2:53, 10.0.0.1:53]");
        assert_eq!(
            (conf.timeout.as_secs(), conf.attempts, conf.uses_only_tcp),
            (1, 1, true)
        );
        assert_eq!(conf.full_names("x.y"), ["x.y.a.lan.", "x.y.b.", "x.y."]);
        assert_eq!(
            conf.full_names("x.y.z"),
            ["x.y.z.", "x.y.z.a.lan.", "x.y.z.b."]
        );
        assert_eq!(conf.full_names("x."), ["x."]);
    }
}
