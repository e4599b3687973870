//! The pages about keys: the browser, a key with its versions, a search, and the space.

use std::time::Duration;

use bytes::Bytes;
use jiff::tz::TimeZone;
use quorate_client::{
    Client, Error, Watch, Watcher, call,
    gotext::{Hex16, human_bytes},
    history::{Origins, read_origins},
    keys::{requests, scan::Scan},
    rpc_error::REQUIRED_COMPACTED,
};
use quorate_proto::{
    history::Origin,
    mvccpb::KeyValue,
    storage::{UsageRequest, UsageResponse},
};
use quorate_tools::keys::{
    children::{Child, Children},
    history::History,
    search::{Match, Pattern},
};
use ratatui::style::Color;
use tokio::{
    task::yield_now,
    time::{Instant, sleep},
};

use super::display::Display;
use crate::cmd::{
    support::{
        keys::text_diff,
        output::{Cell, Decode, Row, row},
        rows::{
            keys::{match_row, usage_row},
            origin::{Form, author_cells, origin_text, time_in},
        },
    },
    ui::{
        change::Change,
        monitor::Source,
        page::{Item, Page, ROWS_MAX},
        place::Place,
    },
};

/// Keys and directories on one page of the browser. A last row leads to the next page.
const CHILDREN_MAX: usize = 200;
/// Versions of a key that are read. Each needs a request.
const VERSIONS_MAX: usize = 50;
/// A page that takes longer to load is shown in part, and again after each such time.
const PART_TIME: Duration = Duration::from_millis(80);
/// Pause before a page waits for changes, so that busy keys do not keep the members busy.
const CHANGE_PAUSE: Duration = Duration::from_millis(500);
/// Time for counting the space, in addition to the usual timeout.
const SPACE_TIME: Duration = Duration::from_secs(30);

/// Shows one level below a prefix, and returns after a change below it.
pub(super) async fn follow_children(
    source: &Source,
    display: &Display,
    prefix: Bytes,
    from: Bytes,
) -> Result<(), Error> {
    let mut shows_parts = true;
    loop {
        let client = source.client();
        let mut children = Children::from_key(&client, prefix.clone(), &from).await?;
        let count = children.scan.count;
        let mut found = Vec::new();
        let mut shown_at = Instant::now();
        while found.len() <= CHILDREN_MAX
            && let Some(child) = children.next().await?
        {
            found.push(child);
            // An update replaces the whole page at once, so that the selected row stays.
            if shows_parts && shown_at.elapsed() > PART_TIME {
                display
                    .show(children_page(&prefix, &found, count, source.decode))
                    .await;
                shown_at = Instant::now();
            }
        }
        display
            .show(children_page(&prefix, &found, count, source.decode))
            .await;
        shows_parts = false;
        changed(
            source,
            &client,
            Watch::prefix(prefix.clone()),
            children.scan.revision(),
        )
        .await?;
    }
}

pub(super) async fn follow_key(
    source: &Source,
    display: &Display,
    key: Bytes,
) -> Result<(), Error> {
    let client = source.client();
    let (found, revision) = requests::get(&client, &key, 0).await?;
    let page = match found {
        Some(kv) => {
            let origins = read_origins(&client, [kv.mod_revision]).await?;
            let origin = origins.as_ref().and_then(|it| it.get(&kv.mod_revision));
            key_page(&kv, origin, &TimeZone::system(), source.decode)
        }
        None => {
            let page = Page::default().note("This key does not exist now.");
            match last_deletion(&client, &key).await? {
                Some(origin) => page.note(&format!(
                    "Revision {} deleted it {}.",
                    origin.revision,
                    origin_text(&origin, &TimeZone::system())
                )),
                None => page,
            }
        }
    };
    display.show(page).await;
    changed(source, &client, Watch::key(key), revision).await
}

/// Shows the versions since the key was last created, as far as they are not compacted.
pub(super) async fn follow_versions(
    source: &Source,
    display: &Display,
    key: Bytes,
) -> Result<(), Error> {
    let client = source.client();
    let (mut next, revision) = requests::get(&client, &key, 0).await?;
    let mut versions = Vec::new();
    while let Some(kv) = next.take() {
        if versions.len() + 1 < VERSIONS_MAX {
            next = version_before(&client, &kv).await?;
        }
        versions.push(Version::of(&kv, source.decode));
    }
    let revisions: Vec<i64> = versions.iter().map(|version| version.revision).collect();
    let origins = read_origins(&client, revisions).await?.unwrap_or_default();
    let page = versions_page(&key, &versions, &origins, &TimeZone::system());
    display.show(page).await;
    changed(source, &client, Watch::key(key), revision).await
}

pub(super) async fn difference(source: &Source, key: Bytes, revision: i64) -> Result<Page, Error> {
    let client = source.client();
    let Some(new) = get_at(&client, &key, revision).await? else {
        return Ok(Page::default().note("This version has been compacted."));
    };
    let old = version_before(&client, &new).await?;
    Ok(difference_page(old.as_ref(), &new, source.decode))
}

/// Shows the matches while it searches, and returns the last page.
pub(super) async fn search(
    source: &Source,
    display: &Display,
    prefix: Bytes,
    text: &str,
) -> Result<Page, Error> {
    let client = source.client();
    let pattern = Pattern::new(text.as_bytes(), true);
    let mut scan = Scan::start(&client, requests::with_prefix(&prefix, 0)).await?;
    let mut matches = Vec::new();
    let mut searched = 0;
    let mut shown_at = Instant::now();
    while matches.len() < ROWS_MAX
        && let Some(kv) = scan.next().await?
    {
        searched += 1;
        if let Some(found) = pattern.find_in(&kv) {
            matches.push((Bytes::copy_from_slice(&kv.key), found));
        }
        if shown_at.elapsed() > PART_TIME {
            display
                .show(search_page(&matches, searched, scan.count, source.decode))
                .await;
            // The keyboard is served by the same thread.
            yield_now().await;
            shown_at = Instant::now();
        }
    }
    Ok(search_page(&matches, searched, scan.count, source.decode))
}

pub(super) async fn space(source: &Source, prefix: Bytes, by_key: bool) -> Result<Page, Error> {
    let client = source.client();
    let request = UsageRequest {
        prefix: prefix.clone(),
        depth: 1,
        by_key,
    };
    let deadline = Some(client.deadline() + SPACE_TIME);
    let usage = call!(client, Idempotent, storage.usage(request), until = deadline).await?;
    Ok(space_page(&prefix, &usage, by_key, source.decode))
}

/// `count` is the number of keys from the first child on.
pub(in crate::cmd::ui) fn children_page(
    prefix: &Bytes,
    children: &[Child],
    count: u64,
    decode: Decode,
) -> Page {
    let items = children.iter().enumerate().map(|(position, child)| {
        let path = child.path.clone();
        let (name, kind, keys, target) = if position == CHILDREN_MAX {
            let next_page = Place::Keys {
                prefix: prefix.clone(),
                from: path.clone(),
            };
            ("(next page)".into(), Cell::NULL, Cell::NULL, next_page)
        } else if child.is_directory {
            let inside = Place::Keys {
                prefix: path.clone(),
                from: Bytes::new(),
            };
            (path.clone(), "dir".into(), child.keys.into(), inside)
        } else {
            (
                path.clone(),
                "key".into(),
                Cell::NULL,
                Place::Key(path.clone()),
            )
        };
        Item {
            id: path.escape_ascii().to_string(),
            row: row!["name" => Cell::Key(name), "type" => kind, "keys" => keys],
            target: Some(target),
            change: None,
        }
    });
    Page::default()
        .note(&format!("Keys from here on: {count}"))
        .table(decode, items)
}

pub(in crate::cmd::ui) fn key_page(
    kv: &KeyValue,
    origin: Option<&Origin>,
    zone: &TimeZone,
    decode: Decode,
) -> Page {
    let lease = if kv.lease == 0 {
        String::new()
    } else {
        format!(", lease {}", Hex16(kv.lease))
    };
    let facts = format!(
        "{}, version {}, created at revision {}, changed at {}{lease}. Enter lists the versions.",
        human_bytes(kv.value.len() as u64),
        kv.version,
        kv.create_revision,
        kv.mod_revision,
    );
    let mut page = Page::default().note(&facts);
    if let Some(origin) = origin {
        page = page.note(&format!("Written {}.", origin_text(origin, zone)));
    }
    Page {
        target: Some(Place::Versions(kv.key.clone())),
        change: Some(Change::Delete {
            key: kv.key.clone(),
            mod_revision: kv.mod_revision,
        }),
        ..page.text(&decode.display(&kv.value), |_| Color::Reset)
    }
}

/// A version of a key, without the memory of a large value.
pub(in crate::cmd::ui) struct Version {
    revision: i64,
    number: i64,
    bytes: usize,
    first_line: String,
}

impl Version {
    pub(in crate::cmd::ui) fn of(kv: &KeyValue, decode: Decode) -> Self {
        // A large value is cut before it is decoded, so it is shown as bytes.
        let shown = &kv.value[..kv.value.len().min(16 * 1024)];
        Self {
            revision: kv.mod_revision,
            number: kv.version,
            bytes: kv.value.len(),
            first_line: decode
                .display(shown)
                .lines()
                .next()
                .unwrap_or_default()
                .to_owned(),
        }
    }

    fn row(&self, origin: Option<&Origin>, zone: &TimeZone) -> Row<'static> {
        let mut row =
            row!["revision" => self.revision, "time" => time_in(Form::Table, origin, zone)];
        row.extend(author_cells(Form::Table, origin));
        row.extend(row![
            "size" => Cell::Size(self.bytes.cast_signed() as i64),
            "value" => self.first_line.as_str(),
        ]);
        row
    }
}

pub(in crate::cmd::ui) fn versions_page(
    key: &Bytes,
    versions: &[Version],
    origins: &Origins,
    zone: &TimeZone,
) -> Page {
    let note = match versions.last() {
        None => "This key does not exist now. The command lists its history.",
        Some(oldest) if oldest.number == 1 => "Enter shows what a version has changed.",
        Some(_) if versions.len() == VERSIONS_MAX => "The command lists the older versions too.",
        Some(_) => "The older versions have been compacted.",
    };
    let items = versions.iter().enumerate().map(|(at, version)| Item {
        id: version.revision.to_string(),
        row: version.row(origins.get(&version.revision), zone),
        target: Some(Place::Difference {
            key: key.clone(),
            revision: version.revision,
            has_previous: at + 1 < versions.len(),
        }),
        change: None,
    });
    Page::default().note(note).table(Decode::Auto, items)
}

pub(in crate::cmd::ui) fn difference_page(
    old: Option<&KeyValue>,
    new: &KeyValue,
    decode: Decode,
) -> Page {
    let lines = text_diff::lines(old.map_or(&[], |old| &old.value), &new.value, decode, false);
    let note = match old {
        Some(old) if old.value == new.value => {
            "The value was written again without a change.".to_owned()
        }
        Some(old) => format!(
            "From revision {} to revision {}:",
            old.mod_revision, new.mod_revision
        ),
        None if new.version == 1 => format!("Created at revision {}:", new.mod_revision),
        None => "The version before has been compacted. This is the whole value:".to_owned(),
    };
    Page::default()
        .note(&note)
        .text(&lines, |line| match line.as_bytes() {
            [b'+', ..] => Color::Green,
            [b'-', ..] => Color::Red,
            _ => Color::Reset,
        })
}

pub(in crate::cmd::ui) fn search_page(
    matches: &[(Bytes, Match)],
    searched: u64,
    count: u64,
    decode: Decode,
) -> Page {
    let items = matches.iter().map(|(key, found)| Item {
        id: key.escape_ascii().to_string(),
        row: match_row(key.clone(), found.clone()),
        target: Some(Place::Key(key.clone())),
        change: None,
    });
    let note = format!("Matches: {}, in {searched} of {count} keys", matches.len());
    Page::default().note(&note).table(decode, items)
}

/// Enter goes one level down, and at the last level to single keys.
pub(in crate::cmd::ui) fn space_page(
    prefix: &Bytes,
    usage: &UsageResponse,
    by_key: bool,
    decode: Decode,
) -> Page {
    let items = usage.paths.iter().map(|path| Item {
        id: path.prefix.escape_ascii().to_string(),
        row: usage_row(path, by_key),
        target: Some(if by_key {
            Place::Key(path.prefix.clone())
        } else {
            Place::Space {
                prefix: path.prefix.clone(),
                by_key: path.prefix == prefix,
            }
        }),
        change: None,
    });
    let total = usage.total.clone().unwrap_or_default();
    let note = format!(
        "{} keys with {}; with their history, {} versions with {}, before compression.",
        total.keys,
        human_bytes(total.bytes),
        total.versions,
        human_bytes(total.version_bytes),
    );
    let page = Page::default().note(&note).table(decode, items);
    if usage.more {
        page.note("Only the largest are shown.")
    } else {
        page
    }
}

/// Returns the origin of the revision that has deleted a key, if it is known.
async fn last_deletion(client: &Client, key: &Bytes) -> Result<Option<Origin>, Error> {
    let mut history = History::of(client, Watch::key(key.clone())).await?;
    if !history.has_origins || history.keep_last(1, |_| Ok::<_, Error>(true)).await? == 0 {
        return Ok(None);
    }
    let batch = history.read().next().await?;
    let last = batch.and_then(|mut batch| batch.revisions.pop());
    let deletion = last.filter(|revision| revision.changes[0].version == 0);
    Ok(deletion.and_then(|revision| revision.origin))
}

/// Returns `None` for the first version, and if the one before has been compacted.
async fn version_before(client: &Client, kv: &KeyValue) -> Result<Option<KeyValue>, Error> {
    if kv.version == 1 {
        return Ok(None);
    }
    get_at(client, &kv.key, kv.mod_revision - 1).await
}

/// Reads a key at a revision. The version of that time is also found if it is the oldest one that a
/// compaction has kept.
async fn get_at(client: &Client, key: &Bytes, revision: i64) -> Result<Option<KeyValue>, Error> {
    match requests::get(client, key, revision).await {
        Ok((found, _)) => Ok(found),
        Err(error) if error.to_string().ends_with(REQUIRED_COMPACTED) => {
            let mut watcher = Watcher::of_key(client, key, revision);
            let compacted = loop {
                let (_, reply) = watcher.next().await;
                if reply.canceled || reply.compact_revision != 0 {
                    break reply.compact_revision;
                }
            };
            let (oldest, _) = requests::get(client, key, compacted).await?;
            Ok(oldest.filter(|kv| kv.mod_revision <= revision))
        }
        Err(error) => Err(error),
    }
}

/// Waits for a change after `revision`. The watch ends then, so a busy prefix sends few events. It
/// also returns if `client` may be that of a member that has failed.
async fn changed(
    source: &Source,
    client: &Client,
    watch: Watch,
    revision: i64,
) -> Result<(), Error> {
    sleep(CHANGE_PAUSE).await;
    let mut watcher = Watcher::new(client);
    watcher.add(Watch {
        start_revision: revision + 1,
        ..watch
    });
    tokio::select! {
        events = watcher.events() => match events {
            Err(error) if !error.to_string().contains("compacted") => Err(error),
            _ => Ok(()),
        },
        () = source.until_replaced(client) => Ok(()),
    }
}
