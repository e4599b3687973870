//! Reads the files of `quorate apply` and of `--initial-users-file`.
//!
//! | module | purpose |
//! |---|---|
//! | [`yaml`] | turns the text into nodes that know their lines |
//! | [`parts`], [`users`] | turn the nodes into a [`State`] |
//! | [`values`] | fetches passwords and values from other files and from variables |
//!
//! A cut YAML file is often valid. So a part without a value is an error, and a file that begins
//! with [`FIRST_LINE`] must end with [`LAST_LINE`].

mod parts;
#[cfg(test)]
pub(super) mod tests;
mod users;
mod values;
mod yaml;

use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

use parts::Documents;
use quorate_net::text;
use users::Form;
pub(super) use values::FILE_BYTES_MAX;
use values::{Sources, Variables, read_limited};

use super::{
    error::{ApplyError, Place, Result},
    state::State,
};

pub(super) const FIRST_LINE: &str = "# begin";
pub(super) const LAST_LINE: &str = "# end";

/// Joins any number of files into one state.
pub struct Reader {
    documents: Documents,
    variables: Variables,
}

impl Reader {
    /// `variables` returns the value of an environment variable.
    pub fn new(variables: fn(&str) -> Option<OsString>) -> Self {
        Self {
            documents: Documents::default(),
            variables,
        }
    }

    /// Like [`Self::new`], for `--initial-users-file`. It accepts blank users and fields.
    pub fn for_initial_users(variables: fn(&str) -> Option<OsString>) -> Self {
        let mut reader = Self::new(variables);
        reader.documents.form_of_users = Form::Initial;
        reader
    }

    /// Reads a file, or the YAML files in a folder. Hidden files and subfolders are left out.
    ///
    /// # Errors
    /// Those of [`Self::add_stream`], or the folder has no such file.
    pub fn add_path(&mut self, path: &Path) -> Result<()> {
        if !path.is_dir() {
            return self.add_file(path, path);
        }
        // Kubernetes replaces this link to update a volume. Its target has the files of one version.
        let folder = match path.join("..data").canonicalize() {
            Ok(version) => version,
            Err(_) => path.to_owned(),
        };
        for name in yaml_files(&folder).map_err(unreadable(path))? {
            self.add_file(&path.join(&name), &folder.join(&name))?;
        }
        Ok(())
    }

    /// Reads a file with this `name` from a stream. Its relative paths begin at `folder`.
    ///
    /// # Errors
    /// It cannot be read, has a mistake, or repeats an item of an earlier file.
    pub fn add_stream(&mut self, name: &Path, folder: &Path, source: impl Read) -> Result<()> {
        let bytes = read_limited(text::reader(source)).map_err(unreadable(name))?;
        let file: Arc<str> = name.to_string_lossy().into();
        let place = |line| Place {
            file: file.clone(),
            line,
        };
        let content = str::from_utf8(&bytes).map_err(|error| {
            let lines = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n');
            place(lines.count()).invalid(text::NOT_UNICODE)
        })?;

        let mut lines = content.trim_end().split(['\r', '\n']).map(str::trim_end);
        if lines.next() == Some(FIRST_LINE) && lines.next_back() != Some(LAST_LINE) {
            return Err(place(content.lines().count()).invalid(format_args!(
                "the file seems to be cut: after the first line {FIRST_LINE:?}, the last one must \
                 be {LAST_LINE:?}"
            )));
        }
        let documents = yaml::parse(&file, content)?;
        if documents.is_empty() {
            return Err(place(1).invalid("the file is empty; fill it or remove it"));
        }
        let variables = self.variables;
        for document in &documents {
            self.documents
                .add(document, Sources { folder, variables })?;
        }
        Ok(())
    }

    /// Returns what all files have stated.
    pub fn finish(self) -> State {
        self.documents.state
    }

    fn add_file(&mut self, name: &Path, path: &Path) -> Result<()> {
        let source = File::open(path).map_err(unreadable(name))?;
        self.add_stream(name, path.parent().unwrap_or(Path::new("")), source)
    }
}

/// Returns the names of the YAML files in a folder, in ascending order.
fn yaml_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        let name = PathBuf::from(entry?.file_name());
        let is_hidden = name.as_os_str().as_encoded_bytes().starts_with(b".");
        let extension = name.extension().unwrap_or_default().to_ascii_lowercase();
        if !is_hidden && (extension == "yaml" || extension == "yml") {
            names.push(name);
        }
    }
    if names.is_empty() {
        let reason = "the folder has no file that ends with .yaml or .yml";
        return Err(io::Error::new(io::ErrorKind::NotFound, reason));
    }
    names.sort();
    Ok(names)
}

fn unreadable(path: &Path) -> impl Fn(io::Error) -> ApplyError {
    move |cause| ApplyError::Unreadable {
        path: path.to_owned(),
        cause,
    }
}
