//! Storage that needs no operator: quotas, compression, defragmentation, corruption checks and
//! repair.

mod compression;
mod downgrade;
mod files;
mod prefixes;
mod quota;
mod repair;
mod salvage;
mod space;
mod written;
