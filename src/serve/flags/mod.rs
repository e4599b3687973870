//! Which flags the server has.
//!
//! - [`table`] has the current flags, and explains how to add one.
//! - [`former`] has the flags of earlier releases of etcd.
//! - [`definition`] has the parts of an entry: its type, syntax and support.

mod definition;
pub(super) mod former;
mod table;

pub(super) use definition::{
    Flag, FlagType, List, OptionalPath, Successor, Support, Syntax, TypedFlag, Value,
};
pub(super) use table::*;

/// Returns all flags, first those in [`SECTIONS`].
pub(crate) fn all() -> impl Iterator<Item = &'static Flag> {
    settable().chain(IGNORED)
}

/// Returns the flags that the environment and the configuration file can set.
pub(crate) fn settable() -> impl Iterator<Item = &'static Flag> {
    shown().chain(former::ALL)
}

/// Returns the flags that the help text shows.
pub(crate) fn shown() -> impl Iterator<Item = &'static Flag> {
    SECTIONS.iter().flat_map(|section| section.flags).copied()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_are_unique() {
        let names: BTreeSet<_> = all().map(|flag| flag.name).collect();
        assert_eq!(names.len(), all().count());
    }

    #[test]
    fn name_variable_and_file_key_come_from_the_constant() {
        let flag = MAX_TXN_OPS;
        assert_eq!(
            (flag.name, flag.env_name().as_str(), flag.file_key),
            ("max-txn-ops", "ETCD_MAX_TXN_OPS", Some("max-txn-ops"))
        );
    }

    #[test]
    fn every_default_is_valid() {
        for flag in all() {
            assert_eq!(
                flag.syntax.parse(flag.default).err(),
                None,
                "--{}",
                flag.name
            );
        }
    }

    #[test]
    fn help_lines_are_imperative_sentences_without_a_full_stop() {
        for flag in shown() {
            assert!(
                flag.help.starts_with(|c: char| c.is_ascii_uppercase()),
                "--{}",
                flag.name
            );
            assert!(!flag.help.ends_with('.'), "--{}", flag.name);
        }
    }
}
