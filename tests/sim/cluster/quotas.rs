//! Prefix quotas: an operator limits the clients' prefix. In the end all members must know its
//! exact usage.

use quorate_core::internals::{PREFIX_QUOTA_EXCEEDED, ServerHandle};
use quorate_proto::storage::Quota;
use quorate_state::{apply::Command, mvcc::View, prefix_quota::PrefixQuotaChange};
use quorate_verify::history::Outcome;

use super::Cluster;

pub(super) fn is_over_quota(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Failed(text) if text.starts_with(PREFIX_QUOTA_EXCEEDED))
}

impl Cluster {
    pub(super) fn set_quota(&mut self, at: usize) -> String {
        let keys_max = self.fault_random.below(self.plan.keys + 1) as i64;
        let bytes_max = self.fault_random.pick(&[0, 200, 2000]);
        self.members[at].set_clocks(&self.member_options, self.now);
        if let Some(process) = &mut self.members[at].process {
            let quota = Quota {
                prefix: "k/".into(),
                keys_max,
                bytes_max,
                ..Quota::default()
            };
            process.propose(Command::Quota(count(&process.assembly.server, quota)));
            self.settle(at);
        }
        format!(
            "member {} is told to set a quota of {keys_max} keys and {bytes_max} bytes",
            at + 1
        )
    }

    pub(super) fn check_quotas(&mut self, current: &[usize]) {
        let mut first = None;
        for process in current
            .iter()
            .filter_map(|at| self.members[*at].process.as_ref())
        {
            let server = &process.assembly.server;
            let known: Vec<_> = server.state.quotas.read().iter().cloned().collect();
            let counted = first.get_or_insert_with(|| {
                known
                    .iter()
                    .map(|quota| count(server, quota.clone()).quota)
                    .collect::<Vec<_>>()
            });
            let is_exceeded = |quota: &Quota| {
                (1..quota.keys).contains(&quota.keys_max)
                    || (1..quota.bytes).contains(&quota.bytes_max)
            };
            if known != *counted || known.iter().any(is_exceeded) {
                self.findings.push(format!(
                    "a member has the quotas {known:?}, and a count gives {counted:?}"
                ));
            }
        }
    }
}

fn count(server: &ServerHandle, quota: Quota) -> PrefixQuotaChange {
    let view = View::new(
        server.state.store.backend().state(),
        server.state.store.current_revision(),
    );
    PrefixQuotaChange::count(quota, &view).expect("memory can be read")
}
