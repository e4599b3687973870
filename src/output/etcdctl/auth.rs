//! Replies about users, roles and authentication, in each format.

use std::io::{self, Write};

use prost::{Message, Name};
use quorate_client::keys::range::prefix_end;
use quorate_proto::{
    authpb::{Permission, permission::Type},
    etcdserverpb::{
        AuthRoleAddResponse, AuthRoleGetResponse, AuthRoleListResponse, AuthStatusResponse,
        AuthUserGetResponse, AuthUserListResponse, ResponseHeader,
    },
};

/// A reply of the authentication service.
#[derive(Clone, Copy, Debug)]
pub enum AuthReply<'r> {
    /// Confirms a change.
    Done {
        text: &'r str,
        header: &'r Option<ResponseHeader>,
    },
    Role {
        name: &'r str,
        reply: &'r AuthRoleGetResponse,
    },
    Roles(&'r AuthRoleListResponse),
    User {
        name: &'r str,
        reply: &'r AuthUserGetResponse,
    },
    Users(&'r AuthUserListResponse),
    Status(&'r AuthStatusResponse),
}

/// Prints the reply as plain text.
pub(crate) fn simple(out: &mut dyn Write, reply: AuthReply<'_>) -> io::Result<()> {
    match reply {
        AuthReply::Done { text, .. } => writeln!(out, "{text}"),
        AuthReply::Role { name, reply } => {
            writeln!(out, "Role {name}")?;
            for (title, other) in [("KV Read:", Type::Read), ("KV Write:", Type::Write)] {
                writeln!(out, "{title}")?;
                let allows = |held: &&Permission| {
                    [other as i32, Type::Readwrite as i32].contains(&held.perm_type)
                };
                reply
                    .perm
                    .iter()
                    .filter(allows)
                    .try_for_each(|held| range(out, held))?;
            }
            Ok(())
        }
        AuthReply::Roles(reply) => reply
            .roles
            .iter()
            .try_for_each(|role| writeln!(out, "{role}")),
        AuthReply::User { name, reply } => {
            write!(out, "User: {name}\nRoles:")?;
            for role in &reply.roles {
                write!(out, " {role}")?;
            }
            writeln!(out)
        }
        AuthReply::Users(reply) => reply
            .users
            .iter()
            .try_for_each(|user| writeln!(out, "{user}")),
        AuthReply::Status(reply) => {
            writeln!(
                out,
                "Authentication Status: {}\nAuthRevision: {}",
                reply.enabled, reply.auth_revision
            )
        }
    }
}

fn range(out: &mut dyn Write, held: &Permission) -> io::Result<()> {
    out.write_all(b"\t")?;
    if held.range_end.is_empty() {
        out.write_all(&held.key)?;
    } else {
        write_range(out, &held.key, &held.range_end)?;
        if !held.key.is_empty() && prefix_end(&held.key) == held.range_end {
            out.write_all(&[b" (prefix ", &held.key[..], b")"].concat())?;
        }
    }
    out.write_all(b"\n")
}

/// Writes a range as etcdctl does: an open end has no closing bracket.
///
/// # Errors
/// If `out` cannot be written.
pub fn write_range(out: &mut dyn Write, key: &[u8], range_end: &[u8]) -> io::Result<()> {
    if range_end == [0] {
        out.write_all(&[b"[", key, b", <open ended>"].concat())
    } else {
        out.write_all(&[b"[", key, b", ", range_end, b")"].concat())
    }
}

/// The type of the reply's message, and the message encoded.
pub(crate) fn message(reply: AuthReply<'_>) -> (String, Vec<u8>) {
    fn encoded<M: Message + Name>(message: &M) -> (String, Vec<u8>) {
        (M::full_name(), message.encode_to_vec())
    }
    match reply {
        // All of these messages have only a header.
        AuthReply::Done { header, .. } => encoded(&AuthRoleAddResponse { header: *header }),
        AuthReply::Role { reply, .. } => encoded(reply),
        AuthReply::Roles(reply) => encoded(reply),
        AuthReply::User { reply, .. } => encoded(reply),
        AuthReply::Users(reply) => encoded(reply),
        AuthReply::Status(reply) => encoded(reply),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_lists_read_and_write_permissions() {
        let held = |kind: Type, key: &'static [u8], range_end: &'static [u8]| Permission {
            perm_type: kind.into(),
            key: key.into(),
            range_end: range_end.into(),
        };
        let perm = vec![
            held(Type::Read, b"a", b""),
            held(Type::Readwrite, b"b/", b"b0"),
            held(Type::Write, b"k", b"\0"),
            held(Type::Write, b"x", b"z"),
        ];
        let reply = AuthRoleGetResponse { header: None, perm };
        let mut out = Vec::new();
        simple(
            &mut out,
            AuthReply::Role {
                name: "r",
                reply: &reply,
            },
        )
        .unwrap();
        assert_eq!(
            String::from_utf8(out).unwrap(),
            "Role r\nKV Read:\n\ta\n\t[b/, b0) (prefix b/)\nKV Write:\n\t[b/, b0) (prefix b/)\n\
             \t[k, <open ended>\n\t[x, z)\n"
        );
    }
}
