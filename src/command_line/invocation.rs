//! Finds out which program a command line calls, because one binary replaces several.

use std::{env, ffi::OsString, path::Path};

/// A program that this binary is, or replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    Quorate,
    Etcd,
    Etcdctl,
    Etcdutl,
    /// etcd's load generator.
    Benchmark,
}

impl Program {
    /// Returns etcd's program of this name, if there is one.
    fn of_etcd(name: &str) -> Option<Self> {
        match name {
            "etcd" => Some(Self::Etcd),
            "etcdctl" => Some(Self::Etcdctl),
            "etcdutl" => Some(Self::Etcdutl),
            "benchmark" => Some(Self::Benchmark),
            _ => None,
        }
    }
}

/// The command line of this process.
#[derive(Debug)]
pub struct Invocation {
    pub program: Program,
    args: Vec<OsString>,
}

impl Invocation {
    /// Reads the command line. The name of the binary selects one of etcd's programs. Under any
    /// other name, the first argument may select one, as in `quorate etcdctl get key`.
    pub fn of_process() -> Self {
        let mut words = env::args_os().peekable();
        let path = words.next().unwrap_or_default();
        let by_name = || Program::of_etcd(Path::new(&path).file_name()?.to_str()?);
        let program = by_name().or_else(|| {
            let program = Program::of_etcd(words.peek()?.to_str()?)?;
            words.next();
            Some(program)
        });
        Self {
            program: program.unwrap_or(Program::Quorate),
            args: words.collect(),
        }
    }

    /// Returns the arguments after the program's name.
    pub fn args(&self) -> &[OsString] {
        &self.args
    }

    /// Returns the first argument, which may name a command, and those after it. The name is empty
    /// if there is no argument, or if it is not UTF-8.
    pub fn command(&self) -> (&str, &[OsString]) {
        match self.args.split_first() {
            Some((name, rest)) => (name.to_str().unwrap_or_default(), rest),
            None => ("", &[]),
        }
    }
}
