//! The reference model of a watcher: a filter over the revisions of the store.

use quorate_proto::{
    etcdserverpb::{WatchCreateRequest, watch_create_request::FilterType},
    mvccpb::{Event, event::EventType},
};

use super::{model::Past, span::Span};

/// A watcher that was created.
#[derive(Clone, Debug)]
pub struct Watcher {
    span: Span,
    no_put: bool,
    no_delete: bool,
    prev_kv: bool,
    /// The first revision whose events it receives.
    from: i64,
}

impl Watcher {
    /// Creates a watcher while the store is at revision `current`.
    ///
    /// Without a start revision, or with a future one, it receives only events after `current`.
    pub fn new(request: &WatchCreateRequest, current: i64) -> Self {
        let start = request.start_revision;
        Self {
            span: Span::of_watch(&request.key, &request.range_end),
            no_put: request.filters.contains(&FilterType::Noput.into()),
            no_delete: request.filters.contains(&FilterType::Nodelete.into()),
            prev_kv: request.prev_kv,
            from: if start == 0 || start > current {
                start.max(current + 1)
            } else {
                start
            },
        }
    }

    /// Whether the request must be refused: its range is empty or its start revision is negative.
    pub(crate) fn is_invalid(request: &WatchCreateRequest) -> bool {
        request.start_revision < 0 || Span::of_watch(&request.key, &request.range_end).is_empty()
    }

    /// Returns the first revision whose events it receives.
    pub fn from(&self) -> i64 {
        self.from
    }

    fn matches(&self, event: &Event) -> bool {
        let filtered = match event.r#type() {
            EventType::Put => self.no_put,
            EventType::Delete => self.no_delete,
        };
        !filtered
            && event
                .kv
                .as_ref()
                .is_some_and(|kv| self.span.contains(&kv.key))
    }

    /// Whether the revision has events for this watcher. Ignores its start revision.
    pub(crate) fn has_events(&self, past: &Past, revision: i64) -> bool {
        past.events(revision)
            .iter()
            .any(|event| self.matches(event))
    }

    /// Returns the events of a revision for this watcher. Ignores its start revision.
    ///
    /// `prev_kv` is the value before the revision. It is missing if the revision created the key.
    pub fn events(&self, past: &Past, revision: i64) -> Vec<Event> {
        let wanted = past
            .events(revision)
            .iter()
            .filter(|event| self.matches(event));
        wanted
            .map(|event| self.with_prev_kv(past, revision, event))
            .collect()
    }

    fn with_prev_kv(&self, past: &Past, revision: i64, event: &Event) -> Event {
        let mut event = event.clone();
        if let Some(kv) = event
            .kv
            .as_ref()
            .filter(|kv| self.prev_kv && kv.create_revision != revision)
        {
            event.prev_kv = past.at(revision - 1).get(&kv.key).cloned();
        }
        event
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use quorate_proto::etcdserverpb::{DeleteRangeRequest, PutRequest};

    use super::{
        super::{history::Call, model::Model},
        *,
    };

    fn store() -> Model {
        let mut model = Model::default();
        let put = |key: &'static str, value: &'static str| {
            Call::Put(PutRequest {
                key: key.into(),
                value: value.into(),
                ..PutRequest::default()
            })
        };
        for call in [put("a", "1"), put("b", "2"), put("a", "3")] {
            model.apply(&call).unwrap();
        }
        let all = DeleteRangeRequest {
            key: "a".into(),
            range_end: "z".into(),
            prev_kv: false,
        };
        model.apply(&Call::DeleteRange(all)).unwrap();
        model
    }

    fn received(request: &WatchCreateRequest, current: i64) -> Vec<(i64, Bytes)> {
        let model = store();
        let watcher = Watcher::new(request, current);
        let events =
            (watcher.from()..=5).flat_map(|revision| watcher.events(model.past(), revision));
        events
            .map(|event| event.kv.unwrap())
            .map(|kv| (kv.mod_revision, kv.key))
            .collect()
    }

    fn request(key: &'static str, end: &'static str, start_revision: i64) -> WatchCreateRequest {
        WatchCreateRequest {
            key: key.into(),
            range_end: end.into(),
            start_revision,
            ..WatchCreateRequest::default()
        }
    }

    #[test]
    fn events_begin_at_the_start_revision() {
        assert_eq!(
            received(&request("a", "", 0), 3),
            [(4, "a".into()), (5, "a".into())]
        );
        assert_eq!(received(&request("a", "", 5), 3), [(5, "a".into())]);
        assert_eq!(
            received(&request("", "\0", 3), 5),
            [
                (3, "b".into()),
                (4, "a".into()),
                (5, "a".into()),
                (5, "b".into())
            ]
        );
    }

    #[test]
    fn filters_drop_puts_or_deletes() {
        let filtered = |filter: FilterType| WatchCreateRequest {
            filters: vec![filter.into()],
            ..request("a", "c", 4)
        };
        assert_eq!(
            received(&filtered(FilterType::Noput), 5),
            [(5, "a".into()), (5, "b".into())]
        );
        assert_eq!(
            received(&filtered(FilterType::Nodelete), 5),
            [(4, "a".into())]
        );
    }

    #[test]
    fn prev_kv_is_the_value_before_the_revision() {
        let model = store();
        let watcher = Watcher::new(
            &WatchCreateRequest {
                prev_kv: true,
                ..request("a", "", 1)
            },
            5,
        );
        let previous = |revision| {
            watcher.events(model.past(), revision)[0]
                .prev_kv
                .clone()
                .map(|kv| kv.value)
        };
        assert_eq!(
            [previous(2), previous(4), previous(5)],
            [None, Some("1".into()), Some("3".into())]
        );
        let deleted = &watcher.events(model.past(), 5)[0];
        assert_eq!(
            deleted.kv.as_ref().unwrap().version,
            0,
            "of a deleted key there is only its name and when"
        );
    }

    #[test]
    fn empty_range_or_negative_start_is_invalid() {
        assert!(
            Watcher::is_invalid(&request("b", "a", 0))
                && Watcher::is_invalid(&request("a", "", -1))
        );
        assert!(!Watcher::is_invalid(&request("", "\0", 0)));
    }
}
