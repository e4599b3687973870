//! DNS SRV records: their names, their order, and the members that they describe.
//!
//! Source: RFC 2782 for the order. The names, and the rule that each record is one member, are from
//! etcd 3.7, `client/pkg/srv/srv.go`.
use quorate_config::InitialMember;
use quorate_net::dns::SrvRecord;

use super::{error::DiscoveryError, url_target::UrlTarget};

/// Service name for peer ports.
pub(crate) const SERVER_SERVICE: &str = "etcd-server";
/// Service name for client ports.
pub(crate) const CLIENT_SERVICE: &str = "etcd-client";

/// Returns the DNS name to query, such as `_etcd-server-ssl-blue._tcp.example.com`. `suffix` may be
/// empty.
pub(crate) fn query_name(service: &str, tls: bool, suffix: &str, domain: &str) -> String {
    let tls = if tls { "-ssl" } else { "" };
    let dash = if suffix.is_empty() { "" } else { "-" };
    format!("_{service}{tls}{dash}{suffix}._tcp.{domain}")
}

/// Sorts records by priority; within one priority at random by weight (RFC 2782).
///
/// `draw(n)` returns a random number in `[0, n]`. Records without a target mean that there is no
/// service, and are dropped.
pub(crate) fn in_order(
    mut records: Vec<SrvRecord>,
    mut draw: impl FnMut(u32) -> u32,
) -> Vec<SrvRecord> {
    records.retain(|record| !record.target.is_empty());
    // Records without weight come first, as RFC 2782 says; otherwise they would never be chosen.
    records.sort_by_key(|record| (record.priority, record.weight, record.target.clone()));
    let mut ordered = Vec::with_capacity(records.len());
    while let Some(priority) = records.first().map(|record| record.priority) {
        let same = records
            .iter()
            .take_while(|record| record.priority == priority);
        let weights: Vec<u32> = same.map(|record| record.weight.into()).collect();
        // The first record whose running sum of weights reaches the drawn number is next.
        let mut left = draw(weights.iter().sum());
        let mut at = 0;
        while at + 1 < weights.len() && weights[at] < left {
            left -= weights[at];
            at += 1;
        }
        ordered.push(records.remove(at));
    }
    ordered
}

/// Converts records to members. `found` are the targets of the records.
///
/// Records that lead to one of the `advertised` URLs are this member's, and get its `name`. The
/// others are numbered, because DNS has no member names. Ids do not depend on names, so each member
/// may number them differently.
///
/// # Errors
/// If no record leads to this member, or one does with another scheme.
pub(crate) fn members(
    found: &[UrlTarget],
    name: &str,
    advertised: &[UrlTarget],
    service: &str,
) -> Result<Vec<InitialMember>, DiscoveryError> {
    let urls = |places: &[UrlTarget]| {
        places
            .iter()
            .map(|place| place.url.clone())
            .collect::<Vec<_>>()
    };
    let mut own = Vec::new();
    let mut others = Vec::new();
    for place in found {
        let is_own = |advertised: &UrlTarget| {
            advertised.is_same_as(place) || advertised.shares_address(place)
        };
        match advertised.iter().find(|advertised| is_own(advertised)) {
            Some(this) if this.scheme() == place.scheme() => own.push(place.url.clone()),
            Some(_) => {
                return Err(DiscoveryError::OtherScheme {
                    found: place.url.clone(),
                    advertised: urls(advertised),
                });
            }
            None => others.push(place.url.clone()),
        }
    }
    if own.is_empty() {
        return Err(DiscoveryError::OwnRecordMissing {
            service: service.to_owned(),
            advertised: urls(advertised),
            found: urls(found),
        });
    }

    let numbers = (0_usize..)
        .map(|number| number.to_string())
        .filter(|number| number != name);
    let mut members = vec![initial_member(name.to_owned(), own)];
    for (number, url) in numbers.zip(others) {
        members.push(initial_member(number, vec![url]));
    }
    Ok(members)
}

fn initial_member(name: String, mut peer_urls: Vec<String>) -> InitialMember {
    peer_urls.sort();
    peer_urls.dedup();
    InitialMember { name, peer_urls }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(priority: u16, weight: u16, target: &str) -> SrvRecord {
        SrvRecord {
            priority,
            weight,
            port: 2380,
            target: target.into(),
        }
    }

    fn targets(records: &[SrvRecord]) -> Vec<&str> {
        records
            .iter()
            .map(|record| record.target.as_str())
            .collect()
    }

    fn place(url: &str, address: &str) -> UrlTarget {
        UrlTarget {
            url: url.into(),
            addresses: [address.parse().unwrap()].into(),
        }
    }

    #[test]
    fn service_names_match_etcd() {
        assert_eq!(
            query_name(SERVER_SERVICE, true, "", "example.com"),
            "_etcd-server-ssl._tcp.example.com"
        );
        assert_eq!(
            query_name(CLIENT_SERVICE, false, "blue", "example.com"),
            "_etcd-client-blue._tcp.example.com"
        );
        assert_eq!(
            query_name(SERVER_SERVICE, true, "blue", "x"),
            "_etcd-server-ssl-blue._tcp.x"
        );
    }

    #[test]
    fn lower_priorities_come_first() {
        let records = vec![
            record(20, 100, "c"),
            record(10, 0, "a"),
            record(10, 5, "b"),
            record(0, 0, "first"),
        ];
        for drawn in [0, 1, 5] {
            let ordered = in_order(records.clone(), |most| drawn.min(most));
            assert_eq!((targets(&ordered)[0], targets(&ordered)[3]), ("first", "c"));
        }
    }

    #[test]
    fn records_are_chosen_in_proportion_to_their_weight() {
        let records = vec![
            record(1, 60, "heavy"),
            record(1, 0, "none"),
            record(1, 20, "light"),
            record(1, 20, "second"),
        ];
        let first = |drawn: u32| {
            let ordered = in_order(records.clone(), |most| drawn.min(most));
            assert_eq!(ordered.len(), 4);
            ordered[0].target.clone()
        };
        let firsts: Vec<String> = (0..=100).map(first).collect();
        let count = |target: &str| firsts.iter().filter(|first| *first == target).count();
        assert_eq!(
            (
                count("none"),
                count("light"),
                count("second"),
                count("heavy")
            ),
            (1, 20, 20, 60)
        );
    }

    #[test]
    fn records_without_a_target_are_dropped() {
        assert!(in_order(vec![record(0, 0, "")], |_| 0).is_empty());
    }

    #[test]
    fn own_record_gets_the_name_and_others_a_number() {
        let found = [
            place("http://m3.example:2380", "192.0.2.3"),
            place("http://m1.example:2380", "192.0.2.1"),
            place("http://m2.example:2380", "192.0.2.2"),
        ];
        let advertised = [place("http://192.0.2.1:2380", "192.0.2.1")];
        let members = members(&found, "0", &advertised, "s").unwrap();
        let members: Vec<_> = members
            .iter()
            .map(|member| (member.name.as_str(), member.peer_urls[0].as_str()))
            .collect();
        let expected = [
            ("0", "http://m1.example:2380"),
            ("1", "http://m3.example:2380"),
            ("2", "http://m2.example:2380"),
        ];
        assert_eq!(
            members, expected,
            "a name that is a number is not given twice"
        );
    }

    #[test]
    fn members_without_a_record_are_refused() {
        let found = [place("http://m1.example:2380", "192.0.2.1")];
        let members = |url| members(&found, "m", &[place(url, "192.0.2.1")], "s");
        assert!(matches!(
            members("http://192.0.2.1:2381"),
            Err(DiscoveryError::OwnRecordMissing { .. })
        ));
        assert!(matches!(
            members("https://192.0.2.1:2380"),
            Err(DiscoveryError::OtherScheme { .. })
        ));
        assert!(members("http://192.0.2.1:2380").is_ok());
    }
}
