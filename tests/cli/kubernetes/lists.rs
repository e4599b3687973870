//! Lists of an API server: in pages at one revision, or as a stream.

use quorate_proto::etcdserverpb::{CompactionRequest, RangeRequest};
use tonic::Code;

use super::{COMPACTED, FUTURE, create, delete, list, range};
use crate::common::{Cluster, ServerCommand, header_revision};

/// Maximum number of keys in the first chunk of a streamed list.
const FIRST_CHUNK_KEYS: usize = 10;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lists_are_paged_at_a_revision_with_exact_counts() {
    const OBJECTS: i64 = 230;
    const PAGE: i64 = 50;
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    let prefix = "/registry/pods/";
    // Keys next to the prefix on both sides, which no list may return.
    for other in [
        "/registry/podmonitors/x",
        "/registry/pods",
        "/registry/pods0",
        "/registry/podtemplates/x",
    ] {
        assert!(create(&mut c, other, "n", 0).await.succeeded);
    }
    for i in 0..OBJECTS {
        assert!(
            create(&mut c, &format!("{prefix}{i:04}"), "1", 0)
                .await
                .succeeded
        );
    }
    let first = range(&mut c, list(prefix, PAGE, 0)).await.unwrap();
    let revision = header_revision(&first.header);
    assert_eq!(
        (first.count, first.more, first.kvs.len()),
        (OBJECTS, true, PAGE as usize)
    );

    // Keys are deleted and created while the list is read page by page.
    let mut seen: Vec<_> = first.kvs.iter().map(|kv| kv.key.clone()).collect();
    let mut page = first;
    let mut moves = 0;
    while page.more {
        let i = moves * 31 % OBJECTS;
        let object = format!("{prefix}{i:04}");
        let now = range(
            &mut c,
            RangeRequest {
                key: object.clone().into(),
                ..Default::default()
            },
        )
        .await
        .unwrap();
        if let Some(kv) = now.kvs.first() {
            assert!(delete(&mut c, &object, kv.mod_revision).await.succeeded);
        }
        assert!(
            create(&mut c, &format!("{prefix}{i:04}-new"), "1", 0)
                .await
                .succeeded
        );
        moves += 1;

        let mut from = seen.last().expect("a page has keys").to_vec();
        from.push(0);
        let request = RangeRequest {
            key: from.into(),
            ..list(prefix, PAGE, revision)
        };
        page = range(&mut c, request).await.unwrap();
        assert_eq!(
            page.count,
            OBJECTS - seen.len() as i64,
            "the count is that of the remaining keys at the list's revision"
        );
        assert_eq!(
            header_revision(&page.header),
            revision + 2 * moves,
            "the header has the current revision"
        );
        seen.extend(page.kvs.iter().map(|kv| kv.key.clone()));
    }
    let expected: Vec<_> = (0..OBJECTS).map(|i| format!("{prefix}{i:04}")).collect();
    assert_eq!(seen, expected);

    let count = range(
        &mut c,
        RangeRequest {
            count_only: true,
            ..list(prefix, 0, revision)
        },
    )
    .await
    .unwrap();
    assert_eq!(
        (count.count, count.kvs.len(), count.more),
        (OBJECTS, 0, false)
    );
    let keys = range(
        &mut c,
        RangeRequest {
            keys_only: true,
            ..list(prefix, 0, 0)
        },
    )
    .await
    .unwrap();
    assert_eq!(keys.count, keys.kvs.len() as i64);
    assert!(
        keys.kvs
            .iter()
            .all(|kv| kv.value.is_empty() && kv.mod_revision > 0)
    );
    let current = range(&mut c, list(prefix, 1, 0)).await.unwrap();
    assert_eq!(
        (current.kvs.len(), header_revision(&current.header)),
        (1, revision + 2 * moves)
    );

    // Compaction ends a list in progress with the error text that clients expect.
    c.kv.compact(CompactionRequest {
        revision: revision + 1,
        physical: false,
    })
    .await
    .unwrap();
    let refused = range(&mut c, list(prefix, PAGE, revision))
        .await
        .unwrap_err();
    assert_eq!(
        (refused.code(), refused.message()),
        (Code::OutOfRange, COMPACTED)
    );
    assert_eq!(
        range(&mut c, list(prefix, PAGE, revision + 1))
            .await
            .unwrap()
            .count,
        OBJECTS - 1
    );
    let refused = range(&mut c, list(prefix, PAGE, revision + 1000))
        .await
        .unwrap_err();
    assert_eq!(
        (refused.code(), refused.message()),
        (Code::OutOfRange, FUTURE)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn range_stream_returns_the_same_as_range() {
    let cluster = Cluster::single().await;
    let mut c = cluster.clients().await;
    let prefix = "/registry/configmaps/";
    for i in 0..700 {
        create(&mut c, &format!("{prefix}{i:04}"), &"v".repeat(i), 0).await;
    }
    let whole = range(&mut c, list(prefix, 0, 0)).await.unwrap();
    let past = header_revision(&whole.header) - 100;
    for request in [
        list(prefix, 0, 0),
        list(prefix, 333, 0),
        list(prefix, 5, 0),
        list(prefix, 0, past),
        list(prefix, 10_000, past),
        RangeRequest {
            count_only: true,
            ..list(prefix, 0, 0)
        },
        RangeRequest {
            keys_only: true,
            ..list(prefix, 0, 0)
        },
        list("/registry/nothing/", 0, 0),
    ] {
        let mut stream = match c.kv.range_stream(request.clone()).await {
            Ok(stream) => stream.into_inner(),
            Err(status)
                if ServerCommand::is_reference_server() && status.code() == Code::Unimplemented =>
            {
                return;
            }
            Err(status) => panic!("{status}"),
        };
        let mut joined = Vec::new();
        let mut chunks = 0;
        let last = loop {
            let chunk = match stream.message().await {
                Ok(chunk) => chunk
                    .expect("the last chunk has a header")
                    .range_response
                    .expect("a chunk holds an answer"),
                Err(status)
                    if ServerCommand::is_reference_server()
                        && status.code() == Code::Unimplemented =>
                {
                    return;
                }
                Err(status) => panic!("{status}"),
            };
            assert!(
                chunks > 0 || chunk.kvs.len() <= FIRST_CHUNK_KEYS,
                "the first chunk is small"
            );
            chunks += 1;
            joined.extend(chunk.kvs.iter().cloned());
            if chunk.header.is_some() {
                break chunk;
            }
            assert_eq!(
                (chunk.count, chunk.more),
                (0, false),
                "only the last chunk has a count"
            );
        };
        assert!(
            stream.message().await.unwrap().is_none(),
            "nothing follows the header"
        );
        let plain = range(&mut c, request.clone()).await.unwrap();
        assert_eq!(
            (joined, last.count, last.more),
            (plain.kvs, plain.count, plain.more),
            "{request:?}"
        );
        assert_eq!(
            header_revision(&last.header),
            header_revision(&plain.header)
        );
    }
}
