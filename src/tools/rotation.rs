//! Finds the next safe step in the replacement of a certificate authority.
//!
//! | step | every member | so that |
//! |---|---|---|
//! | 1 | trusts both authorities | it accepts a peer that has taken step 2 |
//! | 2 | has a certificate of the new one | no member needs the old one any more |
//! | 3 | trusts only the new one | the old key is worth nothing |
//!
//! The state comes from the files that the members use now, which they report as metrics.

use std::collections::BTreeSet;

use quorate_client::{Client, Error, call, fetch_page};
use quorate_planner::view::MemberView;
use quorate_proto::is_witness;
use quorate_proto::storage::TryHandshakesRequest;

use crate::cluster::{
    metrics::{Metrics, label},
    overview,
    status::StatusCollector,
};

/// The authorities in the TLS files of one member, by their common names.
#[derive(Clone, Debug, Default)]
pub struct MemberFiles {
    pub member: String,
    /// Those that all its ports trust, and those that any port trusts.
    pub trusted_by_all: BTreeSet<String>,
    pub trusted_by_any: BTreeSet<String>,
    /// Those that have signed its certificates.
    pub issuers: BTreeSet<String>,
    /// Whether it has newer files on disk that it cannot use.
    pub has_refused_files: bool,
    /// Why other members refuse its new connections, or why it refuses their certificates.
    pub rejections: Vec<String>,
}

/// What to do next, and at which members.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// The files on their disks cannot be used.
    MendFiles(Vec<String>),
    TrustBoth {
        members: Vec<String>,
        /// Whether a step was taken too early, so that some members refuse each other now.
        is_urgent: bool,
    },
    /// The authorities are right, but new connections fail for these reasons, such as a revocation.
    MendLinks(Vec<String>),
    ReplaceCertificates(Vec<String>),
    TrustOnlyNew(Vec<String>),
    Done,
}

/// The state of a cluster's TLS files.
pub struct Survey {
    pub members: Vec<MemberFiles>,
    /// The name and id of the witness. It cannot be asked, so only rejected connections show its
    /// files.
    pub witness: Option<String>,
}

/// Reads the state of all members. Each is asked with the first of `clients` that it accepts.
///
/// # Errors
/// A member cannot be asked, or does not report its authorities. No step is safe without it.
pub async fn survey(clients: &[Client]) -> Result<Survey, Error> {
    let mut views = Vec::new();
    let mut last_error = Error::Other("there is no certificate to connect with".into());
    for client in clients {
        match overview::view(&mut StatusCollector::new(client.clone())).await {
            Ok(view) => views.push((client, view)),
            Err(error) => last_error = error,
        }
    }
    let (_, first) = views.first().ok_or(last_error)?;
    let mut all = Vec::new();
    for member in first.members.iter().filter(|it| !is_witness(it.id)) {
        let answered = views
            .iter()
            .find_map(|(client, view)| Some((client, &view.get(member.id)?.status()?.endpoint)));
        let fail = |problem: String| Error::Other(format!("{}: {problem}", member.title()));
        let (client, endpoint) =
            answered.ok_or_else(|| fail(first.problem(member).unwrap_or_default()))?;
        let connector = client.connector(endpoint).map_err(fail)?;
        let page = fetch_page(&connector, "/metrics", client.options().request_timeout).await;
        let metrics = Metrics(
            page.map_err(|error| fail(format!("{error:#}")))?
                .into_body(),
        );
        let mut files = files_of(&member.name, &metrics);
        if files.issuers.is_empty() {
            return Err(fail("it uses no TLS files, or is not Quorate".into()));
        }
        let own = client.for_endpoint(endpoint)?;
        let tried = call!(
            own,
            Idempotent,
            storage.try_handshakes(TryHandshakesRequest {})
        )
        .await?;
        let rejected = tried.handshakes.into_iter().filter(|it| it.is_rejected);
        files.rejections = rejected
            .map(|it| format!("{} to {}", member.name, it.problem))
            .collect();
        all.push(files);
    }
    all.sort_by(|one, other| one.member.cmp(&other.member));
    Ok(Survey {
        members: all,
        witness: first.witness().map(MemberView::title),
    })
}

/// Returns the earliest step towards the authority `new` that a member has not taken.
pub fn next_step(members: &[MemberFiles], new: &str) -> Step {
    let those = |lacks_step: &dyn Fn(&MemberFiles) -> bool| {
        let lacking = members.iter().filter(|files| lacks_step(files));
        let names: Vec<_> = lacking.map(|files| files.member.clone()).collect();
        (!names.is_empty()).then_some(names)
    };
    let in_use: BTreeSet<_> = members
        .iter()
        .flat_map(|files| files.issuers.clone())
        .collect();
    let refuses_peer = |files: &MemberFiles| !in_use.is_subset(&files.trusted_by_all);
    let rejections: Vec<_> = members
        .iter()
        .flat_map(|files| files.rejections.clone())
        .collect();
    let has_other = |names: &BTreeSet<String>| names.iter().any(|name| name != new);

    if let Some(members) = those(&|files| files.has_refused_files) {
        Step::MendFiles(members)
    } else if !rejections.is_empty() && !members.iter().any(refuses_peer) {
        Step::MendLinks(rejections)
    } else if let Some(lacking) =
        those(&|files| refuses_peer(files) || !files.trusted_by_all.contains(new))
    {
        Step::TrustBoth {
            members: lacking,
            is_urgent: members.iter().any(refuses_peer),
        }
    } else if let Some(members) = those(&|files| has_other(&files.issuers)) {
        Step::ReplaceCertificates(members)
    } else if let Some(members) = those(&|files| has_other(&files.trusted_by_any)) {
        Step::TrustOnlyNew(members)
    } else {
        Step::Done
    }
}

fn files_of(member: &str, metrics: &Metrics) -> MemberFiles {
    let mut files = MemberFiles {
        member: member.to_owned(),
        has_refused_files: metrics
            .series("quorate_tls_files_refused")
            .any(|(_, value)| value > 0.0),
        ..MemberFiles::default()
    };
    let mut trusts = BTreeSet::new();
    for (labels, _) in metrics.series("quorate_tls_authority_info") {
        let [port, kind, name] =
            ["port", "kind", "name"].map(|it| label(labels, it).unwrap_or_default());
        if kind == "authority" {
            trusts.insert((port, name));
            files.trusted_by_any.insert(name.to_owned());
        } else {
            files.issuers.insert(name.to_owned());
        }
    }
    files.trusted_by_all.clone_from(&files.trusted_by_any);
    files.trusted_by_all.retain(|name| {
        trusts
            .iter()
            .all(|(port, _)| trusts.contains(&(port, name)))
    });
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each member is given as the authorities that it trusts, a slash, and its issuer.
    fn step(members: [&str; 2]) -> Step {
        let files = ["a", "b"].into_iter().zip(members).map(|(member, text)| {
            let (trusted, issuer) = text.split_once('/').unwrap();
            let trusted: BTreeSet<_> = trusted.split(' ').map(str::to_owned).collect();
            MemberFiles {
                member: member.into(),
                trusted_by_all: trusted.clone(),
                trusted_by_any: trusted,
                issuers: [issuer.into()].into(),
                ..MemberFiles::default()
            }
        });
        next_step(&files.collect::<Vec<_>>(), "new")
    }

    #[test]
    fn step_begins_only_when_all_members_have_taken_the_one_before() {
        let b = || vec!["b".to_owned()];
        let trust_both = |is_urgent| Step::TrustBoth {
            members: b(),
            is_urgent,
        };
        assert_eq!(step(["old new/old", "old/old"]), trust_both(false));
        assert_eq!(
            step(["old new/new", "old new/old"]),
            Step::ReplaceCertificates(b())
        );
        assert_eq!(step(["new/new", "old new/new"]), Step::TrustOnlyNew(b()));
        assert_eq!(step(["new/new", "new/new"]), Step::Done);

        // Steps 2 and 3 were taken too early.
        assert_eq!(step(["old new/new", "old/old"]), trust_both(true));
        assert_eq!(step(["old new/old", "new/new"]), trust_both(true));
    }

    #[test]
    fn authority_counts_only_if_every_port_trusts_it() {
        let page = [("client", "old"), ("client", "new"), ("peer", "old")].map(|(port, name)| {
            format!(
                "quorate_tls_authority_info{{kind=\"authority\",name=\"{name}\",port=\"{port}\"}} 1"
            )
        });
        let files = files_of("a", &Metrics(page.join("\n")));
        assert_eq!(files.trusted_by_all, ["old".into()].into());
        assert_eq!(files.trusted_by_any.len(), 2);
    }
}
