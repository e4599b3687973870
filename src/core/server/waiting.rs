//! Why a process serves no clients yet. `/readyz` shows it, and `status` and `doctor` read it there.

use std::{
    fmt::{self, Display},
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use quorate_proto::NOT_SERVING;

type Text = dyn Display + Send + Sync;

/// The reasons that hold now. Clones share them.
#[derive(Clone, Default)]
pub struct Waiting {
    reasons: Arc<Mutex<Vec<Weak<Text>>>>,
}

/// A reason to wait. It holds until this is dropped.
#[must_use = "the reason ends when this is dropped"]
pub struct Reason {
    _text: Arc<Text>,
}

impl Waiting {
    /// Adds a reason, such as "it converts the files of etcd". The text is formatted anew for each
    /// probe, so it may show progress.
    ///
    /// Probes need no login. So the text must not contain keys, values, users or secrets.
    pub fn because(&self, text: impl Display + Send + Sync + 'static) -> Reason {
        let text: Arc<Text> = Arc::new(text);
        let mut reasons = self.reasons.lock();
        reasons.retain(|reason| reason.strong_count() > 0);
        reasons.push(Arc::downgrade(&text));
        Reason { _text: text }
    }
}

/// Writes [`NOT_SERVING`] and all reasons, the oldest first.
impl Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A text may take other locks while it is formatted.
        let reasons = self.reasons.lock().clone();
        let reasons = reasons.iter().filter_map(Weak::upgrade);
        let texts: Vec<_> = reasons.map(|text| text.to_string()).collect();
        if texts.is_empty() {
            write!(f, "{NOT_SERVING}: it is starting")
        } else {
            write!(f, "{NOT_SERVING}: {}", texts.join("; "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_is_shown_until_it_is_dropped() {
        let waiting = Waiting::default();
        let first = waiting.because("one");
        let second = waiting.clone().because("two");
        assert_eq!(waiting.to_string(), format!("{NOT_SERVING}: one; two"));
        drop(first);
        assert_eq!(waiting.to_string(), format!("{NOT_SERVING}: two"));
        drop(second);
        assert!(waiting.to_string().ends_with(": it is starting"));
    }
}
