//! What the console can show.

use bytes::Bytes;
use quorate_client::gotext::Hex16;
use quorate_escape::shell_word;
use quorate_proto::storage::ClientSelection;

/// The seconds that the page Top adds up.
pub(super) const TOP_SECONDS: usize = 10;

/// The places that the digits 1 to 9 and 0 open, with their names.
pub(super) fn tabs() -> [(&'static str, Place); 10] {
    let all = Bytes::new;
    [
        ("Home", Place::Home),
        (
            "Keys",
            Place::Keys {
                prefix: all(),
                from: all(),
            },
        ),
        (
            "Space",
            Place::Space {
                prefix: all(),
                by_key: false,
            },
        ),
        (
            "Top",
            Place::Top {
                prefix: all(),
                client: String::new(),
                by_key: false,
            },
        ),
        ("Clients", Place::Connections(ClientSelection::default())),
        ("Watches", Place::Watchers(ClientSelection::default())),
        (
            "Leases",
            Place::Leases {
                client: String::new(),
            },
        ),
        ("Locks", Place::Locks),
        ("Slow", Place::Slow),
        ("Doctor", Place::Doctor),
    ]
}

/// A page, with what it selects. An empty name or prefix selects all.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Place {
    Home,
    /// The keys and directories one level below `prefix`, from the key `from` on.
    Keys {
        prefix: Bytes,
        from: Bytes,
    },
    Key(Bytes),
    Versions(Bytes),
    /// How the version of a key that was written at `revision` differs from the one before.
    Difference {
        key: Bytes,
        revision: i64,
        /// Whether the one before is still stored.
        has_previous: bool,
    },
    Search {
        prefix: Bytes,
        text: String,
    },
    Space {
        prefix: Bytes,
        by_key: bool,
    },
    Top {
        prefix: Bytes,
        client: String,
        by_key: bool,
    },
    Connections(ClientSelection),
    Watchers(ClientSelection),
    Leases {
        client: String,
    },
    Lease(i64),
    Locks,
    Slow,
    Doctor,
    /// All fields of a row, as they were when it was opened.
    Details {
        command: &'static str,
        lines: Vec<String>,
    },
}

impl Place {
    /// Returns the command that gives the same data.
    pub(super) fn command(&self) -> String {
        let keys_flag = |by_key: &bool| if *by_key { " --keys" } else { "" };
        let arguments = match self {
            Self::Home => "status --watch".to_owned(),
            Self::Keys { prefix, .. } if prefix.is_empty() || prefix.ends_with(b"/") => {
                format!("ls{}", operand(prefix))
            }
            Self::Keys { prefix, .. } => format!("get --prefix --keys-only{}", operand(prefix)),
            Self::Key(key) => format!("get{}", operand(key)),
            Self::Versions(key)
            | Self::Difference {
                key,
                has_previous: false,
                ..
            } => format!("log{}", operand(key)),
            Self::Difference { key, revision, .. } => {
                format!(
                    "diff --from-rev {} --to-rev {revision}{}",
                    revision - 1,
                    operand(key)
                )
            }
            Self::Search { prefix, text } => {
                let separator = if text.starts_with('-') || prefix.starts_with(b"-") {
                    " --"
                } else {
                    ""
                };
                let words = [text.as_bytes(), prefix]
                    .into_iter()
                    .filter(|it| !it.is_empty());
                let words: Vec<_> = words.map(shell_word).collect();
                format!("find -i{separator} {}", words.join(" "))
            }
            Self::Space { prefix, by_key } => format!("du{}{}", keys_flag(by_key), operand(prefix)),
            Self::Top {
                prefix,
                client,
                by_key,
            } => {
                format!(
                    "top --interval {TOP_SECONDS}s{}{}{}",
                    keys_flag(by_key),
                    flag("name", client),
                    operand(prefix)
                )
            }
            Self::Connections(selection) => format!("client list{}", selection_flags(selection)),
            Self::Watchers(selection) => format!("client watches{}", selection_flags(selection)),
            Self::Leases { client } => format!("client leases{}", flag("name", client)),
            Self::Lease(id) => format!("lease timetolive --keys {}", Hex16(*id)),
            Self::Locks => "client locks".to_owned(),
            Self::Slow => "slow".to_owned(),
            Self::Doctor => "doctor --skip-hash".to_owned(),
            Self::Details { command, .. } => format!("{command} -o yaml"),
        };
        format!("quorate {arguments}")
    }

    /// Returns the prefix of the keys that it is about.
    pub(super) fn prefix(&self) -> Bytes {
        match self {
            Self::Keys { prefix, .. }
            | Self::Search { prefix, .. }
            | Self::Space { prefix, .. }
            | Self::Top { prefix, .. } => prefix.clone(),
            _ => Bytes::new(),
        }
    }

    /// Returns the same place with keys in place of prefixes, or the other way round.
    pub(super) fn toggled(&self) -> Option<Self> {
        let mut place = self.clone();
        match &mut place {
            Self::Space { by_key, .. } | Self::Top { by_key, .. } => *by_key = !*by_key,
            _ => return None,
        }
        Some(place)
    }
}

fn selection_flags(selection: &ClientSelection) -> String {
    flag("from", &selection.address) + &flag("name", &selection.user)
}

/// Returns a flag with a space before it, or nothing for an empty value.
fn flag(name: &str, value: &str) -> String {
    if value.is_empty() {
        String::new()
    } else {
        format!(" --{name} {}", shell_word(value.as_bytes()))
    }
}

/// Returns the last argument with a space before it, or nothing if it is empty.
fn operand(bytes: &[u8]) -> String {
    match bytes {
        [] => String::new(),
        [b'-', ..] => format!(" -- {}", shell_word(bytes)),
        _ => format!(" {}", shell_word(bytes)),
    }
}
