//! The changes that the console can make, after it has asked.

use bytes::Bytes;
use quorate_client::{
    Error, call,
    gotext::{Hex16, quote},
    keys::requests,
};
use quorate_proto::{
    etcdserverpb::{DeleteRangeRequest, LeaseRevokeRequest, request_op::Request},
    storage::ClientSelection,
};
use quorate_tools::activity::clients;
use ratatui::style::Color;

use super::{monitor::Source, text::Text};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Change {
    Close(ClientSelection),
    Revoke(i64),
    /// Deletes a key unless it has changed since the operator has seen it.
    Delete {
        key: Bytes,
        mod_revision: i64,
    },
}

impl Change {
    /// Returns the question to which the operator must answer yes.
    pub(super) fn question(&self) -> String {
        match self {
            Self::Close(ClientSelection { address, .. }) if !address.is_empty() => {
                format!("Close the connection from {address}, with all its watches?")
            }
            Self::Close(ClientSelection { user, .. }) => {
                format!("Close all connections of {}?", quote(user.as_bytes()))
            }
            Self::Revoke(id) => {
                format!("Revoke the lease {}, and delete all its keys?", Hex16(*id))
            }
            Self::Delete { key, .. } => format!("Delete the key {}?", quote(key)),
        }
    }

    /// Makes the change, and returns a message about its result.
    pub(super) async fn make(self, source: &Source) -> Text {
        match self.try_make(source).await {
            Ok(done) => Text::coloured(Color::Green, &done),
            Err(error) => Text::coloured(Color::Red, &error.to_string()),
        }
    }

    async fn try_make(self, source: &Source) -> Result<String, Error> {
        let client = source.client();
        match self {
            Self::Close(selection) => {
                let members = source.members().await?;
                let (closed, problems) = clients::close(&members, &selection).await?;
                Ok(format!(
                    "Connections closed: {closed}. {}",
                    problems.join(" ")
                ))
            }
            Self::Revoke(id) => {
                call!(
                    client,
                    AtMostOnce,
                    lease.lease_revoke(LeaseRevokeRequest { id })
                )
                .await?;
                Ok(format!("Revoked the lease {}.", Hex16(id)))
            }
            Self::Delete { key, mod_revision } => {
                let delete = Request::RequestDeleteRange(DeleteRangeRequest {
                    key: key.clone(),
                    ..DeleteRangeRequest::default()
                });
                let unchanged = requests::modified_at(&key, mod_revision);
                if client
                    .txn(requests::conditional(vec![unchanged], vec![delete]))
                    .await?
                    .succeeded
                {
                    Ok(format!("Deleted {}.", quote(&key)))
                } else {
                    Err(Error::Other(
                        "The key has changed meanwhile, and was not deleted.".into(),
                    ))
                }
            }
        }
    }
}
