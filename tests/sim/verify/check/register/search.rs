//! Searches for an order of the operations on a key: the algorithm of Wing and Gong, with Lowe's
//! memory of visited states.
//!
//! A search state consists of the steps placed so far and the value of the key after them. A
//! step may come next if it began before any other remaining step ended. Three rules keep the
//! search small:
//!
//! - A read that fits the current value is placed at once. It changes nothing for the others, so
//!   nothing is lost.
//! - Only writes are tried in different orders. A write that changes nothing now is not placed at
//!   once, because it may be needed later.
//! - An optional step (one without a response) is placed only if the step right after it would have
//!   a different result without it. Any other optional step can be removed from an order.

use std::collections::{HashMap, HashSet};

use super::super::super::history::Moment;

/// The state of the key: the number of its value and its lease. `None` if it does not exist.
pub(crate) type State = Option<(u32, i64)>;

/// One thing that an operation observes of the key or does to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Absent,
    Present,
    /// The key exists with this value and lease.
    Exactly(u32, i64),
    Value(u32),
    /// The key exists with a different value.
    OtherValue(u32),
    /// The key does not exist, or has a different value.
    NotValue(u32),
    /// The key does not exist, or has this value.
    NoneOrValue(u32),
    Put(u32, i64),
    /// Changes only the value (`PutValue`) or only the lease (`PutLease`). The key must exist.
    PutValue(u32),
    PutLease(i64),
    Delete,
    /// Deletes the key if it is attached to this lease.
    DeleteLeased(i64),
}

/// An operation, reduced to one key.
#[derive(Clone, Debug)]
pub(crate) struct Step {
    pub begun: Moment,
    /// `None` for an optional step: it takes effect at any later time, or never.
    pub ended: Option<Moment>,
    /// The possible courses of the operation. One of them happens.
    pub alternatives: Vec<Vec<Action>>,
}

/// The result of a search. Steps are named by their index.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Ordered,
    /// The longest prefix has `placed` steps, and none of `stuck` can follow.
    Impossible {
        stuck: Vec<usize>,
        placed: usize,
    },
    GaveUp,
}

fn apply(action: Action, state: State) -> Option<State> {
    let keep = |holds: bool| holds.then_some(state);
    match action {
        Action::Absent => keep(state.is_none()),
        Action::Present => keep(state.is_some()),
        Action::Exactly(value, lease) => keep(state == Some((value, lease))),
        Action::Value(value) => keep(state.is_some_and(|(is, _)| is == value)),
        Action::OtherValue(value) => keep(state.is_some_and(|(is, _)| is != value)),
        Action::NotValue(value) => keep(state.is_none_or(|(is, _)| is != value)),
        Action::NoneOrValue(value) => keep(state.is_none_or(|(is, _)| is == value)),
        Action::Put(value, lease) => Some(Some((value, lease))),
        Action::PutValue(value) => state.map(|(_, lease)| Some((value, lease))),
        Action::PutLease(lease) => state.map(|(value, _)| Some((value, lease))),
        Action::Delete => Some(None),
        Action::DeleteLeased(lease) => Some(state.filter(|(_, of)| *of != lease)),
    }
}

/// A possible prefix of the order, and the state of the key after it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Prefix {
    /// All required steps before this one are placed. They are ordered by their start.
    low: u32,
    /// The placed required steps from `low` on, in order.
    beyond: Vec<u32>,
    /// The placed optional steps, in order.
    optional: Vec<u32>,
    state: State,
    /// The state before the last optional step, if no other step followed yet. The next step must
    /// have a different result than it would have had there.
    without: Option<State>,
}

struct Search<'a> {
    steps: &'a [Step],
    /// Indexes of the required steps, ordered by their start.
    required: Vec<usize>,
    optional: Vec<usize>,
    /// Positions in `optional` of lease ends, by lease, and of other steps whose result depends on
    /// the state.
    ends: HashMap<i64, Vec<u32>>,
    dependent: Vec<u32>,
}

pub(crate) fn search(steps: &[Step], steps_max: usize) -> Verdict {
    let by_begin = |wanted: fn(&Step) -> bool| {
        let mut found: Vec<usize> = (0..steps.len())
            .filter(|step| wanted(&steps[*step]))
            .collect();
        found.sort_by_key(|step| steps[*step].begun);
        found
    };
    let required = by_begin(|step| step.ended.is_some());
    let optional = by_begin(|step| step.ended.is_none());
    let mut ends = HashMap::<i64, Vec<u32>>::new();
    let mut dependent = Vec::new();
    for (at, step) in (0..).zip(&optional) {
        let alternatives = &steps[*step].alternatives;
        if let [alternative] = alternatives.as_slice()
            && let [Action::DeleteLeased(lease)] = alternative.as_slice()
        {
            ends.entry(*lease).or_default().push(at);
        } else if depends_on_state(&steps[*step]) {
            dependent.push(at);
        }
    }
    Search {
        steps,
        required,
        optional,
        ends,
        dependent,
    }
    .run(steps_max)
}

impl Search<'_> {
    fn run(&self, steps_max: usize) -> Verdict {
        let mut seen = HashSet::new();
        let mut open = vec![Prefix {
            low: 0,
            beyond: vec![],
            optional: vec![],
            state: None,
            without: None,
        }];
        let mut furthest = (0, Vec::new());
        let mut taken = 0;
        while let Some(mut placed) = open.pop() {
            let enabled = self.place_reads(&mut placed);
            if placed.low as usize == self.required.len() {
                return Verdict::Ordered;
            }
            if !seen.insert(placed.clone()) {
                continue;
            }
            taken += 1;
            if taken > steps_max {
                return Verdict::GaveUp;
            }
            let count = placed.low as usize + placed.beyond.len();
            if count >= furthest.0 {
                furthest = (
                    count,
                    enabled
                        .iter()
                        .map(|number| self.required[*number as usize])
                        .collect(),
                );
            }
            self.branch(&placed, &enabled, &mut open);
        }
        Verdict::Impossible {
            stuck: furthest.1,
            placed: furthest.0,
        }
    }

    /// Places all reads that fit the current state. Returns the required steps that may come next.
    fn place_reads(&self, placed: &mut Prefix) -> Vec<u32> {
        loop {
            let enabled = self.enabled(placed);
            let can_be_placed = |number: &u32| {
                let step = self.required[*number as usize];
                is_read_only(&self.steps[step])
                    && self.next(step, placed).any(|after| after == placed.state)
            };
            let Some(number) = enabled.iter().copied().find(can_be_placed) else {
                return enabled;
            };
            place(placed, number);
            placed.without = None;
        }
    }

    /// Returns the required steps that began before any other remaining one ended.
    fn enabled(&self, placed: &Prefix) -> Vec<u32> {
        let mut enabled = Vec::new();
        let mut first_end = Moment::MAX;
        let mut beyond = placed.beyond.iter().peekable();
        for number in placed.low..self.required.len() as u32 {
            if beyond.next_if(|done| **done == number).is_some() {
                continue;
            }
            let step = &self.steps[self.required[number as usize]];
            if step.begun > first_end {
                break;
            }
            first_end = first_end.min(step.ended.unwrap_or(Moment::MAX));
            enabled.push(number);
        }
        enabled.retain(|number| self.steps[self.required[*number as usize]].begun <= first_end);
        enabled
    }

    /// Returns the possible states after a step.
    fn alternatives(&self, step: usize, state: State) -> impl Iterator<Item = State> {
        self.steps[step]
            .alternatives
            .iter()
            .filter_map(move |alternative| {
                alternative
                    .iter()
                    .try_fold(state, |state, action| apply(*action, state))
            })
    }

    /// Returns the possible states after a step that is placed next.
    fn next(&self, step: usize, placed: &Prefix) -> impl Iterator<Item = State> {
        self.after(step, placed.state, placed.without)
    }

    /// Returns the possible states after a step, except those that it would also reach
    /// from `without`.
    fn after(
        &self,
        step: usize,
        state: State,
        without: Option<State>,
    ) -> impl Iterator<Item = State> {
        let differs = move |after: &State| {
            without.is_none_or(|without| {
                self.alternatives(step, without)
                    .all(|other| other != *after)
            })
        };
        self.alternatives(step, state).filter(differs)
    }

    /// Adds the possible next prefixes to `open`. The most likely one comes last and
    /// is tried first.
    fn branch(&self, placed: &Prefix, enabled: &[u32], open: &mut Vec<Prefix>) {
        let first_end = enabled
            .iter()
            .filter_map(|number| self.steps[self.required[*number as usize]].ended)
            .min();
        let in_time = |step: usize| first_end.is_none_or(|end| self.steps[step].begun <= end);
        let unplaced = |at: &u32| {
            placed.optional.binary_search(at).is_err() && in_time(self.optional[*at as usize])
        };
        let required = enabled
            .iter()
            .map(|number| self.required[*number as usize])
            .filter(|number| depends_on_state(&self.steps[*number]));
        let optional = self
            .dependent
            .iter()
            .filter(|at| unplaced(at))
            .map(|at| self.optional[*at as usize]);
        let dependent: Vec<usize> = required.chain(optional).collect();
        let ends_of = |state: State| {
            state
                .and_then(|(_, lease)| self.ends.get(&lease))
                .into_iter()
                .flatten()
        };
        // Whether any step can follow an optional step.
        let matters = |state: State| {
            let ends = ends_of(state)
                .chain(ends_of(placed.state))
                .filter(|at| unplaced(at))
                .map(|at| self.optional[*at as usize]);
            let mut steps = dependent.iter().copied().chain(ends);
            steps.any(|step| self.after(step, state, Some(placed.state)).next().is_some())
        };
        for (at, step) in (0..)
            .zip(&self.optional)
            .take_while(|(_, step)| in_time(**step))
        {
            let Err(place) = placed.optional.binary_search(&at) else {
                continue;
            };
            for state in self
                .next(*step, placed)
                .filter(|state| *state != placed.state && matters(*state))
            {
                let mut next = Prefix {
                    state,
                    without: Some(placed.state),
                    ..placed.clone()
                };
                next.optional.insert(place, at);
                open.push(next);
            }
        }
        // The step that ended first is tried first.
        let mut by_end = enabled.to_vec();
        by_end.sort_by_key(|number| {
            std::cmp::Reverse(self.steps[self.required[*number as usize]].ended)
        });
        for number in by_end {
            for state in self.next(self.required[number as usize], placed) {
                let mut next = Prefix {
                    state,
                    without: None,
                    ..placed.clone()
                };
                place(&mut next, number);
                open.push(next);
            }
        }
    }
}

/// Whether a step never changes the key.
fn is_read_only(step: &Step) -> bool {
    let changes = |action: &Action| {
        matches!(
            action,
            Action::Put(..)
                | Action::PutValue(_)
                | Action::PutLease(_)
                | Action::Delete
                | Action::DeleteLeased(_)
        )
    };
    !step.alternatives.iter().flatten().any(changes)
}

/// Whether the result of a step depends on the state of the key.
fn depends_on_state(step: &Step) -> bool {
    !step
        .alternatives
        .iter()
        .flatten()
        .all(|action| matches!(action, Action::Put(..) | Action::Delete))
}

fn place(placed: &mut Prefix, number: u32) {
    let at = placed.beyond.partition_point(|done| *done < number);
    placed.beyond.insert(at, number);
    let run = placed
        .beyond
        .iter()
        .zip(placed.low..)
        .take_while(|(done, next)| **done == *next)
        .count();
    placed.beyond.drain(..run);
    placed.low += run as u32;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(begun: Moment, ended: Moment, actions: &[Action]) -> Step {
        Step {
            begun,
            ended: Some(ended),
            alternatives: vec![actions.to_vec()],
        }
    }

    fn maybe(begun: Moment, actions: &[Action]) -> Step {
        Step {
            begun,
            ended: None,
            alternatives: vec![actions.to_vec()],
        }
    }

    const STEPS: usize = 10_000;

    #[test]
    fn overlapping_steps_may_take_any_order() {
        let reads = |first, second| {
            let read = |value: u32| [Action::Value(value)];
            vec![
                step(0, 10, &[Action::Put(1, 0)]),
                step(0, 10, &[Action::Put(2, 0)]),
                step(11, 12, &read(first)),
                step(13, 14, &read(second)),
            ]
        };
        assert_eq!(search(&reads(1, 1), STEPS), Verdict::Ordered);
        assert_eq!(search(&reads(2, 2), STEPS), Verdict::Ordered);
        assert!(matches!(
            search(&reads(1, 2), STEPS),
            Verdict::Impossible { .. }
        ));
    }

    /// Regression test: a deletion that found nothing at first was placed there for good.
    #[test]
    fn slow_deletion_may_take_effect_late() {
        let steps = [
            step(0, 20, &[Action::Delete]),
            step(1, 2, &[Action::Absent]),
            step(3, 4, &[Action::Put(1, 0)]),
            step(5, 6, &[Action::Value(1)]),
            step(30, 31, &[Action::Absent]),
        ];
        assert_eq!(search(&steps, STEPS), Verdict::Ordered);
    }

    #[test]
    fn ended_step_comes_before_a_later_one() {
        let steps = [
            step(0, 1, &[Action::Put(1, 0)]),
            step(2, 3, &[Action::Absent]),
        ];
        assert_eq!(
            search(&steps, STEPS),
            Verdict::Impossible {
                stuck: vec![1],
                placed: 1
            }
        );
    }

    #[test]
    fn unanswered_step_happens_late_or_never_and_once_at_most() {
        let late = [
            step(0, 1, &[Action::Put(1, 0)]),
            maybe(2, &[Action::Put(2, 0)]),
            step(8, 9, &[Action::Value(1)]),
            step(10, 11, &[Action::Value(2)]),
        ];
        assert_eq!(search(&late, STEPS), Verdict::Ordered);
        assert_eq!(search(&late[..3], STEPS), Verdict::Ordered);
        let again = [
            step(12, 13, &[Action::Put(3, 0)]),
            step(14, 15, &[Action::Value(2)]),
        ];
        assert!(matches!(
            search(&[&late[..], &again[..]].concat(), STEPS),
            Verdict::Impossible { .. }
        ));
        let early = [
            step(0, 1, &[Action::Value(2)]),
            maybe(2, &[Action::Put(2, 0)]),
        ];
        assert!(
            matches!(search(&early, STEPS), Verdict::Impossible { .. }),
            "not before it began"
        );
    }

    #[test]
    fn exceeded_step_limit_is_reported() {
        // Ten overlapping puts, and a read of a value that none of them wrote.
        let mut steps: Vec<_> = (0..10)
            .map(|value| step(0, 10, &[Action::Put(value, 0)]))
            .collect();
        steps.push(step(11, 12, &[Action::Value(99)]));
        assert_eq!(search(&steps, 50), Verdict::GaveUp);
        assert!(matches!(
            search(&steps, 100_000),
            Verdict::Impossible { placed: 10, .. }
        ));
    }
}
