//! Upper limits of the watch loads, which catch typing errors.

pub(crate) const STREAMS_MAX: usize = 1_000_000;

pub(crate) const WATCHERS_PER_STREAM_MAX: usize = 1_000_000;
