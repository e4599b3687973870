//! Counts the operations of a batch of applied entries. They are added to the metrics once per
//! batch.

use quorate_state::{
    apply::{Effect, OpReply, Reply},
    mvcc::RevisionChanges,
    refusal::Refusal,
};

use super::table::Metrics;

/// The operations of one batch.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct AppliedCounts {
    puts: u64,
    deletes: u64,
    ranges: u64,
    txns: u64,
}

impl AppliedCounts {
    /// Counts the outcome of one entry.
    pub(crate) fn outcome(&mut self, outcome: &Result<Reply, Refusal>) {
        if let Ok(Reply::Op(reply) | Reply::OpTooLarge(reply)) = outcome {
            self.operation(reply);
        }
    }

    fn operation(&mut self, reply: &OpReply) {
        match reply {
            OpReply::Put(_) => self.puts += 1,
            OpReply::Delete(_) => self.deletes += 1,
            OpReply::Range(_) => self.ranges += 1,
            OpReply::Txn(txn) => {
                self.txns += 1;
                for reply in &txn.replies {
                    self.operation(reply);
                }
            }
        }
    }

    /// Adds the batch to the metrics.
    pub(crate) fn add_to(
        self,
        metrics: &Metrics,
        revisions: &[RevisionChanges],
        effects: &[Effect],
    ) {
        let puts = revisions
            .iter()
            .flat_map(|revision| revision.changes.puts());
        metrics
            .put_size
            .add(puts.map(|put| put.record.len() as i64).sum());
        for (counter, count) in [
            (&metrics.put, self.puts),
            (&metrics.delete, self.deletes),
            (&metrics.range, self.ranges),
            (&metrics.txn, self.txns),
        ] {
            if count > 0 {
                counter.inc_by(count);
            }
        }
        for effect in effects {
            match effect {
                Effect::LeaseGranted { ttl_secs, .. } => {
                    metrics.lease_granted.inc();
                    metrics.lease_ttl.observe(*ttl_secs as f64);
                }
                Effect::LeaseRevoked { .. } => metrics.lease_revoked.inc(),
                _ => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_state::apply::{DeleteReply, PutReply, RangeReply, TxnReply};

    use super::*;

    #[test]
    fn nested_operations_count_and_refusals_do_not() {
        let txn = |replies| {
            OpReply::Txn(TxnReply {
                revision: 7,
                succeeded: true,
                replies,
            })
        };
        let delete = OpReply::Delete(DeleteReply {
            revision: 7,
            deleted: 2,
            previous: Default::default(),
        });
        let put = OpReply::Put(PutReply {
            revision: 7,
            previous: Default::default(),
        });
        let replies = vec![
            put,
            OpReply::Range(RangeReply::default()),
            txn(vec![delete]),
        ];
        let mut counts = AppliedCounts::default();
        counts.outcome(&Ok(Reply::Op(txn(replies))));
        counts.outcome(&Err(Refusal::KeyNotFound));
        counts.outcome(&Ok(Reply::Done));
        assert_eq!(
            counts,
            AppliedCounts {
                puts: 1,
                deletes: 1,
                ranges: 1,
                txns: 2
            }
        );
    }
}
