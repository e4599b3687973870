//! Checks that each lock and each election has one holder at a time, which keeps its key.

use std::collections::BTreeMap;

use super::{
    super::history::Tenure,
    finding::{Finding, Findings, seconds},
};

const ONE_HOLDER: &str = "a lock has one holder at a time";
const KEEPS_KEY: &str = "a holder keeps its key until it releases the lock";

pub(crate) fn check(tenures: &[Tenure]) -> Vec<Finding> {
    let mut findings = Findings::default();
    let mut by_start: Vec<_> = tenures.iter().collect();
    by_start.sort_by_key(|tenure| tenure.won);
    // The tenure of each lock that has ended last so far.
    let mut latest = BTreeMap::<&str, &Tenure>::new();
    for tenure in by_start {
        if tenure.had_lost_key {
            findings.add(KEEPS_KEY, || describe(tenure));
        }
        let earlier = latest.entry(tenure.name).or_insert(tenure);
        if earlier.client != tenure.client && tenure.won < earlier.released {
            findings.add(ONE_HOLDER, || {
                format!("{}, and {}", describe(earlier), describe(tenure))
            });
        }
        if tenure.released > earlier.released {
            *earlier = tenure;
        }
    }
    findings.into_vec()
}

fn describe(tenure: &Tenure) -> String {
    format!(
        "client {} held {:?} from {} to {}",
        tenure.client,
        tenure.name,
        seconds(tenure.won),
        seconds(tenure.released)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tenure(client: u32, name: &'static str, won: u64, released: u64) -> Tenure {
        Tenure {
            client,
            name,
            won,
            released,
            had_lost_key: false,
        }
    }

    fn broken_rules(tenures: &[Tenure]) -> Vec<&'static str> {
        check(tenures).iter().map(|found| found.rule).collect()
    }

    #[test]
    fn holders_may_follow_each_other_and_hold_different_locks() {
        let tenures = [
            tenure(2, "a", 5, 9),
            tenure(1, "a", 1, 5),
            tenure(3, "b", 2, 7),
        ];
        assert!(broken_rules(&tenures).is_empty());
    }

    #[test]
    fn each_holder_within_a_long_tenure_is_found() {
        let tenures = [
            tenure(1, "a", 1, 9),
            tenure(2, "a", 2, 3),
            tenure(3, "a", 4, 5),
        ];
        assert_eq!(broken_rules(&tenures), [ONE_HOLDER; 2]);
    }

    #[test]
    fn lost_key_is_found_without_a_second_holder() {
        let mut lost = tenure(1, "a", 1, 2);
        lost.had_lost_key = true;
        assert_eq!(broken_rules(&[lost]), [KEEPS_KEY]);
    }
}
