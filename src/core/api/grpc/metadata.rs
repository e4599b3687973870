//! Checks the metadata of calls, and takes the credentials from it.

use http::HeaderMap;
use tonic::{Request, Status};

use super::{credentials::RequestCredentials, error::ApiError, leader_loss::requires_leader};
use crate::server::{ServerHandle, Stage};

/// Checks the metadata of a request, and splits it into credentials and message.
///
/// # Errors
/// Same as [`check_metadata`].
pub(crate) fn accept_request<Q>(server: &ServerHandle, request: Request<Q>) -> Result<(RequestCredentials, Q), Status> {
    Stage::Check.begin();
    check_metadata(server, request.metadata().as_ref())?;
    let credentials = RequestCredentials::of(server, request.metadata().as_ref(), request.extensions());
    Ok((credentials, request.into_inner()))
}

/// Checks the metadata of a call: the required leader and the client's version.
///
/// # Errors
/// [`ApiError::NoLeader`], [`ApiError::InvalidClientApiVersion`].
pub(crate) fn check_metadata(server: &ServerHandle, headers: &HeaderMap) -> Result<(), ApiError> {
    if let Some(version) = headers.get("client-api-version")
        && std::str::from_utf8(version.as_bytes()).is_err()
    {
        return Err(ApiError::InvalidClientApiVersion);
    }
    if requires_leader(headers) && server.node().status().leader == 0 {
        return Err(ApiError::NoLeader);
    }
    Ok(())
}
