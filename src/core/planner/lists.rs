//! Decides whether a list of `--join` names enough of the voters.
//!
//! After a loss of data, the listed members found a new cluster. So the voters that a list omits must
//! not be a quorum, or two clusters would accept writes.

/// Whether `list`, on the member with the peer URLs `owner`, omits a quorum of the voters. `voters`
/// has the peer URLs of each one. A member that does not list itself founds no cluster.
pub fn is_outgrown(list: &[String], owner: &[String], voters: &[&[String]]) -> bool {
    let is_listed = |urls: &[String]| urls.iter().any(|url| list.contains(url));
    let unlisted = voters.iter().filter(|urls| !is_listed(urls)).count();
    is_listed(owner) && 2 * unlisted > voters.len()
}
