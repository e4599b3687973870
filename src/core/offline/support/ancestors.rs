//! Names the clusters that a new one replaces. Their members stop when they meet it.

use prost::Message;
use quorate_proto::peer::{Ancestor, Ancestors};
use quorate_state::membership::{Membership, ORIGIN_IN_ETCD, inherited_origin};
use quorate_storage::backend::{self, Durable, Table, table::meta};

/// Older ancestors are forgotten.
const ANCESTORS_MAX: usize = 16;

/// Makes a state that of a recovery from the cluster `cluster_id`.
///
/// The origin stays, so that version 0.1.0 recognizes the recovery too. All converted clusters have
/// one origin, which is replaced, unless members of etcd may still be converted.
pub(crate) fn descend_by_recovery(state: &dyn Durable, cluster_id: u64) -> backend::Result<()> {
    let members = Membership::load(state.read()?.as_ref())?;
    let origin = members.origin().unwrap_or_default();
    let mut ancestors = members.ancestors().to_vec();
    ancestors.push(Ancestor { cluster_id, origin });
    ancestors.drain(..ancestors.len().saturating_sub(ANCESTORS_MAX));
    let row = Ancestors { ancestors }.encode_to_vec();
    state.commit(&mut |batch| {
        if origin != 0 && !members.etcd_mode().may_have_etcd_members {
            let origin = inherited_origin(origin, cluster_id).to_le_bytes();
            batch.put(Table::Meta, meta::CLUSTER_ORIGIN, &origin)?;
        }
        batch.put(Table::Meta, meta::ANCESTORS, &row)
    })
}

/// Makes a state that of a restore from a cluster with this origin. The restored cluster may have the
/// ids of any ancestor, so it names only this one.
pub(crate) fn descend_by_restore(state: &dyn Durable, origin: Option<u64>) -> backend::Result<()> {
    state.commit(
        &mut |batch| match origin.filter(|it| *it != ORIGIN_IN_ETCD) {
            Some(origin) => {
                let cluster_id = 0;
                let ancestors = vec![Ancestor { cluster_id, origin }];
                batch.put(
                    Table::Meta,
                    meta::ANCESTORS,
                    &Ancestors { ancestors }.encode_to_vec(),
                )
            }
            None => batch.delete(Table::Meta, meta::ANCESTORS),
        },
    )
}
