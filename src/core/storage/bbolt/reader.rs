//! Reads a bbolt file: a backup, or the database of a stopped etcd member.
//!
//! Only the pages on the way to a row are in memory. Each page is checked when it is read: its id,
//! type and size, the positions of its keys and values, and their order, also across pages. bbolt
//! has no checksums, so a changed value is not noticed here. Backups have a checksum: see
//! [`digest`](super::digest).

use std::{fs::File, io, os::unix::fs::FileExt};

use super::{
    BboltError, Result,
    layout::{
        BRANCH, BUCKET_BYTES, ELEMENT_BYTES, HEADER_BYTES, IS_BUCKET, LEAF, MAGIC, META, Meta,
        MetaFault, PAGE_BYTES_MAX, PAGE_BYTES_MIN, PageHeader, VERSION, u32_at, u64_at,
    },
};

/// Bytes of a meta page that are read.
const META_READ_BYTES: usize = 128;
/// Longest path from the root of a bucket to a leaf. With two children on each page this is far
/// more than a file can have.
const DEPTH_MAX: usize = 48;
/// Largest page with its overflow pages. It holds one value, and a request to etcd is much smaller.
const PAGE_WITH_OVERFLOW_BYTES_MAX: u64 = 1 << 30;

/// Bytes that can be read at any position.
pub trait ReadAt {
    /// Returns the length in bytes.
    ///
    /// # Errors
    /// If the system cannot report the size of the file.
    fn length(&self) -> io::Result<u64>;

    /// Fills the buffer with the bytes from `at` on.
    ///
    /// # Errors
    /// [`io::ErrorKind::UnexpectedEof`] if the bytes end early, or the error of the file's read.
    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()>;
}

impl ReadAt for File {
    fn length(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.read_exact_at(buffer, at)
    }
}

impl ReadAt for &[u8] {
    fn length(&self) -> io::Result<u64> {
        Ok(self.len() as u64)
    }

    fn read_at(&self, at: u64, buffer: &mut [u8]) -> io::Result<()> {
        let from = usize::try_from(at).unwrap_or(usize::MAX).min(self.len());
        let found = self[from..]
            .get(..buffer.len())
            .ok_or(io::ErrorKind::UnexpectedEof)?;
        buffer.copy_from_slice(found);
        Ok(())
    }
}

/// An open bbolt file.
pub struct Database<F> {
    file: F,
    meta: Meta,
}

impl<F: ReadAt> Database<F> {
    /// Opens a file, and checks its header and its length.
    ///
    /// # Errors
    /// [`BboltError::Foreign`] if it has no valid header, [`BboltError::Version`] if it has another
    /// format, and [`BboltError::CutOff`] if it is shorter than its header says.
    pub fn open(file: F) -> Result<Self> {
        let length = file.length()?;
        let meta = newest_meta(&file, length)?;
        let expected = meta.pages.saturating_mul(u64::from(meta.page_bytes));
        if length < expected {
            return Err(BboltError::CutOff {
                found: length,
                expected,
            });
        }
        Ok(Self { file, meta })
    }

    /// Whether a file begins as a bbolt file, however damaged its rest may be.
    ///
    /// # Errors
    /// If the file cannot be read. A file that is too short is no error.
    pub fn has_header(file: &F) -> io::Result<bool> {
        let mut bytes = [0; META_READ_BYTES];
        match file.read_at(0, &mut bytes) {
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
            read => read.map(|()| u32_at(&bytes, HEADER_BYTES) == MAGIC),
        }
    }

    /// Returns the size of the pages in use. The rest of the file is a digest or unused.
    pub fn bytes(&self) -> u64 {
        self.meta.pages * u64::from(self.meta.page_bytes)
    }

    /// Returns the names of all buckets, in order.
    ///
    /// # Errors
    /// [`BboltError::Damaged`] if a page is damaged, and [`BboltError::Io`] if it cannot be read.
    pub fn buckets(&self) -> Result<Vec<Vec<u8>>> {
        let mut names = Vec::new();
        let mut root = Cursor::at(self, self.meta.root, IS_BUCKET);
        while let Some((name, _)) = root.next()? {
            names.push(name.to_vec());
        }
        Ok(names)
    }

    /// Returns the rows of a bucket. `None` if there is no such bucket.
    ///
    /// # Errors
    /// [`BboltError::Damaged`] if the list of buckets or this bucket's header is damaged, and
    /// [`BboltError::Io`] if the file cannot be read.
    pub fn bucket(&self, name: &[u8]) -> Result<Option<Cursor<'_, F>>> {
        let mut root = Cursor::at(self, self.meta.root, IS_BUCKET);
        while let Some((found, value)) = root.next()? {
            if found != name {
                continue;
            }
            let value = value.to_vec();
            let damaged = |detail: &str| {
                root.page.damaged(format!(
                    "bucket {}: {detail}",
                    String::from_utf8_lossy(name)
                ))
            };
            if value.len() < BUCKET_BYTES {
                return Err(damaged("its header is too short"));
            }
            let page = u64_at(&value, 0);
            if page != 0 {
                return Ok(Some(Cursor::at(self, page, 0)));
            }
            let inline = Page {
                bytes: value[BUCKET_BYTES..].to_vec(),
                ..root.page.clone()
            };
            if inline.bytes.len() < HEADER_BYTES {
                return Err(damaged("its page is too short"));
            }
            return Cursor::inline(self, inline).map(Some);
        }
        Ok(None)
    }

    /// Reads a page with its overflow pages, and checks its header.
    fn page(&self, id: u64) -> Result<Page> {
        let size = u64::from(self.meta.page_bytes);
        let at = id.saturating_mul(size);
        let mut page = Page {
            id,
            at,
            bytes: Vec::new(),
        };
        if id < 2 || id >= self.meta.pages {
            return Err(page.damaged(format!(
                "a page refers to it, and the file has pages 2 to {}",
                self.meta.pages.saturating_sub(1)
            )));
        }
        page.bytes.resize(size as usize, 0);
        self.file.read_at(at, &mut page.bytes)?;
        let header = page.header();
        if header.id != id {
            return Err(page.damaged(format!("its header has page number {}", header.id)));
        }
        let pages = u64::from(header.overflow) + 1;
        if id + pages > self.meta.pages || pages * size > PAGE_WITH_OVERFLOW_BYTES_MAX {
            return Err(page.damaged(format!(
                "its header counts {} overflow pages",
                header.overflow
            )));
        }
        if pages > 1 {
            page.bytes.resize((pages * size) as usize, 0);
            self.file
                .read_at(at + size, &mut page.bytes[size as usize..])?;
        }
        page.check_count()?;
        Ok(page)
    }
}

/// Finds the valid meta page with the highest transaction id.
fn newest_meta(file: &impl ReadAt, length: u64) -> Result<Meta> {
    let mut version = None;
    let mut meta_at = |at: u64| -> Result<Option<Meta>> {
        let mut bytes = [0; META_READ_BYTES];
        if at + META_READ_BYTES as u64 > length {
            return Ok(None);
        }
        file.read_at(at, &mut bytes)?;
        match Meta::decode_page(&bytes) {
            Ok(meta) => Ok(Some(meta)),
            Err(MetaFault::Invalid) => Ok(None),
            Err(MetaFault::Version(found)) => {
                version = Some(found);
                Ok(None)
            }
        }
    };
    let first = meta_at(0)?;
    let second = match first {
        Some(meta) => meta_at(u64::from(meta.page_bytes))?,
        // The page size is unknown: the second meta page is at one of these positions.
        None => {
            let sizes = std::iter::successors(Some(PAGE_BYTES_MIN), |size| Some(size * 2))
                .take_while(|size| *size <= PAGE_BYTES_MAX);
            let mut found = None;
            for size in sizes {
                found = found.or(meta_at(u64::from(size))?.filter(|meta| meta.page_bytes == size));
            }
            found
        }
    };
    let newest = first.into_iter().chain(second).max_by_key(|meta| meta.txid);
    newest.ok_or(match version {
        Some(found) => BboltError::Version {
            found,
            known: VERSION,
        },
        None => BboltError::Foreign,
    })
}

/// A page with its overflow pages, or a page inside a bucket's value.
#[derive(Clone, Debug, Default)]
struct Page {
    id: u64,
    at: u64,
    bytes: Vec<u8>,
}

impl Page {
    fn damaged(&self, detail: String) -> BboltError {
        BboltError::Damaged {
            page: self.id,
            at: self.at,
            detail,
        }
    }

    fn header(&self) -> PageHeader {
        PageHeader::decode(&self.bytes)
    }

    fn check_count(&self) -> Result<()> {
        let count = self.header().count;
        if element_at(count.into()) > self.bytes.len() {
            return Err(self.damaged(format!("its header counts {count} elements")));
        }
        Ok(())
    }

    /// Returns `length` bytes, which begin `position` bytes after the element at `element`.
    fn slice(&self, element: usize, position: u64, length: u32) -> Result<&[u8]> {
        let from = element as u64 + position;
        let to = from + u64::from(length);
        let inside = || {
            self.bytes
                .get(usize::try_from(from).ok()?..usize::try_from(to).ok()?)
        };
        inside().ok_or_else(|| {
            self.damaged(format!(
                "a key or value lies outside, at bytes {from} to {to} of the page"
            ))
        })
    }
}

/// Returns the position of an element.
fn element_at(index: usize) -> usize {
    HEADER_BYTES + index * ELEMENT_BYTES
}

/// A branch page on the way to the current leaf.
struct Branch {
    page: Page,
    /// Number of the next child.
    next: usize,
}

/// Returns the rows of a bucket in the order of keys.
pub struct Cursor<'a, F> {
    database: &'a Database<F>,
    /// The flags that all elements must have.
    flags: u32,
    /// The root of the bucket, until it is read.
    root: Option<u64>,
    above: Vec<Branch>,
    /// The current leaf.
    page: Page,
    next: usize,
    count: usize,
    /// The last key that was returned.
    last: Vec<u8>,
}

impl<'a, F: ReadAt> Cursor<'a, F> {
    fn at(database: &'a Database<F>, root: u64, flags: u32) -> Self {
        Self {
            database,
            flags,
            root: Some(root),
            above: Vec::new(),
            page: Page::default(),
            next: 0,
            count: 0,
            last: Vec::new(),
        }
    }

    /// Opens a small bucket, whose only page is inside its value.
    fn inline(database: &'a Database<F>, page: Page) -> Result<Self> {
        let header = page.header();
        if header.flags != LEAF {
            return Err(page.damaged(format!("a bucket inside it has type {}", header.flags)));
        }
        page.check_count()?;
        Ok(Self {
            root: None,
            count: header.count.into(),
            page,
            ..Self::at(database, 0, 0)
        })
    }

    /// Returns the next key and its value. `None` after the last one.
    ///
    /// # Errors
    /// [`BboltError::Damaged`] if a page is damaged, and [`BboltError::Io`] if it cannot be read.
    #[expect(
        clippy::should_implement_trait,
        reason = "an iterator cannot lend its buffer"
    )]
    pub fn next(&mut self) -> Result<Option<(&[u8], &[u8])>> {
        while self.next == self.count {
            if !self.next_leaf()? {
                return Ok(None);
            }
        }
        let element = element_at(self.next);
        self.next += 1;
        let int = |at: usize| u32_at(&self.page.bytes, element + at);
        let flags = int(0);
        let position = u64::from(int(4));
        let key_length = int(8);
        let value_length = int(12);
        if flags != self.flags {
            return Err(self
                .page
                .damaged(format!("a row has flags {flags}, not {}", self.flags)));
        }
        let key = self.page.slice(element, position, key_length)?;
        if key <= self.last.as_slice() {
            return Err(self
                .page
                .damaged(format!("key {key:02x?} comes after {:02x?}", self.last)));
        }
        let value = self
            .page
            .slice(element, position + u64::from(key_length), value_length)?;
        key.clone_into(&mut self.last);
        Ok(Some((key, value)))
    }

    /// Reads the next leaf. Returns `false` after the last one.
    fn next_leaf(&mut self) -> Result<bool> {
        let mut id = match self.root.take() {
            Some(root) => root,
            None => match self.next_child()? {
                Some(child) => child,
                None => return Ok(false),
            },
        };
        loop {
            let page = self.database.page(id)?;
            let header = page.header();
            let is_root = self.above.is_empty();
            match header.flags {
                LEAF if header.count == 0 && !is_root => {
                    return Err(page.damaged("it has no rows".into()));
                }
                LEAF => {
                    self.page = page;
                    self.next = 0;
                    self.count = header.count.into();
                    return Ok(true);
                }
                BRANCH if header.count == 0 => {
                    return Err(page.damaged("it has no children".into()));
                }
                BRANCH if self.above.len() == DEPTH_MAX => {
                    return Err(page.damaged("the tree above it is too deep".into()));
                }
                BRANCH => self.above.push(Branch { page, next: 0 }),
                META => {
                    return Err(page.damaged("it is a meta page, and a page refers to it".into()));
                }
                other => {
                    return Err(
                        page.damaged(format!("it has type {other}, and a page refers to it"))
                    );
                }
            }
            id = self.next_child()?.expect("a branch page with children");
        }
    }

    /// Returns the next page below the branch pages. `None` after the last one.
    fn next_child(&mut self) -> Result<Option<u64>> {
        while let Some(Branch { page, next }) = self.above.last_mut() {
            if *next == usize::from(page.header().count) {
                self.above.pop();
                continue;
            }
            let element = element_at(*next);
            let position = u32_at(&page.bytes, element);
            let length = u32_at(&page.bytes, element + 4);
            let key = page.slice(element, position.into(), length)?;
            // All keys of the child are at or above this one.
            if key <= self.last.as_slice() && !self.last.is_empty() {
                return Err(page.damaged(format!(
                    "the child with key {key:02x?} comes after {:02x?}",
                    self.last
                )));
            }
            *next += 1;
            return Ok(Some(u64_at(&page.bytes, element + 8)));
        }
        Ok(None)
    }
}
