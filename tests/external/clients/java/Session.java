import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Election;
import io.etcd.jetcd.KV;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.common.exception.CompactedException;
import io.etcd.jetcd.election.CampaignResponse;
import io.etcd.jetcd.election.LeaderResponse;
import io.etcd.jetcd.kv.GetResponse;
import io.etcd.jetcd.kv.PutResponse;
import io.etcd.jetcd.kv.TxnResponse;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.lease.LeaseTimeToLiveResponse;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.DeleteOption;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.LeaseOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.CloseableClient;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Tests a server with the Java client jetcd. Ends with status 1 and a message at the first error.
 * The argument is the server's address. When the program prints RESTART, the test restarts the server
 * and writes a line to standard input.
 */
final class Session {
  private static final PutOption WITH_RETRY = PutOption.builder().withAutoRetry().build();
  private final Client client;
  private final KV kv;

  private Session(String endpoint) {
    client = Client.builder().endpoints("http://" + endpoint).build();
    kv = client.getKVClient();
  }

  public static void main(String[] arguments) {
    Session session = new Session(arguments[0]);
    Harness.run(
        new Harness.Part("kv", session::kv),
        new Harness.Part("txn", session::txn),
        new Harness.Part("refusals", session::refusals),
        new Harness.Part("members", session::members),
        new Harness.Part("leases", session::leases),
        new Harness.Part("locks", session::locks),
        new Harness.Part("election", session::election),
        new Harness.Part("watch", session::watch),
        new Harness.Part("compaction", session::compaction));
  }

  private long put(String key, String value) throws Exception {
    return Harness.got(kv.put(Harness.bytes(key), Harness.bytes(value))).getHeader().getRevision();
  }

  private GetResponse get(String key) throws Exception {
    return Harness.got(kv.get(Harness.bytes(key)));
  }

  private GetResponse all(String prefix) throws Exception {
    return Harness.got(kv.get(Harness.bytes(prefix), GetOption.builder().isPrefix(true).build()));
  }

  private void kv() throws Exception {
    for (int i = 0; i < 20; i++) {
      put(String.format("kv/%02d", i), Integer.toString(i));
    }
    GetResponse first = all("kv/");
    Harness.equal("keys", first.getKvs().size(), 20);
    GetOption newest = GetOption.builder().isPrefix(true).withLimit(7).withSortField(GetOption.SortTarget.MOD)
        .withSortOrder(GetOption.SortOrder.DESCEND).build();
    GetResponse page = Harness.got(kv.get(Harness.bytes("kv/"), newest));
    Harness.equal("page", page.getKvs().size(), 7);
    Harness.equal("more", page.isMore(), true);
    Harness.equal("count", page.getCount(), 20L);
    Harness.equal("last written", Harness.text(page.getKvs().get(0).getKey()), "kv/19");
    PutResponse put = Harness.got(kv.put(Harness.bytes("kv/00"), Harness.bytes("again"), PutOption.builder().withPrevKV().build()));
    Harness.equal("previous value", Harness.text(put.getPrevKv().getValue()), "0");
    GetOption past = GetOption.builder().withRevision(first.getHeader().getRevision()).build();
    Harness.equal("value in the past", Harness.text(Harness.got(kv.get(Harness.bytes("kv/00"), past)).getKvs().get(0).getValue()), "0");
    Harness.equal("version", get("kv/00").getKvs().get(0).getVersion(), 2L);
    DeleteOption withPrevious = DeleteOption.builder().isPrefix(true).withPrevKV(true).build();
    Harness.equal("deleted", Harness.got(kv.delete(Harness.bytes("kv/1"), withPrevious)).getPrevKvs().size(), 10);
  }

  private void txn() throws Exception {
    ByteSequence a = Harness.bytes("txn/a");
    Cmp isNew = new Cmp(a, Cmp.Op.EQUAL, CmpTarget.createRevision(0));
    Op put = Op.put(a, Harness.bytes("1"), PutOption.DEFAULT);
    Op get = Op.get(a, GetOption.DEFAULT);
    TxnResponse made = Harness.got(kv.txn().If(isNew).Then(put, get).Else(get).commit());
    Harness.equal("created", made.isSucceeded(), true);
    Harness.equal("read in the transaction", made.getGetResponses().get(0).getKvs().get(0).getModRevision(), made.getHeader().getRevision());
    TxnResponse again = Harness.got(kv.txn().If(isNew).Then(put).Else(get).commit());
    Harness.equal("created again", again.isSucceeded(), false);
    Op inner = Op.txn(
        new Cmp[] {new Cmp(a, Cmp.Op.LESS, CmpTarget.modRevision(1))},
        new Op[] {Op.put(Harness.bytes("txn/b"), Harness.bytes("then"), PutOption.DEFAULT)},
        new Op[] {Op.put(Harness.bytes("txn/b"), Harness.bytes("else"), PutOption.DEFAULT), Op.delete(a, DeleteOption.DEFAULT)});
    TxnResponse nested = Harness.got(kv.txn().If(new Cmp(a, Cmp.Op.GREATER, CmpTarget.value(Harness.bytes("0")))).Then(inner).commit());
    Harness.equal("one revision", nested.getHeader().getRevision(), made.getHeader().getRevision() + 1);
    Harness.equal("inner", nested.getTxnResponses().get(0).isSucceeded(), false);
    Harness.equal("inner delete", nested.getTxnResponses().get(0).getDeleteResponses().get(0).getDeleted(), 1L);
    Harness.equal("written", Harness.text(get("txn/b").getKvs().get(0).getValue()), "else");
  }

  private void refusals() throws Exception {
    Harness.refused("empty key", kv.put(Harness.bytes(""), Harness.bytes("x")), "etcdserver: key is not provided");
    Harness.refused("no lease", kv.put(Harness.bytes("x"), Harness.bytes("y"), PutOption.builder().withLeaseId(12345).build()),
        "etcdserver: requested lease not found");
    Harness.refused("future revision", kv.get(Harness.bytes("x"), GetOption.builder().withRevision(1L << 40).build()),
        "etcdserver: mvcc: required revision is a future revision");
    Op twice = Op.put(Harness.bytes("x"), Harness.bytes("y"), PutOption.DEFAULT);
    Harness.refused("duplicate key", kv.txn().Then(twice, twice).commit(), "etcdserver: duplicate key given in txn request");
    Harness.refused("revoking an unknown lease", client.getLeaseClient().revoke(12345), "etcdserver: requested lease not found");
  }

  private void members() throws Exception {
    Harness.equal("members", Harness.got(client.getClusterClient().listMember()).getMembers().size(), 1);
    Harness.equal("alarms", Harness.got(client.getMaintenanceClient().listAlarms()).getAlarms().size(), 0);
  }

  private void leases() throws Exception {
    long id = Harness.got(client.getLeaseClient().grant(5)).getID();
    for (String key : new String[] {"lease/a", "lease/b"}) {
      Harness.got(kv.put(Harness.bytes(key), ByteSequence.EMPTY, PutOption.builder().withLeaseId(id).build()));
    }
    BlockingQueue<Long> renewed = new LinkedBlockingQueue<>();
    CompletableFuture<Void> lost = new CompletableFuture<>();
    CloseableClient kept = client.getLeaseClient().keepAlive(id, new StreamObserver<LeaseKeepAliveResponse>() {
      @Override
      public void onNext(LeaseKeepAliveResponse answer) {
        renewed.add(answer.getTTL());
      }

      @Override
      public void onError(Throwable error) {
        lost.completeExceptionally(error);
      }

      @Override
      public void onCompleted() {
        lost.complete(null);
      }
    });
    long until = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(6500);
    while (System.nanoTime() < until) {
      Harness.equal("renewed", Harness.next("a renewal", renewed), 5L);
    }
    LeaseTimeToLiveResponse left =
        Harness.got(client.getLeaseClient().timeToLive(id, LeaseOption.builder().withAttachedKeys().build()));
    Harness.equal("attached", left.getKeys().size(), 2);
    Harness.equal("granted", left.getGrantedTTL(), 5L);
    Harness.Seen seen = new Harness.Seen();
    WatchOption after = WatchOption.builder().isPrefix(true).withRevision(all("lease/").getHeader().getRevision() + 1).build();
    try (Watch.Watcher watcher = client.getWatchClient().watch(Harness.bytes("lease/"), after, seen::response, seen::error)) {
      kept.close();
      seen.next("DELETE lease/a=");
      seen.next("DELETE lease/b=");
    }
    Harness.equal("TTL of an expired lease", Harness.got(client.getLeaseClient().timeToLive(id, LeaseOption.DEFAULT)).getTTL(), -1L);
    Harness.refused("renewing an expired lease", client.getLeaseClient().keepAliveOnce(id), "etcdserver: requested lease not found");
    Harness.equal("lost", lost.isDone(), false);
    long other = Harness.got(client.getLeaseClient().grant(600)).getID();
    Harness.equal("once", Harness.got(client.getLeaseClient().keepAliveOnce(other)).getTTL(), 600L);
    Harness.got(client.getLeaseClient().revoke(other));
  }

  private void locks() throws Exception {
    long first = Harness.got(client.getLeaseClient().grant(60)).getID();
    long second = Harness.got(client.getLeaseClient().grant(60)).getID();
    ByteSequence name = Harness.bytes("lock");
    ByteSequence held = Harness.got(client.getLockClient().lock(name, first)).getKey();
    Harness.equal("key", Harness.text(held), "lock/" + Long.toHexString(first));
    CompletableFuture<io.etcd.jetcd.lock.LockResponse> waiting = client.getLockClient().lock(name, second);
    try {
      waiting.get(300, TimeUnit.MILLISECONDS);
      throw new AssertionError("the lock has two holders");
    } catch (TimeoutException stillWaiting) {
      Harness.got(client.getLockClient().unlock(held));
    }
    Harness.equal("next holder", Harness.text(Harness.got(waiting).getKey()), "lock/" + Long.toHexString(second));
    Harness.got(client.getLeaseClient().revoke(second));
    Harness.equal("locks without a lease", all("lock/").getCount(), 0L);
    Harness.refused("no lease", client.getLockClient().lock(name, 12345), "etcdserver: requested lease not found");
  }

  private void election() throws Exception {
    ByteSequence name = Harness.bytes("election");
    Election election = client.getElectionClient();
    // The library recognizes the server's texts "election: no leader" and "election: not leader",
    // and throws these exceptions.
    Harness.refused("no leader", election.leader(name), "NoLeaderException");
    long one = Harness.got(client.getLeaseClient().grant(60)).getID();
    long two = Harness.got(client.getLeaseClient().grant(60)).getID();
    CampaignResponse won = Harness.got(election.campaign(name, one, Harness.bytes("first")));
    BlockingQueue<String> leaders = new LinkedBlockingQueue<>();
    election.observe(name, new Election.Listener() {
      @Override
      public void onNext(LeaderResponse leader) {
        leaders.add(Harness.text(leader.getKv().getValue()));
      }

      @Override
      public void onError(Throwable error) {
        leaders.add(error.toString());
      }

      @Override
      public void onCompleted() {
        leaders.add("the observer ended");
      }
    });
    Harness.equal("leader", Harness.next("a leader", leaders), "first");
    Harness.got(election.proclaim(won.getLeader(), Harness.bytes("still first")));
    Harness.equal("proclaimed", Harness.next("a value", leaders), "still first");
    CompletableFuture<CampaignResponse> next = election.campaign(name, two, Harness.bytes("second"));
    Harness.got(election.resign(won.getLeader()));
    Harness.equal("next", Harness.text(Harness.got(next).getLeader().getKey()), "election/" + Long.toHexString(two));
    Harness.equal("next leader", Harness.next("another leader", leaders), "second");
    Harness.refused("not the leader", election.proclaim(won.getLeader(), Harness.bytes("no more")), "NotLeaderException");
    Harness.equal("leads", Harness.text(Harness.got(election.leader(name)).getKv().getValue()), "second");
  }

  /** Every change arrives once and in order, although the server is killed. */
  private void watch() throws Exception {
    Harness.Seen seen = new Harness.Seen();
    WatchOption option = WatchOption.builder().isPrefix(true).withRevision(all("watch/").getHeader().getRevision() + 1).build();
    try (Watch.Watcher watcher = client.getWatchClient().watch(Harness.bytes("watch/"), option, seen::response, seen::error)) {
      for (int i = 0; i < 40; i++) {
        if (i == 20) {
          Harness.ask("RESTART");
        }
        Harness.got(kv.put(Harness.bytes("watch/" + i % 3), Harness.bytes(Integer.toString(i)), WITH_RETRY));
      }
      for (int i = 0; i < 40; i++) {
        seen.next("PUT watch/" + i % 3 + "=" + i);
      }
    }
  }

  private void compaction() throws Exception {
    long first = put("compaction", "1");
    long now = put("compaction", "2");
    Harness.got(kv.compact(now));
    Harness.refused("compacted revision", kv.get(Harness.bytes("compaction"), GetOption.builder().withRevision(first).build()),
        "etcdserver: mvcc: required revision has been compacted");
    Harness.Seen seen = new Harness.Seen();
    WatchOption option = WatchOption.builder().withRevision(first).build();
    try (Watch.Watcher watcher = client.getWatchClient().watch(Harness.bytes("compaction"), option, seen::response, seen::error)) {
      Throwable gone = Harness.next("a watch error", seen.errors);
      Harness.equal("compacted", ((CompactedException) gone).getCompactedRevision(), now);
    }
  }
}
