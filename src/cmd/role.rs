//! `role`: manages roles and their permissions.

use std::ffi::OsString;

use bytes::Bytes;
use quorate_client::{call, keys::range::prefix_end};
use quorate_command_line::Personality;
use quorate_proto::{
    authpb::{Permission, permission::Type},
    etcdserverpb::{
        AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGetRequest,
        AuthRoleGrantPermissionRequest, AuthRoleListRequest, AuthRoleRevokePermissionRequest,
    },
};

use super::support::{
    args::{extensions, ignored},
    context::Context,
    error::CliError,
    key::{self, bytes, text, texts},
    output::{AuthReply, Reply, write_range},
};

/// Manage roles
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// Add a role
    #[command(override_usage = "quorate role add <role name>")]
    Add {
        /// Name
        #[arg(value_name = "ROLE", num_args = 0..)]
        args: Vec<OsString>,
    },
    /// Delete a role
    #[command(override_usage = "quorate role delete <role name>")]
    Delete {
        /// Name
        #[arg(value_name = "ROLE", num_args = 0..)]
        args: Vec<OsString>,
    },
    /// Show what a role grants
    #[command(override_usage = "quorate role get <role name>")]
    Get {
        /// Name
        #[arg(value_name = "ROLE", num_args = 0..)]
        args: Vec<OsString>,
    },
    /// List all roles
    #[command(override_usage = "quorate role list")]
    List {
        /// Nothing
        #[arg(num_args = 0.., hide = true)]
        args: Vec<OsString>,
    },
    /// Grant reading or writing of keys to a role
    #[command(
        override_usage = "quorate role grant-permission <role name> <permission type> <key> \
            [endkey] [options]"
    )]
    GrantPermission {
        /// Role, then read, write or readwrite, then a key, and optionally the end of the range
        /// (exclusive)
        #[arg(value_name = "WORD", num_args = 0..)]
        args: Vec<OsString>,
        #[command(flatten)]
        reach: Reach,
    },
    /// Revoke a permission from a role
    #[command(
        override_usage = "quorate role revoke-permission <role name> <key> [endkey] [options]"
    )]
    RevokePermission {
        /// Role, then the key or the range of the grant
        #[arg(value_name = "WORD", num_args = 0..)]
        args: Vec<OsString>,
        #[command(flatten)]
        reach: Reach,
    },
}

/// How far a permission reaches.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Reach {
    /// All keys that begin with the key
    #[arg(long)]
    prefix: bool,
    /// All keys that are greater than or equal to the key
    #[arg(long)]
    from_key: bool,
    /// All keys; an empty prefix is refused without this
    #[arg(long, help_heading = extensions::HEADING)]
    all: bool,
}

impl Reach {
    /// The key and range end of a request. For etcdctl, an empty key with one of the flags means all
    /// keys.
    fn range(
        self,
        personality: Personality,
        words: &[OsString],
    ) -> Result<(Bytes, Bytes), CliError> {
        if self.all {
            return key::all(words);
        }
        // The byte 0 is the lowest key. As the end of a range it means that there is no end.
        let open = || Bytes::from_static(&[0]);
        let key = words.first().map_or_default(|word| bytes(word.clone()));
        let has_end = words.len() > 1 && !key.is_empty();
        if has_end {
            key::range_end(bytes(words[1].clone()))?;
        }
        if self.prefix && self.from_key && !has_end {
            return Err(CliError::bad_args(
                "--from-key and --prefix flags are mutually exclusive",
            ));
        }
        if key.is_empty() {
            if words.len() > 1 {
                let remedy = "Give the first key of the range, or leave out its end";
                ignored::report(
                    personality,
                    "the end of a range has no effect after an empty key",
                    remedy,
                )?;
            }
            let is_range = self.prefix || self.from_key;
            let range_end = if is_range { open() } else { Bytes::new() };
            return Ok((open(), range_end));
        }
        let range_end = match words.get(1) {
            Some(_) if self.prefix => {
                return Err(CliError::bad_args(
                    "unexpected endkey argument with --prefix flag",
                ));
            }
            Some(_) if self.from_key => {
                return Err(CliError::bad_args(
                    "unexpected endkey argument with --from-key flag",
                ));
            }
            Some(end) => bytes(end.clone()),
            None if self.prefix => prefix_end(&key),
            None if self.from_key => open(),
            None => Bytes::new(),
        };
        Ok((key, range_end))
    }
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::Add { args } => add(context, &args).await,
            Self::Delete { args } => delete(context, &args).await,
            Self::Get { args } => get(context, &args).await,
            Self::List { args } => list(context, &args).await,
            Self::GrantPermission { args, reach } => grant(context, &args, reach).await,
            Self::RevokePermission { args, reach } => revoke(context, &args, reach).await,
        }
    }
}

async fn add(context: &Context, args: &[OsString]) -> Result<(), CliError> {
    let [name] = texts(args, "role add command requires role name as its argument")?;
    let session = context.session()?;
    let request = AuthRoleAddRequest { name: name.clone() };
    let header = call!(session.client, AtMostOnce, auth.role_add(request))
        .await?
        .header;
    session.output.print(Reply::Auth(AuthReply::Done {
        text: &format!("Role {name} created"),
        header: &header,
    }))
}

async fn delete(context: &Context, args: &[OsString]) -> Result<(), CliError> {
    let [name] = texts(
        args,
        "role delete command requires role name as its argument",
    )?;
    let session = context.session()?;
    let request = AuthRoleDeleteRequest { role: name.clone() };
    let header = call!(session.client, AtMostOnce, auth.role_delete(request))
        .await?
        .header;
    session.output.print(Reply::Auth(AuthReply::Done {
        text: &format!("Role {name} deleted"),
        header: &header,
    }))
}

async fn get(context: &Context, args: &[OsString]) -> Result<(), CliError> {
    let [name] = texts(args, "role get command requires role name as its argument")?;
    let session = context.session()?;
    let request = AuthRoleGetRequest { role: name.clone() };
    let reply = call!(session.client, Idempotent, auth.role_get(request)).await?;
    session.output.print(Reply::Auth(AuthReply::Role {
        name: &name,
        reply: &reply,
    }))
}

async fn list(context: &Context, args: &[OsString]) -> Result<(), CliError> {
    if !args.is_empty() {
        return Err(CliError::bad_args(
            "role list command requires no arguments",
        ));
    }
    let session = context.session()?;
    let reply = call!(
        session.client,
        Idempotent,
        auth.role_list(AuthRoleListRequest {})
    )
    .await?;
    session.output.print(Reply::Auth(AuthReply::Roles(&reply)))
}

async fn grant(context: &Context, args: &[OsString], reach: Reach) -> Result<(), CliError> {
    let (name, kind, keys) = match args {
        [name, kind, keys @ ..] if reach.all || !keys.is_empty() => (name, kind, keys),
        _ => {
            return Err(CliError::bad_args(
                "role grant command requires role name, permission type, and key [endkey] as its \
                 argument",
            ));
        }
    };
    let name = key::name(name)?;
    let kind = text(kind);
    let perm_type = Type::from_str_name(&kind.to_ascii_uppercase())
        .ok_or_else(|| CliError::bad_args(format!("invalid permission type: {kind}")))?;
    let (key, range_end) = reach.range(context.personality, keys)?;
    let session = context.session()?;
    let perm = Some(Permission {
        perm_type: perm_type.into(),
        key,
        range_end,
    });
    let request = AuthRoleGrantPermissionRequest {
        name: name.clone(),
        perm,
    };
    let header = call!(
        session.client,
        AtMostOnce,
        auth.role_grant_permission(request)
    )
    .await?
    .header;
    session.output.print(Reply::Auth(AuthReply::Done {
        text: &format!("Role {name} updated"),
        header: &header,
    }))
}

async fn revoke(context: &Context, args: &[OsString], reach: Reach) -> Result<(), CliError> {
    let (name, keys) = match args {
        [name, keys @ ..] if reach.all || !keys.is_empty() => (name, keys),
        _ => {
            return Err(CliError::bad_args(
                "role revoke-permission command requires role name and key [endkey] as its \
                 argument",
            ));
        }
    };
    let first = keys.first().cloned().unwrap_or_default();
    let name = key::name(name)?;
    let (key, range_end) = reach.range(context.personality, keys)?;
    let session = context.session()?;
    let request = AuthRoleRevokePermissionRequest {
        role: name.clone(),
        key,
        range_end: range_end.clone(),
    };
    let header = call!(
        session.client,
        AtMostOnce,
        auth.role_revoke_permission(request)
    )
    .await?
    .header;
    let text = if range_end.is_empty() {
        format!(
            "Permission of key {} is revoked from role {name}",
            text(&first)
        )
    } else {
        let mut range = Vec::new();
        write_range(&mut range, &bytes(first), &range_end)?;
        format!(
            "Permission of range {} is revoked from role {name}",
            String::from_utf8_lossy(&range)
        )
    };
    session.output.print(Reply::Auth(AuthReply::Done {
        text: &text,
        header: &header,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn range(words: &[&str], prefix: bool, from_key: bool) -> Result<(Bytes, Bytes), String> {
        let words: Vec<OsString> = words.iter().map(OsString::from).collect();
        Reach {
            prefix,
            from_key,
            all: false,
        }
        .range(Personality::Etcdctl, &words)
        .map_err(|error| error.to_string())
    }

    #[test]
    fn permission_covers_key_range_prefix_or_everything() {
        assert_eq!(range(&["a"], false, false), Ok(("a".into(), "".into())));
        assert_eq!(
            range(&["a", "c"], false, false),
            Ok(("a".into(), "c".into()))
        );
        assert_eq!(range(&["a"], true, false), Ok(("a".into(), "b".into())));
        assert_eq!(range(&["a"], false, true), Ok(("a".into(), "\0".into())));
        assert_eq!(range(&[""], true, false), Ok(("\0".into(), "\0".into())));
        assert_eq!(range(&[""], false, false), Ok(("\0".into(), "".into())));
        assert!(range(&["a", "c"], true, false).is_err());
        assert!(
            range(&["a"], true, true)
                .unwrap_err()
                .contains("mutually exclusive")
        );
        assert!(
            range(&["a", "c"], true, true)
                .unwrap_err()
                .contains("unexpected endkey argument with --prefix")
        );
        assert_eq!(
            range(&["a", "c", "more"], false, false),
            Ok(("a".into(), "c".into()))
        );
    }
}
