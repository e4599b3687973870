//! The OpenAPI document of the JSON gateway, made from the descriptors of the client API.
//!
//! The server returns it at [`PATH`], and `docs/openapi.json` has a copy, which
//! `quorate generate all` writes.

use std::{collections::BTreeMap, sync::LazyLock};

use prost::Message;
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorSet,
    field_descriptor_proto::{Label, Type},
};
use serde_json::{Value, json};

use super::routes;
use crate::{limits, message_json::Method};

pub(crate) const PATH: &str = "/openapi.json";

const ABOUT: &str = "The client API as JSON. Bytes are base64, and 64-bit integers are strings. \
                     Fields with their default value are left out.";
const STREAM: &str = "A line for each response, and for an error at the end.";

/// Returns the OpenAPI document of the JSON gateway.
pub fn document() -> &'static str {
    static DOCUMENT: LazyLock<String> = LazyLock::new(|| format!("{:#}\n", build()));
    &DOCUMENT
}

fn build() -> Value {
    let types = Types::new();
    let mut schemas = BTreeMap::from([("Error".to_owned(), error_schema())]);
    let mut paths = BTreeMap::new();
    for (path, service, name) in routes::PATHS {
        let method = Method::named(service, name);
        let request = types.add(method.request.name(), &mut schemas);
        let mut response = types.add(method.response.name(), &mut schemas);
        let mut description = "The response";
        if method.returns_stream {
            response = json!({"type": "object", "properties": {"result": response, "error": reference("Error")}});
            description = STREAM;
        }
        let tag = service.rsplit('.').next().expect("a name has a last part");
        let operation = json!({
            "operationId": path.replace(['/', '-'], "_"),
            "summary": format!("{tag}.{name}"),
            "tags": [tag],
            "requestBody": {"content": {"application/json": {"schema": request}}},
            "responses": {
                "200": {"description": description, "content": {"application/json": {"schema": response}}},
                "default": {"description": "An error", "content": {"application/json": {"schema": reference("Error")}}},
            },
        });
        paths.insert(format!("/v3/{path}"), json!({"post": operation}));
    }
    json!({
        "openapi": "3.0.3",
        "info": {"title": "Quorate", "version": limits::SERVER_VERSION, "description": ABOUT},
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": {"token": {"type": "apiKey", "in": "header", "name": "Authorization"}},
        },
        "security": [{}, {"token": []}],
    })
}

fn error_schema() -> Value {
    json!({
        "type": "object",
        "properties": {
            "code": {"type": "integer", "description": "The status code of gRPC"},
            "message": {"type": "string"},
        },
    })
}

fn reference(schema: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{schema}")})
}

/// All messages and enums of the client API, by their full names.
struct Types {
    messages: BTreeMap<String, DescriptorProto>,
    enums: BTreeMap<String, EnumDescriptorProto>,
}

impl Types {
    fn new() -> Self {
        let set =
            FileDescriptorSet::decode(quorate_proto::PUBLIC_DESCRIPTORS).expect("the build script encoded these descriptors");
        let mut types = Self { messages: BTreeMap::new(), enums: BTreeMap::new() };
        for file in set.file {
            let package = file.package().to_owned();
            types.collect(&package, file.message_type, file.enum_type);
        }
        types
    }

    fn collect(&mut self, parent: &str, messages: Vec<DescriptorProto>, enums: Vec<EnumDescriptorProto>) {
        self.enums.extend(enums.into_iter().map(|kind| (format!("{parent}.{}", kind.name()), kind)));
        for mut message in messages {
            let name = format!("{parent}.{}", message.name());
            self.collect(&name, std::mem::take(&mut message.nested_type), std::mem::take(&mut message.enum_type));
            self.messages.insert(name, message);
        }
    }

    /// Adds the schema of a message, and those of its fields. Returns a reference to it.
    fn add(&self, name: &str, schemas: &mut BTreeMap<String, Value>) -> Value {
        if !schemas.contains_key(name) {
            // Messages may contain themselves.
            schemas.insert(name.to_owned(), Value::Null);
            let fields = &self.messages[name].field;
            let fields: BTreeMap<_, _> = fields.iter().map(|field| (field.name(), self.field(field, schemas))).collect();
            schemas.insert(name.to_owned(), json!({"type": "object", "properties": fields}));
        }
        reference(name)
    }

    fn field(&self, field: &FieldDescriptorProto, schemas: &mut BTreeMap<String, Value>) -> Value {
        let type_name = field.type_name().trim_start_matches('.');
        let schema = match field.r#type() {
            Type::Message | Type::Group => self.add(type_name, schemas),
            Type::Enum => {
                json!({"type": "string", "enum": self.enums[type_name].value.iter().map(|value| value.name()).collect::<Vec<_>>()})
            }
            Type::Bytes => json!({"type": "string", "format": "byte"}),
            Type::String => json!({"type": "string"}),
            Type::Bool => json!({"type": "boolean"}),
            Type::Double | Type::Float => json!({"type": "number"}),
            Type::Int64 | Type::Sint64 | Type::Sfixed64 => json!({"type": "string", "format": "int64"}),
            Type::Uint64 | Type::Fixed64 => json!({"type": "string", "format": "uint64"}),
            Type::Int32 | Type::Sint32 | Type::Sfixed32 => json!({"type": "integer", "format": "int32"}),
            Type::Uint32 | Type::Fixed32 => json!({"type": "integer", "format": "uint32"}),
        };
        if field.label() == Label::Repeated { json!({"type": "array", "items": schema}) } else { schema }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reference_has_a_schema() {
        let document = build();
        let schemas = document["components"]["schemas"].as_object().unwrap();
        let text = document.to_string();
        for reference in text.split("#/components/schemas/").skip(1) {
            let name = reference.split('"').next().unwrap();
            assert!(schemas[name].is_object(), "{name}");
        }
        assert_eq!(schemas["mvccpb.KeyValue"]["properties"]["mod_revision"], json!({"type": "string", "format": "int64"}));
    }
}
