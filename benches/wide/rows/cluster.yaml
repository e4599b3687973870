# Methods and commands that need three members. Calls go to the first, and all three count.

- name: members
  on: cluster
  rounds: 3
  steps:
    # The id of a new member follows from its URL and the second, and is never used again.
    - sh: sleep 1
    - {call: Cluster/MemberAdd, with: {peerURLs: ["{FREE_PEER}"], isLearner: true}, keep: /member/ID}
    - {call: Cluster/MemberUpdate, with: {ID: $kept, peerURLs: ["{FREE_URL}"]}}
    - {call: Cluster/MemberRemove, with: {ID: $kept}}
    - sh: &lead quorate move-leader $HEX0 --endpoints $URL0,$URL1,$URL2
    - {call: Maintenance/MoveLeader, with: {targetID: "{ID1}"}}
    - sh: *lead
    - {call: Maintenance/Downgrade, name: Downgrade that is refused, with: {version: "3.0"}, refused: true}

- name: promotion
  on: cluster
  steps:
    - sh: sleep 1
    - {call: Cluster/MemberAdd, name: MemberAdd before a start, with: {peerURLs: ["{FREE_PEER}"], isLearner: true}, keep: /member/ID}
    - sh: &start |
        rm -rf new
        $SERVER --name new --data-dir new $FOUNDERS,new=$FREE_PEER --initial-cluster-state existing \
          --listen-client-urls $FREE_URL --advertise-client-urls $FREE_URL \
          --listen-peer-urls $FREE_PEER --initial-advertise-peer-urls $FREE_PEER > new.log 2>&1 &
        echo $! > new.pid
        quorate wait /text/last
        until quorate get /text/last --consistency s --endpoints $FREE_URL | grep -q .; do sleep 0.1; done
        sleep 0.5
    - {call: Cluster/MemberPromote, with: {ID: $kept}}
    - sh: &kill kill -KILL $(cat new.pid)
    - {call: Cluster/MemberRemove, name: MemberRemove of a voter, with: {ID: $kept}}

- name: own calls on members
  on: cluster
  baseline: Cluster/MemberAdd
  steps:
    - sh: *lead
    - {call: Storage/AreCurrent, with: {members: ["{ID1}"], needed: 1}, calls: 50}
    - {call: Storage/TryHandshakes, calls: 10}
    - {call: Storage/SetPreferredLeaders, calls: 20}
    - {call: Storage/SwitchMember, name: SwitchMember that is refused, with: {member: "{ID1}", votes: true}, refused: true}
    - {call: Storage/Drain, calls: 20}
    - {call: Storage/AddStandby, with: {peer_urls: ["{FREE_PEER}"]}, keep: /member/ID}
    - {call: Cluster/MemberRemove, name: MemberRemove of a standby, with: {ID: $kept}}
    - {call: Storage/AddWitness, name: AddWitness that is refused, refused: true}
    - {call: Storage/Repair, with: {member: "{ID2}"}}
    - sh: &healthy quorate status --wait 30s --check

- name: commands on members
  on: cluster
  # With the other formats of etcdctl, some of these refuse to change anything.
  formats: [-w json, -w protobuf, -o table, -o json, -o ndjson, -o yaml, -o csv, -o plain]
  steps:
    - sh: sleep 1
    - sh: *lead
    - {run: move-leader $HEX1, name: move-leader}
    - {run: member add new --learner --peer-urls $FREE_URL, name: member add}
    - sh: quorate member list | grep unstarted | cut -d , -f 1 > id
    - {run: member update $(cat id) --peer-urls $FREE_PEER, name: member update}
    - sh: *start
    - {run: member promote $(cat id), name: member promote}
    - sh: *kill
    - {run: member remove $(cat id), name: member remove}
    - {run: downgrade validate 3.0, name: downgrade validate that is refused, refused: true}
    - {run: downgrade enable 3.0, name: downgrade enable that is refused, refused: true}
    - run: downgrade cancel

- name: own commands on members
  on: cluster
  baseline: member add
  steps:
    - sh: *healthy
    - run: member prefer --none
    - run: member may-stop m-2
    - run: member drain m-2
    - run: member undrain m-2
    - run: member switch m-0 m-1 m-2
    - {run: member replace m-2 new --peer-urls $FREE_PEER --dry-run, name: member replace --dry-run}
    - {run: member restart --only m-2 $FORMAT -- false, name: member restart whose command fails, refused: true}
    - sh: quorate member undrain m-2
    - run: member repair m-2
    - run: migrate check
    - run: migrate status
    - run: migrate finish
