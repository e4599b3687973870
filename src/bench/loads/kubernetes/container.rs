//! A container of a pod. The field numbers are those of `Container` and `ContainerStatus` in
//! Kubernetes.

use crate::{
    data::random::draw,
    loads::kubernetes::{
        encoding::{Fields, fields},
        managed_fields::{field_set, list_item, nested},
        names::{digest, uid, word},
    },
};

const TOKEN_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

pub(crate) struct Container {
    seed: u64,
    pub name: String,
    pub image: String,
    environment: Vec<(String, String)>,
    /// The fields that are the same in all pods. Encoding them anew would slow the load down.
    shared_spec: Fields,
    shared_status: Fields,
}

impl Container {
    pub(crate) fn new(seed: u64) -> Container {
        let name = format!("{}-{}", word(draw(seed, 1)), word(draw(seed, 2)));
        let image = format!(
            "images.example.com/{name}:v{}.{}.{}-{:07x}",
            seed % 5,
            seed % 41,
            seed % 13,
            seed >> 36
        );
        let variable = |seed: u64| {
            let service = word(draw(seed, 1));
            let (kind, value) = match seed % 3 {
                0 => (
                    "url",
                    format!(
                        "http://{service}.{}.svc.cluster.local:{}",
                        word(draw(seed, 2)),
                        1024 + seed % 9000
                    ),
                ),
                1 => ("id", uid(seed)),
                _ => ("limit", (seed % 5000).to_string()),
            };
            (
                format!("{service}_{}_{kind}", word(draw(seed, 3))).to_uppercase(),
                value,
            )
        };
        let mut container = Container {
            seed,
            name,
            image,
            environment: (0..2 + seed % 7)
                .map(|n| variable(draw(seed, 10 + n)))
                .collect(),
            shared_spec: fields(),
            shared_status: fields(),
        };
        container.shared_spec = container.encode_shared_spec();
        container.shared_status = container.encode_shared_status();
        container
    }

    /// Returns the container's part of the spec of a pod whose token is in this volume.
    pub(crate) fn spec(&self, volume: &str) -> Fields {
        let mount = fields().with(1, volume).number(2, 1).with(3, TOKEN_PATH);
        fields().join(&self.shared_spec).with(9, mount)
    }

    /// Returns the status of the container in one pod. `started` is in seconds since 1970.
    pub(crate) fn status(&self, pod_seed: u64, started: u64, volume: &str) -> Fields {
        let mount = fields().with(1, volume).with(2, TOKEN_PATH);
        fields()
            .join(&self.shared_status)
            .with(2, fields().with(2, fields().time(1, started)))
            .with(
                8,
                "containerd://".to_owned() + &digest(self.seed ^ pod_seed),
            )
            .with(12, mount.with(4, "Disabled"))
    }

    /// Returns the limits and the requests of memory and processor time.
    fn resources(&self) -> Fields {
        let memory = fields().with(1, format!("{}Mi", 64 * (1 + self.seed % 31)));
        let cpu = fields().with(1, format!("{}m", 50 * (1 + self.seed % 37)));
        fields()
            .entry(1, "memory", &memory)
            .entry(2, "cpu", cpu)
            .entry(2, "memory", &memory)
    }

    fn encode_shared_spec(&self) -> Fields {
        let port = 1024 + self.seed % 9000;
        let probe = fields().with(
            2,
            fields()
                .with(1, "/healthz")
                .with(2, fields().number(2, port))
                .with(4, "HTTP"),
        );
        let spec = fields()
            .with(1, &self.name)
            .with(2, &self.image)
            .with(4, format!("--port={port}"))
            .with(4, format!("--config=/etc/{}/config.yaml", self.name))
            .with(6, fields().with(1, "http").number(3, port).with(4, "TCP"));
        self.environment
            .iter()
            .fold(spec, |spec, (name, value)| spec.entry(7, name, value))
            .with(8, self.resources())
            .with(9, fields().with(1, "config").with(3, "/etc/config"))
            .with(10, fields().with(1, &probe).number(4, 10).number(6, 3))
            .with(
                11,
                fields()
                    .with(1, probe)
                    .number(3, 1)
                    .number(4, 10)
                    .number(5, 1)
                    .number(6, 3),
            )
            .with(13, "/dev/termination-log")
            .with(14, "IfNotPresent")
            .with(20, "File")
    }

    fn encode_shared_status(&self) -> Fields {
        let image_digest = digest(draw(self.seed, 3));
        let image_id = format!("images.example.com/{}@sha256:{image_digest}", self.name);
        fields()
            .with(1, &self.name)
            .number(4, 1)
            .number(5, 0)
            .with(6, &self.image)
            .with(7, image_id)
            .number(9, 1)
            .with(11, self.resources())
    }

    pub(crate) fn managed_fields(&self) -> String {
        let variables: Vec<_> = self
            .environment
            .iter()
            .map(|(name, _)| list_item("name", name, &field_set("name value")))
            .collect();
        let port = list_item("name", "http", &field_set("containerPort name protocol"));
        let mount = list_item("mountPath", "/etc/config", &field_set("mountPath name"));
        let others = [
            format!(r#""f:ports":{{{port}}}"#),
            nested(
                "readinessProbe",
                "failureThreshold httpGet periodSeconds timeoutSeconds",
            ),
            nested(
                "livenessProbe",
                "failureThreshold httpGet periodSeconds timeoutSeconds",
            ),
            format!(r#""f:volumeMounts":{{{mount}}}"#),
            nested("resources", "limits requests"),
            nested("securityContext", "capabilities readOnlyRootFilesystem"),
            field_set("args image imagePullPolicy name terminationMessagePath"),
        ]
        .join(",");
        list_item(
            "name",
            &self.name,
            &format!(r#""f:env":{{{}}},{others}"#, variables.join(",")),
        )
    }
}
