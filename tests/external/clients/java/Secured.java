import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.ClientBuilder;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.Lease;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.election.CampaignResponse;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.LeaseOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import java.io.File;

/**
 * Tests a user with a password over mutual TLS, through the Java client jetcd. Arguments: the server's address, the files of
 * its CA and of the client's certificate and key, user name, password. The user may read and write keys with the prefix
 * {@code app/}. Lease 4711 has another key.
 *
 * <p>The program sends requests to the test by printing a line, and waits for a line in response. RESTART kills and restarts the
 * server, DROP invalidates all tokens of the user, LOGINS returns the number of logins so far.
 */
final class Secured {
  private static final String DENIED = "etcdserver: permission denied";
  private static final PutOption WITH_RETRY = PutOption.builder().withAutoRetry().build();
  private final String[] arguments;
  private Client client;
  private KV kv;
  private final Harness.Seen followed = new Harness.Seen();

  private Secured(String[] arguments) {
    this.arguments = arguments;
  }

  public static void main(String[] arguments) {
    Secured secured = new Secured(arguments);
    Harness.run(
        new Harness.Part("login", secured::login),
        new Harness.Part("keys", secured::keys),
        new Harness.Part("leases", secured::leases),
        new Harness.Part("watches", secured::watches),
        new Harness.Part("locks", secured::locks),
        new Harness.Part("tokens", secured::tokens));
  }

  private ClientBuilder builder(String password) throws Exception {
    return Client.builder()
        .endpoints("https://" + arguments[0])
        .sslContext(tls -> tls.trustManager(new File(arguments[1])).keyManager(new File(arguments[2]), new File(arguments[3])))
        .user(Harness.bytes(arguments[4]))
        .password(Harness.bytes(password));
  }

  private static KV kv(Client client) {
    return client.getKVClient();
  }

  private void login() throws Exception {
    try (Client wrong = builder("guess").build()) {
      Harness.refused("a wrong password", kv(wrong).get(Harness.bytes("app/a")),
          "etcdserver: authentication failed, invalid user ID or password");
    }
    client = builder(arguments[5]).build();
    kv = client.getKVClient();
    Harness.got(kv.put(Harness.bytes("app/a"), Harness.bytes("1")));
  }

  private void keys() throws Exception {
    Harness.equal("value", Harness.text(Harness.got(kv.get(Harness.bytes("app/a"))).getKvs().get(0).getValue()), "1");
    Harness.equal("keys below app/", Harness.got(kv.get(Harness.bytes("app/"), GetOption.builder().isPrefix(true).build())).getCount(), 1L);
    Op inside = Op.put(Harness.bytes("app/b"), Harness.bytes("2"), PutOption.DEFAULT);
    Op outside = Op.get(Harness.bytes("other/a"), GetOption.DEFAULT);
    Harness.equal("transaction", Harness.got(kv.txn().Then(inside).commit()).isSucceeded(), true);
    Harness.refused("a read outside app/", kv.get(Harness.bytes("other/a")), DENIED);
    Harness.refused("a read of all keys", kv.get(Harness.bytes("\0"), GetOption.builder().withRange(Harness.bytes("\0")).build()), DENIED);
    Harness.refused("a write outside app/", kv.put(Harness.bytes("other/a"), Harness.bytes("x")), DENIED);
    Harness.refused("a delete outside app/", kv.delete(Harness.bytes("other/a")), DENIED);
    Harness.refused("a transaction that reads outside app/", kv.txn().Then(inside).Else(outside).commit(), DENIED);
    Harness.refused("a compare outside app/",
        kv.txn().If(new Cmp(Harness.bytes("other/a"), Cmp.Op.EQUAL, CmpTarget.version(0))).Then(inside).commit(), DENIED);
    Harness.refused("a compaction", kv.compact(1), DENIED);
    Harness.refused("all users", client.getAuthClient().userList(), DENIED);
  }

  private void leases() throws Exception {
    Lease leases = client.getLeaseClient();
    long id = Harness.got(leases.grant(60)).getID();
    Harness.got(kv.put(Harness.bytes("app/leased"), ByteSequence.EMPTY, PutOption.builder().withLeaseId(id).build()));
    Harness.equal("renewed", Harness.got(leases.keepAliveOnce(id)).getTTL(), 60L);
    LeaseOption keys = LeaseOption.builder().withAttachedKeys().build();
    Harness.equal("attached", Harness.got(leases.timeToLive(id, keys)).getKeys().size(), 1);
    Harness.got(leases.revoke(id));
    Harness.equal("keys of the revoked lease", Harness.got(kv.get(Harness.bytes("app/leased"))).getCount(), 0L);
    Harness.refused("renewing another user's lease", leases.keepAliveOnce(4711), DENIED);
    Harness.refused("the keys of another user's lease", leases.timeToLive(4711, keys), DENIED);
    Harness.refused("revoking another user's lease", leases.revoke(4711), DENIED);
    Harness.refused("a key on another user's lease",
        kv.put(Harness.bytes("app/c"), ByteSequence.EMPTY, PutOption.builder().withLeaseId(4711).build()), DENIED);
  }

  /** The server refuses a watch by a response and keeps the stream open. The library then retries forever. */
  private void watches() throws Exception {
    Harness.Seen refused = new Harness.Seen();
    WatchOption prefix = WatchOption.builder().isPrefix(true).build();
    Watch.Watcher watcher =
        client.getWatchClient().watch(Harness.bytes("other/"), prefix, refused::response, refused::error);
    Harness.checkError("a watch outside app/", Harness.next("a refusal", refused.errors), DENIED);
    Harness.checkError("a retried watch", Harness.next("another refusal", refused.errors), DENIED);
    watcher.close();
    long now = Harness.got(kv.get(Harness.bytes("app/a"))).getHeader().getRevision();
    WatchOption option = WatchOption.builder().isPrefix(true).withRevision(now + 1).build();
    client.getWatchClient().watch(Harness.bytes("app/followed"), option, followed::response, followed::error);
    follow("first");
  }

  private void follow(String value) throws Exception {
    Harness.got(kv.put(Harness.bytes("app/followed"), Harness.bytes(value), WITH_RETRY));
    followed.next("PUT app/followed=" + value);
  }

  private void locks() throws Exception {
    long id = Harness.got(client.getLeaseClient().grant(60)).getID();
    ByteSequence held = Harness.got(client.getLockClient().lock(Harness.bytes("app/lock"), id)).getKey();
    Harness.equal("lock", Harness.text(held), "app/lock/" + Long.toHexString(id));
    Harness.got(client.getLockClient().unlock(held));
    Harness.refused("a lock outside app/", client.getLockClient().lock(Harness.bytes("other/lock"), id), DENIED);
    CampaignResponse won = Harness.got(client.getElectionClient().campaign(Harness.bytes("app/election"), id, Harness.bytes("me")));
    Harness.equal("leader", Harness.text(Harness.got(client.getElectionClient().leader(Harness.bytes("app/election"))).getKv().getValue()), "me");
    Harness.got(client.getElectionClient().resign(won.getLeader()));
    Harness.refused("an election outside app/",
        client.getElectionClient().campaign(Harness.bytes("other/election"), id, Harness.bytes("me")), DENIED);
    Harness.got(client.getLeaseClient().revoke(id));
  }

  /** The library replaces expired tokens and keeps those that survive a restart. A watch survives both. */
  private void tokens() throws Exception {
    int before = Integer.parseInt(Harness.ask("LOGINS"));
    Harness.ask("DROP");
    follow("with a new token");
    Harness.equal("logins after a drop", Integer.parseInt(Harness.ask("LOGINS")), before + 1);
    Harness.ask("RESTART");
    follow("with the same token");
    Harness.equal("logins after a restart", Integer.parseInt(Harness.ask("LOGINS")), before + 1);
    Harness.refused("a write outside app/", kv.put(Harness.bytes("other/a"), Harness.bytes("x")), DENIED);
  }
}
