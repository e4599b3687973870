//! Tests of reading files, and of reading back what an export writes.

use std::{collections::BTreeMap, fs, os::unix::fs::symlink, path::Path};

use bytes::Bytes;
use quorate_proto::authpb::permission::Type;

use super::Reader;
use crate::apply::{
    emit::{entry, mapping},
    error::Result,
    export::{key_entries, permissions},
    state::{Grants, KeyRange, State},
};

fn reader() -> Reader {
    Reader::new(|name| match name {
        "SET" => Some("secret\r\n".into()),
        "EMPTY" => Some("".into()),
        _ => None,
    })
}

/// Reads a file with the name `f`.
pub(in crate::apply) fn read(text: &(impl AsRef<[u8]> + ?Sized)) -> Result<State> {
    let mut reader = reader();
    reader.add_stream(Path::new("f"), Path::new(""), text.as_ref())?;
    Ok(reader.finish())
}

fn error_of(text: &(impl AsRef<[u8]> + ?Sized)) -> String {
    read(text).err().expect("it is refused").to_string()
}

fn keys(state: State) -> BTreeMap<Bytes, Bytes> {
    let items = state.keys.items.into_iter();
    items.map(|(key, stated)| (key, stated.value)).collect()
}

#[test]
fn scalars_keep_their_spelling() {
    for text in ["no", "010", "1.10", "1e3", "0x1F", "12:30", "2027-01-09"] {
        let state = read(&format!("keys:\n  {text}: {text}\n")).unwrap();
        assert_eq!(keys(state), [(text.into(), text.into())].into());
    }
}

#[test]
fn encodings_and_line_ends_give_the_same_keys() {
    let text =
        "# begin\nkeys:\n  /ä/:\n    a: |\n      1\n      2\n---\n---\nkeys: {b: ö}\n# end\n";
    let expected = [("/ä/a".into(), "1\n2\n".into()), ("b".into(), "ö".into())].into();
    let saved = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let wide: Vec<u8> = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.as_bytes(), saved.as_bytes(), &wide] {
        assert_eq!(keys(read(bytes).unwrap()), expected);
    }
    assert!(error_of(b"keys:\n  a: \xf6\n").starts_with("f:2: the text is neither"));
}

#[test]
fn mistakes_name_their_line() {
    for (text, error) in [
        ("", "f:1: the file is empty"),
        ("# nothing\n---\n", "f:1: the file is empty"),
        ("auth: true\nusers:\nroles: {}", "f:2: a value is missing"),
        ("users:\nroot: {password: r}", "f:1: a value is missing"),
        ("root: {}\nshop:\n  write:", "f:3: a value is missing"),
        ("root:", "f:1: a value is missing"),
        ("auth: no", "f:1: expected true or false"),
        ("auth: true\n---\nauth: false", "f:3: this contradicts f:1"),
        ("\nuser: {}", "f:2: expected auth, users"),
        ("users:\n  a: {}\n  a: {}", "f:3: the files have the user a"),
        (
            "users:\n  a:\n    rols: []",
            "f:3: this line has an unknown",
        ),
        ("users: {a: {read: [], read: []}}", "f:1: the field read is"),
        ("users: {a: {read: [x]}}\nroles: {a: {}}", "f:2: the files"),
        ("users: {a: {password: }}", "f:1: a value is missing"),
        ("users: {a: {password: ''}}", "f:1: the password is empty"),
        ("users: {a: {password: {env: EMPTY}}}", "f:1: the variable"),
        ("users: {a: {password: {env: UNSET}}}", "f:1: the variable"),
        ("users: {a: {password: {file: lost}}}", "f:1: lost: No such"),
        ("users: {root: {read: [a]}}", "f:1: root may do everything"),
        ("roles: {a: {read: ['']}}", "f:1: the list has an empty"),
        ("roles: {a: {read: [{from: b, to: a}]}}", "f:1: expected a"),
        ("quotas: {a: {keys: 0}}", "f:1: expected a whole number"),
        ("quotas: {a: {bytes: much}}", "f:1: expected a size"),
        (
            "keys:\n  /a/b: 1\n  /a/: {b: 2}",
            "f:3: the files have the key",
        ),
        ("keys:\n  /a: {b: 2}", "f:2: this line has an unknown field"),
        ("keys:\n  /a/:\n", "f:2: a value is missing"),
        ("keys: {a: null}", "f:1: a value is missing or null"),
        ("keys: {a: !!int 1}", "f:1: only the tags"),
        ("keys:\n  <<: {a: b}", "f:2: merges with <<"),
        ("keys:\n  a: 'open\n", "f:2: this is not valid YAML"),
        ("members: {m: {kind: voter}}", "f:1: expected peer_urls"),
        ("keys: &a {b/: *a}", "f:1: this has more than 16 levels"),
    ] {
        let found = error_of(text);
        assert!(found.starts_with(error), "{text:?}: {found}");
    }
}

#[test]
fn errors_quote_no_password() {
    for user in [
        "{password:hunter}",
        "{password: a,hunter}",
        "{password: [hunter]}",
        "{password: *hunter}",
        "{password: !hunter }",
        "{password: {hunter}}",
        "{password: @hunter}",
        "hunter",
    ] {
        let error = error_of(&format!("root: {user}"));
        assert!(!error.contains("hunter") && !error.contains('@'), "{error}");
    }
}

#[test]
fn aliases_work_but_cannot_fill_the_memory() {
    let state = read("keys:\n  /a/: &same {k: v}\n  /b/: *same").unwrap();
    assert_eq!(keys(state).len(), 2);
    let long = "x".repeat(100_000);
    let many = |alias: &str| [alias; 100].join(",");
    let text = format!("- &a {long}\n- &b [{}]\n- [{}]", many("*a"), many("*b"));
    assert!(error_of(&text).contains("aliases repeat this too often"));
}

#[test]
fn no_cut_of_a_marked_file_is_accepted() {
    let text = "# begin\nkeys:\n  /a/:\n    b: 12\n    c: 34\n# end";
    read(text).unwrap();
    for length in 0..text.len() {
        assert!(read(&text[..length]).is_err(), "{length}");
    }
}

#[test]
fn file_of_only_users_turns_authentication_on() {
    let text = "root:\nann: {password: secret, read: , write: [/a/], read_all: true}\nbob: {}";
    let mut reader = Reader::for_initial_users(|_| None);
    let here = Path::new("");
    reader.add_stream(here, here, text.as_bytes()).unwrap();
    let state = reader.finish();
    assert_eq!(state.password_of("ann"), Some("secret"));
    assert_eq!(state.roles.items["ann"].value.permissions().len(), 2);
    for (name, user) in &state.users.items {
        assert_eq!(user.value.roles, [name.clone()].into());
    }
    assert!(state.auth.unwrap().value);
}

#[test]
fn folder_of_kubernetes_is_read_once() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    fs::create_dir(path("..2027")).unwrap();
    fs::write(path("..2027/a.yaml"), "keys: {a: {file: logo}}").unwrap();
    fs::write(path("..2027/b.YML"), "keys: {b: {base64: /w==}}").unwrap();
    fs::write(path("..2027/logo"), b"\xff\xfe\r\n").unwrap();
    symlink("..2027", path("..data")).unwrap();
    symlink("..data/a.yaml", path("a.yaml")).unwrap();

    let mut reader = reader();
    reader.add_path(folder.path()).unwrap();
    let repeated = reader.add_path(&path("..data/b.YML")).unwrap_err();
    assert!(repeated.to_string().contains("the key b twice"));
    let values: Vec<_> = keys(reader.finish()).into_values().collect();
    assert_eq!(values, [&b"\xff\xfe\r\n"[..], b"\xff"]);
}

/// Returns all pairs of troublesome pieces, alone and as whole lines.
fn awkward_bytes() -> Vec<Bytes> {
    let long = "k".repeat(1100);
    let texts = "|a|no|null|~|<<|/| |\n|\r|\t|\0|\x7f|\u{85}|\u{2028}|\u{feff}|\u{ffff}|🙂|\"|\\|#|: |- |---|{|,";
    let pieces = texts.split('|').chain([&*long]).map(str::as_bytes);
    let pieces: Vec<_> = pieces.chain([&b"\xff"[..]]).collect();
    let mut all = Vec::new();
    for first in &pieces {
        for second in &pieces {
            all.push([*first, second].concat().into());
            all.push([b"a\n", *first, second, b"\n"].concat().into());
        }
    }
    all.retain(|bytes: &Bytes| !bytes.is_empty());
    all
}

#[test]
fn exported_keys_are_read_back_unchanged() {
    let pair = |bytes: Bytes| (bytes.clone(), bytes);
    let exported: BTreeMap<_, _> = awkward_bytes().into_iter().map(pair).collect();
    let entries = key_entries(&exported, &["/".into(), "".into()]).concat();
    let state = read(&entry(0, "keys", &mapping(&entries))).unwrap();
    assert!(keys(state) == exported);
}

#[test]
fn exported_permissions_are_read_back_unchanged() {
    for kind in [Type::Read, Type::Write, Type::Readwrite] {
        let mut grants = Grants::default();
        grants.add(KeyRange::all(), kind);
        for key in ["/a/", "a\n", "no", "a,b", "\0"].map(Bytes::from) {
            grants.add(KeyRange::of_prefix(key.clone()), kind);
            for end in [&b""[..], b"\0", b"\xff"].map(Bytes::from) {
                let key = key.clone();
                grants.add(KeyRange { key, end }, kind);
            }
        }
        let state = read(&format!("roles:\n  r:\n{}", permissions(&grants))).unwrap();
        assert_eq!(state.roles.items["r"].value, grants);
    }
}
