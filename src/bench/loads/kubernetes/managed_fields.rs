//! `managedFields`: the part of an object that records which program has set which field.

use crate::loads::kubernetes::encoding::{Fields, fields};

/// Returns an entry of `managedFields`, which lists as JSON the fields that a program has set.
pub(crate) fn manager(name: &str, api_version: &str, time: u64, owned: &str) -> Fields {
    let owned = fields().with(1, format!("{{{owned}}}"));
    fields()
        .with(1, name)
        .with(2, "Update")
        .with(3, api_version)
        .time(4, time)
        .with(6, "FieldsV1")
        .with(7, owned)
}

/// Returns fields in the notation of `managedFields`. The names are separated by spaces.
pub(crate) fn field_set(names: &str) -> String {
    format!(r#""f:{}":{{}}"#, names.replace(' ', r#"":{},"f:"#))
}

/// Returns an item of a list in the notation of `managedFields`.
pub(crate) fn list_item(key: &str, value: &str, owned: &str) -> String {
    format!(r#""k:{{\"{key}\":\"{value}\"}}":{{".":{{}},{owned}}}"#)
}

/// Returns a field that has these fields, in the notation of `managedFields`.
pub(crate) fn nested(name: &str, names: &str) -> String {
    format!(r#""f:{name}":{{".":{{}},{}}}"#, field_set(names))
}
