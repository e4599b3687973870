//! Keys and values in a discovery service. They are the same as etcd's, so members and services of
//! both work together.
//!
//! ```text
//! /_etcd/registry/TOKEN/_config/size        number of members that form the cluster, decimal
//! /_etcd/registry/TOKEN/members/MEMBER-ID   NAME=PEER-URL,NAME=PEER-URL…; the id in hexadecimal
//! ```
//!
//! The first members in the order of key creation form the cluster. Source: etcd 3.7,
//! `server/etcdserver/api/v3discovery/discovery.go`.

use bytes::Bytes;
use quorate_config::InitialMember;

use super::error::DiscoveryError;
pub use super::error::SIZE_MAX;

const PREFIX: &str = "/_etcd/registry";

/// A registered member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registration {
    /// Its id, in hexadecimal.
    pub id: String,
    pub member: InitialMember,
    pub create_revision: i64,
}

/// Returns whether a token is valid in a key: no empty parts, no `.` or `..`, no spaces or control
/// characters.
pub fn is_token(token: &str) -> bool {
    token
        .split('/')
        .all(|part| !matches!(part, "" | "." | ".."))
        && !token.contains(|c: char| c.is_control() || c.is_whitespace())
}

/// Returns the key of the cluster size.
pub fn size_key(token: &str) -> Bytes {
    format!("{PREFIX}/{token}/_config/size").into()
}

/// Returns the common prefix of the members' keys.
pub fn members_prefix(token: &str) -> String {
    format!("{PREFIX}/{token}/members/")
}

pub(crate) fn member_key(token: &str, id: u64) -> Bytes {
    format!("{}{id:x}", members_prefix(token)).into()
}

/// Returns the common prefix of all keys of a token.
pub fn token_prefix(token: &str) -> String {
    format!("{PREFIX}/{token}/")
}

/// Returns the `range_end` for all keys with this ASCII prefix.
pub fn range_end(prefix: &str) -> Bytes {
    quorate_state::key_range::prefix_end(prefix.as_bytes()).unwrap_or_default()
}

/// Parses the cluster size.
///
/// # Errors
/// [`DiscoveryError::BadSize`] unless it is a decimal number from 1 to [`SIZE_MAX`].
pub fn parse_size(token: &str, value: &[u8]) -> Result<usize, DiscoveryError> {
    let text = String::from_utf8_lossy(value);
    let size = text
        .parse()
        .ok()
        .filter(|size| (1..=SIZE_MAX).contains(size));
    size.ok_or_else(|| DiscoveryError::BadSize {
        token: token.to_owned(),
        value: text.into_owned(),
    })
}

/// Returns the value that a member registers.
pub fn value(member: &InitialMember) -> Bytes {
    let parts: Vec<String> = member
        .peer_urls
        .iter()
        .map(|url| format!("{}={url}", member.name))
        .collect();
    parts.join(",").into()
}

/// Parses a registration; returns `None` for anything else.
pub fn parse(token: &str, key: &[u8], value: &[u8], create_revision: i64) -> Option<Registration> {
    let id = std::str::from_utf8(key)
        .ok()?
        .trim()
        .strip_prefix(&members_prefix(token))?
        .to_owned();
    let mut parts = std::str::from_utf8(value)
        .ok()?
        .trim()
        .split(',')
        .map(|part| part.split_once('='));
    let (name, first) = parts.next()??;
    let mut peer_urls = vec![first.to_owned()];
    for part in parts {
        let (other, url) = part?;
        if other != name {
            return None;
        }
        peer_urls.push(url.to_owned());
    }
    if name.is_empty() || peer_urls.iter().any(|url| !url.contains("://")) {
        return None;
    }
    peer_urls.sort();
    peer_urls.dedup();
    Some(Registration {
        id,
        member: InitialMember {
            name: name.to_owned(),
            peer_urls,
        },
        create_revision,
    })
}

/// Sorts registrations by the time of their creation.
pub fn in_order(mut registrations: Vec<Registration>) -> Vec<Registration> {
    registrations.sort_by_key(|registration| registration.create_revision);
    registrations
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &[u8] = b"/_etcd/registry/T/members/8e9e05c52164694d";

    #[test]
    fn keys_and_values_match_etcd() {
        assert_eq!(size_key("T"), "/_etcd/registry/T/_config/size");
        assert_eq!(member_key("T", 0x8e9e_05c5_2164_694d), KEY);
        let member = InitialMember {
            name: "m".into(),
            peer_urls: vec!["http://a:1".into(), "http://b:1".into()],
        };
        assert_eq!(value(&member), "m=http://a:1,m=http://b:1");
        assert_eq!(
            parse("T", KEY, &value(&member), 7).unwrap(),
            Registration {
                id: "8e9e05c52164694d".into(),
                member,
                create_revision: 7
            }
        );
        assert_eq!(range_end("/a/"), "/a0");
    }

    #[test]
    fn malformed_registrations_are_ignored() {
        for value in [
            "",
            "m",
            "=http://a:1",
            "m=",
            "m=a:1",
            "m=http://a:1,http://b:1",
            "m=http://a:1,n=http://b:1",
        ] {
            assert_eq!(parse("T", KEY, value.as_bytes(), 1), None, "{value}");
        }
        assert_eq!(parse("other", KEY, b"m=http://a:1", 1), None);
    }

    #[test]
    fn size_must_be_between_one_and_the_maximum() {
        assert_eq!(parse_size("T", b"3"), Ok(3));
        for value in ["", "0", "-1", "three", "1001", "3.0"] {
            assert!(parse_size("T", value.as_bytes()).is_err(), "{value}");
        }
    }

    #[test]
    fn tokens_must_be_valid_in_a_path() {
        assert!(is_token("8A591FAB-1D72-41FA-BDF2-A27162FDA1E0") && is_token("team/blue"));
        for token in ["", "/", "a//b", "../x", "a/.", "a b", "a\n"] {
            assert!(!is_token(token), "{token:?}");
        }
    }

    #[test]
    fn registrations_are_sorted_by_creation() {
        let registration = |id: &str, create_revision| {
            let member = InitialMember {
                name: id.into(),
                peer_urls: Vec::new(),
            };
            Registration {
                id: id.into(),
                member,
                create_revision,
            }
        };
        let ordered = in_order(vec![
            registration("b", 9),
            registration("a", 12),
            registration("c", 3),
        ]);
        assert_eq!(
            ordered
                .iter()
                .map(|registration| registration.id.as_str())
                .collect::<Vec<_>>(),
            ["c", "b", "a"]
        );
    }

    #[test]
    fn mangled_registrations_are_ignored() {
        let good = [
            b"m1=http://a:2380,m1=http://b:2380".to_vec(),
            b"3".to_vec(),
            b"m=unix:///run/q".to_vec(),
        ];
        quorate_testing::mangle::never_panics(&good, |bytes| {
            if let Some(registration) = parse("T", KEY, bytes, 2) {
                assert!(!registration.member.peer_urls.is_empty());
            }
            drop((
                parse_size("T", bytes),
                parse("T", bytes, b"m=http://a:1", 2),
            ));
        });
    }
}
