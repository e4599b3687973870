//! Turns stored values into JSON: the objects of Kubernetes, and any other bytes.

pub mod kubernetes;
pub mod lossless;
