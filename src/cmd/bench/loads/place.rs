//! The arguments that say where a load writes.

use anyhow::ensure;
use quorate_bench::{Place, Usage};

pub(super) const PREFIX_DEFAULT: &str = "/quorate-bench/";

#[derive(clap::Args, Clone, Debug)]
pub(crate) struct PlaceArgs {
    /// Write into a new directory below this prefix, and delete that afterwards; by default
    /// /quorate-bench/, and none under the name benchmark
    #[arg(long, value_parser = clap::builder::NonEmptyStringValueParser::new())]
    prefix: Option<String>,
    /// Write directly below the prefix, which must have no keys, and leave the keys there
    #[arg(long)]
    keep: bool,
    /// Like --keep, but use and overwrite the keys that the prefix has
    #[arg(long)]
    overwrite: bool,
    /// Overwrite keys such as 00000000 outside any prefix, and leave them there
    #[arg(long, conflicts_with = "prefix")]
    no_prefix: bool,
}

impl PlaceArgs {
    /// Returns the place of a load that etcd's tool has too. Scripts for that tool read its keys
    /// afterwards, so they get no prefix.
    pub(super) fn of_keys(&self, as_benchmark: bool) -> Place {
        if self.no_prefix || (as_benchmark && self.prefix.is_none()) {
            return Place::without_prefix();
        }
        self.below_prefix()
    }

    /// Returns the place of Kubernetes objects. Their loads delete whole directories.
    pub(super) fn of_objects(&self) -> anyhow::Result<Place> {
        ensure!(
            !self.no_prefix,
            "this load needs a prefix: leave out --no-prefix"
        );
        Ok(self.below_prefix())
    }

    /// Returns the arguments with `--keep`.
    pub(super) fn kept(&self) -> Self {
        Self {
            keep: true,
            ..self.clone()
        }
    }

    fn below_prefix(&self) -> Place {
        let usage = if self.overwrite {
            Usage::Shared
        } else if self.keep {
            Usage::Kept
        } else {
            Usage::Temporary
        };
        Place {
            prefix: self.prefix.as_deref().unwrap_or(PREFIX_DEFAULT).to_owned(),
            usage,
        }
    }
}
