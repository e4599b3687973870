//! Compiles the `.proto` files in pure Rust: no `protoc` is needed on the building machine.

use std::{collections::BTreeSet, env, error::Error, fs, path::PathBuf};

const FILES: [&str; 9] = [
    "etcd/kv.proto",
    "etcd/auth.proto",
    "etcd/membership.proto",
    "etcd/rpc.proto",
    "etcd/lock.proto",
    "etcd/election.proto",
    "quorate/history.proto",
    "quorate/peer.proto",
    "quorate/storage.proto",
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=proto");
    let descriptors = protox::compile(FILES, ["proto"])?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    // Only the services that clients see: the reflection service shows this set.
    let public = protox::compile(&FILES[..6], ["proto"])?;
    fs::write(out.join("public_descriptors.bin"), prost_encode(&public))?;

    let mut config = prost_build::Config::new();
    config.bytes(["."]);
    // Few messages have it, and each is copied several times.
    config.boxed(".quorate.peer.Message.history");
    config.disable_comments(["."]);
    config.enable_type_names();
    let packages: BTreeSet<_> = descriptors
        .file
        .iter()
        .filter(|file| !file.service.is_empty())
        .map(|file| file.package().to_owned())
        .collect();
    tonic_prost_build::configure().compile_fds_with_config(descriptors, config)?;
    for package in packages {
        let path = out.join(format!("{package}.rs"));
        fs::write(&path, share_unary_calls(&fs::read_to_string(&path)?))?;
    }
    Ok(())
}

/// Makes the unary methods in tonic's generated code use `src/unary.rs`, which explains why.
///
/// The code of each method makes a codec, and then has one call that uses it.
fn share_unary_calls(code: &str) -> String {
    const CODEC: &str = "let codec = tonic_prost::ProstCodec::default();";
    const CALLS: [(&str, &str); 2] = [
        (
            "grpc.unary(method, req).await",
            "grpc.unary(crate::unary::Method::new(method), req).await",
        ),
        (
            "self.inner.unary(req, path, codec).await",
            "crate::unary::decode_response(self.inner.unary(crate::unary::encode_request(req), path, codec).await?)",
        ),
    ];
    let mut methods = code.split(CODEC);
    let mut shared = methods.next().unwrap_or_default().to_owned();
    for method in methods {
        shared += &match CALLS.iter().find(|(call, _)| method.contains(call)) {
            Some((call, new)) => format!(
                "let codec = crate::unary::Encoded;{}",
                method.replace(call, new)
            ),
            None => format!("{CODEC}{method}"),
        };
    }
    assert!(
        CALLS.iter().all(|(_, new)| shared.contains(new)),
        "tonic generates other code now: adapt `share_unary_calls`"
    );
    shared
}

fn prost_encode(set: &impl prost::Message) -> Vec<u8> {
    set.encode_to_vec()
}
