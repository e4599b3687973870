//! Checks the source tree: which code may use which modules and crates, and a few rules for files.
//!
//! Each file is read as text. Comments, literals and test code are removed. The remaining paths are
//! resolved to modules and crates, and compared with these tables:
//!
//! - [`LAYERS`]: which part of core may use which
//! - [`CMD_MAY_USE`]: what the command line may use of core
//! - [`PURE`]: parts without clock, randomness, threads, network and files
//! - [`CRATE_USERS`]: which files may name a crate
//!
//! Paths that a macro builds are not seen.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

/// Layers of core, from the lowest to the highest. Code may use its own folder or file, and those
/// listed before it. The same rule holds within the folders that are listed.
const LAYERS: &[(&str, &[&str])] = &[
    (
        "",
        &[
            "limits",
            "message_json",
            "revision",
            "key_range",
            "clock",
            "background",
            "host_names",
            "raft",
            "storage",
            "state",
            "watch",
            "security",
            "config",
            "peer",
            "server",
            "listener",
            "api",
            "offline",
            "startup",
            "sim",
        ],
    ),
    ("storage", &["disk_space", "writeback", "bbolt", "backend", "data_dir", "wal", "etcd_log"]),
    ("state", &["mvcc", "refusal", "lease", "alarm", "quota", "membership", "auth", "tree", "apply", "etcd"]),
];

/// May use nothing else of core. If the checkers called the store, they would repeat its mistakes.
const INDEPENDENT: &str = "sim::verify";

/// What the command line may use of core: the server's start, discovery, recovery, constants, and
/// the parsing of member URLs.
const CMD_MAY_USE: &[&str] = &[
    "clock",
    "config",
    "limits",
    "message_json",
    "offline::defragment",
    "offline::new_cluster",
    "offline::recovery",
    "offline::scratch_store",
    "offline::backup",
    "security::tls",
    "security::users",
    "sim",
    "startup",
    "state::membership::ParsedUrl",
    "state::membership::UrlError",
    "state::membership::UrlAddress",
    "state::membership::parse_url",
];

/// Parts without clock, randomness, threads, network and files: equal inputs give equal outputs.
/// [`IMPURE_FILES`] are exceptions: they access the disk for their folder.
const PURE: &[&str] =
    &["key_range", "limits", "message_json", "raft", "revision", "sim::verify", "state", "storage::backend", "watch"];
const IMPURE_FILES: &[&str] = &["src/core/storage/backend/lmdb", "src/core/storage/backend/pages.rs"];
const IMPURE_PATHS: &[&str] = &[
    "crossbeam_channel",
    "hyper",
    "rand",
    "rustix",
    "std::env",
    "std::fs",
    "std::net",
    "std::process",
    "std::thread",
    "std::time::SystemTime",
    "std::time::Instant::now",
    "tokio",
    "tonic",
];

/// A crate or module, and the path prefixes of the files that may name it.
const CRATE_USERS: &[(&str, &[&str])] = &[
    ("heed", &["src/core/storage/backend/lmdb", "src/core/storage/backend/mod.rs"]), // the latter for its error alone
    ("zstd", &["src/core/storage/backend/compression.rs"]),
    ("raft", &["src/core/raft/"]),
    ("raft_engine", &["src/core/storage/wal/"]),
    ("protobuf", &["src/core/storage/wal/record.rs", "src/cmd/output/"]), // the latter has a module of this name
    ("rustls", &["src/core/security/tls/"]),
    ("tokio_rustls", &["src/core/security/tls/"]),
    ("webpki", &["src/core/security/tls/"]),
    ("rustls_native_certs", &["src/core/security/tls/trust.rs"]),
    ("x509_parser", &["src/core/security/tls/"]),
    ("rcgen", &["src/core/security/tls/self_signed.rs"]),
    ("time", &["src/core/security/tls/self_signed.rs"]),
    ("hickory_resolver", &["src/core/startup/discovery/resolver.rs", "src/core/security/tls/peer_address.rs"]),
    ("prost_reflect", &["src/core/message_json.rs"]),
    ("prometheus", &["src/core/server/metrics/", "src/core/listener/call_metrics.rs"]),
    ("opentelemetry", &["src/core/listener/traces.rs"]),
    ("opentelemetry_otlp", &["src/core/listener/traces.rs"]),
    ("opentelemetry_sdk", &["src/core/listener/traces.rs"]),
    ("clap", &["src/cmd/"]),
    ("rustyline", &["src/cmd/shell/"]),
    ("console", &["src/cmd/"]),
    ("clap_mangen", &["src/cmd/"]),
    ("anyhow", &["src/cmd/"]),
    ("indicatif", &["src/cmd/"]),
    ("comfy_table", &["src/cmd/"]),
    ("std::env", &["src/cmd/", "src/bin/"]),
    ("std::process::exit", &["src/cmd/serve/signals.rs"]),
    ("std::process::Command", &["src/cmd/"]),
];

/// Macros that mark unfinished work.
const LEFTOVERS: &[&str] = &["todo!", "unimplemented!", "dbg!"];
/// Directories of a particular machine.
const MACHINE_PATHS: &[&str] = &["/home/", "/root/", "/Users/", "/opt/"];
/// A longer file should be split.
const LINES_MAX: usize = 700;
/// Exceptions to [`LINES_MAX`], for tables and generated text.
const LONG_FILES: &[&str] = &[];

/// A source file.
struct File {
    /// Path from the package root, with `/`.
    name: String,
    text: String,
    /// The text without comments, literals and test modules.
    code: String,
    /// Module path, such as `core`, `mvcc`, `store`.
    module: Vec<String>,
}

impl File {
    fn read(root: &Path, path: &Path) -> Self {
        let name = path.strip_prefix(root).unwrap().to_str().unwrap().replace('\\', "/");
        let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{name}: {error}"));
        let code = without_tests(&strip(&text));
        let inner = name.trim_start_matches("src/").trim_end_matches(".rs");
        let mut module: Vec<String> = inner.split('/').map(str::to_owned).collect();
        if matches!(module.last().map(String::as_str), Some("mod" | "lib")) {
            module.pop();
        }
        Self { name, text, code, module }
    }

    /// Returns the module path below core, such as `state::mvcc::store`.
    fn in_core(&self) -> Option<String> {
        (self.module.first()? == "core" && self.module.len() > 1).then(|| self.module[1..].join("::"))
    }

    /// Returns all paths in the code, from the root of a crate: `crate::core::limits::TICK`,
    /// `std::fs`.
    fn named(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        let words = words(&self.code);
        let mut at = 0;
        while at < words.len() {
            // `use<…>` in a type is not an import.
            if words[at] == "use" && words.get(at + 1).is_some_and(|next| next != "<") {
                at = use_tree(&words, at + 1, &mut Vec::new(), &mut found);
            } else if is_name(&words[at]) && (at == 0 || words[at - 1] != "::") {
                let mut path = vec![words[at].clone()];
                while words.get(at + 1).is_some_and(|word| word == "::") && words.get(at + 2).is_some_and(|word| is_name(word)) {
                    path.push(words[at + 2].clone());
                    at += 2;
                }
                if path.len() > 1 {
                    found.insert(path.join("::"));
                }
                at += 1;
            } else {
                at += 1;
            }
        }
        found.into_iter().map(|path| self.resolved(&path)).collect()
    }

    fn resolved(&self, path: &str) -> String {
        let mut here = self.module.clone();
        let mut rest = path.split("::").peekable();
        match rest.peek() {
            Some(&("super" | "self")) => {}
            _ => return path.to_owned(),
        }
        while let Some(word) = rest.next_if(|word| ["super", "self"].contains(word)) {
            if word == "super" {
                here.pop();
            }
        }
        ["crate".to_owned()].into_iter().chain(here).chain(rest.map(str::to_owned)).collect::<Vec<_>>().join("::")
    }
}

/// Reads one tree of a `use` from `at` on. Returns the position after it.
fn use_tree(words: &[String], mut at: usize, prefix: &mut Vec<String>, found: &mut BTreeSet<String>) -> usize {
    let depth = prefix.len();
    while at < words.len() {
        match words[at].as_str() {
            "::" => at += 1,
            "{" => {
                at += 1;
                while words[at] != "}" {
                    at = use_tree(words, at, prefix, found);
                    if words[at] == "," {
                        at += 1;
                    }
                }
                at += 1;
                prefix.truncate(depth);
                return at;
            }
            "as" => at += 2,
            "," | "}" | ";" => break,
            word => {
                prefix.push(word.to_owned());
                at += 1;
            }
        }
    }
    found.insert(prefix.join("::"));
    prefix.truncate(depth);
    at
}

fn is_name(word: &str) -> bool {
    word.starts_with(|first: char| first.is_alphabetic() || first == '_')
}

fn words(code: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut rest = code;
    while let Some(first) = rest.chars().next() {
        let length = if is_name(rest) {
            rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len())
        } else if rest.starts_with("::") {
            2
        } else {
            first.len_utf8()
        };
        if !first.is_whitespace() {
            words.push(rest[..length].to_owned());
        }
        rest = &rest[length..];
    }
    words
}

/// Removes comments and the contents of literals. Line breaks stay.
fn strip(text: &str) -> String {
    let mut code = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let (keep, skip) = if rest.starts_with("//") {
            ("", rest.find('\n').unwrap_or(rest.len()))
        } else if rest.starts_with("/*") {
            ("", rest.find("*/").map_or(rest.len(), |end| end + 2))
        } else if let Some(hashes) = raw_string(rest) {
            let close = format!("\"{}", "#".repeat(hashes));
            let open = rest.find('"').expect("a raw string has a quote") + 1;
            ("\"\"", rest[open..].find(&close).map_or(rest.len(), |end| open + end + close.len()))
        } else if first == '"' {
            ("\"\"", quoted(rest, '"'))
        } else if first == '\'' && (rest[1..].starts_with('\\') || rest[1..].chars().nth(1) == Some('\'')) {
            ("''", quoted(rest, '\''))
        } else if is_name(rest) {
            let length = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
            (&rest[..length], length)
        } else {
            (&rest[..first.len_utf8()], first.len_utf8())
        };
        code += keep;
        code.extend(rest[..skip].chars().filter(|c| keep != "\n" && *c == '\n'));
        rest = &rest[skip..];
    }
    code
}

/// Returns the number of `#` of the raw string that begins here.
fn raw_string(text: &str) -> Option<usize> {
    let rest = text.strip_prefix("br").or_else(|| text.strip_prefix('r'))?;
    let hashes = rest.len() - rest.trim_start_matches('#').len();
    rest[hashes..].starts_with('"').then_some(hashes)
}

/// Returns the length of the literal that begins here.
fn quoted(text: &str, quote: char) -> usize {
    let mut escaped = false;
    for (at, c) in text.char_indices().skip(1) {
        match c {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            _ if c == quote => return at + 1,
            _ => {}
        }
    }
    text.len()
}

/// Removes each item with `#[cfg(test)]`, up to its closing brace or semicolon.
fn without_tests(code: &str) -> String {
    const MARK: &str = "#[cfg(test)]";
    let mut kept = String::with_capacity(code.len());
    let mut rest = code;
    while let Some(at) = rest.find(MARK) {
        kept += &rest[..at];
        rest = &rest[at + MARK.len()..];
        let mut depth = 0;
        let end = rest.char_indices().find_map(|(at, c)| {
            match c {
                '{' => depth += 1,
                '}' => depth -= 1,
                _ => {}
            }
            (depth == 0 && (c == '}' || c == ';')).then_some(at + 1)
        });
        rest = &rest[end.unwrap_or(rest.len())..];
    }
    kept + rest
}

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

fn rust_files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            if path.file_name().is_some_and(|name| name != "target") {
                found.extend(rust_files(&path));
            }
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Returns the files of the library and the binary, without those that only test builds contain.
fn sources() -> Vec<File> {
    let (root, reached) = (root(), reached_by_modules());
    let files = rust_files(&root.join("src")).into_iter().map(|path| File::read(&root, &path));
    files.filter(|file| file.name.starts_with("src/bin/") || reached.get(&file.name) == Some(&Reach::Always)).collect()
}

/// Returns all Rust files of the project.
fn all_files() -> Vec<File> {
    let root = root();
    let folders = ["src", "tests", "proto"].map(|folder| root.join(folder));
    folders.iter().flat_map(|folder| rust_files(folder)).map(|path| File::read(&root, &path)).collect()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reach {
    Always,
    InTests,
}

/// Follows the `mod` lines from `lib.rs`.
fn reached_by_modules() -> BTreeMap<String, Reach> {
    let root = root();
    let mut reached = BTreeMap::new();
    let mut open = vec![("src/lib.rs".to_owned(), Reach::Always)];
    while let Some((name, reach)) = open.pop() {
        let file = File::read(&root, &root.join(&name));
        let folder = match name.strip_suffix("/mod.rs").or_else(|| name.strip_suffix("/lib.rs")) {
            Some(folder) => folder.to_owned(),
            None => name.trim_end_matches(".rs").to_owned(),
        };
        let always = modules(&file.code);
        for module in modules(&strip(&file.text)) {
            let reach = if always.contains(&module) { reach } else { Reach::InTests };
            let beside = format!("{folder}/{module}.rs");
            let path = match path_attribute(&file.text, &module) {
                Some(path) => format!("{}/{path}", name.rsplit_once('/').expect("a file lies in a folder").0),
                None if root.join(&beside).exists() => beside,
                None => format!("{folder}/{module}/mod.rs"),
            };
            open.push((path, reach));
        }
        reached.insert(name, reach);
    }
    reached
}

/// Returns the path from a module's `#[path]` attribute, relative to the folder of the file.
fn path_attribute<'a>(text: &'a str, module: &str) -> Option<&'a str> {
    let (before, _) = text.split_once(&format!("\nmod {module};"))?;
    before.lines().last()?.trim().strip_prefix("#[path = \"")?.strip_suffix("\"]")
}

/// Returns the names in `mod name;`.
fn modules(code: &str) -> Vec<String> {
    let words = words(code);
    words.windows(3).filter(|three| three[0] == "mod" && three[2] == ";").map(|three| three[1].clone()).collect()
}

/// Returns whether a path is `of` or inside it.
fn is_within(path: &str, of: &str) -> bool {
    path.strip_prefix(of).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

#[track_caller]
fn assert_none(violations: &[String]) {
    assert!(violations.is_empty(), "{} breaches:\n{}", violations.len(), violations.join("\n"));
}

#[test]
fn code_uses_only_the_layers_below_it() {
    let mut violations = Vec::new();
    for file in sources() {
        let Some(module) = file.in_core() else { continue };
        for path in file.named() {
            if is_within(&path, "crate::cmd") {
                violations.push(format!("{}: {path}", file.name));
            }
            let Some(used) = path.strip_prefix("crate::core::") else { continue };
            let is_independent = is_within(&module, INDEPENDENT) && !is_within(used, INDEPENDENT);
            if is_independent || LAYERS.iter().any(|(folder, layers)| is_above(folder, layers, &module, used)) {
                violations.push(format!("{}: {path}", file.name));
            }
        }
    }
    assert_none(&violations);
}

/// Returns whether `used` is in a higher layer of the folder than `module`, or in no layer.
fn is_above(folder: &str, layers: &[&str], module: &str, used: &str) -> bool {
    let inside = |path: &str| {
        let rest = if folder.is_empty() { Some(path) } else { path.strip_prefix(folder)?.strip_prefix("::") };
        Some(rest?.split("::").next().expect("a path has a first part").to_owned())
    };
    let (Some(user), Some(used)) = (inside(module), inside(used)) else { return false };
    let layer = |name: &str| layers.iter().position(|layer| *layer == name);
    match (layer(&user), layer(&used)) {
        (Some(user), Some(used)) => used > user,
        _ => user != used,
    }
}

#[test]
fn higher_layers_are_recognized() {
    let is_above = |module, used| LAYERS.iter().any(|(folder, layers)| is_above(folder, layers, module, used));
    assert!(is_above("raft::node", "state::mvcc"));
    assert!(is_above("state::mvcc::store", "state::apply::Command"));
    assert!(is_above("state::mvcc", "unlisted::thing"));
    assert!(!is_above("state::apply::kv", "state::mvcc::View"));
    assert!(!is_above("api::kv", "api::header"));
}

#[test]
fn commands_use_only_the_public_parts_of_core() {
    let mut violations = Vec::new();
    for file in sources().iter().filter(|file| !file.name.starts_with("src/core/")) {
        for path in file.named() {
            let inner = path.strip_prefix("crate::core::").or_else(|| path.strip_prefix("quorate::core::"));
            if inner.is_some_and(|inner| !CMD_MAY_USE.iter().any(|known| is_within(inner, known))) {
                violations.push(format!("{}: {path}", file.name));
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn pure_parts_have_no_side_effects() {
    let mut violations = Vec::new();
    for file in sources() {
        let is_pure = file.in_core().is_some_and(|module| PURE.iter().any(|pure| is_within(&module, pure)));
        let is_pure = is_pure && !IMPURE_FILES.iter().any(|start| file.name.starts_with(start));
        for path in file.named().into_iter().filter(|_| is_pure) {
            if IMPURE_PATHS.iter().any(|impure| is_within(&path, impure)) {
                violations.push(format!("{}: {path}", file.name));
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn each_crate_is_named_only_where_allowed() {
    let mut violations = Vec::new();
    for file in sources() {
        for path in file.named() {
            for (guarded, prefixes) in CRATE_USERS {
                if is_within(&path, guarded) && !prefixes.iter().any(|prefix| file.name.starts_with(prefix)) {
                    violations.push(format!("{}: {path}", file.name));
                }
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn every_file_is_reached_by_a_module() {
    let reached = reached_by_modules();
    let files = rust_files(&root().join("src")).into_iter().map(|path| File::read(&root(), &path).name);
    assert_none(&files.filter(|name| !name.starts_with("src/bin/") && !reached.contains_key(name)).collect::<Vec<_>>());
}

#[test]
fn every_file_has_a_head_and_a_limited_length() {
    let mut violations = Vec::new();
    for file in all_files() {
        let (name, lines) = (&file.name, file.text.lines().count());
        if !file.text.starts_with("//! ") {
            violations.push(format!("{name}: does not begin with what it is about"));
        }
        if lines > LINES_MAX && !LONG_FILES.contains(&name.as_str()) {
            violations.push(format!("{name}: {lines} lines"));
        }
        let code = strip(&file.text);
        violations.extend(LEFTOVERS.iter().filter(|left| code.contains(*left)).map(|left| format!("{name}: {left}")));
        let outside = name != "src/tidy.rs";
        let paths = MACHINE_PATHS.iter().filter(|path| outside && file.text.contains(*path));
        violations.extend(paths.map(|path| format!("{name}: {path}")));
    }
    assert_none(&violations);
}

#[test]
fn paths_are_found_and_resolved() {
    let text = r##"
        //! use nothing::of::this;
        use super::{super::backend::{self, Table as Rows}, key::KEY};
        use std::{fs, time::{Duration, Instant}};
        fn f<'a>(x: &'a str) -> char { let quote = '"'; tokio::spawn(x); "raft::Node"; r#"heed::"Env"#; quote }
        #[cfg(test)]
        mod tests { use rand::rng; fn g() { { } } }
        fn h() { crate::core::limits::f() }
    "##;
    let module = ["core", "mvcc", "store"].map(str::to_owned).to_vec();
    let file = File { name: String::new(), text: String::new(), code: without_tests(&strip(text)), module };
    let expected = [
        "crate::core::backend::Table",
        "crate::core::backend::self",
        "crate::core::limits::f",
        "crate::core::mvcc::key::KEY",
        "std::fs",
        "std::time::Duration",
        "std::time::Instant",
        "tokio::spawn",
    ];
    assert_eq!(file.named().into_iter().collect::<Vec<_>>(), expected);
}
