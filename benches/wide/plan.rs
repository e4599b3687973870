//! The rows of the table, as the files in `rows` describe them.

use std::fs::File;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::Value;

use crate::data::SHAPES;

/// Reads come first, while both servers still have the same history.
const FILES: [&str; 4] = ["reads", "writes", "cluster", "offline"];
const ETCDCTL_FORMATS: [&str; 4] = ["-w json", "-w fields", "-w table", "-w protobuf"];
const LAYOUTS: [&str; 6] = [
    "-o table",
    "-o json",
    "-o ndjson",
    "-o yaml",
    "-o csv",
    "-o plain",
];

/// Steps that together leave the server as they found it. Each is a row, unless it prepares others.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Group {
    pub name: String,
    #[serde(default)]
    pub on: Servers,
    /// The row to compare with, if etcd has no counterpart.
    pub baseline: Option<String>,
    /// The program of etcd that has these commands, if it is not `etcdctl`.
    pub tool: Option<String>,
    /// The flags that select output formats, if they are not the usual ones.
    formats: Option<Vec<String>>,
    /// Whether the group runs for each shape of data.
    #[serde(default)]
    shapes: bool,
    /// How often the steps are repeated.
    #[serde(default = "one")]
    pub rounds: usize,
    /// How many calls each step sends in a round.
    #[serde(default = "one")]
    pub calls: usize,
    pub steps: Vec<Step>,
}

/// The servers that a group needs.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Servers {
    #[default]
    Member,
    Cluster,
    /// One member with the v2 API.
    V2,
}

#[derive(Clone, Deserialize)]
pub(crate) struct Step {
    #[serde(flatten)]
    pub action: Action,
    /// The name of the row, if the action does not explain it.
    name: Option<String>,
    /// The request of a method, or the form of a v2 call.
    #[serde(default)]
    pub with: Value,
    /// Replaces [`Group::calls`].
    pub calls: Option<usize>,
    /// A pointer into the response. The later calls with the same number get that value as `$kept`.
    pub keep: Option<String>,
    /// Whether the kept value is sent as a token.
    #[serde(default)]
    pub authorized: bool,
    /// A command is interrupted when it rests. A call stays open until the end of the round.
    #[serde(default)]
    pub endless: bool,
    /// Whether the command runs in a terminal.
    #[serde(default)]
    pub terminal: bool,
    /// Whether the row measures a refusal.
    #[serde(default)]
    pub refused: bool,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Action {
    /// A method, such as `KV/Range`.
    Call(String),
    /// The HTTP method and the path of a key in the v2 API.
    V2(String),
    /// A command with its arguments, as a line of `sh`.
    Run(String),
    /// A line of `sh` that is not measured.
    Sh(String),
}

/// The way in which a group reaches the server, or prints its results.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Interface {
    Grpc,
    Json,
    GrpcProxy,
    Gateway,
    V2,
    /// A command with these flags. They are empty for the default format.
    Format(String),
}

/// A group with one shape of data and one interface.
pub(crate) struct Run {
    pub group: Group,
    pub shape: &'static str,
    pub interface: Interface,
}

/// Returns the runs whose title has all the words of one filter. Without filters, it returns all.
pub(crate) fn runs(filters: &[String]) -> Result<Vec<Run>> {
    let mut runs = Vec::new();
    for name in FILES {
        let path = format!("{}/wide/rows/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
        let groups: Vec<Group> = yaml_serde::from_reader(File::open(&path)?).context(path)?;
        for group in groups {
            let shapes = if group.shapes { &SHAPES[..] } else { &[""] };
            for shape in shapes {
                runs.extend(group.interfaces().into_iter().map(|interface| Run {
                    group: group.clone(),
                    shape,
                    interface,
                }));
            }
        }
    }
    runs.retain(|run| {
        let title = run.title();
        let matches = |filter: &String| filter.split(' ').all(|word| title.contains(word));
        filters.is_empty() || filters.iter().any(matches)
    });
    ensure!(!runs.is_empty(), "no group matches {filters:?}");
    Ok(runs)
}

impl Group {
    fn interfaces(&self) -> Vec<Interface> {
        let has_calls = self
            .steps
            .iter()
            .any(|step| matches!(step.action, Action::Call(_)));
        let is_own = self.baseline.is_some();
        if self.on == Servers::V2 {
            return vec![Interface::V2];
        }
        if has_calls && is_own {
            // Our own services have no JSON, and `grpc-proxy` does not forward them.
            return vec![Interface::Grpc, Interface::Gateway];
        }
        if has_calls {
            use Interface::{Gateway, Grpc, GrpcProxy, Json};
            return vec![Grpc, Json, GrpcProxy, Gateway];
        }
        let of_etcdctl = if is_own { &[][..] } else { &ETCDCTL_FORMATS };
        let usual = of_etcdctl.iter().chain(&LAYOUTS).map(|it| (*it).to_owned());
        let formats = self.formats.clone().unwrap_or_else(|| usual.collect());
        let all = [String::new()].into_iter().chain(formats);
        all.map(Interface::Format).collect()
    }
}

impl Interface {
    pub(crate) fn name(&self) -> &str {
        match self {
            Self::Grpc => "gRPC",
            Self::Json => "JSON",
            Self::GrpcProxy => "grpc-proxy",
            Self::Gateway => "gateway",
            Self::V2 => "v2",
            Self::Format(flags) if flags.is_empty() => "default",
            Self::Format(flags) => flags,
        }
    }
}

impl Run {
    pub(crate) fn title(&self) -> String {
        let interface = self.interface.name();
        format!("{} {} [{interface}]", self.group.name, self.shape)
    }

    /// Whether etcd can run it too.
    pub(crate) fn has_counterpart(&self) -> bool {
        self.group.baseline.is_none() && !self.interface.name().starts_with("-o")
    }

    /// Returns the name of the row of a step.
    pub(crate) fn row(&self, step: &Step) -> String {
        let (Action::Call(text) | Action::V2(text) | Action::Run(text) | Action::Sh(text)) =
            &step.action;
        let name = step.name.as_ref().unwrap_or(text);
        name.replace("{shape}", self.shape)
    }
}

fn one() -> usize {
    1
}
