//! Steps of live migrations in scripts: `step SESSION.NUMBER ACTION …`
//!
//! ```text
//! step 5.1 begin source=9 previous=0 freezes
//! step 5.2 records after=1.0 complete=3 compact=2 gaps=2 a=1@2.0 b=1@2.1/lease a@3.0
//! step 5.3 kept from=1 to=3 at=5 2.0 2.1
//! step 5.4 users on 8 root:root alice
//! step 5.5 leases first 7:60:a,b 8:60
//! step 5.6 open 3
//! ```

use prost::Message;
use quorate_proto::{
    authpb::User,
    migration::{Begin, Kept, Lease, Leases, Open, Position, Record, Records, State, Step, Users, step::Action},
    mvccpb::KeyValue,
};

use quorate_storage::revision::Revision;

/// Parses the words after `step`.
pub(crate) fn step(words: &[String]) -> Step {
    let (session, number) = words[0].split_once('.').expect("SESSION.NUMBER");
    let action = action(&words[1], &Arguments(&words[2..]));
    Step { session: session.parse().unwrap(), number: number.parse().unwrap(), action: Some(action) }
}

pub(crate) fn show(state: &State) -> String {
    let State { source, session, steps, open, received, freezes, revision, compact_revision, .. } = state;
    let Position { main, sub } = received.unwrap_or_default();
    let phase = if *open { "open" } else { "receiving" };
    format!(
        "{phase}: source {source}, step {session}.{steps}, received {main}.{sub}, revision {revision}, \
         compact {compact_revision}, freezes {freezes:?}"
    )
}

struct Arguments<'a>(&'a [String]);

impl<'a> Arguments<'a> {
    fn has(&self, word: &str) -> bool {
        self.0.iter().any(|found| found == word)
    }

    fn value(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
    }

    fn number(&self, name: &str) -> i64 {
        self.value(name).map_or(0, |value| value.parse().unwrap())
    }
}

fn action(verb: &str, words: &Arguments<'_>) -> Action {
    match verb {
        "begin" => Action::Begin(Begin {
            source: words.number("source").cast_unsigned(),
            previous: words.number("previous").cast_unsigned(),
            freezes: words.has("freezes"),
        }),
        "records" => Action::Records(Records {
            after: words.value("after").map(position),
            records: words.0.iter().filter_map(|word| word.split_once('@')).map(|(put, at)| row(put, at)).collect(),
            complete: words.number("complete"),
            compact: words.number("compact"),
            gaps_until: words.number("gaps"),
        }),
        "kept" => {
            let kept: Vec<Position> = words.0.iter().filter(|word| !word.contains('=')).map(|word| position(word)).collect();
            Action::Kept(Kept {
                from: words.number("from"),
                to: words.number("to"),
                at: words.number("at"),
                mains: kept.iter().map(|at| at.main).collect(),
                subs: kept.iter().map(|at| at.sub).collect(),
            })
        }
        "users" => {
            let users = words.0[2..].iter().map(|word| user(word).encode_to_vec().into()).collect();
            Action::Users(Users { enabled: words.has("on"), revision: words.0[1].parse().unwrap(), users, roles: Vec::new() })
        }
        "leases" => {
            let leases = words.0.iter().filter(|word| word.contains(':')).map(|word| lease(word)).collect();
            Action::Leases(Leases { first: words.has("first"), leases })
        }
        "open" => Action::Open(Open { revision: words.0[0].parse().unwrap() }),
        other => panic!("no step {other}"),
    }
}

fn position(word: &str) -> Position {
    let (main, sub) = word.split_once('.').expect("MAIN.SUB");
    Position { main: main.parse().unwrap(), sub: sub.parse().unwrap() }
}

/// `KEY=VALUE` is a put, `KEY` a delete. The revision may be followed by a lease.
fn row(change: &str, at: &str) -> Record {
    let (at, lease) = at.split_once('/').unwrap_or((at, "0"));
    let at = position(at);
    let (key, value) = change.split_once('=').map_or((change, None), |(key, value)| (key, Some(value)));
    let mut kv = KeyValue { key: key.to_owned().into(), ..KeyValue::default() };
    if let Some(value) = value {
        let lease = lease.parse().unwrap();
        kv =
            KeyValue { value: value.to_owned().into(), create_revision: at.main, mod_revision: at.main, version: 1, lease, ..kv };
    }
    let revision = Revision::new(at.main, at.sub).record_key(value.is_none());
    Record { revision: revision.as_ref().to_vec().into(), value: kv.encode_to_vec().into() }
}

/// `NAME[:ROLE]`
fn user(word: &str) -> User {
    let mut words = word.split(':').map(str::to_owned);
    let name = words.next().expect("a name").into();
    User { name, roles: words.collect(), ..User::default() }
}

/// `ID:SECONDS[:KEY,…]`
fn lease(word: &str) -> Lease {
    let mut parts = word.split(':');
    let mut number = || parts.next().expect("ID:SECONDS").parse().unwrap();
    let (id, granted_secs) = (number(), number());
    let keys = parts.next().map(|keys| keys.split(',').map(|key| key.to_owned().into()).collect());
    Lease { id, granted_secs, keys: keys.unwrap_or_default() }
}
