//! The URLs of members that have moved, as third members report them.
//!
//! Two members that both moved know only each other's old URLs. A member that both have called
//! sends each of them the URLs of its peer. These URLs are tried after all others, and the
//! answering server must still prove to be the expected member.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use quorate_proto::peer as wire;

use crate::link_limits::{MOVED_MEMBERS_MAX, REPORTED_URLS_MAX};

/// The newest report of each member that this one has called.
#[derive(Default)]
pub struct MovedMembers(Mutex<BTreeMap<u64, Vec<wire::MovedMember>>>);

impl MovedMembers {
    /// Replaces the report of a member.
    pub fn set(&self, reporter: u64, mut members: Vec<wire::MovedMember>) {
        members.truncate(MOVED_MEMBERS_MAX);
        self.0.lock().insert(reporter, members);
    }

    /// Adds the reported URLs of `member` to those that are known. A report cannot turn off TLS.
    pub fn complete(&self, member: u64, mut urls: Vec<String>) -> Vec<String> {
        let urls_max = urls.len() + REPORTED_URLS_MAX;
        let needs_tls = urls.iter().any(|url| url.starts_with("https://"));
        let reports = self.0.lock();
        for url in reports
            .values()
            .flatten()
            .filter(|moved| moved.id == member)
            .flat_map(|moved| &moved.peer_urls)
        {
            let is_allowed = !needs_tls || url.starts_with("https://");
            if is_allowed && urls.len() < urls_max && !urls.contains(url) {
                urls.push(url.clone());
            }
        }
        urls
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reported_urls_follow_the_known_ones_and_are_limited() {
        let moved = MovedMembers::default();
        let report = |id, urls: &[&str]| wire::MovedMember {
            id,
            peer_urls: urls.iter().map(|&url| url.to_owned()).collect(),
        };
        moved.set(1, vec![report(7, &["old"]), report(8, &["other"])]);
        moved.set(1, vec![report(7, &["known", "a"])]);
        moved.set(2, vec![report(7, &["a", "b", "c", "d", "e"])]);
        assert_eq!(
            moved.complete(7, vec!["known".into()]),
            ["known", "a", "b", "c", "d"]
        );
        assert_eq!(moved.complete(8, vec!["known".into()]), ["known"]);
        moved.set(3, vec![report(9, &["http://a", "https://b"])]);
        assert_eq!(
            moved.complete(9, vec!["https://known".into()]),
            ["https://known", "https://b"]
        );
    }
}
