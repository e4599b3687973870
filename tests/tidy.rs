//! Checks the rules for the source tree that the compiler cannot check.
//!
//! Each file is read as text. Comments, literals and test code are removed. The remaining paths are
//! resolved to modules and crates, and compared with these tables:
//!
//! - [`LAYERS`]: which module of a crate may use which
//! - [`PURE`]: files without clock, randomness, threads, network and files
//! - [`USERS`]: which files may name a library or module
//!
//! Paths that a macro builds are not seen. The manifests guard the layers between crates.

#![expect(clippy::unwrap_used, reason = "tests may panic")]

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::LazyLock,
};

/// The modules of a crate, from the lowest to the highest. A module may use those before it.
const LAYERS: &[(&str, &[&str])] = &[
    (
        "src/backup/",
        &[
            "names", "error", "store", "contents", "catalog", "restore", "record", "undo",
        ],
    ),
    (
        "src/bench/",
        &[
            "error",
            "data",
            "settings",
            "connection",
            "measure",
            "report",
            "driver",
            "loads",
            "versus",
            "suite",
            "check",
            "entry",
        ],
    ),
    (
        "src/core/storage/",
        &[
            "revision",
            "disk_space",
            "directory_lock",
            "writeback",
            "batch_compression",
            "bbolt",
            "backend",
            "data_dir",
            "wal",
            "etcd_log",
            "memory_store",
        ],
    ),
    (
        "src/core/state/",
        &[
            "sync",
            "key_range",
            "mvcc",
            "refusal",
            "lease",
            "membership",
            "alarm",
            "auth",
            "tree",
            "user_rate",
            "prefix_quota",
            "apply",
            "etcd",
        ],
    ),
];

/// Prefixes of files without clock, randomness, threads, network and files: equal inputs give equal
/// outputs. [`IMPURE_FILES`] are exceptions: they access the disk for their folder.
const PURE: &[&str] = &[
    "src/core/config/limits.rs",
    "src/core/peer/routing/routes/",
    "src/core/planner/",
    "src/core/raft/",
    "src/core/server/join/rules/",
    "src/core/state/",
    "src/core/storage/backend/",
    "src/core/storage/revision.rs",
    "src/core/watch/",
    "tests/sim/verify/",
];
const IMPURE_FILES: &[&str] = &[
    "src/core/storage/backend/lmdb",
    "src/core/storage/backend/pages",
];
const IMPURE_PATHS: &[&str] = &[
    "crossbeam_channel",
    "hyper",
    "quorate_platform",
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

/// A library or module, and the prefixes of the files in `src` that may name it.
const USERS: &[(&str, &[&str])] = &[
    (
        "heed",
        &[
            "src/core/storage/backend/lmdb",
            "src/core/storage/backend/error.rs",
        ],
    ),
    (
        "zstd",
        &[
            "src/core/storage/batch_compression.rs",
            "src/core/storage/backend/compression/",
            "src/core/storage/backend/dictionaries.rs",
            "src/backup/contents/segment.rs",
        ],
    ),
    ("object_store", &["src/backup/store/"]),
    ("age", &["src/backup/contents/encryption.rs"]),
    ("quorate_core::internals", &[]),
    ("rustls", &["src/core/net/tls/"]),
    ("tokio_rustls", &["src/core/net/tls/"]),
    ("webpki", &["src/core/net/tls/"]),
    ("rustls_native_certs", &["src/core/net/tls/trust.rs"]),
    ("x509_parser", &["src/core/net/tls/"]),
    (
        "rcgen",
        &[
            "src/core/net/tls/authority/",
            "src/core/net/tls/self_signed.rs",
            "src/bench/suite/credentials.rs",
        ],
    ),
    (
        "time",
        &[
            "src/core/net/tls/authority/",
            "src/core/net/tls/self_signed.rs",
        ],
    ),
    ("hickory_resolver", &["src/core/net/dns/resolver.rs"]),
    (
        "prometheus",
        &[
            "src/core/server/metrics/",
            "src/core/listener/grpc/call_metrics.rs",
        ],
    ),
    ("opentelemetry", &["src/core/listener/traces/exporter.rs"]),
    (
        "opentelemetry_otlp",
        &["src/core/listener/traces/exporter.rs"],
    ),
    (
        "opentelemetry_sdk",
        &["src/core/listener/traces/exporter.rs"],
    ),
    // These are not durable on macOS, unlike the syncs of `File`.
    ("libc::fsync", &[]),
    ("rustix::fs::fsync", &[]),
    ("rustyline", &["src/cmd/shell/"]),
    (
        "std::env",
        &[
            "src/bench/suite/servers.rs",
            "src/cmd/",
            "src/bin/",
            "src/core/platform/",
            // These read the variables that Go's library reads.
            "src/core/net/tcp.rs",
            "src/core/net/tls/trust.rs",
        ],
    ),
    ("std::process::exit", &["src/cmd/serve/signals.rs"]),
    (
        "std::process::Command",
        &["src/bench/suite/servers.rs", "src/cmd/"],
    ),
];

/// Directories of a particular machine.
const MACHINE_PATHS: &[&str] = &["/home/", "/root/", "/Users/", "/opt/"];

/// A source file.
struct File {
    /// Path from the package root, with `/`.
    name: String,
    text: String,
    /// The text without comments, literals and test modules.
    code: String,
    /// Module path within its crate, such as `mvcc`, `store`.
    module: Vec<String>,
}

impl File {
    fn read(root: &Path, path: &Path) -> Self {
        let name = path
            .strip_prefix(root)
            .unwrap()
            .to_str()
            .unwrap()
            .replace('\\', "/");
        let text = fs::read_to_string(path).unwrap_or_else(|error| panic!("{name}: {error}"));
        let code = without_tests(&strip(&text));
        let inner = name
            .trim_start_matches(crate_of(&name))
            .trim_end_matches(".rs");
        let mut module: Vec<String> = inner.split('/').map(str::to_owned).collect();
        if matches!(module.last().map(String::as_str), Some("mod" | "lib")) {
            module.pop();
        }
        Self {
            name,
            text,
            code,
            module,
        }
    }

    /// Returns all paths in the code, from the root of a crate: `crate::limits::TICK`,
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
                while words.get(at + 1).is_some_and(|word| word == "::")
                    && words.get(at + 2).is_some_and(|word| is_name(word))
                {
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
        ["crate".to_owned()]
            .into_iter()
            .chain(here)
            .chain(rest.map(str::to_owned))
            .collect::<Vec<_>>()
            .join("::")
    }
}

/// The folders of the libraries in `src`. A folder comes before the one that contains it.
static CRATES: LazyLock<Vec<String>> = LazyLock::new(|| {
    let mut crates = Vec::new();
    for parent in ["src/core", "src"] {
        for entry in fs::read_dir(root().join(parent)).unwrap() {
            let entry = entry.unwrap();
            if entry.path().join("Cargo.toml").exists() {
                crates.push(format!("{parent}/{}/", entry.file_name().display()));
            }
        }
    }
    crates
});

/// Returns the folder of a file's crate; empty for a file outside `src`.
fn crate_of(name: &str) -> &'static str {
    let folders = CRATES.iter().map(String::as_str);
    folders
        .chain(["src/"])
        .find(|folder| name.starts_with(folder))
        .unwrap_or_default()
}

/// Reads one tree of a `use` from `at` on. Returns the position after it.
fn use_tree(
    words: &[String],
    mut at: usize,
    prefix: &mut Vec<String>,
    found: &mut BTreeSet<String>,
) -> usize {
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
            rest.find(|c: char| !c.is_alphanumeric() && c != '_')
                .unwrap_or(rest.len())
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
            (
                "\"\"",
                rest[open..]
                    .find(&close)
                    .map_or(rest.len(), |end| open + end + close.len()),
            )
        } else if first == '"' {
            ("\"\"", quoted(rest, '"'))
        } else if first == '\''
            && (rest[1..].starts_with('\\') || rest[1..].chars().nth(1) == Some('\''))
        {
            ("''", quoted(rest, '\''))
        } else if is_name(rest) {
            let length = rest
                .find(|c: char| !c.is_alphanumeric() && c != '_')
                .unwrap_or(rest.len());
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
    let code = code.replace("#[cfg(any(test, feature = \"\"))]", MARK);
    let mut kept = String::with_capacity(code.len());
    let mut rest = code.as_str();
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

/// Returns the files of the product and of the checkers, without those that only tests contain.
fn sources() -> impl Iterator<Item = &'static File> {
    FILES
        .iter()
        .filter(|file| REACHED.get(&file.name) == Some(&Reach::Always))
}

/// All Rust files of the project. The tests share them, because reading takes most of the time.
static FILES: LazyLock<Vec<File>> = LazyLock::new(|| {
    let root = root();
    let folders = [
        "src", "tests", "proto", "benches", "examples", "fuzz", "xtask",
    ]
    .map(|folder| root.join(folder));
    folders
        .iter()
        .flat_map(|folder| rust_files(folder))
        .map(|path| File::read(&root, &path))
        .collect()
});

static REACHED: LazyLock<BTreeMap<String, Reach>> = LazyLock::new(reached_by_modules);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reach {
    Always,
    InTests,
}

/// Follows the `mod` lines from the root of each crate.
fn reached_by_modules() -> BTreeMap<String, Reach> {
    let root = root();
    let mut reached = BTreeMap::new();
    let libraries = CRATES.iter().map(|folder| format!("{folder}lib.rs"));
    let mut open: Vec<_> = libraries
        .chain(["src/cmd/mod.rs".into(), "tests/sim/verify/lib.rs".into()])
        .map(|name| (name, Reach::Always))
        .collect();
    while let Some((name, reach)) = open.pop() {
        let file = File::read(&root, &root.join(&name));
        let folder = match name
            .strip_suffix("/mod.rs")
            .or_else(|| name.strip_suffix("/lib.rs"))
        {
            Some(folder) => folder.to_owned(),
            None => name.trim_end_matches(".rs").to_owned(),
        };
        let always = modules(&file.code);
        for module in modules(&strip(&file.text)) {
            let reach = if always.contains(&module) {
                reach
            } else {
                Reach::InTests
            };
            let beside = format!("{folder}/{module}.rs");
            let path = match path_attribute(&file.text, &module) {
                Some(path) => format!(
                    "{}/{path}",
                    name.rsplit_once('/').expect("a file lies in a folder").0
                ),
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
    before
        .lines()
        .last()?
        .trim()
        .strip_prefix("#[path = \"")?
        .strip_suffix("\"]")
}

/// Returns the names in `mod name;`.
fn modules(code: &str) -> Vec<String> {
    let words = words(code);
    words
        .windows(3)
        .filter(|three| three[0] == "mod" && three[2] == ";")
        .map(|three| three[1].clone())
        .collect()
}

/// Returns whether a path is `of` or inside it.
fn is_within(path: &str, of: &str) -> bool {
    path.strip_prefix(of)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

#[track_caller]
fn assert_none(violations: &[String]) {
    assert!(
        violations.is_empty(),
        "{} breaches:\n{}",
        violations.len(),
        violations.join("\n")
    );
}

#[test]
fn code_uses_only_the_layers_below_it() {
    let mut violations = Vec::new();
    for file in sources() {
        let Some((_, layers)) = LAYERS
            .iter()
            .find(|(folder, _)| *folder == crate_of(&file.name))
        else {
            continue;
        };
        let Some(module) = file.module.first() else {
            continue;
        };
        for path in file.named() {
            if path
                .strip_prefix("crate::")
                .and_then(|path| path.split("::").next())
                .is_some_and(|used| is_above(layers, module, used))
            {
                violations.push(format!("{}: {path}", file.name));
            }
        }
    }
    assert_none(&violations);
}

/// Returns whether `used` is in a higher layer than `module`, or one of them is in no layer.
fn is_above(layers: &[&str], module: &str, used: &str) -> bool {
    let layer = |name: &str| layers.iter().position(|layer| *layer == name);
    match (layer(module), layer(used)) {
        (Some(module), Some(used)) => used > module,
        _ => module != used,
    }
}

#[test]
fn folders_of_core_are_crates_and_deeper_ones_are_not() {
    for file in FILES.iter().filter(|file| file.name.starts_with("src/")) {
        let folder = crate_of(&file.name);
        let is_in_subfolder = file.name[folder.len()..].contains('/');
        assert!(folder != "src/core/" || !is_in_subfolder, "{}", file.name);
        let is_root = file.name.ends_with("/lib.rs");
        assert!(!is_root || !is_in_subfolder, "{}", file.name);
    }
}

/// Files that import each other must be understood together. A parent may use its children, and
/// they may use it, so those imports do not count.
#[test]
fn no_files_import_each_other_in_a_circle() {
    let by_module: BTreeMap<_, _> = sources()
        .map(|file| ((crate_of(&file.name), &file.module[..]), file))
        .collect();
    let mut imports = BTreeMap::<&str, BTreeSet<&str>>::new();
    for file in sources().filter(|file| file.name.starts_with("src/")) {
        for path in file.named() {
            let Some(inner) = path.strip_prefix("crate::") else {
                continue;
            };
            let words: Vec<String> = inner.split("::").map(str::to_owned).collect();
            let used = (1..=words.len())
                .rev()
                .find_map(|len| by_module.get(&(crate_of(&file.name), &words[..len])));
            if let Some(used) = used
                && !used.module.starts_with(&file.module)
                && !file.module.starts_with(&used.module)
            {
                imports.entry(&file.name).or_default().insert(&used.name);
            }
        }
    }
    // What remains without the files that import nothing is in a circle, or leads to one.
    loop {
        let importers: BTreeSet<_> = imports.keys().copied().collect();
        imports.retain(|_, used| !used.is_disjoint(&importers));
        if imports.len() == importers.len() {
            break;
        }
    }
    assert_none(&imports.into_keys().map(str::to_owned).collect::<Vec<_>>());
}

#[test]
fn higher_layers_are_recognized() {
    let is_above = |module, used| is_above(&["low", "high"], module, used);
    assert!(is_above("low", "high") && is_above("low", "unlisted") && is_above("unlisted", "low"));
    assert!(!is_above("high", "low") && !is_above("low", "low"));
}

#[test]
fn pure_parts_have_no_side_effects() {
    let mut violations = Vec::new();
    for file in sources() {
        let is_in = |prefixes: &[&str]| prefixes.iter().any(|prefix| file.name.starts_with(prefix));
        let is_pure = is_in(PURE) && !is_in(IMPURE_FILES);
        for path in file.named().into_iter().filter(|_| is_pure) {
            if IMPURE_PATHS.iter().any(|impure| is_within(&path, impure)) {
                violations.push(format!("{}: {path}", file.name));
            }
        }
    }
    assert_none(&violations);
}

#[test]
fn each_library_is_named_only_where_allowed() {
    let mut violations = Vec::new();
    for file in sources() {
        for path in file.named() {
            for (guarded, prefixes) in USERS {
                if is_within(&path, guarded)
                    && !prefixes.iter().any(|prefix| file.name.starts_with(prefix))
                {
                    violations.push(format!("{}: {path}", file.name));
                }
            }
        }
    }
    assert_none(&violations);
}

/// A path of Linux compiles for macOS too, and fails only at run time.
#[test]
fn only_the_platform_crate_depends_on_the_system() {
    let marks = [
        "\"/proc/",
        "\"/sys/",
        "os::linux",
        "target_os",
        "target_env",
    ];
    let mut violations = Vec::new();
    for file in sources().filter(|file| crate_of(&file.name) != "src/core/platform/") {
        let text = without_test_module(&file.text);
        let found = marks.iter().filter(|mark| text.contains(**mark));
        violations.extend(found.map(|mark| format!("{}: {mark}", file.name)));
    }
    assert_none(&violations);
}

/// Returns the text before the module of tests and its attributes.
fn without_test_module(text: &str) -> &str {
    text.split_once("\nmod tests {")
        .and_then(|(before, _)| before.rsplit_once("#[cfg(test)]"))
        .map_or(text, |(before, _)| before)
}

#[test]
fn every_file_is_reached_by_a_module() {
    let names = FILES
        .iter()
        .map(|file| file.name.clone())
        .filter(|name| name.starts_with("src/"));
    let is_root = |name: &str| name.starts_with("src/bin/");
    assert_none(
        &names
            .filter(|name| !is_root(name) && !REACHED.contains_key(name))
            .collect::<Vec<_>>(),
    );
}

#[test]
fn every_file_has_a_head_and_no_path_of_a_machine() {
    let mut violations = Vec::new();
    for file in &*FILES {
        let name = &file.name;
        if !file.text.starts_with("//! ") {
            violations.push(format!("{name}: does not begin with what it is about"));
        }
        let outside = name != "tests/tidy.rs";
        let paths = MACHINE_PATHS
            .iter()
            .filter(|path| outside && file.text.contains(*path));
        violations.extend(paths.map(|path| format!("{name}: {path}")));
    }
    assert_none(&violations);
}

#[test]
fn no_path_attribute_leaves_its_package() {
    let package_of = |path: &Path| {
        let path = path.canonicalize().unwrap();
        let has_manifest = |folder: &&Path| folder.join("Cargo.toml").exists();
        path.ancestors().find(has_manifest).unwrap().to_owned()
    };
    let mut violations = Vec::new();
    for file in &*FILES {
        let path = root().join(&file.name);
        for line in file.text.lines() {
            let Some(rest) = line.trim().strip_prefix("#[path = \"") else {
                continue;
            };
            let included = path.with_file_name(rest.trim_end_matches("\"]"));
            if package_of(&included) != package_of(&path) {
                violations.push(format!("{}: {line}", file.name));
            }
        }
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
        fn h() { crate::limits::f() }
    "##;
    let module = ["mvcc", "store"].map(str::to_owned).to_vec();
    let file = File {
        name: String::new(),
        text: String::new(),
        code: without_tests(&strip(text)),
        module,
    };
    let expected = [
        "crate::backend::Table",
        "crate::backend::self",
        "crate::limits::f",
        "crate::mvcc::key::KEY",
        "std::fs",
        "std::time::Duration",
        "std::time::Instant",
        "tokio::spawn",
    ];
    assert_eq!(file.named().into_iter().collect::<Vec<_>>(), expected);
}
