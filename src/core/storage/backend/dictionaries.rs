//! The cache of decompression dictionaries that all read transactions of a store share.

use std::sync::OnceLock;

use zstd::zstd_safe::DDict;

/// The dictionaries of one store by their numbers, prepared at their first use.
#[derive(Default)]
pub struct Dictionaries(pub(super) OnceLock<Box<[OnceLock<DDict<'static>>]>>);
