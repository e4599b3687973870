//! Tests of all formats, from the text of a file to its keys.

use super::{Line, marks, read};
use crate::{csv, plain};

fn lines(text: &[u8]) -> Result<Vec<Line>, String> {
    let mut lines = Vec::new();
    let mut sink = |line: Line| {
        lines.push(line);
        true
    };
    read(text, 20_000, &mut sink).map_err(|error| error.to_string())?;
    Ok(lines)
}

/// Returns `key=value` for each key.
#[track_caller]
fn keys(text: &str) -> Vec<String> {
    let show =
        |Line { put, .. }: Line| format!("{}={}", put.key.escape_ascii(), put.value.escape_ascii());
    let lines = lines(text.as_bytes()).unwrap_or_else(|error| panic!("{text}: {error}"));
    lines.into_iter().map(show).collect()
}

#[track_caller]
fn assert_refused(cases: &[(&str, &str)]) {
    for (text, cause) in cases {
        let error = lines(text.as_bytes()).err().unwrap_or_default();
        assert!(error.contains(cause), "{text}: {error}");
    }
}

#[test]
fn each_format_gives_the_same_keys() {
    for text in [
        "{\"key\":\"/a\",\"value\":\"007\"}\r\n\r\n{\"Value\":\"\",\"Key\":\"/b\"}",
        r#"[{"key":"/a","value":{"base64":"MDA3"}}] [{"key":"/b","value":""}] []"#,
        r#"{"key":"/a","value":"007","create_revision":2,"lease":null} {"key":"/b","value":""}"#,
        r#"{"header":{},"kvs":[{"key":"L2E=","value":"MDA3"},{"key":"L2I="}],"count":2}"#,
        r#"[{"key":"/a","flags":0,"value":"MDA3"},{"key":"/b","flags":0,"value":""}]"#,
        r#"[{"Key":"/a","Flags":0,"Value":"MDA3","LockIndex":0},{"Key":"/b","Flags":0,"Value":null}]"#,
        "# settings\n---\n- key: /a\n  value: 007\n- {key: /b, value: ''}\n",
        "/a\t007\t1\t2\t2\t\n/b\t\t1\t3\t3\t\n",
        "key,value\n/a,007\n/b,",
        "Settings;\r\n;\r\nValue ;KEY;\r\n\"007\";/a;\r\n  \r\n;/b;\r\n;;\r\n",
        "sep=;\rkey;value\r/a;007\r/b;\r",
        "key\tvalue\tnote\n/a\t007\t\n/b\t\t\n",
        "key, value\n/a , \"007\"\n/b, \n",
    ] {
        assert_eq!(keys(text), ["/a=007", "/b="], "{text}");
    }
}

#[test]
fn line_end_in_a_cell_is_converted_only_with_those_of_the_rows() {
    assert_eq!(keys("key,value\na,\"1\r\n2\r3\n\"\n"), [r"a=1\r\n2\r3\n"]);
    assert_eq!(keys("key,value\r\na,\"1\r\n2\n\"\r\n"), [r"a=1\n2\n"]);
}

#[test]
fn name_that_is_twice_inside_a_field_is_refused() {
    let text = r#"{"key":"a","value":{"base64":"MQ==","base64":"Mg=="}}"#;
    assert_refused(&[(text, "duplicate")]);
}

#[test]
fn scalars_of_yaml_stay_as_they_are_written() {
    let text = "- {key: 1.10, value: 0x1F}\n- {key: True, value: 1e3}\n";
    assert_eq!(keys(text), ["1.10=0x1F", "True=1e3"]);
}

#[test]
fn line_end_of_the_file_stays_out_of_a_cell() {
    assert_eq!(keys("key,value\r\na,\"1\r\n2\"\r\n"), [r"a=1\n2"]);
}

#[test]
fn lease_is_read_in_the_base_of_its_writer() {
    for text in [
        r#"{"key":"a","value":"","create_revision":2,"lease":"10"}"#,
        r#"{"kvs":[{"key":"YQ==","value":"","lease":"16"}]}"#,
        "- {key: a, value: '', lease: 10}",
        "key,value,lease\na,,10",
        "a\t\t1\t2\t2\t10",
    ] {
        assert_eq!(lines(text.as_bytes()).unwrap()[0].put.lease, 16, "{text}");
    }
}

#[test]
fn empty_value_of_etcd_may_come_first() {
    let text = r#"{"kvs":[{"key":"YQ=="},{"key":"Yg==","value":"/w=="}]}"#;
    assert_eq!(keys(text), ["a=", r"b=\xff"]);
    assert!(keys(r#"{"header":{"revision":1}}"#).is_empty());
}

#[test]
fn field_that_would_be_dropped_is_refused() {
    assert_refused(&[
        (r#"{"key":"a","value":"1","ttl":5}"#, r#"field "ttl""#),
        (r#"{"event":"DELETE","key":"a","value":null}"#, "event"),
        (r#"{"key":"a","value":"1","Value":"2"}"#, "twice"),
        (r#"{"directory":"/a/","value":"1"}"#, r#"field "value""#),
        (r#"[{"key":"a","flags":42,"value":""}]"#, "flags"),
        (
            r#"[{"Key":"a","Flags":0,"Value":"","Session":"s"}]"#,
            "session",
        ),
        (r#"{"header":{},"prev_kvs":[]}"#, "prev_kvs"),
        (
            "- key: a\n  value: b\n- key: c\n  ttl: 5\n",
            "line 3: import cannot",
        ),
        ("- key: a\n  value: b\n  value: c\n", "twice"),
        ("key,value,note\na,1,\nb,2,old\n", "line 3: import cannot"),
        ("key,value\na,1,5\n", "column 3 has no title"),
        ("a,1\nkey,value\nz,2\n", "line 1: this looks like data"),
    ]);
}

#[test]
fn input_without_exact_values_is_refused() {
    assert_refused(&[
        (
            r#"{"key":"a","create_revision":2,"lease":null}"#,
            "is missing",
        ),
        (r#"{"kvs":[{"key":"YQ=="}]}"#, "--keys-only"),
        ("- key: a\n  value: !!binary /w==\n", "line 2: !!binary"),
        (
            r#"{"kvs":[{"key":"YQ==","value":""}],"more":true}"#,
            "--limit",
        ),
        (r#"{"header":{},"count":3}"#, "--count-only"),
        (
            r#"{"key":"/app","value":"true","create_revision":2}"#,
            "whole output",
        ),
        (r#"{"key":"a","value":{"kind":"Pod"}}"#, "structure"),
        (r#"["secret"]"#, "line 1: expected an object"),
        ("- key: a\n  value:\n", "is missing"),
        ("key,version\na,1\n", "is missing"),
        ("key,value\na, 1\n", "space at an end"),
        ("key,value\na\n", "fewer cells"),
        ("key,value\na,\"1\nb,2\n", "line 2: a quote is not closed"),
        ("key,value\na,\"1\"2\n", "follows a closing quote"),
        ("key,value\na,1\nkey,value\n", "repeats the titles"),
        ("KEY  VALUE\na    1\n", "is a table"),
        ("a,1\n", "add the titles"),
        ("\n", "is empty"),
    ]);
    for text in [&b"key,value\na,\xf6"[..], b"- \xf6", b"{\"key\":\"\xf6\"}"] {
        assert!(lines(text).err().unwrap().contains("save it as UTF-8"));
    }
}

#[test]
fn limit_applies_to_each_record() {
    let record = r#"{"key":"a","value":"1"}"#;
    assert_eq!(
        keys(&format!("[{}]", vec![record; 5000].join(","))).len(),
        5000
    );
    let long = record.replace('1', &"1".repeat(50_000));
    assert_refused(&[(&long, "longer than 20000 bytes")]);
}

#[test]
fn export_is_refused_wherever_it_is_cut() {
    let (record, begin, end) = (r#"{"key":"a","value":"1"}"#, marks::BEGIN, marks::END);
    let whole = format!("{record}{begin}\n{record}\n{record}{end}");
    assert_eq!(keys(&whole).len(), 3);
    assert_eq!(keys(&format!("{record}{begin}{end}\n")).len(), 1);
    assert!(keys(end).is_empty());
    // The first record is written together with its mark.
    for length in record.len() + begin.len()..whole.len() {
        assert_refused(&[(&whole[..length], "is cut")]);
    }
    let joined = format!("{record}{begin}\n{whole}\n");
    assert_refused(&[(&joined, "is cut")]);
}

#[test]
fn our_csv_and_plain_give_the_same_bytes() {
    let pieces: [&[u8]; 17] = [
        b"",
        b"a",
        b"=",
        b"-",
        b"1",
        b"'",
        b"\"",
        b" ",
        b",",
        b";",
        b"\t",
        b"\n",
        b"\r",
        b"\\",
        b"\xff",
        b"\xc2\xa0",
        br#"{"base64":"YQ=="}"#,
    ];
    let extend = |values: Vec<Vec<u8>>| {
        let longer = |value: &Vec<u8>| pieces.map(|piece| [&value[..], piece].concat());
        values.iter().flat_map(longer).collect::<Vec<_>>()
    };
    let mut values = extend(extend(extend(vec![Vec::new()])));
    values.retain(|value| !value.is_empty());
    let mut as_csv = csv::row(["key", "value"]);
    let mut as_plain = String::new();
    for value in &values {
        as_csv += &csv::row([value, value]);
        as_plain += &format!("{0}\t{0}\t1\t2\t2\t\n", plain::field(value));
    }
    for text in [as_csv, as_plain] {
        let lines = lines(text.as_bytes()).unwrap();
        assert_eq!(lines.len(), values.len());
        for (Line { put, .. }, value) in lines.iter().zip(&values) {
            assert_eq!([&put.key[..], &put.value[..]], [&value[..]; 2]);
        }
    }
}
