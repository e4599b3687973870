//! Snapshots of the pages at 80 and at 200 columns, and tests of the keys.

use std::collections::BTreeMap;

use bytes::Bytes;
use jiff::tz::TimeZone;
use quorate_proto::{
    history::{Origin, Requester},
    mvccpb::KeyValue,
    storage::{
        ActivityRequest, CallCount, ClientActivity, ClientConnection, ClientWatcher, LeaseFacts,
        LeaseUse, PrefixUsage, SlowRequest, Traffic, UsageResponse, slow_request::Stage,
    },
};
use quorate_tools::{
    activity::{Listing, locks::Contender, traffic::Busiest},
    cluster::view::{Answer, MemberStatus, MemberView, View},
    doctor::Verdict,
    keys::children::Child,
};
use ratatui::{
    Terminal,
    backend::TestBackend,
    crossterm::event::{KeyCode, KeyEvent},
};

use super::{
    app::{App, Effect},
    change::Change,
    draw::draw,
    monitor::{History, Sample},
    page::Page,
    pages::{activity, cluster, keys},
    place::Place,
    text::Text,
};
use crate::cmd::support::output::Decode;

const NOW_MILLIS: u64 = 1_800_000_000_000;
const LONG_KEY: &str = "/registry/pods/kube-system/coredns-autoscaler-7d65f8b9c4-x2x9k";
const DECODE: Decode = Decode::K8s;

fn screen(app: &mut App, columns: u16, rows: u16) -> String {
    let mut terminal = Terminal::new(TestBackend::new(columns, rows)).unwrap();
    terminal.draw(|frame| draw(frame, app)).unwrap();
    let cells = terminal
        .backend()
        .buffer()
        .content()
        .chunks(usize::from(columns).max(1));
    let lines = cells.map(|line| line.iter().map(|cell| cell.symbol()).collect::<String>());
    lines
        .map(|line| line.trim_end().to_owned())
        .collect::<Vec<_>>()
        .join("\n")
}

/// Presses keys, and returns the effect of the last one.
fn press(app: &mut App, keys: &str) -> Option<Effect> {
    let code = |key| match key {
        '\r' => KeyCode::Enter,
        '\x1b' => KeyCode::Esc,
        key => KeyCode::Char(key),
    };
    keys.chars()
        .fold(None, |_, key| app.press(KeyEvent::from(code(key))))
}

fn showing(keys: &str, page: Page) -> App {
    let mut app = App::new("db.example.com:2379".into(), true);
    app.health = Text::new("Degraded");
    press(&mut app, keys);
    app.show(Ok(page));
    app
}

fn listing<T>(items: impl Into<Vec<T>>) -> Listing<T> {
    let items = items.into();
    Listing {
        count: items.len() as u64,
        items,
        problems: Vec::new(),
    }
}

fn home() -> Page {
    let member = |id, name: &str, answer| MemberView {
        id,
        name: name.into(),
        peer_urls: Vec::new(),
        is_learner: false,
        is_switched: false,
        answer,
        failed_checks: 0,
    };
    let status = |applied, has_slow_disk| {
        Answer::Status(MemberStatus {
            leader: 0x8e9e_05c5_2164_694d,
            term: 7,
            committed: 9000,
            applied,
            version: "3.7.5".into(),
            release: "0.1.0".into(),
            is_quorate: true,
            db_size: 900_000_000,
            db_size_in_use: 640_000_000,
            quota: 2 << 30,
            revision: 8123,
            has_slow_disk,
            detours: BTreeMap::new(),
            ..MemberStatus::default()
        })
    };
    let members = vec![
        member(0x8e9e_05c5_2164_694d, "a", status(9000, false)),
        member(0x91bc_3c39_8fb3_c146, "b", status(8990, true)),
        member(
            0xfd42_2379_fda5_0e48,
            "c",
            Answer::Unreachable("connection refused".into()),
        ),
    ];
    let samples = (0..120).map(|second| Sample {
        per_second: 500 + second % 20 * 100,
        mean_micros: if second % 30 == 0 { 9000 } else { 1200 },
        slowest_micros: 14_000,
    });
    let history = History {
        is_counted: true,
        samples: samples.collect(),
    };
    cluster::home_page(&View { members }, &history)
}

fn browser(names: &[&'static str]) -> Page {
    let children = names.iter().map(|name| Child {
        path: (*name).into(),
        is_directory: name.ends_with('/'),
        keys: 1200,
    });
    keys::children_page(&Bytes::new(), &children.collect::<Vec<_>>(), 2401, DECODE)
}

fn version(number: i64, value: &str) -> KeyValue {
    KeyValue {
        key: LONG_KEY.into(),
        create_revision: 10,
        mod_revision: 10 * number,
        version: number,
        value: value.to_owned().into(),
        lease: 0,
    }
}

fn top() -> Page {
    let client = |name: &str, path: &'static str, method: &str, count| ClientActivity {
        name: name.into(),
        paths: vec![Traffic {
            path: path.into(),
            reads: count,
            writes: count / 3,
            read_bytes: count * 3200,
            written_bytes: count * 1000,
            watch_bytes: count * 9000,
        }],
        calls: vec![CallCount {
            method: method.into(),
            calls: count,
            errors: count % 100,
            last_error: "PermissionDenied".into(),
            request_bytes: count * 80,
            response_bytes: count * 3200,
            micros: count * 450,
            micros_max: 31_000,
        }],
    };
    let busiest = Busiest::of([
        client("kube-apiserver", "/registry/leases/", "Txn", 2400),
        client("10.0.0.7", "/service/batman/", "Range", 90),
    ]);
    activity::top_page(&busiest, &ActivityRequest::default(), 10, DECODE)
}

fn lease(id: i64, client: &str, is_renewal: bool) -> LeaseFacts {
    LeaseFacts {
        id: 0x694d_77aa_9e38_2600 + id,
        granted_secs: 3600,
        left_secs: Some(3542),
        key_count: 1,
        keys: vec![LONG_KEY.into()],
        last_use: Some(LeaseUse {
            client: client.into(),
            address: "10.0.0.7:41234".into(),
            millis: NOW_MILLIS - 58_000,
            is_renewal,
        }),
    }
}

/// Returns each page with its name, and the keys that lead to it.
fn pages() -> Vec<(&'static str, &'static str, Page)> {
    let [old, new] = ["1.26", "1.27"].map(|tag| {
        format!(
            r#"{{"kind":"Pod","spec":{{"containers":[{{"image":"nginx:{tag}","name":"web"}}]}}}}"#
        )
    });
    let [old, new] = [version(1, &old), version(2, &new)];
    let usage = PrefixUsage {
        prefix: "/registry/".into(),
        keys: 48_000,
        bytes: 150_000_000,
        versions: 210_000,
        version_bytes: 610_000_000,
    };
    let usage = UsageResponse {
        paths: vec![usage.clone()],
        total: Some(usage),
        more: false,
    };
    let connection = ClientConnection {
        address: "10.0.0.7:41234".into(),
        certificate: "kube-apiserver".into(),
        opened_millis: NOW_MILLIS - 7_384_000,
        calls: 91_234,
        unread_bytes: 8_400_000,
        watchers: 61,
        ..ClientConnection::default()
    };
    let watcher = ClientWatcher {
        address: connection.address.clone(),
        user: "dashboard".into(),
        key: "/registry/pods/".into(),
        lag: 5210,
        state: "client does not read".into(),
        ..ClientWatcher::default()
    };
    let contenders = [(0, "cron"), (1, "worker")].map(|(position, client)| {
        let lease = lease(position as i64, client, true);
        let key = KeyValue {
            lease: lease.id,
            ..KeyValue::default()
        };
        Contender {
            lock: "/locks/billing".into(),
            position,
            key,
            lease: Some(lease),
        }
    });
    let slow = SlowRequest {
        end_millis: NOW_MILLIS,
        micros: 812_000,
        method: "etcdserverpb.KV/Range".into(),
        key: LONG_KEY.into(),
        user: "report".into(),
        response_bytes: 96_000_000,
        stages: vec![Stage {
            name: "read keys".into(),
            micros: 790_000,
        }],
        ..SlowRequest::default()
    };
    let findings = vec![
        Verdict::ok("2.1 ms for each sync").of("disk", Some("a")),
        Verdict::ok(
            "a new connection to b fails: https://10.0.0.2:2380: unknown certificate authority",
        )
        .critical("Restart no member now.")
        .of("handshakes", Some("a")),
    ];
    let leases = [
        lease(1, "importer", false),
        lease(2, "importer", false),
        lease(3, "cron", true),
    ];
    let versions = [&new, &old].map(|kv| keys::Version::of(kv, DECODE));
    let origin = Origin {
        revision: new.mod_revision,
        millis: 1_772_373_779_123,
        requester: Some(Requester {
            user: "ann".into(),
            address: "10.0.0.7".into(),
            ..Requester::default()
        }),
        ..Origin::default()
    };
    let origins = [(origin.revision, origin.clone())].into();
    let on_a = || "a".to_owned();
    vec![
        ("home", "1", home()),
        (
            "keys",
            "2",
            browser(&["/registry/", "/service/", "compact_rev_key"]),
        ),
        (
            "key",
            "2",
            keys::key_page(&new, Some(&origin), &TimeZone::UTC, DECODE),
        ),
        (
            "versions",
            "2",
            keys::versions_page(&new.key, &versions, &origins, &TimeZone::UTC),
        ),
        (
            "difference",
            "2",
            keys::difference_page(Some(&old), &new, DECODE),
        ),
        (
            "space",
            "3",
            keys::space_page(&Bytes::new(), &usage, false, DECODE),
        ),
        ("top", "4", top()),
        (
            "clients",
            "5",
            activity::connections_page(&listing([(on_a(), connection)]), NOW_MILLIS),
        ),
        (
            "watches",
            "6",
            activity::watchers_page(&listing([(on_a(), watcher)]), DECODE),
        ),
        (
            "leases",
            "7",
            activity::leases_page(&listing(leases), NOW_MILLIS, DECODE),
        ),
        (
            "locks",
            "8",
            activity::locks_page(&listing(contenders), NOW_MILLIS, DECODE),
        ),
        (
            "slow",
            "9",
            activity::slow_page(&listing([(on_a(), slow)]), &TimeZone::UTC, DECODE),
        ),
        ("doctor", "0", cluster::doctor_page(findings)),
        ("help", "1?", Page::default()),
    ]
}

#[test]
fn pages_look_as_recorded() {
    for (name, keys, page) in pages() {
        let mut app = showing(keys, page);
        let key = Bytes::from(LONG_KEY);
        match name {
            "key" => app.visit.place = Place::Key(key),
            "versions" => app.visit.place = Place::Versions(key),
            "difference" => {
                app.visit.place = Place::Difference {
                    key,
                    revision: 20,
                    has_previous: true,
                }
            }
            _ => {}
        }
        let screens = [80, 200].map(|columns| screen(&mut app, columns, 24));
        insta::assert_snapshot!(name, screens.join("\n\n"));
    }
}

#[test]
fn each_page_fits_any_size_after_any_key() {
    for (_, keys, page) in pages() {
        for pressed in ["", "jjjj", "/é", "x", "?"] {
            let mut app = showing(keys, page.clone());
            press(&mut app, pressed);
            for (columns, rows) in [(0, 0), (1, 1), (2, 30), (30, 2), (7, 5), (40, 9)] {
                screen(&mut app, columns, rows);
            }
        }
    }
}

#[test]
fn selection_stays_on_its_row_when_the_rows_move() {
    let mut app = showing("2", browser(&["a", "b", "c"]));
    press(&mut app, "j");
    app.show(Ok(browser(&["0", "1", "a", "b"])));
    assert_eq!(press(&mut app, "\r"), Some(Effect::Load));
    assert_eq!(*app.place(), Place::Key("b".into()));
    press(&mut app, "\x1b/A\r\r");
    assert_eq!(*app.place(), Place::Key("a".into()));
}

#[test]
fn yes_applies_to_the_row_of_the_question() {
    let page = |ids: [i64; 2]| {
        activity::leases_page(
            &listing(ids.map(|id| lease(id, "app", true))),
            NOW_MILLIS,
            DECODE,
        )
    };
    let mut app = showing("7", page([1, 2]));
    press(&mut app, "x");
    app.show(Ok(page([2, 1])));
    let revoke = Change::Revoke(lease(1, "", true).id);
    assert_eq!(press(&mut app, "y"), Some(Effect::Make(revoke)));
    assert_eq!(press(&mut app, "x\r"), None);
    app.allows_changes = false;
    assert_eq!(press(&mut app, "xy"), None);
}

#[test]
fn error_leaves_the_last_page_and_a_pause_keeps_it() {
    let mut app = showing("2", browser(&["first"]));
    app.show(Err("no member answers".into()));
    let shown = screen(&mut app, 80, 24);
    assert!(
        shown.contains("no member answers") && shown.contains("first"),
        "{shown}"
    );
    press(&mut app, "p");
    app.show(Ok(browser(&["second"])));
    assert!(!screen(&mut app, 80, 24).contains("second"));
    assert_eq!(press(&mut app, "p"), Some(Effect::Load));
}

#[test]
fn command_quotes_any_key_for_a_shell() {
    let command = |key: &'static [u8]| Place::Versions(key.into()).command();
    assert_eq!(command(b"a b;$(c)"), "quorate log 'a b;$(c)'");
    assert_eq!(command(b"-x"), "quorate log -- -x");
    assert_eq!(command(b"it's\n\xff"), r"quorate log $'it\'s\n\xff'");
}
