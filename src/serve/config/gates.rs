//! `--feature-gates`: etcd's switches for new and optional features.

use std::collections::BTreeMap;

use quorate_client::gotext::parse_bool;

use crate::error::ConfigError;

/// All gates of etcd 3.6 to 3.8. Those that [`Gates`] lacks have no effect here.
const GATES: [&str; 12] = [
    "AllAlpha",
    "AllBeta",
    "CompactHashCheck",
    "FastLeaseKeepAlive",
    "InitialCorruptCheck",
    "LeaseCheckpoint",
    "LeaseCheckpointPersist",
    "NonBlockingDefrag",
    "PriorityRequest",
    "SetMemberLocalAddr",
    "StopGRPCServiceOnDefrag",
    "TxnModeWriteWithSharedBuffer",
];

/// The gates with an effect here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gates {
    /// Whether the leader replicates the remaining time of leases.
    pub lease_checkpoint: bool,
    /// Whether a member compares its data with that of the other members before it serves clients.
    pub initial_corrupt_check: bool,
    /// Whether the cheap corruption checks run. The default is on, unlike in etcd.
    pub compact_hash_check: bool,
    /// Whether connections to other members come from the advertised address.
    pub set_member_local_addr: bool,
}

/// Parses `Name=true,Other=false`. The last mention of a gate counts.
pub(crate) fn parse(text: &str) -> Result<Gates, ConfigError> {
    let mut given = BTreeMap::new();
    for part in text
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
    {
        let malformed = || ConfigError::Gate {
            part: part.to_owned(),
        };
        let (name, value) = part.split_once('=').ok_or_else(malformed)?;
        let name = name.trim();
        let on = parse_bool(value.trim()).map_err(|_| malformed())?;
        if !GATES.contains(&name) {
            return Err(ConfigError::UnknownGate {
                name: name.to_owned(),
            });
        }
        given.insert(name, on);
    }
    let is_on = |name, default| given.get(name).copied().unwrap_or(default);
    if is_on("LeaseCheckpointPersist", false) && !is_on("LeaseCheckpoint", true) {
        return Err(ConfigError::CheckpointPersistAlone);
    }
    let all_alpha = is_on("AllAlpha", false);
    let is_implied = all_alpha || is_on("LeaseCheckpointPersist", false);
    Ok(Gates {
        lease_checkpoint: is_on("LeaseCheckpoint", is_implied),
        initial_corrupt_check: is_on("InitialCorruptCheck", all_alpha),
        compact_hash_check: is_on("CompactHashCheck", true),
        set_member_local_addr: is_on("SetMemberLocalAddr", all_alpha),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lease_checkpoints_are_off_unless_given() {
        let is_on = |gates| parse(gates).unwrap().lease_checkpoint;
        assert!(is_on("LeaseCheckpoint=true,LeaseCheckpointPersist=true"));
        assert!(!is_on("") && !is_on(" LeaseCheckpoint=false "));
        assert_eq!(
            parse("LeaseCheckpoint=false,LeaseCheckpointPersist=1"),
            Err(ConfigError::CheckpointPersistAlone)
        );
    }

    #[test]
    fn the_corruption_check_is_off_unless_turned_on() {
        assert!(!parse("").unwrap().initial_corrupt_check);
        assert!(
            parse("InitialCorruptCheck=true")
                .unwrap()
                .initial_corrupt_check
        );
    }

    #[test]
    fn all_alpha_turns_on_the_gates_that_are_not_named() {
        let gates = parse("InitialCorruptCheck=false,AllAlpha=true").unwrap();
        assert!(gates.set_member_local_addr && !gates.initial_corrupt_check);
    }

    #[test]
    fn gate_of_etcd_3_8_is_accepted() {
        assert_eq!(parse("NonBlockingDefrag=false"), parse(""));
    }

    #[test]
    fn unknown_and_malformed_gates_are_refused() {
        assert_eq!(
            parse("Nope=true"),
            Err(ConfigError::UnknownGate {
                name: "Nope".to_owned()
            })
        );
        assert_eq!(
            parse("LeaseCheckpoint"),
            Err(ConfigError::Gate {
                part: "LeaseCheckpoint".to_owned()
            })
        );
        assert_eq!(
            parse("LeaseCheckpoint=maybe"),
            Err(ConfigError::Gate {
                part: "LeaseCheckpoint=maybe".to_owned()
            })
        );
    }

    #[test]
    fn mangled_gates_are_known_or_refused() {
        quorate_testing::mangle::never_panics_on_text(
            &[
                "LeaseCheckpoint=true,TxnModeWriteWithSharedBuffer=false",
                "=,=",
            ],
            |text| {
                let is_known = |part: &str| GATES.iter().any(|name| part.starts_with(name));
                assert!(
                    parse(text).is_err()
                        || text
                            .split(',')
                            .map(str::trim)
                            .all(|part| part.is_empty() || is_known(part)),
                    "{text}"
                );
            },
        );
    }
}
