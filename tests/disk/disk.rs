//! A watched directory: records all calls and lets selected ones fail.
//!
//! Calls change the real files at once, because LMDB reads them through a memory map.
//! [`super::power`] computes from the record what a power cut would leave. Syncs are recorded but
//! not executed.

use std::{
    collections::HashMap,
    ffi::{CStr, c_int},
    os::unix::ffi::OsStrExt,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
};

use libc::{off_t, ssize_t};

use super::{
    interpose::{descriptor, file_at, file_of},
    power::Image,
};

/// A call of the C library.
pub enum Call<'a> {
    Open {
        path: &'a CStr,
        flags: c_int,
    },
    Read {
        fd: c_int,
    },
    Write {
        fd: c_int,
        offset: Option<off_t>,
        data: &'a [u8],
    },
    Sync {
        fd: c_int,
    },
    SetLength {
        fd: c_int,
        length: off_t,
    },
    Allocate {
        fd: c_int,
        end: off_t,
    },
    Rename {
        from: &'a CStr,
        to: &'a CStr,
    },
    Link {
        to: &'a CStr,
    },
    Unlink {
        path: &'a CStr,
    },
    MakeDir {
        path: &'a CStr,
    },
}

/// Calls that can fail on request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    Open,
    Read,
    Write,
    Sync,
    SetLength,
    Allocate,
    Rename,
    Unlink,
    MakeDir,
}

impl Kind {
    pub const ALL: [Self; 9] = [
        Self::Open,
        Self::Read,
        Self::Write,
        Self::Sync,
        Self::SetLength,
        Self::Allocate,
        Self::Rename,
        Self::Unlink,
        Self::MakeDir,
    ];
}

/// A call that fails.
#[derive(Clone, Copy, Debug)]
pub struct Fault {
    pub kind: Kind,
    /// Its index among the calls of its kind, from 0.
    pub nth: u64,
    pub errno: c_int,
    /// A write first writes half of its data.
    pub half: bool,
    /// All later calls of this kind fail too.
    pub lasting: bool,
}

/// The number of a file in a record. A file that is created again under the same name gets
/// a new number.
pub type FileId = usize;

/// A change to the watched directory. Paths are relative to it, and it is itself the empty path.
#[derive(Clone)]
pub enum Event {
    Create {
        dir: String,
        name: String,
        file: FileId,
    },
    /// A second name for a file.
    Link {
        dir: String,
        name: String,
        file: FileId,
    },
    MakeDir {
        dir: String,
        name: String,
    },
    Rename {
        dir: String,
        from: String,
        to: String,
    },
    Unlink {
        dir: String,
        name: String,
    },
    /// `durable` if the file was opened with `O_DSYNC`.
    Write {
        file: FileId,
        offset: usize,
        data: Vec<u8>,
        durable: bool,
    },
    SetLength {
        file: FileId,
        length: usize,
    },
    /// Extends the file to at least this length.
    Grow {
        file: FileId,
        length: usize,
    },
    Sync {
        file: FileId,
    },
    /// Data that was not durable may be lost. A later sync does not bring it back.
    SyncFailed {
        file: FileId,
    },
    SyncDir {
        dir: String,
    },
    /// A point to which the test attaches the states that are allowed there.
    Mark(usize),
}

impl std::fmt::Display for Event {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Create { dir, name, file } => write!(out, "create {dir}/{name} as {file}"),
            Self::Link { dir, name, file } => write!(out, "link {dir}/{name} to {file}"),
            Self::MakeDir { dir, name } => write!(out, "make directory {dir}/{name}"),
            Self::Rename { dir, from, to } => write!(out, "rename {from} to {to} in {dir}"),
            Self::Unlink { dir, name } => write!(out, "unlink {dir}/{name}"),
            Self::Write {
                file,
                offset,
                data,
                durable,
            } => {
                let how = if *durable { ", durable" } else { "" };
                write!(out, "write {} bytes at {offset} of {file}{how}", data.len())
            }
            Self::SetLength { file, length } => write!(out, "set the length of {file} to {length}"),
            Self::Grow { file, length } => write!(out, "allocate {file} up to {length}"),
            Self::Sync { file } => write!(out, "sync {file}"),
            Self::SyncFailed { file } => write!(out, "sync of {file} fails"),
            Self::SyncDir { dir } => write!(out, "sync directory {dir}"),
            Self::Mark(mark) => write!(out, "mark {mark}"),
        }
    }
}

/// Records calls and injects faults. See the module.
pub struct Disk {
    root: Vec<u8>,
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    files: HashMap<u64, FileId>,
    files_made: usize,
    events: Vec<Event>,
    fault: Option<Fault>,
    faults_injected: usize,
    /// A member is stopping. Nothing depends on its writes, so it need not report failures.
    stopping: bool,
    counts: HashMap<Kind, u64>,
}

static WATCHED: Mutex<Vec<Arc<Disk>>> = Mutex::new(Vec::new());
static WATCHED_COUNT: AtomicUsize = AtomicUsize::new(0);

/// Returns the watched directory that a call concerns.
pub fn watched(call: &Call<'_>) -> Option<Arc<Disk>> {
    if WATCHED_COUNT.load(Ordering::Acquire) == 0 {
        return None;
    }
    let of_descriptor;
    let path = match call {
        Call::Open { path, .. }
        | Call::Link { to: path }
        | Call::Unlink { path }
        | Call::MakeDir { path }
        | Call::Rename { from: path, .. } => path.to_bytes(),
        Call::Read { fd }
        | Call::Write { fd, .. }
        | Call::Sync { fd }
        | Call::SetLength { fd, .. }
        | Call::Allocate { fd, .. } => {
            of_descriptor = descriptor(*fd)?.0;
            &of_descriptor
        }
    };
    let disks = WATCHED.lock().expect("nothing panics while it is held");
    disks
        .iter()
        .find(|disk| disk.relative(path).is_some())
        .map(Arc::clone)
}

impl Disk {
    /// Watches a directory that contains `image`. All of it is durable.
    pub fn watch(root: &Path, image: &Image) -> Watch {
        let mut inner = Inner::default();
        for (file, path) in image.files.keys().enumerate() {
            let full = std::ffi::CString::new(root.join(path).as_os_str().as_bytes())
                .expect("no zeros in names");
            inner
                .files
                .insert(file_at(&full).expect("the image was written"), file);
        }
        inner.files_made = image.files.len();
        let disk = Arc::new(Self {
            root: root.as_os_str().as_bytes().to_vec(),
            inner: Mutex::new(inner),
        });
        WATCHED
            .lock()
            .expect("nothing panics while it is held")
            .push(Arc::clone(&disk));
        WATCHED_COUNT.fetch_add(1, Ordering::AcqRel);
        Watch { disk }
    }

    fn relative<'a>(&self, path: &'a [u8]) -> Option<&'a [u8]> {
        let rest = path.strip_prefix(self.root.as_slice())?;
        if rest.is_empty() {
            Some(rest)
        } else {
            rest.strip_prefix(b"/")
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Inner> {
        self.inner
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Splits a path into directory and name.
    fn split(&self, path: &[u8]) -> (String, String) {
        let relative =
            String::from_utf8(self.relative(path).expect("the path is watched").to_vec())
                .expect("names are text");
        match relative.rsplit_once('/') {
            Some((dir, name)) => (dir.to_owned(), name.to_owned()),
            None => (String::new(), relative),
        }
    }

    /// Records a mark.
    pub fn mark(&self, mark: usize) {
        self.lock().events.push(Event::Mark(mark));
    }

    pub fn set_fault(&self, fault: Option<Fault>) {
        self.lock().fault = fault;
    }

    /// Marks the time while a member is stopping, when failures need not be reported.
    pub fn set_stopping(&self, stopping: bool) {
        self.lock().stopping = stopping;
    }

    /// Returns the number of injected faults, except those while a member was stopping.
    pub fn faults_injected(&self) -> usize {
        self.lock().faults_injected
    }

    /// Returns the number of calls of this kind.
    pub fn count(&self, kind: Kind) -> u64 {
        self.lock().counts.get(&kind).copied().unwrap_or(0)
    }

    pub fn events(&self) -> Vec<Event> {
        self.lock().events.clone()
    }

    /// Executes and records a call, or lets it fail with an error number.
    pub fn run(
        &self,
        call: &Call<'_>,
        system: &dyn Fn(usize) -> ssize_t,
    ) -> Result<ssize_t, c_int> {
        let mut inner = self.lock();
        let kind = call.kind();
        let count = inner.counts.entry(kind).or_default();
        let nth = *count;
        *count += 1;
        let fault = inner.fault.filter(|fault| {
            fault.kind == kind && (fault.nth == nth || fault.lasting && fault.nth < nth)
        });
        inner.faults_injected += usize::from(fault.is_some() && !inner.stopping);
        if let Some(fault) = fault {
            if let (Call::Write { data, .. }, true) = (call, fault.half) {
                // The next call, which writes the rest, fails as on a full disk.
                inner.fault = Some(Fault {
                    nth: nth + 1,
                    ..fault
                });
                return Ok(self.execute(&mut inner, call, system, data.len() / 2));
            }
            if let Call::Sync { fd } = call {
                let failed = inner
                    .files
                    .get(&file_of(*fd).0)
                    .map(|&file| Event::SyncFailed { file });
                inner.events.extend(failed);
            }
            return Err(fault.errno);
        }
        let length = if let Call::Write { data, .. } = call {
            data.len()
        } else {
            0
        };
        Ok(self.execute(&mut inner, call, system, length))
    }

    fn execute(
        &self,
        inner: &mut Inner,
        call: &Call<'_>,
        system: &dyn Fn(usize) -> ssize_t,
        length: usize,
    ) -> ssize_t {
        match call {
            Call::Open { path, flags } => self.open(inner, path, *flags, system),
            Call::Read { .. } => system(0),
            Call::Write { fd, offset, data } => {
                let (number, position) = file_of(*fd);
                let written = system(length);
                if let Ok(count @ 1..) = usize::try_from(written) {
                    let file = inner.file(number);
                    let durable =
                        descriptor(*fd).expect("the descriptor is open").1 & libc::O_DSYNC != 0;
                    let data = data[..count].to_vec();
                    inner.events.push(Event::Write {
                        file,
                        offset: offset.unwrap_or(position) as usize,
                        data,
                        durable,
                    });
                }
                written
            }
            Call::Sync { fd } => {
                let (path, _) = descriptor(*fd).expect("the descriptor is open");
                let number = file_of(*fd).0;
                let event = match inner.files.get(&number) {
                    Some(&file) => Event::Sync { file },
                    None => Event::SyncDir {
                        dir: String::from_utf8_lossy(
                            self.relative(&path).expect("the path is watched"),
                        )
                        .into_owned(),
                    },
                };
                inner.events.push(event);
                0
            }
            Call::SetLength { fd, length } => {
                inner.run_on_file(*fd, system, |file| Event::SetLength {
                    file,
                    length: *length as usize,
                })
            }
            Call::Allocate { fd, end } => inner.run_on_file(*fd, system, |file| Event::Grow {
                file,
                length: *end as usize,
            }),
            Call::Rename { from, to } => {
                let (dir, from) = self.split(from.to_bytes());
                let (to_dir, to) = self.split(to.to_bytes());
                assert_eq!(dir, to_dir, "renaming across directories is not simulated");
                inner.run_and_record(system, Event::Rename { dir, from, to })
            }
            Call::Link { to } => {
                let result = system(0);
                let (dir, name) = self.split(to.to_bytes());
                if result == 0 {
                    let file = inner.file(file_at(to).expect("the link was made"));
                    inner.events.push(Event::Link { dir, name, file });
                }
                result
            }
            Call::Unlink { path } => {
                let (dir, name) = self.split(path.to_bytes());
                inner.run_and_record(system, Event::Unlink { dir, name })
            }
            Call::MakeDir { path } => {
                let (dir, name) = self.split(path.to_bytes());
                inner.run_and_record(system, Event::MakeDir { dir, name })
            }
        }
    }

    fn open(
        &self,
        inner: &mut Inner,
        path: &CStr,
        flags: c_int,
        system: &dyn Fn(usize) -> ssize_t,
    ) -> ssize_t {
        let before = file_at(path);
        let opened = system(0);
        if opened < 0 {
            return opened;
        }
        match before {
            None => {
                let file = inner.files_made;
                inner.files_made += 1;
                inner.files.insert(file_of(opened as c_int).0, file);
                let (dir, name) = self.split(path.to_bytes());
                inner.events.push(Event::Create { dir, name, file });
            }
            Some(number) if flags & libc::O_TRUNC != 0 => {
                let file = inner.file(number);
                inner.events.push(Event::SetLength { file, length: 0 });
            }
            Some(_) => {}
        }
        opened
    }
}

impl Inner {
    fn file(&self, number: u64) -> FileId {
        *self
            .files
            .get(&number)
            .expect("every file existed at the start or was created while it was watched")
    }

    fn run_and_record(&mut self, system: &dyn Fn(usize) -> ssize_t, event: Event) -> ssize_t {
        let result = system(0);
        if result == 0 {
            self.events.push(event);
        }
        result
    }

    fn run_on_file(
        &mut self,
        fd: c_int,
        system: &dyn Fn(usize) -> ssize_t,
        event: impl Fn(FileId) -> Event,
    ) -> ssize_t {
        let event = event(self.file(file_of(fd).0));
        self.run_and_record(system, event)
    }
}

impl Call<'_> {
    fn kind(&self) -> Kind {
        match self {
            Self::Open { .. } => Kind::Open,
            Self::Read { .. } => Kind::Read,
            Self::Write { .. } => Kind::Write,
            Self::Sync { .. } => Kind::Sync,
            Self::SetLength { .. } => Kind::SetLength,
            Self::Allocate { .. } => Kind::Allocate,
            Self::Rename { .. } | Self::Link { .. } => Kind::Rename,
            Self::Unlink { .. } => Kind::Unlink,
            Self::MakeDir { .. } => Kind::MakeDir,
        }
    }
}

/// Watches the directory until it is dropped.
pub struct Watch {
    disk: Arc<Disk>,
}

impl Watch {
    pub fn disk(&self) -> &Arc<Disk> {
        &self.disk
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let mut disks = WATCHED.lock().expect("nothing panics while it is held");
        disks.retain(|disk| !Arc::ptr_eq(disk, &self.disk));
        WATCHED_COUNT.fetch_sub(1, Ordering::AcqRel);
    }
}
