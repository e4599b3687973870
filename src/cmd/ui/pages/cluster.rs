//! The pages about the cluster as a whole: the overview, and the findings of `doctor`.

use std::{cell::RefCell, cmp::Reverse, pin::pin, time::Duration};

use futures_util::StreamExt;
use jiff::tz::TimeZone;
use quorate_client::{Error, gotext::human_bytes, history::list_events};
use quorate_proto::history::{ClusterEvent, EventKind};
use quorate_tools::{
    cluster::{overview, view::View},
    doctor::{Finding, Hashing, examine_all},
};
use tokio::time::sleep;

use super::display::Display;
use crate::cmd::{
    support::{
        output::Decode,
        rows::{events::event_text, findings::finding_row, members},
    },
    ui::{
        monitor::{History, Sample, Source},
        page::{Graph, Item, Page, details},
    },
};

/// The events on the page Home, and the pause between two requests for them.
const EVENTS_MAX: usize = 3;
const EVENTS_PAUSE: Duration = Duration::from_secs(2);

pub(super) async fn follow_home(source: &Source, display: &Display) -> Result<(), Error> {
    let events = RefCell::new(Vec::new());
    let showing = async {
        let mut states = pin!(source.states());
        while let Some(state) = states.next().await {
            if let Some(problem) = state.problem {
                display.send(Err(problem)).await;
            } else if let Some(members) = &state.members {
                let page = home_page(&members.view, &state.history);
                let page = with_events(page, &events.borrow());
                display.show(page).await;
            }
        }
    };
    // A member without a quorum answers slowly, which must not delay the list of members.
    tokio::select! {
        () = showing => Err(Error::Other("the console ends".into())),
        never = follow_events(source, &events) => match never {},
    }
}

/// Keeps the latest events, apart from compactions. The rest of the page reports a cluster that does
/// not answer, and must also work for etcd and for users other than root.
async fn follow_events(source: &Source, latest: &RefCell<Vec<ClusterEvent>>) -> ! {
    let mut seen = 0;
    loop {
        if let Ok(Some(reply)) = list_events(&source.client(), seen).await {
            let mut latest = latest.borrow_mut();
            latest.retain(|event| event.number <= reply.last_number);
            let events = reply.events.into_iter();
            latest.extend(events.filter(|event| event.kind() != EventKind::Compaction));
            let older = latest.len().saturating_sub(EVENTS_MAX);
            latest.drain(..older);
            seen = reply.last_number;
        }
        sleep(EVENTS_PAUSE).await;
    }
}

fn with_events(page: Page, events: &[ClusterEvent]) -> Page {
    let zone = TimeZone::system();
    let lines = events.iter().map(|event| event_text(event, &zone));
    lines.fold(page, |page, line| page.note(&line))
}

pub(super) async fn doctor(source: &Source) -> Result<Page, Error> {
    Ok(doctor_page(
        examine_all(&source.client(), Hashing::Off).await?,
    ))
}

pub(in crate::cmd::ui) fn home_page(view: &View, history: &History) -> Page {
    let revision = members::revision(view).map(|revision| format!("; revision {revision}"));
    let summary = format!(
        "{}{}; {}",
        view.tally(),
        revision.unwrap_or_default(),
        overview::releases(view)
    );
    let mut page = Page::default().note(summary.trim_end_matches("; "));
    if let Some(space) = space(view) {
        page = page.note(&space);
    }
    if let Some(mode) = overview::etcd_mode(view) {
        page = page.note(&format!("In {mode}."));
    }
    let items = members::by_name(view).into_iter().map(|member| Item {
        id: member.id.to_string(),
        row: members::member_row(view, member, false),
        target: Some(details(
            "status",
            &members::member_row(view, member, true),
            Decode::Auto,
        )),
        change: None,
    });
    Page {
        graphs: graphs(history),
        ..page
            .problems(&quorate_tools::cluster::verdict::problems(view))
            .table(Decode::Auto, items)
    }
}

pub(in crate::cmd::ui) fn doctor_page(mut findings: Vec<Finding>) -> Page {
    findings.sort_by_key(|finding| Reverse(finding.verdict.severity));
    let items = findings.iter().map(|finding| {
        let mut row = finding_row(finding);
        let target = Some(details("doctor", &row, Decode::Auto));
        row.retain(|(name, _)| *name != "remedy");
        Item {
            id: format!("{} {:?}", finding.check, finding.member),
            row,
            target,
            change: None,
        }
    });
    Page::default()
        .note("Enter shows the remedy, and r examines the cluster again.")
        .table(Decode::Auto, items)
}

/// Describes the member that has used most of its quota. etcd 3.5 reports none.
fn space(view: &View) -> Option<String> {
    let statuses = view.members.iter().filter_map(|member| member.status());
    let shares = statuses.filter(|status| status.quota > 0).map(|status| {
        // The quota of etcd counts the whole file.
        let used = if status.is_quorate {
            status.db_size_in_use
        } else {
            status.db_size
        };
        (used.saturating_mul(100) / status.quota, used, status.quota)
    });
    let (percent, used, quota) = shares.max()?;
    let [used, quota] = [used, quota].map(|bytes| human_bytes(bytes.unsigned_abs()));
    Some(format!("Space: {used} of a quota of {quota} ({percent} %)"))
}

fn graphs(history: &History) -> Vec<Graph> {
    let values = |value: fn(&Sample) -> u64| history.samples.iter().map(value).collect::<Vec<_>>();
    let rates = values(|sample| sample.per_second);
    let Some(last) = history.samples.back() else {
        return Vec::new();
    };
    let peak = rates.iter().max().unwrap_or(&0);
    let [mean, slowest] = [last.mean_micros, last.slowest_micros].map(Duration::from_micros);
    let (counted, latency) = if history.is_counted {
        (
            "Calls",
            format!("Latency: mean {mean:.1?}, slowest {slowest:.1?}"),
        )
    } else {
        (
            "Revisions",
            format!("Latency of a read from here: {mean:.1?}"),
        )
    };
    vec![
        Graph {
            title: format!("{counted} per second: {}, peak {peak}", last.per_second),
            values: rates,
        },
        Graph {
            title: latency,
            values: values(|sample| sample.mean_micros),
        },
    ]
}
