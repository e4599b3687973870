//! `backup restore --at` with a time that has no offset.

use std::fs;

use crate::common::{Cluster, backup::Backup, put, shell};

/// Returns the file of a zone that is always nine hours ahead. Source: RFC 8536, section 3.
fn zone_file() -> Vec<u8> {
    let version_and_reserved = [0; 16];
    // It has one type of local time, and four bytes of abbreviations.
    let counts = [0, 0, 0, 0, 1, 4].map(u32::to_be_bytes);
    let offset_seconds = (9 * 3600_i32).to_be_bytes();
    let daylight_saving_and_abbreviation = [0, 0];
    [
        &b"TZif"[..],
        &version_and_reserved,
        counts.as_flattened(),
        &offset_seconds,
        &daylight_saving_and_abbreviation,
        b"JST\0",
    ]
    .concat()
}

/// Regression test: the name of a zone was ignored, and the state of another hour was restored.
#[tokio::test]
async fn named_zone_is_used_and_an_unknown_one_is_refused() {
    let cluster = Cluster::single().await;
    let backup = Backup::local();
    put(&mut cluster.clients().await, "a", "1").await;
    let recorder = backup.follow(&cluster.endpoints(), &[]).await;
    recorder.stop(&backup).await;
    let zones = cluster.dir().join("zones");
    fs::create_dir(&zones).unwrap();
    fs::write(zones.join("East"), zone_file()).unwrap();

    let in_the_east = "2020-03-01T03:00:00.000Z is not in the backup";
    let in_utc = "2020-03-01T12:00:00.000Z is not in the backup";
    for (setting, suffix, wanted) in [
        ("TZ=East", "", in_the_east),
        ("TZ=UTC", "", in_utc),
        ("TZ=", "", in_utc),
        ("TZ=Nowhere", "", "the time zone in TZ is unknown"),
        ("TZ=UTC", "[East]", in_the_east),
        ("TZ=East", "[UTC]", in_utc),
        ("TZ=UTC", "[Nowhere]", "add an offset"),
    ] {
        let line = format!(
            "! TZDIR={} {setting} quorate backup restore {} --at '2020-03-01 12:00{suffix}' \
             --snapshot-file out.db 2>&1",
            zones.display(),
            backup.url,
        );
        let error = shell::run(&cluster, &line).await;
        assert!(error.contains(wanted), "{setting} {suffix}: {error}");
    }
}
