//! Keys and key ranges from command-line arguments.

use std::{
    ffi::{OsStr, OsString},
    os::unix::ffi::{OsStrExt, OsStringExt},
};

use bytes::Bytes;
use quorate_client::keys::range::prefix_end;

use super::error::CliError;

/// The bytes of an argument. Keys and values need not be UTF-8.
pub(crate) fn bytes(arg: OsString) -> Bytes {
    arg.into_vec().into()
}

/// An argument that must be text, such as a number. Invalid UTF-8 is replaced, and then refused by
/// the parser.
pub(crate) fn text(arg: &OsStr) -> String {
    String::from_utf8_lossy(arg.as_bytes()).into_owned()
}

/// Exactly `N` arguments, which must be UTF-8. `needs` is the command's error text for any other
/// number.
pub(crate) fn texts<const N: usize>(
    args: &[OsString],
    needs: &str,
) -> Result<[String; N], CliError> {
    let texts: Vec<String> = args.iter().map(|arg| name(arg)).collect::<Result<_, _>>()?;
    texts.try_into().map_err(|_| CliError::bad_args(needs))
}

/// An argument that is sent as text, such as a name or a password.
///
/// # Errors
/// It is not UTF-8, so that it could not be sent unchanged: exit code 128.
pub(crate) fn name(arg: &OsStr) -> Result<String, CliError> {
    arg.to_str()
        .map(str::to_owned)
        .ok_or_else(|| CliError::bad_args("names and passwords must be valid UTF-8"))
}

/// The key and range end of `<key> [range_end]` with `--prefix` or `--from-key`. `needs` is the
/// command's error text for a missing key, and for more than `args_max` arguments.
///
/// # Errors
/// Contradicting arguments or flags: exit code 128.
pub(crate) fn range(
    args: Vec<OsString>,
    args_max: usize,
    prefix: bool,
    from_key: bool,
    needs: &str,
) -> Result<(Bytes, Bytes), CliError> {
    if args.len() > args_max {
        return Err(CliError::bad_args(needs));
    }
    let mut args = args.into_iter().map(bytes);
    let key = args.next().ok_or_else(|| CliError::bad_args(needs))?;
    if prefix && from_key {
        return Err(CliError::bad_args(
            "`--prefix` and `--from-key` cannot be set at the same time, choose one",
        ));
    }
    match args.next() {
        Some(_) if prefix || from_key => Err(CliError::bad_args(
            "too many arguments, only accept one argument when `--prefix` or `--from-key` is set",
        )),
        Some(end) => Ok((key, range_end(end)?)),
        None => Ok(open_range(key, prefix, from_key)),
    }
}

/// Checks the end of a range. A pasted flag may begin with a long dash or an invisible character, and
/// would end it after all ASCII keys.
///
/// # Errors
/// It is such a flag: exit code 128.
pub(crate) fn range_end(end: Bytes) -> Result<Bytes, CliError> {
    let text = String::from_utf8_lossy(&end);
    let is_invisible = |c: char| c.is_whitespace() || matches!(c, '\u{200b}' | '\u{feff}');
    let word = text.trim_start_matches(is_invisible);
    let name = word.trim_start_matches(['–', '—', '−', '‐', '‑', '-']);
    let is_flag = name != word && name.starts_with(|c: char| c.is_ascii_alphabetic());
    if is_flag && !text.starts_with(|c: char| c.is_ascii()) {
        let problem = format!("{text:?} is no flag, so it would be the end of a range");
        return Err(CliError::bad_args(problem).hint(format!("For the flag, type --{name}.")));
    }
    Ok(end)
}

/// The range of all keys, for `--all`. `keys` are the arguments in the place of a key.
///
/// # Errors
/// One of them is not empty: exit code 128.
pub(crate) fn all(keys: &[OsString]) -> Result<(Bytes, Bytes), CliError> {
    if keys.iter().any(|key| !key.is_empty()) {
        return Err(
            CliError::bad_args("--all selects all keys, and takes no key")
                .hint("For the keys with a prefix, give --prefix instead."),
        );
    }
    Ok(open_range(Bytes::new(), true, false))
}

/// The range of one key, of all keys with that prefix, or of all keys from it on.
pub(crate) fn open_range(key: Bytes, prefix: bool, from_key: bool) -> (Bytes, Bytes) {
    if !prefix && !from_key {
        return (key, Bytes::new());
    }
    // The byte 0 is the lowest key. As the end of a range it means that there is no end.
    let zero = Bytes::from_static(&[0]);
    if key.is_empty() {
        return (zero.clone(), zero);
    }
    let end = if prefix { prefix_end(&key) } else { zero };
    (key, end)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(words: &[&str], prefix: bool, from_key: bool) -> Result<(Bytes, Bytes), String> {
        range(
            words.iter().map(Into::into).collect(),
            2,
            prefix,
            from_key,
            "needs a key",
        )
        .map_err(|error| error.to_string())
    }

    #[test]
    fn ranges_follow_the_flags() {
        let pair = |key: &'static str, end: &'static str| Ok((Bytes::from(key), Bytes::from(end)));
        assert_eq!(of(&["a"], false, false), pair("a", ""));
        assert_eq!(of(&["a", "c"], false, false), pair("a", "c"));
        assert_eq!(of(&["a/"], true, false), pair("a/", "a0"));
        assert_eq!(of(&["a"], false, true), pair("a", "\0"));
        assert_eq!(of(&[""], true, false), pair("\0", "\0"));
        assert_eq!(of(&[""], false, true), pair("\0", "\0"));
    }

    #[test]
    fn contradicting_arguments_are_refused() {
        assert_eq!(of(&[], false, false).unwrap_err(), "needs a key");
        assert_eq!(
            of(&["a", "b", "c"], false, false).unwrap_err(),
            "needs a key"
        );
        assert!(of(&["a"], true, true).unwrap_err().contains("choose one"));
        assert!(
            of(&["a", "b"], true, false)
                .unwrap_err()
                .starts_with("too many arguments")
        );
    }

    #[test]
    fn prefix_of_0xff_bytes_has_no_end() {
        assert_eq!(prefix_end(b"a\xff"), Bytes::from("b"));
        assert_eq!(prefix_end(b"\xff\xff"), Bytes::from_static(&[0]));
    }
}
