import io.etcd.jetcd.Client;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import java.util.concurrent.TimeUnit;

/**
 * Tests that a watch survives the expiry of its token. Arguments: the address of a server whose tokens expire after a second,
 * name and password of a user who may read and write keys with the prefix {@code app/}.
 */
final class TokenExpiry {
  private static final long LONGER_THAN_TTL_MILLIS = 1200;

  public static void main(String[] arguments) {
    Harness.run(new Harness.Part("watch after token expiry", () -> watchAcrossExpiry(arguments)));
  }

  private static void watchAcrossExpiry(String[] arguments) throws Exception {
    Client client = Client.builder().endpoints("http://" + arguments[0]).user(Harness.bytes(arguments[1]))
        .password(Harness.bytes(arguments[2])).build();
    KV kv = client.getKVClient();
    Harness.Seen seen = new Harness.Seen();
    PutOption withRetry = PutOption.builder().withAutoRetry().build();
    long now = Harness.got(kv.put(Harness.bytes("app/before"), Harness.bytes("x"))).getHeader().getRevision();
    client.getWatchClient().watch(Harness.bytes("app/"),
        WatchOption.builder().isPrefix(true).withCreateNotify(true).withRevision(now + 1).build(), seen::response, seen::error);
    seen.next("created");
    // The token may expire during the first request.
    seen.errors.clear();
    for (int i = 0; i < 4; i++) {
      // The first attempt of each request is refused, because its token has expired. The library
      // retries with a new token.
      TimeUnit.MILLISECONDS.sleep(LONGER_THAN_TTL_MILLIS);
      Harness.got(kv.put(Harness.bytes("app/" + i), Harness.bytes("v"), withRetry));
      seen.next("PUT app/" + i + "=v");
    }
    Harness.equal("refusals of the watch", seen.errors.size(), 0);

    // The server refuses a watch with an expired token by a response. The library logs in and tries
    // again.
    TimeUnit.MILLISECONDS.sleep(LONGER_THAN_TTL_MILLIS);
    Harness.Seen late = new Harness.Seen();
    Watch.Watcher second = client.getWatchClient().watch(Harness.bytes("app/late"),
        WatchOption.builder().withRevision(now + 1).build(), late::response, late::error);
    Harness.checkError("an expired token", Harness.next("a refusal", late.errors), "etcdserver: invalid auth token");
    Harness.got(kv.put(Harness.bytes("app/late"), Harness.bytes("v"), withRetry));
    late.next("PUT app/late=v");
    second.close();
    // The first watch still works.
    seen.next("PUT app/late=v");
    Harness.equal("refusals of the first watch", seen.errors.size(), 0);
    watchWithoutPermission(client);
  }

  private static void watchWithoutPermission(Client client) throws Exception {
    Harness.Seen seen = new Harness.Seen();
    WatchOption prefix = WatchOption.builder().isPrefix(true).build();
    try (Watch.Watcher watcher = client.getWatchClient().watch(Harness.bytes("other/"), prefix, seen::response, seen::error)) {
      Throwable refusal = Harness.next("a refusal", seen.errors);
      while (refusal.toString().endsWith("etcdserver: invalid auth token")) {
        refusal = Harness.next("another refusal", seen.errors);
      }
      Harness.checkError("a watch outside app/", refusal, "etcdserver: permission denied");
    }
  }
}
