//! The settings of a member that manages its membership: `--join` and the flags around it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
    time::Duration,
};

use quorate_proto::authpb::Permission;
use quorate_state::membership::parse_url;

/// How a member finds its cluster, and when it may stop.
#[derive(Clone, Debug)]
pub struct JoinConfig {
    pub list: JoinList,
    /// Authenticates the members to each other. Empty if peer certificates do that.
    pub secret: Secret,
    /// While this file exists, the member founds no cluster.
    pub no_founding_file: Option<PathBuf>,
    /// How long a stop is delayed while it would cost the quorum.
    pub stop_wait: Duration,
}

/// The peer URLs that a member without data asks.
#[derive(Clone, Debug)]
pub enum JoinList {
    /// In ascending order. The cluster may have further members.
    Fixed(Vec<String>),
    /// A file that names all members, and may change while they run.
    File(PathBuf),
}

/// A text that `Debug` hides.
#[derive(Clone, Default)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("..")
    }
}

/// The users and roles that are created before authentication is enabled.
#[derive(Clone, Debug, Default)]
pub struct InitialUsers {
    pub users: Vec<InitialUser>,
    /// The permissions of each role.
    pub roles: BTreeMap<String, Vec<Permission>>,
}

/// One of the [`InitialUsers`].
#[derive(Clone, Debug)]
pub struct InitialUser {
    pub name: String,
    /// Without a password, only a certificate can name the user.
    pub password: Option<Secret>,
    pub roles: BTreeSet<String>,
}

impl JoinList {
    /// Returns the URLs in ascending order. In a file, commas or white space separate them.
    ///
    /// # Errors
    /// If the file cannot be read, is empty, or has an invalid URL.
    pub fn read(&self) -> Result<Vec<String>, String> {
        let path = match self {
            Self::Fixed(urls) => return Ok(urls.clone()),
            Self::File(path) => path,
        };
        let failure = |why: &dyn fmt::Display| format!("--join-file={}: {why}", path.display());
        let text = quorate_net::text::read(path).map_err(|error| failure(&error))?;
        let mut urls = BTreeSet::new();
        for url in text.split(',').flat_map(str::split_whitespace) {
            parse_url(url).map_err(|error| failure(&error))?;
            urls.insert(url.to_owned());
        }
        if urls.is_empty() {
            return Err(failure(&"it has no URL"));
        }
        Ok(urls.into_iter().collect())
    }
}
