//! Writes a bbolt file from rows in order. Memory holds a few pages for each level of a tree.
//!
//! The first page of the file names its root page and its number of pages. So the rows are needed
//! twice: [`measure`] counts the pages, and [`write()`] writes them. With
//! [`write_with_large_leaves`], the total size of the rows is enough for one bucket.
//!
//! ```text
//!  meta, meta, pages of the first bucket, pages of the second bucket, .., free pages, root page
//! ```
//!
//! A page is written when it is full, so children come before their parents.

use std::{
    collections::BTreeMap,
    io::{self, Write},
};

use super::{
    layout::{
        BRANCH, BUCKET_BYTES, ELEMENT_BYTES, HEADER_BYTES, IS_BUCKET, LEAF, Meta, PAGE_BYTES,
        PageHeader,
    },
    size::{CHILDREN, LARGE_LEAF_BYTES, LeafSize},
};

/// Pages before the first bucket.
const META_PAGES: u64 = 2;

/// Receives the contents of a file: the buckets in any order, and after each bucket
/// its rows in the order of their keys. A wrong order is an error of the kind `InvalidInput`.
pub trait Buckets {
    /// Begins the next bucket.
    ///
    /// # Errors
    /// If the output cannot be written. [`io::ErrorKind::InvalidInput`] if the name of the previous
    /// bucket, which this call completes, is repeated.
    fn bucket(&mut self, name: &[u8]) -> io::Result<()>;

    /// Adds a row to the current bucket.
    ///
    /// # Errors
    /// If the output cannot be written. [`io::ErrorKind::InvalidInput`] if the key is empty, or not
    /// greater than the previous one.
    fn row(&mut self, key: &[u8], value: &[u8]) -> io::Result<()>;

    /// Whether only the length of each value matters, so that it need not be decompressed.
    fn only_measures(&self) -> bool {
        false
    }
}

/// Returns the size in bytes of the file with the rows that `fill` adds.
///
/// # Errors
/// Those of `fill`, and rows that are not in order.
pub fn measure<E: From<io::Error>>(
    fill: impl FnOnce(&mut dyn Buckets) -> Result<(), E>,
) -> Result<u64, E> {
    let mut file = FileWriter::new(None, u64::MAX);
    fill(&mut file)?;
    Ok(file.finish()? * PAGE_BYTES as u64)
}

/// Writes the file with the rows that `fill` adds. `bytes` is the result of [`measure`] for the
/// same rows.
///
/// # Errors
/// Those of `fill` and `out`, and rows that are not in order.
///
/// # Panics
/// If the rows are not those that were measured.
pub fn write<E: From<io::Error>>(
    out: &mut dyn Write,
    bytes: u64,
    fill: impl FnOnce(&mut dyn Buckets) -> Result<(), E>,
) -> Result<(), E> {
    let mut file = FileWriter::begin(out, bytes)?;
    fill(&mut file)?;
    let written = file.finish()? * PAGE_BYTES as u64;
    assert_eq!(written, bytes, "both passes see the same rows");
    Ok(())
}

/// Like [`write()`], but the rows of one `bucket` need not be measured. They get large leaves, which
/// waste little space in any order of the rows. Free pages fill the rest of the file.
///
/// `bytes` is the result of [`measure`] without that bucket, plus
/// [`large_leaves_bytes_max`](super::large_leaves_bytes_max).
///
/// # Errors
/// Those of [`write()`], and [`io::ErrorKind::FileTooLarge`] if the rows do not fit. `out` never gets
/// more than `bytes`.
pub fn write_with_large_leaves<E: From<io::Error>>(
    out: &mut dyn Write,
    bytes: u64,
    bucket: &'static [u8],
    fill: impl FnOnce(&mut dyn Buckets) -> Result<(), E>,
) -> Result<(), E> {
    let mut file = FileWriter::begin(out, bytes)?;
    file.bucket_with_large_leaves = Some(bucket);
    fill(&mut file)?;
    file.close_bucket()?;
    file.pages.skip_to_root()?;
    file.finish()?;
    Ok(())
}

struct FileWriter<'a> {
    pages: Pages<'a>,
    /// The root page of each complete bucket.
    roots: BTreeMap<Vec<u8>, u64>,
    /// The name and tree of the bucket that is being written.
    open: Option<(Vec<u8>, BucketBuilder)>,
    bucket_with_large_leaves: Option<&'static [u8]>,
}

impl<'a> FileWriter<'a> {
    fn new(out: Option<&'a mut dyn Write>, root: u64) -> Self {
        Self {
            pages: Pages {
                out,
                next: META_PAGES,
                root,
            },
            roots: BTreeMap::new(),
            open: None,
            bucket_with_large_leaves: None,
        }
    }

    /// Writes the meta pages of a file with this many `bytes`.
    fn begin(out: &'a mut dyn Write, bytes: u64) -> io::Result<Self> {
        let pages = bytes / PAGE_BYTES as u64;
        let root = pages - 1;
        for txid in [2, 1] {
            let meta = Meta {
                page_bytes: PAGE_BYTES as u32,
                root,
                pages,
                txid,
            };
            out.write_all(&meta.encode_page())?;
        }
        Ok(Self::new(Some(out), root))
    }

    fn close_bucket(&mut self) -> io::Result<()> {
        if let Some((name, tree)) = self.open.take() {
            let page = tree.finish(&mut self.pages)?;
            if self.roots.insert(name, page).is_some() {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidInput,
                    "two buckets have the same name",
                ));
            }
        }
        Ok(())
    }

    /// Writes the root page. Returns the number of pages.
    fn finish(mut self) -> io::Result<u64> {
        self.close_bucket()?;
        let mut root = Leaf::new(IS_BUCKET);
        for (name, page) in &self.roots {
            let mut value = [0; BUCKET_BYTES];
            value[..8].copy_from_slice(&page.to_le_bytes());
            root.push(name, &value, true)?;
        }
        if root.size.bytes() > PAGE_BYTES {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "the names of the buckets do not fit one page",
            ));
        }
        root.write(&mut self.pages)?;
        Ok(self.pages.next)
    }
}

impl Buckets for FileWriter<'_> {
    fn bucket(&mut self, name: &[u8]) -> io::Result<()> {
        self.close_bucket()?;
        let has_large_leaves = self.bucket_with_large_leaves == Some(name);
        self.open = Some((name.to_vec(), BucketBuilder::new(has_large_leaves)));
        Ok(())
    }

    fn row(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        let (_, tree) = self.open.as_mut().expect("a bucket comes before its rows");
        tree.row(key, value, &mut self.pages)
    }

    fn only_measures(&self) -> bool {
        self.pages.out.is_none()
    }
}

/// The output. Without one, pages are only counted.
struct Pages<'a> {
    out: Option<&'a mut dyn Write>,
    /// Id of the next page.
    next: u64,
    /// Id of the last page of the file.
    root: u64,
}

impl Pages<'_> {
    /// Fills the file with zeros up to its last page. bbolt takes all pages for free to which no
    /// other page refers.
    fn skip_to_root(&mut self) -> io::Result<()> {
        while let Some(out) = &mut self.out
            && self.next < self.root
        {
            out.write_all(&[0; PAGE_BYTES])?;
            self.next += 1;
        }
        Ok(())
    }

    /// Writes a page, and returns its id. `body` is what follows the header. It may be empty if
    /// there is no output.
    fn write(&mut self, flags: u16, count: usize, bytes: usize, body: &[&[u8]]) -> io::Result<u64> {
        let id = self.next;
        let pages = bytes.div_ceil(PAGE_BYTES);
        self.next += pages as u64;
        if self.next - 1 > self.root {
            return Err(io::Error::new(
                io::ErrorKind::FileTooLarge,
                "the rows need more pages than the file has",
            ));
        }
        let Some(out) = &mut self.out else {
            return Ok(id);
        };
        let overflow = u32::try_from(pages - 1).expect("values are shorter than 4 GiB");
        out.write_all(
            &PageHeader {
                id,
                flags,
                count: count as u16,
                overflow,
            }
            .encode(),
        )?;
        for part in body {
            out.write_all(part)?;
        }
        out.write_all(&[0; PAGE_BYTES][..pages * PAGE_BYTES - bytes])?;
        Ok(id)
    }
}

/// The tree of one bucket.
struct BucketBuilder {
    leaf: Leaf,
    /// Children of the branch pages that are not written yet, for each level from the leaves up.
    levels: Vec<Vec<Child>>,
    has_large_leaves: bool,
}

impl BucketBuilder {
    fn new(has_large_leaves: bool) -> Self {
        Self {
            leaf: Leaf::new(0),
            levels: Vec::new(),
            has_large_leaves,
        }
    }

    fn row(&mut self, key: &[u8], value: &[u8], pages: &mut Pages<'_>) -> io::Result<()> {
        let is_full = if self.has_large_leaves {
            self.leaf.size.bytes() >= LARGE_LEAF_BYTES
        } else {
            self.leaf.size.is_full_for(key.len() + value.len())
        };
        if is_full {
            self.close_leaf(pages)?;
        }
        self.leaf.push(key, value, pages.out.is_some())
    }

    fn close_leaf(&mut self, pages: &mut Pages<'_>) -> io::Result<()> {
        let page = self.leaf.write(pages)?;
        let child = Child {
            key: self.leaf.first_key.clone(),
            page,
        };
        self.leaf.clear();
        self.add_child(0, child, pages)
    }

    /// Adds a child to the branch pages of a level. Writes a page when there are enough children
    /// for the next one too.
    fn add_child(&mut self, level: usize, child: Child, pages: &mut Pages<'_>) -> io::Result<()> {
        if level == self.levels.len() {
            self.levels.push(Vec::new());
        }
        let children = &mut self.levels[level];
        children.push(child);
        if children.len() < 2 * CHILDREN {
            return Ok(());
        }
        let rest = children.split_off(CHILDREN);
        let full = std::mem::replace(children, rest);
        let branch = write_branch(full, pages)?;
        self.add_child(level + 1, branch, pages)
    }

    /// Writes the remaining pages. Returns the root of the tree.
    fn finish(mut self, pages: &mut Pages<'_>) -> io::Result<u64> {
        if self.levels.is_empty() {
            return self.leaf.write(pages);
        }
        self.close_leaf(pages)?;
        let mut level = 0;
        loop {
            let branch = write_branch(std::mem::take(&mut self.levels[level]), pages)?;
            level += 1;
            if level == self.levels.len() {
                return Ok(branch.page);
            }
            self.add_child(level, branch, pages)?;
        }
    }
}

/// A leaf page that is being filled.
struct Leaf {
    /// Flags of all elements.
    flags: u32,
    size: LeafSize,
    /// Key and value size of each row. Empty while pages are only counted.
    sizes: Vec<(u32, u32)>,
    /// Keys and values. Empty while pages are only counted.
    data: Vec<u8>,
    first_key: Vec<u8>,
    last_key: Vec<u8>,
}

impl Leaf {
    fn new(flags: u32) -> Self {
        Self {
            flags,
            size: LeafSize::default(),
            sizes: Vec::new(),
            data: Vec::new(),
            first_key: Vec::new(),
            last_key: Vec::new(),
        }
    }

    /// Adds a row. Without `keep`, only its size is counted.
    fn push(&mut self, key: &[u8], value: &[u8], keep: bool) -> io::Result<()> {
        if key <= self.last_key.as_slice() {
            let text = format!("key {key:02x?} comes after {:02x?}", self.last_key);
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        }
        key.clone_into(&mut self.last_key);
        if self.size.rows == 0 {
            key.clone_into(&mut self.first_key);
        }
        self.size.add(key.len() + value.len());
        if keep {
            self.sizes.push((key.len() as u32, value.len() as u32));
            self.data.extend_from_slice(key);
            self.data.extend_from_slice(value);
        }
        Ok(())
    }

    fn write(&self, pages: &mut Pages<'_>) -> io::Result<u64> {
        let mut elements = Vec::with_capacity(self.sizes.len() * ELEMENT_BYTES);
        let mut position = self.sizes.len() * ELEMENT_BYTES;
        for (key, value) in &self.sizes {
            for int in [self.flags, (position - elements.len()) as u32, *key, *value] {
                elements.extend_from_slice(&int.to_le_bytes());
            }
            position += (key + value) as usize;
        }
        pages.write(
            LEAF,
            self.size.rows,
            self.size.bytes(),
            &[&elements, &self.data],
        )
    }

    /// Begins the next page. Its keys must be above those of this page.
    fn clear(&mut self) {
        self.size = LeafSize::default();
        self.sizes.clear();
        self.data.clear();
    }
}

/// A page below a branch page, with its first key.
struct Child {
    key: Vec<u8>,
    page: u64,
}

/// Writes a branch page. Returns it as a child of the next level.
fn write_branch(children: Vec<Child>, pages: &mut Pages<'_>) -> io::Result<Child> {
    let mut elements = Vec::new();
    let mut keys = Vec::new();
    for child in &children {
        let position = children.len() * ELEMENT_BYTES - elements.len() + keys.len();
        elements.extend_from_slice(&(position as u32).to_le_bytes());
        elements.extend_from_slice(&(child.key.len() as u32).to_le_bytes());
        elements.extend_from_slice(&child.page.to_le_bytes());
        keys.extend_from_slice(&child.key);
    }
    let page = pages.write(
        BRANCH,
        children.len(),
        HEADER_BYTES + elements.len() + keys.len(),
        &[&elements, &keys],
    )?;
    let key = children
        .into_iter()
        .next()
        .expect("a branch page has children")
        .key;
    Ok(Child { key, page })
}
