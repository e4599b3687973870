//! The file `/etc/hosts`.

use std::{fs, net::IpAddr};

use super::{parse_address, words_by_line};

/// Pairs of an address and a name, in the order of the file. Names have no dot at their end.
#[derive(Clone, Debug, Default)]
pub struct HostsFile(Vec<(IpAddr, String)>);

impl HostsFile {
    /// Reads the system's file. One that cannot be read counts as empty.
    pub fn read() -> Self {
        Self::parse(&fs::read("/etc/hosts").unwrap_or_default())
    }

    /// Skips the lines that do not begin with an address.
    pub(crate) fn parse(file: &[u8]) -> Self {
        let mut pairs = Vec::new();
        for words in words_by_line(file) {
            let Some(address) = words.first().and_then(|word| parse_address(word)) else {
                continue;
            };
            let names = words[1..].iter().map(|name| name.trim_end_matches('.'));
            pairs.extend(names.map(|name| (address.to_canonical(), name.to_owned())));
        }
        Self(pairs)
    }

    /// Returns the addresses of a name. Its case and a dot at its end do not matter.
    pub fn addresses_of(&self, name: &str) -> Vec<IpAddr> {
        let name = name.trim_end_matches('.');
        let pairs = self
            .0
            .iter()
            .filter(|(_, listed)| listed.eq_ignore_ascii_case(name));
        pairs.map(|(address, _)| *address).collect()
    }

    pub(super) fn names_of(&self, address: IpAddr) -> Vec<String> {
        let pairs = self.0.iter().filter(|(listed, _)| *listed == address);
        pairs.map(|(_, name)| name.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn odd_lines_do_not_hide_the_others() {
        let file = b"# caf\xe9\r\nno address\n10.0.0.1 A.lan. a # b\nfe80::1%eth0 a\n10.0.0.1\tc\n";
        let hosts = HostsFile::parse(file);
        let addresses = ["10.0.0.1", "fe80::1"].map(|text| text.parse::<IpAddr>().unwrap());
        assert_eq!(hosts.names_of(addresses[0]), ["A.lan", "a", "c"]);
        assert_eq!(hosts.addresses_of("a."), addresses);
        assert_eq!(hosts.addresses_of("a.LAN"), addresses[..1]);
    }
}
