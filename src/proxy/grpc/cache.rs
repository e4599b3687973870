//! The responses to recent serializable reads.
//!
//! A read reserves its entry before it is forwarded. A write removes reservations too, so a slow
//! read cannot store a value that the write has replaced.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use bytes::Bytes;

use super::wire::CallerMetadata;

/// Limits of the cache. The oldest entries are removed to keep them.
const ENTRIES_MAX: usize = 2048;
const BYTES_MAX: usize = 64 * 1024 * 1024;

/// The key of a cache entry: the client's credentials and its encoded request.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Name {
    pub caller: CallerMetadata,
    pub request: Bytes,
}

#[derive(Default)]
pub(crate) struct Cache {
    entries: HashMap<Name, Entry>,
    bytes: usize,
    lifetime: Duration,
    pub hits: u64,
    pub misses: u64,
}

struct Entry {
    keys: Keys,
    /// The number of the cache miss that reserved this entry.
    ticket: u64,
    reserved_at: Instant,
    response: Option<Bytes>,
    bytes: usize,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Lookup {
    Hit(Bytes),
    /// The response is not cached. The number identifies the reservation for [`Cache::fill`].
    Miss(u64),
}

/// The keys from `start` to before `end`.
pub(crate) struct Keys {
    start: Bytes,
    end: Option<Bytes>,
}

impl Keys {
    /// Reads the key and range end of a request.
    pub(crate) fn new(key: &Bytes, range_end: &Bytes) -> Self {
        let end = match range_end[..] {
            [] => Some([&key[..], &[0]].concat().into()),
            [0] => None,
            _ => Some(range_end.clone()),
        };
        Self {
            start: key.clone(),
            end,
        }
    }

    fn overlaps(&self, other: &Self) -> bool {
        self.end.as_ref().is_none_or(|end| other.start < *end)
            && other.end.as_ref().is_none_or(|end| self.start < *end)
    }
}

impl Cache {
    pub(crate) fn new(lifetime: Duration) -> Self {
        Self {
            lifetime,
            ..Self::default()
        }
    }

    pub(crate) fn entry_count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the cached response, or else reserves an entry. Concurrent reads share a
    /// reservation.
    pub(crate) fn look_up(&mut self, name: &Name, keys: Keys, now: Instant) -> Lookup {
        let fresh = self
            .entries
            .get(name)
            .filter(|entry| now.duration_since(entry.reserved_at) < self.lifetime);
        if let Some(response) = fresh.and_then(|entry| entry.response.clone()) {
            self.hits += 1;
            return Lookup::Hit(response);
        }
        self.misses += 1;
        if let Some(reserved) = fresh {
            return Lookup::Miss(reserved.ticket);
        }
        if !self.lifetime.is_zero() {
            let entry = Entry {
                keys,
                ticket: self.misses,
                reserved_at: now,
                response: None,
                bytes: name.request.len(),
            };
            self.bytes += entry.bytes;
            if let Some(expired) = self.entries.insert(name.clone(), entry) {
                self.bytes -= expired.bytes;
            }
            self.keep_limits();
        }
        Lookup::Miss(self.misses)
    }

    /// Stores a response, if its reservation still exists.
    pub(crate) fn fill(&mut self, name: &Name, ticket: u64, response: &Bytes) {
        if let Some(entry) = self
            .entries
            .get_mut(name)
            .filter(|entry| entry.ticket == ticket && entry.response.is_none())
        {
            entry.response = Some(response.clone());
            entry.bytes += response.len();
            self.bytes += response.len();
            self.keep_limits();
        }
    }

    pub(crate) fn invalidate(&mut self, written: &Keys) {
        self.remove(|entry| entry.keys.overlaps(written));
    }

    pub(crate) fn clear(&mut self) {
        self.remove(|_| true);
    }

    /// Removes the older half of the entries when a limit is exceeded. Doing so in bulk spares most
    /// reads a search for the oldest entry.
    fn keep_limits(&mut self) {
        while self.entries.len() > ENTRIES_MAX || self.bytes > BYTES_MAX {
            // Tickets count the misses, so the newest one is at most their number.
            let oldest = self.entries.values().map(|entry| entry.ticket).min();
            let middle = oldest.unwrap_or(0).midpoint(self.misses);
            self.remove(|entry| entry.ticket <= middle);
        }
    }

    fn remove(&mut self, matches: impl Fn(&Entry) -> bool) {
        for (_, removed) in self.entries.extract_if(|_, entry| matches(entry)) {
            self.bytes -= removed.bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIFETIME: Duration = Duration::from_secs(1);

    fn name(key: usize) -> Name {
        Name {
            caller: CallerMetadata::default(),
            request: key.to_string().into(),
        }
    }

    fn keys(key: usize) -> Keys {
        Keys::new(&name(key).request, &Bytes::new())
    }

    fn miss(cache: &mut Cache, key: usize, now: Instant) -> u64 {
        let Lookup::Miss(ticket) = cache.look_up(&name(key), keys(key), now) else {
            panic!("{key} is cached")
        };
        ticket
    }

    #[test]
    fn read_that_overlaps_a_write_is_not_stored_and_entries_expire() {
        let mut cache = Cache::new(LIFETIME);
        let now = Instant::now();
        let before = miss(&mut cache, 1, now);
        cache.invalidate(&keys(1));
        let after = miss(&mut cache, 1, now);
        cache.fill(&name(1), before, &"old".into());
        cache.fill(&name(1), after, &"new".into());
        cache.invalidate(&keys(10));
        assert_eq!(
            cache.look_up(&name(1), keys(1), now),
            Lookup::Hit("new".into())
        );
        miss(&mut cache, 1, now + LIFETIME);
    }

    #[test]
    fn limits_are_kept() {
        for (response, most) in [
            (Bytes::new(), ENTRIES_MAX),
            (vec![0; BYTES_MAX / 64].into(), 64),
        ] {
            let mut cache = Cache::new(LIFETIME);
            let now = Instant::now();
            for key in 0..2 * most {
                let ticket = miss(&mut cache, key, now);
                cache.fill(&name(key), ticket, &response);
                assert!((1..=most).contains(&cache.entry_count()));
            }
            cache.clear();
            assert_eq!(cache.bytes, 0);
        }
    }
}
