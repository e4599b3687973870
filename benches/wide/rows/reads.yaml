# Methods and commands that leave the history as it is. `plan.rs` explains the fields.

- name: point reads
  calls: 300
  steps:
    - {call: KV/Range, name: Range of one key, with: {key: "/text/{i}"}}
    - {call: KV/Range, name: serializable Range, with: {key: "/text/{i}", serializable: true}}
    - {call: Lease/LeaseTimeToLive, with: {ID: 1, keys: true}}
    - {call: Lease/LeaseLeases}
    - {call: Cluster/MemberList}
    - {call: Maintenance/Status}
    - {call: Maintenance/Alarm}
    - {call: Auth/AuthStatus}
    - {call: Auth/RoleGet, with: {role: role1}}
    - {call: Auth/RoleList}
    - {call: Auth/UserList}

- name: lists
  shapes: true
  steps:
    - {call: KV/Range, name: "Range of /{shape}/", with: &all {key: "/{shape}/", range_end: "/{shape}0"}}
    - call: KV/Range
      name: "Range of /{shape}/, sorted by value"
      with: {key: "/{shape}/", range_end: "/{shape}0", sort_target: VALUE, sort_order: ASCEND, limit: 100}
    - {call: KV/RangeStream, name: "RangeStream of /{shape}/", with: *all}

- name: parts of lists
  calls: 5
  steps:
    - {call: KV/Range, name: Range of a page, with: {key: /text/, range_end: /text0, limit: 500}}
    - {call: KV/Range, name: Range of keys only, with: {key: /text/, range_end: /text0, keys_only: true}}
    - {call: KV/Range, name: Range that counts, with: {key: /text/, range_end: /text0, count_only: true}}
    - call: KV/Range
      name: Range of the newest keys
      with: {key: /text/, range_end: /text0, sort_target: MOD, sort_order: DESCEND, limit: 100}

- name: history
  shapes: true
  steps:
    - call: Watch/Watch
      name: "Watch of /{shape}/ from the start"
      with: {create_request: {key: "/{shape}/", range_end: "/{shape}0", start_revision: 1, fragment: true}}
      endless: true

- name: whole store
  steps:
    - {call: Maintenance/Hash}
    - {call: Maintenance/HashKV}
    - {call: Maintenance/Snapshot}
    - {call: Maintenance/Defragment}

- name: own point reads
  baseline: Range of one key
  calls: 200
  steps:
    - {call: Storage/SlowRequests}
    - {call: Storage/Activity, with: {millis: 1}, calls: 20}
    - {call: Storage/ListClients}
    - {call: Storage/CloseClients, with: {user: nobody}}
    - {call: Storage/ListLeases}
    - {call: Storage/ListQuotas}
    - {call: Storage/DescribeJoin}
    - {call: Storage/ListPreferredLeaders}
    - {call: Storage/ReadTree, with: {keys: ["/text/{i}"]}}
    - {call: History/ReadOrigins, with: {revisions: [2, 3]}}
    - {call: History/FindRevision, with: {millis: 4000000000000}}
    - {call: History/ListEvents}

- name: own lists
  baseline: Range of /text/
  steps:
    - {call: Storage/Usage, with: {depth: 2}}
    - {call: Storage/ReadTreeChanges, with: {prefix: /text/, after: 1}}

- name: short commands
  rounds: 3
  steps:
    - run: get /text/1
    - run: lease timetolive 1 --keys
    - run: lease list
    - run: member list
    - run: endpoint health
    - run: endpoint status
    - run: endpoint hashkv
    - run: alarm list
    - run: alarm disarm
    - run: auth status
    - run: role get role1
    - run: role list
    - run: user list
    - run: version

- name: listing commands
  shapes: true
  steps:
    - run: get --prefix /{shape}/
    - run: get --prefix /{shape}/ --hex
    - run: get --prefix /{shape}/ --stream

- name: watching commands
  steps:
    - {run: watch --prefix /text/ --rev 1, endless: true}

- name: own listing commands
  shapes: true
  baseline: get --prefix /{shape}/
  steps:
    - run: find -i LAST /{shape}/
    - run: log --prefix /{shape}/
    - run: diff --from-rev 1 /{shape}/

- name: exports
  shapes: true
  baseline: get --prefix /{shape}/
  formats: []
  steps:
    - run: export /{shape}/
    - run: apply --export --keys /{shape}/

- name: own commands on folders
  baseline: get --prefix /json/
  steps:
    - run: ls /text/
    - run: tree /json/
    - run: du / --depth 3

- name: own short commands
  baseline: get /text/1
  rounds: 3
  steps:
    - run: wait /text/1
    - run: status
    - run: doctor
    - run: slow
    - run: top --count 1 --interval 100ms
    - run: events
    - run: client list
    - run: client watches
    - run: client leases
    - run: client locks
    - {run: client close --name nobody, refused: true}
    - run: quota list

- name: console
  baseline: get /text/1
  formats: []
  steps:
    - {run: ui, endless: true, terminal: true}

- name: snapshots
  formats: []
  steps:
    - run: snapshot save saved.db
    - run: defrag

- name: snapshot files
  tool: etcdutl
  formats: [-w json, -o table, -o json]
  steps:
    - sh: rm -rf restored; test -e saved.db || quorate snapshot save saved.db
    - run: snapshot status saved.db
    - run: snapshot restore saved.db --data-dir restored

- name: own commands on snapshots
  baseline: get --prefix /text/
  steps:
    - sh: test -e saved.db || quorate snapshot save saved.db
    - run: snapshot hashkv saved.db
    - run: diff --from-source saved.db /text/
    - run: get --prefix /text/ --source saved.db
