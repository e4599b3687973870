//! Maximum bipartite matching: assigns partners so that as many items as possible get one.

use std::collections::{HashMap, HashSet};

/// Returns for each item a partner from `choices[item]`. No partner is assigned twice.
///
/// Uses augmenting paths: if all partners of an item are taken, one of the items that hold them is
/// moved to another partner.
pub(crate) fn pair(choices: &[Vec<usize>]) -> Vec<Option<usize>> {
    let mut taken: HashMap<usize, usize> = HashMap::new();
    for item in 0..choices.len() {
        assign(item, choices, &mut taken, &mut HashSet::new());
    }
    let mut partners = vec![None; choices.len()];
    for (partner, item) in taken {
        partners[item] = Some(partner);
    }
    partners
}

fn assign(
    item: usize,
    choices: &[Vec<usize>],
    taken: &mut HashMap<usize, usize>,
    visited: &mut HashSet<usize>,
) -> bool {
    for partner in &choices[item] {
        if !visited.insert(*partner) {
            continue;
        }
        let holder = taken.get(partner).copied();
        if holder.is_none_or(|holder| assign(holder, choices, taken, visited)) {
            taken.insert(*partner, item);
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partners_are_reassigned_when_needed() {
        assert_eq!(
            pair(&[vec![1, 2], vec![1], vec![2, 3]]),
            [Some(2), Some(1), Some(3)]
        );
        assert_eq!(pair(&[vec![1], vec![1]]).iter().flatten().count(), 1);
    }
}
