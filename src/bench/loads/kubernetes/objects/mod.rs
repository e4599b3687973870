//! Pods, node leases and events, with the structure and the field numbers of Kubernetes.
//!
//! The values repeat each other where real ones do, which matters for compression:
//!
//! | shared by | content |
//! |---|---|
//! | all objects of a kind | field names, defaults |
//! | the pods of a deployment | images and their digests, environment, resources, owner |
//! | the versions of a pod | name, uid, node, addresses, container ids, times |

use std::{
    cell::RefCell,
    collections::HashMap,
    rc::Rc,
    sync::LazyLock,
    time::{Duration, SystemTime},
};

use bytes::Bytes;

use crate::{
    data::random::{draw, random_value},
    loads::kubernetes::{
        container::Container,
        encoding::{Fields, fields},
        managed_fields::{field_set, list_item, manager},
        names::{address, digest, node_address, node_name, suffix, uid, word},
    },
};

const PODS_PER_DEPLOYMENT: u64 = 5;
const PODS_PER_NAMESPACE: u64 = 50;
/// The pods that exist at the start have a random age up to this limit.
const AGE_SECONDS_MAX: u64 = 30 * 86_400;
/// All pods have the same second container, as with a service mesh.
const SIDECAR_SEED: u64 = 0x51de_ca75_0000_0003;
/// Above this number, the cached templates are dropped.
const TEMPLATES_MAX: usize = 4096;

const CONDITIONS: [&str; 5] = [
    "PodScheduled",
    "PodReadyToStartContainers",
    "Initialized",
    "ContainersReady",
    "Ready",
];

/// The stages in the life of a pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Stage {
    Pending,
    Bound,
    /// The containers run, and are not ready yet.
    Started,
    Running,
    Terminating,
    Deleted,
}

/// A pod. Its whole stored value is derived from these fields.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pod {
    pub stage: Stage,
    /// Seeds of the random parts.
    own: u64,
    deployment: u64,
    namespace: u64,
    nodes: u64,
    created: u64,
}

impl Pod {
    /// Returns pod number `n` of a cluster with `nodes` nodes.
    pub(crate) fn running(seed: u64, n: u64, nodes: u64) -> Pod {
        let own = draw(draw(seed, 0), n);
        Pod {
            stage: Stage::Running,
            own,
            deployment: draw(draw(seed, 1), n / PODS_PER_DEPLOYMENT),
            namespace: draw(draw(seed, 2), n / PODS_PER_NAMESPACE),
            nodes,
            created: now().as_secs().saturating_sub(own % AGE_SECONDS_MAX),
        }
    }

    /// Returns the pod after its next change. A deleted pod is replaced by a new one.
    pub(crate) fn next(self) -> Pod {
        match self.stage {
            Stage::Pending => Pod {
                stage: Stage::Bound,
                ..self
            },
            Stage::Bound => Pod {
                stage: Stage::Started,
                ..self
            },
            Stage::Started => Pod {
                stage: Stage::Running,
                ..self
            },
            Stage::Running => Pod {
                stage: Stage::Terminating,
                ..self
            },
            Stage::Terminating => Pod {
                stage: Stage::Deleted,
                ..self
            },
            Stage::Deleted => Pod {
                stage: Stage::Pending,
                own: draw(self.own, 99),
                created: now().as_secs(),
                ..self
            },
        }
    }

    pub(crate) fn namespace(&self) -> String {
        format!("{}-{}", word(self.namespace), suffix(self.namespace, 4))
    }

    /// Returns the key without the prefix.
    pub(crate) fn path(&self) -> String {
        format!("pods/{}/{}", self.namespace(), self.name())
    }

    pub(crate) fn value(&self) -> Bytes {
        let template = self.template();
        fields()
            .with(1, self.metadata(&template.metadata))
            .with(2, self.spec(&template))
            .with(3, self.status(&template.containers))
            .stored("v1", "Pod")
    }

    /// Returns the path and the value of an event about this pod.
    pub(crate) fn event(&self, seed: u64) -> (String, Bytes) {
        let namespace = self.namespace();
        let pod = self.name();
        let node = node_name(self.node());
        let time = now().as_secs();
        let container = &self.template().containers[0];
        let name = format!("{pod}.{seed:016x}");
        let (reason, message) = match self.stage {
            Stage::Pending => (
                "Scheduled",
                format!("Successfully assigned {namespace}/{pod} to {node}"),
            ),
            Stage::Bound => (
                "Pulled",
                format!(
                    "Successfully pulled image {:?} in {}ms",
                    container.image,
                    seed % 9000
                ),
            ),
            Stage::Started | Stage::Running => {
                ("Started", format!("Started container {}", container.name))
            }
            Stage::Terminating | Stage::Deleted => {
                ("Killing", format!("Stopping container {}", container.name))
            }
        };
        let owned = field_set(
            "count firstTimestamp involvedObject lastTimestamp message reason source type",
        );
        let metadata = metadata(&name, &namespace, seed, time)
            .with(17, manager("kubelet", "v1", time, &owned));
        let involved = fields()
            .with(1, "Pod")
            .with(2, &namespace)
            .with(3, pod)
            .with(4, uid(self.own))
            .with(5, "v1")
            .with(6, (seed % 1_000_000).to_string())
            .with(7, format!("spec.containers{{{}}}", container.name));
        let event = fields()
            .with(1, metadata)
            .with(2, involved)
            .with(3, reason)
            .with(4, message)
            .entry(5, "kubelet", &node);
        let event = event
            .time(6, time)
            .time(7, time)
            .number(8, 1)
            .with(9, "Normal")
            .with(14, "kubelet")
            .with(15, node);
        (
            format!("events/{namespace}/{name}"),
            event.stored("v1", "Event"),
        )
    }

    /// Returns the template of the pod's deployment. Making it each time would double the cost of a
    /// value.
    fn template(&self) -> Rc<Template> {
        thread_local!(static KNOWN: RefCell<HashMap<u64, Rc<Template>>> = RefCell::default());
        KNOWN.with_borrow_mut(|known| {
            if known.len() > TEMPLATES_MAX {
                known.clear();
            }
            Rc::clone(known.entry(self.deployment).or_insert_with(|| {
                let seeds = [draw(self.deployment, 10), SIDECAR_SEED];
                let containers = Vec::from(seeds.map(Container::new));
                Rc::new(Template {
                    metadata: self.shared_metadata(&containers),
                    spec: self.shared_spec(),
                    containers,
                })
            }))
        })
    }

    fn app(&self) -> String {
        format!(
            "{}-{}",
            word(draw(self.deployment, 1)),
            word(draw(self.deployment, 2))
        )
    }

    fn replica_set(&self) -> String {
        format!("{}-{}", self.app(), suffix(self.deployment, 10))
    }

    /// Returns the pod's name. Its random end has 8 characters (Kubernetes: 5), so that collisions
    /// need no handling.
    fn name(&self) -> String {
        format!("{}-{}", self.replica_set(), suffix(self.own, 8))
    }

    fn token_volume(&self) -> String {
        format!("kube-api-access-{}", suffix(draw(self.own, 4), 5))
    }

    fn node(&self) -> u64 {
        self.own % self.nodes
    }

    /// Returns when the containers started, in seconds since the Unix epoch.
    fn started(&self) -> u64 {
        self.created + 1 + self.own % 19
    }

    /// Encodes what the `ObjectMeta` of a deployment's pods share: labels (11), annotations (12),
    /// owner (13) and managers (17).
    fn shared_metadata(&self, containers: &[Container]) -> Fields {
        let owner = fields()
            .with(1, "ReplicaSet")
            .with(3, self.replica_set())
            .with(4, uid(self.deployment))
            .with(5, "apps/v1");
        fields()
            .with(2, self.replica_set() + "-")
            .entry(11, "app.kubernetes.io/name", self.app())
            .entry(11, "pod-template-hash", suffix(self.deployment, 10))
            .entry(12, "checksum/config", digest(draw(self.deployment, 3)))
            .with(13, owner.number(6, 1).number(7, 1))
            .with(
                17,
                manager(
                    "kube-controller-manager",
                    "v1",
                    self.created,
                    &self.controller_fields(containers),
                ),
            )
    }

    /// Encodes the pod's `ObjectMeta`.
    fn metadata(&self, shared: &Fields) -> Fields {
        let mut metadata =
            metadata(&self.name(), &self.namespace(), self.own, self.created).join(shared);
        if self.stage >= Stage::Started {
            static OWNED: LazyLock<String> = LazyLock::new(|| {
                let conditions = CONDITIONS.map(|name| {
                    list_item(
                        "type",
                        name,
                        &field_set("lastProbeTime lastTransitionTime status type"),
                    )
                });
                format!(
                    r#""f:status":{{"f:conditions":{{{}}},{}}}"#,
                    conditions[1..].join(","),
                    field_set("containerStatuses hostIP hostIPs phase podIP podIPs startTime")
                )
            });
            metadata = metadata
                .entry(12, "cni.example.com/containerID", digest(draw(self.own, 3)))
                .entry(12, "cni.example.com/podIP", address(self.own) + "/32")
                .with(
                    17,
                    manager("kubelet", "v1", self.started(), &OWNED).with(8, "status"),
                );
        }
        if self.stage == Stage::Terminating {
            metadata = metadata.time(9, now().as_secs() + 30).number(10, 30);
        }
        metadata
    }

    /// Returns the managed fields of the controller that creates the pod.
    fn controller_fields(&self, containers: &[Container]) -> String {
        format!(
            r#""f:metadata":{{"f:labels":{{{}}},"f:ownerReferences":{{{}}}}},"f:spec":{{"f:containers":{{{}}},{}}}"#,
            field_set("app.kubernetes.io/name pod-template-hash"),
            list_item("uid", &uid(self.deployment), &field_set("name")),
            containers
                .iter()
                .map(Container::managed_fields)
                .collect::<Vec<_>>()
                .join(","),
            field_set(
                "dnsPolicy enableServiceLinks restartPolicy schedulerName securityContext \
                 terminationGracePeriodSeconds"
            ),
        )
    }

    /// Encodes the `PodSpec`, with the volume that Kubernetes adds to every pod.
    fn spec(&self, template: &Template) -> Fields {
        static PROJECTED: LazyLock<Fields> = LazyLock::new(|| {
            let token = fields().with(4, fields().number(2, 3607).with(3, "token"));
            let authority = fields()
                .with(1, fields().with(1, "kube-root-ca.crt"))
                .entry(2, "ca.crt", "ca.crt");
            let sources = fields().with(1, token).with(1, fields().with(3, authority));
            fields().with(26, sources.number(2, 420))
        });
        let volume = self.token_volume();
        let node = match self.stage {
            Stage::Pending => String::new(),
            _ => node_name(self.node()),
        };
        let mut spec = fields().entry(1, &volume, &*PROJECTED);
        for container in &template.containers {
            spec = spec.with(2, container.spec(&volume));
        }
        spec.with(10, node).join(&template.spec)
    }

    /// Encodes the defaults of the `PodSpec`, and the tolerations that Kubernetes adds.
    fn shared_spec(&self) -> Fields {
        let toleration = |key: &str| {
            fields()
                .with(1, key)
                .with(2, "Exists")
                .with(4, "NoExecute")
                .number(5, 300)
        };
        fields()
            .with(3, "Always")
            .number(4, 30)
            .with(6, "ClusterFirst")
            .with(8, self.app())
            .with(9, self.app())
            .with(19, "default-scheduler")
            .with(22, toleration("node.kubernetes.io/not-ready"))
            .with(22, toleration("node.kubernetes.io/unreachable"))
            .number(30, 1)
            .with(31, "PreemptLowerPriority")
    }

    /// Encodes the `PodStatus`: the conditions so far, and the addresses of a running pod.
    fn status(&self, containers: &[Container]) -> Fields {
        let (phase, reached) = match self.stage {
            Stage::Pending => ("Pending", 0),
            Stage::Bound => ("Pending", 1),
            Stage::Started => ("Running", 3),
            _ => ("Running", CONDITIONS.len()),
        };
        let mut status = fields().with(1, phase);
        for (n, name) in CONDITIONS[..reached].iter().enumerate() {
            // The last two conditions hold only once the containers have started.
            let time = if n < 3 { self.created } else { self.started() };
            status = status.with(
                2,
                fields()
                    .with(1, name)
                    .with(2, "True")
                    .with(3, "")
                    .time(4, time),
            );
        }
        if self.stage >= Stage::Started {
            let host = node_address(self.node());
            let own = address(self.own);
            status = status.with(5, &host).with(6, &own).time(7, self.created);
            let volume = self.token_volume();
            status = containers.iter().fold(status, |status, container| {
                status.with(8, container.status(self.own, self.started(), &volume))
            });
            status = status
                .with(12, fields().with(1, own))
                .with(16, fields().with(1, host));
        }
        status.with(9, "Burstable")
    }
}

/// Returns the path and the value of a node's lease, renewed now.
pub(crate) fn node_lease(node: u64) -> (String, Bytes) {
    const API_VERSION: &str = "coordination.k8s.io/v1";
    let name = node_name(node);
    let node_uid = uid(draw(node, 1));
    let seed = draw(node, 2);
    let owned = format!(
        r#""f:metadata":{{"f:ownerReferences":{{{}}}}},"f:spec":{{{}}}"#,
        list_item("uid", &node_uid, &field_set("name")),
        field_set("holderIdentity leaseDurationSeconds renewTime")
    );
    let metadata = metadata(
        &name,
        "kube-node-lease",
        seed,
        1_750_000_000 + seed % AGE_SECONDS_MAX,
    )
    .with(
        13,
        fields()
            .with(1, "Node")
            .with(3, &name)
            .with(4, node_uid)
            .with(5, "v1"),
    )
    .with(17, manager("kubelet", API_VERSION, now().as_secs(), &owned));
    let spec = fields().with(1, &name).number(2, 40).micro_time(4, now());
    (
        format!("leases/kube-node-lease/{name}"),
        fields()
            .with(1, metadata)
            .with(2, spec)
            .stored(API_VERSION, "Lease"),
    )
}

/// Returns what an API server with encryption at rest stores for `value`: a prefix that names the
/// key, and bytes that look random. `seed` must differ for each write.
pub(crate) fn encrypted(value: &[u8], seed: u64) -> Bytes {
    const PREFIX: &[u8] = b"k8s:enc:aesgcm:v1:key1:";
    const NONCE_AND_TAG_BYTES: usize = 28;
    let ciphertext = random_value(value.len() + NONCE_AND_TAG_BYTES, seed);
    [PREFIX, &ciphertext].concat().into()
}

/// What the pods of a deployment share.
struct Template {
    containers: Vec<Container>,
    metadata: Fields,
    spec: Fields,
}

fn metadata(name: &str, namespace: &str, seed: u64, created: u64) -> Fields {
    fields()
        .with(1, name)
        .with(3, namespace)
        .with(4, "")
        .with(5, uid(seed))
        .with(6, "")
        .number(7, 0)
        .time(8, created)
}

fn now() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

#[cfg(test)]
mod tests;
