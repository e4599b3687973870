//! Warns of settings that other settings keep from ever taking effect.

use quorate_core::config::{AutoCompaction, ClusterSource, ServerConfig};

use crate::{
    flags::{self, Flag},
    settings::Settings,
};

/// Adds a warning for each flag that differs from its default, and cannot take effect.
pub(super) fn warn(settings: &Settings, server: &ServerConfig, warnings: &mut Vec<String>) {
    let has_duration = settings
        .get(flags::AUTO_COMPACTION_RETENTION)
        .parse::<i64>()
        .is_err();
    if has_duration && matches!(server.auto_compaction, Some(AutoCompaction::Revision(_))) {
        warnings.push(
            "--auto-compaction-retention is a duration, but --auto-compaction-mode=revision needs \
             a number of revisions, so history is never compacted"
                .to_owned(),
        );
    }
    for (flag, value) in settings.given() {
        if *value != flag.default_value()
            && let Some(missing) = missing_for(flag, settings, server)
        {
            warnings.push(format!("--{} has no effect without {missing}", flag.name));
        }
    }
}

/// Returns the setting that a flag needs, if that is missing.
fn missing_for(flag: &Flag, settings: &Settings, server: &ServerConfig) -> Option<&'static str> {
    let client = &server.client_tls;
    let peer = &server.peer_tls;
    let (is_there, needed) = match flag.name {
        "auto-compaction-mode" => (
            server.auto_compaction.is_some()
                || settings.get(flags::AUTO_COMPACTION_MODE).is_empty(),
            "--auto-compaction-retention",
        ),
        "compact-hash-check-time" => (
            server.hash_check_interval.is_some(),
            "the feature gate CompactHashCheck",
        ),
        "grpc-keepalive-timeout" => (
            !server.grpc_keepalive_interval.is_zero(),
            "--grpc-keepalive-interval",
        ),
        "log-rotation-config-json" => (
            settings.get(flags::ENABLE_LOG_ROTATION),
            "--enable-log-rotation",
        ),
        "auth-token-ttl" => (
            settings.get(flags::AUTH_TOKEN).starts_with("simple"),
            "--auth-token=simple; signed tokens have the option ttl",
        ),
        "cipher-suites" | "tls-min-version" | "tls-max-version" => (
            client.can_serve() || peer.can_serve(),
            "a certificate for a port",
        ),
        "self-signed-cert-validity" => (
            client.auto.is_some() || peer.auto.is_some(),
            "--auto-tls or --peer-auto-tls",
        ),
        "client-crl-file" => (client.ca.is_some(), "--trusted-ca-file"),
        "peer-skip-client-san-verification" => (peer.ca.is_some(), "--peer-trusted-ca-file"),
        "client-cert-allowed-cn" | "client-cert-allowed-hostname" => {
            (client.can_serve(), "a certificate for the client port")
        }
        "peer-cert-allowed-cn" | "peer-cert-allowed-hostname" => {
            (peer.can_serve(), "a certificate for the peer port")
        }
        "discovery-srv" | "discovery-srv-name" | "discovery-fallback" => return None,
        name if name.starts_with("discovery-") => (
            matches!(server.cluster_source, ClusterSource::Service(_)),
            "--discovery-endpoints",
        ),
        name if name.starts_with("distributed-tracing-") => {
            (server.tracing.is_some(), "--enable-distributed-tracing")
        }
        _ => return None,
    };
    (!is_there).then_some(needed)
}
