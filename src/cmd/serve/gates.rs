//! `--feature-gates`: etcd's switches for new and optional features.

use super::error::ConfigError;
use crate::cmd::support::gotext::parse_bool;

/// Whether Quorate supports a feature gate.
enum Support {
    /// Changes the server's configuration.
    Works,
    /// Both values have the same effect.
    NoEffect,
    /// Can only be off.
    NotBuilt,
}

const GATES: [(&str, Support); 11] = [
    ("AllAlpha", Support::NotBuilt),
    ("AllBeta", Support::NoEffect),
    ("CompactHashCheck", Support::Works),
    ("FastLeaseKeepAlive", Support::NoEffect),
    ("InitialCorruptCheck", Support::Works),
    ("LeaseCheckpoint", Support::Works),
    ("LeaseCheckpointPersist", Support::Works),
    ("PriorityRequest", Support::NoEffect),
    ("SetMemberLocalAddr", Support::NotBuilt),
    ("StopGRPCServiceOnDefrag", Support::NoEffect),
    ("TxnModeWriteWithSharedBuffer", Support::NoEffect),
];

/// The gates with an effect here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gates {
    /// Whether the leader replicates the remaining time of leases. The default is on, unlike in
    /// etcd: without it, a change of leader would extend all leases.
    pub lease_checkpoint: bool,
    /// Whether a member compares its data with that of the other members before it serves clients.
    pub initial_corrupt_check: bool,
    /// Whether the cheap corruption checks run. The default is on, unlike in etcd.
    pub compact_hash_check: bool,
}

/// Parses `Name=true,Other=false`.
pub(crate) fn parse(text: &str) -> Result<Gates, ConfigError> {
    let mut checkpoint = None;
    let mut persist = None;
    let mut initial_corrupt_check = false;
    let mut compact_hash_check = true;
    for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let malformed = || ConfigError::Gate { part: part.to_owned() };
        let (name, value) = part.split_once('=').ok_or_else(malformed)?;
        let (name, on) = (name.trim(), parse_bool(value.trim()).map_err(|_| malformed())?);
        let gate = GATES.iter().find(|(known, _)| *known == name);
        let (_, support) = gate.ok_or_else(|| ConfigError::UnknownGate { name: name.to_owned() })?;
        match support {
            Support::NotBuilt if on => return Err(ConfigError::GateNotBuilt { name: name.to_owned() }),
            Support::Works => match name {
                "LeaseCheckpoint" => checkpoint = Some(on),
                "LeaseCheckpointPersist" => persist = Some(on),
                "CompactHashCheck" => compact_hash_check = on,
                _ => initial_corrupt_check = on,
            },
            Support::NotBuilt | Support::NoEffect => {}
        }
    }
    if persist == Some(true) && checkpoint == Some(false) {
        return Err(ConfigError::CheckpointPersistAlone);
    }
    Ok(Gates { lease_checkpoint: checkpoint.unwrap_or(true), initial_corrupt_check, compact_hash_check })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lease_checkpoints_are_on_unless_turned_off() {
        assert!(parse("").unwrap().lease_checkpoint);
        assert!(parse("LeaseCheckpoint=true,LeaseCheckpointPersist=true").unwrap().lease_checkpoint);
        assert!(!parse(" LeaseCheckpoint=false ").unwrap().lease_checkpoint);
        assert_eq!(parse("LeaseCheckpoint=false,LeaseCheckpointPersist=1"), Err(ConfigError::CheckpointPersistAlone));
    }

    #[test]
    fn the_corruption_check_is_off_unless_turned_on() {
        assert!(!parse("").unwrap().initial_corrupt_check);
        assert!(parse("InitialCorruptCheck=true").unwrap().initial_corrupt_check);
    }

    #[test]
    fn gates_not_built_can_only_be_off() {
        assert!(parse("SetMemberLocalAddr=false,AllAlpha=false").is_ok());
        assert_eq!(parse("SetMemberLocalAddr=true"), Err(ConfigError::GateNotBuilt { name: "SetMemberLocalAddr".to_owned() }));
    }

    #[test]
    fn unknown_and_malformed_gates_are_refused() {
        assert_eq!(parse("Nope=true"), Err(ConfigError::UnknownGate { name: "Nope".to_owned() }));
        assert_eq!(parse("LeaseCheckpoint"), Err(ConfigError::Gate { part: "LeaseCheckpoint".to_owned() }));
        assert_eq!(parse("LeaseCheckpoint=maybe"), Err(ConfigError::Gate { part: "LeaseCheckpoint=maybe".to_owned() }));
    }

    #[test]
    fn mangled_gates_are_known_or_refused() {
        quorate_testing::mangle::never_panics_on_text(
            &["LeaseCheckpoint=true,TxnModeWriteWithSharedBuffer=false", "=,="],
            |text| {
                let is_known = |part: &str| GATES.iter().any(|(name, _)| part.starts_with(name));
                assert!(
                    parse(text).is_err() || text.split(',').map(str::trim).all(|part| part.is_empty() || is_known(part)),
                    "{text}"
                );
            },
        );
    }
}
