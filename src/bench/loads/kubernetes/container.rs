//! A container of a pod. The field numbers are those of `Container` and `ContainerStatus` in
//! Kubernetes.

use crate::{
    data::random::draw,
    loads::kubernetes::{
        encoding::{Fields, fields},
        managed_fields::{field_set, list_item},
        names::{digest, uid, word},
    },
};

pub(crate) struct Container {
    seed: u64,
    pub name: String,
    pub image: String,
    environment: Vec<(String, String)>,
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
        Container {
            seed,
            name,
            image,
            environment: (0..2 + seed % 11)
                .map(|n| variable(draw(seed, 10 + n)))
                .collect(),
        }
    }

    pub(crate) fn spec(&self, volume: &str) -> Fields {
        let port = 1024 + self.seed % 9000;
        let memory = fields().with(1, format!("{}Mi", 64 * (1 + self.seed % 31)));
        let cpu = fields().with(1, format!("{}m", 50 * (1 + self.seed % 37)));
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
            .with(6, fields().with(1, "http").number(3, port).with(4, "TCP"));
        self.environment
            .iter()
            .fold(spec, |spec, (name, value)| spec.entry(7, name, value))
            .with(
                8,
                fields()
                    .entry(1, "memory", &memory)
                    .entry(2, "cpu", cpu)
                    .entry(2, "memory", &memory),
            )
            .with(
                9,
                fields()
                    .with(1, volume)
                    .number(2, 1)
                    .with(3, "/var/run/secrets/kubernetes.io/serviceaccount"),
            )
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

    pub(crate) fn status(&self, pod_seed: u64, started: u64) -> Fields {
        fields()
            .with(1, &self.name)
            .with(2, fields().with(2, fields().time(1, started)))
            .number(4, 1)
            .number(5, 0)
            .with(6, &self.image)
            .with(
                7,
                format!(
                    "images.example.com/{}@sha256:{}",
                    self.name,
                    digest(draw(self.seed, 3))
                ),
            )
            .with(8, format!("containerd://{}", digest(self.seed ^ pod_seed)))
            .number(9, 1)
    }

    pub(crate) fn managed_fields(&self) -> String {
        let variables: Vec<_> = self
            .environment
            .iter()
            .map(|(name, _)| list_item("name", name, &field_set("name value")))
            .collect();
        let others = field_set(
            "image imagePullPolicy name ports readinessProbe resources terminationMessagePath",
        );
        list_item(
            "name",
            &self.name,
            &format!(r#""f:env":{{{}}},{others}"#, variables.join(",")),
        )
    }
}
