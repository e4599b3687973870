//! A member whose users are identified by their certificates.

use quorate_net::tls::{ClientTls, ClientTlsSettings, IdentityFiles};
use quorate_proto::{
    authpb::permission::Type,
    etcdserverpb::{LeaseGrantRequest, PutRequest},
};
use tonic::transport::Channel;

use super::{
    Clients, Cluster,
    auth::{self, put},
    command::stdout,
    tls::{Kit, Leaf, dial, quorate},
};

/// A lease with a key that only root may write.
pub const ROOT_LEASE: i64 = 4711;

/// A server with authentication, and client certificates for these names:
///
/// | name | user |
/// |---|---|
/// | root | has all permissions |
/// | alice | may read and write keys that start with `app/` |
/// | dave | the same, without a password |
/// | bob | has no roles |
/// | stranger | does not exist |
/// | nameless | the certificate has no common name |
pub struct World {
    pub kit: Kit,
    pub cluster: Cluster,
}

impl World {
    pub async fn new(flags: &[String]) -> Self {
        let kit = Kit::new();
        for (serial, name) in (20..).zip(["root", "alice", "bob", "dave", "stranger"]) {
            kit.put(
                name,
                &Leaf {
                    common_name: name,
                    names: &[],
                    serial,
                    ..Leaf::default()
                },
            );
        }
        kit.put(
            "nameless",
            &Leaf {
                common_name: "",
                names: &["nameless.example"],
                serial: 30,
                ..Leaf::default()
            },
        );
        let flags = [&["--bcrypt-cost=4".to_owned()], flags].concat();
        let world = Self {
            cluster: kit.serve(&flags).await,
            kit,
        };
        auth::enable(
            &mut world.clients("alice").await,
            &[(Type::Readwrite, "app/", "app0")],
        )
        .await;
        world
    }

    pub async fn channel(&self, name: &str) -> Channel {
        let identity = IdentityFiles {
            cert: self.kit.path(&format!("{name}.pem")),
            key: self.kit.path(&format!("{name}.key")),
        };
        let settings = ClientTlsSettings {
            identity: Some(identity),
            ca: Some(self.kit.path("ca.pem")),
            ..Default::default()
        };
        dial(
            &self.cluster.members[0].endpoint(),
            &ClientTls::new(&settings).unwrap().into(),
        )
        .await
        .unwrap()
    }

    pub async fn clients(&self, name: &str) -> Clients {
        Clients::over(self.channel(name).await)
    }

    /// Builds a `quorate` command with the certificate of `name`.
    pub fn command(&self, name: &str, args: &[&str]) -> tokio::process::Command {
        let mut command = quorate(args);
        command.arg(format!(
            "--endpoints=https://{}",
            self.cluster.members[0].endpoint()
        ));
        command.arg(format!("--cacert={}", self.kit.text("ca.pem")));
        command.arg(format!("--cert={}", self.kit.text(&format!("{name}.pem"))));
        command.arg(format!("--key={}", self.kit.text(&format!("{name}.key"))));
        command
    }

    /// Creates root's lease and the user dave, as root by certificate.
    pub async fn create_fixtures(&self) {
        let mut root = self.clients("root").await;
        root.lease
            .lease_grant(LeaseGrantRequest {
                id: ROOT_LEASE,
                ttl: 600,
            })
            .await
            .unwrap();
        root.kv
            .put(PutRequest {
                lease: ROOT_LEASE,
                ..put("other/leased")
            })
            .await
            .unwrap();
        let made =
            stdout(&mut self.command("root", &["user", "add", "dave", "--no-password"])).await;
        assert_eq!(made, "User dave created\n");
        stdout(&mut self.command("root", &["user", "grant-role", "dave", "r"])).await;
    }
}
