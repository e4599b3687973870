//! Turns stored values into JSON, YAML, CSV and plain text: the objects of Kubernetes, and any other
//! bytes. [`key_files`] reads such output back.

pub mod csv;
pub mod key_files;
pub mod kubernetes;
pub mod lossless;
pub mod plain;
pub mod yaml;
