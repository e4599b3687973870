//! Examples of wrong clocks, and a search over random ones.

use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::*;

const SECOND: u64 = 1000;
const HOUR: u64 = 3600 * SECOND;
const YEAR: u64 = 365 * 24 * HOUR;
const START: u64 = 57 * YEAR;

/// A history in which each entry makes a revision and an event. Both count from 0.
#[derive(Default)]
struct History {
    chronology: Chronology,
    stored: Vec<u64>,
}

impl History {
    fn of_seconds(stamps: &[u64]) -> Self {
        let mut history = Self::default();
        for stamp in stamps {
            history.write(stamp * SECOND);
        }
        history
    }

    fn write(&mut self, stamp: u64) {
        let event = self.stored.len() as u64;
        let revision = event.cast_signed();
        let at = Position { event, revision };
        self.stored.push(self.chronology.advance(stamp, at));
    }

    fn shown(&self) -> Vec<u64> {
        let shown = |(revision, stored): (i64, &u64)| {
            let time = self.chronology.time_of_revision(revision, *stored);
            let event = revision.cast_unsigned();
            assert_eq!(self.chronology.time_of_event(event, *stored), time);
            time
        };
        (0..).zip(&self.stored).map(shown).collect()
    }

    fn ages(&self, now: u64) -> Vec<u64> {
        let age = |(revision, stored): (i64, &u64)| {
            self.chronology.age_millis(revision, Some(*stored), now)
        };
        (0..).zip(&self.stored).map(age).collect()
    }
}

fn seconds(millis: Vec<u64>) -> Vec<u64> {
    millis.into_iter().map(|it| it / SECOND).collect()
}

fn shown(stamps: &[u64]) -> Vec<u64> {
    seconds(History::of_seconds(stamps).shown())
}

#[test]
fn small_steps_back_and_unknown_times_repeat_the_last_time() {
    assert_eq!(shown(&[100, 70, 0, 101]), [100, 100, 100, 101]);
}

#[test]
fn time_after_a_pause_is_kept() {
    assert_eq!(shown(&[10, 11, 900, 901]), [10, 11, 900, 901]);
}

#[test]
fn times_of_a_clock_that_was_ahead_are_capped() {
    assert_eq!(shown(&[10, 11, 900, 901, 14, 15]), [10, 11, 14, 14, 14, 15]);
    assert_eq!(shown(&[900, 901, 14, 15]), [14, 14, 14, 15]);
}

#[test]
fn times_from_before_a_clock_was_behind_return() {
    assert_eq!(shown(&[510, 511, 2, 3]), [2, 2, 2, 3]);
    assert_eq!(
        shown(&[510, 511, 2, 3, 514, 515]),
        [510, 511, 511, 511, 514, 515]
    );
}

#[test]
fn clock_that_is_wrong_twice_spoils_no_time_in_between() {
    assert_eq!(shown(&[10, 900, 12, 13, 904, 15]), [10, 12, 12, 13, 15, 15]);
    assert_eq!(
        shown(&[510, 1, 512, 513, 4, 515]),
        [510, 510, 512, 513, 513, 515]
    );
}

#[test]
fn correction_is_final_when_the_clock_has_caught_up() {
    assert_eq!(
        shown(&[10, 100, 12, 40, 60, 80, 2, 900]),
        [10, 12, 12, 40, 60, 80, 80, 900]
    );
}

#[test]
fn small_steps_never_bring_an_earlier_clock_back() {
    let mut history = History::of_seconds(&[10, 45, 11]);
    assert!(history.chronology.is_undecided());
    history.write(31 * SECOND);
    assert!(!history.chronology.is_undecided());
    history.write(900 * SECOND);
    assert_eq!(seconds(history.shown()), [10, 11, 11, 31, 900]);
}

#[test]
fn age_counts_no_jump() {
    let history = History::of_seconds(&[100, 110, 9000, 9005, 120, 140]);
    assert_eq!(seconds(history.ages(143 * SECOND)), [38, 28, 28, 23, 23, 3]);
    assert_eq!(seconds(history.ages(YEAR)), [35, 25, 25, 20, 20, 0]);
    assert_eq!(history.ages(0), history.ages(YEAR));
}

#[test]
fn revision_from_before_the_first_stamp_ages_from_that_stamp() {
    let history = History::of_seconds(&[100, 110]);
    let age = |revision| history.chronology.age_millis(revision, None, 111 * SECOND);
    assert_eq!([age(-1), age(0)], [11 * SECOND, 0]);
    assert_eq!(Chronology::default().age_millis(1, None, SECOND), 0);
}

#[test]
fn times_do_not_fall_when_jumps_are_forgotten() {
    let mut history = History::default();
    for round in 0..JUMPS_MAX as u64 + 5 {
        history.write(START + YEAR + round * SECOND);
        history.write(START + round * SECOND);
    }
    assert_eq!(history.chronology.setbacks.len(), JUMPS_MAX);
    assert_eq!(history.chronology.stretches.len(), JUMPS_MAX);
    assert!(history.shown().is_sorted());
}

#[test]
fn any_stamps_give_times_that_never_fall() {
    for seed in 0..300 {
        let mut random = StdRng::seed_from_u64(seed);
        let range = [100 * SECOND, 500 * SECOND, u64::MAX][seed as usize % 3];
        let mut history = History::default();
        for _ in 0..40 {
            history.write(random.random_range(0..=range));
            assert!(history.shown().is_sorted(), "seed {seed}");
            let ages = history.ages(random.random_range(0..=range));
            assert!(ages.iter().rev().is_sorted(), "seed {seed}");
        }
    }
}

/// The clock is wrong by hours or years several times, and right in between. The cluster pauses for
/// up to an hour.
#[test]
fn wrong_clock_spoils_only_its_own_times_and_adds_no_age() {
    for seed in 0..300 {
        let mut random = StdRng::seed_from_u64(seed);
        let mut history = History::default();
        let mut now = START;
        // The true time of each revision, and whether its stamp was right.
        let mut truth = Vec::new();
        // All pauses together are shorter than half of the smallest error.
        let error = random.random_range(24 * HOUR..20 * YEAR);
        for phase in random.random_range(0..2)..=8 {
            let is_right = phase % 2 == 0;
            let is_ahead = random.random();
            now += random.random_range(0..HOUR) * u64::from(random.random_bool(0.3));
            for _ in 0..random.random_range(1..6) {
                now += random.random_range(1..STEP_MILLIS_MAX);
                history.write(match (is_right, is_ahead) {
                    (true, _) => now,
                    (false, true) => now + error,
                    (false, false) => now - error,
                });
                truth.push((now, is_right));
                for (age, (made, _)) in history.ages(now + error).iter().zip(&truth) {
                    assert!(*age <= now - made, "seed {seed}");
                }
            }
            for (time, (made, was_right)) in history.shown().iter().zip(&truth) {
                assert!(!(is_right && *was_right) || time == made, "seed {seed}");
                assert!(!is_right || *time <= now, "seed {seed}");
            }
        }
    }
}
