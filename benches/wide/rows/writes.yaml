# Methods and commands that write. Each group removes what it has added.

- name: keys
  calls: 200
  steps:
    - {call: KV/Put, with: {key: "/w/{i}", value: "{value}"}}
    - call: KV/Txn
      with:
        compare: [{key: "/w/{i}", target: VERSION, result: GREATER, version: 0}]
        success: [{request_put: {key: "/w/{i}", value: "{value}"}}]
        failure: [{request_range: {key: "/w/{i}"}}]
    - {call: KV/DeleteRange, name: DeleteRange of one key, with: {key: "/w/{i}"}}

- name: deletions
  steps:
    - sh: quorate cp -r /json/1/ /w/
    - {call: KV/DeleteRange, name: DeleteRange of a folder, with: {key: /w/, range_end: /w0, prev_kv: true}}

- name: watchers
  steps:
    - {call: Watch/Watch, name: idle Watch, with: {create_request: {key: /w}}, calls: 100, endless: true}
    - {call: KV/Put, name: Put for 100 watchers, with: {key: /w, value: "{value}"}, calls: 50}
    - sh: quorate del /w

- name: leases
  calls: 200
  steps:
    - {call: Lease/LeaseGrant, with: {TTL: 600}, keep: /ID}
    - {call: Lease/LeaseRevoke, with: {ID: $kept}}
    - {call: Lease/LeaseKeepAlive, with: {ID: 1}}

- name: locks
  calls: 100
  steps:
    - {call: Lock/Lock, with: {name: "/lock{i}", lease: 1}, keep: /key}
    - {call: Lock/Unlock, with: {key: $kept}}
    - {call: Election/Campaign, with: {name: "/vote{i}", lease: 1, value: first}, keep: /leader}
    - {call: Election/Proclaim, with: {leader: $kept, value: second}}
    - {call: Election/Leader, with: {name: "/vote{i}"}}
    - {call: Election/Observe, with: {name: "/vote{i}"}, endless: true}
    - {call: Election/Resign, with: {leader: $kept}}

- name: users
  calls: 100
  steps:
    - {call: Auth/RoleAdd, with: {name: "r{i}"}}
    - {call: Auth/RoleGrantPermission, with: {name: "r{i}", perm: {key: "/k{i}"}}}
    - {call: Auth/UserAdd, name: UserAdd without a password, with: {name: "u{i}", options: {no_password: true}}}
    - {call: Auth/UserGrantRole, with: {user: "u{i}", role: "r{i}"}}
    - {call: Auth/UserGet, with: {name: "u{i}"}}
    - {call: Auth/UserRevokeRole, with: {name: "u{i}", role: "r{i}"}}
    - {call: Auth/RoleRevokePermission, with: {role: "r{i}", key: "/k{i}"}}
    - {call: Auth/UserDelete, with: {name: "u{i}"}}
    - {call: Auth/RoleDelete, with: {role: "r{i}"}}

- name: passwords
  rounds: 3
  steps:
    - {call: Auth/UserAdd, with: {name: root, password: first}}
    - {call: Auth/UserChangePassword, with: {name: root, password: second}}
    - sh: quorate user grant-role root root
    - {call: Auth/AuthEnable}
    - {call: Auth/Authenticate, with: {name: root, password: second}, keep: /token}
    - {call: Auth/AuthDisable, authorized: true}
    - sh: quorate user delete root

- name: own writes
  baseline: KV/Put
  calls: 50
  steps:
    - {call: Storage/SetQuota, with: {prefix: "/q{i}/", keys_max: 10}}
    - {call: Storage/SetQuota, name: SetQuota that removes, with: {prefix: "/q{i}/"}}
    - {call: Storage/WriteTree, with: {txn: {success: [{request_put: {key: "/w/{i}", value: "{value}"}}]}}}
    - {call: Storage/FinishUpgrade, name: FinishUpgrade without a change}
    - {call: Storage/EndEtcdMode, name: EndEtcdMode without a change}
    - sh: quorate del --prefix /w/

- name: writing commands
  rounds: 3
  steps:
    - run: put /w value
    - sh: printf 'value("/w") = "value"\n\nput /w other\n\nget /w\n\n' > txn.txt
    - run: txn < txn.txt
    - run: del /w
    - run: lease grant 600
    - sh: quorate lease grant 600 | cut -d ' ' -f 2 > lease
    - {run: lease keep-alive --once $(cat lease), name: lease keep-alive --once}
    - {run: lease revoke $(cat lease), name: lease revoke}
    - {run: lock $FORMAT /lock true, name: lock}
    - run: role add r
    - run: role grant-permission r read /k
    - run: user add u:first
    - sh: echo second > password
    - run: user passwd u --interactive=false < password
    - run: user grant-role u r
    - run: user get u
    - run: user revoke-role u r
    - run: role revoke-permission r /k
    - run: user delete u
    - run: role delete r

- name: commands for authentication
  steps:
    - sh: quorate user add root:secret; quorate user grant-role root root
    - run: auth enable
    - run: auth disable --user root:secret
    - sh: quorate user delete root

- name: elections
  steps:
    - {run: elect /vote me, endless: true}

- name: mirror
  formats: []
  steps:
    - {run: "make-mirror --prefix /json/1/1 --dest-prefix /w/ $URL0", name: make-mirror, endless: true}
    - sh: quorate del --prefix /w/

- name: own writing commands
  baseline: put /w value
  rounds: 3
  steps:
    - run: cas /w first --if-absent
    - {run: edit /w}
    - sh: quorate del /w
    - run: quota set /q/ --keys 10
    - run: quota remove /q/
    - run: discovery new --size 3 --token wide
    - run: discovery show wide
    - run: discovery delete wide
    - run: upgrade finish
    - run: context set wide
    - run: context use wide
    - run: context list
    - run: context use --none
    - run: context remove wide

- name: own commands that copy
  baseline: get --prefix /text/
  steps:
    - run: cp -r /json/1/ /w/
    - run: mv -r /w/ /x/
    - sh: quorate export /x/ > export.json; quorate del --prefix /x/ -o plain | cut -f 2 > revision
    - {run: revert $(cat revision) --yes, name: revert}
    - sh: quorate del --prefix /x/
    - run: import export.json
    - sh: quorate apply --export --keys /x/ > cluster.yaml
    - run: apply -f cluster.yaml
    - sh: quorate del --prefix /x/

- name: import
  shapes: true
  baseline: get --prefix /{shape}/
  formats: []
  steps:
    - sh: quorate export /{shape}/ > {shape}.json
    - run: import {shape}.json --existing overwrite

- name: shell
  baseline: get /text/1
  steps:
    - sh: seq -f 'get /text/%g' 1000 > lines
    - {run: shell lines, name: shell with 1000 lines}

- name: backups
  baseline: get --prefix /text/
  steps:
    - sh: rm -rf backup restored
    - {run: 'backup run "$PWD/backup"', name: backup run, endless: true}
    - {run: 'backup list "$PWD/backup"', name: backup list}
    - {run: 'backup verify "$PWD/backup"', name: backup verify}
    - {run: 'backup restore "$PWD/backup" --data-dir restored', name: backup restore}
    - sh: quorate backup list "$PWD/backup" -o json | grep -Po '"timeline":"\K\w+' | head -n 1 > timeline
    - {run: 'backup remove "$PWD/backup" --timeline $(cat timeline) --yes', name: backup remove that is refused, refused: true}

- name: compactions
  steps:
    - sh: quorate cp -r /json/1/ /w/; quorate del --prefix /w/
    - {call: KV/Range, name: Range of a missing key, with: {key: /w}, keep: /header/revision}
    - {call: KV/Compact, with: {revision: $kept, physical: true}}

- name: compacting commands
  steps:
    - sh: quorate put /w value -o plain | cut -f 1 > revision
    - {run: compaction $(cat revision), name: compaction}
    - sh: quorate del /w

- name: v2
  on: v2
  steps:
    - {v2: "PUT /keys/{i}", with: "value={value}", calls: 500}
    - {v2: "GET /keys/{i}", calls: 500}
    - {v2: "PUT /keys/{i}?prevExist=true", with: "value=other&ttl=600", calls: 200}
    - {v2: "POST /queue", with: "value={value}", calls: 200}
    - {v2: "DELETE /keys/{i}", calls: 500}
    - {v2: "GET /waited?wait=true", calls: 500, endless: true}
    - {v2: "PUT /waited", name: PUT for 500 waiting calls, with: "value={value}"}

- name: v2 folders
  on: v2
  steps:
    - sh: curl -sfZ -X PUT -d value=text "$URL0/v2/keys/folder/[1-10]/[1-$((KEYS / 100))]"
    - {v2: "GET /folder?recursive=true&sorted=true", calls: 3}
    - {v2: "DELETE /folder?recursive=true"}
