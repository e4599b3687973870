//! The pages about clients: their traffic, connections, watchers, leases, locks and slow requests.

use std::collections::VecDeque;

use bytes::Bytes;
use jiff::tz::TimeZone;
use quorate_client::{Error, call};
use quorate_net::clock::unix_millis;
use quorate_proto::{
    etcdserverpb::LeaseTimeToLiveRequest,
    storage::{
        ActivityRequest, ClientConnection, ClientSelection, ClientWatcher, LeaseFacts,
        ListLeasesRequest, SlowRequest,
    },
};
use quorate_tools::activity::{
    self, Listing, clients,
    locks::Contender,
    traffic::{Busiest, observe},
};

use super::display::Display;
use crate::cmd::{
    support::{
        output::{Cell, Decode, row},
        rows::{
            clients::{connection_row, connections_summary, watcher_row},
            leases::{contender_row, lease_row, summary},
            slow, traffic,
        },
    },
    ui::{
        change::Change,
        monitor::{SECOND, Source},
        page::{Item, Page, ROWS_MAX, details},
        place::{Place, TOP_SECONDS},
    },
};

/// The levels of a prefix in Top, as in the command.
const TOP_DEPTH: u32 = 2;
/// The name under which members count what exceeds their limits.
const OTHERS: &str = "(others)";

/// Shows the sums of the last seconds. With single seconds, the rows would jump, and periodic clients
/// would come and go.
pub(super) async fn follow_top(
    source: &Source,
    display: &Display,
    prefix: Bytes,
    client: String,
    by_key: bool,
) -> Result<(), Error> {
    let request = ActivityRequest {
        millis: SECOND.as_millis() as u32,
        depth: TOP_DEPTH,
        by_key,
        prefix,
        client,
    };
    let mut seconds = VecDeque::new();
    loop {
        let counted = observe(&*source.members().await?, &request).await?;
        if seconds.len() == TOP_SECONDS {
            seconds.pop_front();
        }
        seconds.push_back(counted.items);
        let busiest = Busiest::of(seconds.iter().flatten().cloned());
        let page = top_page(&busiest, &request, seconds.len(), source.decode);
        display.show(page.problems(&counted.problems)).await;
    }
}

pub(super) async fn connections(
    source: &Source,
    selection: &ClientSelection,
) -> Result<Page, Error> {
    let listing = clients::list(&*source.members().await?, selection)
        .await?
        .connections;
    Ok(connections_page(&listing, unix_millis()))
}

pub(super) async fn watchers(source: &Source, selection: &ClientSelection) -> Result<Page, Error> {
    let listing = clients::watchers(&*source.members().await?, selection).await?;
    Ok(watchers_page(&listing, source.decode))
}

pub(super) async fn leases(source: &Source, client: &str) -> Result<Page, Error> {
    let members = source.members().await?;
    let mut listing = activity::leases::leases(&members, &ListLeasesRequest::default()).await?;
    if !client.is_empty() {
        activity::leases::keep_those_of(&mut listing, client);
    }
    Ok(leases_page(&listing, unix_millis(), source.decode))
}

pub(super) async fn lease(source: &Source, id: i64) -> Result<Page, Error> {
    let request = LeaseTimeToLiveRequest { id, keys: true };
    let client = source.client();
    let mut lease = call!(client, Idempotent, lease.lease_time_to_live(request)).await?;
    if lease.granted_ttl <= 0 {
        return Ok(Page::default().note("This lease has ended."));
    }
    let summary = format!(
        "{} s of {} s are left. Keys: {}",
        lease.ttl,
        lease.granted_ttl,
        lease.keys.len()
    );
    lease.keys.sort();
    let items = lease.keys.into_iter().map(|key| Item {
        id: key.escape_ascii().to_string(),
        row: row!["key" => Cell::Key(key.clone())],
        target: Some(Place::Key(key)),
        change: None,
    });
    Ok(Page {
        change: Some(Change::Revoke(id)),
        ..Page::default().note(&summary).table(source.decode, items)
    })
}

pub(super) async fn locks(source: &Source) -> Result<Page, Error> {
    let listing = activity::locks::locks(&*source.members().await?, Bytes::new()).await?;
    Ok(locks_page(&listing, unix_millis(), source.decode))
}

pub(super) async fn slow(source: &Source) -> Result<Page, Error> {
    let listing = clients::slow_requests(&*source.members().await?).await?;
    Ok(slow_page(&listing, &TimeZone::system(), source.decode))
}

/// Enter narrows the page to a prefix, and then opens a key. On a client, it narrows it to that.
pub(in crate::cmd::ui) fn top_page(
    busiest: &Busiest,
    request: &ActivityRequest,
    seconds: usize,
    decode: Decode,
) -> Page {
    let paths = busiest.paths.iter().map(|busy| {
        let path = busy.traffic.path.clone();
        let target = if request.by_key {
            Place::Key(path.clone())
        } else {
            Place::Top {
                prefix: path.clone(),
                client: request.client.clone(),
                by_key: true,
            }
        };
        Item {
            id: format!("path {}", path.escape_ascii()),
            row: traffic::path_row(busy, request.by_key),
            target: (path != OTHERS).then_some(target),
            change: None,
        }
    });
    let clients = busiest.clients.iter().map(|busy| {
        let selection = ClientSelection {
            address: String::new(),
            user: busy.name.clone(),
        };
        let target = if request.client.is_empty() {
            Place::Top {
                prefix: request.prefix.clone(),
                client: busy.name.clone(),
                by_key: request.by_key,
            }
        } else {
            Place::Connections(selection.clone())
        };
        let is_client = busy.name != OTHERS;
        Item {
            id: format!("client {}", busy.name),
            row: traffic::client_row(busy),
            target: is_client.then_some(target),
            change: is_client.then_some(Change::Close(selection)),
        }
    });
    let methods = busiest.methods.iter().map(|calls| Item {
        id: format!("call {}", calls.method),
        row: traffic::method_row(calls),
        target: None,
        change: None,
    });
    let what = if busiest.clients.is_empty() {
        "No requests"
    } else {
        "Requests"
    };
    let page = Page::default().note(&format!(
        "{what} in the last {seconds} s, with those of this console"
    ));
    page.table(decode, paths)
        .table(decode, clients)
        .table(decode, methods)
}

pub(in crate::cmd::ui) fn connections_page(
    listing: &Listing<(String, ClientConnection)>,
    now_millis: u64,
) -> Page {
    let items = listing.items.iter().map(|(member, connection)| Item {
        id: format!("{member} {}", connection.address),
        row: connection_row(member, connection, now_millis, false),
        target: Some(Place::Watchers(from_address(&connection.address))),
        change: Some(Change::Close(from_address(&connection.address))),
    });
    counted(listing, "Connections", connections_summary(&listing.items)).table(Decode::Auto, items)
}

pub(in crate::cmd::ui) fn watchers_page(
    listing: &Listing<(String, ClientWatcher)>,
    decode: Decode,
) -> Page {
    let items = listing.items.iter().map(|(member, watcher)| Item {
        id: format!(
            "{member} {} {} {}",
            watcher.address,
            watcher.watch_id,
            watcher.key.escape_ascii()
        ),
        row: watcher_row(member, watcher, false),
        target: Some(details(
            "client watches",
            &watcher_row(member, watcher, true),
            decode,
        )),
        change: Some(Change::Close(from_address(&watcher.address))),
    });
    counted(listing, "Watchers", None).table(decode, items)
}

pub(in crate::cmd::ui) fn leases_page(
    listing: &Listing<LeaseFacts>,
    now_millis: u64,
    decode: Decode,
) -> Page {
    let items = listing.items.iter().map(|lease| Item {
        id: lease.id.to_string(),
        row: lease_row(lease, now_millis, false),
        target: Some(Place::Lease(lease.id)),
        change: Some(Change::Revoke(lease.id)),
    });
    counted(listing, "Leases", summary(&listing.items)).table(decode, items)
}

pub(in crate::cmd::ui) fn locks_page(
    listing: &Listing<Contender>,
    now_millis: u64,
    decode: Decode,
) -> Page {
    let items = listing.items.iter().map(|contender| Item {
        id: contender.key.key.escape_ascii().to_string(),
        row: contender_row(contender, now_millis, false),
        target: Some(match contender.lease {
            Some(_) => details(
                "client locks",
                &contender_row(contender, now_millis, true),
                decode,
            ),
            None => Place::Key(contender.key.key.clone()),
        }),
        change: contender
            .lease
            .as_ref()
            .map(|lease| Change::Revoke(lease.id)),
    });
    counted(listing, "Holders and waiters", None).table(decode, items)
}

/// The newest request comes first.
pub(in crate::cmd::ui) fn slow_page(
    listing: &Listing<(String, SlowRequest)>,
    zone: &TimeZone,
    decode: Decode,
) -> Page {
    let items = listing.items.iter().rev().map(|(member, request)| Item {
        id: format!("{member} {} {}", request.end_millis, request.micros),
        row: slow::short_row(member, request, zone.clone()),
        target: Some(details(
            "slow",
            &slow::full_row(member, request.clone()),
            decode,
        )),
        change: None,
    });
    counted(listing, "Slow requests", None).table(decode, items)
}

/// Begins a page with the length of its list, and with the members that are left out.
fn counted<T>(listing: &Listing<T>, what: &str, summary: Option<String>) -> Page {
    let count = listing.count;
    let shown = listing.items.len().min(ROWS_MAX);
    let note = if (shown as u64) < count {
        format!("{what}: {count}, of which {shown} are shown")
    } else {
        format!("{what}: {count}")
    };
    let note = match summary {
        Some(summary) if shown as u64 == count => summary,
        Some(summary) => format!("{note}. {summary}"),
        None => note,
    };
    Page::default().note(&note).problems(&listing.problems)
}

fn from_address(address: &str) -> ClientSelection {
    ClientSelection {
        address: address.to_owned(),
        user: String::new(),
    }
}
