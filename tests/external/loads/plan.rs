//! Draws a load from a seed.

use rand::{SeedableRng, rngs::StdRng, seq::IndexedRandom};

/// The values and the keys that a step writes at most, before they are multiplied by the factor.
const STEP_BYTES: usize = 4 << 20;
const STEP_KEYS: usize = 1500;
/// More than the bytes of a request, and of each of its operations, besides the values.
const OVERHEAD_BYTES: usize = 100;

#[derive(Debug)]
pub struct Plan {
    pub members: usize,
    request_bytes_max: usize,
    txn_ops_max: usize,
    quota_bytes: i64,
    pub link_bytes_per_sec: Option<u32>,
    pub sync_millis: u32,
    pub connections: usize,
    /// The member of the first connection, counted from the leader.
    pub first_member: usize,
    pub steps: Vec<Step>,
}

/// Writes keys under a watch, reads them all, and deletes them.
#[derive(Debug)]
pub struct Step {
    pub write: Write,
    pub requests: usize,
    pub at_a_time: usize,
    pub keys_per_request: usize,
    pub value_bytes: usize,
    /// The concurrent reads of all keys. Every second one is in a transaction.
    pub lists: usize,
}

/// The form of the writes in a step.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Write {
    Put,
    Txn,
    /// A transaction that also reads the oldest key of the step, as a lock does.
    TxnWithRange,
    /// A transaction that compares all keys of the step.
    TxnWithCompare,
}

impl Plan {
    pub fn draw(seed: u64, members: usize, factor: usize) -> Self {
        let random = &mut StdRng::seed_from_u64(seed);
        let mut plan = Self {
            members,
            request_bytes_max: pick(random, &[32 << 10, 1536 << 10, 10 << 20, 100 << 20]),
            txn_ops_max: pick(random, &[4, 128, 100_000]),
            quota_bytes: pick(random, &[0, 8 << 30]),
            link_bytes_per_sec: pick(random, &[None, None, Some(2_000_000), Some(10_000_000)]),
            sync_millis: pick(random, &[0, 2, 10, 50]),
            connections: pick(random, &[1, 3, 40]),
            first_member: pick(random, &[0, 1]),
            steps: Vec::new(),
        };
        for write in [
            Write::Put,
            Write::Txn,
            Write::TxnWithRange,
            Write::TxnWithCompare,
        ] {
            plan.steps.push(plan.draw_step(random, write, factor));
        }
        plan
    }

    /// The election timeout is so long that a busy machine causes no election.
    pub fn flags(&self) -> Vec<String> {
        vec![
            format!("--max-request-bytes={}", self.request_bytes_max),
            format!("--max-txn-ops={}", self.txn_ops_max),
            format!("--quota-backend-bytes={}", self.quota_bytes),
            "--election-timeout=5000".to_owned(),
        ]
    }

    /// Draws a step within the flags, and often at their limit.
    fn draw_step(&self, random: &mut StdRng, write: Write, factor: usize) -> Step {
        let step_bytes = STEP_BYTES * factor;
        let step_keys = STEP_KEYS * factor;
        let request_bytes = self.request_bytes_max.min(step_bytes) - OVERHEAD_BYTES;
        let keys_per_request = match write {
            Write::Put => 1,
            Write::Txn => self
                .txn_ops_max
                .min(step_keys)
                .min(request_bytes / OVERHEAD_BYTES),
            Write::TxnWithRange | Write::TxnWithCompare => pick(random, &[1, 3]),
        };
        let largest = request_bytes / keys_per_request - OVERHEAD_BYTES;
        let value_bytes = pick(random, &[10, 5000, largest / 10, largest]).min(largest);
        let keys = step_keys.min(step_bytes / value_bytes.max(1));
        let at_a_time = pick(random, &[1, 30, 500, 500 * factor]);
        Step {
            write,
            requests: (keys / keys_per_request).clamp(1, 3 * at_a_time),
            at_a_time,
            keys_per_request,
            value_bytes,
            lists: pick(random, &[2, 6]),
        }
    }
}

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    *choices.choose(random).unwrap()
}
