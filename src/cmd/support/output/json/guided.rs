//! Plans and detailed member lists. These structures are our own, in the style of etcd's.

use std::io::Write;

use quorate_proto::etcdserverpb::ResponseHeader;
use serde::Serialize;

use super::{
    encode,
    view::{Header, Json, Member},
};
use crate::cmd::support::{
    error::CliError,
    output::{MemberDetail, PlanStep},
};

#[derive(Serialize)]
pub(crate) struct Plan<'r> {
    pub steps: &'r [PlanStep],
}

#[derive(Serialize)]
struct Details<'r> {
    #[serde(skip_serializing_if = "Option::is_none")]
    header: Option<Header>,
    members: Vec<Detail<'r>>,
}

/// A member as in the plain list, with its status. Zeros are printed, because they are real values
/// here.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Detail<'r> {
    #[serde(flatten)]
    member: Member,
    role: &'r str,
    health: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'r str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    endpoint: Option<&'r str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lag: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    raft_term: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<&'r str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    db_size: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    db_size_in_use: Option<i64>,
}

impl Json {
    /// A detailed member list.
    pub(super) fn details(
        &self,
        out: &mut dyn Write,
        header: &Option<ResponseHeader>,
        members: &[MemberDetail<'_>],
    ) -> Result<(), CliError> {
        let members = members.iter().map(|detail| Detail {
            member: self.member(detail.member),
            role: detail.role,
            health: detail.problem.is_none(),
            error: detail.problem.as_deref(),
            endpoint: detail.endpoint.as_deref(),
            lag: detail.lag,
            raft_term: detail.term,
            version: detail.version.as_deref(),
            db_size: detail.db_size,
            db_size_in_use: detail.db_size_in_use,
        });
        let view = Details {
            header: header.map(|header| self.header(header)),
            members: members.collect(),
        };
        encode::line(out, &view)
    }
}
