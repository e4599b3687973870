//! The user as whom the command works.

use quorate_client::{Client, Credentials, Error, call};
use quorate_net::tls::PeerCertificate;
use quorate_proto::etcdserverpb::AuthUserListRequest;

use super::present::WRONG_PASSWORD;
use crate::apply::{
    report::Report,
    state::{ROOT, State},
};

/// The refusals of a client without a login, whose certificate names no user with the role root.
const NOT_ROOT: [&str; 3] = [
    "etcdserver: user name is empty",
    "etcdserver: user name not found",
    "etcdserver: permission denied",
];

/// How the client names its user.
pub(super) enum Caller {
    Password(String),
    Certificate(String),
    /// It has a fixed token, or no credentials.
    Unknown,
}

impl Caller {
    pub(super) fn of(client: &Client) -> Result<Self, Error> {
        let options = client.options();
        Ok(match (&options.credentials, &options.tls.identity) {
            (Some(Credentials::User { name, .. }), _) => Self::Password(name.clone()),
            (None, Some(files)) if options.needs_tls()? => {
                let certificate = PeerCertificate::of_file(&files.cert);
                let certificate = certificate.map_err(|error| Error::Tls(Box::new(error)))?;
                Self::Certificate(certificate.common_name.to_string())
            }
            _ => Self::Unknown,
        })
    }

    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Self::Password(name) | Self::Certificate(name) => Some(name),
            Self::Unknown => None,
        }
    }
}

/// Returns a client that has the role root.
///
/// An earlier run may have turned authentication on, or changed the caller's password. The same
/// command must still work, so after such a refusal it uses the password in the file.
pub(in crate::apply) async fn as_root(
    client: Client,
    state: &State,
    report: &mut Report,
) -> Result<Client, Error> {
    let Err(refusal) = check_root(&client).await else {
        return Ok(client);
    };
    let message = refusal.status().map_or("", |status| status.message());
    let (name, given) = match &client.options().credentials {
        Some(Credentials::User { name, password }) if message.ends_with(WRONG_PASSWORD) => {
            (name.as_str(), Some(password.as_str()))
        }
        None if NOT_ROOT.contains(&message) => (ROOT, None),
        _ => return Err(refusal),
    };
    let Some(password) = state.password_of(name).filter(|it| Some(*it) != given) else {
        return Err(refusal);
    };
    let other = Client::new(client.options().clone().with_user(name, password))?;
    check_root(&other).await?;
    let note = format!("Logged in as {name} with the password that the file states.");
    report.notes.push(note);
    Ok(other)
}

/// Sends a read that only root may send.
async fn check_root(client: &Client) -> Result<(), Error> {
    call!(client, Idempotent, auth.user_list(AuthUserListRequest {})).await?;
    Ok(())
}
