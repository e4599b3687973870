//! The arguments of `kubernetes` and `objects`.

use clap::ValueEnum;

use crate::cmd::bench::loads::{options::CompactArgs, place::PlaceArgs};

/// Act as the API servers of a Kubernetes cluster: node leases, pod churn, lists and watches
#[derive(clap::Args, Clone, Debug)]
#[command(
    after_help = "Examples:\n  quorate bench kubernetes --pods 15000 --clients 100 --duration 1m"
)]
pub(crate) struct KubernetesArgs {
    /// Nodes, each with a lease object
    #[arg(long, default_value_t = 100)]
    nodes: usize,
    /// Pods at the start; each deleted pod is replaced
    #[arg(long, default_value_t = 1000)]
    pods: usize,
    /// API servers, each of which watches all pods and node leases
    #[arg(long, default_value_t = 3)]
    api_servers: usize,
    /// Answer GETs from the watch cache, with progress requests, as Kubernetes 1.38 does
    #[arg(long)]
    cached_gets: bool,
    /// Store values that do not compress, as an API server with encryption at rest does
    #[arg(long)]
    encrypted: bool,
    #[command(flatten)]
    compaction: CompactArgs,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<KubernetesArgs> for quorate_bench::KubernetesLoad {
    fn from(args: KubernetesArgs) -> Self {
        Self {
            nodes: args.nodes,
            pods: args.pods,
            api_servers: args.api_servers,
            has_cached_gets: args.cached_gets,
            is_encrypted: args.encrypted,
            compaction: args.compaction.into(),
        }
    }
}

/// Update, count, list, watch, compact or hash many Kubernetes objects
#[derive(clap::Args, Clone, Debug)]
#[command(
    after_help = "Examples:\n  quorate bench objects pages --objects 500000 --duration 10s\n\n\
                        With --keep the objects stay, and the next run uses them with --overwrite."
)]
pub(crate) struct StoredArgs {
    /// What each request does
    #[arg(value_enum)]
    operation: ObjectsOperation,
    #[command(flatten)]
    pub objects: StoredObjects,
    /// Watchers of all objects, during `update`
    #[arg(long, default_value_t = 0)]
    watchers: usize,
    /// Those watchers also get the previous values, as an API server does
    #[arg(long)]
    prev_kv: bool,
    /// Let `compact` remove the history of keys outside the prefix too
    #[arg(long)]
    compact_all: bool,
    #[command(flatten)]
    compaction: CompactArgs,
    #[command(flatten)]
    pub place: PlaceArgs,
}

impl From<StoredArgs> for quorate_bench::ObjectsLoad {
    fn from(args: StoredArgs) -> Self {
        Self {
            operation: args.operation.into(),
            objects: args.objects.into(),
            watchers: args.watchers,
            prev_kv: args.prev_kv,
            compacts_all: args.compact_all,
            compaction: args.compaction.into(),
        }
    }
}

/// The objects that a server must have.
#[derive(clap::Args, Clone, Copy, Debug)]
pub(crate) struct StoredObjects {
    /// Number of objects
    #[arg(long = "objects", value_name = "OBJECTS", default_value_t = 50_000)]
    count: usize,
    /// Size of each object in bytes
    #[arg(long, default_value_t = 3000)]
    object_size: usize,
    /// How often each object is written
    #[arg(long, default_value_t = 3)]
    versions: usize,
    /// Store values that do not compress, as an API server with encryption at rest does
    #[arg(long)]
    encrypted: bool,
}

impl From<StoredObjects> for quorate_bench::StoredObjects {
    fn from(args: StoredObjects) -> Self {
        Self {
            count: args.count,
            object_size: args.object_size,
            versions: args.versions,
            is_encrypted: args.encrypted,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ObjectsOperation {
    /// Create an object with a transaction; the run ends when all exist
    Create,
    /// Replace a random object with a transaction
    Update,
    /// Count all objects
    Count,
    /// Get the first object, with the number of all
    First,
    /// Get one page of 500 objects, anywhere in the list
    Page,
    /// List all objects in pages of 500, at one revision
    Pages,
    /// List the objects of one folder
    Folder,
    /// List all keys without their values
    Keys,
    /// Open 100 watches, and receive the whole history of one object on each
    KeyHistory,
    /// Open 100 watches, and receive the recent history of one folder on each
    FolderHistory,
    /// Get the hash of all keys and their history
    Hash,
    /// Compact the history of the whole cluster, once
    Compact,
    /// List the objects after all were deleted
    Deleted,
}

impl From<ObjectsOperation> for quorate_bench::ObjectsOperation {
    fn from(value: ObjectsOperation) -> Self {
        match value {
            ObjectsOperation::Create => Self::Create,
            ObjectsOperation::Update => Self::Update,
            ObjectsOperation::Count => Self::Count,
            ObjectsOperation::First => Self::First,
            ObjectsOperation::Page => Self::Page,
            ObjectsOperation::Pages => Self::Pages,
            ObjectsOperation::Folder => Self::Folder,
            ObjectsOperation::Keys => Self::Keys,
            ObjectsOperation::KeyHistory => Self::KeyHistory,
            ObjectsOperation::FolderHistory => Self::FolderHistory,
            ObjectsOperation::Hash => Self::Hash,
            ObjectsOperation::Compact => Self::Compact,
            ObjectsOperation::Deleted => Self::Deleted,
        }
    }
}
