//! The program that this binary acts as: `quorate`, `etcdctl` or `etcd`.

/// The program whose command-line conventions apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Personality {
    Quorate,
    Etcdctl,
    Etcd,
}

impl Personality {
    /// The program's name in texts.
    pub const fn program(self) -> &'static str {
        match self {
            Self::Quorate => "quorate",
            Self::Etcdctl => "etcdctl",
            Self::Etcd => "etcd",
        }
    }
}
