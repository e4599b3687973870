//! The libraries in the published binaries: their licence texts, and the bill of materials.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{
    commands::run,
    dist::{ARM64, X86_64},
    paths,
    tools::Tools,
};

/// Code of another project inside a crate, which cargo does not know.
struct Bundled {
    in_crate: &'static str,
    name: &'static str,
    /// An SPDX expression.
    licence: &'static str,
    /// The path of the licence's text in the crate.
    licence_file: &'static str,
}

const BUNDLED: &[Bundled] = &[
    Bundled {
        in_crate: "aws-lc-sys",
        name: "AWS-LC",
        licence: "ISC AND Apache-2.0 AND MIT AND BSD-3-Clause",
        licence_file: "aws-lc/LICENSE",
    },
    Bundled {
        in_crate: "aws-lc-sys",
        name: "fiat-crypto",
        licence: "MIT",
        licence_file: "aws-lc/third_party/fiat/LICENSE",
    },
    Bundled {
        in_crate: "libmimalloc-sys",
        name: "mimalloc",
        licence: "MIT",
        licence_file: "mimalloc/LICENSE",
    },
    Bundled {
        in_crate: "lmdb-master-sys",
        name: "LMDB",
        licence: "OLDAP-2.8",
        licence_file: "lmdb/libraries/liblmdb/LICENSE",
    },
    Bundled {
        in_crate: "lz4-sys",
        name: "LZ4",
        licence: "BSD-2-Clause",
        licence_file: "liblz4/lib/LICENSE",
    },
    Bundled {
        in_crate: "tracing-core",
        name: "spin",
        licence: "MIT",
        licence_file: "src/spin/LICENSE",
    },
    Bundled {
        in_crate: "zstd-sys",
        name: "Zstandard",
        licence: "BSD-3-Clause",
        licence_file: "zstd/LICENSE",
    },
];

/// The crates of other projects that the binaries depend on, as `cargo metadata` describes them.
pub(crate) struct Libraries(Vec<Value>);

impl Libraries {
    /// Finds the crates. Those that only tests or build scripts use are left out.
    ///
    /// # Errors
    /// If one of them compiles C, and is not in [`BUNDLED`].
    pub(crate) fn find(tools: &Tools) -> Result<Self> {
        let used = cargo_tree(tools, &["--edges=normal"])?;
        let compile_c = cargo_tree(tools, &["--edges=no-dev", "--invert=cc", "--depth=1"])?;
        let metadata = run(tools
            .command("cargo")?
            .args(["metadata", "--locked", "--format-version=1"])
            .args(["--filter-platform", X86_64, "--filter-platform", ARM64]))?;
        let mut metadata: Value = serde_json::from_str(&metadata)?;
        let mut crates: Vec<Value> = serde_json::from_value(metadata["packages"].take())?;
        crates.retain(|package| !package["source"].is_null() && used.contains(&title(package)));
        for package in &crates {
            ensure!(
                !compile_c.contains(&title(package)) || bundled_in(package).count() > 0,
                "{} compiles C: add its library to BUNDLED",
                title(package)
            );
        }
        Ok(Self(crates))
    }

    /// Creates a folder with our licence and those of the libraries. Equal texts appear once.
    pub(crate) fn write_licences(&self, tools: &Tools, folder: &Path) -> Result<()> {
        let rust_docs = tools.rust.join("share/doc/rust");
        let mut files = vec![
            (
                "Zig's runtime".to_owned(),
                tools.zig.join("ziglang/LICENSE"),
            ),
            (
                "LLVM's libunwind".to_owned(),
                tools.zig.join("ziglang/lib/libunwind/LICENSE.TXT"),
            ),
        ];
        for package in &self.0 {
            files.extend(licences_of(package, &rust_docs.join("licenses"))?);
        }
        let mut users_by_text: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (user, file) in files {
            let text = fs::read_to_string(&file)
                .with_context(|| format!("cannot read {}", file.display()))?;
            users_by_text.entry(text).or_default().push(user);
        }
        let rule = "=".repeat(80);
        let mut page = "The libraries in Quorate, each above the text of its licence.\n".to_owned();
        for (text, users) in users_by_text {
            page += &format!("\n{rule}\n{}\n{rule}\n\n{text}\n", users.join("\n"));
        }

        fs::create_dir(folder)?;
        fs::write(folder.join("libraries.txt"), page)?;
        fs::copy(
            paths::workspace().join("LICENSE"),
            folder.join("quorate.txt"),
        )?;
        fs::copy(
            rust_docs.join("COPYRIGHT-library.html"),
            folder.join("rust.html"),
        )?;
        Ok(())
    }

    /// Returns Syft's CycloneDX document for these crates, with licences and bundled code added.
    pub(crate) fn bill_of_materials(&self, tools: &Tools) -> Result<Value> {
        let scratch = tempfile::tempdir()?;
        fs::write(scratch.path().join("Cargo.lock"), self.lock_file()?)?;
        let bill = run(tools
            .command("syft")?
            .args(["scan", "--output=cyclonedx-json", "--source-name=quorate"])
            .args(["--source-version", env!("CARGO_PKG_VERSION")])
            .arg(scratch.path())
            .env("SYFT_CHECK_FOR_APP_UPDATE", "false")
            .env("SYFT_FILE_METADATA_SELECTION", "none"))?;
        let mut bill: Value = serde_json::from_str(&bill)?;
        bill["metadata"]["component"]["type"] = json!("application");
        let components = bill["components"]
            .as_array_mut()
            .context("Syft found nothing")?;
        for package in &self.0 {
            let component = components
                .iter_mut()
                .find(|component| title(component) == title(package))
                .with_context(|| format!("Syft left out {}", title(package)))?;
            // Old crates write a choice with a slash.
            let choices: Vec<_> = field(package, "license")
                .split('/')
                .map(str::trim)
                .collect();
            component["licenses"] = json!([{"expression": choices.join(" OR ")}]);
            component["components"] = bundled_in(package)
                .map(|bundled| {
                    let licences = json!([{"expression": bundled.licence}]);
                    json!({"type": "library", "name": bundled.name, "licenses": licences})
                })
                .collect();
        }
        Ok(bill)
    }

    /// Returns `Cargo.lock` with only these crates.
    fn lock_file(&self) -> Result<String> {
        let whole = fs::read_to_string(paths::workspace().join("Cargo.lock"))?;
        let head = |it: &Value| format!("name = {}\nversion = {}", it["name"], it["version"]);
        let heads: Vec<_> = self.0.iter().map(head).collect();
        let entries = whole.split_inclusive("\n\n");
        Ok(entries
            .filter(|entry| heads.iter().any(|head| entry.contains(head)))
            .collect())
    }
}

/// Returns the [`title`] of each crate that `cargo tree` lists for the two platforms.
fn cargo_tree(tools: &Tools, flags: &[&str]) -> Result<Vec<String>> {
    let tree = run(tools
        .command("cargo")?
        .args(["tree", "--locked", "--package=quorate", "--prefix=none"])
        .args(["--color=never", "--target", X86_64, "--target", ARM64])
        .args(flags))?;
    let titles = tree.lines().filter_map(|line| line.split(" (").next());
    Ok(titles.map(str::to_owned).collect())
}

/// Returns the licence files of a crate and of its bundled code, each with a heading.
fn licences_of(package: &Value, standard_texts: &Path) -> Result<Vec<(String, PathBuf)>> {
    let root = Path::new(field(package, "manifest_path")).with_file_name("");
    let licence = field(package, "license");
    let heading = format!("{} ({licence})", title(package));
    let mut found = Vec::new();
    for file in files_named(&root, &["LICEN", "COPYING"])? {
        found.push((heading.clone(), file));
    }
    if found.is_empty() {
        let name =
            standard_licence(licence).with_context(|| format!("{heading} has no licence file"))?;
        let authors: Vec<String> = serde_json::from_value(package["authors"].clone())?;
        let heading = format!("{heading}, copyright its authors {}", authors.join(", "));
        found.push((heading, standard_texts.join(format!("{name}.txt"))));
    }
    let notices = ["COPYRIGHT", "NOTICE"];
    for file in files_named(&root, &notices)? {
        found.push((heading.clone(), file));
    }
    for bundled in bundled_in(package) {
        let heading = format!("{}, in {}", bundled.name, title(package));
        let file = root.join(bundled.licence_file);
        for notice in files_named(&file.with_file_name(""), &notices)? {
            found.push((heading.clone(), notice));
        }
        found.push((heading, file));
    }
    Ok(found)
}

/// Chooses the standard text for a crate that is published without a licence file.
fn standard_licence(expression: &str) -> Option<&'static str> {
    match expression.replace('/', " OR ").as_str() {
        "MIT" => Some("MIT"),
        "Apache-2.0" | "MIT OR Apache-2.0" | "Apache-2.0 OR MIT" => Some("Apache-2.0"),
        _ => None,
    }
}

/// Returns the files whose names, in upper case, have one of the prefixes, or lie in such a folder.
fn files_named(folder: &Path, prefixes: &[&str]) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in
        fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))?
    {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_uppercase();
        if !prefixes.iter().any(|prefix| name.starts_with(prefix)) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            files.extend(files_named(&entry.path(), &[""])?);
        } else {
            files.push(entry.path());
        }
    }
    Ok(files)
}

fn bundled_in(package: &Value) -> impl Iterator<Item = &'static Bundled> {
    BUNDLED
        .iter()
        .filter(|bundled| package["name"] == bundled.in_crate)
}

/// Returns the name and version, as in `heed v0.22.1`.
fn title(package: &Value) -> String {
    format!("{} v{}", field(package, "name"), field(package, "version"))
}

fn field<'a>(package: &'a Value, name: &str) -> &'a str {
    package[name].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standard_text_is_used_only_if_it_is_sufficient() {
        assert_eq!(standard_licence("MIT/Apache-2.0"), Some("Apache-2.0"));
        assert_eq!(standard_licence("MIT AND BSD-3-Clause"), None);
        assert_eq!(standard_licence(""), None);
    }
}
