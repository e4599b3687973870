//! Certificates and a user for a suite with `--secure`.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use quorate_net::tls::{ClientTls, ClientTlsSettings, IdentityFiles};
use quorate_proto::etcdserverpb::{
    AuthEnableRequest, AuthRoleAddRequest, AuthUserAddRequest, AuthUserGrantRoleRequest,
    AuthenticateRequest,
};
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose,
};
use tempfile::TempDir;

use crate::{
    connection::{calls::Http2Connection, framing::frame},
    settings::{endpoint::Endpoint, run::Settings},
};

const USER: &str = "root";
const TIMEOUT: Duration = Duration::from_secs(10);

/// A CA, and one certificate for all members and clients. Dropping it removes the files.
pub(crate) struct Credentials {
    pub ca: PathBuf,
    pub identity: IdentityFiles,
    pub tls: Arc<ClientTls>,
    password: String,
    _directory: TempDir,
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

        let ca_file = directory.path().join("ca");
        let identity = IdentityFiles {
            cert: directory.path().join("cert"),
            key: directory.path().join("key"),
        };
        fs::write(&ca_file, ca.pem())?;
        fs::write(&identity.cert, certificate.pem())?;
        fs::write(&identity.key, key.serialize_pem())?;

        let tls = ClientTls::new(&ClientTlsSettings {
            identity: Some(identity.clone()),
            ca: Some(ca_file.clone()),
            ..ClientTlsSettings::default()
        })?;
        Ok(Self {
            _directory: directory,
            ca: ca_file,
            identity,
            tls: Arc::new(tls),
            password: format!("{:x}", rand::random::<u128>()),
        })
    }

    /// Returns the flags of a server that requires certificates from clients and members.
    pub(crate) fn server_flags(&self) -> impl Iterator<Item = String> {
        let ca = self.ca.display();
        let cert = self.identity.cert.display();
        let key = self.identity.key.display();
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
    pub(crate) fn add_to(&self, settings: &mut Settings) {
        settings.tls = Some(Arc::clone(&self.tls));
        settings.user = Some(AuthenticateRequest {
            name: USER.to_owned(),
            password: self.password.clone(),
        });
    }

    /// Adds the user to a cluster, and turns authentication on.
    pub(crate) async fn enable_users(&self, endpoint: &Endpoint) -> anyhow::Result<()> {
        let connection = Http2Connection::connect(endpoint, TIMEOUT, Some(&self.tls)).await?;
        for (path, request) in [
            (
                "/etcdserverpb.Auth/UserAdd",
                frame(&AuthUserAddRequest {
                    name: USER.into(),
                    password: self.password.clone(),
                    ..Default::default()
                }),
            ),
            (
                "/etcdserverpb.Auth/RoleAdd",
                frame(&AuthRoleAddRequest { name: USER.into() }),
            ),
            (
                "/etcdserverpb.Auth/UserGrantRole",
                frame(&AuthUserGrantRoleRequest {
                    user: USER.into(),
                    role: USER.into(),
                }),
            ),
            (
                "/etcdserverpb.Auth/AuthEnable",
                frame(&AuthEnableRequest {}),
            ),
        ] {
            connection
                .method_client(path, TIMEOUT, None)
                .call(request)
                .await?;
        }
        Ok(())
    }
}
