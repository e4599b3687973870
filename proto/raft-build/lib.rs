//! Generates the messages of the `raft` crate without `protoc`.
//!
//! The build script of `raft-proto` 0.7 uses the crate `protobuf-build`. That crate accepts only
//! `protoc` 3.x, fails if `PROTOC` names another version, and bundles none for Apple Silicon.
//! `[patch]` in the root manifest replaces it with this crate, which has only the methods that the
//! script calls. It parses with `protox`, and uses the same code generator as the original.
//!
//! The original also rewrites how unknown values of enums are decoded. Quorate does not need that,
//! because `raft` decodes only bytes that Quorate has encoded (`src/core/raft/conf_change.rs`).

use std::{env, error::Error, fs, path::PathBuf};

use protobuf::{Message, descriptor::FileDescriptorSet};

/// The only module of `raft-proto` that is generated.
const MODULE: &str = "eraftpb";

/// Collects the folders in which `.proto` files are searched.
#[derive(Default)]
pub struct Builder {
    folders: Vec<PathBuf>,
}

impl Builder {
    /// Returns a builder without folders.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the folder with raft's messages.
    pub fn search_dir_for_protos(&mut self, folder: &str) -> &mut Self {
        self.folders.push(folder.into());
        self
    }

    /// Adds folders with imported files.
    pub fn includes(&mut self, folders: &[String]) -> &mut Self {
        self.folders.extend(folders.iter().map(PathBuf::from));
        self
    }

    /// Adds the folder with `rustproto.proto`. Google's own files are built into `protox`.
    pub fn include_google_protos(&mut self) -> &mut Self {
        self.folders.push(env!("CARGO_MANIFEST_DIR").into());
        self
    }

    /// Writes the Rust code to `$OUT_DIR/protos`. Panics on an error, which fails the build.
    pub fn generate(&self) {
        if let Err(error) = self.write_code() {
            panic!("cannot generate the messages of raft: {error}");
        }
    }

    fn write_code(&self) -> Result<(), Box<dyn Error>> {
        let file = format!("{MODULE}.proto");
        let encoded = protox::Compiler::new(&self.folders)?
            .include_imports(true)
            .open_file(&file)?
            .encode_file_descriptor_set();
        let descriptors = FileDescriptorSet::parse_from_bytes(&encoded)?;

        let out = PathBuf::from(env::var("OUT_DIR")?).join("protos");
        fs::create_dir_all(&out)?;
        protobuf_codegen::gen_and_write(
            descriptors.get_file(),
            &[file],
            &out,
            &Default::default(),
        )?;
        fs::write(out.join("mod.rs"), format!("pub mod {MODULE};\n"))?;
        Ok(())
    }
}
