//! The bytes of pages.
//!
//! ```text
//! page header   id(8) flags(2) count(2) overflow(4)
//!               the page continues on `overflow` further pages
//! leaf element  flags(4) pos(4) key size(4) value size(4)
//! branch elem.  pos(4) key size(4) child page(8)
//! meta          magic(4) version(4) page size(4) flags(4) root(8) sequence(8) freelist(8)
//!               pages(8) txid(8) checksum(8)
//! bucket value  root(8) sequence(8)                      root 0: the page follows in the value
//! ```
//!
//! Elements follow the header, and keys and values follow the elements. `pos` is the distance from
//! an element to its key.

/// Size of a page header and of each element.
pub(crate) const HEADER_BYTES: usize = 16;
pub(crate) const ELEMENT_BYTES: usize = 16;
/// Size of a bucket's value without an inline page.
pub(crate) const BUCKET_BYTES: usize = 16;
/// Page size of the files that we write. etcd on x86-64 uses the same.
pub(crate) const PAGE_BYTES: usize = 4096;
/// Largest page size that bbolt uses. The smallest is 1024.
pub(crate) const PAGE_BYTES_MAX: u32 = 16 << 20;
pub(crate) const PAGE_BYTES_MIN: u32 = 1024;

pub(crate) const BRANCH: u16 = 1;
pub(crate) const LEAF: u16 = 2;
pub(crate) const META: u16 = 4;
/// Flag of a leaf element whose value is a bucket.
pub(crate) const IS_BUCKET: u32 = 1;

pub(super) const MAGIC: u32 = 0xED0C_DAED;
pub(crate) const VERSION: u32 = 2;
/// Size of a meta page's contents after the page header.
const META_BYTES: usize = 64;
/// Value of `freelist` if the free pages are not stored. bbolt finds them when it opens the file.
const NO_FREELIST: u64 = u64::MAX;

/// Reads an integer. The caller has checked the length.
pub(crate) fn u16_at(bytes: &[u8], at: usize) -> u16 {
    u16::from_le_bytes(bytes[at..at + 2].try_into().expect("two bytes"))
}

pub(crate) fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

pub(crate) fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}

/// The beginning of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PageHeader {
    pub id: u64,
    pub flags: u16,
    pub count: u16,
    pub overflow: u32,
}

impl PageHeader {
    pub(crate) fn encode(self) -> [u8; HEADER_BYTES] {
        let mut out = [0; HEADER_BYTES];
        out[..8].copy_from_slice(&self.id.to_le_bytes());
        out[8..10].copy_from_slice(&self.flags.to_le_bytes());
        out[10..12].copy_from_slice(&self.count.to_le_bytes());
        out[12..].copy_from_slice(&self.overflow.to_le_bytes());
        out
    }

    /// Decodes the first 16 bytes.
    pub(crate) fn decode(bytes: &[u8]) -> Self {
        Self {
            id: u64_at(bytes, 0),
            flags: u16_at(bytes, 8),
            count: u16_at(bytes, 10),
            overflow: u32_at(bytes, 12),
        }
    }
}

/// The contents of a meta page that matter to us.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Meta {
    pub page_bytes: u32,
    /// Page of the root bucket.
    pub root: u64,
    /// Number of pages in the file that are or were in use.
    pub pages: u64,
    pub txid: u64,
}

/// Why the contents of a meta page are not valid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MetaFault {
    /// There is no meta page here, or it is damaged.
    Invalid,
    /// It has another version of the format.
    Version(u32),
}

impl Meta {
    /// Encodes a whole meta page, including its header. Its id is the transaction id modulo 2.
    pub(crate) fn encode_page(&self) -> Vec<u8> {
        let header = PageHeader {
            id: self.txid % 2,
            flags: META,
            count: 0,
            overflow: 0,
        };
        let mut page = header.encode().to_vec();
        for int in [MAGIC, VERSION, self.page_bytes, 0] {
            page.extend_from_slice(&int.to_le_bytes());
        }
        for int in [self.root, 0, NO_FREELIST, self.pages, self.txid] {
            page.extend_from_slice(&int.to_le_bytes());
        }
        let checksum = fnv1a(&page[HEADER_BYTES..]);
        page.extend_from_slice(&checksum.to_le_bytes());
        page.resize(self.page_bytes as usize, 0);
        page
    }

    /// Decodes the meta page that begins with these bytes.
    pub(crate) fn decode_page(page: &[u8]) -> Result<Self, MetaFault> {
        let body = page
            .get(HEADER_BYTES..HEADER_BYTES + META_BYTES)
            .ok_or(MetaFault::Invalid)?;
        if u32_at(body, 0) != MAGIC {
            return Err(MetaFault::Invalid);
        }
        if u32_at(body, 4) != VERSION {
            return Err(MetaFault::Version(u32_at(body, 4)));
        }
        let meta = Self {
            page_bytes: u32_at(body, 8),
            root: u64_at(body, 16),
            pages: u64_at(body, 40),
            txid: u64_at(body, 48),
        };
        let is_valid = u64_at(body, 56) == fnv1a(&body[..56])
            && meta.page_bytes.is_power_of_two()
            && (PAGE_BYTES_MIN..=PAGE_BYTES_MAX).contains(&meta.page_bytes);
        is_valid.then_some(meta).ok_or(MetaFault::Invalid)
    }
}

/// The 64-bit FNV-1a hash.
fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
