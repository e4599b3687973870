//! Reads and imports a bbolt file. This target finds faults in the handling of pages.

use crate::database;

/// Returns files with and without a branch page. Few buckets keep them small.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    [2, 100]
        .map(|puts| {
            let mut contents = database::sample(puts);
            contents.retain(|name, _| name == b"key" || name == b"meta");
            database::write(&contents).unwrap()
        })
        .into()
}

pub(crate) fn check(input: &[u8]) -> bool {
    let mut file = input.to_vec();
    repair_first_meta_page(&mut file);
    database::read(&file).is_ok() & database::import(&file)
}

/// Corrects the checksum (FNV-1a), so that changed fields are used. The second meta page stays as
/// it is.
fn repair_first_meta_page(file: &mut [u8]) {
    let Some(meta) = file.get_mut(16..80) else {
        return;
    };
    let (fields, checksum) = meta.split_at_mut(56);
    let hash = fields.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    });
    checksum.copy_from_slice(&hash.to_le_bytes());
}
