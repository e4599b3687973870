//! The parameters of `/v2/keys`. They are checked in the order of etcd 3.4,
//! `etcdserver/api/v2http/client.go`.

use bytes::Bytes;
use http::{Method, StatusCode};
use percent_encoding::percent_decode;
use quorate_config::limits::LEASE_TTL_SECS_MAX;
use quorate_state::tree::{Action, TreeWrite, path};

use super::{
    error::{Error, Invalid},
    request::{Call, content_type, malformed_escape},
};

/// Fields in a query or a form. A request with more is refused.
const FIELDS_MAX: usize = 1000;

/// The parameters of a request.
#[derive(Default)]
pub(crate) struct Parameters {
    pub recursive: bool,
    pub quorum: bool,
    pub wait: bool,
    /// 0 waits for the next event.
    pub wait_index: u64,
    pub stream: bool,
    pub no_value_on_success: bool,
    value: Bytes,
    directory: bool,
    ttl_secs: Option<u64>,
    refresh: bool,
    previous_exists: Option<bool>,
    previous_value: Bytes,
    previous_index: u64,
}

impl Parameters {
    /// Reads the parameters from the body and the query.
    pub(crate) fn parse(call: &Call) -> Result<Self, Error> {
        check_path(call)?;
        let form = Form::of(call)?;
        let mut parameters = Self {
            previous_index: form.number("prevIndex", Invalid::Index)?,
            wait_index: form.number("waitIndex", Invalid::Index)?,
            recursive: form.flag("recursive")?,
            ..Self::default()
        };
        // Listings are always sorted.
        form.flag("sorted")?;
        parameters.wait = form.flag("wait")?;
        parameters.directory = form.flag("dir")?;
        parameters.quorum = form.flag("quorum")?;
        parameters.stream = form.flag("stream")?;
        if parameters.wait && call.head.method != Method::GET {
            return Err(Invalid::Field.because(r#""wait" can only be used with GET requests"#));
        }
        parameters.parse_for_writes(&form)?;
        Ok(parameters)
    }

    fn parse_for_writes(&mut self, form: &Form) -> Result<(), Error> {
        if form.get("prevValue").is_some_and(Bytes::is_empty) {
            return Err(Invalid::PreviousValue.because(r#""prevValue" cannot be empty"#));
        }
        self.previous_value = form.get("prevValue").cloned().unwrap_or_default();
        self.value = form.get("value").cloned().unwrap_or_default();
        self.no_value_on_success = form.flag("noValueOnSuccess")?;
        if form.get("ttl").is_some_and(|ttl| !ttl.is_empty()) {
            self.ttl_secs = Some(form.number("ttl", Invalid::Ttl)?);
        }
        if self.ttl_secs > Some(LEASE_TTL_SECS_MAX.cast_unsigned()) {
            return Err(
                Invalid::Ttl.because(format!(r#""ttl" is larger than {LEASE_TTL_SECS_MAX}"#))
            );
        }
        self.previous_exists = form.optional_flag("prevExist")?;
        self.refresh = form.optional_flag("refresh")?.unwrap_or(false);
        if self.refresh && !self.value.is_empty() {
            return Err(Invalid::RefreshValue.because("A value was provided on a refresh"));
        }
        if self.refresh && self.ttl_secs.is_none() {
            return Err(Invalid::RefreshTtl.because("No TTL value set"));
        }
        Ok(())
    }

    /// Returns the operation that the request asks for.
    pub(crate) fn action(&self, method: &Method) -> Action {
        let compares = !self.previous_value.is_empty() || self.previous_index != 0;
        match (method, self.previous_exists) {
            (&Method::POST, _) | (&Method::PUT, Some(false)) => Action::Create,
            (&Method::PUT, _) if compares => Action::CompareAndSwap,
            (&Method::PUT, Some(true)) => Action::Update,
            (&Method::PUT, None) => Action::Set,
            (&Method::DELETE, _) if compares => Action::CompareAndDelete,
            (&Method::DELETE, _) => Action::Delete,
            _ => Action::Get,
        }
    }

    /// Returns the command for a write. Its TTL begins at `now_millis`.
    pub(crate) fn write(&self, call: &Call, now_millis: u64) -> TreeWrite {
        let action = self.action(&call.head.method);
        TreeWrite {
            action: action.into(),
            path: call.path.clone(),
            value: self.value.clone(),
            directory: self.directory,
            recursive: self.recursive,
            in_order: call.head.method == Method::POST,
            refresh: self.refresh && action.stores() && action != Action::Create,
            expires_millis: self.ttl_secs.map(|secs| now_millis + 1000 * secs),
            previous_value: self.previous_value.clone(),
            previous_index: self.previous_index,
        }
    }
}

/// Refuses a path that is too long or too deep, including the name that a POST adds.
fn check_path(call: &Call) -> Result<(), Error> {
    let target = if call.head.method == Method::POST {
        path::in_order(&call.path, 0)
    } else {
        call.path.clone()
    };
    if target.is_empty() || path::is_valid(&target) {
        return Ok(());
    }
    let cause = format!(
        "the key has more than {} bytes or more than {} levels",
        path::BYTES_MAX,
        path::DEPTH_MAX
    );
    Err(Error::new(StatusCode::URI_TOO_LONG, cause))
}

/// The decoded names and values of the body, then those of the query.
struct Form(Vec<(Bytes, Bytes)>);

impl Form {
    fn of(call: &Call) -> Result<Self, Error> {
        let mut form = Self(Vec::new());
        let has_form =
            content_type(&call.head).eq_ignore_ascii_case("application/x-www-form-urlencoded");
        if has_form && matches!(call.head.method, Method::PUT | Method::POST) {
            form.add(&call.body, "body")?;
        }
        form.add(
            call.head.uri.query().unwrap_or_default().as_bytes(),
            "query",
        )?;
        Ok(form)
    }

    /// Adds the fields in `text`. Errors name the `part` of the request that it comes from.
    fn add(&mut self, text: &[u8], part: &str) -> Result<(), Error> {
        if let Some(at) =
            malformed_escape(text).or_else(|| text.iter().position(|byte| *byte == b';'))
        {
            let byte = text[at];
            return Err(Invalid::Form.because(format!(
                "`{}` at byte {at} of the {part}; write %{byte:X}",
                char::from(byte)
            )));
        }
        for (count, field) in text.split(|byte| *byte == b'&').enumerate() {
            if count == FIELDS_MAX {
                return Err(
                    Invalid::Form.because(format!("the {part} has more than {FIELDS_MAX} fields"))
                );
            }
            let mut halves = field.splitn(2, |byte| *byte == b'=').map(decode);
            let name = halves.next().unwrap_or_default();
            let value = halves.next().unwrap_or_default();
            self.0.push((name, value));
        }
        Ok(())
    }

    /// Returns the first value of a field.
    fn get(&self, name: &str) -> Option<&Bytes> {
        self.0
            .iter()
            .find_map(|(field, value)| (field == name).then_some(value))
    }

    /// Parses a field as a number. A missing field is 0.
    fn number(&self, name: &str, invalid: Invalid) -> Result<u64, Error> {
        let Some(text) = self.get(name) else {
            return Ok(0);
        };
        let number = str::from_utf8(text)
            .ok()
            .filter(|text| !text.starts_with('+'))
            .and_then(|text| text.parse().ok());
        number.ok_or_else(|| invalid.because(format!(r#"invalid value for "{name}""#)))
    }

    fn flag(&self, name: &str) -> Result<bool, Error> {
        // etcd quotes the names of these flags, but not those of the optional ones.
        let flag = self
            .optional_flag(name)
            .map_err(|_| Invalid::Field.because(format!(r#"invalid value for "{name}""#)))?;
        Ok(flag.unwrap_or(false))
    }

    fn optional_flag(&self, name: &str) -> Result<Option<bool>, Error> {
        match self.get(name).map(|value| &value[..]) {
            None => Ok(None),
            Some(b"1" | b"t" | b"T" | b"true" | b"True" | b"TRUE") => Ok(Some(true)),
            Some(b"0" | b"f" | b"F" | b"false" | b"False" | b"FALSE") => Ok(Some(false)),
            Some(_) => Err(Invalid::Field.because(format!("invalid value for {name}"))),
        }
    }
}

/// Decodes `+` and `%XX` in a name or a value.
fn decode(text: &[u8]) -> Bytes {
    let with_spaces: Vec<u8> = text
        .iter()
        .map(|byte| if *byte == b'+' { b' ' } else { *byte })
        .collect();
    percent_decode(&with_spaces).collect()
}
