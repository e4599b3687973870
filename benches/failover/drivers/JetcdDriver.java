import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.common.exception.ErrorCode;
import io.etcd.jetcd.common.exception.EtcdException;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchResponse;
import io.grpc.stub.StreamObserver;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletableFuture;

/**
 * Uses jetcd with its default settings. program_drivers.go explains the input and the output.
 *
 * <p>The arguments are the addresses of the members.
 */
final class JetcdDriver implements StreamObserver<LeaseKeepAliveResponse> {
  private final Client client;
  private volatile boolean closed;

  private JetcdDriver(String[] endpoints) {
    client = Client.builder().endpoints(endpoints).build();
  }

  public static void main(String[] endpoints) throws IOException {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    JetcdDriver driver = null;
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      if (driver == null || driver.closed) {
        driver = new JetcdDriver(endpoints);
      }
      String[] words = line.split(" ");
      driver.run(words).whenComplete(
          (result, error) -> say("done " + words[0] + (error == null ? "" : " " + error)));
    }
    System.exit(0);
  }

  private CompletableFuture<?> run(String[] words) {
    switch (words[1]) {
      case "put":
        return client.getKVClient().put(bytes(words[2]), bytes("value"));
      case "get":
        return client.getKVClient().get(bytes(words[2]));
      case "open":
        open(bytes(words[2]), Long.parseLong(words[3]), Long.parseLong(words[4]));
        return CompletableFuture.completedFuture(null);
      case "close":
        closed = true;
        return CompletableFuture.runAsync(client::close);
      default:
        throw new IllegalArgumentException(words[1]);
    }
  }

  private void open(ByteSequence key, long revision, long lease) {
    client.getLeaseClient().keepAlive(lease, this);
    WatchOption option = WatchOption.builder().withRevision(revision).build();
    client.getWatchClient().watch(key, option, this::show, error -> report("note watch: " + error));
  }

  private void show(WatchResponse response) {
    response.getEvents().forEach(event -> report("event " + event.getKeyValue().getVersion()));
  }

  @Override
  public void onNext(LeaseKeepAliveResponse renewal) {}

  /** After any other error than NOT_FOUND, jetcd opens a new stream and continues to renew. */
  @Override
  public void onError(Throwable error) {
    boolean isGone =
        error instanceof EtcdException known && known.getErrorCode() == ErrorCode.NOT_FOUND;
    report((isGone ? "lease-lost " : "note renewal: ") + error);
  }

  @Override
  public void onCompleted() {
    report("lease-lost no renewal was answered within the TTL");
  }

  private void report(String line) {
    if (!closed) {
      say(line);
    }
  }

  private static void say(String line) {
    System.out.println(line.replace('\n', ' '));
  }

  private static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }
}
