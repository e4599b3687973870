//! Alarms that members have raised. They are replicated, and remain until they are disarmed.

use std::collections::BTreeSet;

use quorate_proto::etcdserverpb::{AlarmRequest, AlarmType, alarm_request::AlarmAction};
use quorate_storage::backend::{BackendError, DurableRead, Generation, Result, Table, table::meta};

use crate::membership::EtcdMode;

/// The reason for an alarm. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlarmKind {
    NoSpace = 1,
    /// The data of the members differs, and the right copy is unknown. All writes are refused.
    Corrupt = 2,
    /// The data of this member is damaged. It is excluded, and the others continue. Clients see a
    /// CORRUPT alarm.
    Damaged = 3,
    /// A damaged member may replace its data. Clients do not see this one.
    RepairRequested = 4,
}

impl AlarmKind {
    /// The type that clients see.
    pub fn public_type(self) -> Option<AlarmType> {
        match self {
            Self::NoSpace => Some(AlarmType::Nospace),
            Self::Corrupt | Self::Damaged => Some(AlarmType::Corrupt),
            Self::RepairRequested => None,
        }
    }

    /// Returns the request that raises or disarms this alarm.
    pub fn request(self, action: AlarmAction, member_id: u64) -> AlarmRequest {
        AlarmRequest {
            action: action.into(),
            member_id,
            alarm: self as i32,
        }
    }

    pub(crate) fn from_number(number: u32) -> Option<Self> {
        match number {
            1 => Some(Self::NoSpace),
            2 => Some(Self::Corrupt),
            3 => Some(Self::Damaged),
            4 => Some(Self::RepairRequested),
            _ => None,
        }
    }
}

/// The raised alarms, by kind and member.
#[derive(Debug, Default)]
pub struct Alarms {
    raised: BTreeSet<(AlarmKind, u64)>,
    /// See [`Self::ignore_other_kind`].
    ignored: Option<AlarmKind>,
}

impl Alarms {
    /// Reads the alarms from the disk.
    ///
    /// # Errors
    /// [`BackendError::Damaged`] if the row of an alarm is malformed. Also fails if the state file
    /// cannot be read.
    pub fn load(disk: &dyn DurableRead) -> Result<Self> {
        let mut raised = BTreeSet::new();
        for row in disk.scan(Table::Alarm, &[])? {
            let (key, _) = row?;
            let read = || {
                let kind =
                    AlarmKind::from_number(u32::from_be_bytes(key.get(..4)?.try_into().ok()?))?;
                Some((kind, u64::from_be_bytes(key.get(4..)?.try_into().ok()?)))
            };
            raised.insert(read().ok_or_else(|| BackendError::damaged(Table::Alarm, key))?);
        }
        let ignored = match disk.get(Table::Meta, meta::IGNORED_ALARM)? {
            None => None,
            Some(&[number]) => AlarmKind::from_number(number.into()),
            Some(_) => return Err(BackendError::damaged(Table::Meta, meta::IGNORED_ALARM)),
        };
        Ok(Self { raised, ignored })
    }

    /// Raises an alarm, unless it is raised. `RepairRequested` also raises `Damaged`.
    pub fn raise(&mut self, kind: AlarmKind, member: u64, out: &Generation) {
        if kind == AlarmKind::RepairRequested {
            self.raise(AlarmKind::Damaged, member, out);
        }
        if self.raised.insert((kind, member)) {
            out.put_small(Table::Alarm, &row_key(kind, member), &[]);
        }
    }

    /// Disarms an alarm. `Corrupt` includes `Damaged`, which includes `RepairRequested`. Returns
    /// whether one of them was raised.
    pub fn disarm(&mut self, kind: AlarmKind, member: u64, out: &Generation) -> bool {
        let was_raised = self.raised.remove(&(kind, member));
        if was_raised {
            out.delete_small(Table::Alarm, &row_key(kind, member));
        }
        let included = match kind {
            AlarmKind::Corrupt => AlarmKind::Damaged,
            AlarmKind::Damaged => AlarmKind::RepairRequested,
            AlarmKind::NoSpace | AlarmKind::RepairRequested => return was_raised,
        };
        let included_was_raised = self.disarm(included, member, out);
        was_raised || included_was_raised
    }

    /// Whether this member has this alarm.
    pub fn has(&self, kind: AlarmKind, member: u64) -> bool {
        self.raised.contains(&(kind, member))
    }

    /// The alarms as clients see them.
    pub fn public(&self) -> impl Iterator<Item = (AlarmType, u64)> {
        self.distinct()
            .filter_map(|(kind, member)| Some((kind.public_type()?, member)))
    }

    /// Like [`Self::iter`], but without an alarm that clients would see as a repetition.
    pub(crate) fn distinct(&self) -> impl Iterator<Item = (AlarmKind, u64)> {
        self.iter().filter(|(kind, member)| {
            *kind != AlarmKind::Damaged || !self.has(AlarmKind::Corrupt, *member)
        })
    }

    /// Whether any member has raised this alarm.
    pub fn is_raised(&self, kind: AlarmKind) -> bool {
        self.raised.iter().any(|(raised, _)| *raised == kind)
    }

    /// Records that the first alarm of a kind was raised, or its last one was disarmed.
    ///
    /// etcd 3.5 has a single filter of writes, and replaces it at such a change. So an alarm of the
    /// other kind remains raised, but refuses nothing. Source: etcd 3.5, `Alarm` in
    /// `server/etcdserver/apply.go`.
    pub(crate) fn ignore_other_kind(&mut self, changed: AlarmKind, out: &Generation) {
        let other = match changed {
            AlarmKind::NoSpace => AlarmKind::Corrupt,
            _ => AlarmKind::NoSpace,
        };
        self.ignored = self.is_raised(other).then_some(other);
        match self.ignored {
            Some(kind) => out.put_small(Table::Meta, meta::IGNORED_ALARM, &[kind as u8]),
            None => out.delete_small(Table::Meta, meta::IGNORED_ALARM),
        }
    }

    /// Whether an alarm of this kind refuses the entries that it forbids.
    pub(crate) fn is_enforced(&self, kind: AlarmKind, etcd_mode: EtcdMode) -> bool {
        let is_ignored = etcd_mode.last_alarm_decides && self.ignored == Some(kind);
        self.is_raised(kind) && !is_ignored
    }

    /// All alarms, by kind and member.
    pub fn iter(&self) -> impl Iterator<Item = (AlarmKind, u64)> {
        self.raised.iter().copied()
    }
}

/// Returns the key in [`Table::Alarm`].
pub(crate) fn row_key(kind: AlarmKind, member: u64) -> [u8; 12] {
    let mut key = [0; 12];
    key[..4].copy_from_slice(&(kind as u32).to_be_bytes());
    key[4..].copy_from_slice(&member.to_be_bytes());
    key
}
