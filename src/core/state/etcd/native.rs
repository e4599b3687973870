//! The native backup: a file with the rows of the state as they are stored.
//!
//! Unlike etcd's database, it has compressed records and the index. So it is written and restored
//! about as fast as the state file is copied. Only Quorate can read it.
//!
//! ```text
//! file    "quorate snapshot" version(1) revision(8) keys(8) table* CRC-32C(4)
//! table   name length(1), name, row*, 0(2)
//! row     key length(2), value length(4), key, value
//! ```
//!
//! Numbers are big-endian. The rows of a table ascend, and `storage/backend/table.rs` describes
//! them. All are of one commit. The users come before the index, and the records are last. An empty
//! table is left out, because an older release may not know its name.
//!
//! The checksum covers all bytes before it. A SHA-256 as in etcd's format would double the time on
//! a processor without instructions for it.

use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};

use crc32c::Crc32cWriter;
use prost::Message;
use quorate_proto::authpb;
use quorate_storage::backend::{
    BackendError, Durable, DurableRead, Row, Table,
    index::{IndexTree, Summary},
    table::meta,
};

use super::{
    advance::Users,
    error::{EtcdFileError, Result},
    inspect::FileStatus,
};
use crate::mvcc::StoredRevisions;

/// The first bytes of a native backup. etcd's database begins with zeros.
pub const NATIVE_MAGIC: &[u8; 16] = b"quorate snapshot";
/// The version of the layout above. The rows have their own, the format of their cluster.
const VERSION: u8 = 1;
/// The bytes before the first table.
const HEADER_BYTES: u64 = NATIVE_MAGIC.len() as u64 + 1 + 8 + 8;
const CHECKSUM_BYTES: u64 = 4;
/// Ends a table in place of a key's length. No table has an empty key.
const END_OF_TABLE: [u8; 2] = [0; 2];
/// Bytes of the file that are read together, and stored in one commit.
const READ_BYTES: usize = 4 << 20;

/// Writes a native backup. The steps for its records may read later commits of the same state file,
/// if those have deleted none.
pub struct NativeWriter<'a> {
    out: Crc32cWriter<&'a mut dyn Write>,
    /// The key of the last record of the backup; empty if it has none.
    until: Vec<u8>,
    /// The key of the last record that was written; empty before the first one.
    after: Vec<u8>,
    /// The number of records as the state file has counted them, and of those that were written.
    counted: Option<u64>,
    written: u64,
}

impl<'a> NativeWriter<'a> {
    /// Writes all of this commit but its records.
    ///
    /// # Errors
    /// [`EtcdFileError::Backend`] if the state file cannot be read or is damaged, and
    /// [`EtcdFileError::File`] if `out` cannot be written.
    pub fn begin(disk: &dyn DurableRead, out: &'a mut dyn Write) -> Result<Self> {
        let last = disk.last(Table::Record)?;
        let mut writer = Self {
            out: Crc32cWriter::new(out),
            until: last.map_or_else(Vec::new, |(key, _)| key.to_vec()),
            after: Vec::new(),
            counted: disk.row_count(Table::Record)?,
            written: 0,
        };
        let revision = StoredRevisions::read(disk)?.current;
        let keys = Summary::of_tree(disk, IndexTree::Current)?.entries;
        writer.out.write_all(NATIVE_MAGIC)?;
        writer.out.write_all(&[VERSION])?;
        writer.out.write_all(&revision.to_be_bytes())?;
        writer.out.write_all(&keys.to_be_bytes())?;

        for table in Table::ALL {
            let mut rows = disk.scan(table, &[])?.peekable();
            if table != Table::Record && rows.peek().is_some() {
                writer.write_name(table)?;
                for row in rows {
                    writer.write_row(row?)?;
                }
                writer.out.write_all(&END_OF_TABLE)?;
            }
        }
        writer.write_name(Table::Record)?;
        Ok(writer)
    }

    /// Writes the next records, of about `bytes_max`. Returns whether there are more.
    ///
    /// # Errors
    /// Those of [`Self::begin`].
    pub fn add_records(&mut self, disk: &dyn DurableRead, bytes_max: usize) -> Result<bool> {
        let after = self.after.clone();
        let mut bytes = 0;
        for row in disk.scan(Table::Record, &after)? {
            let (key, value) = row?;
            if key == after {
                continue;
            }
            if *key > *self.until {
                break;
            }
            if bytes > bytes_max {
                return Ok(true);
            }
            self.write_row((key, value))?;
            key.clone_into(&mut self.after);
            self.written += 1;
            bytes += key.len() + value.len();
        }
        Ok(false)
    }

    /// Ends the records. Returns the checksum, which the caller must append.
    ///
    /// # Errors
    /// [`BackendError::RowCount`] if a damaged page has hidden records, and [`EtcdFileError::File`]
    /// if the file cannot be written.
    pub fn finish(mut self) -> Result<[u8; CHECKSUM_BYTES as usize]> {
        if let Some(counted) = self.counted.filter(|counted| *counted != self.written) {
            return Err(EtcdFileError::Backend(BackendError::RowCount {
                table: Table::Record.name(),
                counted,
                found: self.written,
            }));
        }
        self.out.write_all(&END_OF_TABLE)?;
        Ok(self.out.crc32c().to_be_bytes())
    }

    fn write_name(&mut self, table: Table) -> io::Result<()> {
        self.out.write_all(&[table.name().len() as u8])?;
        self.out.write_all(table.name().as_bytes())
    }

    fn write_row(&mut self, (key, value): Row<'_>) -> io::Result<()> {
        let key_length = u16::try_from(key.len()).expect("LMDB's keys have at most 511 bytes");
        let value_length = u32::try_from(value.len()).expect("LMDB's values have less than 4 GiB");
        self.out.write_all(&key_length.to_be_bytes())?;
        self.out.write_all(&value_length.to_be_bytes())?;
        self.out.write_all(key)?;
        self.out.write_all(value)
    }
}

/// A native backup whose checksum is right.
pub struct NativeBackup<F> {
    file: F,
    /// Its hash is that checksum, and its size that of the file.
    pub status: FileStatus,
}

impl<F: Read + Seek> NativeBackup<F> {
    /// Reads a whole native backup, and compares it with its checksum. Returns `None` if the file
    /// is of another kind.
    ///
    /// # Errors
    /// [`EtcdFileError::NativeChecksum`] if it is incomplete or changed,
    /// [`EtcdFileError::NativeLayout`] if a newer release has written it, and
    /// [`EtcdFileError::File`] if it cannot be read.
    pub fn open(mut file: F) -> Result<Option<Self>> {
        let bytes = file.seek(SeekFrom::End(0))?;
        file.rewind()?;
        if bytes < NATIVE_MAGIC.len() as u64 || take(&mut file)? != *NATIVE_MAGIC {
            return Ok(None);
        }
        if bytes < HEADER_BYTES + CHECKSUM_BYTES {
            return Err(EtcdFileError::NativeChecksum);
        }
        let [version] = take(&mut file)?;
        let revision = i64::from_be_bytes(take(&mut file)?);
        let keys = u64::from_be_bytes(take(&mut file)?);

        file.rewind()?;
        let covered = file.by_ref().take(bytes - CHECKSUM_BYTES);
        let mut summed = Crc32cWriter::new(io::sink());
        io::copy(
            &mut BufReader::with_capacity(READ_BYTES, covered),
            &mut summed,
        )?;
        if take(&mut file)? != summed.crc32c().to_be_bytes() {
            return Err(EtcdFileError::NativeChecksum);
        }
        if version != VERSION {
            return Err(EtcdFileError::NativeLayout);
        }
        let status = FileStatus {
            hash: summed.crc32c(),
            revision,
            keys: keys as usize,
            bytes,
            version: String::new(),
        };
        Ok(Some(Self { file, status }))
    }

    /// Fills an empty store with the rows. `progress` is called with the bytes of the file so far.
    ///
    /// # Errors
    /// [`EtcdFileError::NativeLayout`] if it has an unknown table or a row that is cut off, and the
    /// errors of the file and the store. The store is incomplete then.
    pub fn copy_to(&mut self, store: &dyn Durable, progress: &mut dyn FnMut(u64)) -> Result<()> {
        let file_bytes = self.status.bytes;
        let mut rows = self.rows()?;
        while rows.bytes_left() > 0 {
            let last_left = rows.bytes_left().saturating_sub(READ_BYTES as u64);
            let mut pending = Vec::new();
            while rows.bytes_left() > last_left {
                pending.extend(rows.next()?);
            }
            store.commit(&mut |batch| {
                pending
                    .iter()
                    .try_for_each(|(table, key, value)| batch.append(*table, key, value))
            })?;
            progress(file_bytes - rows.bytes_left());
        }
        Ok(())
    }

    /// Like [`Users::read`]. It reads neither the index nor the records.
    ///
    /// # Errors
    /// [`EtcdFileError::Backend`] if a row is malformed, and those of [`Self::copy_to`].
    pub fn users(&mut self) -> Result<Users> {
        let mut found = Users {
            revision: 1,
            ..Users::default()
        };
        let mut rows = self.rows()?;
        while let Some((table, key, value)) = rows.next()? {
            let damaged = || BackendError::damaged(table, &key);
            match (table, &key[..]) {
                (Table::User, _) => {
                    let user = authpb::User::decode(&value[..]);
                    found.users.push(user.map_err(|_| damaged())?);
                }
                (Table::Role, _) => {
                    let role = authpb::Role::decode(&value[..]);
                    found.roles.push(role.map_err(|_| damaged())?);
                }
                (Table::Meta, meta::AUTH_ENABLED) => found.is_enabled = true,
                (Table::Meta, meta::AUTH_REVISION) => {
                    found.revision = u64::from_le_bytes(value.try_into().map_err(|_| damaged())?);
                }
                (Table::Node, _) => break,
                _ => {}
            }
        }
        // Our tables order long names differently.
        found.users.sort_by(|one, other| one.name.cmp(&other.name));
        found.roles.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(found)
    }

    fn rows(&mut self) -> Result<RowReader<impl BufRead>> {
        self.file.seek(SeekFrom::Start(HEADER_BYTES))?;
        let table_bytes = self.status.bytes - HEADER_BYTES - CHECKSUM_BYTES;
        Ok(RowReader {
            rest: BufReader::with_capacity(READ_BYTES, &mut self.file).take(table_bytes),
            table: None,
        })
    }
}

/// The table, the key and the value of a row.
type OwnedRow = (Table, Vec<u8>, Vec<u8>);

/// A position in the tables of a file.
struct RowReader<R> {
    rest: io::Take<R>,
    /// `None` between two tables.
    table: Option<Table>,
}

impl<R: Read> RowReader<R> {
    fn bytes_left(&self) -> u64 {
        self.rest.limit()
    }

    /// Returns the next row, or `None` after the last table.
    fn next(&mut self) -> Result<Option<OwnedRow>> {
        loop {
            let table = match self.table {
                Some(table) => table,
                None if self.bytes_left() == 0 => return Ok(None),
                None => self.take_name()?,
            };
            let key_length = take(&mut self.rest)?;
            self.table = (key_length != END_OF_TABLE).then_some(table);
            if self.table.is_some() {
                let value_length = u32::from_be_bytes(take(&mut self.rest)?);
                let key = self.take_bytes(u16::from_be_bytes(key_length).into())?;
                return Ok(Some((table, key, self.take_bytes(value_length)?)));
            }
        }
    }

    fn take_name(&mut self) -> Result<Table> {
        let [length] = take(&mut self.rest)?;
        let name = self.take_bytes(length.into())?;
        let table = str::from_utf8(&name).ok().and_then(Table::from_name);
        table.ok_or(EtcdFileError::NativeLayout)
    }

    fn take_bytes(&mut self, length: u32) -> Result<Vec<u8>> {
        if u64::from(length) > self.bytes_left() {
            return Err(EtcdFileError::NativeLayout);
        }
        let mut bytes = vec![0; length as usize];
        self.rest.read_exact(&mut bytes)?;
        Ok(bytes)
    }
}

fn take<const N: usize>(from: &mut impl Read) -> Result<[u8; N]> {
    let mut bytes = [0; N];
    match from.read_exact(&mut bytes) {
        Ok(()) => Ok(bytes),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            Err(EtcdFileError::NativeLayout)
        }
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use quorate_storage::backend::SizeEstimate;

    use super::*;

    /// Copies the rows of a file with this version and these tables, and a correct checksum.
    fn copy(version: u8, tables: &[u8]) -> Result<()> {
        let mut file = [&NATIVE_MAGIC[..], &[version], &[0; 16], tables].concat();
        file.extend(crc32c::crc32c(&file).to_be_bytes());
        let mut backup = NativeBackup::open(io::Cursor::new(file))?.expect("it is native");
        backup.copy_to(&SizeEstimate::default(), &mut |_| {})
    }

    #[test]
    fn layout_of_a_newer_release_is_refused() {
        copy(VERSION, b"\x04meta\0\x01\0\0\0\x01kv\0\0").unwrap();
        for (version, tables) in [
            (VERSION + 1, &b""[..]),
            (VERSION, b"\x05newer\0\0"),
            (VERSION, b"\x04meta\0\x01\0\0\0\x09kv\0\0"),
        ] {
            let error = copy(version, tables).unwrap_err();
            assert!(matches!(error, EtcdFileError::NativeLayout), "{error}");
        }
    }
}
