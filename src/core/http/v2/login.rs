//! Identifies the user of a request while authentication is on. The first of these counts:
//!
//! 1. a name and a password (`Authorization: Basic`)
//! 2. a token or a client certificate, as in the v3 API
//! 3. the user [`GUEST`], if its role has permissions for some paths

use base64::{Engine, prelude::BASE64_STANDARD};
use http::{header::AUTHORIZATION, request::Parts};
use quorate_security::audit::Change;
use quorate_server::{ServerHandle, login::verify_password};
use quorate_state::auth::{Author, GUEST};

use super::{
    error::{Error, Invalid},
    roles::admits_guests,
};
use quorate_api::grpc::{audited, credentials::RequestCredentials};

/// Returns credentials that name the verified user. A wrong password is written to the audit log.
pub(crate) async fn log_in(
    server: &ServerHandle,
    head: &Parts,
) -> Result<RequestCredentials, Error> {
    let credentials = RequestCredentials::of_stream(&head.headers, &head.extensions);
    if !server.state.auth.is_enabled() {
        return Ok(credentials.verified_as(Author::default()));
    }
    let author = match basic_credentials(head)? {
        Some((name, password)) => {
            let change = Change::login(&name);
            let login = credentials.login(name, password);
            let verify = async { Ok(verify_password(server, login).await?) };
            audited::check(server, &credentials, || change, verify).await?
        }
        None => credentials.caller(server).await?.author,
    };
    let auth = server.state.auth.read();
    let is_guest = author.is_anonymous() && admits_guests(&auth);
    Ok(credentials.verified_as(if is_guest {
        Author {
            user: GUEST.to_owned(),
            revision: auth.revision(),
        }
    } else {
        author
    }))
}

/// Changes whenever permissions may have changed.
#[derive(PartialEq, Eq)]
pub(crate) struct UsersVersion {
    is_enabled: bool,
    revision: u64,
}

pub(crate) fn users_version(server: &ServerHandle) -> UsersVersion {
    UsersVersion {
        is_enabled: server.state.auth.is_enabled(),
        revision: server.state.auth.revision(),
    }
}

/// Returns the name and the password in `Authorization: Basic`, if the request has that header.
fn basic_credentials(head: &Parts) -> Result<Option<(String, String)>, Error> {
    let header = head
        .headers
        .get(AUTHORIZATION)
        .and_then(|value| value.to_str().ok()?.split_once(' '));
    let Some((_, encoded)) = header.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))
    else {
        return Ok(None);
    };
    let decoded = BASE64_STANDARD
        .decode(encoded.trim())
        .ok()
        .and_then(|bytes| String::from_utf8(bytes).ok());
    match decoded.as_ref().and_then(|text| text.split_once(':')) {
        Some((name, password)) => Ok(Some((name.to_owned(), password.to_owned()))),
        None => {
            Err(Invalid::Field.because("the Authorization header is not NAME:PASSWORD in base64"))
        }
    }
}
