//! Certificates and a user for a suite with `--secure`.

use std::{fs, path::Path, sync::Arc, time::Duration};

use quorate_net::tls::ClientTls;
use quorate_proto::etcdserverpb::{
    AuthEnableRequest, AuthRoleAddRequest, AuthUserAddRequest, AuthUserGrantRoleRequest,
};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose,
};
use tempfile::TempDir;

use crate::cmd::bench::{
    flags::Shared,
    wire::{Endpoint, Http2Connection, frame},
};

const USER: &str = "root";
const TIMEOUT: Duration = Duration::from_secs(10);

/// A CA, and one certificate for all members and clients. Dropping it removes the files.
pub(crate) struct Credentials {
    directory: TempDir,
    password: String,
}

impl Credentials {
    pub(crate) fn create(parent: &Path) -> anyhow::Result<Self> {
        let directory = TempDir::with_prefix_in("quorate-bench-", parent)?;
        let mut ca = CertificateParams::default();
        ca.distinguished_name
            .push(DnType::CommonName, "CA of quorate bench");
        ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        ca.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate()?)?;
        let key = KeyPair::generate()?;
        let mut own = CertificateParams::new(["127.0.0.1".to_owned()])?;
        own.distinguished_name.push(DnType::CommonName, USER);
        let certificate = own.signed_by(&key, &ca)?;
        for (name, text) in [
            ("ca", ca.pem()),
            ("cert", certificate.pem()),
            ("key", key.serialize_pem()),
        ] {
            fs::write(directory.path().join(name), text)?;
        }
        Ok(Self {
            directory,
            password: format!("{:x}", rand::random::<u128>()),
        })
    }

    /// Returns the flags of a server that requires certificates from clients and members.
    pub(crate) fn server_flags(&self) -> impl Iterator<Item = String> {
        let [ca, cert, key] = ["ca", "cert", "key"]
            .map(|name| self.directory.path().join(name).display().to_string());
        let flags = [
            format!("trusted-ca-file={ca}"),
            format!("cert-file={cert}"),
            format!("key-file={key}"),
            "client-cert-auth".into(),
        ];
        flags
            .into_iter()
            .flat_map(|flag| [format!("--{flag}"), format!("--peer-{flag}")])
    }

    /// Makes a benchmark use the certificate and the user.
    pub(crate) fn add_to(&self, shared: &mut Shared) {
        [shared.cacert, shared.cert, shared.tls_key] =
            ["ca", "cert", "key"].map(|name| Some(self.directory.path().join(name)));
        shared.user = format!("{USER}:{}", self.password);
    }

    /// Adds the user to a cluster, and turns authentication on.
    pub(crate) async fn enable_users(
        &self,
        endpoint: &Endpoint,
        tls: Option<&Arc<ClientTls>>,
    ) -> anyhow::Result<()> {
        let link = Http2Connection::connect(endpoint, TIMEOUT, tls).await?;
        for (method, request) in [
            (
                "UserAdd",
                frame(&AuthUserAddRequest {
                    name: USER.into(),
                    password: self.password.clone(),
                    ..Default::default()
                }),
            ),
            ("RoleAdd", frame(&AuthRoleAddRequest { name: USER.into() })),
            (
                "UserGrantRole",
                frame(&AuthUserGrantRoleRequest {
                    user: USER.into(),
                    role: USER.into(),
                }),
            ),
            ("AuthEnable", frame(&AuthEnableRequest {})),
        ] {
            link.caller(&format!("/etcdserverpb.Auth/{method}"), TIMEOUT, None)
                .call(request)
                .await?;
        }
        Ok(())
    }
}
