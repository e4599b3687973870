//! Finds where a JSON object ends, without parsing it.

/// Finds the end of a JSON object that arrives in pieces, and counts its values. Reads each byte
/// once.
#[derive(Default)]
pub struct ObjectScanner {
    /// Bytes of the current object that were read.
    pub scanned: usize,
    depth: usize,
    /// Approximate number of values in the object. Valid until the next one begins.
    pub values: usize,
    in_string: bool,
    is_escaped: bool,
}

impl ObjectScanner {
    /// Returns the length of the object at the beginning of `bytes`, and starts again. `None` if it
    /// is incomplete. The next call must then have the same bytes and more. The first byte must be
    /// `{`.
    pub fn find_end(&mut self, bytes: &[u8]) -> Option<usize> {
        if self.scanned == 0 {
            *self = Self::default();
        }
        for byte in &bytes[self.scanned..] {
            self.scanned += 1;
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' if self.in_string => self.is_escaped = true,
                b'"' => self.in_string = !self.in_string,
                _ if self.in_string => {}
                b',' => self.values += 1,
                b'{' | b'[' => {
                    self.values += 1;
                    self.depth += 1;
                }
                b'}' | b']' => {
                    self.depth -= 1;
                    if self.depth == 0 {
                        let scanned = std::mem::take(&mut self.scanned);
                        return Some(scanned);
                    }
                }
                _ => {}
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_counted_in_each_object() {
        let mut scanner = ObjectScanner::default();
        let text = br#"{"a":[1,2,{}],"b":",{["}{}"#;
        assert_eq!((scanner.find_end(&text[..8]), scanner.values), (None, 3));
        assert_eq!(
            (scanner.find_end(text), scanner.values),
            (Some(text.len() - 2), 6)
        );
        assert_eq!((scanner.find_end(b"{}"), scanner.values), (Some(2), 1));
    }
}
