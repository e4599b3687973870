//! The cluster version: the lowest version of its members.

use std::cmp::Ordering;

/// Cluster version and storage version that this server reports.
pub const CLUSTER_VERSION: &str = "3.7.0";
/// The cluster version until the versions of all members are known.
pub const UNDECIDED_CLUSTER_VERSION: &str = "3.0.0";

/// Returns the next cluster version for the leader to propose, or `None` if `decided` need not
/// change. `members` are the versions of all members, `None` for an unknown one.
///
/// The cluster version never decreases. Source: etcd 3.7, `server/etcdserver/version/monitor.go`.
pub fn next_cluster_version<'a>(
    decided: Option<&str>,
    members: impl IntoIterator<Item = Option<&'a str>>,
) -> Option<String> {
    let known: Option<Vec<_>> = members
        .into_iter()
        .map(|version| version.and_then(major_minor))
        .collect();
    let lowest = known.and_then(|versions| versions.into_iter().min());
    let next = match lowest {
        Some((major, minor)) => format!("{major}.{minor}.0"),
        None => UNDECIDED_CLUSTER_VERSION.to_owned(),
    };
    match decided {
        None => Some(next),
        Some(decided) => {
            (compare_versions(&next, decided) == Some(Ordering::Greater)).then_some(next)
        }
    }
}

/// Compares the major and minor parts of two versions. `None` if one is invalid.
pub fn compare_versions(left: &str, right: &str) -> Option<Ordering> {
    Some(major_minor(left)?.cmp(&major_minor(right)?))
}

pub(super) fn major_minor(version: &str) -> Option<(u64, u64)> {
    let mut parts = version.split('.').map(|part| part.parse().ok());
    Some((parts.next()??, parts.next()??))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cluster_version_is_the_lowest_and_never_decreases() {
        let next = |decided, members: &[Option<&str>]| {
            next_cluster_version(decided, members.iter().copied())
        };
        assert_eq!(
            next(None, &[Some("3.7.1"), Some("3.10.0")]).as_deref(),
            Some("3.7.0")
        );
        assert_eq!(next(None, &[Some("3.7.1"), None]).as_deref(), Some("3.0.0"));
        assert_eq!(next(Some("3.0.0"), &[Some("3.7.1"), None]), None);
        assert_eq!(
            next(Some("3.0.0"), &[Some("3.7.1"), Some("3.7.0")]).as_deref(),
            Some("3.7.0")
        );
        assert_eq!(next(Some("3.7.0"), &[Some("3.7.1"), Some("3.7.0")]), None);
        assert_eq!(next(Some("3.7.0"), &[Some("3.6.0")]), None);
        assert_eq!(next(Some("3.7.0"), &[Some("nonsense")]), None);
    }
}
