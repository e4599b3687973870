//! Loads the page of a place, and again whenever it may have changed.
//!
//! Each file has functions that fetch the data, and functions without I/O that turn it into a page.

pub(super) mod activity;
pub(super) mod cluster;
mod display;
pub(super) mod keys;

use std::time::Duration;

use display::{Display, Loaded};
use futures_util::{FutureExt, StreamExt, stream, stream::LocalBoxStream};
use quorate_client::{Code, Error};
use ratatui::style::Color;
use tokio::{sync::mpsc, time::sleep};

use super::{monitor::Source, page::Page, place::Place};

/// Pause after a failure.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Pause between the updates of a list, and of a page that is much work for the members.
const PAUSE: Duration = Duration::from_secs(1);
const LONG_PAUSE: Duration = Duration::from_secs(5);

/// Returns the pages of a place as they are loaded. Dropping the stream ends all its requests.
pub(super) fn follow(place: Place, source: Source) -> LocalBoxStream<'static, Loaded> {
    let (sender, mut receiver) = mpsc::channel(1);
    let loading = async move {
        let display = Display(sender);
        loop {
            if let Err(error) = Box::pin(show_until_outdated(&place, &source, &display)).await {
                display.send(Err(explain(&error))).await;
                sleep(RETRY_PAUSE).await;
            }
        }
    };
    let pages = stream::poll_fn(move |cx| receiver.poll_recv(cx));
    stream::select(pages, loading.into_stream()).boxed_local()
}

/// Shows the page of a place, and returns when it is time to load it again.
async fn show_until_outdated(
    place: &Place,
    source: &Source,
    display: &Display,
) -> Result<(), Error> {
    let (page, pause) = match place.clone() {
        Place::Home => return cluster::follow_home(source, display).await,
        Place::Keys { prefix, from } => {
            return keys::follow_children(source, display, prefix, from).await;
        }
        Place::Key(key) => return keys::follow_key(source, display, key).await,
        Place::Versions(key) => return keys::follow_versions(source, display, key).await,
        Place::Difference { key, revision, .. } => {
            (keys::difference(source, key, revision).await?, None)
        }
        Place::Search { prefix, text } => {
            (keys::search(source, display, prefix, &text).await?, None)
        }
        Place::Space { prefix, by_key } => {
            // Counting single keys visits all of them.
            (
                keys::space(source, prefix, by_key).await?,
                (!by_key).then_some(LONG_PAUSE),
            )
        }
        Place::Top {
            prefix,
            client,
            by_key,
        } => {
            return activity::follow_top(source, display, prefix, client, by_key).await;
        }
        Place::Connections(selection) => (
            activity::connections(source, &selection).await?,
            Some(PAUSE),
        ),
        Place::Watchers(selection) => (activity::watchers(source, &selection).await?, Some(PAUSE)),
        Place::Leases { client } => (activity::leases(source, &client).await?, Some(LONG_PAUSE)),
        Place::Lease(id) => (activity::lease(source, id).await?, Some(LONG_PAUSE)),
        Place::Locks => (activity::locks(source).await?, Some(LONG_PAUSE)),
        Place::Slow => (activity::slow(source).await?, Some(PAUSE)),
        Place::Doctor => (cluster::doctor(source).await?, None),
        Place::Details { lines, .. } => (
            Page::default().text(&lines.join("\n"), |_| Color::Reset),
            None,
        ),
    };
    display.show(page).await;
    match pause {
        Some(pause) => sleep(pause).await,
        None => std::future::pending().await,
    }
    Ok(())
}

fn explain(error: &Error) -> String {
    if error.code() == Code::Unimplemented {
        "etcd does not report this. It offers the pages Home, Keys, Leases, Locks and Doctor."
            .to_owned()
    } else {
        error.to_string()
    }
}
