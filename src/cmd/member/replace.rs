//! `member replace`.

use std::{ffi::OsString, time::Duration};

use quorate_client::gotext::parse_duration;
use quorate_escape::shell_word;
use quorate_proto::MemberKind;
use quorate_tools::{
    cluster::view::{Found, MemberView, View},
    membership::{Goal, NewMember, resume_replacement},
};

use super::{failures, guided, kind::KindFlags, peer_urls::peer_urls};
use crate::cmd::support::{
    args::extensions,
    context::Context,
    error::{CliError, Kind, note},
    key,
};

/// Replace a member by a new one
///
/// The new member is added as a learner. When it has caught up, it is promoted, and the old member
/// is removed. If the old member leads, leadership is transferred first. If the old member is down,
/// or the new one takes over its peer URLs, it is removed first, provided that the others have a
/// quorum.
///
/// A witness is replaced by a witness, and a standby by a standby. If the old member is a preferred
/// leader, the new one becomes one.
///
/// The command prints the settings for the start of the new member. It can be interrupted and run
/// again at any time: it continues from the current state of the cluster.
///
/// The new member may have the name and the peer URLs of the old one. If a healthy member with both
/// has had a predecessor, it counts as the new one; to replace it again, stop it or give its id.
///
/// With --join, the new member takes the printed id, with or without the printed settings. Only
/// --standby or --witness must be as printed. The old one stays out.
///
/// An old member that was never in the cluster is refused. With etcd's servers the command cannot
/// tell it from a removed one. If it was interrupted there after the removal, the error says how to
/// continue.
#[derive(Clone, Debug, clap::Args)]
#[command(
    override_usage = "quorate member replace <old member ID or name> <new name> \
         --peer-urls=<list> [options]"
)]
pub(crate) struct Args {
    /// Old member, by its id in hexadecimal or its name, and the name of the new one
    #[arg(value_name = "MEMBER", num_args = 0..)]
    args: Vec<OsString>,

    /// Peer URLs of the new member, separated by commas
    #[arg(
        long,
        value_name = "LIST",
        default_value = "",
        hide_default_value = true
    )]
    peer_urls: String,
    #[command(flatten)]
    kind: KindFlags,

    /// Time limit for the whole command
    #[arg(
        long,
        help_heading = extensions::HEADING,
        value_name = "DURATION",
        default_value = "10m",
        value_parser = parse_duration
    )]
    timeout: Duration,

    /// Print the steps without running them
    #[arg(long, help_heading = extensions::HEADING)]
    dry_run: bool,
}

impl Args {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        let [old, name] = key::texts(
            &self.args,
            "replace needs the old member and the name of the new one",
        )?;
        let new = NewMember::new(name, peer_urls(&self.peer_urls)?, true).of_kind(self.kind.get());
        let options = guided::Options {
            dry_run: self.dry_run,
            timeout: self.timeout,
            peer_urls: self.peer_urls,
            possibly_removed: Some(old.clone()),
        };
        guided::run(context, options, |cluster| {
            goal(&cluster.view, &old, new, cluster.was_removed)
        })
        .await
    }
}

/// Builds the goal of replacing `old`, a name or id. If no member matches, tries to resume an
/// earlier replacement. `removal` says whether `old` was removed; etcd does not tell.
fn goal(view: &View, old: &str, new: NewMember, removal: Option<bool>) -> Result<Goal, CliError> {
    let was_removed = removal == Some(true);
    let id = match view.find(old) {
        Found::One(id) => id,
        Found::Several => return Err(super::id::ambiguous_name(view, old)),
        Found::Missing => {
            let goal = resume_replacement(view, old, new, was_removed)
                .map_err(|refusal| failures::explain_obstacle(view, &refusal))?;
            // With `--join`, the new member may have joined by itself, so it proves nothing.
            if removal == Some(false) {
                super::id::find_member(view, old)?;
            }
            let why = if was_removed {
                "was removed"
            } else {
                "is assumed to be removed already, because the new member exists"
            };
            note(format_args!("no member has the id or name {old}: it {why}"));
            return Ok(goal);
        }
    };
    let old_kind = view.get(id).map_or_default(MemberView::kind);
    let new = match (old_kind, new.kind) {
        (MemberKind::Full, _) => new,
        (_, MemberKind::Full) => new.of_kind(old_kind),
        (_, new_kind) if new_kind == old_kind => new,
        _ => {
            let text = format!("{old} is a {old_kind}, and can only be replaced by another one");
            let hint = "Use `member add` and `member remove`.";
            return Err(CliError::new(Kind::BadArgs, text).hint(hint));
        }
    };
    // By its name alone, a running member with the new peer URLs may be the old one or the new one.
    let member = view.get(id).expect("it was found in this view");
    let is_alike = old == new.name
        && u64::from_str_radix(old, 16) != Ok(id)
        && member.peer_urls == new.peer_urls;
    let is_catching_up = member.is_learner && member.status().is_some();
    if is_alike && (view.is_healthy(member) || view.is_only_unreached(member) || is_catching_up) {
        if was_removed {
            note(format_args!(
                "an earlier {old} was removed, so {} counts as the new member; to replace that \
                 one, stop it or give its id",
                member.title()
            ));
            return Ok(Goal::Add(new));
        }
        let text = format!("the old member and the new one are both called {old}");
        let hint = format!(
            "Name the old one by its id: quorate member replace {id:x} {} --peer-urls={}",
            shell_word(old),
            shell_word(&new.peer_urls.join(","))
        );
        return Err(CliError::new(Kind::BadArgs, text).hint(hint));
    }
    Ok(Goal::Replace { old: id, new })
}

#[cfg(test)]
mod tests {
    use quorate_tools::cluster::view::{Answer, MemberStatus};

    use super::*;

    fn view() -> View {
        let member = MemberView {
            id: 0xabc,
            name: "m1".to_owned(),
            peer_urls: vec!["http://a:1".to_owned()],
            is_learner: false,
            is_switched: false,
            answer: Answer::Unreachable(String::new()),
            failed_checks: 0,
        };
        View {
            members: vec![member],
        }
    }

    fn new(name: &str, url: &str) -> NewMember {
        NewMember::new(name.to_owned(), vec![url.to_owned()], true)
    }

    #[test]
    fn old_member_is_found_by_name_and_by_id() {
        for old in ["m1", "abc"] {
            let wanted = Goal::Replace {
                old: 0xabc,
                new: new("m2", "http://b:1"),
            };
            assert_eq!(
                goal(&view(), old, new("m2", "http://b:1"), None).unwrap(),
                wanted
            );
        }
    }

    #[test]
    fn missing_old_member_needs_an_existing_new_one() {
        assert_eq!(
            goal(&view(), "m0", new("m1", "http://a:1"), None).unwrap(),
            Goal::Add(new("m1", "http://a:1"))
        );
        let mut unstarted = view();
        unstarted.members[0].name.clear();
        assert_eq!(
            goal(&unstarted, "m0", new("m2", "http://a:1"), None).unwrap(),
            Goal::Add(new("m2", "http://a:1"))
        );

        let error = goal(&view(), "m3", new("m2", "http://b:1"), None).unwrap_err();
        assert_eq!(error.kind(), Kind::General);
        assert_eq!(
            error.to_string(),
            "no member has the id or name m3, and none has the peer URLs http://b:1 of the new \
             one; the members are m1 (abc)"
        );
        let error = goal(&view(), "m3", new("m1", "http://b:1"), None).unwrap_err();
        assert_eq!(
            error.to_string(),
            "the name m1 belongs to member abc at http://a:1"
        );
    }

    #[test]
    fn same_name_means_the_old_member_while_that_is_down() {
        let same = || new("m1", "http://a:1");
        let replacement = Goal::Replace {
            old: 0xabc,
            new: same(),
        };
        assert_eq!(
            goal(&view(), "m1", same(), Some(true)).unwrap(),
            replacement
        );

        let mut running = view();
        running.members[0].answer = Answer::Status(MemberStatus {
            leader: 0xabc,
            ..MemberStatus::default()
        });
        assert_eq!(
            goal(&running, "m1", same(), Some(true)).unwrap(),
            Goal::Add(same())
        );
        assert_eq!(
            goal(&running, "m1", same(), None).unwrap_err().kind(),
            Kind::BadArgs
        );
        assert_eq!(
            goal(&running, "abc", same(), Some(true)).unwrap(),
            replacement
        );
    }
}
