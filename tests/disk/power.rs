//! Computes what a power cut may leave on the disk.
//!
//! - Synced data is there.
//! - Each write that was not synced may be complete, missing or torn between sectors. The length of
//!   the file may be old or new.
//! - Of the changes to a directory that was not synced, the first n are there, for any n.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use rand::{RngExt, rngs::StdRng};

use super::disk::{Event, FileId};

/// A sector is written completely or not at all.
const SECTOR_BYTES: usize = 512;

/// The contents of a directory, by path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Image {
    pub dirs: Vec<String>,
    pub files: BTreeMap<String, Arc<Vec<u8>>>,
}

impl Image {
    /// Reads a directory. It begins again if the log's thread purges a file meanwhile.
    pub fn read(root: &Path) -> Self {
        let mut image = Self::default();
        if image.add(root, "") {
            image
        } else {
            Self::read(root)
        }
    }

    /// Returns whether all listed files were still there.
    fn add(&mut self, path: &Path, relative: &str) -> bool {
        let mut entries: Vec<_> = std::fs::read_dir(path)
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect();
        entries.sort();
        entries.into_iter().all(|entry| {
            let name = join(relative, entry.file_name().unwrap().to_str().unwrap());
            if entry.is_dir() {
                self.dirs.push(name.clone());
                return self.add(&entry, &name);
            }
            let read = std::fs::read(&entry);
            let was_purged = read.is_err() && !entry.is_symlink() && !entry.exists();
            !was_purged && self.files.insert(name, Arc::new(read.unwrap())).is_none()
        })
    }

    /// Writes the image into an empty directory.
    pub fn write(&self, root: &Path) {
        self.dirs
            .iter()
            .for_each(|dir| std::fs::create_dir(root.join(dir)).unwrap());
        for (path, bytes) in &self.files {
            // Zeros at the end are left as a hole in the file.
            let last = bytes
                .chunks(SECTOR_BYTES)
                .rposition(|sector| *sector != [0; SECTOR_BYTES][..sector.len()]);
            let used = last.map_or(0, |sector| bytes.len().min((sector + 1) * SECTOR_BYTES));
            let path = root.join(path);
            std::fs::write(&path, &bytes[..used]).unwrap();
            std::fs::OpenOptions::new()
                .write(true)
                .open(&path)
                .unwrap()
                .set_len(bytes.len() as u64)
                .unwrap();
        }
    }
}

fn join(dir: &str, name: &str) -> String {
    if dir.is_empty() {
        name.to_owned()
    } else {
        format!("{dir}/{name}")
    }
}

/// What happens to data that was not synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// All of it is lost.
    All,
    /// All of it is there, as after a crash of the process alone.
    None,
    /// Each change is lost, torn or there at random.
    Random,
}

/// The state of the disk after a number of recorded events.
pub struct DiskModel {
    files: Vec<Contents>,
    dirs: BTreeMap<String, Directory>,
}

#[derive(Clone, Default)]
struct Contents {
    durable: Vec<u8>,
    pending: Vec<Change>,
}

#[derive(Clone)]
enum Change {
    Write {
        offset: usize,
        data: Vec<u8>,
        durable: bool,
    },
    SetLength(usize),
    Grow(usize),
}

#[derive(Clone, Default)]
struct Directory {
    durable: BTreeMap<String, Entry>,
    pending: Vec<DirChange>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Entry {
    File(FileId),
    Dir,
}

#[derive(Clone)]
enum DirChange {
    Put(String, Entry),
    Rename(String, String),
    Remove(String),
}

impl DiskModel {
    /// Returns the state before the first event.
    pub fn new(image: &Image) -> Self {
        let mut power = Self {
            files: Vec::new(),
            dirs: BTreeMap::from([(String::new(), Directory::default())]),
        };
        for dir in &image.dirs {
            power.dirs.insert(dir.clone(), Directory::default());
            let (parent, name) = dir.rsplit_once('/').unwrap_or(("", dir));
            power
                .dir(parent)
                .durable
                .insert(name.to_owned(), Entry::Dir);
        }
        for (file, (path, bytes)) in image.files.iter().enumerate() {
            let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
            power
                .dir(parent)
                .durable
                .insert(name.to_owned(), Entry::File(file));
            power.files.push(Contents {
                durable: (**bytes).clone(),
                pending: Vec::new(),
            });
        }
        power
    }

    fn dir(&mut self, dir: &str) -> &mut Directory {
        self.dirs.entry(dir.to_owned()).or_default()
    }

    /// Applies the next event.
    pub fn apply(&mut self, event: &Event) {
        match event {
            Event::Create { dir, name, file } => {
                assert_eq!(
                    *file,
                    self.files.len(),
                    "files are numbered as they are made"
                );
                self.files.push(Contents::default());
                self.dir(dir)
                    .pending
                    .push(DirChange::Put(name.clone(), Entry::File(*file)));
            }
            Event::Link { dir, name, file } => self
                .dir(dir)
                .pending
                .push(DirChange::Put(name.clone(), Entry::File(*file))),
            Event::MakeDir { dir, name } => {
                self.dir(dir)
                    .pending
                    .push(DirChange::Put(name.clone(), Entry::Dir));
                self.dir(&join(dir, name));
            }
            Event::Rename { dir, from, to } => self
                .dir(dir)
                .pending
                .push(DirChange::Rename(from.clone(), to.clone())),
            Event::Unlink { dir, name } => {
                self.dir(dir).pending.push(DirChange::Remove(name.clone()));
            }
            Event::Write {
                file,
                offset,
                data,
                durable,
            } => {
                let data = data.clone();
                self.files[*file].pending.push(Change::Write {
                    offset: *offset,
                    data,
                    durable: *durable,
                });
            }
            Event::SetLength { file, length } => {
                self.files[*file].pending.push(Change::SetLength(*length));
            }
            Event::Grow { file, length } => self.files[*file].pending.push(Change::Grow(*length)),
            Event::Sync { file } => {
                let contents = &mut self.files[*file];
                contents
                    .pending
                    .drain(..)
                    .for_each(|change| change.apply_to(&mut contents.durable));
            }
            // After a failed sync, the kernel treats the pages as clean, whether they were written
            // or not. This model assumes they were not.
            Event::SyncFailed { file } => {
                let contents = &mut self.files[*file];
                contents.pending.retain(Change::is_durable);
            }
            Event::SyncDir { dir } => {
                let directory = self.dir(dir);
                directory
                    .pending
                    .drain(..)
                    .for_each(|change| change.apply_to(&mut directory.durable));
            }
            Event::Mark(_) => {}
        }
    }

    /// Returns what a power cut leaves now.
    pub fn cut(&self, loss: Loss, rng: &mut StdRng) -> Image {
        let mut image = Image::default();
        self.collect("", loss, rng, &mut image);
        image
    }

    fn collect(&self, dir: &str, loss: Loss, rng: &mut StdRng, image: &mut Image) {
        let directory = &self.dirs[dir];
        let kept = match loss {
            Loss::All => 0,
            Loss::None => directory.pending.len(),
            Loss::Random => rng.random_range(0..=directory.pending.len()),
        };
        let mut entries = directory.durable.clone();
        directory.pending[..kept]
            .iter()
            .for_each(|change| change.apply_to(&mut entries));
        for (name, entry) in entries {
            let path = join(dir, &name);
            match entry {
                Entry::Dir => {
                    image.dirs.push(path.clone());
                    self.collect(&path, loss, rng, image);
                }
                Entry::File(file) => {
                    let mut bytes = self.files[file].cut(loss, rng);
                    if name.ends_with("-lock") && loss == Loss::Random {
                        rng.fill(bytes.as_mut_slice());
                    }
                    image.files.insert(path, Arc::new(bytes));
                }
            }
        }
    }
}

impl Contents {
    fn cut(&self, loss: Loss, rng: &mut StdRng) -> Vec<u8> {
        let mut bytes = self.durable.clone();
        for change in &self.pending {
            if change.is_durable() || loss == Loss::None {
                change.apply_to(&mut bytes);
            } else if loss == Loss::Random {
                change.apply_partly(&mut bytes, rng);
            }
        }
        bytes
    }
}

impl Change {
    fn is_durable(&self) -> bool {
        matches!(self, Self::Write { durable: true, .. })
    }

    fn apply_to(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::Write { offset, data, .. } => overwrite(bytes, *offset, data),
            Self::SetLength(length) => bytes.resize(*length, 0),
            Self::Grow(length) => bytes.resize(bytes.len().max(*length), 0),
        }
    }

    fn apply_partly(&self, bytes: &mut Vec<u8>, rng: &mut StdRng) {
        let Self::Write { offset, data, .. } = self else {
            if rng.random() {
                self.apply_to(bytes);
            }
            return;
        };
        match rng.random_range(0..4) {
            0 => {}
            1 => self.apply_to(bytes),
            // The first sectors are written.
            2 => {
                let end = (offset + rng.random_range(0..=data.len())) / SECTOR_BYTES * SECTOR_BYTES;
                overwrite(
                    bytes,
                    *offset,
                    &data[..end.saturating_sub(*offset).min(data.len())],
                );
            }
            // Each sector is written or not, at random.
            _ => {
                let mut at = 0;
                while at < data.len() {
                    let end = ((offset + at) / SECTOR_BYTES + 1) * SECTOR_BYTES - offset;
                    let end = end.min(data.len());
                    if rng.random() {
                        overwrite(bytes, offset + at, &data[at..end]);
                    }
                    at = end;
                }
            }
        }
    }
}

fn overwrite(bytes: &mut Vec<u8>, offset: usize, data: &[u8]) {
    if data.is_empty() {
        return;
    }
    bytes.resize(bytes.len().max(offset + data.len()), 0);
    bytes[offset..offset + data.len()].copy_from_slice(data);
}

impl DirChange {
    fn apply_to(&self, entries: &mut BTreeMap<String, Entry>) {
        match self {
            Self::Put(name, entry) => _ = entries.insert(name.clone(), *entry),
            Self::Rename(from, to) => {
                if let Some(entry) = entries.remove(from) {
                    entries.insert(to.clone(), entry);
                }
            }
            Self::Remove(name) => _ = entries.remove(name),
        }
    }
}
