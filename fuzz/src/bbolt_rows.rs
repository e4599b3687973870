//! Writes any rows to a sound bbolt file, reads them back and imports the file. This target finds
//! faults in the handling of etcd's buckets.

use prost::Message;

use crate::database;

#[derive(Message)]
struct Input {
    #[prost(message, repeated, tag = "1")]
    rows: Vec<Row>,
}

#[derive(Message)]
struct Row {
    #[prost(bytes = "vec", tag = "1")]
    bucket: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "3")]
    value: Vec<u8>,
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut input = Input::default();
    for (bucket, rows) in database::sample(3) {
        input.rows.extend(rows.into_iter().map(|(key, value)| Row {
            bucket: bucket.clone(),
            key,
            value,
        }));
    }
    vec![input.encode_to_vec()]
}

pub(crate) fn check(input: &[u8]) -> bool {
    let Ok(input) = Input::decode(input) else {
        return false;
    };
    let mut contents = database::Contents::new();
    for Row { bucket, key, value } in input.rows {
        contents.entry(bucket).or_default().insert(key, value);
    }
    let Ok(file) = database::write(&contents) else {
        return false;
    };
    assert_eq!(
        database::read(&file).expect("a written file can be read"),
        contents
    );
    database::import(&file)
}
