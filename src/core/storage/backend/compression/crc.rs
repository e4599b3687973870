//! Joins two CRC-32C checksums without their data.

use std::sync::LazyLock;

/// Returns what the CRC of some data contributes to the CRC of that data with `bytes` more bytes.
///
/// That is its product with x^(8 * bytes). `crc32c::crc32c_combine` would compute that power anew
/// for each call.
pub(super) fn shift_crc(crc: u32, bytes: u32) -> u32 {
    const POLYNOMIAL: u32 = 0x82f6_3b78;
    /// Multiplies two polynomials. Their highest bit stands for x^0.
    fn multiply(a: u32, b: u32) -> u32 {
        let mut product = 0;
        for bit in 0..32 {
            // Horner's rule: multiply by x modulo the polynomial, then add `b` if `a` has this
            // term.
            product = (product >> 1) ^ ((product & 1) * POLYNOMIAL);
            product ^= (a >> bit & 1) * b;
        }
        product
    }
    /// The powers for each value of each byte of `bytes`.
    static POWERS: LazyLock<Vec<Vec<u32>>> = LazyLock::new(|| {
        const X_TO_THE_0: u32 = 1 << 31;
        const X_TO_THE_8: u32 = 1 << 23;
        let mut step = X_TO_THE_8;
        let mut tables = vec![Vec::new(); size_of::<u32>()];
        for table in &mut tables {
            let mut power = X_TO_THE_0;
            for _ in 0..=u8::MAX {
                table.push(power);
                power = multiply(power, step);
            }
            step = power;
        }
        tables
    });
    let digits = bytes
        .to_le_bytes()
        .into_iter()
        .zip(&*POWERS)
        .filter(|(digit, _)| *digit > 0);
    digits.fold(crc, |crc, (digit, powers)| {
        multiply(crc, powers[usize::from(digit)])
    })
}
