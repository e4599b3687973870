//! `user`: manages users, their passwords and their roles.

use std::ffi::OsString;

use quorate_client::call;
use quorate_command_line::Personality;
use quorate_proto::{
    authpb::UserAddOptions,
    etcdserverpb::{
        AuthRoleGetRequest, AuthUserAddRequest, AuthUserChangePasswordRequest,
        AuthUserDeleteRequest, AuthUserGetRequest, AuthUserGrantRoleRequest, AuthUserListRequest,
        AuthUserRevokeRoleRequest, ResponseHeader,
    },
};

use super::support::{
    args::ignored,
    context::Context,
    error::{CliError, Kind},
    key::texts,
    output,
    output::{AuthReply, Reply},
    terminal,
};

/// Manage users
#[derive(Clone, Debug, clap::Subcommand)]
pub(crate) enum Verb {
    /// Add a user
    #[command(override_usage = "quorate user add <user name or user:password> [options]")]
    Add {
        /// Name, with or without the password: name[:password]
        #[expect(
            rustdoc::broken_intra_doc_links,
            reason = "the brackets are part of the help text"
        )]
        #[arg(value_name = "USER", num_args = 0..)]
        args: Vec<OsString>,
        /// Ask for the password at the terminal; otherwise it is read from standard input
        #[arg(
            long,
            value_name = "BOOL",
            action = clap::ArgAction::Set,
            num_args = 0..=1,
            require_equals = true,
            default_value = "true",
            default_missing_value = "true",
            value_parser = quorate_client::gotext::parse_bool,
        )]
        interactive: bool,
        /// Password of the new user
        #[arg(
            long,
            value_name = "TEXT",
            default_value = "",
            hide_default_value = true
        )]
        new_user_password: String,
        /// Add a user without password, authenticated only by a certificate
        #[arg(long)]
        no_password: bool,
    },
    /// Delete a user
    #[command(override_usage = "quorate user delete <user name>")]
    Delete {
        /// Name
        #[arg(value_name = "USER", num_args = 0..)]
        args: Vec<OsString>,
    },
    /// Show a user's roles
    #[command(override_usage = "quorate user get <user name> [options]")]
    Get {
        /// Name
        #[arg(value_name = "USER", num_args = 0..)]
        args: Vec<OsString>,
        /// Show what each role grants
        #[arg(long)]
        detail: bool,
    },
    /// List all users
    #[command(override_usage = "quorate user list")]
    List {
        /// Nothing
        #[arg(num_args = 0.., hide = true)]
        args: Vec<OsString>,
    },
    /// Change a user's password
    #[command(override_usage = "quorate user passwd <user name> [options]")]
    Passwd {
        /// Name
        #[arg(value_name = "USER", num_args = 0..)]
        args: Vec<OsString>,
        /// Ask for the password at the terminal; otherwise it is read from standard input
        #[arg(
            long,
            value_name = "BOOL",
            action = clap::ArgAction::Set,
            num_args = 0..=1,
            require_equals = true,
            default_value = "true",
            default_missing_value = "true",
            value_parser = quorate_client::gotext::parse_bool,
        )]
        interactive: bool,
    },
    /// Grant a role to a user
    #[command(override_usage = "quorate user grant-role <user name> <role name>")]
    GrantRole {
        /// Names of user and role
        #[arg(value_name = "NAME", num_args = 0..)]
        args: Vec<OsString>,
    },
    /// Revoke a role from a user
    #[command(override_usage = "quorate user revoke-role <user name> <role name>")]
    RevokeRole {
        /// Names of user and role
        #[arg(value_name = "NAME", num_args = 0..)]
        args: Vec<OsString>,
    },
}

impl Verb {
    pub(crate) async fn run(self, context: &Context) -> Result<(), CliError> {
        match self {
            Self::Add {
                args,
                interactive,
                new_user_password,
                no_password,
            } => add(context, &args, interactive, new_user_password, no_password).await,
            Self::Get { args, detail } => get(context, &args, detail).await,
            Self::Delete { args } => delete(context, &args).await,
            Self::List { args } => list(context, &args).await,
            Self::Passwd { args, interactive } => passwd(context, &args, interactive).await,
            Self::GrantRole { args } => grant_role(context, &args).await,
            Self::RevokeRole { args } => revoke_role(context, &args).await,
        }
    }
}

fn done(
    output: &output::Output,
    text: &str,
    header: &Option<ResponseHeader>,
) -> Result<(), CliError> {
    output.print(Reply::Auth(AuthReply::Done { text, header }))
}

/// Creates a user. The argument is split as `name:password` only if neither `no_password` nor
/// `new_user_password` is set.
async fn add(
    context: &Context,
    args: &[OsString],
    interactive: bool,
    new_user_password: String,
    no_password: bool,
) -> Result<(), CliError> {
    let [given] = texts(args, "user add command requires user name as its argument")?;
    let (name, password) = match given.split_once(':') {
        _ if no_password => (given, String::new()),
        _ if !new_user_password.is_empty() => (given, new_user_password),
        Some(("", _)) => return Err(CliError::bad_args("empty user name is not allowed")),
        Some((_, "")) if context.personality == Personality::Quorate => {
            return Err(CliError::bad_args("the password is empty")
                .hint("Is a variable not set? For a user without one, give --no-password."));
        }
        Some((name, password)) => (name.to_owned(), password.to_owned()),
        None => {
            let password = new_password(context, &given, interactive)?;
            (given, password)
        }
    };
    let session = context.session()?;
    let options = Some(UserAddOptions { no_password });
    let request = AuthUserAddRequest {
        name: name.clone(),
        password,
        options,
        hashed_password: String::new(),
    };
    let header = call!(session.client, AtMostOnce, auth.user_add(request))
        .await?
        .header;
    done(&session.output, &format!("User {name} created"), &header)
}

async fn get(context: &Context, args: &[OsString], detail: bool) -> Result<(), CliError> {
    let [name] = texts(args, "user get command requires user name as its argument")?;
    let session = context.session()?;
    let request = AuthUserGetRequest { name: name.clone() };
    let reply = call!(session.client, Idempotent, auth.user_get(request)).await?;
    if !detail {
        return session.output.print(Reply::Auth(AuthReply::User {
            name: &name,
            reply: &reply,
        }));
    }
    session.output.remark(&format!("User: {name}"))?;
    for role in &reply.roles {
        session.output.remark("")?;
        let request = AuthRoleGetRequest { role: role.clone() };
        let reply = call!(session.client, Idempotent, auth.role_get(request)).await?;
        session.output.print(Reply::Auth(AuthReply::Role {
            name: role,
            reply: &reply,
        }))?;
    }
    Ok(())
}

async fn delete(context: &Context, args: &[OsString]) -> Result<(), CliError> {
    let [name] = texts(
        args,
        "user delete command requires user name as its argument",
    )?;
    let session = context.session()?;
    let request = AuthUserDeleteRequest { name: name.clone() };
    let header = call!(session.client, AtMostOnce, auth.user_delete(request))
        .await?
        .header;
    done(&session.output, &format!("User {name} deleted"), &header)
}

async fn list(context: &Context, args: &[OsString]) -> Result<(), CliError> {
    if !args.is_empty() {
        return Err(CliError::bad_args(
            "user list command requires no arguments",
        ));
    }
    let session = context.session()?;
    let reply = call!(
        session.client,
        Idempotent,
        auth.user_list(AuthUserListRequest {})
    )
    .await?;
    session.output.print(Reply::Auth(AuthReply::Users(&reply)))
}

async fn passwd(context: &Context, args: &[OsString], interactive: bool) -> Result<(), CliError> {
    let [name] = texts(
        args,
        "user passwd command requires user name as its argument",
    )?;
    // The new password is asked for before that of the logged-in user, as in etcdctl.
    // Scripts rely on that order.
    let password = new_password(context, &name, interactive)?;
    let session = context.session()?;
    let request = AuthUserChangePasswordRequest {
        name,
        password,
        hashed_password: String::new(),
    };
    let reply = call!(
        session.client,
        AtMostOnce,
        auth.user_change_password(request)
    )
    .await?;
    done(&session.output, "Password updated", &reply.header)
}

async fn grant_role(context: &Context, args: &[OsString]) -> Result<(), CliError> {
    let [user, role] = texts(
        args,
        "user grant command requires user name and role name as its argument",
    )?;
    let session = context.session()?;
    let request = AuthUserGrantRoleRequest {
        user: user.clone(),
        role: role.clone(),
    };
    let header = call!(session.client, AtMostOnce, auth.user_grant_role(request))
        .await?
        .header;
    done(
        &session.output,
        &format!("Role {role} is granted to user {user}"),
        &header,
    )
}

async fn revoke_role(context: &Context, args: &[OsString]) -> Result<(), CliError> {
    let [user, role] = texts(
        args,
        "user revoke-role requires user name and role name as its argument",
    )?;
    let session = context.session()?;
    let request = AuthUserRevokeRoleRequest {
        name: user.clone(),
        role: role.clone(),
    };
    let header = call!(session.client, AtMostOnce, auth.user_revoke_role(request))
        .await?
        .header;
    done(
        &session.output,
        &format!("Role {role} is revoked from user {user}"),
        &header,
    )
}

/// Asks twice for a new password, or reads it from standard input.
fn new_password(context: &Context, name: &str, interactive: bool) -> Result<String, CliError> {
    if !interactive {
        return password_from_input(context);
    }
    let ask = |prompt: String| {
        let asked = terminal::ask_password(&prompt);
        asked.map_err(|error| {
            CliError::new(Kind::BadArgs, format!("failed to ask password: {error}"))
        })
    };
    let password = ask(format!("Password of {name}: "))?;
    if password.is_empty() {
        return Err(CliError::bad_args("empty password"));
    }
    if password != ask(format!("Type password of {name} again for confirmation: "))? {
        return Err(CliError::bad_args("given passwords are different"));
    }
    Ok(password)
}

/// Reads the first word of standard input, as etcdctl does.
fn password_from_input(context: &Context) -> Result<String, CliError> {
    let line = terminal::line_from_input()?;
    let password = line.split_whitespace().next().unwrap_or_default();
    if password.is_empty() {
        ignored::report(
            context.personality,
            "standard input has no password",
            "Write it on the first line",
        )?;
    } else if password != line {
        let problem = "--interactive=false uses only the first word as the password";
        ignored::report(
            context.personality,
            problem,
            "Leave out that flag, and give the whole line twice",
        )?;
    }
    Ok(password.to_owned())
}
