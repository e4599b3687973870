//! Reads the source files as text, and finds the paths and modules that they name.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::LazyLock,
};

/// A source file.
pub(super) struct File {
    /// Path from the package root, with `/`.
    pub(super) name: String,
    pub(super) text: String,
    /// The text without comments, literals and test modules.
    pub(super) code: String,
    /// Module path within its crate, such as `mvcc`, `store`.
    pub(super) module: Vec<String>,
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
    pub(super) fn named(&self) -> BTreeSet<String> {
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
pub(super) static CRATES: LazyLock<Vec<String>> = LazyLock::new(|| {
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
pub(super) fn crate_of(name: &str) -> &'static str {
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

pub(super) fn words(code: &str) -> Vec<String> {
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
pub(super) fn strip(text: &str) -> String {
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

pub(super) fn root() -> PathBuf {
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
pub(super) fn sources() -> impl Iterator<Item = &'static File> {
    FILES
        .iter()
        .filter(|file| REACHED.get(&file.name) == Some(&Reach::Always))
}

/// All Rust files of the project. The tests share them, because reading takes most of the time.
pub(super) static FILES: LazyLock<Vec<File>> = LazyLock::new(|| {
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

pub(super) static REACHED: LazyLock<BTreeMap<String, Reach>> = LazyLock::new(reached_by_modules);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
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
pub(super) fn path_attribute<'a>(text: &'a str, module: &str) -> Option<&'a str> {
    let (before, _) = text.split_once(&format!("\nmod {module};"))?;
    before
        .lines()
        .last()?
        .trim()
        .strip_prefix("#[path = \"")?
        .strip_suffix("\"]")
}

/// Returns the names in `mod name;`.
pub(super) fn modules(code: &str) -> Vec<String> {
    let words = words(code);
    words
        .windows(3)
        .filter(|three| three[0] == "mod" && three[2] == ";")
        .map(|three| three[1].clone())
        .collect()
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
