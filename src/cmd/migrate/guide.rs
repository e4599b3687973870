//! `migrate check` and `migrate status`: guide the replacement of etcd, one member at a time.
//!
//! Both use the findings of `doctor` that matter for it, and add their own.

use std::collections::{BTreeMap, BTreeSet};

use http::{Response, StatusCode};
use quorate_core::config::etcd_releases::check_etcd_release;
use quorate_proto::etcdserverpb::MemberListRequest;

use crate::cmd::{
    doctor::{
        Finding, HashEtcd, Severity, Verdict, {self},
    },
    support::{
        client::{call, fetch_page},
        cluster::{
            overview,
            view::{MemberStatus, MemberView, View},
        },
        context::Context,
        error::{CliError, Kind},
        output::{
            Cell, row, {self},
        },
    },
};

/// The checks of `doctor` that must pass before a member is stopped.
const CHECKS: [&str; 8] = [
    "access",
    "member",
    "links",
    "lag",
    "hashes",
    "hashes of etcd",
    "alarms",
    "space",
];

/// Examine a running etcd cluster before its members are replaced
///
/// Checks versions, v2 keys, alarms, space, hashes, and whether the cluster can spare a member. No
/// data is changed. The exit code is 0 without problems, 1 for warnings and 2 for critical
/// findings.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate migrate check [options]")]
pub(crate) struct Check {
    #[command(flatten)]
    hash_etcd: HashEtcd,
}

/// Show what each member runs, whether their hashes agree, and the next safe step
///
/// The exit code is 0 if that step can be taken. Otherwise it is that of `quorate migrate check`.
#[derive(Clone, Debug, clap::Args)]
#[command(override_usage = "quorate migrate status [options]")]
pub(crate) struct Status {
    #[command(flatten)]
    hash_etcd: HashEtcd,
}

impl Check {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        let (_, findings) = examine(context, self.hash_etcd).await?;
        doctor::print(&output, &findings)?;
        doctor::outcome(&findings)
    }
}

impl Status {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let output = context.output()?;
        output.check_rows()?;
        let (mut view, findings) = examine(context, self.hash_etcd).await?;
        view.members.sort_by(|a, b| a.name.cmp(&b.name));
        let hashes = findings
            .iter()
            .filter(|finding| finding.check.starts_with("hashes"));
        let hashes: Vec<_> = hashes
            .map(|finding| finding.verdict.evidence.as_str())
            .collect();
        let hashes = if hashes.is_empty() {
            "not checked".to_owned()
        } else {
            hashes.join("; ")
        };
        let next = next_step(&view, &findings);
        let rows = view.members.iter().map(|member| {
            let mut row = row![
                "name" => member.name.as_str(),
                "id" => Cell::member(member.id),
                "role" => view.role(member),
                "runs" => member.status().map(MemberStatus::program),
            ];
            if output.has_layout() {
                row.extend(row!["hashes" => hashes.as_str(), "next_step" => next.as_str()]);
            }
            row
        });
        output.rows(&rows.collect::<Vec<_>>())?;
        if !output.has_layout() {
            output::line(&format!("\nHashes: {hashes}\nNext step: {next}"))?;
        }
        doctor::outcome(&findings)
    }
}

async fn examine(context: &Context, hash_etcd: HashEtcd) -> Result<(View, Vec<Finding>), CliError> {
    let context = Context {
        global: context.global.clone().with_password("Password: ")?,
        ..context.clone()
    };
    let (view, mut findings) = doctor::examine(&context, Some(hash_etcd)).await?;
    findings.retain(|finding| CHECKS.contains(&finding.check));
    for finding in findings
        .iter_mut()
        .filter(|finding| finding.check == "hashes" && finding.verdict.severity == Severity::Note)
    {
        finding.verdict.severity = Severity::Warning;
    }
    if etcd_members(&view).next().is_some() {
        findings.push(spare(&view).of("quorum", None));
    }
    findings.push(member_lists(&context, &view).await?.of("members", None));
    for (member, status) in etcd_members(&view) {
        let version = release(status).warning_if(
            is_ahead_of_cluster(&context, status).await?,
            "Finish the upgrade or downgrade of etcd first. Until then, some refused transactions make the members differ.",
        );
        findings.extend(
            [
                ("version", version),
                ("v2", v2_keys(&context, status).await?),
            ]
            .map(|(check, verdict)| verdict.of(check, Some(&member.name))),
        );
    }
    Ok((view, findings))
}

fn etcd_members(view: &View) -> impl Iterator<Item = (&MemberView, &MemberStatus)> {
    view.members
        .iter()
        .filter_map(|member| Some((member, member.status().filter(|status| !status.is_quorate)?)))
}

/// Rates whether Quorate can be a member beside this etcd.
fn release(status: &MemberStatus) -> Verdict {
    match check_etcd_release(&status.version) {
        Ok(()) => Verdict::ok(status.program()),
        Err(refusal) => Verdict::ok(format!("{} {}", status.program(), refusal.problem()))
            .critical_if(true, &format!("{}.", refusal.remedy())),
    }
}

/// Rates whether a quorum remains while a voter is stopped.
fn spare(view: &View) -> Verdict {
    let tally = view.tally();
    Verdict::ok(tally.to_string())
        .critical_if(
            tally.voters > 1 && tally.healthy <= tally.quorum(),
            "The cluster cannot spare a member. Repair or add one first, or stop all members and replace them together.",
        )
        .note_if(tally.voters == 1, "The cluster is unavailable while its only voter is replaced.")
}

/// Compares the lists of members that the voters have. No hash covers them.
async fn member_lists(context: &Context, view: &View) -> Result<Verdict, CliError> {
    let mut lists: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for (voter, status) in view
        .voters()
        .filter_map(|voter| Some((voter, voter.status()?)))
    {
        let client = context.global.client_of(&status.endpoint)?;
        let members = match call!(
            client,
            AtMostOnce,
            cluster.member_list(MemberListRequest { linearizable: true })
        )
        .await
        {
            Ok(list) => list.members,
            Err(error) => {
                return Ok(Verdict::unknown(
                    &format!("{}: {error}", voter.name),
                    "Run again when all voters are healthy.",
                ));
            }
        };
        let list: BTreeSet<_> = members
            .into_iter()
            .map(|member| {
                (
                    member.id,
                    member.is_learner,
                    member.name,
                    BTreeSet::from_iter(member.peer_ur_ls),
                )
            })
            .collect();
        lists.entry(list).or_default().push(&voter.name);
    }
    let groups: Vec<_> = lists.values().map(|names| names.join(", ")).collect();
    Ok(Verdict::ok(if groups.len() > 1 {
        format!("the lists differ between {}", groups.join(" and "))
    } else {
        "the voters have the same list".into()
    })
    .critical_if(
        groups.len() > 1,
        "Compare `quorate member list` on each. If that stays so, replace the members that differ from the majority.",
    ))
}

/// Whether etcd 3.7 runs in a cluster of an earlier version. It applies entries by its own version,
/// and Quorate by the cluster's.
async fn is_ahead_of_cluster(context: &Context, status: &MemberStatus) -> Result<bool, CliError> {
    let page = page(context, status, "/version")
        .await?
        .map(|page| serde_json::from_str::<serde_json::Value>(page.body()));
    let is_earlier = |page: serde_json::Value| {
        ["3.5.0", "3.6.0"]
            .iter()
            .any(|version| page["etcdcluster"] == *version)
    };
    Ok(status.version.starts_with("3.7") && page.is_ok_and(|page| page.is_ok_and(is_earlier)))
}

async fn page(
    context: &Context,
    status: &MemberStatus,
    path: &str,
) -> Result<anyhow::Result<Response<String>>, CliError> {
    let connector = context
        .global
        .client_of(&status.endpoint)?
        .connector(&status.endpoint);
    Ok(fetch_page(
        &connector.map_err(|error| CliError::new(Kind::General, error))?,
        path,
        context.global.command_timeout,
    )
    .await)
}

/// Looks for keys in etcd's separate v2 store, which a member of Quorate does not keep.
async fn v2_keys(context: &Context, status: &MemberStatus) -> Result<Verdict, CliError> {
    Ok(match page(context, status, "/v2/keys/").await? {
        Ok(page) => {
            let root: serde_json::Value = serde_json::from_str(page.body()).unwrap_or_default();
            let key = root["node"]["nodes"][0]["key"].as_str();
            Verdict::ok(
                key.map_or("the v2 API is on, without keys".to_owned(), |key| format!("the v2 store has keys, such as {key}")),
            )
            .critical_if(key.is_some(), "Copy them if you need them, delete them, and restart etcd without --enable-v2.")
            .warning_if(true, "Restart etcd without --enable-v2. Keys that it accepts beside Quorate would be lost.")
        }
        Err(error) if error.downcast_ref() == Some(&StatusCode::NOT_FOUND) => {
            Verdict::ok("the v2 API is off")
        }
        Err(error) => Verdict::ok(format!("not checked: {error:#}"))
            .warning_if(true, "Check that etcd runs without --enable-v2."),
    })
}

fn next_step(view: &View, findings: &[Finding]) -> String {
    let worst = findings
        .iter()
        .max_by_key(|finding| finding.verdict.severity);
    if let Some(Finding {
        member, verdict, ..
    }) = worst.filter(|finding| finding.verdict.severity > Severity::Note)
    {
        let member = member
            .as_ref()
            .map(|name| format!("{name}: "))
            .unwrap_or_default();
        return format!(
            "stop no member now ({member}{}). {}",
            verdict.evidence,
            verdict.remedy.as_deref().unwrap_or_default()
        );
    }
    let unasked = view.members.iter().find(|member| member.status().is_none());
    // The leader comes last, so that it changes only once.
    match etcd_members(view).min_by_key(|(member, _)| view.leader() == Some(member.id)) {
        Some((member, _)) => format!(
            "stop etcd on {}, and start Quorate there with the same flags.",
            member.name
        ),
        // With users, a learner accepts no login.
        None if let Some(member) = unasked.filter(|_| overview::etcd_mode(view).is_some()) => {
            format!(
                "make sure that {} runs Quorate; it cannot be asked. Then run `quorate migrate finish`.",
                member.title()
            )
        }
        None if overview::etcd_mode(view).is_some() => {
            "run `quorate migrate finish` when you are sure to stay.".to_owned()
        }
        None => "none. All members run Quorate, and the cluster is not in etcd mode.".to_owned(),
    }
}
